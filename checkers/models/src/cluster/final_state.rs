//! Groups the final state (the entries that the nodes store at the end of a run) by key, and finds
//! acknowledged changes that are definitely lost. A *change* is a write or a delete.
//!
//! A change may be superseded by a concurrent or later change. It is lost if it definitely
//! replaced every stored value. These rules apply to the scans of Hearsay's
//! nodes and to the polls of a subject.

use std::collections::{BTreeMap, BTreeSet};

use super::write_order::{Proof, Source, WriteOrder};
use crate::checker::case::{Case, FinalEntry};
use crate::verdict::kind::Kind;
use hearsay_history::by_key::{Origin, RunKey};
use hearsay_history::event::{Function, OpIndex, Operation, Outcome};
use hearsay_history::siblings::values_read;
use hearsay_history::util::text::{self, format_seconds, format_value, listed};

/// The number of characters of a set or counter that an explanation shows.
const CONTENT_CHARS_MAX: usize = 60;

/// A key with its operations and its final entries.
#[derive(Debug)]
pub(crate) struct FinalKey<'c> {
    pub(crate) key: &'c str,
    /// The operations on the key, or `None` if no client used it.
    pub(crate) history: Option<&'c RunKey<'c>>,
    /// The final entries, sorted by node.
    pub(crate) entries: Vec<&'c FinalEntry>,
}

/// Returns every key of the history or the final state, in sorted order.
pub(crate) fn final_keys<'c>(case: &'c Case, histories: &'c [RunKey<'c>]) -> Vec<FinalKey<'c>> {
    let mut keys: BTreeMap<&str, FinalKey<'c>> = BTreeMap::new();
    for history in histories {
        keys.insert(history.key, FinalKey { key: history.key, history: Some(history), entries: Vec::new() });
    }
    for entry in case.final_state.iter().flat_map(|state| &state.entries) {
        let key = keys.entry(&entry.key);
        key.or_insert_with(|| FinalKey { key: &entry.key, history: None, entries: Vec::new() }).entries.push(entry);
    }
    let mut keys: Vec<FinalKey<'c>> = keys.into_values().collect();
    for key in &mut keys {
        key.entries.sort_by(|a, b| a.node.cmp(&b.node));
    }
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
        let groups = Vec::from_iter(&by_value).into_iter().rev().map(|((stored, content), nodes)| {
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
    pub(crate) kind: Kind,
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
/// `stored` means that the key is absent.
pub(crate) fn find_lost_changes(key: &RunKey<'_>, stored: &[Option<u64>], order: &WriteOrder<'_>) -> LossReport {
    // For each write: the time by which it had taken effect, and the operation that shows that.
    let visibility = key.write_visibility_times();
    let writes = key.writes.iter().zip(&visibility).map(|(write, (visible_at, _))| (*write, *visible_at));
    let deletes = key.deletes.iter().map(|delete| (*delete, key.operation(*delete).acknowledged().unwrap_or(u64::MAX)));
    let mut acknowledged: Vec<(u32, u64)> =
        writes.chain(deletes).filter(|(change, _)| key.operation(*change).acknowledged().is_some()).collect();
    // Positions are in the order of invocation.
    acknowledged.sort_by_key(|(change, _)| std::cmp::Reverse(*change));
    let latest_start = acknowledged.iter().map(|(change, _)| key.operation(*change).invoked).max().unwrap_or_default();

    let sources: Option<Vec<_>> = stored.iter().rev().map(|value| order.sources(key, &visibility, *value)).collect();
    let sources = sources.filter(|all| !all.is_empty() && !all.iter().flatten().any(|source| order.may_return(source)));

    let mut report = LossReport::default();
    for (change, visible_at) in acknowledged {
        let change = key.operation(change);
        let is_latest = visible_at >= latest_start;
        // An earlier change matters only if the system does not order its writes by real time.
        if !is_latest && !report.lost.is_empty() {
            continue;
        }
        match &sources {
            Some(sources) if sources.iter().flatten().all(|source| order.replaces(change, source).is_some()) => {
                report.lost.push(describe_loss(change, sources, order));
            }
            _ => report.superseded += u64::from(is_latest && !stored.contains(&change.value)),
        }
    }
    report
}

/// Describes a change that replaced the `sources` of every stored value.
fn describe_loss(change: &Operation, sources: &[Vec<Source<'_>>], order: &WriteOrder<'_>) -> LostChange {
    let Operation { key, process, index, .. } = change;
    let value = format_value(change.value);
    let (kind, loss, action, name) = if change.f == Function::Delete {
        (Kind::Resurrection, "a deleted value reappeared", "deleted the key".to_owned(), "the delete".to_owned())
    } else {
        (Kind::LostWrite, "the write was lost", format!("wrote {value}"), format!("the write of {value}"))
    };
    let when = format_seconds(change.acknowledged().unwrap_or_default());
    let change_description = format!("Key {key}: {process} {action}, acknowledged at {when} ({index})");

    let mut operations = vec![*index];
    let mut earlier = Vec::new();
    let mut justification = Vec::new();
    for source in sources.iter().filter_map(|sources| sources.first()) {
        operations.extend(source.observer.value.map(|_| source.observer.index));
        match order.replaces(change, source) {
            Some(proof @ Proof::Versions(..)) => justification.push(text::capitalized(&source.describe(&proof)) + "."),
            proof => earlier.extend(proof.map(|proof| source.describe(&proof))),
        }
    }
    if !earlier.is_empty() {
        let reasons = text::capitalized(&listed(&earlier));
        justification.push(format!("{reasons}, before {name} began at {}.", format_seconds(change.invoked)));
    }
    if sources.iter().any(Vec::is_empty) {
        justification.push("The key was never deleted.".to_owned());
    }
    LostChange { kind, change_description, loss, justification, operations }
}

/// Returns the start of the final reads, if the run completed them.
pub(crate) fn final_reads_start(case: &Case) -> Option<u64> {
    case.phases.iter().find(|phase| phase.name == "final-reads").map(|phase| phase.from)
}

/// Finds a read that contradicts the values on which the replicas had `agreed` by the time `from`,
/// and explains it. A read may resolve siblings unless `lists_siblings` is set.
///
/// An indeterminate change may take effect at any time, so it excuses a read, unless an earlier read
/// returned its value or the value `was_stored`.
pub(crate) fn find_differing_read(
    key: &RunKey<'_>,
    from: u64,
    agreed: &[u64],
    lists_siblings: bool,
    was_stored: impl Fn(u64) -> bool,
) -> Option<(OpIndex, String)> {
    let (earlier, finals) = key.reads.split_at(key.reads.partition_point(|read| key.operation(*read).invoked < from));
    let is_indeterminate = |change: &u32| key.operation(*change).outcome == Outcome::Info;
    let may_be_late = |value: &u64| {
        matches!(key.origin(*value, u64::MAX), Origin::Written(at) if is_indeterminate(&key.writes[at as usize]))
            && !was_stored(*value)
            && !earlier.iter().any(|read| values_read(key.operation(*read)).contains(value))
    };

    let read = finals.iter().map(|read| key.operation(*read)).find(|read| {
        let (known, new): (BTreeSet<u64>, BTreeSet<u64>) =
            values_read(read).iter().partition(|value| agreed.contains(value));
        let lacks_value = known.len() < agreed.len() && (lists_siblings || known.is_empty());
        if new.is_empty() {
            lacks_value && !key.deletes.iter().any(is_indeterminate)
        } else {
            !new.iter().all(may_be_late)
        }
    })?;
    let sentence = format!(
        "The replicas of {} agreed on {}, but a final read at {} then returned {} ({}).",
        key.key,
        format_values(agreed),
        read.node.as_deref().unwrap_or("a node"),
        format_values(&values_read(read)),
        read.index
    );
    Some((read.index, sentence))
}

/// Formats the values of one replica.
pub(crate) fn format_values(values: &[u64]) -> String {
    match values {
        [] => "no value".to_owned(),
        [value] => value.to_string(),
        _ => format!("{values:?}"),
    }
}
