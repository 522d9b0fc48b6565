//! Whether a subject's programs are on this machine, and which version.

use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;

use hearsay_plan::Subject;
use hearsay_plan::subject::Client;

use crate::node_command::{command, search_path};

/// What is missing on this machine, with the mend; `None`: nothing.
pub fn missing(subject: &Subject) -> Option<String> {
    if let Client::BuiltIn(name) = &subject.client
        && let Err(unknown) = crate::clients::built_in(name)
    {
        return Some(unknown);
    }
    let all = [&subject.start].into_iter().chain(&subject.beside).chain(&subject.prepare);
    let all = all.chain(&subject.ready.run).chain(subject.client.program());
    let programs = all.filter_map(|words| words.first());
    let program = programs.filter(|program| !program.contains('{')).find(|program| !is_there(subject, program))?;
    let name = &subject.name;
    Some(match subject.install.as_str() {
        "" => format!("{name} needs the program `{program}`, which is not installed\nhelp: install it"),
        install => format!("{name} needs the program `{program}`, which is not installed\nhelp: {install}"),
    })
}

fn is_there(subject: &Subject, program: &str) -> bool {
    let runs = |path: &std::path::Path| {
        path.metadata().is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
    };
    if program.contains('/') {
        return runs(&subject.folder.join(program));
    }
    std::env::split_paths(&search_path()).any(|folder| runs(&folder.join(program)))
}

/// The first line that its version command prints; `None`: it has none, or it says nothing.
pub fn version(subject: &Subject) -> Option<String> {
    subject.version.first()?;
    let output = command(subject, &subject.version).stdin(Stdio::null()).output().ok()?;
    let said = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&said);
    let line = text.lines().map(str::trim).find(|line| !line.is_empty())?;
    Some(line.chars().take(200).collect())
}
