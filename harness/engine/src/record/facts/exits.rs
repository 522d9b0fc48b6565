//! Classifies an unexpected exit.

use hearsay_core::NodeId;
use hearsay_faults::Event;
use serde::{Deserialize, Serialize};

use super::crash_log::{CrashLog, shorten};
use super::runtimes::{Severity, crash_location, crash_message, root_cause};

/// An unexpected exit of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exit {
    /// The node. Only an old run may not name it.
    pub node: Option<NodeId>,
    pub(crate) severity: Severity,
    /// The message of the panic or uncaught exception, if any, with each number replaced by `#`.
    pub crash: String,
    /// The part of the exit that is equal in each run with the same bug, such as `KeyError at db.py:7`.
    /// It is empty if it is unknown.
    pub signature: String,
    /// The log line that best explains the exit.
    pub cause: Option<String>,
    /// The description for the user.
    pub message: String,
}

impl Exit {
    /// Classifies the exit of a process. `status` is as the standard library prints it. `last_output`
    /// is the part of `log` after the request to stop, or all of it if there was no request.
    pub fn of_process(node: NodeId, status: &str, log: &CrashLog<'_>, last_output: &str, message: String) -> Exit {
        let severity = Severity::of_status(status, || last_output);
        let crash = crash_message(last_output);
        // A program that died of an invalid instruction had no chance to say why.
        let error = if severity == Severity::Bug { crash } else { crash.or_else(|| log.final_error()) };
        let errors = error.into_iter().chain(error.and_then(|error| root_cause(last_output, error)));
        let signatures = errors.filter_map(|error| signature(error, crash_location(last_output, error)));
        let signature = signatures.reduce(|outer, root| format!("{outer}, caused by {root}"));

        Exit {
            node: Some(node),
            severity,
            crash: without_numbers(&shorten(crash.unwrap_or_default())),
            signature: signature.unwrap_or_else(|| status.trim_end_matches(" (core dumped)").to_owned()),
            cause: log.cause(),
            message,
        }
    }

    /// Classifies the panic of a simulated node.
    pub fn of_panic(node: NodeId, panic: &str, message: String) -> Exit {
        let crash = without_numbers(&shorten(panic.lines().next().unwrap_or_default()));
        Exit { node: Some(node), severity: Severity::Abort, signature: crash.clone(), crash, cause: None, message }
    }

    /// Returns the words of [`Exit::cause`] that do not vary between runs.
    pub fn cause_words(&self) -> String {
        self.cause.as_deref().and_then(constant_words).unwrap_or_default()
    }
}

fn signature(error: &str, location: Option<String>) -> Option<String> {
    // Quoted text is often a key or a value, and a path often contains the run's directory.
    let error = if location.is_some() { error.split(['"', '\'']).next()? } else { error };
    let words: Vec<&str> = error.split([' ', '\t', '"']).filter(|word| !word.contains('/')).collect();
    let words = constant_words(&shorten(words.join(" ").trim()));
    words.into_iter().chain(location).reduce(|words, location| format!("{words} at {location}"))
}

fn constant_words(line: &str) -> Option<String> {
    let Event::Log(pattern) = Event::Log(line.to_owned()).generalized()? else { return None };
    Some(pattern.replace(".*", " "))
}

fn without_numbers(text: &str) -> String {
    let mut normalized = String::new();
    let mut is_address = false;
    for c in text.trim().chars() {
        is_address = (is_address && c.is_ascii_hexdigit()) || (c == 'x' && normalized.ends_with('#'));
        if !c.is_ascii_digit() && !is_address {
            normalized.push(c);
        } else if !normalized.ends_with('#') {
            normalized.push('#');
        }
    }
    normalized
}
