//! Checks the guarantees of a run.
//!
//! The responses and the stores reveal the order of the versions, so no check needs a search. Every model in
//! `hearsay promises` follows from the models here. For example, a register is linearizable if it is regular
//! and its quorum reads are monotonic.

use std::collections::BTreeMap;

use hearsay_core::causal::Container;
use hearsay_core::{ClientResponse, Conflict, NodeId, Replica, Time, WallTime};
use hearsay_plan::promises::{Scenario, Standing};

use crate::history::{History, Observation, State, Write, key_name};
use crate::world::World;

/// The reason why a run fails.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    #[error("`{model}` is violated: k{key} {anomaly}")]
    Violation { model: &'static str, key: usize, anomaly: Anomaly },
    #[error("k{key} has the value of write {write}, which definitely failed")]
    FailedWrite { key: usize, write: usize },
    #[error("the ring has {0} replicas of a key, fewer than its replication factor")]
    SmallRing(usize),
    #[error("the cluster does not recover: {0}")]
    Stalled(String),
    #[error("a node panics")]
    Panic,
}

impl Failure {
    /// Returns whether two failures differ only in their details.
    pub(crate) fn resembles(&self, other: &Failure) -> bool {
        use std::mem::discriminant;
        match (self, other) {
            (Failure::Violation { model, anomaly, .. }, Failure::Violation { model: other, anomaly: second, .. }) => {
                model == other && discriminant(anomaly) == discriminant(second)
            }
            _ => discriminant(self) == discriminant(other),
        }
    }
}

/// A wrong state of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Anomaly {
    #[error("lacks the acknowledged write {0}")]
    Missing(usize),
    #[error("would lose the acknowledged write {0} with the disk of {1}")]
    OnOneDisk(usize, NodeId),
    #[error("has the replaced value of write {0}")]
    Resurrected(usize),
    #[error("would regain the replaced value of write {0} from a backup of {1}")]
    InBackup(usize, NodeId),
    #[error("lacks the value of write {0}, which a read has returned")]
    Vanished(usize),
    #[error("is older in request {0} than in an earlier read")]
    Older(u64),
}

/// Returns the models that the scenario guarantees.
pub(crate) fn guaranteed(scenario: &Scenario) -> Vec<&'static str> {
    let promises = scenario.promises().into_iter();
    promises.filter(|promise| promise.standing != Standing::NotPromised).map(|promise| promise.model).collect()
}

/// Returns the merged contents of a key in the stores and hints of these replicas.
pub(crate) fn stored_state<'a>(replicas: impl Iterator<Item = &'a Replica>, key: usize) -> State {
    merge_stores(Container::default(), replicas, key)
}

fn merge_stores<'a>(mut container: Container, replicas: impl Iterator<Item = &'a Replica>, key: usize) -> State {
    let name = key_name(key);
    let mut newest = None;
    for replica in replicas {
        container.join(&replica.stored_container(&name));
        container.join(&replica.hinted_container(&name));
        newest = newest.max(replica.stored_version(&name)).max(replica.hinted_version(&name));
    }
    match newest {
        Some(version) => State::new(&version.value, Some(version.stamp)),
        None => State::new(container.values().iter().map(|(_, value)| value), None),
    }
}

/// Returns the running nodes that consider themselves replicas of a key.
pub(crate) fn replicas_of(world: &World, key: usize) -> impl Iterator<Item = &Replica> {
    let name = key_name(key);
    world.running().filter(move |(node, replica)| replica.owners(&name).contains(node)).map(|(_, replica)| replica)
}

/// The containers that each node has stored for each key under `dcc`.
#[derive(Default)]
pub(crate) struct PastStates(BTreeMap<(NodeId, usize), Vec<Container>>);

impl PastStates {
    pub(crate) fn record(&mut self, world: &World, key: usize) {
        for (node, replica) in world.running() {
            let container = replica.stored_container(&key_name(key));
            let states = self.0.entry((node, key)).or_default();
            if !container.values().is_empty() && states.last().is_none_or(|last| last.values() != container.values()) {
                states.push(container);
            }
        }
    }
}

/// The checks of one key.
pub(crate) struct KeyCheck<'a> {
    pub(crate) world: &'a World,
    pub(crate) history: &'a History,
    pub(crate) conflict: Conflict,
    pub(crate) guaranteed: &'a [&'static str],
    pub(crate) key: usize,
}

impl KeyCheck<'_> {
    pub(crate) fn check_reads(&self) -> Result<(), Failure> {
        let reads = self.history.observations(self.world, self.key);
        for read in &reads {
            self.check_failed_writes(&read.state)?;
            let stale =
                |includes: &dyn Fn(&Write) -> bool| self.anomaly(&read.state, read.call.began, read.ended, includes);
            if read.is_scan {
                self.require("scans", || stale(&|_| true))?;
                continue;
            }
            self.require("regular", || stale(&|_| true))?;
            self.require("removals", || stale(&|_| true))?;
            self.require("read-your-writes", || stale(&|write| write.call.node == read.call.node))?;

            let is_newer = |earlier: &&Observation| {
                !earlier.is_scan && earlier.ended <= read.call.began && earlier.state.stamp > read.state.stamp
            };
            for earlier in reads.iter().filter(is_newer) {
                let anomaly = Some(Anomaly::Older(read.call.id.0));
                self.require("monotonic-quorum-reads", || anomaly)?;
                if earlier.call.node == read.call.node {
                    self.require("monotonic-reads", || anomaly)?;
                }
            }
        }
        Ok(())
    }

    /// Checks the stores of a cluster that has recovered.
    pub(crate) fn check_stores(&self) -> Result<(), Failure> {
        let state = stored_state(replicas_of(self.world, self.key), self.key);
        self.check_failed_writes(&state)?;
        let anomaly = self.anomaly(&state, self.world.time, self.world.time, &|_| true);
        self.require("acknowledged-writes", || anomaly)?;
        self.require("set-full", || self.vanished_value(&state))?;
        self.require("set", || anomaly.filter(|anomaly| matches!(anomaly, Anomaly::Missing(_))))
    }

    /// Checks that every acknowledged write would survive the loss of any disk. All nodes must be running.
    pub(crate) fn check_copies(&self) -> Result<(), Failure> {
        let find_loss = |lost: NodeId| {
            let others = self.world.members().filter(|(node, _)| *node != lost).map(|(_, replica)| replica);
            match self.anomaly(&stored_state(others, self.key), self.world.time, self.world.time, &|_| true)? {
                Anomaly::Missing(write) => Some(Anomaly::OnOneDisk(write, lost)),
                _ => None,
            }
        };
        self.require("acknowledged-writes", || self.world.running().find_map(|(node, _)| find_loss(node)))
    }

    /// Checks that no replaced value would return if a replica were restored to any of its earlier states.
    pub(crate) fn check_backups(&self, past: &PastStates) -> Result<(), Failure> {
        let replicas = self.world.members().filter(|(node, it)| it.owners(&key_name(self.key)).contains(node));
        let replicas = Vec::from_iter(replicas);
        let find_return = |restored: NodeId, backup: &Container| {
            let others = self.world.members().filter(|(node, _)| *node != restored).map(|(_, replica)| replica);
            let state = merge_stores(backup.clone(), others, self.key);
            match self.anomaly(&state, self.world.time, self.world.time, &|_| true)? {
                Anomaly::Resurrected(write) => Some(Anomaly::InBackup(write, restored)),
                _ => None,
            }
        };
        let find_at = |node: NodeId| past.0.get(&(node, self.key))?.iter().find_map(|it| find_return(node, it));
        self.require("acknowledged-writes", || replicas.iter().find_map(|(node, _)| find_at(*node)))
    }

    /// Finds a value that a read returned, that no write replaced, and that the final state lacks.
    fn vanished_value(&self, state: &State) -> Option<Anomaly> {
        let is_replaced = |value: &usize| self.history.writes.iter().any(|write| write.replaces.contains(value));
        let reads = self.history.observations(self.world, self.key).into_iter().filter(|read| !read.is_scan);
        let mut values = reads.flat_map(|read| read.state.values);
        values.find(|value| !state.values.contains(value) && !is_replaced(value)).map(Anomaly::Vanished)
    }

    fn require(&self, model: &'static str, find: impl FnOnce() -> Option<Anomaly>) -> Result<(), Failure> {
        let anomaly = self.guaranteed.contains(&model).then(find).flatten();
        anomaly.map_or(Ok(()), |anomaly| Err(Failure::Violation { model, key: self.key, anomaly }))
    }

    fn check_failed_writes(&self, state: &State) -> Result<(), Failure> {
        let failed = state.values.iter().find(|number| self.has_failed(&self.history.writes[**number]));
        failed.map_or(Ok(()), |&write| Err(Failure::FailedWrite { key: self.key, write }))
    }

    fn has_failed(&self, write: &Write) -> bool {
        matches!(self.world.response(write.call.id), Some((_, ClientResponse::Failed(error))) if error.kind.is_definite())
    }

    /// Returns the timestamp of a write if it was acknowledged by `time`.
    fn acknowledged(&self, write: &Write, time: Time) -> Option<WallTime> {
        match self.world.response(write.call.id)? {
            (ended, ClientResponse::Written { stamp }) if *ended <= time => Some(*stamp),
            _ => None,
        }
    }

    /// Compares a state that was read between two times with the included writes that were acknowledged before.
    fn anomaly(&self, state: &State, began: Time, ended: Time, includes: &dyn Fn(&Write) -> bool) -> Option<Anomaly> {
        let may_apply = |write: &Write| write.key == self.key && write.call.began < ended && !self.has_failed(write);
        let mut is_explained = vec![false; self.history.writes.len()];
        let mut has_later_delete = false;
        for (number, write) in self.history.writes.iter().enumerate().rev().filter(|(_, write)| may_apply(write)) {
            // A value may be absent if a delete or a write that has itself survived may have replaced it.
            is_explained[number] |= write.is_delete || state.values.contains(&number);
            if is_explained[number] {
                for replaced in &write.replaces {
                    is_explained[*replaced] = true;
                }
            }
            has_later_delete |= write.is_delete;

            let Some(stamp) = self.acknowledged(write, began) else { continue };
            if !includes(write) {
                continue;
            }
            let is_present = match self.conflict {
                // A scan does not return tombstones.
                Conflict::Lww => state.stamp.map_or(has_later_delete, |read| read >= stamp),
                Conflict::Dcc => is_explained[number],
            };
            if !is_present {
                return Some(Anomaly::Missing(number));
            }
            if let Some(replaced) = write.replaces.iter().find(|replaced| state.values.contains(replaced)) {
                return Some(Anomaly::Resurrected(*replaced));
            }
        }
        None
    }
}
