//! An in-process last-write-wins store with anti-entropy and session tokens. It suffers the faults of
//! a plan.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_engine::gossip::Item;
use hearsay_faults::{ActiveFaults, Endpoint};
use hearsay_plan::internal::Plan;
use hearsay_support::internal::SortedMap;
use serde_json::json;
use tokio::time::Instant;

use crate::Answer;
use crate::clients::Session;
use crate::request::Request;

const SYNC_INTERVAL_MS: u64 = 500;
/// The time after which the client abandons a paused node.
const CLIENT_TIMEOUT: Duration = Duration::from_millis(500);

/// A defect of the store or its client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Bug {
    NoAntiEntropy,
    SyncSkipsTombstones,
    /// Tombstones are purged after a second, so deleted values return.
    PurgesTombstones,
    /// A stale hint overwrites a replica every two seconds, forever.
    ReplaysHint,
    /// Peers do not send a wiped node the rows that it had before.
    CursorSurvivesWipe,
    /// A wiped node ignores session tokens while it refills its disk.
    ServesWhileJoining,
    /// A power cut loses the last second of writes.
    NoFsync,
    TokenPerNode,
    TokenLostOnReconnect,
}

/// A timestamp in microseconds, and a value or a tombstone. The greater version wins.
type Version = (u64, Option<u64>);

#[derive(Default)]
struct Replica {
    rows: BTreeMap<String, Version>,
    wiped_at: u64,
}

pub(super) struct Store {
    bug: Option<Bug>,
    start: Instant,
    replicas: BTreeMap<NodeId, Replica>,
    pub(super) faults: ActiveFaults,
    /// The first write that a later one has replaced.
    hint: Option<(NodeId, String, Version)>,
    last_stamp: u64,
}

impl Store {
    pub(super) fn new(bug: Option<Bug>, nodes: &[NodeId]) -> Store {
        let replicas = nodes.iter().map(|node| (*node, Replica::default())).collect();
        Store { bug, start: Instant::now(), replicas, faults: ActiveFaults::combined([]), hint: None, last_stamp: 0 }
    }

    /// Applies the faults and does the background work of the time up to `now_ms`.
    pub(super) fn advance(&mut self, plan: &Plan, previous_ms: u64, now_ms: u64) {
        let (bug, now) = (self.bug, now_ms * 1_000);
        let active = plan.faults.iter().filter(|planned| (planned.at_ms..planned.until_ms()).contains(&now_ms));
        self.faults = ActiveFaults::combined(active.clone().map(|planned| &planned.fault));
        for fault in active.filter(|planned| planned.at_ms > previous_ms).map(|planned| &planned.fault) {
            for node in fault.processes() {
                match fault.kind() {
                    "wipe" => *self.replica(node) = Replica { wiped_at: now, ..Replica::default() },
                    "power-cut" if bug == Some(Bug::NoFsync) => {
                        self.replica(node).rows.retain(|_, (stamp, _)| *stamp + 1_000_000 < now);
                    }
                    _ => {}
                }
            }
        }

        if now_ms.is_multiple_of(SYNC_INTERVAL_MS) && bug != Some(Bug::NoAntiEntropy) {
            plan.cluster.members.iter().for_each(|node| self.sync(*node, now));
        }
        if bug == Some(Bug::ReplaysHint)
            && now_ms.is_multiple_of(2_000)
            && let Some((node, key, version)) = self.hint.clone()
        {
            self.replica(node).rows.insert(key, version);
        }
    }

    /// Returns the values in a replica.
    pub(super) fn items(&self, node: NodeId) -> impl Iterator<Item = Item> {
        self.replicas[&node].rows.iter().filter_map(|(key, (_, value))| Some(Item::Value(key.clone(), (*value)?)))
    }

    pub(super) fn is_up(&self, node: NodeId) -> bool {
        !self.faults.down.contains(&node) && !self.faults.paused.contains(&node)
    }

    fn replica(&mut self, node: NodeId) -> &mut Replica {
        self.replicas.get_mut(&node).unwrap()
    }

    fn sync(&mut self, node: NodeId, now: u64) {
        if self.bug == Some(Bug::PurgesTombstones) {
            self.replica(node).rows.retain(|_, (stamp, value)| value.is_some() || *stamp + 1_000_000 > now);
        }
        let mut rows = self.replicas[&node].rows.clone();
        rows.retain(|_, (_, value)| value.is_some() || self.bug != Some(Bug::SyncSkipsTombstones));
        self.send(node, &rows);
    }

    /// Merges rows into every replica that a node can reach, including its own.
    fn send(&mut self, from: NodeId, rows: &BTreeMap<String, Version>) {
        let is_blocked = |to| self.faults.blocked.contains(&(Endpoint::Node(from), Endpoint::Node(to)));
        let reaches = |to: &NodeId| self.is_up(from) && self.is_up(*to) && !is_blocked(*to);
        for to in Vec::from_iter(self.replicas.keys().copied().filter(reaches)) {
            let cursor = if self.bug == Some(Bug::CursorSurvivesWipe) { self.replica(to).wiped_at } else { 0 };
            let stored = &mut self.replica(to).rows;
            for (key, version) in rows {
                if version.0 >= cursor && stored.get(key) < Some(version) {
                    stored.insert(key.clone(), *version);
                }
            }
        }
    }

    /// Returns the version that was read or written, or `None` if the replica is behind the token.
    fn execute(&mut self, node: NodeId, request: &Request, token: Version) -> Option<Version> {
        let (now, replica) = (self.start.elapsed().as_micros() as u64, &self.replicas[&node]);
        let local = replica.rows.get(&request.key).copied().unwrap_or_default();
        if request.is_read() {
            let ignores_token = self.bug == Some(Bug::ServesWhileJoining) && now < replica.wiped_at + 1_000_000;
            return (local >= token || ignores_token).then_some(local);
        }

        self.last_stamp = now.max(self.last_stamp + 1);
        let version = (self.last_stamp, request.value.as_u64());
        if local.1.is_some() {
            self.hint.get_or_insert_with(|| (node, request.key.clone(), local));
        }
        self.send(node, &[(request.key.clone(), version)].into());
        Some(version)
    }
}

/// A client whose token for a key is the newest version that it has read or written.
pub(super) struct Driver {
    store: Arc<Mutex<Store>>,
    tokens: SortedMap<(String, Option<NodeId>), Version>,
}

impl Driver {
    pub(super) fn new(store: Arc<Mutex<Store>>) -> Driver {
        Driver { store, tokens: SortedMap::new() }
    }

    /// Returns `None` if the node does not respond.
    fn send(&mut self, node: NodeId, request: &Request) -> Option<Answer> {
        let mut store = self.store.lock().unwrap();
        if !store.is_up(node) {
            self.tokens.retain(|_, _| store.bug != Some(Bug::TokenLostOnReconnect));
            return store.faults.down.contains(&node).then(|| Answer::Fail("connection refused".to_owned()));
        }

        let slot = (request.key.clone(), (store.bug == Some(Bug::TokenPerNode)).then_some(node));
        let token = self.tokens.entry(slot).or_default();
        let version = store.execute(node, request, *token).inspect(|version| *token = *version.max(token));
        let stale = || Answer::Fail("the replica is stale".to_owned());
        Some(version.map_or_else(stale, |(_, value)| Answer::Ok(json!(value))))
    }
}

impl Session for Driver {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        match self.send(node, request) {
            Some(answer) => std::future::ready(answer).boxed(),
            None => tokio::time::sleep(CLIENT_TIMEOUT).map(|()| Answer::Unknown("timed out".to_owned())).boxed(),
        }
    }

    fn forget(&mut self, _: NodeId) {}
}
