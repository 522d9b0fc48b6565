//! Checks whether a subject's programs are installed, and reads their version.

use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;

use hearsay_plan::Subject;

use crate::node_command::{command, search_path};

/// Returns an error message with a suggested fix if the subject needs a missing program or client.
pub fn missing(subject: &Subject) -> Option<String> {
    if let Err(problem) = crate::clients::validate(subject) {
        return Some(problem);
    }
    let all = [&subject.start].into_iter().chain(&subject.beside).chain(&subject.prepare);
    let all = all.chain(&subject.ready.run).chain(subject.client.program());
    let programs = all.filter_map(|words| words.first());
    let program = programs.filter(|program| !program.contains('{')).find(|program| !is_installed(subject, program))?;
    let name = &subject.name;
    Some(match subject.install.as_str() {
        "" => format!("{name} needs the program `{program}`, which is not installed\nhelp: install it"),
        install => format!("{name} needs the program `{program}`, which is not installed\nhelp: {install}"),
    })
}

fn is_installed(subject: &Subject, program: &str) -> bool {
    let is_executable = |path: &std::path::Path| {
        path.metadata().is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
    };
    if program.contains('/') {
        return is_executable(&subject.folder.join(program));
    }
    std::env::split_paths(&search_path()).any(|folder| is_executable(&folder.join(program)))
}

/// Returns the first line of output of the subject's `version` command, if there is any.
pub fn version(subject: &Subject) -> Option<String> {
    subject.version.first()?;
    let subject = &subject.with_password_filled_in().ok()?;
    let output = command(subject, &subject.version).stdin(Stdio::null()).output().ok()?;
    let printed = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&printed);
    let text = subject.password().ok()?.map_or_else(|| text.to_string(), |password| password.redact(&text));
    let line = text.lines().map(str::trim).find(|line| !line.is_empty())?;
    Some(line.chars().take(200).collect())
}
