//! Scans, message by message: pages that have to fit into a frame, and replicas that are silent or not ready.

use super::*;
use crate::joinable::Register;
use crate::policy::Policy;

fn scan(level: Level) -> ClientRequest {
    ClientRequest::Scan { range: KeyRange::prefix(b""), limit: 1_000, level }
}

fn page_of(node: &mut Single) -> ScanAnswer {
    let asked = PeerMessage::Scan { operation: OperationId(9), range: KeyRange::prefix(b""), limit: 1_000 };
    match node.peer(A, asked).send.pop().map(|send| send.message) {
        Some(PeerMessage::ScanReply { answer, .. }) => answer,
        other => panic!("{other:?}"),
    }
}

#[test]
fn pages_of_large_values_end_by_their_bytes() {
    let large = Version { value: Some(Value(vec![7; 50_000])), ..version(1) };
    let stored: Vec<_> = (10..50).map(|number| (key(&format!("k{number}")), large.clone())).collect();
    let (mut node, fit) = (Single::new(config(), &stored), Register::PAGE_BYTES / 50_000);
    assert!(page_of(&mut node) == ScanAnswer::Page { entries: stored[..fit].to_vec(), more: true });
    let ClientResponse::Rows { rows, next } = node.ask(scan(Level::One)) else { panic!("no rows") };
    assert_eq!(
        (rows.len(), next),
        (fit + 1, Some(KeyBound::behind(&stored[fit].0))),
        "the row that fills it is the last"
    );
    assert_eq!(["scans_coordinated", "scan_pages_again", "replica_scans"].map(|name| node.counter(name)), [1, 1, 3]);
}

#[test]
fn a_node_that_has_not_caught_up_gives_no_page() {
    let mut node = Single::boot(config(), Vec::new());
    assert_eq!((page_of(&mut node), node.counter("replica_reads_refused")), (ScanAnswer::CatchingUp, 1));
}

#[test]
fn a_scan_asks_on_after_a_replica_that_is_not_ready_and_its_timeout_says_who_answered() {
    let mut node = Single::new(config(), &[]);
    let [Send { to, message: PeerMessage::Scan { operation, .. }, .. }] = node.client(scan(Level::Quorum)).send[..]
    else {
        panic!("one other replica is asked");
    };
    let output =
        node.peer(to, PeerMessage::ScanReply { operation, from: KeyBound(Vec::new()), answer: ScanAnswer::CatchingUp });
    assert_eq!(sends(&output), [if to == A { "n3 scan" } else { "n2 scan" }]);
    let [(_, ClientResponse::Failed(error))] = &node.pass_ms(1_000).reply[..] else { panic!("it does not end") };
    assert!(error.message.contains("1 of 3 nodes answered the scan") && !error.message.contains("open"), "{error:?}");
    assert_eq!(["speculative_reads", "requests_timed_out"].map(|name| node.counter(name)), [1, 1]);
}
