//! Message-level tests of scans: page size limits, and replicas that are silent or catching up.

use super::*;
use crate::coordination::LWW_PAGE_BYTES;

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
    let mut node = Single::new(config(), &stored);
    let fit = LWW_PAGE_BYTES / 50_000;
    assert!(page_of(&mut node) == ScanAnswer::Page { entries: stored[..fit].to_vec(), more: true });
    let ClientResponse::Rows { rows, next } = node.ask(scan(Level::One)) else { panic!("no rows") };
    assert_eq!(
        (rows.len(), next),
        (fit + 1, Some(KeyBound::behind(&stored[fit].0))),
        "the row that fills the page is the last"
    );
    assert_eq!(["scans_coordinated", "scan_pages_again", "replica_scans"].map(|name| node.counter(name)), [1, 1, 3]);
}

#[test]
fn a_node_that_has_not_caught_up_gives_no_page() {
    let mut node = Single::boot(config(), Vec::new());
    assert_eq!((page_of(&mut node), node.counter("replica_reads_refused")), (ScanAnswer::CatchingUp, 1));
}

#[test]
fn a_scan_skips_an_unready_replica_and_its_timeout_reports_progress() {
    let mut node = Single::new(config(), &[]);
    let [Send { to, message: PeerMessage::Scan { operation, .. }, .. }] = node.client(scan(Level::Quorum)).send[..]
    else {
        panic!("one other replica is asked");
    };
    let output =
        node.peer(to, PeerMessage::ScanReply { operation, from: KeyBound(Vec::new()), answer: ScanAnswer::CatchingUp });
    assert_eq!(sends(&output), [if to == A { "n3 scan" } else { "n2 scan" }]);
    let [(_, ClientResponse::Failed(error))] = &node.pass_ms(1_000).reply[..] else {
        panic!("the request did not time out")
    };
    assert!(error.message.contains("1 of 3 nodes answered the scan") && !error.message.contains("open"), "{error:?}");
    assert_eq!(["speculative_reads", "requests_timed_out"].map(|name| node.counter(name)), [1, 1]);
}

/// Answers a page request with these entries.
fn reply_with_page(node: &mut Single, asked: &Send, entries: &[(Key, Version)], more: bool) -> Output {
    let PeerMessage::Scan { operation, range, .. } = &asked.message else { panic!("{asked:?}") };
    let answer = ScanAnswer::Page { entries: entries.to_vec(), more };
    node.peer(asked.to, PeerMessage::ScanReply { operation: *operation, from: range.from.clone(), answer })
}

fn row(name: &str) -> (Key, Version) {
    (key(name), version(5))
}

fn failure(output: Output) -> String {
    match &output.reply[..] {
        [(_, ClientResponse::Failed(error))] => error.message.clone(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_own_copy_is_repaired_at_once_and_counts() {
    let mut node = Single::new(config(), &[]);
    let asked = node.client(scan(Level::Quorum)).send;
    assert_eq!(reply_with_page(&mut node, &asked[0], &[row("k")], false).reply.len(), 1);
    assert_eq!(node.counter("read_repairs_blocking"), 0);
    assert!(node.counter("read_repair_bytes") > 0);
}

#[test]
fn repairs_are_sent_again_until_enough_replicas_have_them() {
    for acknowledging in [&[A, B][..], &[A]] {
        let mut node = Single::new(config(), &[row("k")]);
        let asked = node.client(scan(Level::All)).send;
        reply_with_page(&mut node, &asked[0], &[], false);
        assert_eq!(sends(&reply_with_page(&mut node, &asked[1], &[], false)), ["n2 merge", "n3 merge"]);
        let again = node.pass_ms(200);
        assert_eq!(sends(&again), ["n2 merge", "n3 merge"]);
        let PeerMessage::Merge { operation, .. } = again.send[0].message else { panic!("no merge") };
        let mut answers = 0;
        for peer in acknowledging {
            answers += node.peer(*peer, PeerMessage::MergeAck { operation, foreign: Vec::new() }).reply.len();
        }
        assert_eq!(answers, acknowledging.len() - 1);
        if answers == 0 {
            assert!(failure(node.pass_ms(800)).contains("of 1 keys fewer than 3 replicas came to hold the newest"));
        }
    }
}

#[test]
fn a_page_out_of_its_range_or_out_of_order_is_no_answer() {
    let mut node = Single::new(config(), &[]);
    let asked = node.client(ClientRequest::Scan { range: KeyRange::prefix(b"k"), limit: 9, level: Level::All }).send;
    reply_with_page(&mut node, &asked[0], &[], false);
    for entries in [&[row("a")][..], &[row("z")], &[row("k1"), row("k1")]] {
        assert!(does_nothing(&reply_with_page(&mut node, &asked[1], entries, false)));
    }
    assert!(failure(node.pass_ms(1_000)).starts_with("2 of 3 nodes answered the scan"));
}

#[test]
fn a_silent_replica_is_not_taken_for_one_that_lacks_everything() {
    let mut node = Single::new(config(), &[row("k")]);
    let first = node.client(scan(Level::Quorum)).send[0].to;
    let further = node.pass_ms(200).send.into_iter().find(|send| send.to != first).expect("the other replica is asked");
    let output = reply_with_page(&mut node, &further, &[row("k")], false);
    assert_eq!((output.reply.len(), sends(&output), node.marks([CoverageProbe::ReadWidened])), (1, vec![], [1]));
}

#[test]
fn a_scan_returns_a_short_page_at_the_round_limit() {
    let mut node = Single::new(config(), &[]);
    let mut output = node.client(scan(Level::Quorum));
    for number in 100..163 {
        let asked = output.send.pop().expect("the next page is asked for");
        output = reply_with_page(&mut node, &asked, &[row(&format!("k{number}"))], true);
    }
    assert!(matches!(&output.reply[..], [(_, ClientResponse::Rows { rows, next: Some(_) })] if rows.len() == 63));
}

#[test]
fn more_than_256_members_are_not_scanned() {
    for (members, refused) in [(256, 0), (257, 1)] {
        let mut node = Single::boot(ClusterConfig { vnodes: 1, ..of_members(members, 3) }, Vec::new());
        node.client(scan(Level::One));
        assert_eq!(node.counter("requests_refused"), refused);
    }
}
