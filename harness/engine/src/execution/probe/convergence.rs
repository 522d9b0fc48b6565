//! Compares the local scans of all nodes to decide whether the replicas have converged.
//!
//! Like [`super::proof`], this module does no I/O.

use std::collections::BTreeMap;

use hearsay_checkers::{FinalEntry, encode_siblings};
use hearsay_core::{Key, LocalEntry, NodeId, StatusReport, Value};
use hearsay_faults::ActionError;
use hearsay_plan::Plan;
use hearsay_support::counted;
use hearsay_workloads::DataKind;

use super::Statuses;
use super::proof::list;
use crate::execution::{FOREIGN_VALUE, decode_value};

/// The local entries of each node, or the reason why the scan failed.
pub type Scans = BTreeMap<NodeId, Result<Vec<LocalEntry>, ActionError>>;

/// The longest time for which an agreement is watched, unless a replica has relapsed.
const WATCH_MAX_MS: u64 = 6_000;
/// The shortest watch of a subject after a scenario, whose planned times say little about its length.
const SCENARIO_WATCH_MS: u64 = 3_000;
/// The factor by which a relapse extends the watch.
const RELAPSE_FACTOR: u64 = 3;

/// Returns the nanoseconds for which equal replicas must stay unchanged. A short run gets a short
/// watch. A subject gets a larger share of its run, because the periods of its timers are unknown.
pub(crate) fn watch_time(plan: &Plan, has_relapsed: bool) -> u64 {
    let share_ms = match plan.abilities().has_known_protocol {
        true => plan.phases.load_ms() / 5,
        false => (plan.phases.load_ms() / 2).max(if plan.is_scenario() { SCENARIO_WATCH_MS } else { 0 }),
    };
    share_ms.min(WATCH_MAX_MS) * 1_000_000 * if has_relapsed { RELAPSE_FACTOR } else { 1 }
}

/// Returns a message for each key whose replicas differ and each node that could not be scanned.
///
/// The result is empty if every key has `replication` equal copies. If `tombstones_collected` is
/// true, a deleted key may be absent from any number of nodes.
pub fn differing(scans: &Scans, replication: usize, tombstones_collected: bool) -> Vec<String> {
    differing_from(scans, |_| replication, tombstones_collected)
}

/// Works like [`differing`] for keys with different numbers of copies.
pub(crate) fn differing_from(
    scans: &Scans,
    expected: impl Fn(&Key) -> usize,
    tombstones_collected: bool,
) -> Vec<String> {
    let mut differing = Vec::new();
    let mut by_key: BTreeMap<&Key, Vec<(NodeId, &LocalEntry)>> = BTreeMap::new();
    for (&node, scan) in scans {
        match scan {
            Ok(entries) => {
                for entry in entries {
                    by_key.entry(&entry.key).or_default().push((node, entry));
                }
            }
            Err(reason) => differing.push(format!("{node} could not be scanned ({reason})")),
        }
    }

    for (key, copies) in by_key {
        let name = key.0.escape_ascii();
        let replication = expected(key);
        let (first_node, first) = copies[0];
        let other = copies.iter().find(|(_, entry)| (entry.stamp, &entry.value) != (first.stamp, &first.value));
        let is_collected = tombstones_collected && copies.iter().all(|(_, entry)| entry.value.is_none());
        if is_collected || (other.is_none() && copies.len() == replication) {
            continue;
        }

        let first_text = format_entry(first);

        if let Some((node, other)) = other {
            differing.push(format!("{name}: {first_node} holds {first_text}, {node} holds {}", format_entry(other)));
        } else {
            let nodes = format!("{} ({})", counted(copies.len() as u64, "node"), list(copies.iter().map(|it| &it.0)));
            differing.push(format!("{name}: {first_text} is stored on {nodes}, expected {replication}"));
        }
    }
    differing
}

/// Returns a message for each node that has undelivered hints or did not report its status.
pub fn undelivered_hints(statuses: &Statuses) -> Vec<String> {
    let messages = |(node, status): (&NodeId, &Result<StatusReport, ActionError>)| match status {
        Ok(status) => match status.counters.get("hints_pending") {
            None | Some(0) => None,
            Some(records) => Some(format!("{node} still has {} to deliver to other nodes.", counted(*records, "hint"))),
        },
        Err(reason) => Some(format!("{node} did not report its pending hints: {reason}.")),
    };
    statuses.iter().filter_map(messages).collect()
}

/// Converts the scans into checker input. Also returns the nodes that could not be scanned.
pub fn final_entries(scans: &Scans, kind: DataKind) -> (Vec<FinalEntry>, Vec<String>) {
    let mut entries = Vec::new();
    let mut unreachable = Vec::new();
    for (node, scan) in scans {
        match scan {
            Ok(scan) => entries.extend(scan.iter().map(|entry| FinalEntry {
                node: node.to_string(),
                key: String::from_utf8_lossy(&entry.key.0).into_owned(),
                value: entry.value.as_ref().map(|value| match kind {
                    // As in a client's read, the largest sibling stands for the key. A corrupt one is larger than any other.
                    DataKind::Register => {
                        siblings(value).map(|it| decode_value(&it).unwrap_or(FOREIGN_VALUE)).fold(0, u64::max)
                    }
                    DataKind::Set | DataKind::Counter | DataKind::Broadcast | DataKind::Options => hash_value(value),
                }),
                stamp: entry.stamp.0,
                content: if kind == DataKind::Register { None } else { entry.value.as_ref().map(format_siblings) },
            })),
            Err(reason) => unreachable.push(format!("{node}: {reason}")),
        }
    }
    (entries, unreachable)
}

/// Records all siblings of each register in the entries that [`final_entries`] made from `scans`.
pub(crate) fn add_siblings(entries: &mut [FinalEntry], scans: &Scans) {
    for (entry, stored) in entries.iter_mut().zip(scans.values().flatten().flatten()) {
        let numbers = stored.value.iter().flat_map(siblings).map(|value| decode_value(&value).unwrap_or(FOREIGN_VALUE));
        entry.content = Some(encode_siblings(&Vec::from_iter(numbers)));
    }
}

/// Returns the siblings in a stored value, which has one on each line.
pub(crate) fn siblings(value: &Value) -> impl Iterator<Item = Value> {
    value.0.split(|byte| *byte == b'\n').map(|line| Value(line.to_vec()))
}

/// Returns the FNV-1a hash of a value, by which sets and counters are compared.
fn hash_value(value: &Value) -> u64 {
    value.0.iter().fold(0xcbf2_9ce4_8422_2325, |digest, byte| (digest ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3))
}

/// Formats a value with its siblings separated by bars.
fn format_siblings(value: &Value) -> String {
    String::from_utf8_lossy(&value.0).replace('\n', " | ")
}

pub(crate) fn format_entry(entry: &LocalEntry) -> String {
    let start = entry.value.as_ref().map(|value| value.0.get(..20).unwrap_or(&value.0).escape_ascii().to_string());
    format!("{} (stamp {})", start.as_deref().unwrap_or("a tombstone"), entry.stamp.0)
}

#[cfg(test)]
mod tests {
    use hearsay_core::WallTime;

    use super::*;

    fn entry(key: &str, stamp: u64, value: Option<&str>) -> LocalEntry {
        LocalEntry {
            key: Key(key.as_bytes().to_vec()),
            stamp: WallTime(stamp),
            value: value.map(|text| Value(text.as_bytes().to_vec())),
        }
    }
    fn scans(nodes: [&[&LocalEntry]; 3]) -> Scans {
        let copied = |entries: &[&LocalEntry]| Ok(entries.iter().map(|&entry| entry.clone()).collect());
        (1..).map(NodeId).zip(nodes.map(copied)).collect()
    }

    #[test]
    fn equal_copies_on_all_replicas_have_converged() {
        let x = entry("x", 5, Some("7"));
        let gone = entry("y", 6, None);
        let all = scans([&[&x, &gone], &[&x, &gone], &[]]);
        assert_eq!(differing(&all, 2, false), [""; 0]);
        let (entries, unreachable) = final_entries(&all, DataKind::Register);
        assert_eq!((entries.len(), unreachable.len()), (4, 0));
        assert_eq!((entries[0].value, entries[1].value, entries[1].stamp), (Some(7), None, 6));
    }

    #[test]
    fn differences_are_reported() {
        let new = entry("x", 5, Some("7"));
        let old = entry("x", 4, Some("6"));
        let all = scans([&[&new], &[&old], &[]]);
        assert_eq!(differing(&all, 2, false), ["x: n1 holds 7 (stamp 5), n2 holds 6 (stamp 4)"]);
        let all = scans([&[&new], &[], &[]]);
        assert_eq!(differing(&all, 2, false), ["x: 7 (stamp 5) is stored on 1 node (n1), expected 2"]);
        let all = scans([&[&new], &[&new], &[&new]]);
        assert_eq!(differing(&all, 2, false), ["x: 7 (stamp 5) is stored on 3 nodes (n1 n2 n3), expected 2"]);
        // Equal values with different stamps are different versions.
        let all = scans([&[&entry("x", 5, Some("7"))], &[&entry("x", 4, Some("7"))], &[]]);
        assert_eq!(differing(&all, 2, false).len(), 1);
    }

    #[test]
    fn the_largest_sibling_represents_a_register() {
        let all = scans([&[&entry("x", 5, Some("7\n12\n9"))], &[&entry("y", 5, Some("7\nz"))], &[]]);
        let values: Vec<Option<u64>> =
            final_entries(&all, DataKind::Register).0.into_iter().map(|entry| entry.value).collect();
        assert_eq!(values, [Some(12), Some(FOREIGN_VALUE)]);
    }

    #[test]
    fn sets_and_counters_are_compared_by_their_bytes() {
        let all = scans([&[&entry("x", 5, Some("7,9\n12"))], &[&entry("x", 5, Some("7,9\n13"))], &[]]);
        let entries = final_entries(&all, DataKind::Set).0;
        assert_ne!(entries[0].value, entries[1].value);
        assert_eq!(entries[0].content.as_deref(), Some("7,9 | 12"));
    }

    #[test]
    fn a_failed_scan_prevents_convergence() {
        let mut all = scans([&[], &[], &[]]);
        all.insert(NodeId(2), Err("timed out".into()));
        assert_eq!(differing(&all, 2, false), ["n2 could not be scanned (timed out)"]);
        assert_eq!(final_entries(&all, DataKind::Register).1, ["n2: timed out"]);
    }

    #[test]
    fn undelivered_hints_are_reported() {
        let status = |pending: Option<u64>| {
            Ok(StatusReport {
                node: NodeId(1),
                incarnation: 1,
                wall: WallTime(0),
                ready: true,
                catching_up_from: Vec::new(),
                peers: Vec::new(),
                keys: 0,
                state_digest: [0; 32],
                zone: None,
                merkle_roots: Vec::new(),
                counters: pending.map(|records| ("hints_pending".to_owned(), records)).into_iter().collect(),
                overlay: None,
            })
        };
        let mut statuses: Statuses = [(NodeId(1), status(Some(0))), (NodeId(2), status(None))].into_iter().collect();
        assert_eq!(undelivered_hints(&statuses), [""; 0]);
        statuses.insert(NodeId(2), status(Some(3)));
        statuses.insert(NodeId(3), Err("timed out".into()));
        let messages = undelivered_hints(&statuses);
        assert_eq!(messages[0], "n2 still has 3 hints to deliver to other nodes.");
        assert_eq!((messages.len(), messages[1].contains("timed out")), (2, true));
    }

    #[test]
    fn collected_tombstones_are_equal_to_tombstones() {
        let all = scans([&[&entry("y", 6, None)], &[], &[]]);
        assert_eq!(differing(&all, 2, false).len(), 1);
        assert_eq!(differing(&all, 2, true), [""; 0]);
        let back = scans([&[&entry("y", 6, None)], &[&entry("y", 5, Some("7"))], &[]]);
        assert_eq!(differing(&back, 2, true).len(), 1, "a deleted value that is back is a difference");
    }
}
