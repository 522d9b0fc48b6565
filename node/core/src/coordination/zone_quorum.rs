//! The levels that count replicas by zone, with Cassandra's meanings.
//!
//! | Level | Needs |
//! |---|---|
//! | `local-one` | One replica in the coordinator's zone |
//! | `local-quorum` | A majority of the replicas in the coordinator's zone |
//! | `each-quorum` | A majority of the replicas in every zone |
//!
//! A write goes to all zones at every level. A read contacts and repairs only the zones that count.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::context::Context;
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::level::{Level, ZoneLevel, majority};
use crate::common::coverage::CoverageProbe;
use crate::common::types::NodeId;
use crate::planted;
use crate::ring::topology::Topology;

/// The answers that a request needs from each zone. The default belongs to a level that ignores zones.
#[derive(Debug, Default)]
pub(super) struct ZoneQuorum(Option<Box<Quotas>>);

#[derive(Debug)]
struct Quotas {
    level: Level,
    topology: Topology,
    /// The required number of answers, by zone.
    needed: Vec<usize>,
}

impl Quotas {
    fn answers_in(&self, zone: usize, nodes: impl Iterator<Item = NodeId>) -> usize {
        nodes.filter(|node| self.topology.zone_of(*node) == zone).count()
    }
}

impl ZoneQuorum {
    /// Returns the quorum of a request that this node coordinates in the current view.
    pub(super) fn of(cx: &Context<'_>, level: Level) -> ZoneQuorum {
        let Some(zone_level) = level.by_zone() else { return ZoneQuorum(None) };
        let topology = cx.membership.topology();
        let own_zone = topology.zone_of(cx.node.identity);
        let is_down = |zone| !topology.present().any(|node| topology.zone_of(node) == zone && cx.is_usable(node));
        let needed = |(zone, &factor): (usize, &u8)| match zone_level {
            ZoneLevel::LocalOne | ZoneLevel::LocalQuorum if zone != own_zone => 0,
            ZoneLevel::LocalOne => 1,
            _ if planted!(cx.node.planted, EachQuorumSkipsZone) && is_down(zone) => 0,
            _ => majority(factor.into()),
        };
        let needed = topology.zones().factors().iter().enumerate().map(needed).collect();
        ZoneQuorum(Some(Box::new(Quotas { level, topology: topology.clone(), needed })))
    }

    /// Returns the level, if it counts zones.
    pub(super) fn level(&self) -> Option<Level> {
        self.0.as_ref().map(|quotas| quotas.level)
    }

    /// Returns the required number of answers from all zones together, if the level counts zones.
    pub(super) fn total(&self) -> Option<usize> {
        self.0.as_ref().map(|quotas| quotas.needed.iter().sum())
    }

    /// Returns whether an answer from `node` can count.
    pub(super) fn includes(&self, node: NodeId) -> bool {
        self.wants(node, core::iter::empty())
    }

    /// Returns whether the zone of `node` needs more answers than those of `nodes`.
    pub(super) fn wants(&self, node: NodeId, nodes: impl Iterator<Item = NodeId>) -> bool {
        self.0.as_ref().is_none_or(|quotas| {
            let zone = quotas.topology.zone_of(node);
            quotas.answers_in(zone, nodes) < quotas.needed[zone]
        })
    }

    /// Returns whether the distinct `nodes` satisfy every zone.
    pub(super) fn is_met(&self, nodes: impl Iterator<Item = NodeId> + Clone) -> bool {
        self.first_unmet(nodes).is_none()
    }

    /// Describes the first zone that `nodes` do not satisfy, as in "1 of 2 required replicas in the zone east".
    pub(super) fn shortfall(&self, nodes: impl Iterator<Item = NodeId> + Clone) -> Option<String> {
        let (name, answers, needed) = self.first_unmet(nodes)?;
        Some(format!("{answers} of {needed} required replicas in the zone {name}"))
    }

    /// Returns an `Unavailable` error and hits `probe` unless the `reachable` nodes satisfy every zone.
    pub(super) fn check_reachable(
        &self,
        cx: &mut Context<'_>,
        reachable: impl Iterator<Item = NodeId> + Clone,
        probe: CoverageProbe,
    ) -> Result<(), ClientError> {
        let Some((level, shortfall)) = self.level().zip(self.shortfall(reachable)) else { return Ok(()) };
        cx.node.counters.hit(probe);
        let message = format!(
            "at level {level}, {} can reach {shortfall}: wait until more are back, or choose another level",
            cx.node.identity
        );
        Err(cx.node.counters.error(ClientErrorKind::Unavailable, message))
    }

    /// Splits a preference list into the groups that are counted separately, each with its required number
    /// of answers. A level that ignores zones has one group, which needs `total` answers.
    pub(super) fn groups(&self, list: &[NodeId], total: usize) -> Vec<(Vec<NodeId>, usize)> {
        let Some(quotas) = &self.0 else { return alloc::vec![(list.to_vec(), total)] };
        let nodes_in = |zone| list.iter().copied().filter(|node| quotas.topology.zone_of(*node) == zone).collect();
        let counted = quotas.needed.iter().enumerate().filter(|(_, needed)| **needed > 0);
        counted.map(|(zone, needed)| (nodes_in(zone), *needed)).collect()
    }

    /// Returns the name, the answers and the required answers of the first zone that has too few.
    fn first_unmet(&self, nodes: impl Iterator<Item = NodeId> + Clone) -> Option<(&str, usize, usize)> {
        let quotas = self.0.as_ref()?;
        quotas.needed.iter().enumerate().find_map(|(zone, &needed)| {
            let answers = quotas.answers_in(zone, nodes.clone());
            (answers < needed).then(|| (quotas.topology.zones().name(zone), answers, needed))
        })
    }
}
