//! The zones of a campaign or plan, such as data centers, with their nodes, clients and latencies.

use std::collections::BTreeSet;

use hearsay_core::{Cluster, ClusterConfig, ConfigError, NodeId, ZoneReplication};
use hearsay_faults::nodes::node_names;
use hearsay_faults::{Endpoint, Pair, RingChange};
use serde::{Deserialize, Serialize};

use crate::diagnostic::Diagnostic;

/// The maximum number of zones.
pub(crate) const ZONES_MAX: usize = 16;
/// The maximum one-way latency between two zones, in milliseconds.
pub(crate) const LATENCY_MAX_MS: u64 = 200;
/// The words that have another meaning as the target of a fault.
const RESERVED_NAMES: [&str; 5] = ["any", "all", "leader", "clients", "zone"];

/// The zones of a cluster. The default has no zones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Zones {
    /// The zones, in the campaign's order.
    pub list: Vec<Zone>,
    /// The time that clients need to notice that a zone is down or back, or `None` if they never move.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover_ms: Option<u64>,
}

/// One zone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Zone {
    /// The name.
    pub name: String,
    /// The nodes, in ascending order. A plan also lists the spare nodes.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
    /// Whether some clients are in this zone.
    pub has_clients: bool,
    /// The one-way latency to each zone, in milliseconds.
    pub latency_ms: Vec<u64>,
    /// The number of replicas of each key, if Hearsay's own nodes place them by zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<u8>,
}

/// Returns whether a zone may have this name.
pub(crate) fn is_zone_name(name: &str) -> bool {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    (1..=64).contains(&name.len())
        && name.chars().all(is_allowed)
        && !RESERVED_NAMES.contains(&name)
        && Endpoint::try_from(name.to_owned()).is_err()
}

impl Zones {
    /// Returns whether there are no zones.
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// Returns the position of a node's zone in [`Zones::list`].
    pub fn index_of(&self, node: NodeId) -> Option<usize> {
        self.list.iter().position(|zone| zone.nodes.binary_search(&node).is_ok())
    }

    /// Returns the name of a node's zone.
    pub fn name_of(&self, node: NodeId) -> Option<&str> {
        Some(&self.list[self.index_of(node)?].name)
    }

    /// Returns the one-way latency between the zones of two nodes, in milliseconds.
    pub fn latency_ms(&self, from: NodeId, to: NodeId) -> u64 {
        self.index_of(from).zip(self.index_of(to)).map_or(0, |(from, to)| self.list[from].latency_ms[to])
    }

    /// Returns every directed link between two zones that has a latency, with that latency in milliseconds.
    pub fn distant_links(&self) -> impl Iterator<Item = (Pair, u64)> {
        let nodes = || self.list.iter().flat_map(|zone| &zone.nodes).copied();
        let link = |from, to| ((Endpoint::Node(from), Endpoint::Node(to)), self.latency_ms(from, to));
        nodes().flat_map(move |from| nodes().map(move |to| link(from, to))).filter(|(_, ms)| *ms > 0)
    }

    /// Returns whether any two zones have a latency between them.
    pub fn have_latency(&self) -> bool {
        self.list.iter().flat_map(|zone| &zone.latency_ms).any(|ms| *ms > 0)
    }

    /// Returns the replication factor of each zone, or nothing if the placement of keys ignores zones.
    pub fn factors(&self) -> Vec<u8> {
        self.list.iter().filter_map(|zone| zone.replication).collect()
    }

    /// Returns Hearsay's own cluster in these zones.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid or does not fit the zones.
    pub fn build_cluster(&self, config: &ClusterConfig) -> Result<Cluster, ConfigError> {
        Cluster::new(config.clone())?.with_zones(self.replication()?)
    }

    pub(crate) fn replication(&self) -> Result<ZoneReplication, ConfigError> {
        let mut replication = ZoneReplication::default();
        for zone in &self.list {
            zone.replication.map_or(Ok(()), |factor| replication.add(&zone.name, factor, &zone.nodes))?;
        }
        Ok(replication)
    }

    /// Returns the positions of the zones that have clients.
    pub(crate) fn with_clients(&self) -> Vec<usize> {
        (0..self.list.len()).filter(|zone| self.list[*zone].has_clients).collect()
    }

    /// Returns how many more initial members can retire from the zone of `node` after those in `retired`.
    pub(crate) fn surplus(&self, node: NodeId, retired: &[NodeId]) -> usize {
        let Some(zone) = self.index_of(node).map(|zone| &self.list[zone]) else { return usize::MAX };
        let remaining = zone.nodes.iter().filter(|node| !retired.contains(node)).count();
        remaining.saturating_sub(zone.replication.map_or(1, usize::from))
    }

    /// Returns all links between the same zones as `links`.
    pub(crate) fn widen(&self, links: &[Pair]) -> Vec<Pair> {
        let zone_of = |end| if let Endpoint::Node(node) = end { self.index_of(node) } else { None };
        let between: BTreeSet<_> = links.iter().map(|&(from, to)| (zone_of(from), zone_of(to))).collect();
        let nodes = self.list.iter().flat_map(|zone| &zone.nodes).copied().map(Endpoint::Node);
        let ends: Vec<Endpoint> = nodes.chain([Endpoint::Clients]).collect();
        let all = ends.iter().flat_map(|&from| ends.iter().map(move |&to| (from, to)));
        all.filter(|&(from, to)| from != to && between.contains(&(zone_of(from), zone_of(to)))).collect()
    }

    /// Adds the `spares`, which ascend. A replacement joins the zone of its predecessor, and the other spares
    /// join the zones in rotation.
    pub(crate) fn add_spares(&mut self, spares: impl Iterator<Item = NodeId>, changes: &[RingChange]) {
        let count = self.list.len();
        if count > 0 {
            for spare in spares {
                let change = changes.iter().find(|change| change.joining_node() == Some(spare));
                let inherited = change.and_then(|change| self.index_of(change.leaving_node()?));
                self.list[inherited.unwrap_or(usize::from(spare.0 - 1) % count)].nodes.push(spare);
            }
        }
    }

    /// Returns the reason why a plan with this cluster, these spares and these ring changes cannot have the zones.
    pub(crate) fn problem(&self, config: &ClusterConfig, spares: u16, changes: &[RingChange]) -> Option<String> {
        if self.is_empty() {
            return (*self != Zones::default()).then(|| "zones.list is empty".to_owned());
        }
        let names: BTreeSet<&String> = self.list.iter().map(|zone| &zone.name).collect();
        if names.len() != self.list.len() || names.len() > ZONES_MAX || !names.iter().all(|name| is_zone_name(name)) {
            return Some(format!("zones.list needs at most {ZONES_MAX} distinct names, such as east"));
        }

        let mut nodes = Vec::from_iter(self.list.iter().flat_map(|zone| &zone.nodes).map(|node| usize::from(node.0)));
        nodes.sort_unstable();
        if !nodes.into_iter().eq(1..=config.members.len() + usize::from(spares))
            || !self.list.iter().all(|zone| zone.nodes.is_sorted())
        {
            return Some("zones.list must have each node in exactly one zone, in ascending order".to_owned());
        }
        for (own, Zone { name, latency_ms, .. }) in self.list.iter().enumerate() {
            if latency_ms.len() != names.len() || latency_ms[own] > 0 || latency_ms.iter().max() > Some(&LATENCY_MAX_MS)
            {
                return Some(format!("{name} needs a latency of up to {LATENCY_MAX_MS} to each zone, and 0 to itself"));
            }
        }

        let mut replacements = changes.iter().filter_map(|change| change.leaving_node().zip(change.joining_node()));
        if let Some((node, by)) = replacements.find(|(node, by)| self.index_of(*node) != self.index_of(*by)) {
            return Some(format!("{by} replaces {node}, so both must be in the same zone"));
        }
        self.build_cluster(config).err().map(|error| Diagnostic::from(error).one_line())
    }
}
