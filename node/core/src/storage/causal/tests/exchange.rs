//! Exchanges between two nodes, page by page.

use crate::storage::causal::exchange::{ANSWER_TIMEOUT_MS, Reaction};
use crate::storage::causal::store::WriteRefused;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use crate::common::codec;
use crate::common::types::{Key, NodeId, Time, Value};
use crate::planted::Planted;
use crate::ring::Ring;
use crate::storage::batch::WriteBatch;
use crate::storage::causal::*;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
/// Key and value, in bytes.
const PAYLOAD: usize = 10 + 100;

struct Node {
    store: CausalStore,
    exchanges: Exchanges,
}

fn node(id: NodeId, planted: Planted) -> Node {
    let ring = Arc::new(Ring::new(&[A, B], 2, 2));
    let config = CausalConfig { merkle_depth: 4, log_max: 100_000, planted };
    let content = CausalContent::default();
    let incarnation = 0xdead_beef_0000_0000 | u64::from(id.0);
    let store = CausalStore::load(id, incarnation, ring, config, content, &mut WriteBatch::default());
    Node { store, exchanges: Exchanges::new(u64::from(id.0)) }
}

fn write(node: &mut Node, number: usize) {
    let key = Key(format!("{number:010}").into_bytes());
    let value = Value(vec![number as u8; PAYLOAD - 10]);
    node.store.write(&key, Some(value), &VersionVector::default(), &mut WriteBatch::default());
}

/// Delivers A's request to B and B's answer to A. Returns the answer and A's reaction.
fn turn(a: &mut Node, b: &mut Node, request: ExchangeMessage) -> (ExchangeMessage, Reaction) {
    let mut durable = WriteBatch::default();
    let reaction = b.exchanges.on_message(Time(0), A, request, &mut b.store, &mut durable).expect("a question");
    let answer = reaction.send.expect("an answer");
    let reaction = a.exchanges.on_message(Time(0), B, answer.clone(), &mut a.store, &mut durable).expect("awaited");
    (answer, reaction)
}

/// Returns two empty nodes that have done a full comparison.
fn compared(planted: Planted) -> (Node, Node) {
    let mut a = node(A, planted);
    let mut b = node(B, planted);
    let request = a.exchanges.start(Time(0), B, &a.store).expect("no exchange is running");
    let (answer, reaction) = turn(&mut a, &mut b, request);
    assert!(matches!(answer, ExchangeMessage::CompareFirst { .. }), "non-members: {answer:?}");
    let (_, reaction) = turn(&mut a, &mut b, reaction.send.expect("the first comparison needs vouched clocks"));
    assert_eq!(reaction.outcome, Some(ExchangeOutcome::Compare));
    a.exchanges.on_compared(B);
    (a, b)
}

/// Runs an exchange to its end. Returns the number of pages and of encoded bytes.
fn exchange(a: &mut Node, b: &mut Node) -> (usize, usize) {
    let mut pages = 0;
    let mut bytes = 0;
    let mut request = a.exchanges.start(Time(0), B, &a.store);
    while let Some(question) = request {
        bytes += codec::encode(&question).len();
        let (answer, reaction) = turn(a, b, question);
        bytes += codec::encode(&answer).len();
        pages += 1;
        assert!(reaction.send.is_some() || reaction.outcome == Some(ExchangeOutcome::Finished));
        request = reaction.send;
    }
    (pages, bytes)
}

fn pages_of_a_long_exchange(planted: Planted) -> Result<(), &'static str> {
    const COUNT: usize = 5_000;
    let (mut a, mut b) = compared(planted);
    for number in 0..COUNT {
        write(&mut b, number);
    }
    let (pages, _) = exchange(&mut a, &mut b);
    if a.store.table().state_digest() != b.store.table().state_digest() {
        return Err("the stores differ");
    }
    assert!(pages >= 3, "{pages}");
    assert_eq!(a.store.clock().base(b.store.actor()), COUNT as u64);
    // A's next request shows B that A has every dot, so B can empty its log.
    exchange(&mut a, &mut b);
    for node in [&mut a, &mut b] {
        for _ in 0..10 {
            node.store.prune_step(&mut WriteBatch::default());
        }
    }
    assert_eq!((a.store.log().len(), b.store.log().len()), (0, 0));
    Ok(())
}

#[test]
fn a_long_exchange_comes_in_pages_and_ends_with_equal_stores_and_empty_logs() {
    assert_eq!(pages_of_a_long_exchange(Planted::NONE), Ok(()));
}

#[cfg(feature = "planted-bugs")]
#[test]
fn a_claim_after_the_first_page_is_found() {
    let planted = Planted::of(PLANTED);
    let found = std::panic::catch_unwind(|| pages_of_a_long_exchange(planted));
    assert!(!matches!(found, Ok(Ok(()))));
}

#[test]
fn the_bytes_of_an_exchange_are_little_more_than_what_differs() {
    let (mut a, mut b) = compared(Planted::NONE);
    for number in 0..20_000 {
        write(&mut b, number);
    }
    exchange(&mut a, &mut b);
    for number in (0..20_000).step_by(20) {
        let key = Key(format!("{number:010}").into_bytes());
        let seen = b.store.get(&key).vector().clone();
        b.store.write(&key, Some(Value(vec![1; 100])), &seen, &mut WriteBatch::default());
    }
    let (_, bytes) = exchange(&mut a, &mut b);
    let differing = 1_000 * PAYLOAD;
    assert!(bytes * 10 <= differing * 13, "{bytes} bytes for {differing}");
    let (pages, bytes) = exchange(&mut a, &mut b);
    assert!(pages == 1 && bytes < 200, "nothing differs: {pages} pages, {bytes} bytes");
}

#[test]
fn an_exchange_cut_off_claims_nothing_and_a_late_page_is_not_taken() {
    let (mut a, mut b) = compared(Planted::NONE);
    for number in 0..5_000 {
        write(&mut b, number);
    }
    let request = a.exchanges.start(Time(0), B, &a.store).expect("no exchange is running");
    assert!(a.exchanges.start(Time(0), B, &a.store).is_none(), "one at a time");
    let (first, _) = turn(&mut a, &mut b, request);
    assert!(a.store.clock().base(b.store.actor()) < 5_000);
    a.exchanges.expire(Time(u64::MAX));
    assert!(!a.exchanges.is_running(B));
    let mut durable = WriteBatch::default();
    assert_eq!(a.exchanges.on_message(Time(0), B, first, &mut a.store, &mut durable), None);
    assert!(durable.is_empty());
    exchange(&mut a, &mut b);
    assert_eq!(a.store.clock().base(b.store.actor()), 5_000);
}

#[test]
fn a_comparison_with_a_store_that_was_lost_since_does_not_count() {
    let (mut a, mut b) = compared(Planted::NONE);
    write(&mut b, 1);
    // B loses its disk between the comparison and the answer that would confirm it.
    let ring = Arc::new(Ring::new(&[A, B], 2, 2));
    let config = CausalConfig { merkle_depth: 4, log_max: 100, planted: Planted::NONE };
    b.store = CausalStore::load(B, 99, ring, config, CausalContent::default(), &mut WriteBatch::default());
    let request = a.exchanges.start(Time(0), B, &a.store).expect("no exchange is running");
    let (answer, _) = turn(&mut a, &mut b, request);
    assert!(matches!(answer, ExchangeMessage::CompareFirst { .. }), "{answer:?}");
}

#[test]
fn update_with_impossible_dots_changes_nothing() {
    let (mut a, b) = compared(Planted::NONE);
    let update = |dot: Dot, vector: VersionVector, dots: Vec<Dot>| {
        let mut container = Container::default();
        container.write(&vector, dot, Some(Value(vec![1])));
        Update { key: Key(b"k".to_vec()), container, dots }
    };
    let none = VersionVector::default;
    let mine = a.store.actor();
    let theirs = b.store.actor();
    let non_member = ActorId { node: NodeId(9), life: 1 };
    let dot = |actor, counter| Dot { actor, counter };

    let mut empty_key = update(dot(theirs, 1), none(), vec![]);
    empty_key.key = Key(vec![]);
    let bad = [
        update(dot(non_member, 1), none(), vec![]),
        update(dot(theirs, 1), [(non_member, 4)].into_iter().collect(), vec![]),
        update(dot(theirs, 1), none(), vec![dot(theirs, 7)]),
        update(dot(theirs, 1), none(), vec![dot(mine, 1)]),
        empty_key,
    ];

    let count = bad.len() as u64;
    for update in bad {
        let mut durable = WriteBatch::default();
        assert_eq!(a.store.apply(update.clone(), &mut durable), None, "{update:?}");
        assert!(durable.is_empty());
    }
    assert_eq!(a.store.counters().updates_invalid, count);

    let good = update(dot(theirs, 1), none(), vec![]);
    assert_eq!(a.store.apply(good.clone(), &mut WriteBatch::default()), Some(true));
    assert_eq!(a.store.apply(good, &mut WriteBatch::default()), Some(false), "a second time");

    // An unknown dot of the store's own actor proves a rollback.
    assert_eq!(a.store.actor(), mine);
    assert_eq!(a.store.apply(update(dot(mine, 1), none(), vec![]), &mut WriteBatch::default()), Some(true));
    assert_ne!(a.store.actor(), mine);
}

#[test]
fn writes_are_refused_at_the_sibling_limit() {
    let mut a = node(A, Planted::NONE);
    let key = Key(b"k".to_vec());
    let none = VersionVector::default();
    for number in 0..SIBLINGS_MAX {
        let value = Some(Value(vec![number as u8]));
        assert_eq!(a.store.check_write(&key, &none, value.as_ref()), Ok(()));
        a.store.write(&key, value, &none, &mut WriteBatch::default());
    }
    assert_eq!(a.store.log().len(), SIBLINGS_MAX, "the other replica knows none of them");
    let value = Value(vec![0]);
    assert_eq!(a.store.check_write(&key, &none, Some(&value)), Err(WriteRefused::Siblings(SIBLINGS_MAX)));
    let seen = a.store.get(&key).vector().clone();
    assert_eq!(a.store.check_write(&key, &seen, Some(&value)), Ok(()));
    a.store.write(&key, Some(value), &seen, &mut WriteBatch::default());
    let large = Value(vec![0; Value::LENGTH_MAX]);
    assert_eq!(
        a.store.check_write(&key, &none, Some(&large)),
        Err(WriteRefused::Siblings(1)),
        "the combined values are too long"
    );
    assert_eq!(a.store.get(&key).values().len(), 1);
}

/// The planted bug that the paging test detects.
#[cfg(feature = "planted-bugs")]
pub(crate) const PLANTED: crate::planted::Bug = crate::planted::Bug::ExchangeClaimsFirstPage;

/// Starts an exchange and returns B's answer without delivering it.
fn pending_answer(a: &mut Node, b: &mut Node) -> ExchangeMessage {
    let request = a.exchanges.start(Time(0), B, &a.store).expect("no exchange is running");
    let reaction = b.exchanges.on_message(Time(0), A, request, &mut b.store, &mut WriteBatch::default());
    reaction.and_then(|reaction| reaction.send).expect("an answer")
}

fn deliver_answer(a: &mut Node, answer: &ExchangeMessage) -> Option<Reaction> {
    a.exchanges.on_message(Time(0), B, answer.clone(), &mut a.store, &mut WriteBatch::default())
}

#[test]
fn the_answer_to_an_abandoned_exchange_is_ignored() {
    let cancellations: [fn(&mut Exchanges); 3] = [
        |exchanges| exchanges.abandon(B),
        |exchanges| exchanges.expire(Time(0).plus_ms(ANSWER_TIMEOUT_MS)),
        Exchanges::on_ring,
    ];
    for (give_up, are_compared) in cancellations.into_iter().flat_map(|cancel| [(cancel, false), (cancel, true)]) {
        let (mut a, mut b) =
            if are_compared { compared(Planted::NONE) } else { (node(A, Planted::NONE), node(B, Planted::NONE)) };
        let late = pending_answer(&mut a, &mut b);
        assert!(a.exchanges.is_running(B));
        assert_eq!(a.exchanges.next_deadline(), Some(Time(0).plus_ms(ANSWER_TIMEOUT_MS)));
        give_up(&mut a.exchanges);
        assert_eq!(a.exchanges.next_deadline(), None);
        let awaited = pending_answer(&mut a, &mut b);
        assert!(deliver_answer(&mut a, &late).is_none() && deliver_answer(&mut a, &awaited).is_some());
    }
}

#[test]
fn pages_must_come_from_one_actor_and_make_progress() {
    let (mut a, mut b) = compared(Planted::NONE);
    for number in 0..5_000 {
        write(&mut b, number);
    }
    let first = pending_answer(&mut a, &mut b);
    let ExchangeMessage::Page { resume: first_end, .. } = first else { panic!("no page") };
    let request = deliver_answer(&mut a, &first).and_then(|reaction| reaction.send).expect("more pages remain");
    let reaction = b.exchanges.on_message(Time(0), A, request, &mut b.store, &mut WriteBatch::default());
    let second = reaction.and_then(|reaction| reaction.send).expect("an answer");
    for is_from_another_actor in [false, true] {
        let mut forged = second.clone();
        let ExchangeMessage::Page { actor, resume, .. } = &mut forged else { panic!("no page") };
        if is_from_another_actor {
            actor.life += 1
        } else {
            *resume = first_end
        }
        assert_eq!(deliver_answer(&mut a, &forged), None);
    }
    assert!(deliver_answer(&mut a, &second).is_some());
}

#[test]
fn a_page_ends_by_its_dots_or_by_its_bytes() {
    for (length, written, in_page) in [(1, 2_100, 2_048), (32_758, 10, 8)] {
        let (mut a, mut b) = compared(Planted::NONE);
        for number in 0..written {
            let key = Key(format!("{number:010}").into_bytes());
            let value = Some(Value(vec![7; length]));
            b.store.write(&key, value, &VersionVector::default(), &mut WriteBatch::default());
        }
        let page = pending_answer(&mut a, &mut b);
        assert!(matches!(&page, ExchangeMessage::Page { updates, resume: Some(_), .. } if updates.len() == in_page));
        let request = deliver_answer(&mut a, &page).and_then(|reaction| reaction.send).expect("more pages remain");
        turn(&mut a, &mut b, request);
        assert_eq!(b.store.counters().updates_sent, written);
        assert_eq!((a.store.counters().exchanges_compared, a.store.counters().exchanges_finished), (1, 1));
    }
}

/// The peer may have only some of the dots of another node.
#[test]
fn an_exchange_vouches_for_the_dots_of_all_actors_of_the_peer() {
    let (mut a, mut b) = compared(Planted::NONE);
    let view = crate::ring::topology::View::INITIAL;
    let actors = [ActorId::proxy(B, view, 1), ActorId::proxy(A, view, 1), ActorId::of_store(B, 1)];
    for actor in &actors {
        b.store.claim(*actor, 4, &mut WriteBatch::default());
    }
    exchange(&mut a, &mut b);
    assert_eq!(actors.map(|actor| a.store.clock().base(actor)), [4, 0, 4]);
}

#[test]
fn vouched_clocks_are_adopted_only_after_comparing_with_the_same_store() {
    for loses_its_disk in [false, true] {
        let (mut a, mut b) = compared(Planted::NONE);
        a.exchanges.to_ask_for_vouch.push(B);
        let request = a.exchanges.start(Time(0), B, &a.store).expect("no exchange is running");
        let request = turn(&mut a, &mut b, request).1.send.expect("a further question");
        write(&mut b, 1);
        let (answer, reaction) = turn(&mut a, &mut b, request);
        assert!(matches!(answer, ExchangeMessage::Vouch { .. }), "{answer:?}");
        assert_eq!(reaction.outcome, Some(ExchangeOutcome::Compare));
        a.exchanges.on_compared(B);
        assert_eq!(a.store.range_clocks, RangeClocks::default());
        if loses_its_disk {
            b.store.actor.life += 1;
        }
        let request = a.exchanges.start(Time(0), B, &a.store).expect("no exchange is running");
        turn(&mut a, &mut b, request);
        assert_eq!(a.store.range_clocks == RangeClocks::default(), loses_its_disk);
    }
}
