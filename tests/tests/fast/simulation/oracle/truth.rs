//! Collects what really happened in a simulated run of registers, from the clients' calls and the
//! replicas' memory. A *write* is a put or a delete, and its call identifies its version.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use hearsay::engine::client::CallError;
use hearsay::plan::Plan;
use hearsay::sim::Inspector;
use hearsay_core::causal::{CausalContext, CausalMessage, Container, Dot, VersionVector};
use hearsay_core::message::OperationId;
use hearsay_core::{
    ClientRequest, ClientResponse, Conflict, Input, Key, NodeId, Now, Output, PeerMessage, Replica, Value, Version,
    WallTime, stored_version,
};

/// A set of writes, by their positions in [`Truth::calls`].
pub(super) type Writes = BTreeSet<usize>;

/// A true violation of a model, with its description.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Anomaly {
    Visible(String),
    /// The anomaly depends on a fact that no client learns: the siblings that a delete has removed
    /// from a replica, or the timestamp of a write that was neither acknowledged nor read.
    Hidden(String),
}

impl Anomaly {
    pub(super) fn new(is_hidden: bool, description: String) -> Anomaly {
        if is_hidden { Anomaly::Hidden(description) } else { Anomaly::Visible(description) }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Outcome {
    Ok,
    Failed,
    #[default]
    Indeterminate,
}

/// The state of a key in a replica or in the result of a read.
#[derive(Clone, Debug, Default)]
pub(super) struct State {
    /// The value or tombstone under `lww`, or the siblings under `dcc`.
    pub(super) current: Writes,
    /// Under `dcc`, the siblings, the deletes in the causal context, and all that these replaced.
    pub(super) past: Writes,
    /// Under `lww`, the deletes whose tombstones may have been collected.
    pub(super) expired: Writes,
}

#[derive(Debug, Default)]
pub(super) struct Call {
    pub(super) id: usize,
    pub(super) client: u32,
    pub(super) key: Vec<u8>,
    pub(super) is_write: bool,
    pub(super) value: Option<Value>,
    pub(super) invoked: u64,
    pub(super) completed: u64,
    pub(super) outcome: Outcome,
    /// The result of a read. For a write under `dcc`, the state that it replaces.
    pub(super) state: State,
    /// Whether a write was acknowledged, stored or read.
    pub(super) took_effect: bool,
    /// The time at which a client first learned that a write had taken effect.
    pub(super) known_at: Option<u64>,
    /// The timestamp of a write under `lww`, and its coordinator's clock at that moment.
    pub(super) stamp: WallTime,
    pub(super) clock: WallTime,
    context: Option<VersionVector>,
    dot: Option<Dot>,
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let action = match &self.value {
            Some(value) => format!("write {}", value.0.escape_ascii()),
            None => (if self.is_write { "delete" } else { "read" }).to_owned(),
        };
        let Call { client, key, invoked, outcome, .. } = self;
        write!(f, "<client {client}, {}, {action} at {invoked}, {outcome:?}>", key.escape_ascii())
    }
}

/// A write that a replica is handling, with the replica's earlier state.
#[derive(Debug)]
struct Handling {
    write: usize,
    clock: WallTime,
    last_stamp: WallTime,
    containers: [Container; 2],
}

/// A key on one node at the end of the wait for convergence.
#[derive(Debug)]
pub(super) struct FinalCopy {
    pub(super) node: NodeId,
    pub(super) is_owner: bool,
    pub(super) state: State,
}

#[derive(Debug, Default)]
pub(super) struct Truth {
    pub(super) has_siblings: bool,
    pub(super) calls: Vec<Call>,
    /// The writes at their invocations and the successful reads at their completions, in time order.
    pub(super) timeline: Vec<usize>,
    pub(super) copies: BTreeMap<Vec<u8>, Vec<FinalCopy>>,
    /// The position of the first final read in `calls`.
    pub(super) final_reads: usize,
    grace_ns: u64,
    /// The greatest time that any node's clock has shown.
    latest_clock: WallTime,
    /// The write of each key and version under `lww`.
    versions: BTreeMap<(Key, Version), usize>,
    /// The read that last gave each client a causal context for each key.
    contexts: BTreeMap<(u32, Key), usize>,
    forwarded: BTreeMap<(NodeId, OperationId), usize>,
    handling: Option<Handling>,
}

impl Truth {
    pub(super) fn new(plan: &Plan) -> Truth {
        let has_siblings = plan.cluster.conflict == Conflict::Dcc;
        Truth { has_siblings, grace_ns: plan.cluster.tombstone_grace_ms * 1_000_000, ..Truth::default() }
    }

    pub(super) fn writes_of<'a>(&'a self, key: &'a [u8]) -> impl Iterator<Item = &'a Call> {
        self.calls.iter().filter(move |call| call.is_write && call.key == key)
    }

    pub(super) fn get<'a>(&'a self, writes: &'a Writes) -> impl Iterator<Item = &'a Call> {
        writes.iter().map(|&write| &self.calls[write])
    }

    pub(super) fn describe(&self, state: &State) -> String {
        format!("[{}]", self.get(&state.current).map(Call::to_string).collect::<String>())
    }

    /// Returns whether `state` only lacks the sibling `write`, and a delete that began by `time` could
    /// explain that.
    pub(super) fn looks_deleted(&self, write: &Call, state: &State, time: u64) -> bool {
        let could_remove = |delete: &Call| match delete.context {
            Some(_) => delete.state.past.contains(&write.id) && delete.state.past.is_disjoint(&state.current),
            None => delete.outcome == Outcome::Indeterminate || delete.completed >= write.invoked,
        };
        let mut deletes = self.writes_of(&write.key).filter(|call| call.value.is_none() && call.invoked <= time);
        self.has_siblings
            && write.state.past.is_disjoint(&state.current)
            && deletes.any(|delete| delete.outcome != Outcome::Failed && could_remove(delete))
    }

    /// Returns the write that made a version, and notes that it took effect.
    fn write_of(&mut self, key: Key, version: Version) -> usize {
        let entry = (key, version);
        let write = self.versions.get(&entry).copied().unwrap_or_else(|| {
            // A faulty coordinator has given a second timestamp to a write that timed out.
            let (key, version) = &entry;
            let retried = self.writes_of(&key.0).filter(|call| call.value == version.value && call.took_effect);
            let write =
                retried.max_by_key(|call| call.outcome == Outcome::Indeterminate).expect("a client wrote it").id;
            if self.calls[write].known_at.is_none() {
                self.calls[write].stamp = version.stamp;
            }
            write
        });
        self.versions.insert(entry, write);
        self.calls[write].took_effect = true;
        write
    }

    fn lww_state(&mut self, key: &Key, version: Option<Version>) -> State {
        let current = version.into_iter().map(|version| self.write_of(key.clone(), version)).collect();
        let deletes = self.writes_of(&key.0).filter(|call| call.value.is_none() && call.took_effect);
        let expired = deletes.filter(|call| call.stamp.0 + self.grace_ns < self.latest_clock.0);
        State { current, expired: expired.map(|call| call.id).collect(), ..State::default() }
    }

    fn dcc_state(&self, key: &Key, values: &[Value], context: &VersionVector) -> State {
        let mut state = State::default();
        for write in self.writes_of(&key.0) {
            let is_included = match &write.value {
                Some(value) => values.contains(value) && state.current.insert(write.id),
                None => write.dot.is_some_and(|dot| context.contains(dot)),
            };
            if is_included {
                state.past.extend(write.state.past.iter().chain([&write.id]));
            }
        }
        state
    }

    fn container_state(&self, key: &Key, container: &Container) -> State {
        let values: Vec<Value> = container.values().iter().map(|(_, value)| value.clone()).collect();
        self.dcc_state(key, &values, container.vector())
    }

    /// Finds the dot of a write in the replica's store, or in its hints if it reached no owner.
    fn note_dot(&mut self, key: &Key, Handling { write, containers: before, .. }: Handling, replica: &Replica) {
        for (before, after) in before.iter().zip(containers(replica, key)) {
            let call = &self.calls[write];
            let is_old = |dot: Dot| call.context.iter().chain([before.vector()]).any(|seen| seen.contains(dot));
            let mut dots = after.vector().iter().map(|(actor, counter)| Dot { actor, counter });
            let dot = dots.find(|dot| !is_old(*dot));
            if dot.is_none() && before.values() == after.values() {
                continue;
            }

            // A delete without a context removes the values that its replica has.
            if call.value.is_none() && call.context.is_none() {
                self.calls[write].state = self.container_state(key, before);
            }
            self.calls[write].dot = dot;
            self.calls[write].took_effect = true;
            return;
        }
    }

    fn note_stamp(&mut self, key: Key, handling: &Handling, replica: &Replica, output: &Output) {
        let sent = output.send.iter().find_map(|send| match send.message.bare() {
            PeerMessage::Write { version, .. } | PeerMessage::StandInWrite { version, .. } => Some(version.stamp),
            _ => None,
        });
        let acknowledged = output.reply.iter().find_map(|(_, response)| match response {
            ClientResponse::Written { stamp } => Some(*stamp),
            _ => None,
        });

        let call = &mut self.calls[handling.write];
        call.stamp = sent.or(acknowledged).unwrap_or(replica.last_stamp());
        call.clock = handling.clock;
        self.versions.entry((key, Version { stamp: call.stamp, value: call.value.clone() })).or_insert(call.id);
    }
}

fn containers(replica: &Replica, key: &Key) -> [Container; 2] {
    [replica.stored_container(key), replica.hinted_container(key)]
}

impl Inspector for Truth {
    fn invoked(&mut self, time: u64, client: u32, request: &ClientRequest) {
        let (key, is_write, value) = match request.clone() {
            ClientRequest::Get { key, .. } | ClientRequest::GetWith { key, .. } => (key, false, None),
            ClientRequest::Put { key, value, .. } => (key, true, Some(value)),
            ClientRequest::Delete { key, .. } => (key, true, None),
            ClientRequest::PutWith { key, value, .. } | ClientRequest::Write { key, value, .. } => (key, true, value),
            other => panic!("the oracle knows only registers: {other:?}"),
        };
        let id = self.calls.len();
        let mut call = Call { id, client, key: key.0.clone(), is_write, value, invoked: time, ..Call::default() };

        if let ClientRequest::Write { context, .. } = request {
            let read = &self.calls[self.contexts[&(client, key.clone())]];
            call.state = read.state.clone();
            call.context = read.context.clone();
            assert_eq!(CausalContext::decode(context, &key).ok().map(|sent| sent.vector), call.context);
        }
        self.timeline.extend(is_write.then_some(id));
        self.calls.push(call);
    }

    fn completed(&mut self, time: u64, call: u64, result: &Result<ClientResponse, CallError>) {
        let id = call as usize - 1;
        let key = Key(self.calls[id].key.clone());
        self.calls[id].completed = time;
        self.calls[id].outcome = match result {
            Ok(ClientResponse::Failed(error)) if error.kind.is_definite() => Outcome::Failed,
            Err(CallError::NotSent(_)) => Outcome::Failed,
            Ok(ClientResponse::Failed(_)) | Err(CallError::Unknown(_)) => Outcome::Indeterminate,
            Ok(_) => Outcome::Ok,
        };

        match result {
            Ok(ClientResponse::Read { value, stamp }) => {
                self.calls[id].state = self.lww_state(&key, stamp.map(|stamp| Version { stamp, value: value.clone() }));
            }
            Ok(ClientResponse::Siblings { values, context }) => {
                let context = CausalContext::decode(context, &key).expect("the node encoded the context").vector;
                self.calls[id].state = self.dcc_state(&key, values, &context);
                self.calls[id].context = Some(context);
                self.contexts.insert((self.calls[id].client, key), id);
            }
            Ok(ClientResponse::Written { .. }) => {}
            _ => return,
        }

        let call = &self.calls[id];
        self.timeline.extend((!call.is_write).then_some(id));
        let revealed = if call.is_write { [id].into() } else { call.state.current.clone() };
        for write in revealed {
            self.calls[write].took_effect = true;
            self.calls[write].known_at.get_or_insert(time);
        }
    }

    fn input(&mut self, replica: &Replica, now: Now, input: &Input, call: Option<u64>) {
        self.latest_clock = self.latest_clock.max(now.wall);
        let mut call = call.map(|call| call as usize - 1);
        if let Input::Peer { from, message } = input
            && let PeerMessage::Causal(CausalMessage::Forward { operation, .. }) = message.bare()
        {
            call = Some(self.forwarded[&(*from, *operation)]);
        }

        self.handling = call.filter(|&call| self.calls[call].is_write).map(|write| {
            let containers = containers(replica, &Key(self.calls[write].key.clone()));
            Handling { write, clock: now.wall, last_stamp: replica.last_stamp(), containers }
        });
    }

    fn output(&mut self, node: NodeId, replica: &Replica, output: &Output) {
        if let Some(handling) = self.handling.take() {
            for send in &output.send {
                if let PeerMessage::Causal(CausalMessage::Forward { operation, .. }) = send.message.bare() {
                    self.forwarded.insert((node, *operation), handling.write);
                }
            }
            let key = Key(self.calls[handling.write].key.clone());
            if self.has_siblings {
                self.note_dot(&key, handling, replica);
            } else if replica.last_stamp() != handling.last_stamp {
                self.note_stamp(key, &handling, replica, output);
            }
        }

        if !self.has_siblings {
            for (key, version) in output.durable.puts.iter().filter_map(|(key, value)| stored_version(key, value)) {
                self.write_of(key, version);
            }
        }
    }

    fn settled(&mut self, node: NodeId, replica: &Replica) {
        self.final_reads = self.calls.len();
        for key in self.calls.iter().map(|call| Key(call.key.clone())).collect::<BTreeSet<_>>() {
            let state = if self.has_siblings {
                self.container_state(&key, &replica.stored_container(&key))
            } else {
                self.lww_state(&key, replica.stored_version(&key).cloned())
            };
            let is_owner = replica.owners(&key).contains(&node);
            self.copies.entry(key.0).or_default().push(FinalCopy { node, is_owner, state });
        }
    }
}
