//! Traces selected keys through a run. Tracing does not change the run, and a run without a trace
//! pays one branch per event.
//!
//! A trace records the client operations on its keys, the peer messages about them, and when their
//! versions are stored, synced or lost. For context, it also records all starts, crashes, pauses,
//! link changes and log events. `hearsay trace` later assigns the notes to operations.
//!
//! A *ticket* is the sequence number of a batch of disk writes.
//!
//! Invariants: notes are in chronological order. At most [`NOTES_MAX`] are stored, and the rest are
//! only counted.

use std::collections::BTreeSet;

use hearsay_checkers::Event as HistoryEvent;
use hearsay_core::message::{OperationId, RatelessReply, RatelessRequest, ReadAnswer, ScanAnswer, SyncMessage};
use hearsay_core::{
    ClientRequest, ClientResponse, Event as NodeEvent, Input, Key, Link, NodeId, PeerMessage, RequestId, Version,
    WriteBatch, stored_key, stored_version,
};

use crate::connection::Frame;
use crate::disk::{CrashLoss, Ticket};

/// The maximum number of notes in a trace.
const NOTES_MAX: usize = 1_000_000;

/// One entry of a trace.
#[derive(Clone, Debug, PartialEq)]
pub struct Note {
    /// The virtual time in nanoseconds.
    pub time: u64,
    /// The traced event.
    pub what: What,
}

/// The part of a peer message that concerns a traced key.
#[derive(Clone, Debug, PartialEq)]
pub enum Say {
    /// A request to store a version.
    Write(OperationId, Key, Version),
    /// An acknowledgment that a write is durable.
    Ack(OperationId),
    /// A request to read a key. The flag is true if only a digest is requested.
    Read(OperationId, Key, bool),
    /// The response to a read.
    Answer(OperationId, ReadAnswer),
    /// The sender lists the key in a Merkle leaf or a scan page.
    Lists(Key),
    /// The sender requests the key during anti-entropy.
    Wants(Key),
    /// The sender transfers a version during anti-entropy or handoff.
    Hands(Key, Version),
}

/// The reason why a message was dropped or delayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropReason {
    /// A partition drops its packets. A stream retries.
    Blocked,
    /// The recipient's process is down. A stream retries.
    NobodyThere,
    /// There is no link to the recipient, and no dial is in progress.
    NoLink,
    /// The connection ended before the message was delivered.
    ConnectionLost,
    /// The link lost a datagram, which is not retransmitted.
    Lost,
}

/// Identifies a message, request or response in a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MessageRef {
    /// A peer message, by message number.
    Message(u64),
    /// A client request, by call number.
    Request(u64),
    /// A response, by call number.
    Response(u64),
}

/// A traced event. A *step* is the handling of one input, or one boot, by one node.
#[derive(Clone, Debug, PartialEq)]
pub enum What {
    /// An event was added to the history.
    History(HistoryEvent),
    /// A client starts the call for an operation.
    Call {
        /// The history index of the invocation.
        operation: u64,
        /// The call number.
        call: u64,
        /// The client's slot.
        slot: u32,
        /// The node that the client contacts.
        node: NodeId,
    },
    /// A request, response or peer message is sent.
    Leaves(MessageRef),
    /// A request, response or peer message is dropped or delayed.
    Hindered(MessageRef, DropReason),
    /// A coordinator accepts the request of a call.
    Taken {
        /// The coordinator.
        node: NodeId,
        /// The call number.
        call: u64,
        /// The ID that the coordinator assigned to the request.
        request: RequestId,
    },
    /// The client receives the response to this call. A call without this note was abandoned.
    Answered(u64),
    /// A node handles a client's request.
    Asked {
        /// The step number.
        step: u64,
        /// The node that handles the request.
        node: NodeId,
        /// The node's ID for the request.
        request: RequestId,
    },
    /// A peer message arrives and is handled.
    Arrives {
        /// The step number.
        step: u64,
        /// The recipient.
        node: NodeId,
        /// The message number.
        number: u64,
    },
    /// A node handles a timer that affects a traced key.
    TimeCame {
        /// The step number.
        step: u64,
        /// The node whose timer fired.
        node: NodeId,
    },
    /// A node creates a message. It is sent once the state that it reports is durable.
    Sends {
        /// The step number.
        step: u64,
        /// The sender.
        from: NodeId,
        /// The recipient.
        to: NodeId,
        /// The message number.
        number: u64,
        /// The parts of the message that concern traced keys.
        says: Vec<Say>,
    },
    /// A node creates a response. It is sent once the state that it reports is durable.
    Replies {
        /// The step number.
        step: u64,
        /// The node that responds.
        node: NodeId,
        /// The node's ID for the request.
        request: RequestId,
        /// The response.
        response: ClientResponse,
    },
    /// A node writes a version to its disk or removes one.
    Stores {
        /// The step number.
        step: u64,
        /// The node that writes.
        node: NodeId,
        /// The number of the write batch.
        batch: u64,
        /// The key.
        key: Key,
        /// The version, or `None` if the key is removed.
        version: Option<Version>,
    },
    /// All of a node's batches up to this number are durable.
    Synced(NodeId, u64),
    /// A process boots and starts to serve.
    Boots {
        /// The node that boots.
        node: NodeId,
        /// Whether its disk was empty.
        empty: bool,
    },
    /// A process is killed. The batches up to `kept` survive, and later batches are lost.
    Killed {
        /// The node that is killed.
        node: NodeId,
        /// The number of the last batch that reached the disk.
        kept: u64,
    },
    /// A process is paused.
    Pauses(NodeId),
    /// A process is resumed.
    Proceeds(NodeId),
    /// The first node learns that its link to the second is up or down.
    Link(NodeId, NodeId, Link),
    /// A node logs an event.
    Says(NodeId, NodeEvent),
}

/// The input that a node is currently handling.
#[derive(Clone, Copy, Debug)]
struct Step {
    /// The virtual time in nanoseconds.
    time: u64,
    node: NodeId,
    /// The sequence number of the step, which links an input to the outputs that it causes.
    number: u64,
    /// Whether the input is a timer that has not yet affected a traced key.
    silent_deadline: bool,
}

/// A record of everything that happened to selected keys during a run.
#[derive(Clone, Debug)]
pub struct Trace {
    keys: BTreeSet<Key>,
    notes: Vec<Note>,
    /// The number of notes that were omitted because the trace was full.
    left_out: u64,
    /// The virtual time at which the workload started.
    start: u64,
    step: Step,
    /// The coordinator operations on traced keys.
    operations: BTreeSet<(NodeId, OperationId)>,
    /// The client requests on traced keys.
    requests: BTreeSet<(NodeId, RequestId)>,
    /// The unsynced batches that contain a traced key.
    unsynced: BTreeSet<(NodeId, Ticket)>,
    /// The messages, requests and responses that concern traced keys.
    followed: BTreeSet<MessageRef>,
}

impl Trace {
    /// Creates an empty trace for `keys`.
    pub fn of(keys: impl IntoIterator<Item = String>) -> Trace {
        Trace {
            keys: keys.into_iter().map(|key| Key(key.into_bytes())).collect(),
            notes: Vec::new(),
            left_out: 0,
            start: 0,
            step: Step { time: 0, node: NodeId(0), number: 0, silent_deadline: false },
            operations: BTreeSet::new(),
            requests: BTreeSet::new(),
            unsynced: BTreeSet::new(),
            followed: BTreeSet::new(),
        }
    }

    /// Returns the notes in chronological order.
    pub fn notes(&self) -> &[Note] {
        &self.notes
    }

    /// Returns the number of notes that were omitted because the trace was full.
    pub fn left_out(&self) -> u64 {
        self.left_out
    }

    /// Returns the virtual time at which the workload started. History times count from there.
    pub fn start(&self) -> u64 {
        self.start
    }

    /// Creates a trace that consists of `notes`.
    pub fn with_notes(notes: Vec<Note>) -> Trace {
        Trace { notes, ..Trace::of([]) }
    }

    /// Records the virtual time at which the workload starts.
    pub(crate) fn load_starts(&mut self, time: u64) {
        self.start = time;
    }

    /// Appends a note, or only counts it if the trace is full.
    pub(crate) fn note(&mut self, time: u64, what: What) {
        if self.notes.len() < NOTES_MAX {
            self.notes.push(Note { time, what });
        } else {
            self.left_out += 1;
        }
    }

    // Hooks that the run hash calls for inputs and outputs.

    /// Begins a new step, and records its input if that concerns a traced key or a link.
    pub(crate) fn input(&mut self, time: u64, node: NodeId, input: &Input, message: u64) {
        let number = self.step.number + 1;
        self.step = Step { time, node, number, silent_deadline: matches!(input, Input::Deadline) };

        match input {
            Input::Peer { .. } => {
                if self.followed.contains(&MessageRef::Message(message)) {
                    self.note(time, What::Arrives { step: number, node, number: message });
                }
            }
            Input::Client { request_id, request } => {
                let is_traced = match request {
                    ClientRequest::Put { key, .. }
                    | ClientRequest::Get { key, .. }
                    | ClientRequest::PutWith { key, .. }
                    | ClientRequest::GetWith { key, .. }
                    | ClientRequest::Delete { key, .. }
                    | ClientRequest::Write { key, .. } => self.keys.contains(key),
                    ClientRequest::Scan { range, .. } => self.keys.iter().any(|key| range.contains(key)),
                    ClientRequest::Status
                    | ClientRequest::QuickStatus
                    | ClientRequest::Repair
                    | ClientRequest::Publish { .. }
                    | ClientRequest::Deliveries { .. }
                    | ClientRequest::Members { .. }
                    | ClientRequest::Options { .. }
                    | ClientRequest::SetOption { .. }
                    | ClientRequest::Overlay
                    | ClientRequest::LocalScan { .. }
                    | ClientRequest::Locate { .. }
                    | ClientRequest::Ring
                    | ClientRequest::Leave
                    | ClientRequest::Remove { .. } => false,
                };
                if is_traced {
                    self.requests.insert((node, *request_id));
                    self.note(time, What::Asked { step: number, node, request: *request_id });
                }
            }
            Input::Link { peer, state } => self.note(time, What::Link(node, *peer, *state)),
            Input::Deadline => {}
        }
    }

    /// Records that a node boots. `empty` is true if its disk is empty.
    pub(crate) fn boots(&mut self, time: u64, node: NodeId, empty: bool) {
        self.step = Step { time, node, number: self.step.number + 1, silent_deadline: false };
        self.note(time, What::Boots { node, empty });
    }

    /// Records the traced keys that a write batch stores or deletes.
    pub(crate) fn durable(&mut self, batch: &WriteBatch, ticket: Ticket) {
        let puts = batch.puts.iter().filter_map(|(key, value)| stored_version(key, value));
        let puts: Vec<_> = puts.map(|(key, version)| (key, Some(version))).collect();
        let deletes = batch.deletes.iter().filter_map(|key| Some((stored_key(key)?, None)));
        let stored = puts.into_iter().chain(deletes).filter(|(key, _)| self.keys.contains(key));
        for (key, version) in stored.collect::<Vec<_>>() {
            self.note_deadline();
            let Step { time, node, number: step, .. } = self.step;
            self.unsynced.insert((node, ticket));
            self.note(time, What::Stores { step, node, batch: ticket, key, version });
        }
    }

    /// Records an outgoing peer message if it concerns a traced key.
    pub(crate) fn send(&mut self, to: NodeId, number: u64, message: &PeerMessage) {
        let from = self.step.node;
        let says = self.traced_parts(from, to, message);
        if !says.is_empty() {
            self.note_deadline();
            self.followed.insert(MessageRef::Message(number));
            let Step { time, number: step, .. } = self.step;
            self.note(time, What::Sends { step, from, to, number, says });
        }
    }

    /// Records the response to a traced client request.
    pub(crate) fn reply(&mut self, request: RequestId, response: &ClientResponse) {
        let Step { time, node, number: step, .. } = self.step;
        if self.requests.contains(&(node, request)) {
            self.note_deadline();
            self.note(time, What::Replies { step, node, request, response: response.clone() });
        }
    }

    /// Records a log event of the current node.
    pub(crate) fn event(&mut self, event: &NodeEvent) {
        let Step { time, node, .. } = self.step;
        self.note(time, What::Says(node, event.clone()));
    }

    /// Records the current step's timer, the first time that it affects a traced key.
    fn note_deadline(&mut self) {
        let Step { time, node, number: step, silent_deadline } = self.step;
        if silent_deadline {
            self.step.silent_deadline = false;
            self.note(time, What::TimeCame { step, node });
        }
    }

    /// Returns the parts of `message` that concern traced keys.
    fn traced_parts(&mut self, from: NodeId, to: NodeId, message: &PeerMessage) -> Vec<Say> {
        match message {
            PeerMessage::Heartbeat
            | PeerMessage::Dissemination(_)
            | PeerMessage::Metadata(_)
            | PeerMessage::Recovery(_)
            | PeerMessage::Swim(_)
            | PeerMessage::Expiry(_)
            | PeerMessage::Ring(_) => Vec::new(),
            PeerMessage::InView { message, .. } | PeerMessage::Answer { message, .. } => {
                self.traced_parts(from, to, message)
            }
            PeerMessage::Write { operation, key, version }
            | PeerMessage::StandInWrite { operation, key, version, .. }
                if self.keys.contains(key) =>
            {
                self.operations.insert((from, *operation));
                vec![Say::Write(*operation, key.clone(), version.clone())]
            }
            PeerMessage::Read { operation, key, digest_only }
            | PeerMessage::StandInRead { operation, key, digest_only, .. }
                if self.keys.contains(key) =>
            {
                self.operations.insert((from, *operation));
                vec![Say::Read(*operation, key.clone(), *digest_only)]
            }
            PeerMessage::WriteAck { operation } | PeerMessage::WriteSuperseded { operation, .. }
                if self.operations.contains(&(to, *operation)) =>
            {
                vec![Say::Ack(*operation)]
            }
            PeerMessage::ReadReply { operation, answer } if self.operations.contains(&(to, *operation)) => {
                vec![Say::Answer(*operation, answer.clone())]
            }
            // `Merge` carries hints and the data that fallback replicas and scans hand over.
            PeerMessage::Merge { entries, .. } => {
                let traced = entries.iter().filter(|(key, _)| self.keys.contains(key));
                traced.map(|(key, version)| Say::Hands(key.clone(), version.clone())).collect()
            }
            PeerMessage::ScanReply { answer: ScanAnswer::Page { entries, .. }, .. } => {
                let traced = entries.iter().filter(|(key, _)| self.keys.contains(key));
                traced.map(|(key, _)| Say::Lists(key.clone())).collect()
            }
            PeerMessage::Write { .. }
            | PeerMessage::StandInWrite { .. }
            | PeerMessage::StandInRead { .. }
            | PeerMessage::MergeAck { .. }
            | PeerMessage::Scan { .. }
            | PeerMessage::ScanReply { .. }
            | PeerMessage::Read { .. }
            | PeerMessage::WriteAck { .. }
            | PeerMessage::WriteSuperseded { .. }
            | PeerMessage::ReadReply { .. } => Vec::new(),
            PeerMessage::Sync(message) => self.traced_sync_parts(message),
            // Messages about causal containers are not traced.
            PeerMessage::Causal(_) | PeerMessage::Retirement(_) => Vec::new(),
        }
    }

    /// Returns the parts of an anti-entropy message that concern traced keys.
    fn traced_sync_parts(&self, message: &SyncMessage) -> Vec<Say> {
        let transferred_versions = |entries: &[(Key, Version)]| -> Vec<Say> {
            let traced = entries.iter().filter(|(key, _)| self.keys.contains(key));
            traced.map(|(key, version)| Say::Hands(key.clone(), version.clone())).collect()
        };
        match message {
            SyncMessage::Nodes { .. } | SyncMessage::NodesDiffer { .. } | SyncMessage::ValuesAck { .. } => Vec::new(),
            SyncMessage::Leaves { pages, .. } => {
                let keys = pages.iter().flat_map(|page| &page.entries).map(|entry| &entry.key);
                keys.filter(|key| self.keys.contains(*key)).map(|key| Say::Lists(key.clone())).collect()
            }
            SyncMessage::LeavesReply { push, want, .. } => {
                let wants = want.iter().filter(|key| self.keys.contains(*key)).map(|key| Say::Wants(key.clone()));
                transferred_versions(push).into_iter().chain(wants).collect()
            }
            SyncMessage::Values { entries, .. }
            | SyncMessage::RatelessRequest { request: RatelessRequest::Repair { entries, .. }, .. }
            | SyncMessage::RatelessReply { reply: RatelessReply::Repaired { push: entries, .. }, .. } => {
                transferred_versions(entries)
            }
            SyncMessage::RatelessRequest { .. } | SyncMessage::RatelessReply { .. } => Vec::new(),
        }
    }

    // Hooks that the world and the clients call directly.

    /// Records a history event if its key is traced.
    pub(crate) fn history(&mut self, time: u64, event: &HistoryEvent) {
        if self.keys.contains(&Key(event.key.clone().into_bytes())) {
            self.note(time, What::History(event.clone()));
        }
    }

    /// Records the call for the most recently recorded operation, if its key is traced.
    pub(crate) fn call(&mut self, time: u64, call: u64, slot: u32, node: NodeId) {
        let last = self.notes.last().map(|note| &note.what);
        if let Some(What::History(event)) = last {
            let operation = event.index;
            self.followed.insert(MessageRef::Request(call));
            self.followed.insert(MessageRef::Response(call));
            self.note(time, What::Call { operation, call, slot, node });
        }
    }

    /// Records that a node accepted a traced client call as `request`.
    pub(crate) fn taken(&mut self, time: u64, node: NodeId, call: u64, request: RequestId) {
        if self.followed.contains(&MessageRef::Request(call)) {
            self.note(time, What::Taken { node, call, request });
        }
    }

    /// Records that the client received the response to a traced call.
    pub(crate) fn answered(&mut self, time: u64, call: u64) {
        if self.followed.contains(&MessageRef::Response(call)) {
            self.note(time, What::Answered(call));
        }
    }

    /// Records that a traced message leaves its sender.
    pub(crate) fn leaves(&mut self, time: u64, message_ref: MessageRef) {
        if self.followed.contains(&message_ref) {
            self.note(time, What::Leaves(message_ref));
        }
    }

    /// Records that a traced message was dropped, and why.
    pub(crate) fn dropped(&mut self, time: u64, frame: &Frame, reason: DropReason) {
        let message_ref = match frame {
            Frame::Hello | Frame::Probe => return,
            Frame::Message(number, _) => MessageRef::Message(*number),
            Frame::Request(call, _) => MessageRef::Request(*call),
            Frame::Response(call, _) => MessageRef::Response(*call),
        };
        if self.followed.contains(&message_ref) {
            self.note(time, What::Hindered(message_ref, reason));
        }
    }

    /// Records a disk sync up to the batch `durable`, if it covers a traced key.
    pub(crate) fn synced(&mut self, time: u64, node: NodeId, durable: Ticket) {
        let synced_batches: Vec<_> = self.unsynced.range((node, 0)..=(node, durable)).copied().collect();
        if !synced_batches.is_empty() {
            for batch in &synced_batches {
                self.unsynced.remove(batch);
            }
            self.note(time, What::Synced(node, durable));
        }
    }

    /// Records that a process was killed. `last` is its last batch, and `loss` counts the unsynced
    /// batches.
    pub(crate) fn killed(&mut self, time: u64, node: NodeId, last: Ticket, loss: CrashLoss) {
        self.unsynced.retain(|(owner, _)| *owner != node);
        self.note(time, What::Killed { node, kept: last - loss.lost });
    }
}
