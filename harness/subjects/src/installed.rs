//! Checks whether a subject's programs are installed, and reads their version.

use std::process::Stdio;

use hearsay_plan::Subject;
use hearsay_plan::subject::Secret;

use crate::node_command::{command, find_program, search_path};

/// Returns an error message with a suggested fix if the subject needs a missing program or client.
pub fn missing(subject: &Subject) -> Option<String> {
    if let Err(problem) = crate::clients::validate(subject) {
        return Some(problem);
    }
    if !subject.folder.as_os_str().is_empty() && !subject.folder.is_dir() {
        return Some(format!(
            "the programs of {} run in {}, which is not a directory\nhelp: correct `folder` in the plan or in the subject",
            subject.name,
            subject.folder.display()
        ));
    }
    let subject = subject.filled_in().ok()?;
    let missing_program = subject.for_each_role().iter().find_map(|role| missing_program(role));
    let problem = missing_program
        .map(|program| format!("needs the program `{program}`, which is not installed"))
        .or_else(|| subject.requires.iter().find_map(|requirement| unmet(&subject, requirement)))?;
    let install = if subject.install.is_empty() { "install it" } else { &subject.install };
    let message = format!("{} {problem}\nhelp: {install}", subject.name);
    Some(Secret::redact_all(&message))
}

/// Returns the first program that a node needs and that is not installed.
fn missing_program(subject: &Subject) -> Option<String> {
    let on_node =
        [&subject.start].into_iter().chain(&subject.first_start).chain(&subject.beside).chain(&subject.prepare);
    // `crate::prepare` looks for the programs of an image.
    let on_node = on_node.filter(|_| subject.image.is_none());
    let listening = subject.listening.iter().flat_map(|checks| &checks.run);
    let on_host = subject.setup.iter().chain(listening).chain(&subject.ready.run).chain(&subject.requires);
    let programs = on_node.chain(on_host).chain(subject.client.program()).filter_map(|command| command.first());
    programs.filter(|program| !program.contains('{')).find(|program| !is_installed(subject, program)).cloned()
}

/// Runs one of the subject's `requires` commands, and describes its failure.
fn unmet(subject: &Subject, requirement: &[String]) -> Option<String> {
    let reason = match command(subject, requirement).stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => return None,
        Ok(output) => {
            let errors = Secret::redact_all(&String::from_utf8_lossy(&output.stderr));
            let last_line = errors.lines().map(str::trim).rfind(|line| !line.is_empty());
            let printable = |line: &str| line.chars().filter(|letter| !letter.is_control()).take(200).collect();
            last_line.map_or_else(|| output.status.to_string(), printable)
        }
        Err(error) => error.to_string(),
    };
    let line = shlex::try_join(requirement.iter().map(String::as_str)).unwrap_or_default();
    Some(format!("is not completely installed: `{line}` failed: {reason}"))
}

pub(crate) fn is_installed(subject: &Subject, program: &str) -> bool {
    find_program(subject, program, &search_path()).is_some()
}

/// Returns the first line of output of the subject's `version` command, if there is any.
pub fn version(subject: &Subject) -> Option<String> {
    // The command of an image needs the sandbox, so the run itself reports that version.
    if subject.version.is_empty() || subject.image.is_some() {
        return None;
    }
    let subject = &subject.filled_in().ok()?;
    let output = command(subject, &subject.version).stdin(Stdio::null()).output().ok()?;
    let printed = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&printed);
    let text = Secret::redact_all(&text);
    let line = text.lines().map(str::trim).find(|line| !line.is_empty())?;
    Some(line.chars().take(200).collect())
}
