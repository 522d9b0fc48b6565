//! A log of every event of a run, used to find the first event at which two runs diverge.
//!
//! Each entry has a time, a node, a digest and optionally a description. Entries are sent in chunks
//! over a bounded channel to a receiver, which can write them to a file or compare them with
//! another run. If the receiver disconnects, the run continues without the log.

use std::fmt::Write;
use std::ops::Range;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use hearsay_core::message::{RatelessReply, RatelessRequest, ReadAnswer, ScanAnswer, SyncMessage};
use hearsay_core::{
    ClientRequest, ClientResponse, Event as NodeEvent, Input, Key, KeyRange, Lane, Link, NodeId, PeerMessage, Value,
    Version, WriteBatch, WriteOptions, stored_key, stored_version,
};

/// The number of events that are sent together.
const CHUNK: usize = 1_024;
/// The capacity of the channel, in chunks.
const CHANNEL_CAPACITY: usize = 4;
/// The approximate limit on the description of one event, in bytes.
const DESCRIPTION_BYTES_MAX: usize = 4_096;

/// One entry of the event log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedEvent {
    /// The virtual time in nanoseconds.
    pub time: u64,
    /// The event's number in scheduling order. A history or fault line has the number of the
    /// preceding event.
    pub sequence: u64,
    /// The node that handles the event, or `None` for a history or fault line.
    pub node: Option<NodeId>,
    /// A digest of the event's input and outputs.
    pub digest: u64,
    /// Descriptions of the input and outputs. Empty unless requested in [`Events::channel`].
    pub words: Vec<String>,
}

/// The sending side of an event log.
#[derive(Debug)]
pub struct Events {
    sender: SyncSender<Vec<LoggedEvent>>,
    /// The zero-based positions of the events to describe.
    described: Range<u64>,
    count: u64,
    chunk: Vec<LoggedEvent>,
    description_bytes: usize,
    /// The offset of the current event's bytes in the run hash's buffer.
    begin: usize,
}

impl Events {
    /// Creates an event log and its receiver. The events at the zero-based positions in `described`
    /// get descriptions.
    pub fn channel(described: Range<u64>) -> (Events, Receiver<Vec<LoggedEvent>>) {
        let (sender, receiver) = sync_channel(CHANNEL_CAPACITY);
        (Events { sender, described, count: 0, chunk: Vec::new(), description_bytes: 0, begin: 0 }, receiver)
    }

    /// Starts a new event, whose bytes start at offset `begin` of the run hash's buffer.
    pub(crate) fn begin(&mut self, at: (u64, u64), node: Option<NodeId>, begin: usize) {
        let (time, sequence) = at;
        self.chunk.push(LoggedEvent { time, sequence, node, digest: 0, words: Vec::new() });
        self.count += 1;
        self.description_bytes = 0;
        self.begin = begin;
    }

    /// Updates the offset of the current event after the buffer was flushed.
    pub(crate) fn moved_to(&mut self, begin: usize) {
        self.begin = begin;
    }

    /// Ends the current event. Returns false if the receiver has disconnected.
    pub(crate) fn end(&mut self, buffer: &[u8]) -> bool {
        let Some(last) = self.chunk.last_mut() else { return true };
        if self.begin > buffer.len() {
            return true;
        }
        let hash = blake3::hash(&buffer[self.begin..]);
        last.digest = u64::from_le_bytes(hash.as_bytes()[..8].try_into().expect("eight bytes"));
        self.begin = usize::MAX;
        self.chunk.len() < CHUNK || self.sender.send(std::mem::take(&mut self.chunk)).is_ok()
    }

    /// Sends the remaining events at the end of the run.
    pub(crate) fn finish(mut self, buffer: &[u8]) {
        if self.end(buffer) {
            // A disconnected receiver does not need them.
            let _ = self.sender.send(self.chunk);
        }
    }

    /// Adds a description to the current event, if descriptions were requested for it.
    pub(crate) fn describe(&mut self, description: impl FnOnce() -> String) {
        if self.count == 0
            || !self.described.contains(&(self.count - 1))
            || self.description_bytes > DESCRIPTION_BYTES_MAX
        {
            return;
        }
        if let Some(last) = self.chunk.last_mut() {
            let mut description = description();
            if let Some((at, _)) = description.char_indices().nth(DESCRIPTION_BYTES_MAX) {
                description.truncate(at);
                description.push_str(" ...");
            }
            self.description_bytes += description.len();
            last.words.push(description);
        }
    }
}

/// Describes a node's input. The functions below describe outputs and their parts.
pub(crate) fn input(input: &Input, number: u64) -> String {
    match input {
        Input::Peer { from, message: peer_message } => {
            format!("receives message {number} from {from}: {}", describe_message(peer_message))
        }
        Input::Client { request_id, request: client_request } => {
            format!("receives request {}: {}", request_id.0, describe_request(client_request))
        }
        Input::Deadline => "handles a timer".to_owned(),
        Input::Link { peer, state: Link::Up } => format!("learns that its link to {peer} is up"),
        Input::Link { peer, state: Link::Down } => format!("learns that its link to {peer} is down"),
    }
}

/// Describes an outgoing peer message.
pub(crate) fn send(to: NodeId, lane: Lane, number: u64, peer_message: &PeerMessage) -> String {
    let lane = format!("{lane:?}").to_lowercase();
    format!("sends message {number} to {to} on the {lane} lane: {}", describe_message(peer_message))
}

/// Describes a batch of writes to the disk.
pub(crate) fn durable(batch: &WriteBatch) -> String {
    let puts = batch.puts.iter().map(|(key, value)| match stored_version(key, value) {
        Some((key, stored)) => format_version(&key, &stored),
        None => format!("\"{}\"", key.escape_ascii()),
    });
    let deletes = batch.deletes.iter().map(|key| match stored_key(key) {
        Some(key) => format!("a deletion of {}", format_key(&key)),
        None => format!("a deletion of \"{}\"", key.escape_ascii()),
    });
    format!("stores {}", puts.chain(deletes).collect::<Vec<_>>().join(", "))
}

/// Describes the response to a client request.
pub(crate) fn reply(request: u64, response: &ClientResponse) -> String {
    let summary = match response {
        ClientResponse::Written { stamp } => format!("written, stamp {}", stamp.0),
        ClientResponse::Read { value: read, stamp } => {
            let read = read.as_ref().map_or("nothing".to_owned(), format_value);
            format!("{read}, stamp {}", stamp.map_or("none".to_owned(), |stamp| stamp.0.to_string()))
        }
        ClientResponse::Failed(error) => format!("failed: {}", error.message),
        ClientResponse::Siblings { values, .. } => {
            format!("{} siblings {}", values.len(), values.iter().map(format_value).collect::<Vec<_>>().join(", "))
        }
        ClientResponse::Status(status) => format!("status: {status:?}"),
        ClientResponse::Entries { entries, more } => format!("{} entries, more: {more}", entries.len()),
        ClientResponse::Repaired { done, left_out } => format!("repaired {done:?}, skipped {left_out:?}"),
        ClientResponse::Ring(report) => format!("{report:?}"),
        ClientResponse::Rows { rows, next } => describe_page(rows.len(), next.is_some()),
        ClientResponse::SiblingRows { rows, next } => describe_page(rows.len(), next.is_some()),
        ClientResponse::Published { id } => format!("published as message {} from {}", id.sequence, id.origin),
        ClientResponse::Deliveries { deliveries, missed, .. } => {
            format!("{} deliveries, {missed} missed", deliveries.len())
        }
        ClientResponse::Members { members, more } => format!("{} members, more: {more}", members.len()),
        ClientResponse::Options { options, more } => format!("{} options, more: {more}", options.len()),
        ClientResponse::OptionSet { version } => format!("changed, version {version}"),
        ClientResponse::Overlay(report) => format!("{} neighbors", report.active.len()),
        ClientResponse::Replicas(nodes) => format!("replicas {nodes:?}"),
    };
    format!("answers request {request}: {summary}")
}

/// Describes a log event of a node.
pub(crate) fn event(event: &NodeEvent) -> String {
    match event {
        NodeEvent::PeerUp(peer) => format!("marks {peer} as up"),
        NodeEvent::PeerDown(peer) => format!("marks {peer} as down"),
        NodeEvent::CatchingUp => "is catching up".to_owned(),
        NodeEvent::CaughtUp => "has caught up".to_owned(),
        NodeEvent::Ring(line) => format!("reports: {line}"),
        NodeEvent::Warning(line) => format!("warns: {line}"),
    }
}

fn format_range(keys: &KeyRange) -> String {
    let to = keys.to.as_ref().map_or("the end".to_owned(), |to| to.0.escape_ascii().to_string());
    format!("from {} to {to}", keys.from.0.escape_ascii())
}

fn describe_page(rows: usize, more: bool) -> String {
    format!("{rows} rows, {}", if more { "more follow" } else { "last page" })
}

fn format_key(key: &Key) -> String {
    key.0.escape_ascii().to_string()
}

fn format_value(value: &Value) -> String {
    value.0.escape_ascii().to_string()
}

fn format_version(key: &Key, version: &Version) -> String {
    let stored = version.value.as_ref().map_or("deleted".to_owned(), format_value);
    format!("{}={stored} (stamp {})", format_key(key), version.stamp.0)
}

fn format_versions(entries: &[(Key, Version)]) -> String {
    entries.iter().map(|(key, stored)| format_version(key, stored)).collect::<Vec<_>>().join(", ")
}

fn describe_request(request: &ClientRequest) -> String {
    match request {
        ClientRequest::Put { key, value: written, level } => {
            format!("put {}={} at {level}", format_key(key), format_value(written))
        }
        ClientRequest::Get { key, level } => format!("get {} at {level}", format_key(key)),
        ClientRequest::Delete { key, level } => format!("delete {} at {level}", format_key(key)),
        ClientRequest::Status | ClientRequest::QuickStatus => "status".to_owned(),
        ClientRequest::Repair => "repair".to_owned(),
        ClientRequest::LocalScan { after, limit } => {
            format!("scan after {}, at most {limit}", after.as_ref().map_or("the start".to_owned(), format_key))
        }
        ClientRequest::PutWith { key, value: written, options } => {
            let written = written.as_ref().map_or("deleted".to_owned(), format_value);
            format!("put {}={written} with {options:?}", format_key(key))
        }
        ClientRequest::GetWith { key, options } => format!("get {} with {options:?}", format_key(key)),
        ClientRequest::Scan { range: keys, limit, level } => {
            format!("scan {}, at most {limit} at {level}", format_range(keys))
        }
        ClientRequest::Publish { payload } => format!("publish {}", format_value(payload)),
        ClientRequest::Deliveries { after, limit } => format!("deliveries after {after}, at most {limit}"),
        ClientRequest::Members { after, limit } => format!("members after {after:?}, at most {limit}"),
        ClientRequest::Options { after, limit } => format!("options after {after:?}, at most {limit}"),
        ClientRequest::SetOption { name, value } => format!("set option {name} to {value}"),
        ClientRequest::Overlay => "overlay".to_owned(),
        ClientRequest::Locate { key } => format!("locate {}", format_key(key)),
        ClientRequest::Ring => "ring".to_owned(),
        ClientRequest::Leave => "leave".to_owned(),
        ClientRequest::Remove { node } => format!("remove {node}"),
        ClientRequest::Write { key, value: written, options: WriteOptions { level, .. }, context } => {
            let written = written.as_ref().map_or("nothing".to_owned(), format_value);
            format!("write {}={written} at {level}, context {}", format_key(key), format_hexadecimal(context))
        }
    }
}

fn describe_message(peer_message: &PeerMessage) -> String {
    match peer_message {
        PeerMessage::Heartbeat => "heartbeat".to_owned(),
        PeerMessage::Write { operation, key, version: written } => {
            format!("write {} for operation {:x}", format_version(key, written), operation.0)
        }
        PeerMessage::WriteAck { operation } => format!("acknowledgment of operation {:x}", operation.0),
        PeerMessage::Read { operation, key, digest_only } => {
            let prefix = if *digest_only { "the digest of " } else { "" };
            format!("read {prefix}{} for operation {:x}", format_key(key), operation.0)
        }
        PeerMessage::ReadReply { operation, answer } => {
            let answer = match answer {
                ReadAnswer::Full(None) => "nothing".to_owned(),
                ReadAnswer::Full(Some(Version { stamp, value: stored })) => {
                    let stored = stored.as_ref().map_or("deleted".to_owned(), format_value);
                    format!("{stored} (stamp {})", stamp.0)
                }
                ReadAnswer::Digest(digest) => format_hexadecimal(digest),
                ReadAnswer::CatchingUp => "catching up".to_owned(),
            };
            format!("answer to operation {:x}: {answer}", operation.0)
        }
        PeerMessage::Dissemination(message) => format!("dissemination: {message:?}"),
        PeerMessage::Metadata(message) => format!("metadata: {message:?}"),
        PeerMessage::InView { view, message: inner } => format!("{} (in view {:x})", describe_message(inner), view.0),
        PeerMessage::Answer { message, .. } => describe_message(message),
        PeerMessage::WriteSuperseded { operation, newer } => {
            format!("operation {:x} is superseded (stamp {})", operation.0, newer.stamp.0)
        }
        PeerMessage::Expiry(message) => format!("expiry: {message:?}"),
        PeerMessage::Swim(message) => format!("swim: {message:?}"),
        PeerMessage::Recovery(message) => format!("recovery: {message:?}"),
        PeerMessage::Retirement(report) => format!("retirement: {report:?}"),
        PeerMessage::Ring(message) => format!("ring: {message:?}"),
        PeerMessage::Sync(message) => describe_sync_message(message),
        PeerMessage::Causal(message) => format!("{message:?}"),
        PeerMessage::StandInWrite { operation, owner, key, version: written } => {
            format!("write {} as fallback for {owner}, for operation {:x}", format_version(key, written), operation.0)
        }
        PeerMessage::StandInRead { operation, owner, key, digest_only } => {
            let prefix = if *digest_only { "the digest of " } else { "" };
            format!("read {prefix}{} as fallback for {owner}, for operation {:x}", format_key(key), operation.0)
        }
        PeerMessage::Merge { operation, entries } => format!("merge {:x}: {}", operation.0, format_versions(entries)),
        PeerMessage::MergeAck { operation, foreign } => {
            format!("merged {:x}, except {foreign:?}", operation.0)
        }
        PeerMessage::Scan { operation, range: keys, limit } => {
            format!("scan {}, at most {limit} for operation {:x}", format_range(keys), operation.0)
        }
        PeerMessage::ScanReply { operation, from, answer } => {
            let answer = match answer {
                ScanAnswer::Page { entries, more } => format!("{}, more: {more}", format_versions(entries)),
                ScanAnswer::CatchingUp => "catching up".to_owned(),
            };
            format!("page from {} for operation {:x}: {answer}", from.0.escape_ascii(), operation.0)
        }
    }
}

fn describe_sync_message(message: &SyncMessage) -> String {
    match message {
        SyncMessage::Nodes { question, nodes } => format!("sync {question:x}: hashes of {} tree nodes", nodes.len()),
        SyncMessage::NodesDiffer { question, differ } => format!("sync {question:x}: {differ:?} differ"),
        SyncMessage::Leaves { question, pages } => {
            let keys: Vec<String> =
                pages.iter().flat_map(|page| &page.entries).map(|entry| format_key(&entry.key)).collect();
            format!("sync {question:x}: {} leaves with {}", pages.len(), keys.join(" "))
        }
        SyncMessage::LeavesReply { question, push, want, resume } => {
            let want: Vec<String> = want.iter().map(format_key).collect();
            let cut = if resume.is_some() { ", truncated" } else { "" };
            format!("sync {question:x}: sends {}; requests {}{cut}", format_versions(push), want.join(" "))
        }
        SyncMessage::Values { question, entries } => format!("sync {question:x}: sends {}", format_versions(entries)),
        SyncMessage::ValuesAck { question } => format!("sync {question:x}: acknowledged"),
        SyncMessage::RatelessRequest {
            question, request: RatelessRequest::Repair { entries, buckets, .. }, ..
        } => {
            format!("sync {question:x}: sends {}; {} buckets differ", format_versions(entries), buckets.len())
        }
        SyncMessage::RatelessRequest { question, .. } => format!("sync {question:x}: requests coded symbols"),
        SyncMessage::RatelessReply { question, reply: RatelessReply::Repaired { push, answered, .. }, .. } => {
            format!("sync {question:x}: sends {} for {answered} buckets", format_versions(push))
        }
        SyncMessage::RatelessReply { question, .. } => format!("sync {question:x}: coded symbols"),
    }
}

fn format_hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").expect("writing to a String cannot fail");
        text
    })
}
