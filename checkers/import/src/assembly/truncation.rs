//! Decides whether a last line without a line end is complete or was cut off by a crash.
//!
//! Only the last cell of such a line can be incomplete. Dropping a complete line could hide a
//! violation, and keeping an incomplete line could invent one, so the rest of the history has to
//! settle the question. If it cannot, the line is doubtful, and a violation that depends on the
//! line does not count.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::fields::functions::{is_read, returns_value};
use crate::fields::roles::Role;
use hearsay_history::event::EventType;
use hearsay_history::recording::Record;
use hearsay_history::recording::datum::Datum;

/// The conclusion about a last line without a line end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    Complete,
    CutOff,
    Doubtful,
}

/// A last line without a line end.
#[derive(Clone, Debug)]
pub(crate) struct LastLine {
    /// The positions of its records.
    pub(crate) records: Range<usize>,
    /// The role of its last cell.
    pub(crate) role: Role,
    /// Whether an earlier cell of that column is longer.
    pub(crate) is_short: bool,
}

fn text(value: &Datum) -> String {
    match value {
        Datum::Nil => String::new(),
        _ => value.as_name().map_or_else(|| value.to_string(), str::to_owned),
    }
}

impl LastLine {
    pub(crate) fn examine(&self, all: &[Record]) -> Finding {
        let before = &all[..self.records.start];
        let after = &all[self.records.end..];
        let first = &all[self.records.start];
        let last = &all[self.records.end - 1];
        let others = || before.iter().chain(after);
        let has_result = last.kind == EventType::Ok && returns_value(&last.f);

        match self.role {
            Role::Node | Role::Outcome => Finding::Complete,
            // An operation that returned a value had no error.
            Role::Error if last.kind != EventType::Ok || (has_result && !last.value.is_nil()) => Finding::Complete,
            Role::Error => Finding::Doubtful,
            Role::Value | Role::Input | Role::Result => {
                let is_argument = !returns_value(&last.f) && first.kind == EventType::Invoke;
                let is_used = if self.role == Role::Input { is_argument } else { has_result || is_argument };
                if !is_used || last.value.items().is_some() || last.value.entries().is_some() {
                    return Finding::Complete;
                }
                let same_key = others().filter(|other| other.key == last.key && !other.value.is_nil());
                by_prefix(&text(&last.value), same_key.map(|other| text(&other.value)))
            }
            Role::Key => by_prefix(
                &last.key.as_ref().map(text).unwrap_or_default(),
                others().flat_map(|other| &other.key).map(text),
            ),
            Role::Function => by_prefix(&last.f, others().map(|other| other.f.to_string())),
            _ if !self.is_short => Finding::Complete,
            Role::Time => match before {
                [.., earlier, previous] if earlier.time <= previous.time && last.time < previous.time => {
                    Finding::CutOff
                }
                _ => Finding::Doubtful,
            },
            Role::End if self.records.len() == 2 => {
                let duration =
                    |[start, end]: &[Record; 2]| end.time.unwrap_or(0).saturating_sub(start.time.unwrap_or(0));
                let longest =
                    [before, after].iter().flat_map(|part| part.as_chunks().0).map(duration).max().unwrap_or(0);
                let start = first.time.unwrap_or(0);
                let end = last.time.unwrap_or(0);
                // One more digit would make the operation take far longer than any other. A decimal
                // could grow by less.
                let is_integer = others().filter_map(|other| other.time).chain([end]).all(|time| time < 1_000_000);
                let extended = end.saturating_mul(10) - start.min(end);
                if is_integer && extended > longest.saturating_mul(10) { Finding::Complete } else { Finding::Doubtful }
            }
            _ => Finding::Doubtful,
        }
    }
}

/// Classifies `text` by comparing it with `others`. A text that is a proper prefix of another text
/// may be cut off.
fn by_prefix(text: &str, others: impl Iterator<Item = String>) -> Finding {
    let mut occurs = text.is_empty();
    let mut is_prefix = false;
    for other in others {
        occurs |= other == text;
        is_prefix |= other.len() > text.len() && other.starts_with(text);
    }
    match (is_prefix, occurs) {
        (false, _) => Finding::Complete,
        (true, false) => Finding::CutOff,
        (true, true) => Finding::Doubtful,
    }
}

/// The positions of reads whose value no operation wrote. The write may have been on a line that
/// was cut off.
pub(crate) fn unexplained_reads(records: &[Record]) -> Vec<usize> {
    let writes = records.iter().filter(|record| record.kind == EventType::Invoke);
    let written: BTreeSet<_> = writes.map(|record| (&record.key, &record.value)).collect();
    let is_unexplained = |record: &Record| {
        record.kind == EventType::Ok
            && is_read(&record.f)
            && !record.value.is_nil()
            && record.value.items().is_none()
            && !written.contains(&(&record.key, &record.value))
    };
    (0..records.len()).filter(|position| is_unexplained(&records[*position])).collect()
}
