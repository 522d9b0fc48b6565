//! Explains why a cluster did not converge: which keys differ on which nodes, which links are
//! missing, and what the nodes' anti-entropy exchanges achieved.
//!
//! A cluster has *converged* when all replicas of each key store the same version. In an
//! *anti-entropy exchange*, two replicas compare their Merkle trees and repair the differences.
//! Like [`crate::convergence`] and [`crate::proof`], this module does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::ring::Ring;
use hearsay_core::{ClusterConfig, Key, LocalEntry, NodeId, StatusReport};
use hearsay_faults::{ActiveFaults, Requirements};
use hearsay_plan::{Plan, topology_at_end};
use hearsay_support::counted;

use super::convergence::{differing, undelivered_hints};
use super::{Neighbourhood, Scans, Statuses, missing};
use crate::execution::decode_value;
use crate::record::seconds;
use crate::schedule::list;

/// The maximum number of keys listed for each group of nodes.
const KEYS_NAMED_MAX: usize = 5;
/// The maximum number of messages of each kind.
const MESSAGES_MAX: usize = 8;

/// The state of the cluster at the convergence deadline.
#[derive(Debug)]
pub struct LastPoll<'a> {
    /// The local entries of each node.
    pub scans: &'a Scans,
    /// Whether tombstones may have been collected.
    pub tombstones_collected: bool,
    /// The status of each node.
    pub statuses: &'a Statuses,
    /// An earlier status of each node, and its age in nanoseconds.
    pub before: Option<(&'a Statuses, u64)>,
}

/// A key whose replicas differ.
struct DifferingKey<'a> {
    key: &'a Key,
    /// The replicas that hold an older version or no version.
    behind: Vec<NodeId>,
    /// The replicas that hold the newest version.
    ahead: Vec<NodeId>,
    /// The newest version on any node.
    newest: &'a LocalEntry,
    /// The version that each node stores.
    copies: BTreeMap<NodeId, &'a LocalEntry>,
}

/// Returns messages that describe the differences, followed by the obstacles to repairing them.
pub fn pending(plan: &Plan, snapshot: &LastPoll<'_>) -> Vec<String> {
    if plan.workload.kind().is_fully_replicated() && usize::from(plan.cluster.replication) != snapshot.scans.len() {
        // The ring does not place this data.
        return truncated(differing(snapshot.scans, snapshot.scans.len(), false), "differences");
    }
    explain_on_ring(&plan.cluster, topology_at_end(plan).natural(), snapshot)
}

/// Implements [`pending`] for a given ring.
fn explain_on_ring(cluster: &ClusterConfig, ring: &Ring, snapshot: &LastPoll<'_>) -> Vec<String> {
    let LastPoll { scans, statuses, .. } = snapshot;
    let differing = find_differing_keys(ring, snapshot);
    let involved = differing.iter().flat_map(|key| key.behind.iter().chain(&key.ahead)).copied().collect();
    let all: BTreeSet<NodeId> = ring.members().collect();
    let healthy = Requirements { ready: all.clone(), linked: all, ..Requirements::default() };
    let unmet = missing(&healthy, &ActiveFaults::default(), &Neighbourhood::on(ring), statuses);
    let is_disabled = cluster.merkle_interval_ms == 0;

    let unscanned = scans.iter().filter_map(|(node, scan)| Some((node, scan.as_ref().err()?)));
    [
        unscanned.map(|(node, reason)| format!("{node} could not be scanned: {reason}.")).collect(),
        truncated(describe_lagging_nodes(&differing), "groups of nodes"),
        truncated(describe_misplaced_keys(ring, scans), "nodes"),
        truncated(unmet.into_iter().map(|unmet| unmet + ".").collect(), "connectivity or readiness problems"),
        truncated(describe_undetectable_differences(ring, &differing, statuses), "pairs of nodes"),
        truncated(if cluster.stores_hints() { undelivered_hints(statuses) } else { Vec::new() }, "nodes"),
        Vec::from_iter(
            is_disabled.then(|| "Periodic Merkle exchanges are disabled, because merkle_interval is 0.".to_owned()),
        ),
        truncated(describe_exchanges(&involved, snapshot), "nodes"),
    ]
    .concat()
}

/// Limits the list to `MESSAGES_MAX` messages, and counts the rest in a final message.
fn truncated(mut messages: Vec<String>, noun: &str) -> Vec<String> {
    let more = messages.split_off(MESSAGES_MAX.min(messages.len())).len();
    messages.extend((more > 0).then(|| format!("{more} more {noun} are not listed.")));
    messages
}

/// Returns ` and 3 more`, or nothing if a list names all items.
fn and_more(count: usize) -> String {
    if count > 0 { format!(" and {count} more") } else { String::new() }
}

/// Returns the keys for which at least one scanned replica lacks the newest version.
fn find_differing_keys<'a>(ring: &Ring, snapshot: &LastPoll<'a>) -> Vec<DifferingKey<'a>> {
    let mut by_key: BTreeMap<&Key, BTreeMap<NodeId, &LocalEntry>> = BTreeMap::new();
    for (&node, scan) in snapshot.scans {
        for entry in scan.iter().flatten() {
            by_key.entry(&entry.key).or_default().insert(node, entry);
        }
    }
    let was_scanned = |node: &NodeId| snapshot.scans.get(node).is_some_and(Result::is_ok);
    let differing = by_key.into_iter().filter_map(|(key, copies)| {
        if snapshot.tombstones_collected && copies.values().all(|entry| entry.value.is_none()) {
            return None;
        }
        let newest = copies.values().copied().max_by_key(|entry| (entry.stamp, &entry.value))?;
        let holds_newest = |node: &NodeId| {
            copies.get(node).is_some_and(|copy| (copy.stamp, &copy.value) == (newest.stamp, &newest.value))
        };
        let replicas = ring.replicas(key).iter().copied().filter(was_scanned);
        let (mut ahead, mut behind): (Vec<NodeId>, Vec<NodeId>) = replicas.partition(holds_newest);
        ahead.sort_unstable();
        behind.sort_unstable();
        (!behind.is_empty()).then_some(DifferingKey { key, behind, ahead, newest, copies })
    });
    differing.collect()
}

/// Returns a message for each group of nodes that lags behind another group.
fn describe_lagging_nodes(differing: &[DifferingKey<'_>]) -> Vec<String> {
    let mut groups: BTreeMap<(&[NodeId], &[NodeId]), Vec<&DifferingKey<'_>>> = BTreeMap::new();
    for key in differing {
        groups.entry((&key.behind, &key.ahead)).or_default().push(key);
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_key(|(_, keys)| std::cmp::Reverse(keys.len()));
    let messages = groups.into_iter().map(|((behind, ahead), keys)| {
        let listed_keys = keys.iter().take(KEYS_NAMED_MAX).map(|key| {
            let held =
                key.behind.iter().map(|node| format!("{node} holds {}", describe_copy(key.copies.get(node).copied())));
            let newest = describe_copy(Some(key.newest));
            format!("{} ({}; newest: {newest})", key.key.0.escape_ascii(), held.collect::<Vec<_>>().join(", "))
        });
        let listed_keys = listed_keys.collect::<Vec<_>>().join(", ");
        let more = and_more(keys.len().saturating_sub(KEYS_NAMED_MAX));
        let are = if behind.len() == 1 { "is" } else { "are" };
        let behind = list(behind.iter());
        let than = if ahead.is_empty() { "a node that is not a replica".to_owned() } else { list(ahead.iter()) };
        format!("{behind} {are} behind {than} on {}: {listed_keys}{more}.", counted(keys.len() as u64, "key"))
    });
    messages.collect()
}

fn describe_copy(copy: Option<&LocalEntry>) -> String {
    let Some(LocalEntry { value, .. }) = copy else { return "nothing".to_owned() };
    let Some(value) = value else { return "a tombstone".to_owned() };
    decode_value(value).map_or_else(|_| format!("{} bytes that no client wrote", value.0.len()), |it| it.to_string())
}

/// Returns a message for each node that stores keys for which it is not a replica.
fn describe_misplaced_keys(ring: &Ring, scans: &Scans) -> Vec<String> {
    let messages = scans.iter().filter_map(|(&node, scan)| {
        let misplaced = scan.iter().flatten().filter(|entry| !ring.is_replica(node, &entry.key)).count();
        (misplaced > 0)
            .then(|| format!("{node} stores {} for which it is not a replica.", counted(misplaced as u64, "key")))
    });
    messages.collect()
}

/// Returns a message for each pair of nodes whose data differs in a range with equal Merkle roots.
/// An exchange cannot find such a difference.
fn describe_undetectable_differences(ring: &Ring, differing: &[DifferingKey<'_>], statuses: &Statuses) -> Vec<String> {
    let mut undetectable: BTreeMap<(NodeId, NodeId), Vec<&Key>> = BTreeMap::new();
    for key in differing {
        let range = ring.range_at(ring.token(key.key)).id().0;
        let root = |node: NodeId| {
            let status = statuses.get(&node)?.as_ref().ok()?;
            status.merkle_roots.iter().find(|(id, _)| *id == range).map(|(_, root)| *root)
        };
        let pairs = key.behind.iter().flat_map(|behind| key.ahead.iter().map(move |ahead| (*behind, *ahead)));
        for pair in pairs.filter(|(behind, ahead)| root(*behind).is_some() && root(*behind) == root(*ahead)) {
            undetectable.entry(pair).or_default().push(key.key);
        }
    }
    let messages = undetectable.into_iter().map(|((behind, ahead), keys)| {
        let keys = keys[0].0.escape_ascii().to_string() + &and_more(keys.len() - 1);
        format!(
            "The Merkle roots of {behind} and {ahead} are equal although the nodes differ on {keys}. \
             No exchange can detect this difference."
        )
    });
    messages.collect()
}

/// Summarizes each node's recent exchanges, dropped messages and in-flight requests.
fn describe_exchanges(nodes: &BTreeSet<NodeId>, snapshot: &LastPoll<'_>) -> Vec<String> {
    let messages = nodes.iter().filter_map(|&node| {
        let status = snapshot.statuses.get(&node)?.as_ref().ok()?;
        let before = snapshot.before.and_then(|(statuses, ago)| Some((statuses.get(&node)?.as_ref().ok()?, ago)));
        // A restarted node counts from zero.
        let before = before.filter(|(before, _)| before.incarnation == status.incarnation);

        let count = |status: &StatusReport, name: &str| status.counters.get(name).copied().unwrap_or(0);
        let recent = |name: &str| count(status, name).saturating_sub(before.map_or(0, |(old, _)| count(old, name)));
let when = before.map_or("since it started".to_owned(), |(_, ago)| format!("in the last {}", seconds(ago)));

        let sync = |name: &str| recent(&format!("sync_{name}"));
        let mut message = format!(
            "{node} {when}: {} exchanges started, {} finished, {} abandoned, {} differing ranges found, {} versions applied",
            sync("sessions_started"),
            sync("sessions_finished"),
            sync("sessions_abandoned"),
            sync("ranges_differing"),
            sync("keys_applied"),
        );

        let dropped = status.counters.keys().filter(|name| name.starts_with("transport_dropped"));
        let dropped: u64 = dropped.map(|name| recent(name)).sum();
        message.extend((dropped > 0).then(|| format!(", {dropped} messages dropped"))); let in_flight = count(status, "requests_in_work");
message.extend((in_flight > 0).then(|| format!(", {in_flight} requests still in flight")));
        Some(message + ".")
    });
    messages.collect()
}

#[cfg(test)]
mod tests {
    use hearsay_core::{PeerStatus, WallTime};

    use super::*;
    use crate::client::encode_value;

    fn n(number: u16) -> NodeId {
        NodeId(number)
    }

    fn cluster() -> ClusterConfig {
        ClusterConfig { members: vec![n(1), n(2), n(3)], ..ClusterConfig::default() }
    }

    fn entry(key: &str, stamp: u64, value: Option<u64>) -> LocalEntry {
        let value = value.map(encode_value);
        LocalEntry { key: Key(key.as_bytes().to_vec()), stamp: WallTime(stamp), value }
    }

    fn status(node: u16, root: u8, started: u64) -> StatusReport {
        let ring = Ring::new(&cluster().members, cluster().vnodes, cluster().replication);
        let peers = (1..=3).filter(|&peer| peer != node);
        StatusReport {
            node: n(node),
            zone: None,
            incarnation: 1,
            wall: WallTime(0),
            ready: true,
            catching_up_from: Vec::new(),
            peers: peers.map(|peer| PeerStatus { peer: n(peer), linked: true, alive: true }).collect(),
            keys: 0,
            state_digest: [0; 32],
            merkle_roots: ring.ranges().map(|range| (range.id().0, [root; 32])).collect(),
            counters: [("sync_sessions_started".to_owned(), started)].into(),
            overlay: None,
        }
    }

    fn statuses(roots: [u8; 3], started: u64) -> Statuses {
        (1..).zip(roots).map(|(node, root)| (n(node), Ok(status(node, root, started)))).collect()
    }

    fn scans(nodes: [&[LocalEntry]; 3]) -> Scans {
        (1..).map(NodeId).zip(nodes.map(|entries| Ok(entries.to_vec()))).collect()
    }

    fn explanation(scans: &Scans, statuses: &Statuses) -> Vec<String> {
        let before = self::statuses([1, 1, 1], 2);
        let snapshot =
            LastPoll { scans, tombstones_collected: false, statuses, before: Some((&before, 15_000_000_000)) };
        let ring = Ring::new(&cluster().members, cluster().vnodes, cluster().replication);
        explain_on_ring(&cluster(), &ring, &snapshot)
    }

    #[test]
    fn keys_links_and_exchanges_are_named_with_their_nodes() {
        let old = entry("k1", 4, Some(6));
        let new = entry("k1", 5, Some(7));
        let gone = entry("k2", 9, None);
        let scans = scans([&[new.clone(), gone.clone()], &[new, gone], &[old]]);
        let mut seen = statuses([1, 1, 2], 10);
        seen.get_mut(&n(3)).unwrap().as_mut().unwrap().peers[0].linked = false;
        let expected = [
            "n3 is behind n1 n2 on 2 keys: k1 (n3 holds 6; newest: 7), k2 (n3 holds nothing; newest: a tombstone).",
            "n3 has no link to n1.",
            "n1 in the last 15.0 s: 8 exchanges started, 0 finished, 0 abandoned, 0 differing ranges found, 0 versions applied.",
            "n2 in the last 15.0 s: 8 exchanges started, 0 finished, 0 abandoned, 0 differing ranges found, 0 versions applied.",
            "n3 in the last 15.0 s: 8 exchanges started, 0 finished, 0 abandoned, 0 differing ranges found, 0 versions applied.",
        ];
        assert_eq!(explanation(&scans, &seen), expected);
    }

    #[test]
    fn equal_roots_over_differing_data_are_reported() {
        let new = entry("k1", 5, Some(7));
        let scans = scans([std::slice::from_ref(&new), std::slice::from_ref(&new), &[]]);
        let explanation = explanation(&scans, &statuses([1, 2, 1], 2));
        let undetectable = "The Merkle roots of n3 and n1 are equal although the nodes differ on k1. \
                      No exchange can detect this difference.";
        assert!(explanation.iter().any(|message| message == undetectable), "{explanation:#?}");
    }

    #[test]
    fn long_key_lists_are_truncated() {
        let keys: Vec<LocalEntry> = (0..40).map(|key| entry(&format!("k{key}"), 5, Some(key + 1))).collect();
        let explanation = explanation(&scans([&keys, &keys, &[]]), &statuses([1, 1, 2], 2));
        assert!(
            explanation[0].starts_with("n3 is behind n1 n2 on 40 keys: k0 (")
                && explanation[0].ends_with(" and 35 more."),
            "{explanation:?}"
        );
    }

    #[test]
    fn unresponsive_nodes_are_reported() {
        let mut scans = scans([&[], &[], &[]]);
        scans.insert(n(2), Err("timed out".into()));
        let mut seen = statuses([1, 1, 1], 2);
        seen.insert(n(2), Err("timed out".into()));
        let explanation = explanation(&scans, &seen);
        assert_eq!(
            explanation[..2],
            ["n2 could not be scanned: timed out.", "n2 did not report its status (timed out)."]
        );
    }
}
