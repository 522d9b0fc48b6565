//! The checks before anything is sent: the key, the levels, the bound on requests in work, and whether enough replicas can be reached.

use alloc::format;
use alloc::vec::Vec;

use super::Requester;
use super::fallback::Fallback;
use crate::api::client::{ClientError, ClientErrorKind, Level};
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, NodeMap};
use crate::membership::failure_detector::Liveness;
use crate::replica::Replica;
use crate::ring::Token;

/// What a request asks for, before anything is known about the key.
#[derive(Clone, Copy)]
pub(crate) struct Conditions {
    pub(crate) level: Level,
    /// PR or PW.
    pub(crate) primaries: Option<Level>,
    /// DW.
    pub(crate) durable: Option<Level>,
    pub(crate) is_write: bool,
}

/// A request that passed the checks all requests share.
pub(crate) struct Admitted {
    pub(crate) token: Token,
    pub(crate) replicas: Vec<NodeId>,
    /// Replicas or their fallbacks; one for `any`.
    pub(crate) needed: usize,
    /// Replicas of the key itself.
    pub(crate) primaries: usize,
}

/// What a write waits for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Needed {
    /// Acknowledgements of replicas and their fallbacks.
    pub(crate) all: usize,
    /// Of these, of replicas of the key itself.
    pub(crate) primaries: usize,
    /// Level `any`: a hint is enough.
    pub(crate) any: bool,
}

/// Who can be reached for a write.
#[derive(Debug)]
pub(crate) struct Reach {
    /// Replicas that are not held for dead.
    pub(crate) usable: Vec<NodeId>,
    pub(super) dead: Vec<NodeId>,
    pub(super) fallbacks: Vec<Fallback>,
}

impl Reach {
    pub(super) fn count(&self) -> usize {
        self.usable.len() + self.fallbacks.len()
    }

    /// Who is sent the write, and for which replica: itself, or the one in whose place it takes it.
    pub(super) fn asked(&self) -> NodeMap<NodeId> {
        let fallbacks = self.fallbacks.iter().map(|fallback| (fallback.node, fallback.owner));
        self.usable.iter().map(|&node| (node, node)).chain(fallbacks).collect()
    }

    /// Dead replicas in whose place nobody takes it.
    pub(super) fn unserved(&self) -> Vec<NodeId> {
        let is_served = |dead: &NodeId| self.fallbacks.iter().any(|fallback| fallback.owner == *dead);
        self.dead.iter().copied().filter(|dead| !is_served(dead)).collect()
    }
}

/// A write that has passed the checks.
pub(crate) struct AdmittedWrite {
    pub(crate) requester: Requester,
    pub(crate) key: Key,
    pub(crate) needed: Needed,
    pub(crate) reach: Reach,
}

impl Replica {
    /// The checks before anything is sent: the key, the levels, the bound on requests in work.
    pub(crate) fn admit(&mut self, key: &Key, conditions: Conditions) -> Result<Admitted, ClientError> {
        let length = key.0.len();
        if !(1..=Key::LENGTH_MAX).contains(&length) {
            let message = format!("the key has {length} bytes: choose one of 1 to {} bytes", Key::LENGTH_MAX);
            return Err(self.counters.refuse(CoverageProbe::SizeRefused, message));
        }
        let token = Token::of_key(key);
        let replicas = self.ring.replicas_at(token).to_vec();
        let Conditions { level, primaries, durable, is_write } = conditions;
        let needed = self.check_level(level, is_write, "")?;
        let durable = durable.map_or(Ok(0), |level| self.check_level(level, false, "durable "))?;
        let primaries = primaries.map_or(Ok(0), |level| self.check_level(level, false, "primary "))?;
        self.check_in_work()?;
        Ok(Admitted { token, replicas, needed: needed.max(durable).max(primaries), primaries })
    }

    /// The replicas that a level needs, if it can ever be met.
    pub(super) fn check_level(&mut self, level: Level, may_be_any: bool, of: &str) -> Result<usize, ClientError> {
        let copies = self.ring.copies();
        let needed = level.needed(copies);
        let sentence = if level == Level::Any && !may_be_any {
            format!("level any is for the acknowledgement of writes alone: choose {of}one, quorum, all, or a number")
        } else if !(1..=copies).contains(&needed) {
            format!(
                "level {level} needs {needed} {of}replicas, but each key has {copies}: choose a level from 1 to {copies}"
            )
        } else {
            return Ok(needed);
        };
        Err(self.counters.refuse(CoverageProbe::LevelRefused, sentence))
    }

    pub(crate) fn check_in_work(&mut self) -> Result<(), ClientError> {
        if self.coordinator.in_work() < self.config.requests_max as usize {
            return Ok(());
        }
        self.counters.mark(CoverageProbe::Overloaded);
        let message = format!(
            "{} has {} requests in work, its requests_max: try again later or ask another node",
            self.identity, self.config.requests_max
        );
        Err(self.counters.error(ClientErrorKind::Overloaded, message))
    }

    /// `of` is empty, or says which replicas are too few.
    pub(crate) fn unavailable(&mut self, level: Level, of: &str, needed: usize, usable: usize) -> ClientError {
        let message = format!(
            "level {level} needs {needed} {of}replicas, {} can reach {usable}: wait until more are back, or choose a lower level",
            self.identity
        );
        self.counters.error(ClientErrorKind::Unavailable, message)
    }

    /// Whether a message to `node` has a chance: it is this node itself, or not held for dead.
    pub(crate) fn is_usable(&self, node: NodeId) -> bool {
        node == self.identity || self.detector.liveness(node, self.now.time) != Liveness::Dead
    }
}
