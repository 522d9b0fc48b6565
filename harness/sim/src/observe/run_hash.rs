//! The run hash: a running hash of every (time, sequence number, node, input, output) and every
//! history event, in order. Two runs that differ in any of these have different hashes.
//!
//! A message's content is hashed when it is sent, together with its number. On arrival, only the
//! number is hashed. The sentences of fault evidence and of log events are not hashed, so they can be
//! reworded.
//!
//! A *lane* is one of the prioritized streams of a connection. A *ticket* is the sequence number of
//! a batch of disk writes.

use hearsay_core::{
    ClientRequest, ClientResponse, Event, Input, Lane, Link, NodeId, PeerMessage, RequestId, WriteBatch,
};
use serde::Serialize;
use twox_hash::XxHash3_128;

use crate::disk::Ticket;
use crate::observe::event_log::{self, Events};
use crate::observe::trace::Trace;

/// The number of bytes to buffer before hashing. One large update is cheaper than many small ones.
const BUFFER_BYTES: usize = 8 << 10;

/// Optional observers of a run. They do not change the run or its hash.
#[derive(Debug, Default)]
pub struct Watch {
    /// A trace that records what happens to selected keys.
    pub tape: Option<Trace>,
    /// A log that receives every event.
    pub events: Option<Events>,
}

/// The state of the run hash. It also forwards everything that it hashes to the observers.
pub(crate) struct RunHash {
    hasher: XxHash3_128,
    buffer: Vec<u8>,
    trace: Option<Box<Trace>>,
    events: Option<Box<Events>>,
    /// The time and sequence number of the current event.
    at: (u64, u64),
}

impl std::fmt::Debug for RunHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RunHash").field("at", &self.at).finish_non_exhaustive()
    }
}

impl RunHash {
    pub(crate) fn new(watch: Watch) -> RunHash {
        let buffer = Vec::with_capacity(2 * BUFFER_BYTES);
        let trace = watch.tape.map(Box::new);
        let events = watch.events.map(Box::new);
        RunHash { hasher: XxHash3_128::new(), buffer, trace, events, at: (0, 0) }
    }

    /// Calls `note` with the trace, if there is one.
    #[inline]
    pub(crate) fn trace(&mut self, note: impl FnOnce(&mut Trace)) {
        if let Some(trace) = &mut self.trace {
            note(trace);
        }
    }

    /// Ends the previous event and starts a new one.
    #[inline]
    fn begin(&mut self, at: (u64, u64), node: Option<NodeId>) {
        self.at = at;
        if self.events.is_some() {
            self.begin_event(node);
        }
    }

    fn begin_event(&mut self, node: Option<NodeId>) {
        let Some(mut events) = self.events.take() else { return };
        if events.end(&self.buffer) {
            events.begin(self.at, node, self.buffer.len());
            self.events = Some(events);
        }
    }

    /// Adds a description to the current event, if there is an event log.
    #[inline]
    fn describe(&mut self, description: impl FnOnce() -> String) {
        if let Some(events) = &mut self.events {
            events.describe(description);
        }
    }

    /// Removes and returns the trace.
    pub(crate) fn take_trace(&mut self) -> Option<Trace> {
        self.trace.take().map(|trace| *trace)
    }

    /// Hashes an input that a node is about to handle. For a peer message, `number` is its number.
    pub(crate) fn input(&mut self, at: (u64, u64), node: NodeId, input: &Input, number: u64) {
        let (time, sequence) = at;
        self.begin((time, sequence), Some(node));
        if self.buffer.len() >= BUFFER_BYTES {
            self.flush();
        }
        self.trace(|trace| trace.input(time, node, input, number));
        self.describe(|| event_log::input(input, number));
        self.tag(1, &[time, sequence, u64::from(node.0)]);
        match input {
            Input::Peer { from, message: _ } => self.tag(2, &[u64::from(from.0), number]),
            Input::Client { request_id, request } => {
                self.tag(3, &[request_id.0]);
                self.request(request);
            }
            Input::Deadline => self.tag(4, &[]),
            Input::Link { peer, state: Link::Up } => self.tag(5, &[u64::from(peer.0)]),
            Input::Link { peer, state: Link::Down } => self.tag(6, &[u64::from(peer.0)]),
        }
    }

    fn flush(&mut self) {
        self.hasher.write(&self.buffer);
        self.buffer.clear();
        if let Some(events) = &mut self.events {
            events.moved_to(self.buffer.len());
        }
    }

    /// Hashes the boot of a node.
    pub(crate) fn boot(&mut self, at: (u64, u64), node: NodeId, incarnation: u64, entries: u64) {
        let (time, sequence) = at;
        self.begin((time, sequence), Some(node));
        self.trace(|trace| trace.boots(time, node, entries == 0));
        self.describe(|| format!("starts as incarnation {incarnation:x} with {entries} entries on its disk"));
        self.tag(7, &[time, sequence, u64::from(node.0), incarnation, entries]);
    }

    /// Hashes a write batch. `ticket` is the ticket that the disk will assign to it.
    pub(crate) fn durable(&mut self, batch: &WriteBatch, ticket: Ticket) {
        self.trace(|trace| trace.durable(batch, ticket));
        self.describe(|| event_log::durable(batch));
        self.tag(8, &[batch.puts.len() as u64, batch.deletes.len() as u64]);
        for bytes in batch.puts.iter().flat_map(|(key, value)| [key, value]).chain(&batch.deletes) {
            self.bytes(bytes);
        }
    }

    /// Hashes an outgoing message with its number, and returns its size on the wire in bytes.
    pub(crate) fn send(&mut self, to: NodeId, lane: Lane, number: u64, message: &PeerMessage) -> u32 {
        self.trace(|trace| trace.send(to, number, message));
        self.describe(|| event_log::send(to, lane, number, message));
        let lane = match lane {
            Lane::Control => 0,
            Lane::Data => 1,
            Lane::Bulk => 2,
        };
        self.tag(9, &[u64::from(to.0), lane, number]);
        self.encode(message)
    }

    /// Hashes a response and returns its size on the wire in bytes.
    pub(crate) fn reply(&mut self, request: u64, response: &ClientResponse) -> u32 {
        self.trace(|trace| trace.reply(RequestId(request), response));
        self.describe(|| event_log::reply(request, response));
        self.tag(10, &[request]);
        self.encode(response)
    }

    /// Hashes a log event of a node.
    pub(crate) fn event(&mut self, event: &Event) {
        self.trace(|trace| trace.event(event));
        self.describe(|| event_log::event(event));
        match event {
            Event::PeerUp(peer) => self.tag(11, &[u64::from(peer.0)]),
            Event::PeerDown(peer) => self.tag(12, &[u64::from(peer.0)]),
            Event::CatchingUp => self.tag(13, &[]),
            Event::CaughtUp => self.tag(14, &[]),
            Event::Ring(_) => self.tag(31, &[]),
            Event::Warning(_) => self.tag(15, &[]),
        }
    }

    /// Hashes a node's decision to close its link to `peer`.
    pub(crate) fn hang_up(&mut self, peer: NodeId) {
        self.tag(18, &[u64::from(peer.0)]);
    }

    /// Hashes a line of the history.
    pub(crate) fn line(&mut self, time: u64, line: &[u8]) {
        self.line_as(time, line, line);
    }

    /// Hashes the facts of a line of `faults.jsonl`.
    pub(crate) fn fault_line(&mut self, time: u64, line: &[u8], facts: &impl Serialize) {
        self.line_as(time, line, &serde_json::to_vec(facts).expect("the facts of a fault always serialize"));
    }

    /// Logs `line` as an event and adds `hashed` to the hash.
    fn line_as(&mut self, time: u64, line: &[u8], hashed: &[u8]) {
        self.begin((time, self.at.1), None);
        self.describe(|| String::from_utf8_lossy(line).into_owned());
        self.tag(16, &[]);
        self.bytes(hashed);
    }

    /// Hashes a request and returns its size on the wire in bytes.
    pub(crate) fn request(&mut self, request: &ClientRequest) -> u32 {
        self.encode(request)
    }

    /// Returns the final hash as 64 hexadecimal digits.
    pub(crate) fn finish(mut self) -> String {
        if let Some(events) = self.events.take() {
            events.finish(&self.buffer);
        }
        self.hasher.write(&self.buffer);
        // A fast 128-bit hash suffices because runs are not adversarial. BLAKE3 only extends it to
        // the 64 digits that reports use.
        blake3::hash(&self.hasher.finish_128().to_le_bytes()).to_hex().to_string()
    }

    fn encode<T: Serialize>(&mut self, value: &T) -> u32 {
        let before = self.buffer.len();
        hearsay_core::codec::append(value, &mut self.buffer);
        // A frame adds 5 bytes for its version and length.
        u32::try_from(self.buffer.len() - before + 5).expect("frames stay below their limit")
    }

    /// Appends a tag and fixed-width numbers. Hashing their zero bytes is cheaper than omitting
    /// them.
    #[inline]
    fn tag<const N: usize>(&mut self, tag: u8, numbers: &[u64; N]) {
        self.buffer.push(tag);
        self.buffer.extend_from_slice(numbers.map(u64::to_le_bytes).as_flattened());
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.tag(17, &[bytes.len() as u64]);
        self.buffer.extend_from_slice(bytes);
    }
}
