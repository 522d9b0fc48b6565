//! The zones of a cluster, such as its data centers, each with its own replication factor.
//!
//! The zone of a node follows from the configuration and the node's ID, so all members agree on it without
//! a message. A node that no zone lists gets its zone by rotation: n1 the first, n2 the second, and so on.
//! A replacement inherits the zone of its predecessor, together with its tokens.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{ClusterConfig, ConfigError};
use crate::common::types::NodeId;

/// The replication factor and the nodes of each zone. The default has no zones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ZoneReplication {
    names: Vec<String>,
    factors: Vec<u8>,
    /// The zone of each listed node, as an index into `names`.
    listed: BTreeMap<NodeId, usize>,
}

impl ZoneReplication {
    /// Adds a zone that stores `factor` replicas of each key.
    ///
    /// # Errors
    /// Returns an error if the name or a node is repeated, or if a key would have too few or too many replicas.
    pub fn add(&mut self, name: &str, factor: u8, nodes: &[NodeId]) -> Result<(), ConfigError> {
        let total = u16::from(self.total()) + u16::from(factor);
        let max = ClusterConfig::REPLICATION_MAX;
        let problem = if self.names.iter().any(|other| other == name) {
            format!("the zone {name} is listed twice\nhelp: give each zone its own name")
        } else if let Some(node) = nodes.iter().find(|node| self.listed.contains_key(node)) {
            format!("{node} is in two zones\nhelp: remove it from {name} or from {}", self.name_of(*node))
        } else if factor == 0 {
            format!("the zone {name} has no replica\nhelp: set its replication to at least 1")
        } else if total > max.into() {
            format!("the zones have more than {max} replicas of each key in total\nhelp: lower their replication")
        } else {
            self.listed.extend(nodes.iter().map(|node| (*node, self.names.len())));
            self.names.push(name.into());
            self.factors.push(factor);
            return Ok(());
        };
        Err(ConfigError(problem))
    }

    /// Returns whether the cluster has no zones.
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Returns the name of the zone of a node that replaces no other node. It is empty if there are no zones.
    pub fn name_of(&self, node: NodeId) -> &str {
        self.name(self.zone_of(node))
    }

    /// Checks that the zones fit the members and the replication factor of `config`.
    ///
    /// # Errors
    /// Returns an error that describes the first mismatch and how to fix it.
    pub fn check_against(&self, config: &ClusterConfig) -> Result<(), ConfigError> {
        if self.is_empty() {
            return Ok(());
        }
        if let Some(node) = config.members.iter().find(|node| !self.listed.contains_key(node)) {
            return Err(ConfigError(format!("{node} is in no zone\nhelp: add it to the `nodes` of a zone")));
        }
        for (zone, (name, &factor)) in self.names.iter().zip(&self.factors).enumerate() {
            let members = config.members.iter().filter(|node| self.zone_of(**node) == zone).count();
            if members < factor.into() {
                return Err(ConfigError(format!(
                    "the replication of the zone {name} is {factor}, but its number of initial members is {members}\n\
                     help: add nodes to the zone, or lower its replication"
                )));
            }
        }
        match (config.replication, self.total()) {
            (replication, total) if replication == total => Ok(()),
            (replication, total) => Err(ConfigError(format!(
                "the cluster's replication is {replication}, but the zones have {total} replicas in total\n\
                 help: set the cluster's `replication` to {total}"
            ))),
        }
    }

    /// Returns a digest of `digest` and the zones. Without zones, it returns `digest` itself.
    pub fn extend_digest(&self, digest: [u8; 32]) -> [u8; 32] {
        if self.is_empty() {
            return digest;
        }
        let zones = postcard::to_vec(&(&self.names, &self.factors, &self.listed)).expect("zones always serialize");
        *blake3::keyed_hash(&digest, &zones).as_bytes()
    }

    pub(crate) fn name(&self, zone: usize) -> &str {
        self.names.get(zone).map_or("", String::as_str)
    }

    pub(crate) fn factors(&self) -> &[u8] {
        &self.factors
    }

    /// Returns the zone of a node that replaces no other node, or 0 if there are no zones.
    pub(crate) fn zone_of(&self, node: NodeId) -> usize {
        let by_rotation = usize::from(node.0.saturating_sub(1)) % self.names.len().max(1);
        self.listed.get(&node).copied().unwrap_or(by_rotation)
    }

    fn total(&self) -> u8 {
        self.factors.iter().sum()
    }
}
