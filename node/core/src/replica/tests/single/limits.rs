//! Tests of requests and messages at and just beyond every limit.

use super::*;
use crate::api::peer::dissemination::{DisseminationMessage, Message, MessageId, Payload};
use crate::config::dissemination::DisseminationConfig;
use crate::storage::causal::{ActorId, Container, Dot, Update, VersionVector};
use crate::storage::disk_format;

const ID: OperationId = OperationId(9);

fn bytes(length: usize) -> Value {
    Value(vec![7; length])
}

fn gossiping() -> Single {
    Single::new(ClusterConfig { dissemination: Some(DisseminationConfig::default()), ..config() }, &[])
}

/// Returns whether the request is refused, and asserts that a refusal is counted and has no effect.
fn is_refused(node: &mut Single, request: ClientRequest) -> bool {
    let before = node.counter("requests_refused");
    let output = node.client(request);
    let refused =
        matches!(&output.reply[..], [(_, ClientResponse::Failed(error))] if error.kind == ClientErrorKind::Refused);
    assert_eq!(node.counter("requests_refused") - before, u64::from(refused));
    assert!(!refused || (output.send.is_empty() && output.durable.is_empty()));
    refused
}

/// Returns whether the message is counted as invalid, and asserts that it then has no effect.
fn is_invalid(node: &mut Single, from: NodeId, message: PeerMessage) -> bool {
    let before = node.counter("messages_invalid");
    let output = node.peer(from, message);
    let invalid = node.counter("messages_invalid") == before + 1;
    assert!(!invalid || (output.reply.is_empty() && output.durable.is_empty()));
    invalid
}

#[test]
fn a_request_is_taken_at_its_limit_and_refused_beyond() {
    let level = Level::One;
    for beyond in [0, 1] {
        let long = KeyBound(bytes(KeyBound::LENGTH_MAX + beyond).0);
        let limit = 1 - beyond as u32;
        let all = KeyRange::prefix(b"");
        let requests = [
            ClientRequest::Get { key: Key(bytes(Key::LENGTH_MAX + beyond).0), level },
            ClientRequest::Get { key: key("k"), level: Level::Count(3 + beyond as u8) },
            ClientRequest::Put { key: key("k"), value: bytes(Value::LENGTH_MAX + beyond), level },
            ClientRequest::Write { key: key("k"), value: None, options: level.into(), context: bytes(beyond).0 },
            ClientRequest::Scan { range: KeyRange { from: long.clone(), to: None }, limit: 1, level },
            ClientRequest::Scan { range: KeyRange { to: Some(long), ..all.clone() }, limit: 1, level },
            ClientRequest::Scan { range: all, limit, level },
            ClientRequest::LocalScan { after: None, limit },
            ClientRequest::Deliveries { after: 0, limit },
            ClientRequest::Publish { payload: bytes(Payload::LENGTH_MAX + beyond) },
            ClientRequest::SetOption { name: "schema.t".into(), value: "x".repeat(1_024 + beyond) },
        ];
        for (index, request) in requests.into_iter().enumerate() {
            assert_eq!(is_refused(&mut gossiping(), request), beyond == 1, "request {index}");
        }
    }
}

#[test]
fn a_value_that_no_client_could_have_written_is_taken_from_no_peer() {
    for beyond in [0, 1] {
        let mut node = Single::new(config(), &[]);
        let version = Version { value: Some(bytes(Value::LENGTH_MAX + beyond)), ..version(1) };
        let read = operation(&node.get(Level::All));
        let messages = [
            PeerMessage::ReadReply { operation: read, answer: ReadAnswer::Full(Some(version.clone())) },
            PeerMessage::Write { operation: ID, key: key("a"), version: version.clone() },
            PeerMessage::StandInWrite { operation: ID, owner: B, key: key("b"), version: version.clone() },
            PeerMessage::Merge { operation: ID, entries: vec![(key("c"), version)] },
        ];
        for (index, message) in messages.into_iter().enumerate() {
            assert_eq!(is_invalid(&mut node, A, message), beyond == 1, "message {index}");
        }
    }
}

#[test]
fn a_fallback_rejects_invalid_containers() {
    // Each row is (author, value length, counter of the attached dot, whether it is invalid).
    for (author, length, counter, expected) in [
        (A, 1, 1, false),
        (NodeId(9), 1, 1, true),
        (A, Value::LENGTH_MAX + 1, 1, true),
        (A, 1, 0, true),
        (A, 1, 2, true),
    ] {
        let mut node = Single::new(ClusterConfig { conflict: Conflict::Dcc, ..config() }, &[]);
        let actor = ActorId::of_store(author, 5);
        let mut container = Container::default();
        container.write(&VersionVector::default(), Dot { actor, counter: 1 }, Some(bytes(length)));
        let update = Update { key: key("k"), container, dots: vec![Dot { actor, counter }] };
        let message = PeerMessage::Causal(CausalMessage::StandInWrite { operation: ID, owner: B, update });
        assert_eq!(is_invalid(&mut node, A, message), expected, "{author}, {length} bytes, dot {counter}");
    }
}

#[test]
fn unexpected_messages_are_counted() {
    let mut node = gossiping();
    let gossip = |sequence, payload: &[u8]| {
        let message =
            Message { id: MessageId { origin: A, incarnation: 1, sequence }, payload: Payload(payload.into()) };
        PeerMessage::Dissemination(DisseminationMessage::Gossip { round: 1, message })
    };
    let in_place_of =
        |owner, name| PeerMessage::StandInRead { operation: ID, owner, key: key(name), digest_only: false };
    let messages = [
        gossip(0, &[]),
        gossip(1, &[1, 0xff]),
        in_place_of(NodeId(1), "k"),
        in_place_of(NodeId(9), "k"),
        in_place_of(B, ""),
        PeerMessage::Scan { operation: ID, range: KeyRange::prefix(b""), limit: 0 },
        PeerMessage::Causal(CausalMessage::WriteAck { operation: ID }),
    ];
    for message in messages {
        assert!(is_invalid(&mut node, A, message.clone()), "{message:?}");
    }
    let mut without_gossip = Single::new(config(), &[]);
    assert!(is_invalid(&mut without_gossip, A, gossip(0, &[0])));
    without_gossip.input(Input::Link { peer: NodeId(1), state: Link::Up });
    assert_eq!(without_gossip.counter("messages_invalid"), 2);
}

#[test]
fn the_inbox_holds_four_mebibytes_and_gives_a_quarter_of_one_at_a_time() {
    let mut node = gossiping();
    for _ in 0..256 + 3 {
        node.client(ClientRequest::Publish { payload: bytes(Payload::LENGTH_MAX) });
    }
    let ClientResponse::Deliveries { deliveries, next, missed, .. } =
        node.ask(ClientRequest::Deliveries { after: 0, limit: 100 })
    else {
        panic!("no deliveries");
    };
    assert_eq!((missed, deliveries.len(), next), (3, 16, 19));
}

#[test]
fn members_and_options_come_in_pages_that_say_whether_there_are_more() {
    let mut node = gossiping();
    for name in ["schema.1", "schema.2", "schema.3"] {
        node.client(ClientRequest::SetOption { name: name.into(), value: "x".into() });
    }
    for (after, limit, expected) in
        [(None, 2, (2, true)), (None, 3, (3, false)), (Some(1), 1, (1, true)), (Some(2), 2, (1, false))]
    {
        let members = node.ask(ClientRequest::Members { after: after.map(NodeId), limit });
        assert!(
            matches!(&members, ClientResponse::Members { members, more } if (members.len(), *more) == expected),
            "{members:?}"
        );
        let options = node.ask(ClientRequest::Options { after: after.map(|n| format!("schema.{n}")), limit });
        assert!(
            matches!(&options, ClientResponse::Options { options, more } if (options.len(), *more) == expected),
            "{options:?}"
        );
    }
}

#[test]
fn a_forwarded_write_asks_for_one_replica_at_least_and_for_all_at_most() {
    for (needed, primaries, is_possible) in [(0, 0, false), (1, 0, true), (3, 3, true), (4, 0, false), (1, 4, false)] {
        let mut node = Single::new(ClusterConfig { conflict: Conflict::Dcc, ..config() }, &[]);
        let value = Some(bytes(1));
        let forward = CausalMessage::Forward {
            operation: ID,
            key: key("k"),
            value,
            seen: None,
            needed: Level::Count(needed),
            primaries,
        };
        assert_eq!(is_invalid(&mut node, A, PeerMessage::Causal(forward)), !is_possible, "{needed}, {primaries}");
    }
}

#[test]
fn recovery_accepts_the_longest_key_and_rejects_malformed_entries() {
    let opens = |key: Vec<u8>, value: Vec<u8>| {
        crate::storage::recovery::decode(RecoveredState { entries: vec![(key, value)] }, Conflict::Lww).is_ok()
    };
    let content = crate::storage::hints::content::HintContent::Version(version(1));
    let held = crate::storage::hints::queue::StoredHint {
        content,
        born: WallTime(1),
        ttl_ms: 1,
        kind: crate::storage::hints::queue::HintKind::Hint,
    };
    for beyond in [0, 1] {
        let long = Key(bytes(Key::LENGTH_MAX + beyond).0);
        assert_eq!(opens(disk_format::data_key(&long), disk_format::data_value(&version(1))), beyond == 0);
        assert_eq!(
            opens(crate::storage::hints::codec::hint_key(A, &long), crate::storage::hints::codec::hint_value(&held)),
            beyond == 0
        );
        let tombstone = disk_format::data_value(&Version { value: None, ..version(1) });
        assert_eq!(opens(disk_format::data_key(&key("k")), [tombstone, bytes(beyond).0].concat()), beyond == 0);
    }
}

#[test]
fn a_frame_may_be_as_long_as_its_limit_and_only_a_heartbeat_may_be_lost() {
    for beyond in [0, 1] {
        let frame = vec![0; codec::FRAME_LENGTH_MAX + beyond];
        assert_eq!(matches!(codec::decode::<PeerMessage>(&frame), Err(codec::CodecError::TooLong(_))), beyond == 1);
    }
    assert!(PeerMessage::Heartbeat.may_be_lost() && !PeerMessage::WriteAck { operation: ID }.may_be_lost());
}
