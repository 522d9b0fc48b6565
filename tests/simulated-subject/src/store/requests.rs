//! Executes the requests of clients.

use std::collections::BTreeSet;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use hearsay_plan::Preload;
use hearsay_subjects::{Answer, Request};
use serde_json::Value;

use super::Store;
use super::node::{Cell, Key, Token, Write};
use crate::bug::Bug;
use crate::design::{Coordination, DataType};

/// The reaction of a node to a client that connects.
pub(crate) enum Reception {
    Accepted,
    Refused,
    Silent,
}

/// The result of a successful operation.
pub(crate) struct Response {
    pub(crate) result: Value,
    /// The version of the register that the operation has read or written.
    pub(crate) version: Option<Write>,
    /// The stamps of the siblings that the operation has seen or written.
    pub(crate) context: BTreeSet<u64>,
}

impl From<Value> for Response {
    fn from(result: Value) -> Response {
        Response { result, version: None, context: BTreeSet::new() }
    }
}

/// Returns whether a request changes data.
pub(crate) fn is_write(request: &Request) -> bool {
    matches!(request.f, "write" | "delete" | "delete-range" | "add")
}

/// The reason why an operation did not succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    #[error("unsupported: the store does not support this operation")]
    Unsupported,
    #[error("the node is still copying its data")]
    Joining,
    #[error("the node is read-only")]
    ReadOnly,
    #[error("the node reaches no leader")]
    NoLeader,
    #[error("too few replicas are available")]
    Unavailable,
    #[error("the replica is older than the session")]
    Stale,
    #[error("too few replicas acknowledged the write")]
    Unacknowledged,
    #[error("an internal error occurred")]
    Damaged,
}

impl From<Failure> for Answer {
    fn from(failure: Failure) -> Answer {
        match failure {
            Failure::Unacknowledged => Answer::Unknown(failure.to_string()),
            _ => Answer::Fail(failure.to_string()),
        }
    }
}

impl Store {
    pub(crate) fn receive(&mut self, node: NodeId) -> Reception {
        let is_listening = self.node(node).process.as_ref().is_some_and(|process| process.ready_at <= self.now);
        match self.network.transmit((Endpoint::Clients, Endpoint::Node(node))) {
            None => Reception::Silent,
            Some(_) if !is_listening => Reception::Refused,
            Some(_) if self.is_active(node) => Reception::Accepted,
            Some(_) => Reception::Silent,
        }
    }

    /// Returns the number of a key.
    pub(crate) fn key(&mut self, name: &str) -> Key {
        let next = Key(self.keys.len() as u32);
        self.keys.get(name).copied().unwrap_or_else(|| *self.keys.entry(name.to_owned()).or_insert(next))
    }

    /// Executes a request at an active node.
    pub(crate) fn execute(&mut self, node: NodeId, request: &Request, token: &Token) -> Result<Response, Failure> {
        match request.f {
            "pending" => return Ok(self.pending_work(node).into()),
            "scan" if self.is_serving(node) => return self.scan(node, request).map(Response::from),
            "delete-range" if self.is_serving(node) => return self.delete_range(node, request).map(Response::from),
            _ => {}
        }
        let key = self.key(&request.key);
        if self.is_damaged(key, request) {
            self.note_effect(format!("{node} refused a {} of {} for no reason", request.f, request.key));
            return Err(Failure::Damaged);
        }
        match request.f {
            "read" if self.case.design.data_type == DataType::Membership => Ok(self.view(node).into()),
            "read-local" if !self.case.design.has_local_reads => Err(Failure::Unsupported),
            "read-local" if self.is_replica(node, key) => Ok(self.contents(node, key)),
            "read-local" => Ok(Value::from("not-a-replica").into()),
            _ if !self.is_serving(node) => Err(Failure::Joining),
            "read" if self.case.design.coordination == Coordination::Leader => self.read_through_leader(node, key),
            "read" => self.read_one_replica(node, key, token),
            "write" | "delete" | "add" => self.write(node, key, request, token),
            _ => Err(Failure::Unsupported),
        }
    }

    /// Returns whether the bug makes a request fail.
    fn is_damaged(&mut self, key: Key, request: &Request) -> bool {
        let is_write = is_write(request);
        self.shed_writes += u64::from(is_write);
        (self.suffers(Bug::StaysReadOnly) && is_write)
            || (self.suffers(Bug::ShardStaysUnreadable) && request.f == "read" && key.0 % 3 == 2)
            || (self.suffers(Bug::ShedsWrites) && is_write && !self.shed_writes.is_multiple_of(10))
    }

    /// Keeps a write whose client has given up on a paused node. The node executes it when it resumes.
    pub(crate) fn leave_in_socket(&mut self, node: NodeId, request: &Request, token: Token) {
        let paused = self.node_mut(node).process.as_mut().filter(|process| process.is_paused);
        if let Some(process) = paused
            && is_write(request)
        {
            process.late_writes.push((request.clone(), token));
        }
    }

    pub(super) fn execute_late_writes(&mut self, node: NodeId) {
        let process = self.node_mut(node).process.as_mut().expect("the node is active");
        for (request, token) in std::mem::take(&mut process.late_writes) {
            // No client waits for the result.
            let _ = self.execute(node, &request, &token);
        }
    }

    pub(super) fn write(
        &mut self,
        node: NodeId,
        key: Key,
        request: &Request,
        token: &Token,
    ) -> Result<Response, Failure> {
        let process = self.node(node).process.as_ref().expect("the node is active");
        if self.now < process.ready_at + self.case.timing.read_only {
            return Err(Failure::ReadOnly);
        }
        let coordinator = self.coordinator(node)?;
        let needed = if self.has(Bug::AcknowledgesWithoutMajority) { 1 } else { self.case.design.write_copies.into() };
        let available = self.available_replicas(coordinator, key);
        if available.len() < needed {
            return Err(Failure::Unavailable);
        }

        self.last_stamp = (self.now.as_micros() as u64).max(self.last_stamp + 1);
        let has_siblings = self.case.design.data_type == DataType::Siblings;
        let cell = Cell { key, element: if request.f == "add" || has_siblings { self.last_stamp } else { 0 } };
        let replaced = if has_siblings {
            self.siblings_to_replace(available[0], key, token, request.value.is_null())
        } else {
            BTreeSet::new()
        };
        let write = Write { cell, stamp: self.last_stamp, value: request.value.clone(), replaced };
        if self.has(Bug::DropsOldUpdates)
            && Preload::index_of(request.key.as_bytes()).is_some()
            && self.promised.contains_key(&cell)
        {
            self.note_effect(format!("{node} dropped an update of {}", request.key));
            return Ok(Response { version: Some(write), ..Value::Null.into() });
        }
        self.keep_hint(available[0], cell);
        let mut copies = 0;
        for replica in available {
            if copies < needed && self.call(coordinator, replica) {
                self.merge(replica, &write);
                copies += usize::from(self.is_active(replica));
            }
        }
        self.push(coordinator, &write);

        if copies < needed {
            return Err(Failure::Unacknowledged);
        }
        self.promised.insert(cell, write.clone());
        let context = BTreeSet::from_iter(has_siblings.then_some(write.stamp));
        Ok(Response { result: Value::Null, version: (cell.element == 0).then_some(write), context })
    }

    fn read_one_replica(&mut self, node: NodeId, key: Key, token: &Token) -> Result<Response, Failure> {
        let mut replicas = self.available_replicas(node, key);
        if self.case.design.forwards_reads {
            replicas.sort_by_key(|replica| *replica != NodeId(1));
        }
        let replica = replicas.into_iter().find(|replica| self.call(node, *replica));
        let replica = replica.ok_or(Failure::Unavailable)?;
        let response = self.contents(replica, key);
        self.repair_after_read(replica, key);

        let ignores_token = self.has(Bug::ServesWhileJoining) && !self.node(replica).disk.has_joined;
        let is_stale = response.version.as_ref().map_or(0, |version| version.stamp) < token.stamp
            || !token.context.is_subset(&response.context);
        if is_stale && !ignores_token { Err(Failure::Stale) } else { Ok(response) }
    }

    pub(super) fn read_through_leader(&mut self, node: NodeId, key: Key) -> Result<Response, Failure> {
        let replica = match self.coordinator(node) {
            Ok(leader) => self.synchronize_majority(leader, key)?,
            Err(_) if self.has(Bug::ReadsWithoutLeader) && self.is_replica(node, key) => node,
            Err(failure) => return Err(failure),
        };
        let response = self.contents(replica, key);
        self.repair_after_read(replica, key);

        let cell = Cell { key, element: 0 };
        let disk = &self.node(replica).disk;
        match self.promised.get(&cell).filter(|promised| disk.lacks(promised)) {
            Some(promised) if promised.value != response.result => {
                self.note_effect(format!("a read through {node} missed an earlier write"));
            }
            Some(_) => {}
            None => self.promised.extend(response.version.clone().map(|version| (cell, version))),
        }
        Ok(response)
    }

    /// Gives a majority of the replicas the newest writes that any of them has, and returns one of them.
    fn synchronize_majority(&mut self, leader: NodeId, key: Key) -> Result<NodeId, Failure> {
        let needed = usize::from(self.case.design.replicas / 2 + 1);
        let responding = self.available_replicas(leader, key).into_iter().filter(|it| self.call(leader, *it));
        let majority = Vec::from_iter(responding.take(needed));
        if majority.len() < needed {
            return Err(Failure::Unavailable);
        }

        self.synchronize(&majority, key);
        let is_durable = majority.iter().all(|replica| self.is_active(*replica));
        if is_durable { Ok(majority[0]) } else { Err(Failure::Unavailable) }
    }

    /// Returns the node that executes the requests which `node` receives.
    fn coordinator(&mut self, node: NodeId) -> Result<NodeId, Failure> {
        match self.case.design.coordination {
            Coordination::Leaderless => Ok(node),
            Coordination::Leader => self.leader().filter(|leader| self.call(node, *leader)).ok_or(Failure::NoLeader),
        }
    }

    /// Returns the replicas that a node can use, beginning with the node itself.
    fn available_replicas(&self, node: NodeId, key: Key) -> Vec<NodeId> {
        let mut replicas = Vec::from_iter(self.ids());
        replicas.rotate_left(usize::from(node.0) - 1);
        replicas.retain(|replica| self.is_replica(*replica, key) && self.is_available_to(node, *replica));
        replicas
    }

    fn contents(&self, replica: NodeId, key: Key) -> Response {
        let disk = &self.node(replica).disk;
        let values = || disk.cells_of(key).map(|write| &write.value);
        match self.case.design.data_type {
            DataType::Siblings => self.siblings(replica, key),
            DataType::Register | DataType::Rows => {
                let version = disk.cells.get(&Cell { key, element: 0 }).cloned();
                Response {
                    result: version.as_ref().map_or(Value::Null, |it| it.value.clone()),
                    version,
                    context: BTreeSet::new(),
                }
            }
            DataType::Set | DataType::Membership => Value::from_iter(values().cloned()).into(),
            DataType::Counter => Value::from(values().filter_map(Value::as_i64).sum::<i64>()).into(),
        }
    }
}
