//! Groups the final state by key, and finds acknowledged changes that are definitely lost.
//!
//! A concurrent or later change may supersede an acknowledged write or delete. The change is lost
//! if every stored value is definitely older, which means that it was acknowledged or read before
//! the lost change began. This assumes that writes are ordered by real time. Without that
//! assumption, a loss is definite only if a key is absent and was never deleted.

use std::collections::BTreeMap;

use crate::checker::case::{Case, FinalEntry};
use crate::history::by_key::{KeyHistory, Origin};
use crate::history::event::{Function, OpIndex};
use crate::util::text::{self, format_seconds, format_value, listed};

/// The number of characters of a set or counter that an explanation shows.
const CONTENT_SHOWN: usize = 60;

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
    pub(crate) fn holders(&self) -> String {
        let mut by_value: BTreeMap<(Option<u64>, Option<&str>), Vec<&str>> = BTreeMap::new();
        for entry in &self.entries {
            by_value.entry((entry.value, entry.content.as_deref())).or_default().push(&entry.node);
        }
        if by_value.is_empty() {
            return "no node holds the key".to_owned();
        }
        let groups = by_value.iter().rev().map(|((held, content), nodes)| {
            let value_text = match (held, content) {
                (_, Some(content)) => shortened(content),
                (Some(held), None) => held.to_string(),
                (None, None) => "a tombstone".to_owned(),
            };
            format!("{} {} {value_text}", listed(nodes), if nodes.len() == 1 { "holds" } else { "hold" })
        });
        groups.collect::<Vec<_>>().join(", ")
    }
}

/// Quotes the end of the content, where the most recent additions are.
fn shortened(content: &str) -> String {
    let length = content.chars().count();
    match length.checked_sub(CONTENT_SHOWN) {
        None | Some(0) => format!("`{content}`"),
        Some(omitted) => format!("`..{}`", content.chars().skip(omitted).collect::<String>()),
    }
}

/// An acknowledged change that is definitely lost.
#[derive(Clone, Debug)]
pub(crate) struct Lost {
    claim: String,
    /// The kind of violation.
    pub(crate) kind: &'static str,
    /// A clause that describes the loss, such as "the write was lost".
    loss: &'static str,
    /// Sentences that explain why the loss is definite.
    proof: Vec<String>,
    pub(crate) operations: Vec<OpIndex>,
}

impl Lost {
    /// Explains the loss. `held` describes the stored values, such as `n1 and n2 hold 7`.
    pub(crate) fn explain_stored(&self, held: &str) -> Vec<String> {
        [vec![format!("{}, but {}: {held}.", self.claim, self.loss)], self.proof.clone()].concat()
    }

    /// Explains the loss. `read` describes a read's result, such as `process 3 read 5`.
    pub(crate) fn explain_read(&self, read: &str) -> Vec<String> {
        [vec![format!("{}, but {read}.", self.claim)], self.proof.clone()].concat()
    }
}

/// The fate of a key's latest acknowledged changes: those that no other acknowledged change
/// definitely replaced.
#[derive(Debug, Default)]
pub(crate) struct Survival {
    /// The changes that are definitely lost, newest first.
    pub(crate) lost: Vec<Lost>,
    /// The number of changes that a concurrent change replaced, as last-write-wins allows.
    pub(crate) superseded: u64,
}

/// Finds acknowledged changes that are missing from `held`, the distinct stored values. `None` in
/// `held` means that the key is absent.
pub(crate) fn survival(key: &KeyHistory<'_>, held: &[Option<u64>], real_time_writes: bool) -> Survival {
    let settled_writes = key.settled_writes();
    let writes = key.writes.iter().zip(&settled_writes).map(|(write, (settled, _))| (*write, *settled));
    let deletes = key.deletes.iter().map(|delete| (*delete, key.operation(*delete).acknowledged().unwrap_or(u64::MAX)));
    let mut acknowledged: Vec<(u32, u64)> =
        writes.chain(deletes).filter(|(change, _)| key.operation(*change).acknowledged().is_some()).collect();
    let newest_begun = acknowledged.iter().map(|(change, _)| key.operation(*change).invoked).max().unwrap_or_default();
    acknowledged.retain(|(_, settled)| *settled >= newest_begun);
    acknowledged.sort_by_key(|(change, _)| std::cmp::Reverse((key.operation(*change).invoked, *change)));
    let last_delete_end =
        key.deletes.iter().map(|delete| key.operation(*delete).acknowledged().unwrap_or(u64::MAX)).max();
    let origin_of = |held: u64| match key.origin(held, u64::MAX) {
        Origin::Written(at) => Some(settled_writes[at as usize]),
        _ => None,
    };
    let mut survival = Survival::default();
    for (change, _) in acknowledged {
        let operation = key.operation(change);
        let is_delete = operation.f == Function::Delete;
        let is_older = |held: &Option<u64>| match held {
            Some(held) => real_time_writes && origin_of(*held).is_some_and(|(settled, _)| settled < operation.invoked),
            // A delete can explain an absent key, including the delete that is being checked.
            None => last_delete_end.is_none_or(|end| real_time_writes && end < operation.invoked),
        };
        if held.is_empty() || !held.iter().all(is_older) {
            let own_value = if is_delete { None } else { operation.value };
            survival.superseded += u64::from(!held.contains(&own_value));
            continue;
        }
        let when = format_seconds(operation.acknowledged().unwrap_or_default());
        let (process, index) = (operation.process, operation.index);
        let value_text = format_value(operation.value);
        let action = if is_delete { "deleted the key".to_owned() } else { format!("wrote {value_text}") };
        let claim = format!("Key {}: {process} {action}, acknowledged at {when} ({index})", key.key);
        let (kind, loss) = if is_delete {
            ("resurrection", "a deleted value reappeared")
        } else {
            ("lost-write", "the write was lost")
        };
        let change_name = if is_delete { "the delete".to_owned() } else { format!("the write of {value_text}") };
        let mut operations = vec![index];
        let mut reasons = Vec::new();
        for held in held.iter().rev() {
            match held.and_then(|held| origin_of(held).map(|(settled, by)| (held, settled, key.operation(by)))) {
                Some((held, settled, by)) => {
                    operations.push(by.index);
                    let action = if by.f == Function::Read { "had read" } else { "had written" };
                    let settled = format_seconds(settled);
                    reasons.push(format!("{held} is older: {} {action} it by {settled} ({})", by.process, by.index));
                }
                None => reasons.extend(
                    last_delete_end
                        .map(|end| format!("the last delete had been acknowledged by {}", format_seconds(end))),
                ),
            }
        }
        let mut proof = Vec::new();
        if !reasons.is_empty() {
            let reasons = text::capitalized(&listed(&reasons));
            proof.push(format!("{reasons}, before {change_name} began at {}.", format_seconds(operation.invoked)));
        }
        if held.contains(&None) && last_delete_end.is_none() {
            proof.push("The key was never deleted.".to_owned());
        }
        survival.lost.push(Lost { kind, claim, loss, proof, operations });
    }
    survival
}
