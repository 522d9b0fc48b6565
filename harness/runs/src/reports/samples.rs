//! Derives time series from a run's `metrics.jsonl`: the number of keys whose replicas differ,
//! hints (writes waiting for an unreachable replica), siblings (concurrent versions of a key) and
//! traffic. The harness polls all nodes in rounds, and the file has one line per node and round.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::{FinalEntry, FinalState};
use hearsay_engine::Curve;
use hearsay_engine::store::{Observed, RunDirectory, StoreError, load_json};
use hearsay_report::page::Sample;
use serde::Deserialize;

use super::evidence::each_line;

/// The maximum number of links per node that get their own row on the page. Eight nodes give 56
/// rows.
const LINKS_SHOWN_MAX: usize = 7;
/// A larger cluster gets one row of traffic per group of nodes, and a plot of its members.
const UNGROUPED_NODES_MAX: usize = 20;

/// One node's status in `metrics.jsonl`.
#[derive(Clone, Debug, Default, Deserialize)]
struct NodeStatus {
    time: u64,
    node: String,
    /// Changes when the node restarts, which resets its counters.
    #[serde(default)]
    incarnation: u64,
    #[serde(default)]
    ready: bool,
    /// Absent, like the counters, if the node did not respond.
    state_digest: Option<String>,
    #[serde(default)]
    counters: BTreeMap<String, u64>,
}

impl NodeStatus {
    fn count(&self, name: &str) -> u64 {
        self.counters.get(name).copied().unwrap_or(0)
    }

    /// Returns the bytes sent per link, or the total if the node reports no links or too many.
    fn sent(&self) -> BTreeMap<String, u64> {
        let to = |(name, bytes): (&String, &u64)| {
            let peer = name.strip_prefix("link_bytes_to_")?;
            Some((format!("{}→{peer}", self.node), *bytes))
        };
        let links: BTreeMap<String, u64> = self.counters.iter().filter_map(to).collect();
        if (1..=LINKS_SHOWN_MAX).contains(&links.len()) {
            return links;
        }
        let is_sent = |name: &str| name.starts_with("sent_") && name.ends_with("_bytes");
        let sum = self.counters.iter().filter(|(name, _)| is_sent(name)).map(|(_, bytes)| bytes).sum();
        BTreeMap::from([(self.node.clone(), sum)])
    }

    /// Returns one byte per group of keys. The bytes of all nodes sum to zero if the group's
    /// replicas are equal.
    fn balance(&self) -> impl Iterator<Item = u8> {
        self.counters.iter().filter(|(name, _)| name.starts_with("balance_")).flat_map(|(_, bytes)| bytes.to_be_bytes())
    }
}

/// The name of each node's zone. It is empty if the run has no zones.
pub(super) type ZonesByNode<'a> = BTreeMap<String, &'a str>;

/// Returns one sample per polling round, and one for the final state. For a large cluster, also returns
/// the number of serving members over time.
pub(super) fn samples(run: &RunDirectory, zones: &ZonesByNode<'_>) -> Result<(Vec<Sample>, Option<Curve>), StoreError> {
    let mut rounds: Vec<BTreeMap<String, NodeStatus>> = Vec::new();
    each_line(&run.metrics(), |line: NodeStatus| {
        // All lines of a round have the same time.
        if rounds.last().and_then(|round| round.values().next()).is_none_or(|other| other.time != line.time) {
            rounds.push(BTreeMap::new());
        }
        rounds.last_mut().expect("at least one round was pushed").insert(line.node.clone(), line);
    })?;
    let state: FinalState = load_json(&run.final_state())?.unwrap_or_default();
    let mut samples = samples_from_rounds(&rounds, usize::try_from(state.replication).unwrap_or(0));
    let observed: Observed = load_json(&run.phases())?.unwrap_or_default();
    if let Some(healed) = observed.phases.iter().rfind(|phase| phase.name == "healed")
        && state.replication > 0
    {
        let time = healed.to + state.converged_after.unwrap_or(state.deadline);
        // Only final reads follow.
        samples.retain(|sample| sample.time < time);
        samples.push(Sample { time, differing: Some(differing_at_end(&state)), ..Sample::default() });
    }

    let nodes = rounds.first().map_or(0, BTreeMap::len);
    if !zones.is_empty() {
        for sample in &mut samples {
            sample.sent = group_by_zone(&sample.sent, zones);
        }
    } else if nodes > UNGROUPED_NODES_MAX {
        for sample in &mut samples {
            sample.sent = group_senders(&sample.sent, nodes.div_ceil(100) * 10);
        }
    }
    if nodes <= UNGROUPED_NODES_MAX {
        return Ok((samples, None));
    }

    let serving = rounds.iter().filter_map(|round| {
        Some((round.values().next()?.time, round.values().filter(|line| line.ready).count() as u64))
    });
    Ok((samples, Some(Curve::new("Members that are up and have all their data", serving.collect()))))
}

/// Sums the traffic of each zone, or of each pair of zones if the nodes report their links.
fn group_by_zone(sent: &BTreeMap<String, u64>, zones: &ZonesByNode<'_>) -> BTreeMap<String, u64> {
    let mut groups = BTreeMap::new();
    for (sender, bytes) in sent {
        let ends = Vec::from_iter(sender.split('→').map(|node| zones.get(node).copied().unwrap_or(node)));
        *groups.entry(ends.join("→")).or_default() += bytes;
    }
    groups
}

/// Sums the traffic of each `size` consecutive nodes.
fn group_senders(sent: &BTreeMap<String, u64>, size: usize) -> BTreeMap<String, u64> {
    let mut groups = BTreeMap::new();
    for (sender, bytes) in sent {
        let number = sender.split(['n', '→']).find_map(|part| part.parse::<usize>().ok()).unwrap_or(1);
        let first = number.saturating_sub(1) / size * size + 1;
        *groups.entry(format!("n{first}-{}", first + size - 1)).or_default() += bytes;
    }
    groups
}

/// Counts the keys whose replicas differ at the end. A deleted key may be absent from any replica.
fn differing_at_end(state: &FinalState) -> u64 {
    let mut replicas: BTreeMap<&str, Vec<&FinalEntry>> = BTreeMap::new();
    for entry in &state.entries {
        replicas.entry(&entry.key).or_default().push(entry);
    }
    let differ = |replicas: &&Vec<&FinalEntry>| {
        let is_deleted = replicas.iter().all(|replica| replica.value.is_none());
        let of = |replica: &FinalEntry| (replica.value, replica.stamp, replica.content.clone());
        !is_deleted
            && (replicas.len() as u64 != state.replication
                || replicas.iter().any(|replica| of(replica) != of(replicas[0])))
    };
    replicas.values().filter(differ).count() as u64
}

/// Computes one sample per polling round. Each round maps a node's name to its status.
fn samples_from_rounds(rounds: &[BTreeMap<String, NodeStatus>], replication: usize) -> Vec<Sample> {
    let nodes = rounds.iter().map(BTreeMap::len).max().unwrap_or(0);
    // The last round in which each node responded. A node that is temporarily down keeps its data,
    // but a node that left has none.
    let has_responded = |line: &&NodeStatus| line.state_digest.is_some();
    let last_round: BTreeMap<&str, usize> = (0..)
        .zip(rounds)
        .flat_map(|(at, round)| round.values().filter(has_responded).map(move |line| (line.node.as_str(), at)))
        .collect();

    let mut latest: BTreeMap<&str, &NodeStatus> = BTreeMap::new();
    let mut samples = Vec::new();
    for (at, round) in rounds.iter().enumerate() {
        let mut sample = Sample { time: round.values().map(|line| line.time).max().unwrap_or(0), ..Sample::default() };
        for line in round.values().filter(has_responded) {
            *sample.hints.get_or_insert(0) += line.count("hints_pending");
            *sample.siblings.get_or_insert(0) += line.count("causal_keys_with_siblings");
            if let Some(before) = latest.insert(&line.node, line) {
                let sent_before = if before.incarnation == line.incarnation { before.sent() } else { BTreeMap::new() };
                let seconds = line.time.saturating_sub(before.time).max(1) as f64 / 1e9;
                let rate = |(link, bytes): (String, u64)| {
                    let since = bytes.saturating_sub(sent_before.get(&link).copied().unwrap_or(0));
                    (link, (since as f64 / seconds).round() as u64)
                };
                sample.sent.extend(line.sent().into_iter().map(rate));
            }
        }

        let digests: BTreeSet<&String> = round.values().filter_map(|line| line.state_digest.as_ref()).collect();
        // State digests are comparable only if all nodes hold all keys.
        sample.states = Some(digests.len() as u64).filter(|states| replication >= nodes && *states > 0);
        latest.retain(|node, _| last_round.get(node).is_some_and(|last| *last >= at));
        sample.differing = differing(latest.values().copied());
        samples.push(sample);
    }
    samples
}

/// Estimates the number of keys whose replicas differ. Returns `None` if the nodes report no
/// balance bytes.
fn differing<'l>(lines: impl Iterator<Item = &'l NodeStatus>) -> Option<u64> {
    let mut sums: Vec<u8> = Vec::new();
    for line in lines {
        let balance: Vec<u8> = line.balance().collect();
        sums.resize(sums.len().max(balance.len()), 0);
        for (sum, byte) in sums.iter_mut().zip(balance) {
            *sum = sum.wrapping_add(byte);
        }
    }
    let groups = sums.len() as f64;
    let equal = sums.iter().filter(|sum| **sum == 0).count() as f64;
    // Linear counting corrects for keys that share a group. If no group is equal, the result is a
    // lower bound.
    (groups > 0.0).then(|| (groups * (groups / equal.max(0.5)).ln()).round() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(node: &str, time_s: u64, counters: &[(&str, u64)]) -> NodeStatus {
        NodeStatus {
            time: time_s * 1_000_000_000,
            node: node.to_owned(),
            ready: true,
            incarnation: 1,
            state_digest: Some("a".to_owned()),
            counters: counters.iter().map(|&(name, count)| (name.to_owned(), count)).collect(),
        }
    }

    fn round(lines: &[NodeStatus]) -> BTreeMap<String, NodeStatus> {
        lines.iter().map(|line| (line.node.clone(), line.clone())).collect()
    }

    #[test]
    fn the_traffic_of_nodes_and_links_is_summed_by_group() {
        let sent = [("n1", 1), ("n10→n11", 2), ("n11", 4)].map(|(sender, bytes)| (sender.to_owned(), bytes));
        assert_eq!(group_senders(&sent.into(), 10), [("n1-10".to_owned(), 3), ("n11-20".to_owned(), 4)].into());
    }

    #[test]
    fn keys_differ_while_the_bytes_of_all_nodes_do_not_cancel_out() {
        let balance = |bytes: [u8; 8]| u64::from_be_bytes(bytes);
        let one = balance([5, 7, 0, 0, 0, 0, 0, 0]);
        let other = balance([251, 249, 0, 0, 0, 0, 0, 0]);
        let missed = balance([251, 9, 0, 0, 0, 0, 0, 0]);
        let of =
            |time, n1, n2| round(&[line("n1", time, &[("balance_00", n1)]), line("n2", time, &[("balance_00", n2)])]);
        // n2 is down in the third round and keeps its data. In the last round, n1 has left.
        let away = round(&[line("n1", 3, &[("balance_00", one)])]);
        let rounds = [
            of(1, one, other),
            of(2, one, missed),
            away,
            of(4, one, other),
            round(&[line("n2", 5, &[("balance_00", 0)])]),
        ];
        let differing: Vec<_> = samples_from_rounds(&rounds, 2).iter().map(|sample| sample.differing).collect();
        assert_eq!(differing, [Some(0), Some(1), Some(1), Some(0), Some(0)]);
    }

    #[test]
    fn missing_and_divergent_keys_count_as_differing_at_the_end() {
        let entry = |key: &str, value| FinalEntry {
            node: "n1".to_owned(),
            key: key.to_owned(),
            value,
            stamp: 7,
            content: None,
        };
        let held = [
            ("equal", Some(1)),
            ("equal", Some(1)),
            ("other", Some(1)),
            ("other", Some(2)),
            ("lost", Some(3)),
            ("deleted", None),
        ];
        let entries = held.map(|(key, value)| entry(key, value)).to_vec();
        assert_eq!(differing_at_end(&FinalState { replication: 2, entries, ..FinalState::default() }), 2);
    }

    #[test]
    fn traffic_is_what_was_sent_since_the_last_answer_of_the_same_process() {
        let sent = |time, bytes| {
            line("n1", time, &[("sent_write_bytes", bytes), ("sent_write_messages", 9), ("hints_pending", 3)])
        };
        let restarted = NodeStatus { incarnation: 2, ..sent(5, 50) };
        let silent = NodeStatus { state_digest: None, counters: BTreeMap::new(), ..sent(3, 0) };
        let rounds = [sent(1, 100), sent(2, 300), silent, sent(4, 700), restarted].map(|line| round(&[line]));
        let samples = samples_from_rounds(&rounds, 3);
        let rates: Vec<Option<u64>> = samples.iter().map(|sample| sample.sent.get("n1").copied()).collect();
        assert_eq!(rates, [None, Some(200), None, Some(200), Some(50)]);
        let on_links = |time, bytes| {
            line("n1", time, &[("sent_write_bytes", 9), ("link_bytes_to_n2", bytes), ("link_bytes_to_n3", 40)])
        };
        let link_samples = samples_from_rounds(&[on_links(1, 100), on_links(2, 300)].map(|line| round(&[line])), 3);
        assert_eq!(link_samples[1].sent, BTreeMap::from([("n1→n2".to_owned(), 200), ("n1→n3".to_owned(), 0)]));
        // These nodes report only a digest of their entire state.
        assert_eq!((samples[1].differing, samples[1].states, samples[1].hints), (None, Some(1), Some(3)));
    }
}
