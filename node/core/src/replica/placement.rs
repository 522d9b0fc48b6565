//! Compares the *placement* of a store with the configuration. The placement consists of the settings
//! that assign keys to nodes: the initial members, the zones, `vnodes` and `replication`.
//!
//! Raising `replication` only adds replicas, which fetch their keys from the former replicas. Any other
//! change can take a key from all nodes that store it, so it is refused unless the store has no data.

use alloc::format;
use alloc::string::String;

use super::cluster::{Cluster, ring_fingerprint};
use super::migrate;
use crate::common::hash::first_bytes;
use crate::common::types::NodeId;
use crate::config::zones::ZoneReplication;
use crate::config::{ClusterConfig, ConfigError, Conflict};
use crate::ring::TokenSet;
use crate::ring::topology::{MemberMap, Topology};
use crate::storage::batch::{RecoveredState, WriteBatch};
use crate::storage::recovery;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Placement {
    /// A hash of the initial members and the zones.
    pub(super) founders: u32,
    pub(super) vnodes: u16,
    pub(super) replication: u8,
}

impl Placement {
    pub(super) fn of(config: &ClusterConfig, zones: &ZoneReplication) -> Placement {
        let only_members = ClusterConfig { vnodes: 0, replication: 0, ..config.clone() };
        let founders = u32::from_be_bytes(first_bytes(&zones.extend_digest(ring_fingerprint(&only_members))));
        Placement { founders, vnodes: config.vnodes, replication: config.replication }
    }

    fn encode(self) -> u64 {
        u64::from(self.founders) << 32 | u64::from(self.vnodes) << 8 | u64::from(self.replication)
    }

    fn decode(bits: u64) -> Placement {
        Placement { founders: (bits >> 32) as u32, vnodes: (bits >> 8) as u16, replication: bits as u8 }
    }

    /// Returns the reason why a store with this placement cannot be used with `new`.
    fn refusal(self, new: Placement) -> Option<String> {
        let Placement { vnodes, replication, .. } = self;
        if self.founders != new.founders {
            let message = "`members` lists other initial members than when the store was written, or `zones` has \
                           changed\n\
                help: restore the original lists; add a node with `join`, and remove one with `hearsay ring`";
            Some(message.into())
        } else if vnodes != new.vnodes {
            Some(format!(
                "vnodes is {}, but the store was written with {vnodes}, and the change would make keys unreachable\n\
                 help: set `vnodes: {vnodes}`; to use another value, copy the keys to a new cluster",
                new.vnodes
            ))
        } else {
            (new.replication < replication).then(|| {
                format!(
                    "replication is {}, but the store was written with {replication}, and lowering it can lose \
                     writes\nhelp: set `replication: {replication}` on all nodes; to use a lower value, copy the keys \
                     to a new cluster",
                    new.replication
                )
            })
        }
    }
}

impl Cluster {
    /// Returns a number that identifies the settings which assign keys to nodes. A driver stores it, and
    /// passes it to [`Cluster::adapt_store`] at the next start.
    pub fn placement(&self) -> u64 {
        Placement::of(&self.config, self.zones()).encode()
    }

    /// Returns the changes that a store needs before `node` boots from it. `previous` is the
    /// [`Cluster::placement`] of the last start, if it was recorded. The driver must store the changes
    /// and the new placement atomically.
    ///
    /// # Errors
    /// Returns an error if the store is unreadable, or if the new placement could lose its data.
    pub fn adapt_store(
        &self,
        node: NodeId,
        stored: &RecoveredState,
        previous: Option<u64>,
    ) -> Result<WriteBatch, ConfigError> {
        let config = &*self.config;
        let current = Placement::of(&self.config, self.zones());
        let mut changes = WriteBatch::default();
        if previous == Some(current.encode()) {
            return Ok(changes);
        }
        let content = recovery::decode(stored.clone(), config.conflict)?;
        let has_dots = content.causal.whole_clock().actors().next().is_some();
        if content.data.is_empty() && content.hints.is_empty() && !has_dots {
            return Ok(changes);
        }

        let members: &MemberMap = content.ring.as_ref().unwrap_or(self.topology.members());
        let topology = |replication| Topology::new(members.clone(), &config.members, config.vnodes, replication);
        let derived = || migrate::infer_placement(content.caught_up?, config, topology(config.replication).view());
        let previous = previous.map(Placement::decode).or_else(derived).unwrap_or(current);
        if let Some(message) = previous.refusal(current) {
            return Err(ConfigError(message));
        }

        // The node catches up in any case, because the fingerprint of its ring has changed.
        if previous != current && config.conflict == Conflict::Dcc {
            let held: TokenSet = topology(previous.replication).held().owned_token_ranges(node).into_iter().collect();
            content.causal.restrict_clock_to(&held, &mut changes);
        }
        Ok(changes)
    }
}
