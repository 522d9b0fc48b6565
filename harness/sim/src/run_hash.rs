//! The rolling hash of a run: over every (time, sequence, node, input, output), in the order in which they happened, and
//! over every event of the history. Two runs that differ anywhere differ here.
//!
//! A message is hashed where it is sent, with the number it gets there; where it arrives, the number stands for it.

use hearsay_core::message::PeerMessage;
use hearsay_core::{ClientRequest, ClientResponse, Event, Input, Lane, Link, NodeId, RequestId, WriteBatch};
use serde::Serialize;
use twox_hash::XxHash3_128;

use super::disk::Ticket;
use super::events::{self as words, Events};
use super::hashed_wording::released_wording;
use super::trace::Trace;

/// Encodings gather up to this before they are hashed: many small updates cost more than one large.
const BUFFER_BYTES: usize = 8 << 10;

/// Who looks on while a run goes on. The run is the same with and without.
#[derive(Debug, Default)]
pub struct Watch {
    /// Notes what happens to a few keys.
    pub tape: Option<Trace>,
    /// Sends off every event.
    pub events: Option<Events>,
}

/// The hash while it rolls.
pub(super) struct RunHash {
    hasher: XxHash3_128,
    buffer: Vec<u8>,
    trace: Option<Box<Trace>>,
    events: Option<Box<Events>>,
    /// Time and sequence of the event under way.
    at: (u64, u64),
}

impl std::fmt::Debug for RunHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RunHash").field("at", &self.at).finish_non_exhaustive()
    }
}

impl RunHash {
    pub(super) fn new(watch: Watch) -> RunHash {
        let buffer = Vec::with_capacity(2 * BUFFER_BYTES);
        let (trace, events) = (watch.tape.map(Box::new), watch.events.map(Box::new));
        RunHash { hasher: XxHash3_128::new(), buffer, trace, events, at: (0, 0) }
    }

    /// Does something with the trace, if there is one.
    #[inline]
    pub(super) fn trace(&mut self, note: impl FnOnce(&mut Trace)) {
        if let Some(trace) = &mut self.trace {
            note(trace);
        }
    }

    /// An event begins, and the one before has ended.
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

    /// Says something about the event under way, if somebody listens.
    #[inline]
    fn say(&mut self, words: impl FnOnce() -> String) {
        if let Some(events) = &mut self.events {
            events.say(words);
        }
    }

    /// Takes the trace away.
    pub(super) fn take_trace(&mut self) -> Option<Trace> {
        self.trace.take().map(|trace| *trace)
    }

    /// A node is about to take an input. `number` is that of the message, where it is one.
    pub(super) fn input(&mut self, (time, sequence): (u64, u64), node: NodeId, input: &Input, number: u64) {
        self.begin((time, sequence), Some(node));
        if self.buffer.len() >= BUFFER_BYTES {
            self.flush();
        }
        self.trace(|trace| trace.input(time, node, input, number));
        self.say(|| words::input(input, number));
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

    /// A node boots.
    pub(super) fn boot(&mut self, (time, sequence): (u64, u64), node: NodeId, incarnation: u64, entries: u64) {
        self.begin((time, sequence), Some(node));
        self.trace(|trace| trace.boots(time, node, entries == 0));
        self.say(|| format!("starts as incarnation {incarnation:x} with {entries} entries on its disk"));
        self.tag(7, &[time, sequence, u64::from(node.0), incarnation, entries]);
    }

    /// Part of an output: a batch, and the ticket it gets.
    pub(super) fn durable(&mut self, batch: &WriteBatch, ticket: Ticket) {
        self.trace(|trace| trace.durable(batch, ticket));
        self.say(|| words::durable(batch));
        self.tag(8, &[batch.puts.len() as u64, batch.deletes.len() as u64]);
        for bytes in batch.puts.iter().flat_map(|(key, value)| [key, value]).chain(&batch.deletes) {
            self.bytes(bytes);
        }
    }

    /// Part of an output: a message with the number it gets. Its length on the wire, in bytes.
    pub(super) fn send(&mut self, to: NodeId, lane: Lane, number: u64, message: &PeerMessage) -> u32 {
        self.trace(|trace| trace.send(to, number, message));
        self.say(|| words::send(to, lane, number, message));
        let lane = match lane {
            Lane::Control => 0,
            Lane::Data => 1,
            Lane::Bulk => 2,
        };
        self.tag(9, &[u64::from(to.0), lane, number]);
        self.encode(message)
    }

    /// Part of an output. Its length on the wire, in bytes.
    pub(super) fn reply(&mut self, request: u64, response: &ClientResponse) -> u32 {
        self.trace(|trace| trace.reply(RequestId(request), response));
        self.say(|| words::reply(request, response));
        self.tag(10, &[request]);
        self.encode(response)
    }

    /// Part of an output.
    pub(super) fn event(&mut self, event: &Event) {
        self.trace(|trace| trace.event(event));
        self.say(|| words::event(event));
        match event {
            Event::PeerUp(peer) => self.tag(11, &[u64::from(peer.0)]),
            Event::PeerDown(peer) => self.tag(12, &[u64::from(peer.0)]),
            Event::CatchingUp => self.tag(13, &[]),
            Event::CaughtUp => self.tag(14, &[]),
            Event::Ring(sentence) => {
                self.tag(31, &[]);
                self.bytes(sentence.as_bytes());
            }
            Event::Warning(sentence) => {
                self.tag(15, &[]);
                self.bytes(sentence.as_bytes());
            }
        }
    }

    /// Part of an output.
    pub(super) fn hang_up(&mut self, peer: NodeId) {
        self.tag(18, &[u64::from(peer.0)]);
    }

    /// Hashes a line of the history.
    pub(super) fn line(&mut self, time: u64, line: &[u8]) {
        self.line_as(time, line, line);
    }

    /// Hashes a line of `faults.jsonl` in its released wording.
    pub(super) fn fault_line(&mut self, time: u64, line: &[u8]) {
        self.line_as(time, line, released_wording(&String::from_utf8_lossy(line)).as_bytes());
    }

    /// Logs `line` as an event and adds `hashed` to the hash.
    fn line_as(&mut self, time: u64, line: &[u8], hashed: &[u8]) {
        self.begin((time, self.at.1), None);
        self.say(|| String::from_utf8_lossy(line).into_owned());
        self.tag(16, &[]);
        self.bytes(hashed);
    }

    /// A request. Its length on the wire, in bytes.
    pub(super) fn request(&mut self, request: &ClientRequest) -> u32 {
        self.encode(request)
    }

    /// The hash of all that happened, as hexadecimal digits.
    pub(super) fn finish(mut self) -> String {
        if let Some(events) = self.events.take() {
            events.finish(&self.buffer);
        }
        self.hasher.write(&self.buffer);
        // Nobody forges a run, so 128 quick bits do; the 64 digits are what reports have room for.
        blake3::hash(&self.hasher.finish_128().to_le_bytes()).to_hex().to_string()
    }

    fn encode<T: Serialize>(&mut self, value: &T) -> u32 {
        let before = self.buffer.len();
        hearsay_core::codec::append(value, &mut self.buffer);
        // The frame's version byte and length come on top.
        u32::try_from(self.buffer.len() - before + 5).expect("frames stay below their limit")
    }

    /// Numbers go in whole: hashing their zeros costs less than leaving them out.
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
