//! Short labels for the messages, requests and responses in a trace.

use hearsay_checkers::{Event as HistoryEvent, EventType, Function, Operation, Outcome};
use hearsay_core::message::ReadAnswer;
use hearsay_core::{ClientResponse, Event as NodeEvent, Key, Value, Version};
use hearsay_engine::client::decode_value;
use hearsay_sim::{DropReason, Say};
use hearsay_support::durations::timestamp;

/// Formats a key, such as `k7`.
pub(super) fn key(key: &Key) -> String {
    String::from_utf8_lossy(&key.0).into_owned()
}

fn value(value: &Value) -> String {
    decode_value(value).map_or_else(|_| format!("\"{}\"", value.0.escape_ascii()), |number| number.to_string())
}

/// Formats a version of a key, such as `k7=311`.
pub(super) fn version(of: &Key, version: &Version) -> String {
    match &version.value {
        Some(stored) => format!("{}={}", key(of), value(stored)),
        None => format!("{} deleted", key(of)),
    }
}

/// Describes a client's request.
pub(super) fn invocation(event: &HistoryEvent) -> String {
    let value = event.value.map_or(String::new(), |value| format!("={value}"));
    format!("{} {}{value}", event.f.as_str(), event.key)
}

/// Describes the response to a request for the key `of`.
pub(super) fn response(of: &str, response: &ClientResponse) -> String {
    match response {
        ClientResponse::Written { .. } => "ok".to_owned(),
        ClientResponse::Read { value: Some(read), .. } => format!("{of}={}", value(read)),
        ClientResponse::Read { value: None, stamp: Some(_) } => format!("{of} is deleted"),
        ClientResponse::Read { value: None, stamp: None } => format!("{of} not found"),
        ClientResponse::Failed(error) => error.message.clone(),
        ClientResponse::Siblings { values, .. } if values.is_empty() => format!("{of} not found"),
        ClientResponse::Siblings { values, .. } => {
            format!("{of}={}", values.iter().map(value).collect::<Vec<_>>().join(" and "))
        }
        ClientResponse::Status(_)
        | ClientResponse::Entries { .. }
        | ClientResponse::Repaired { .. }
        | ClientResponse::Ring(_)
        | ClientResponse::Replicas(_)
        | ClientResponse::Published { .. }
        | ClientResponse::Deliveries { .. }
        | ClientResponse::Members { .. }
        | ClientResponse::Options { .. }
        | ClientResponse::OptionSet { .. }
        | ClientResponse::Overlay(_)
        | ClientResponse::Rows { .. }
        | ClientResponse::SiblingRows { .. } => "response".to_owned(),
    }
}

/// Describes a message between nodes about a key. `repair` marks writes caused by read repair.
pub(super) fn say(say: &Say, of: &str, repair: bool) -> String {
    match say {
        Say::Write(_, of, written) if repair => format!("repair: {}", version(of, written)),
        Say::Write(_, of, written) => match &written.value {
            Some(_) => format!("write {}", version(of, written)),
            None => format!("delete {}", key(of)),
        },
        Say::Ack(_) if repair => "ack: repair is durable".to_owned(),
        Say::Ack(_) => "ack: write is durable".to_owned(),
        Say::Read(_, of, false) => format!("read {}", key(of)),
        Say::Read(_, of, true) => format!("read digest of {}", key(of)),
        Say::Answer(_, ReadAnswer::Full(Some(read))) => version(&Key(of.as_bytes().to_vec()), read),
        Say::Answer(_, ReadAnswer::Full(None)) => format!("{of} not found"),
        Say::Answer(_, ReadAnswer::Digest(digest)) => format!("digest {:02x}{:02x}", digest[0], digest[1]),
        Say::Answer(_, ReadAnswer::CatchingUp) => "cannot answer, still catching up".to_owned(),
        Say::Lists(of) => format!("anti-entropy: compares the leaf that contains {}", key(of)),
        Say::Wants(of) => format!("anti-entropy: requests {}", key(of)),
        Say::Hands(of, version_) => format!("anti-entropy: {}", version(of, version_)),
    }
}

/// Describes why a message did not arrive.
pub(super) fn lost(why: Option<DropReason>) -> &'static str {
    match why {
        Some(DropReason::Blocked) => "blocked, never arrives",
        Some(DropReason::NobodyThere) => "the receiver is down, never arrives",
        Some(DropReason::NoLink) => "no connection, dropped",
        Some(DropReason::ConnectionLost) => "lost with its connection",
        Some(DropReason::Lost) => "lost",
        None => "never arrives",
    }
}

/// Describes a message's delay and its cause.
pub(super) fn late(why: Option<DropReason>, nanoseconds: u64) -> String {
    let why = match why {
        Some(DropReason::Blocked) => "blocked, ",
        Some(DropReason::NobodyThere) => "the receiver is down, ",
        Some(DropReason::NoLink | DropReason::ConnectionLost | DropReason::Lost) | None => "",
    };
    format!("{why}arrives {} later", length(nanoseconds))
}

/// Describes an event in a node's log.
pub(super) fn event(event: &NodeEvent) -> String {
    match event {
        NodeEvent::PeerUp(peer) => format!("marks {peer} as up"),
        NodeEvent::PeerDown(peer) => format!("marks {peer} as down"),
        NodeEvent::CatchingUp => "starts catching up".to_owned(),
        NodeEvent::CaughtUp => "has caught up".to_owned(),
        NodeEvent::Ring(sentence) => sentence.clone(),
        NodeEvent::Warning(sentence) => sentence.clone(),
    }
}

/// Describes an operation in one line.
pub(super) fn operation(operation: &Operation) -> String {
    let Operation { index, process, f, key, value, invoked, completed, outcome, node, .. } = operation;
    let value = match (f, value, outcome) {
        (Function::Write | Function::Add, Some(value), _) => format!("={value}"),
        (Function::Read, Some(value), Outcome::Ok) => format!(" -> {value}"),
        (Function::Read, None, Outcome::Ok) => " -> not found".to_owned(),
        _ => String::new(),
    };
    let node = node.as_ref().map_or(String::new(), |node| format!(" at {node}"));
    let ended = completed.map_or(String::new(), |time| format!(" to {}", seconds(time)));
    let error = operation.remark().map_or(String::new(), |error| format!(": {error}"));
    let kind = match outcome {
        Outcome::Ok => EventType::Ok,
        Outcome::Fail => EventType::Fail,
        Outcome::Info => EventType::Info,
    };
    format!(
        "{index}: {} {key}{value}, {process}{node}, {}{ended} s, {}{error}",
        f.as_str(),
        seconds(*invoked),
        kind.as_str()
    )
}

/// Formats nanoseconds as seconds with six decimals.
pub(super) fn seconds(nanoseconds: u64) -> String {
    timestamp(nanoseconds, 6)
}

/// Formats a duration with a suitable unit.
pub(super) fn length(nanoseconds: u64) -> String {
    match nanoseconds {
        0..1_000_000 => format!("{} us", nanoseconds / 1_000),
        1_000_000..1_000_000_000 => format!("{:.1} ms", nanoseconds as f64 / 1e6),
        _ => format!("{:.1} s", nanoseconds as f64 / 1e9),
    }
}
