//! Message counts and protocol errors, for the report.

use std::collections::BTreeSet;

use super::message::Message;

/// The maximum number of distinct notes about invalid output.
const NOTES_MAX: usize = 5;
/// The maximum number of characters that a note quotes from a line.
const QUOTED_MAX: usize = 200;

/// The statistics of one run.
#[derive(Clone, Debug, Default)]
pub(super) struct Statistics {
    /// The number of client operations.
    pub(super) operations: u64,
    /// The number of messages from nodes, services and clients.
    messages: u64,
    /// The number of messages between nodes, or between nodes and services.
    server_messages: u64,
    /// The number of messages that were lost because a queue was full.
    pub(super) overflowed: u64,
    /// The number of `echo` requests that timed out or received an error.
    pub(super) failed_echoes: u64,
    protocol_errors: u64,
    /// A description of the first protocol error.
    first_error: Option<String>,
    /// Advice on how to fix a protocol error.
    pub(super) help: Option<String>,
    /// The kinds of invalid output that already have a note.
    reported: BTreeSet<String>,
    output_notes: Vec<String>,
}

impl Statistics {
    /// Counts a message that was sent.
    pub(super) fn count(&mut self, message: &Message) {
        self.messages += 1;
        self.server_messages += u64::from(!message.involves_client());
    }

    /// Records output that breaks the protocol. Such output prevents the run from passing.
    pub(super) fn protocol_error(&mut self, node: &str, description: &str, line: &str) {
        self.protocol_errors += 1;
        if self.first_error.is_none() {
            self.reported.insert(description.to_owned());
            self.first_error = Some(quote(node, description, line));
        }
        self.warn(node, description, line);
    }

    /// Records suspicious output that does not affect the verdict. Each kind is reported once.
    pub(super) fn warn(&mut self, node: &str, description: &str, line: &str) {
        if self.output_notes.len() < NOTES_MAX && self.reported.insert(description.to_owned()) {
            self.output_notes.push(quote(node, description, line));
        }
    }

    /// Describes the protocol errors, if there were any.
    pub(super) fn protocol_problem(&self) -> Option<String> {
        let first = self.first_error.as_ref()?;
        let help = self.help.as_ref().map_or_else(String::new, |help| format!("\n{help}"));
        Some(match self.protocol_errors {
            1 => format!("a node broke the protocol: {first}{help}"),
            count => format!("the nodes broke the protocol {count} times; first, {first}{help}"),
        })
    }

    /// Returns the notes for the report.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = self.output_notes.clone();
        if self.overflowed > 0 {
            notes.push(format!(
                "{} messages were lost because their nodes did not read them fast enough",
                self.overflowed
            ));
        }
        if self.operations == 0 {
            return notes;
        }
        let per_operation = |count: u64| count as f64 / self.operations as f64;
        notes.push(format!(
            "messages per operation: {:.2}, between servers {:.2} ({} and {} messages, {} operations)",
            per_operation(self.messages),
            per_operation(self.server_messages),
            self.messages,
            self.server_messages,
            self.operations,
        ));
        notes
    }
}

fn quote(node: &str, description: &str, line: &str) -> String {
    let end = line.char_indices().nth(QUOTED_MAX).map_or(line.len(), |(end, _)| end);
    let ellipsis = if end < line.len() { "..." } else { "" };
    format!("{node} sent {description}: {}{ellipsis}", &line[..end])
}
