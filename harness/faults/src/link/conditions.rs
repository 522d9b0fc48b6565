//! The conditions of a degraded link, and the random outcome for each packet. This module does no
//! I/O and serves real and simulated runs.
//!
//! The terms follow `tc-netem`: latency, jitter, loss, duplication, bandwidth and reordering (some
//! packets skip the delay and overtake the others). Sampling uses only integers, so results are
//! equal on every machine. Every packet consumes the same amount of randomness, whatever its
//! outcome.
//!
//! Corruption is not modeled, because QUIC turns it into loss. Neither is correlation between
//! consecutive packets.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use hearsay_core::NodeId;
use rand::seq::SliceRandom;
use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};

use crate::Endpoint;

const MILLISECOND_NS: u64 = 1_000_000;
const MILLION: u64 = 1_000_000;
/// The maximum `pareto` jitter divided by its median. About 5% of packets get the maximum.
const PARETO_MEDIAN_SHARE: u64 = 20;

/// The maximum latency and the maximum jitter. Longer delays break connections, which is the job of
/// a partition.
pub const LINK_DELAY_MAX_MS: u64 = 1_000;
/// The maximum duration of a stall, in milliseconds.
pub const LINK_STALL_MAX_MS: u64 = 10_000;
/// The maximum time that a packet may wait for bandwidth.
pub const LINK_QUEUE_MS: u64 = 2_000;
/// The maximum rate of loss, duplication or reordering. Higher rates break connections, which is
/// the job of a partition.
pub const LINK_SHARE_MAX_PER_MILLION: u32 = 500_000;
/// The allowed bandwidths in bytes per second, from 64 kbit/s to 10 Gbit/s.
pub const LINK_BANDWIDTH_BYTES_PER_S: RangeInclusive<u64> = 8_000..=1_250_000_000;

/// The set of links to degrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LinkScope {
    /// Every link between two nodes, in both directions.
    Nodes,
    /// The links between clients and nodes, in both directions.
    Clients,
    /// All links.
    All,
    /// The links between one node and the others, in both directions.
    OneNode,
    /// A random half of the directed links between nodes, so a link may be degraded in one
    /// direction only.
    RandomPairs,
}

impl LinkScope {
    /// All scopes.
    pub const ALL: [LinkScope; 5] =
        [LinkScope::Nodes, LinkScope::Clients, LinkScope::All, LinkScope::OneNode, LinkScope::RandomPairs];

    /// Returns the smallest cluster size that has links in this scope.
    pub fn nodes_min(self) -> u16 {
        match self {
            LinkScope::Clients | LinkScope::All => 1,
            LinkScope::Nodes | LinkScope::OneNode | LinkScope::RandomPairs => 2,
        }
    }

    /// Chooses the directed pairs among n1 to n(`nodes`), in sorted order.
    pub(crate) fn draw_pairs(self, nodes: u16, random: &mut impl Rng) -> Vec<(Endpoint, Endpoint)> {
        let node = |number| Endpoint::Node(NodeId(number));
        let between_nodes = || {
            let ordered = (1..=nodes).flat_map(|from| (1..=nodes).map(move |to| (from, to)));
            ordered.filter(|(from, to)| from != to).map(|(from, to)| (node(from), node(to)))
        };
        let with_clients =
            || (1..=nodes).flat_map(|number| [(Endpoint::Clients, node(number)), (node(number), Endpoint::Clients)]);
        let pairs: BTreeSet<_> = match self {
            LinkScope::Nodes => between_nodes().collect(),
            LinkScope::Clients => with_clients().collect(),
            LinkScope::All => between_nodes().chain(with_clients()).collect(),
            LinkScope::OneNode => {
                let one = node(random.random_range(1..=nodes));
                between_nodes().filter(|(from, to)| [from, to].contains(&&one)).collect()
            }
            LinkScope::RandomPairs => {
                let mut pairs: Vec<_> = between_nodes().collect();
                pairs.shuffle(random);
                pairs.truncate(pairs.len() / 2);
                pairs.into_iter().collect()
            }
        };
        assert!(!pairs.is_empty(), "{nodes} nodes have no links of the scope {self}");
        pairs.into_iter().collect()
    }
}

impl fmt::Display for LinkScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LinkScope::Nodes => "nodes",
            LinkScope::Clients => "clients",
            LinkScope::All => "all",
            LinkScope::OneNode => "one-node",
            LinkScope::RandomPairs => "random-pairs",
        })
    }
}

impl FromStr for LinkScope {
    type Err = ();
    fn from_str(text: &str) -> Result<LinkScope, ()> {
        LinkScope::ALL.into_iter().find(|scope| scope.to_string() == text).ok_or(())
    }
}

/// The distribution of the jitter between zero and its maximum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Distribution {
    /// Every value is equally likely.
    #[default]
    Uniform,
    /// Centered on half of the maximum, as the mean of four uniform samples.
    Normal,
    /// Long-tailed: half of the packets get at most 5% of the maximum, and about 5% get all of it.
    Pareto,
}

impl FromStr for Distribution {
    type Err = ();
    fn from_str(text: &str) -> Result<Distribution, ()> {
        match text {
            "uniform" => Ok(Distribution::Uniform),
            "normal" => Ok(Distribution::Normal),
            "pareto" => Ok(Distribution::Pareto),
            _ => Err(()),
        }
    }
}

/// The conditions that a degraded link applies to each packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkConditions {
    /// The fixed delay of every packet.
    pub latency_ms: u64,
    /// The maximum random delay that is added to the latency.
    pub jitter_ms: u64,
    /// The distribution of the jitter.
    pub distribution: Distribution,
    /// The number of packets per million that are dropped.
    pub loss_per_million: u32,
    /// The number of packets per million that are delivered twice.
    pub duplicate_per_million: u32,
    /// The number of packets per million that skip the delay and overtake others.
    pub reorder_per_million: u32,
    /// The bandwidth in bytes per second, or 0 for no limit.
    pub bandwidth_bytes_per_s: u64,
    /// A packet that would wait longer than this for bandwidth is dropped. 0 means
    /// [`LINK_QUEUE_MS`].
    #[serde(default, skip_serializing_if = "is_zero")]
    pub queue_ms: u64,
    /// The maximum duration of a stall and of the gap between stalls, or 0 for no stalls. After a
    /// stall, the link delivers all waiting packets at once. Unlike a partition, it loses nothing
    /// from TCP streams.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub stall_ms: u64,
    /// The maximum time after a node resumes until the packets sent during its pause arrive. Each
    /// link samples its own delay. With 0, the packets wait in the node's sockets instead.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub after_pause_ms: u64,
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// The random outcome for one packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fate {
    /// Whether the packet is dropped.
    pub lost: bool,
    /// Whether the packet is delivered twice.
    pub duplicated: bool,
    /// The delay in nanoseconds, excluding transmission time.
    pub delay_ns: u64,
}

impl LinkConditions {
    /// Returns the maximum time that a packet may wait for bandwidth, in nanoseconds.
    pub fn queue_ns(&self) -> u64 {
        let queue_ms = if self.queue_ms == 0 { LINK_QUEUE_MS } else { self.queue_ms };
        queue_ms * MILLISECOND_NS
    }

    /// Returns whether the link delays packets.
    pub fn delays(&self) -> bool {
        self.latency_ms > 0 || self.jitter_ms > 0 || self.bandwidth_bytes_per_s > 0 || self.stall_ms > 0
    }

    /// Returns whether the conditions affect any packet.
    pub fn is_bad(&self) -> bool {
        self.delays() || self.loss_per_million > 0 || self.duplicate_per_million > 0
    }

    /// Returns the validation errors, each phrased to follow the fault's id.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if !self.is_bad() {
            problems.push("does not affect any packet".to_owned());
        }

        for (field, value_ms) in [("latency_ms", self.latency_ms), ("jitter_ms", self.jitter_ms)] {
            if value_ms > LINK_DELAY_MAX_MS {
                problems.push(format!("has {field} {value_ms}, but the maximum is {LINK_DELAY_MAX_MS}"));
            }
        }

        for (field, share) in [
            ("loss_per_million", self.loss_per_million),
            ("duplicate_per_million", self.duplicate_per_million),
            ("reorder_per_million", self.reorder_per_million),
        ] {
            if share > LINK_SHARE_MAX_PER_MILLION {
                problems.push(format!("has {field} {share}, but the maximum is {LINK_SHARE_MAX_PER_MILLION}"));
            }
        }

        for (field, value_ms) in [("stall_ms", self.stall_ms), ("after_pause_ms", self.after_pause_ms)] {
            if value_ms > LINK_STALL_MAX_MS {
                problems.push(format!("has {field} {value_ms}, but the maximum is {LINK_STALL_MAX_MS}"));
            }
        }

        if self.queue_ms > LINK_QUEUE_MS {
            problems.push(format!("has queue_ms {}, but the maximum is {LINK_QUEUE_MS}", self.queue_ms));
        }
        let bandwidth = self.bandwidth_bytes_per_s;
        if bandwidth > 0 && !LINK_BANDWIDTH_BYTES_PER_S.contains(&bandwidth) {
            let min = LINK_BANDWIDTH_BYTES_PER_S.start();
            let max = LINK_BANDWIDTH_BYTES_PER_S.end();
            problems.push(format!("has bandwidth_bytes_per_s {bandwidth}, but it must be from {min} to {max}"));
        }

        problems
    }

    /// Samples the outcome for the next packet.
    pub fn draw(&self, random: &mut impl Rng) -> Fate {
        let [first, second, third] = [random.next_u64(), random.next_u64(), random.next_u64()];
        let happens = |bits: u64, per_million: u32| ((bits & 0xffff_ffff) * MILLION) >> 32 < u64::from(per_million);
        let overtakes = happens(second, self.reorder_per_million);
        Fate {
            lost: happens(first, self.loss_per_million),
            duplicated: happens(first >> 32, self.duplicate_per_million),
            delay_ns: if overtakes { 0 } else { self.latency_ms * MILLISECOND_NS + self.jitter_ns(third) },
        }
    }

    fn jitter_ns(&self, bits: u64) -> u64 {
        let max_jitter_ns = self.jitter_ms * MILLISECOND_NS;
        let share = |bits: u64, width: u32| {
            let scaled = (u128::from(bits) * u128::from(max_jitter_ns)) >> width;
            u64::try_from(scaled).expect("the scaled jitter fits in a u64")
        };
        match self.distribution {
            Distribution::Uniform => share(bits >> 32, 32),
            Distribution::Normal => (0..4).map(|part| share((bits >> (16 * part)) & 0xffff, 16)).sum::<u64>() / 4,
            Distribution::Pareto => {
                // This is a Lomax distribution with shape 1, whose median equals its scale.
                let inverse = (1_u64 << 32) / ((bits >> 32) + 1);
                let longer = (max_jitter_ns / PARETO_MEDIAN_SHARE).saturating_mul(inverse - 1);
                // `inverse` is an integer, so add a uniform sample to fill the gaps between its
                // values.
                let between = ((bits & 0xffff_ffff) * (max_jitter_ns / PARETO_MEDIAN_SHARE)) >> 32;
                longer.saturating_add(between).min(max_jitter_ns)
            }
        }
    }

    /// Returns the time that transmitting `bytes` bytes takes, in nanoseconds.
    pub fn transmission_ns(&self, bytes: u32) -> u64 {
        match self.bandwidth_bytes_per_s {
            0 => 0,
            bandwidth => u64::from(bytes) * 1_000_000_000 / bandwidth,
        }
    }

    /// Returns the approximate median delay, in nanoseconds.
    pub fn usual_ns(&self) -> u64 {
        let share = match self.distribution {
            Distribution::Uniform | Distribution::Normal => 2,
            Distribution::Pareto => PARETO_MEDIAN_SHARE,
        };
        self.latency_ms * MILLISECOND_NS + self.jitter_ms * MILLISECOND_NS / share
    }
}

#[cfg(test)]
mod tests {
    use hearsay_workloads::stream;

    use super::*;

    const DRAWS: usize = 20_000;

    fn fates(conditions: LinkConditions) -> Vec<Fate> {
        let mut random = stream(1, "test", 0);
        std::iter::repeat_with(|| conditions.draw(&mut random)).take(DRAWS).collect()
    }

    /// Returns the given percentiles of the delay, in milliseconds.
    fn percentiles(conditions: LinkConditions, wanted: [usize; 3]) -> [u64; 3] {
        let mut delays: Vec<u64> = fates(conditions).iter().map(|fate| fate.delay_ns).collect();
        delays.sort_unstable();
        wanted.map(|percent| delays[(DRAWS - 1) * percent / 100] / MILLISECOND_NS)
    }

    #[test]
    fn delays_follow_their_distribution() {
        let sample = |distribution| {
            let conditions = LinkConditions { latency_ms: 100, jitter_ms: 1_000, distribution, ..Default::default() };
            let [min, median, max] = percentiles(conditions, [0, 50, 100]);
            assert!(min >= 100 && max <= 1_100, "{distribution:?}: {min} to {max}");
            (median, percentiles(conditions, [10, 90, 95]))
        };
        let (median, [low, high, _]) = sample(Distribution::Uniform);
        assert!((580..=620).contains(&median) && (180..=220).contains(&low) && (980..=1_020).contains(&high));
        let (median, [low, high, _]) = sample(Distribution::Normal);
        assert!((580..=620).contains(&median) && low > 350 && high < 850, "{low} {median} {high}");
        let (median, [low, high, almost_all]) = sample(Distribution::Pareto);
        assert!((130..=170).contains(&median) && low < 130 && high > 400 && almost_all > 800, "{median} {high}");
    }

    #[test]
    fn rates_match_the_plan_and_are_independent() {
        let all = LinkConditions {
            latency_ms: 10,
            loss_per_million: 10_000,
            duplicate_per_million: 50_000,
            reorder_per_million: 200_000,
            ..Default::default()
        };
        let count = |fates: &[Fate], is: fn(&Fate) -> bool| fates.iter().filter(|fate| is(fate)).count();
        let drawn = fates(all);
        assert!((140..=260).contains(&count(&drawn, |fate| fate.lost)));
        assert!((850..=1_150).contains(&count(&drawn, |fate| fate.duplicated)));
        assert!((3_700..=4_300).contains(&count(&drawn, |fate| fate.delay_ns == 0)));
        let without = fates(LinkConditions { loss_per_million: 0, ..all });
        assert_eq!(count(&without, |fate| fate.lost), 0);
        assert!(drawn.iter().zip(&without).all(|(one, other)| one.delay_ns == other.delay_ns));
        let certain = fates(LinkConditions { loss_per_million: 1_000_000, ..all });
        assert_eq!(count(&certain, |fate| fate.lost), DRAWS);
    }

    #[test]
    fn each_scope_selects_the_expected_pairs() {
        let draw = |scope: LinkScope, nodes| scope.draw_pairs(nodes, &mut stream(3, "test", 0));
        assert_eq!(draw(LinkScope::Nodes, 5).len(), 20);
        assert_eq!(draw(LinkScope::Clients, 5).len(), 10);
        assert_eq!(draw(LinkScope::All, 5).len(), 30);
        assert_eq!(draw(LinkScope::RandomPairs, 5).len(), 10);
        let one = draw(LinkScope::OneNode, 5);
        assert_eq!(one.len(), 8);
        assert!((1..=5).any(|node| one.iter().all(|(from, to)| {
            let node = Endpoint::Node(NodeId(node));
            *from == node || *to == node
        })));
        for scope in LinkScope::ALL {
            let pairs = draw(scope, scope.nodes_min().max(2));
            assert!(pairs.is_sorted() && pairs.iter().all(|(from, to)| from != to), "{scope}: {pairs:?}");
            assert_eq!(scope.to_string().parse(), Ok(scope));
        }
    }

    #[test]
    fn transmission_time_follows_the_bandwidth() {
        let line = LinkConditions { bandwidth_bytes_per_s: 125_000, ..Default::default() };
        assert_eq!(line.transmission_ns(1_250), 10 * MILLISECOND_NS);
        assert_eq!(LinkConditions::default().transmission_ns(1_250), 0);
        assert!(line.is_bad() && !LinkConditions::default().is_bad());
    }
}
