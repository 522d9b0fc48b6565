//! Decides whether one kind of operation fails more often than the warm-up and chance can explain.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::Kind;
use hearsay_core::NodeId;

use crate::record::{Attempt, Baseline, Tally};
use crate::schedule::list;

/// The number of failures without a success from which a node or a key counts as unavailable.
pub(super) const FAILURES_MIN: u64 = 4;
/// The share of failures that is too much for an operation that never failed in the warm-up, and their least number.
const FAILED_SHARE_MIN: f64 = 0.2;
const FAILURES_OF_SHARE_MIN: u64 = 10;
/// The number of successes that must be expected from an unreliable operation before their lack counts.
const EXPECTED_SUCCESSES_MIN: f64 = 12.0;
/// The highest probability with which chance may explain a shortfall.
const CHANCE_MAX: f64 = 1e-3;
/// The number of keys that a description lists.
const LISTED_MAX: usize = 3;

/// The amount of evidence that a shortfall needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Proof {
    /// The failures cannot be chance.
    Strong,
    /// The failures continue a shortfall that is already proven.
    Weak,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    attempts: u64,
    failures: u64,
}

impl Counts {
    fn add(&mut self, other: Counts) {
        self.attempts += other.attempts;
        self.failures += other.failures;
    }

    fn are_all_failures(self) -> bool {
        self.failures == self.attempts
    }

    fn failed_share(self) -> f64 {
        self.failures as f64 / self.attempts.max(1) as f64
    }
}

/// The part of the service that is missing.
#[derive(Debug)]
pub(super) enum Shortfall<'a> {
    /// No operation succeeds.
    Everything(Counts),
    /// No operation succeeds through these nodes.
    Nodes(BTreeSet<NodeId>),
    /// No operation succeeds on these keys, either through one node or through all.
    Keys(Option<NodeId>, Vec<&'a str>),
    /// Too many operations fail, either through one node or through all.
    Share(Option<NodeId>, Counts),
}

fn count_by<'a, K: Ord>(
    attempts: &[Attempt<'a>],
    baseline: &Baseline,
    group: impl Fn(&Attempt<'a>) -> K,
) -> BTreeMap<K, Counts> {
    let mut groups: BTreeMap<K, Counts> = BTreeMap::new();
    for attempt in attempts {
        let failures = u64::from(!baseline.is_served(attempt));
        groups.entry(group(attempt)).or_default().add(Counts { attempts: 1, failures });
    }
    groups
}

fn total<'a>(groups: impl Iterator<Item = &'a Counts>) -> Counts {
    let mut total = Counts::default();
    for counts in groups {
        total.add(*counts);
    }
    total
}

/// Returns the probability of `count` events in a row. Unlike `powi`, it has the same result on every machine.
fn in_a_row(probability: f64, count: u64) -> f64 {
    (0..count.min(10_000)).fold(1.0, |product, _| product * probability)
}

/// Returns an upper bound on the probability that the warm-up had so few failures by chance, if their share was as high
/// as `share` all along. This is Chernoff's bound for a binomial distribution.
fn chance_of(baseline: &Baseline, share: f64) -> f64 {
    let Tally { successes, failures } = baseline.total;
    let usual = failures as f64 / (successes + failures) as f64;

    let of_successes = (0..successes).map(|_| (1.0 - share) / (1.0 - usual));
    // The factors alternate, so that the product of a long warm-up does not overflow.
    let mut rising = (0..failures).map(|_| share / usual).peekable();
    let mut product = 1.0;
    for falling in of_successes {
        product *= falling;
        product *= rising.next_if(|_| product < 1.0).unwrap_or(1.0);
    }
    product * rising.product::<f64>()
}

impl<'a> Shortfall<'a> {
    pub(super) fn find(attempts: &[Attempt<'a>], baseline: &Baseline, proof: Proof) -> Option<Shortfall<'a>> {
        let is_weak = proof == Proof::Weak;
        let failures_min = if is_weak { 1 } else { FAILURES_MIN };
        let nodes = count_by(attempts, baseline, |attempt| attempt.node);
        let all = total(nodes.values());
        let select = |has: &dyn Fn(&Counts) -> bool| -> BTreeSet<NodeId> {
            nodes.iter().filter(|it| has(it.1)).map(|it| *it.0).collect()
        };
        let serving = select(&|counts| !counts.are_all_failures());
        let failing = select(&|counts| counts.are_all_failures() && counts.failures >= failures_min);
        if !baseline.expects_reliability(serving.len()) {
            let expected_min = if is_weak { 1.0 } else { EXPECTED_SUCCESSES_MIN };
            let uncontended = attempts.iter().filter(|attempt| !baseline.is_conflict(attempt)).count();
            let expected = uncontended as f64 * baseline.share();
            let is_low = |successes: u64| expected >= expected_min && (successes as f64) < expected / 5.0;
            return match all.attempts - all.failures {
                0 => (all.attempts as f64 * baseline.share() >= expected_min).then_some(Shortfall::Everything(all)),
                successes if is_low(successes) => Some(Shortfall::Share(None, all)),
                _ => unavailable_keys(attempts, baseline, proof).map(|keys| Shortfall::Keys(None, keys)),
            };
        }
        if baseline.lacks_nodes(&failing, &serving) {
            return Some(if serving.is_empty() { Shortfall::Everything(all) } else { Shortfall::Nodes(failing) });
        }

        // The other nodes are standbys.
        let served = Vec::from_iter(attempts.iter().filter(|attempt| serving.contains(&attempt.node)).cloned());
        if let Some(keys) = unavailable_keys(&served, baseline, proof) {
            return Some(Shortfall::Keys(None, keys));
        }

        let is_excessive = |counts: &Counts| {
            let share = counts.failed_share();
            let share_min = FAILED_SHARE_MIN + 2.0 * baseline.failed_share();
            match proof {
                Proof::Weak => counts.failures > 1 && share >= share_min / 2.0,
                Proof::Strong => {
                    counts.failures >= FAILURES_OF_SHARE_MIN
                        && share >= share_min
                        && chance_of(baseline, share) <= CHANCE_MAX
                }
            }
        };
        let uncontended = Vec::from_iter(served.iter().filter(|attempt| !baseline.is_conflict(attempt)).cloned());
        let servers = count_by(&uncontended, baseline, |attempt| attempt.node);
        let of_all = (None, total(servers.values()));
        let mut groups = [of_all].into_iter().chain(servers.iter().map(|(node, counts)| (Some(*node), *counts)));
        let share =
            groups.find(|(_, counts)| is_excessive(counts)).map(|(node, counts)| Shortfall::Share(node, counts));
        let keys_at = |node: &NodeId| {
            let at_node = Vec::from_iter(served.iter().filter(|attempt| attempt.node == *node).cloned());
            Some(Shortfall::Keys(Some(*node), unavailable_keys(&at_node, baseline, proof)?))
        };
        let mut doubtful =
            serving.iter().filter(|node| nodes[*node].failures > 0 && baseline.expects_every_key_everywhere());
        share.or_else(|| doubtful.find_map(keys_at))
    }

    /// Returns whether an operation is one of the failures.
    pub(super) fn includes(&self, attempt: &Attempt<'_>, baseline: &Baseline) -> bool {
        let is_affected = match self {
            Shortfall::Everything(_) | Shortfall::Share(None, _) => true,
            Shortfall::Nodes(nodes) => nodes.contains(&attempt.node),
            Shortfall::Keys(node, keys) => {
                node.is_none_or(|it| it == attempt.node) && keys.binary_search(&attempt.key).is_ok()
            }
            Shortfall::Share(Some(node), _) => attempt.node == *node,
        };
        is_affected && !baseline.is_served(attempt)
    }

    /// Returns the kind of violation.
    pub(super) fn kind(&self) -> Kind {
        match self {
            Shortfall::Everything(_) => Kind::NoService,
            Shortfall::Nodes(_) => Kind::UnavailableNode,
            Shortfall::Keys(..) => Kind::UnavailableKey,
            Shortfall::Share(..) => Kind::LowSuccess,
        }
    }

    /// Returns a clause for operations of this `kind`.
    pub(super) fn describe(&self, kind: &str) -> String {
        let through = |node: &Option<NodeId>| node.map(|node| format!(" through {node}")).unwrap_or_default();
        match self {
            Shortfall::Everything(all) => format!("all of the last {} `{kind}` operations had failed", all.attempts),
            Shortfall::Nodes(nodes) => format!("every `{kind}` through {} still failed", list(nodes.iter())),
            Shortfall::Keys(node, keys) => {
                let (listed, rest) = keys.split_at(keys.len().min(LISTED_MAX));
                let rest = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
                format!("every `{kind}` of {}{rest}{} still failed", listed.join(", "), through(node))
            }
            Shortfall::Share(node, Counts { attempts, failures }) => {
                format!("{failures} of the last {attempts} `{kind}` operations{} had failed", through(node))
            }
        }
    }
}

/// Returns the sorted keys on which every operation failed, if the failures on the other keys do not explain that.
fn unavailable_keys<'a>(attempts: &[Attempt<'a>], baseline: &Baseline, proof: Proof) -> Option<Vec<&'a str>> {
    let keys = count_by(attempts, baseline, |attempt| attempt.key);
    let others = total(keys.values().filter(|counts| !counts.are_all_failures()));
    let usual_share = (others.failures + 1) as f64 / (others.attempts + 2) as f64;
    let is_proven = |counts: &Counts| {
        counts.failures >= FAILURES_MIN
            && in_a_row(usual_share, counts.failures) * keys.len() as f64 <= CHANCE_MAX / 100.0
    };
    let unavailable = keys.iter().filter(|(key, counts)| {
        baseline.covers_key(key) && counts.are_all_failures() && (proof == Proof::Weak || is_proven(counts))
    });
    Some(Vec::from_iter(unavailable.map(|(key, _)| *key))).filter(|keys| !keys.is_empty())
}
