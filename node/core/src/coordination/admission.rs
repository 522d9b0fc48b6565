//! Admission control: the checks on a request before anything is sent. They cover the key, the
//! consistency levels and the limit on requests in flight.
//! A consistency *level* sets how many replicas must answer. The *primary* replicas of a key are
//! those that the ring assigns to it. A *fallback* is another node that substitutes for a primary
//! replica that is down. A *hint* is a write that the coordinator stores for later delivery.

use alloc::format;
use alloc::vec::Vec;

use super::context::Context;
use super::fallback::Fallback;
use super::zone_quorum::ZoneQuorum;
use super::{Coordinator, Requester};
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::level::{Level, ZoneLevel};
use crate::common::collect::node_map;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, NodeMap};
use crate::planted;
use crate::ring::Token;

/// The consistency levels that a request asks for.
#[derive(Clone, Copy)]
pub(super) struct RequestedLevels {
    pub(super) level: Level,
    /// The number of primary replicas that must answer (PR or PW).
    pub(super) primaries: Option<Level>,
    /// The number of durable writes that are required (DW).
    pub(super) durable: Option<Level>,
    pub(super) is_write: bool,
}

/// A request that passed the checks all requests share.
pub(super) struct Admitted {
    pub(super) token: Token,
    pub(super) replicas: Vec<NodeId>,
    /// The required number of answers from replicas or their fallbacks. It is 1 for level `any`.
    pub(super) needed: usize,
    /// The required number of answers from primary replicas.
    pub(super) primaries: usize,
}

/// The acknowledgements that a write waits for.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequiredAcks {
    /// The required number of acknowledgements from replicas and their fallbacks.
    pub(super) all: usize,
    /// The number of those acknowledgements that must come from primary replicas.
    pub(super) primaries: usize,
    /// Whether the level is `any`, which a hint satisfies.
    pub(super) any: bool,
    /// The level, if it counts replicas by zone.
    pub(super) zone_level: Option<ZoneLevel>,
}

impl RequiredAcks {
    /// Returns the acknowledgements that the write needs from each zone.
    pub(super) fn zones(self, cx: &Context<'_>) -> ZoneQuorum {
        let is_ignored = planted!(cx.node.planted, RemoteAckCounts) && self.zone_level == Some(ZoneLevel::LocalQuorum);
        match self.zone_level {
            Some(level) if !is_ignored => ZoneQuorum::of(cx, Level::Zoned(level)),
            _ => ZoneQuorum::default(),
        }
    }
}

/// The replicas of a key, grouped by whether a write can reach them.
#[derive(Debug)]
pub(super) struct ReachableReplicas {
    /// The replicas that are not marked down.
    pub(super) usable: Vec<NodeId>,
    pub(super) dead: Vec<NodeId>,
    pub(super) fallbacks: Vec<Fallback>,
}

impl ReachableReplicas {
    /// Returns the number of nodes that the write can be sent to.
    pub(super) fn count(&self) -> usize {
        self.usable.len() + self.fallbacks.len()
    }

    /// Maps each recipient of the write to the replica that it represents. A primary replica maps
    /// to itself.
    pub(super) fn asked(&self) -> NodeMap<NodeId> {
        let fallbacks = self.fallbacks.iter().map(|fallback| (fallback.node, fallback.owner));
        node_map(self.usable.iter().map(|&node| (node, node)).chain(fallbacks))
    }

    /// Returns the replicas that are down and have no fallback.
    pub(super) fn dead_without_fallback(&self) -> Vec<NodeId> {
        let is_served = |dead: &NodeId| self.fallbacks.iter().any(|fallback| fallback.owner == *dead);
        self.dead.iter().copied().filter(|dead| !is_served(dead)).collect()
    }
}

/// A write that has passed the checks.
pub(super) struct AdmittedWrite {
    pub(super) requester: Requester,
    pub(super) key: Key,
    pub(super) needed: RequiredAcks,
    pub(super) reach: ReachableReplicas,
}

impl Coordinator {
    /// Checks the key, the consistency levels and the limit on requests in flight.
    pub(super) fn admit(
        &mut self,
        cx: &mut Context<'_>,
        key: &Key,
        conditions: RequestedLevels,
    ) -> Result<Admitted, ClientError> {
        let length = key.0.len();
        if !(1..=Key::LENGTH_MAX).contains(&length) {
            let message = format!("the key has {length} bytes: choose one of 1 to {} bytes", Key::LENGTH_MAX);
            return Err(cx.node.counters.refuse(CoverageProbe::SizeRefused, message));
        }
        let token = Token::of_key(key);
        let replicas = cx.membership.ring().replicas_at(token).to_vec();
        let RequestedLevels { level, primaries, durable, is_write } = conditions;
        let conflicts = |other: &Level| *other != level && (level.counts_zones() || other.counts_zones());
        if let Some(other) = primaries.into_iter().chain(durable).find(conflicts) {
            let message = format!("the levels {level} and {other} count different replicas: choose the same level");
            return Err(cx.node.counters.refuse(CoverageProbe::LevelRefused, message));
        }
        let needed = check_level(cx, level, is_write, "")?;
        let durable = durable.map_or(Ok(0), |level| check_level(cx, level, false, "durable "))?;
        let primaries = primaries.map_or(Ok(0), |level| check_level(cx, level, false, "primary "))?;
        self.check_capacity(cx)?;
        Ok(Admitted { token, replicas, needed: needed.max(durable).max(primaries), primaries })
    }

    /// Returns an `Overloaded` error if the limit on requests in flight has been reached.
    pub(super) fn check_capacity(&mut self, cx: &mut Context<'_>) -> Result<(), ClientError> {
        if self.in_flight() < cx.node.config.requests_max as usize {
            return Ok(());
        }
        cx.node.counters.hit(CoverageProbe::Overloaded);
        let message = format!(
            "{} has {} requests in work, its requests_max: try again later or ask another node",
            cx.node.identity, cx.node.config.requests_max
        );
        Err(cx.node.counters.error(ClientErrorKind::Overloaded, message))
    }
}

/// Returns the number of replicas that `level` needs, or an error if the level can never be met.
pub(super) fn check_level(
    cx: &mut Context<'_>,
    level: Level,
    may_be_any: bool,
    qualifier: &str,
) -> Result<usize, ClientError> {
    let copies = cx.membership.ring().copies();
    let needed = level.replicas(copies).or_else(|| ZoneQuorum::of(cx, level).total()).unwrap_or(0);
    let message = if level == Level::Any && !may_be_any {
        format!("level any is for the acknowledgement of writes alone: choose {qualifier}one, quorum, all, or a number")
    } else if level.counts_zones() && cx.membership.topology().zones().is_empty() {
        format!("level {level} needs zones, but the cluster has none: choose {qualifier}one, quorum or all")
    } else if !(1..=copies).contains(&needed) {
        format!(
            "level {level} needs {needed} {qualifier}replicas, but each key has {copies}: choose a level from 1 to {copies}"
        )
    } else {
        return Ok(needed);
    };
    Err(cx.node.counters.refuse(CoverageProbe::LevelRefused, message))
}

/// Builds the error for too few reachable replicas. `qualifier` is empty or names the kind of
/// replica, such as "primary ".
pub(super) fn unavailable(
    cx: &mut Context<'_>,
    level: Level,
    qualifier: &str,
    needed: usize,
    usable: usize,
) -> ClientError {
    let message = format!(
        "level {level} needs {needed} {qualifier}replicas, {} can reach {usable}: wait until more are back, or choose a lower level",
        cx.node.identity
    );
    cx.node.counters.error(ClientErrorKind::Unavailable, message)
}
