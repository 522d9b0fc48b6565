//! What a report says of the messages: how many there were, and which were none.

use super::message::Message;

/// Complaints that are told in full; the rest is counted.
const COMPLAINTS_MAX: usize = 5;
/// Letters of a line that a complaint quotes.
const QUOTED_MAX: usize = 200;

/// Counts of one run.
#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    /// What clients asked for.
    pub(super) operations: u64,
    /// Messages of nodes, services and clients.
    all: u64,
    /// Those between nodes, or nodes and services.
    between_servers: u64,
    /// Messages that found no room where they waited.
    pub(super) overflowed: u64,
    complaints: Vec<String>,
    complaints_more: u64,
}

impl Tally {
    /// Counts a message that was sent.
    pub(super) fn count(&mut self, message: &Message) {
        self.all += 1;
        self.between_servers += u64::from(!message.involves_client());
    }

    /// Notes something that a node should not have said, with the line.
    pub(super) fn complain(&mut self, node: &str, what: &str, line: &str) {
        if self.complaints.len() >= COMPLAINTS_MAX {
            self.complaints_more += 1;
            return;
        }
        let end = line.char_indices().nth(QUOTED_MAX).map_or(line.len(), |(end, _)| end);
        let cut = if end < line.len() { "..." } else { "" };
        self.complaints.push(format!("{node} sent {what}, which was dropped: {}{cut}", &line[..end]));
    }

    /// Sentences for the report.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = self.complaints.clone();
        if self.complaints_more > 0 {
            notes.push(format!("{} more lines from nodes were dropped", self.complaints_more));
        }
        if self.overflowed > 0 {
            notes.push(format!(
                "{} messages were lost because their nodes did not read them fast enough",
                self.overflowed
            ));
        }
        if self.operations == 0 {
            return notes;
        }
        let of_each = |count: u64| count as f64 / self.operations as f64;
        notes.push(format!(
            "messages per operation: {:.2}, between servers {:.2} ({} and {} messages, {} operations)",
            of_each(self.all),
            of_each(self.between_servers),
            self.all,
            self.between_servers,
            self.operations,
        ));
        notes
    }
}
