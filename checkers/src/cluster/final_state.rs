//! Groups the final state (the entries that the nodes store at the end of a run) by key, and finds
//! acknowledged changes that are definitely lost. A *change* is a write or a delete.
//!
//! The *visibility time* of a write is the time by which it had certainly taken effect: when it was
//! first acknowledged or read. A change may be superseded by a concurrent or later change. It is
//! lost if every stored value is definitely older, which means that the value's visibility time
//! precedes the start of the change. This assumes that writes are ordered by real time. Without
//! that assumption, a loss is definite only if a key is absent and was never deleted.

use std::collections::BTreeMap;

use crate::checker::case::{Case, FinalEntry};
use crate::history::by_key::{KeyHistory, Origin};
use crate::history::event::{Function, OpIndex};
use crate::util::text::{self, format_seconds, format_value, listed};

/// The number of characters of a set or counter that an explanation shows.
const CONTENT_CHARS_MAX: usize = 60;

/// A key with its operations and its final entries.
#[derive(Debug)]
pub(crate) struct FinalKey<'c> {
    pub(crate) key: &'c str,
    /// The operations on the key, or `None` if no client used it.
    pub(crate) history: Option<&'c KeyHistory<'c>>,
    /// The final entries, sorted by node.
    pub(crate) entries: Vec<&'c FinalEntry>,
}

/// Returns every key of the history or the final state, in sorted order.
pub(crate) fn final_keys<'c>(case: &'c Case, histories: &'c [KeyHistory<'c>]) -> Vec<FinalKey<'c>> {
    let mut keys: BTreeMap<&str, FinalKey<'c>> = BTreeMap::new();
    for history in histories {
        keys.insert(history.key, FinalKey { key: history.key, history: Some(history), entries: Vec::new() });
    }
    for entry in case.final_state.iter().flat_map(|state| &state.entries) {
        let key = keys.entry(&entry.key);
        key.or_insert_with(|| FinalKey { key: &entry.key, history: None, entries: Vec::new() }).entries.push(entry);
    }
    let mut keys: Vec<FinalKey<'c>> = keys.into_values().collect();
    keys.iter_mut().for_each(|key| key.entries.sort_by(|a, b| a.node.cmp(&b.node)));
    keys
}

impl FinalKey<'_> {
    /// Describes which nodes hold which value, such as `n1 and n2 hold 7, n3 holds a tombstone`.
    pub(crate) fn describe_holders(&self) -> String {
        let mut by_value: BTreeMap<(Option<u64>, Option<&str>), Vec<&str>> = BTreeMap::new();
        for entry in &self.entries {
            by_value.entry((entry.value, entry.content.as_deref())).or_default().push(&entry.node);
        }
        if by_value.is_empty() {
            return "no node holds the key".to_owned();
        }
        let groups = by_value.iter().rev().map(|((stored, content), nodes)| {
            let value_text = match (stored, content) {
                (_, Some(content)) => quote_tail(content),
                (Some(stored), None) => stored.to_string(),
                (None, None) => "a tombstone".to_owned(),
            };
            format!("{} {} {value_text}", listed(nodes), if nodes.len() == 1 { "holds" } else { "hold" })
        });
        groups.collect::<Vec<_>>().join(", ")
    }
}

/// Quotes the end of the content, where the most recent additions are.
fn quote_tail(content: &str) -> String {
    let length = content.chars().count();
    match length.checked_sub(CONTENT_CHARS_MAX) {
        None | Some(0) => format!("`{content}`"),
        Some(omitted) => format!("`..{}`", content.chars().skip(omitted).collect::<String>()),
    }
}

/// An acknowledged change that is definitely lost.
#[derive(Clone, Debug)]
pub(crate) struct LostChange {
    /// A clause that describes the change, such as "Key x: process 1 wrote 7, acknowledged at ...".
    change_description: String,
    /// The kind of violation.
    pub(crate) kind: &'static str,
    /// A clause that describes the loss, such as "the write was lost".
    loss: &'static str,
    /// Sentences that explain why the loss is definite.
    justification: Vec<String>,
    /// The lost change, and the operations that show that the stored values are older.
    pub(crate) operations: Vec<OpIndex>,
}

impl LostChange {
    /// Explains the loss. `stored` describes the stored values, such as `n1 and n2 hold 7`.
    pub(crate) fn explain_stored(&self, stored: &str) -> Vec<String> {
        [vec![format!("{}, but {}: {stored}.", self.change_description, self.loss)], self.justification.clone()]
            .concat()
    }

    /// Explains the loss. `read` describes a read's result, such as `process 3 read 5`.
    pub(crate) fn explain_read(&self, read: &str) -> Vec<String> {
        [vec![format!("{}, but {read}.", self.change_description)], self.justification.clone()].concat()
    }
}

/// The result of comparing a key's latest acknowledged changes with its stored values. A change is
/// among the latest if no other acknowledged change definitely replaced it.
#[derive(Debug, Default)]
pub(crate) struct LossReport {
    /// The changes that are definitely lost, newest first.
    pub(crate) lost: Vec<LostChange>,
    /// The number of changes that a concurrent change replaced, as last-write-wins allows.
    pub(crate) superseded: u64,
}

/// Finds acknowledged changes that are missing from `stored`, the distinct stored values. `None` in
/// `stored` means that the key is absent. `real_time_writes` enables the assumption that writes are
/// ordered by real time.
pub(crate) fn find_lost_changes(key: &KeyHistory<'_>, stored: &[Option<u64>], real_time_writes: bool) -> LossReport {
    // For each write: its visibility time, and the operation that acknowledged or read it then.
    let write_visibility_times = key.write_visibility_times();
    let writes = key.writes.iter().zip(&write_visibility_times).map(|(write, (visible_at, _))| (*write, *visible_at));
    let deletes = key.deletes.iter().map(|delete| (*delete, key.operation(*delete).acknowledged().unwrap_or(u64::MAX)));
    let mut acknowledged: Vec<(u32, u64)> =
        writes.chain(deletes).filter(|(change, _)| key.operation(*change).acknowledged().is_some()).collect();
    let latest_start = acknowledged.iter().map(|(change, _)| key.operation(*change).invoked).max().unwrap_or_default();
    // Only the latest changes matter, because the earlier ones were legitimately overwritten.
    acknowledged.retain(|(_, visible_at)| *visible_at >= latest_start);
    acknowledged.sort_by_key(|(change, _)| std::cmp::Reverse((key.operation(*change).invoked, *change)));

    let last_delete_end =
        key.deletes.iter().map(|delete| key.operation(*delete).acknowledged().unwrap_or(u64::MAX)).max();
    let visibility_of = |stored: u64| match key.origin(stored, u64::MAX) {
        Origin::Written(at) => Some(write_visibility_times[at as usize]),
        _ => None,
    };

    let mut report = LossReport::default();
    for (change, _) in acknowledged {
        let operation = key.operation(change);
        let is_delete = operation.f == Function::Delete;
        let is_older = |stored: &Option<u64>| match stored {
            Some(stored) => {
                real_time_writes && visibility_of(*stored).is_some_and(|(visible_at, _)| visible_at < operation.invoked)
            }
            // A delete can explain an absent key, including the delete that is being checked.
            None => last_delete_end.is_none_or(|end| real_time_writes && end < operation.invoked),
        };
        if stored.is_empty() || !stored.iter().all(is_older) {
            let own_value = if is_delete { None } else { operation.value };
            report.superseded += u64::from(!stored.contains(&own_value));
            continue;
        }

        let when = format_seconds(operation.acknowledged().unwrap_or_default());
        let (process, index) = (operation.process, operation.index);
        let value_text = format_value(operation.value);
        let action = if is_delete { "deleted the key".to_owned() } else { format!("wrote {value_text}") };
        let change_description = format!("Key {}: {process} {action}, acknowledged at {when} ({index})", key.key);
        let (kind, loss) = if is_delete {
            ("resurrection", "a deleted value reappeared")
        } else {
            ("lost-write", "the write was lost")
        };
        let change_name = if is_delete { "the delete".to_owned() } else { format!("the write of {value_text}") };

        let mut operations = vec![index];
        let mut reasons = Vec::new();
        for stored in stored.iter().rev() {
            match stored.and_then(|stored| {
                visibility_of(stored).map(|(visible_at, observer)| (stored, visible_at, key.operation(observer)))
            }) {
                Some((stored, visible_at, observer)) => {
                    operations.push(observer.index);
                    let action = if observer.f == Function::Read { "had read" } else { "had written" };
                    let visible_at = format_seconds(visible_at);
                    reasons.push(format!(
                        "{stored} is older: {} {action} it by {visible_at} ({})",
                        observer.process, observer.index
                    ));
                }
                None => reasons.extend(
                    last_delete_end
                        .map(|end| format!("the last delete had been acknowledged by {}", format_seconds(end))),
                ),
            }
        }

        let mut justification = Vec::new();
        if !reasons.is_empty() {
            let reasons = text::capitalized(&listed(&reasons));
            justification
                .push(format!("{reasons}, before {change_name} began at {}.", format_seconds(operation.invoked)));
        }
        if stored.contains(&None) && last_delete_end.is_none() {
            justification.push("The key was never deleted.".to_owned());
        }

        report.lost.push(LostChange { kind, change_description, loss, justification, operations });
    }
    report
}
