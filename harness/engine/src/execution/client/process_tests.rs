//! Tests the requests that a client sends and the events that it records for each kind of result.

use hearsay_checkers::ProcessId;
use hearsay_core::{ClientError, ClientErrorKind, Level, Row, SiblingRow, WallTime};

use super::super::values::encode_value;
use super::*;

const SETTINGS: ClientSettings = ClientSettings {
    kind: DataKind::Register,
    causal: false,
    value_bytes: 0,
    read_level: Level::Quorum,
    write_level: Level::All,
    read_primaries: None,
    write_primaries: None,
    overdue_skip_ms: 100,
};

#[test]
fn requests_carry_the_required_primaries() {
    let settings = ClientSettings { read_primaries: Some(Level::Two), write_primaries: Some(Level::One), ..SETTINGS };
    let key = || "k7".to_owned();
    let actions = [Action::Read { key: key() }, Action::Write { key: key(), value: 3 }, Action::Delete { key: key() }];
    let operations = actions.into_iter().map(|action| operation(0, action)).collect();
    let mut client = ClientProcess::new(2, 5, settings, operations);
    let mut requests = Vec::new();
    while let Next::Start(call) = client.next(0) {
        requests.push(match call.request {
            ClientRequest::GetWith { options, .. } => (options.level, options.primaries, false),
            ClientRequest::PutWith { options, value, .. } => (options.level, options.primaries, value.is_some()),
            other => panic!("{other:?}"),
        });
        client.complete(Err(CallError::NotSent("it is only asked".to_owned())));
    }
    let read = (Level::Quorum, Some(Level::Two));
    let write = (Level::All, Some(Level::One));
    assert_eq!(requests, [(read.0, read.1, false), (write.0, write.1, true), (write.0, write.1, false)]);
}

#[test]
fn only_a_successful_scan_gives_a_write_its_context() {
    for (limit, outcome) in [(1, EventType::Ok), (2, EventType::Fail)] {
        let scan = operation(0, Action::Scan { key: "k".to_owned(), limit });
        let write = operation(1, Action::Write { key: "k7".to_owned(), value: 3 });
        let mut client = ClientProcess::new(2, 5, SETTINGS, VecDeque::from([scan, write]));
        client.next(0);
        let rows = vec![SiblingRow { key: Key(b"k7".to_vec()), values: vec![encode_value(8)], context: vec![5] }];
        let next = Some(KeyRange::prefix(b"k8").from);
        assert_eq!(client.complete(Ok(ClientResponse::SiblingRows { rows, next })).kind, outcome);

        let Next::Start(call) = client.next(1_000_000) else { panic!("the write is due") };
        assert_eq!(matches!(call.request, ClientRequest::Write { .. }), outcome == EventType::Ok, "{:?}", call.request);
    }
}

#[test]
fn a_write_carries_the_context_of_the_clients_last_read_of_the_key() {
    let read = operation(0, Action::Read { key: "k7".to_owned() });
    let write = operation(1, Action::Write { key: "k7".to_owned(), value: 3 });
    let again = PlannedOperation { at_ms: 2, ..write.clone() };
    let mut client = ClientProcess::new(2, 5, SETTINGS, VecDeque::from([read, write, again]));
    let started = |next: Next| match next {
        Next::Start(call) => call.request,
        other => panic!("{other:?}"),
    };
    started(client.next(0));
    let values = vec![encode_value(8), encode_value(9)];
    let event = client.complete(Ok(ClientResponse::Siblings { values, context: vec![5] }));
    assert_eq!((event.value, event.error.as_deref()), (Some(9), Some("2 siblings: [8, 9]")));
    let request = started(client.next(1_000_000));
    assert!(matches!(&request, ClientRequest::Write { context, .. } if *context == [5]), "{request:?}");
    client.complete(Ok(ClientResponse::Written { stamp: WallTime(0) }));
    let request = started(client.next(2_000_000));
    assert!(matches!(request, ClientRequest::Put { .. }), "a context is used once: {request:?}");
}

#[test]
fn a_set_is_read_added_to_and_removed_from_with_its_elements_recorded() {
    let settings = ClientSettings { kind: DataKind::Set, causal: true, ..SETTINGS };
    let key = || "k7".to_owned();
    let actions = [
        Action::Remove { key: key() },
        Action::Update { key: key(), value: 9 },
        Action::Read { key: key() },
        Action::Remove { key: key() },
    ];
    let operations = actions.into_iter().map(|action| operation(0, action)).collect();
    let mut client = ClientProcess::new(2, 5, settings, operations);
    let siblings = |texts: &[&str]| {
        let values = texts.iter().map(|text| Value(text.as_bytes().to_vec())).collect();
        Ok(ClientResponse::Siblings { values, context: vec![5] })
    };

    let first = start(&mut client, 0);
    assert_eq!(first.invocation.f, Function::Read, "nothing was seen that could be removed");
    assert_eq!(client.complete(siblings(&["3,5", "4"])).items, Some(Items::Numbers(vec![3, 4, 5])));

    let add = start(&mut client, 0);
    assert_eq!((add.invocation.f, add.invocation.value), (Function::Add, Some(9)));
    assert!(matches!(&add.request, ClientRequest::Write { value: Some(value), .. } if value.0 == b"3,4,5,9"));
    let added = client.complete(Ok(ClientResponse::Written { stamp: WallTime(0) }));
    assert_eq!((added.kind, added.value, added.items), (EventType::Ok, Some(9), None));

    start(&mut client, 0);
    client.complete(siblings(&["9"]));
    let remove = start(&mut client, 0);
    assert_eq!(
        (remove.invocation.f, remove.invocation.items.clone()),
        (Function::Remove, Some(Items::Numbers(vec![9])))
    );
    assert!(matches!(&remove.request, ClientRequest::Write { value: None, context, .. } if *context == [5]));
    let removed = client.complete(Ok(ClientResponse::Written { stamp: WallTime(0) }));
    assert_eq!((removed.kind, removed.items), (EventType::Ok, Some(Items::Numbers(vec![9]))));
}

#[test]
fn a_scan_is_recorded_with_its_rows_and_a_page_that_was_cut_fails() {
    let scan = Action::Scan { key: "g1/".to_owned(), limit: 3 };
    let mut client = client([operation(0, scan.clone()), operation(0, scan)]);
    let row = |key: &str, value: &str| Row {
        key: Key(key.as_bytes().to_vec()),
        value: Value(value.as_bytes().to_vec()),
        stamp: WallTime(1),
    };
    let call = start(&mut client, 0);
    assert_eq!((call.invocation.value, call.invocation.key.as_str()), (Some(3), "g1/"));
    let rows = vec![row("g1/k1", "7"), row("g1/k2", "x")];
    let event = client.complete(Ok(ClientResponse::Rows { rows: rows.clone(), next: None }));
    let expected = vec![("g1/k1".to_owned(), 7), ("g1/k2".to_owned(), FOREIGN_VALUE)];
    assert_eq!((event.kind, event.items), (EventType::Ok, Some(Items::Rows(expected))));
    assert!(event.error.is_some_and(|error| error.contains("no client wrote")));
    start(&mut client, 0);
    let next = Some(hearsay_core::KeyBound(b"g1/k3".to_vec()));
    let event = client.complete(Ok(ClientResponse::Rows { rows, next }));
    assert_eq!((event.kind, event.items), (EventType::Fail, None));
}

#[test]
fn a_value_that_is_too_short_is_corrupt() {
    let settings = ClientSettings { value_bytes: 10, ..SETTINGS };
    let mut client = ClientProcess::new(2, 5, settings, VecDeque::from([write(0, 311), read(0), read(0)]));
    let call = start(&mut client, 0);
    assert!(matches!(call.request, ClientRequest::Put { value, .. } if value.0 == b"311|311|31"));
    client.complete(Ok(ClientResponse::Written { stamp: WallTime(0) }));
    for (stored, expected) in [("311|311|31", 311), ("311|311|3", FOREIGN_VALUE)] {
        start(&mut client, 0);
        let value = Some(Value(stored.as_bytes().to_vec()));
        assert_eq!(client.complete(Ok(ClientResponse::Read { value, stamp: None })).value, Some(expected));
    }
}

fn operation(at_ms: u64, action: Action) -> PlannedOperation {
    PlannedOperation { at_ms, client: 2, node: NodeId(3), action }
}
fn write(at_ms: u64, value: u64) -> PlannedOperation {
    operation(at_ms, Action::Write { key: "k7".to_owned(), value })
}
fn read(at_ms: u64) -> PlannedOperation {
    operation(at_ms, Action::Read { key: "k7".to_owned() })
}
fn client(operations: impl IntoIterator<Item = PlannedOperation>) -> ClientProcess {
    ClientProcess::new(2, 10, SETTINGS, operations.into_iter().collect())
}
fn start(client: &mut ClientProcess, now: u64) -> Call {
    match client.next(now) {
        Next::Start(call) => call,
        other => panic!("expected a start, got {other:?}"),
    }
}
fn failed(kind: ClientErrorKind) -> Result<ClientResponse, CallError> {
    Ok(ClientResponse::Failed(ClientError { kind, message: "why".to_owned() }))
}

#[test]
fn waits_until_due_then_invokes_with_the_level_of_its_kind() {
    let mut client = client([write(5, 311), read(6), operation(7, Action::Delete { key: "k7".to_owned() })]);
    assert_eq!(client.next(4_999_999), Next::Wait { until: 5_000_000 });
    let call = start(&mut client, 5_000_000);
    assert_eq!(call.node, NodeId(3));
    let key = || Key(b"k7".to_vec());
    assert_eq!(call.request, ClientRequest::Put { key: key(), value: value_311(), level: Level::All });
    assert_eq!((call.invocation.kind, call.invocation.f), (EventType::Invoke, Function::Write));
    assert_eq!((call.invocation.value, call.invocation.process), (Some(311), ProcessId(2)));
    assert_eq!(call.invocation.node.as_deref(), Some("n3"));
    let event = client.complete(Ok(ClientResponse::Written { stamp: WallTime(1) }));
    assert_eq!((event.kind, event.value), (EventType::Ok, Some(311)));

    let call = start(&mut client, 6_000_000);
    assert_eq!(call.request, ClientRequest::Get { key: key(), level: Level::Quorum });
    let event = client.complete(Ok(ClientResponse::Read { value: Some(value_311()), stamp: None }));
    assert_eq!((event.kind, event.value, event.process), (EventType::Ok, Some(311), ProcessId(2)));

    let call = start(&mut client, 7_000_000);
    assert_eq!(call.request, ClientRequest::Delete { key: key(), level: Level::All });
    client.complete(Ok(ClientResponse::Written { stamp: WallTime(2) }));
    assert_eq!(client.next(8_000_000), Next::Done);
}

fn value_311() -> hearsay_core::Value {
    hearsay_core::Value(b"311".to_vec())
}

#[test]
fn definite_errors_fail_and_other_errors_are_indeterminate() {
    use EventType::{Fail, Info};
    let cases = [
        (failed(ClientErrorKind::Refused), Fail),
        (failed(ClientErrorKind::Unavailable), Fail),
        (failed(ClientErrorKind::Overloaded), Fail),
        (failed(ClientErrorKind::Timeout), Info),
        (Err(CallError::NotSent("why".to_owned())), Fail),
        (Err(CallError::Unknown("why".to_owned())), Info),
        (Ok(ClientResponse::Read { value: None, stamp: None }), Info),
    ];
    for (result, kind) in cases {
        let mut client = client([write(0, 1), write(0, 2)]);
        start(&mut client, 0);
        let event = client.complete(result.clone());
        assert_eq!(event.kind, kind, "{result:?}");
        assert_eq!(event.value, Some(1), "a write keeps its value");
        assert!(event.error.is_some(), "{result:?} has no reason");
        assert_eq!(event.process, ProcessId(2), "the completion belongs to the process that invoked");
        let next = start(&mut client, 0).invocation.process;
        assert_eq!(next, ProcessId(if kind == Info { 12 } else { 2 }), "{result:?}");
    }
}

#[test]
fn corrupt_bytes_are_recorded_as_an_unwritten_value() {
    let mut client = client([read(0)]);
    start(&mut client, 0);
    let value = Some(hearsay_core::Value(b"garbage".to_vec()));
    let event = client.complete(Ok(ClientResponse::Read { value, stamp: None }));
    assert_eq!((event.kind, event.value), (EventType::Ok, Some(FOREIGN_VALUE)));
    assert!(event.error.unwrap().contains("garbage"));
}

#[test]
fn overdue_operations_are_skipped_and_counted() {
    let mut client = client([write(0, 1), write(10, 2), write(100, 3), write(900, 4)]);
    // The first two operations are 111 ms and 101 ms overdue, over the limit. The third is 11 ms
    // overdue.
    let call = start(&mut client, 111_000_000);
    assert_eq!(call.invocation.value, Some(3));
    assert_eq!((client.skipped(), client.remaining()), (2, 1));
}

#[test]
#[should_panic(expected = "while one is open")]
fn a_client_is_sequential() {
    let mut client = client([write(0, 1), write(0, 2)]);
    start(&mut client, 0);
    client.next(0);
}
