//! Tests of a single causal store: its limits, its disk writes, and the rejection of invalid input.

use crate::storage::causal::context::ContextError;
use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;
use alloc::{format, vec};

use crate::common::types::{Key, NodeId, Value};
use crate::planted::Planted;
use crate::ring::Ring;
use crate::ring::topology::View;
use crate::storage::batch::WriteBatch;
use crate::storage::causal::*;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);
const OF_B: ActorId = ActorId { node: B, life: 2 };

fn ring(members: &[NodeId]) -> Arc<Ring> {
    Arc::new(Ring::new(members, 4, 2))
}

/// Returns the store of n1, which shares every key with n2.
fn store(log_max: usize) -> CausalStore {
    let config = CausalConfig { merkle_depth: 4, log_max, planted: Planted::NONE };
    CausalStore::load(A, 1, ring(&[A, B]), config, CausalContent::default(), &mut WriteBatch::default())
}

fn key(number: usize) -> Key {
    Key(format!("{number}").into_bytes())
}

fn put(store: &mut CausalStore, number: usize, durable: &mut WriteBatch) -> Update {
    store.write(&key(number), Some(Value(vec![7])), &VersionVector::default(), durable)
}

/// Adds n3 to the ring. `keepers` may hold hints from the earlier view.
fn with_c(store: &mut CausalStore, keepers: &[NodeId]) -> WriteBatch {
    let members = Members { ever: [A, B, C].into(), keepers: BTreeSet::from_iter(keepers.to_vec()), view: View(1) };
    let mut durable = WriteBatch::default();
    store.move_to(ring(&[A, B, C]), members, false, &mut durable);
    durable
}

#[test]
fn the_log_keeps_its_bound_on_the_disk_too() {
    let mut store = store(2);
    for (number, dropped) in [0, 0, 1, 1].into_iter().enumerate() {
        let mut durable = WriteBatch::default();
        put(&mut store, number, &mut durable);
        assert_eq!(durable.deletes.len(), dropped);
    }
    assert_eq!((store.log().len(), store.log().is_empty(), store.counters().dots_dropped), (2, false, 2));
}

#[test]
fn pruning_gets_past_more_dots_than_one_step_looks_at() {
    let mut store = store(9_999);
    let durable = &mut WriteBatch::default();
    for number in 0..1_030 {
        put(&mut store, number, durable);
    }
    let mut known = NodeClock::default();
    known.add(Dot { actor: store.actor(), counter: 1_030 });
    store.watermarks.hear(OF_B, &known);
    assert_eq!(store.watermarks.actor(B), Some(OF_B));
    for _ in 0..2 {
        store.prune_step(durable);
    }
    assert_eq!((store.log().len(), store.counters().dots_pruned), (1_029, 1));
}

#[test]
fn no_op_changes_are_not_written() {
    let mut store = store(9);
    let mut durable = WriteBatch::default();
    store.write(&key(1), None, &VersionVector::default(), &mut durable);
    assert_eq!((durable.deletes.len(), store.counters().containers_removed), (0, 0), "there was nothing to delete");
    let written = put(&mut store, 1, &mut durable);
    store.claim(OF_B, 3, &mut durable);

    let mut again = WriteBatch::default();
    store.claim(OF_B, 3, &mut again);
    assert_eq!(again, WriteBatch::default());
    store.write(&key(1), None, &VersionVector::default(), &mut again);
    let data = crate::storage::disk_format::data_key(&key(1));
    assert!(again.puts.iter().all(|(key, _)| *key != data), "a delete that has not seen the value");
    store.write(&key(1), None, written.container.vector(), &mut again);
    assert_eq!((&again.deletes[..], store.counters().containers_removed), (&[data][..], 1));
    put(&mut store, 2, &mut again);
    assert_eq!(again.deletes.len(), 1, "it stays beside a put of another key");
    put(&mut store, 1, &mut again);
    assert_eq!(again.deletes.len(), 0, "and would undo one of its own key");
}

#[test]
fn comparison_with_a_new_actor_replaces_the_old_one() {
    let mut store = store(9);
    for (life, forgotten) in [(2, 0), (2, 0), (3, 1)] {
        let mut durable = WriteBatch::default();
        store.record_comparison(ActorId { node: B, life }, 0, &mut durable);
        assert_eq!(durable.deletes.len(), forgotten);
    }
}

#[test]
fn ring_change_drops_the_dots_of_lost_keys_and_the_watermarks() {
    let mut store = store(999);
    let durable = &mut WriteBatch::default();
    for number in 0..50 {
        put(&mut store, number, durable);
    }
    // These deletes have seen dots that this node lacks, so they leave containers without values.
    let unseen = VersionVector::from_iter([(OF_B, 5)]);
    for number in 50..100 {
        store.write(&key(number), None, &unseen, durable);
    }
    store.watermarks.hear(OF_B, &store.clock().clone());
    let moved = with_c(&mut store, &[]);
    let held = |numbers: core::ops::Range<usize>| numbers.filter(|number| store.owns(&key(*number))).count();
    assert_eq!((store.log().len(), store.bare_len()), (held(0..100), held(50..100)));
    for key in (0..100).map(key) {
        assert_eq!(moved.deletes.contains(&crate::storage::disk_format::data_key(&key)), !store.owns(&key));
    }
    assert!(!store.watermarks.knows(B, Dot { actor: store.actor(), counter: 1 }));
    assert!(store.speaks_for_all(), "the node has gained no range");
}

#[test]
fn a_clock_speaks_for_gained_ranges_only_while_it_has_no_dot() {
    for has_dot in [false, true] {
        let mut store = store(9);
        let durable = &mut WriteBatch::default();
        if has_dot {
            put(&mut store, 1, durable);
        }
        with_c(&mut store, &[]);
        let members = Members { ever: [A, B, C].into(), keepers: BTreeSet::new(), view: View(2) };
        store.move_to(ring(&[A, B]), members, false, durable);
        assert_eq!(store.speaks_for_all(), !has_dot);
    }
}

#[test]
fn comparisons_count_only_after_the_last_hint_holder_reports() {
    let mut store = store(9);
    let durable = &mut WriteBatch::default();
    with_c(&mut store, &[B, C]);
    let compare_all = |store: &mut CausalStore| {
        for node in [B, C] {
            store.record_comparison(ActorId { node, life: 2 }, 0, &mut Default::default());
        }
        store.is_settled()
    };
    for keeper in [B, C] {
        assert!(!compare_all(&mut store));
        store.on_nothing_kept(keeper, durable);
        assert_eq!(store.keepers().is_empty(), keeper == C);
    }
    assert!(!store.is_settled() && compare_all(&mut store));
    let mut again = WriteBatch::default();
    store.on_nothing_kept(C, &mut again);
    assert_eq!(again, WriteBatch::default(), "a repeated report changes nothing");

    let view = |number: u64| View(number << 48 | 1);
    let actors = [OF_B, ActorId::proxy(B, view(0), 1), ActorId::proxy(B, view(7), 1), ActorId::of_store(NodeId(9), 1)];
    store.claim_non_replica_dots(&actors.map(|actor| (actor, 4)).into_iter().collect(), durable);
    assert_eq!(actors.map(|actor| store.clock().base(actor)), [0, 0, 4, 4], "the first two may make further dots");
}

#[test]
fn counter_zero_is_not_a_valid_dot() {
    let mut store = store(9);
    let durable = &mut WriteBatch::default();
    let zero_dot = Dot { actor: store.actor(), counter: 0 };
    let update = Update { dots: vec![zero_dot], ..put(&mut store, 1, durable) };
    assert_eq!(store.apply(update, durable), None);
    let mut clock = NodeClock::default();
    clock.raise(OF_B, 0);
    assert!(!clock.add(zero_dot) && clock == NodeClock::default());
}

#[test]
fn a_clock_from_outside_is_brought_to_normal_form() {
    let read = |base: u64, words: &[(u64, u64)]| -> NodeClock {
        postcard::from_bytes(&postcard::to_vec(&vec![(OF_B, (base, words))]).expect("bytes")).expect("a clock")
    };
    assert_eq!(read(0, &[(3, 0), (u64::MAX / 64, 1)]), NodeClock::default());
    let clock = read(2, &[(100, 1)]);
    assert!(clock.contains(Dot { actor: OF_B, counter: 6_401 }));
    assert_eq!(clock.bases(), VersionVector::from_iter([(OF_B, 2)]));
}

#[test]
fn a_container_from_outside_has_each_dot_once() {
    let value = (Dot { actor: OF_B, counter: 1 }, Value(vec![7]));
    for times in [1, 2] {
        let bytes = postcard::to_vec(&(vec![value.clone(); times], VersionVector::default())).expect("bytes");
        assert_eq!(postcard::from_bytes::<Container>(&bytes).is_ok(), times == 1);
    }
}

/// Senders use the size estimate to keep messages within the frame limit.
#[test]
fn the_size_of_a_container_is_no_less_than_its_bytes_on_the_wire() {
    let mut container = Container::default();
    assert!(
        crate::storage::joinable::Joinable::is_absent(&container)
            && crate::storage::table::Record::is_absent(&container)
    );
    for life in 0..20 {
        let dot = Dot { actor: ActorId::of_store(NodeId(60_000), u64::MAX - life), counter: u64::MAX - 1 };
        container.write(&VersionVector::default(), dot, Some(Value(vec![7; 3])));
    }
    let wire = postcard::to_vec(&container).expect("bytes").len();
    assert!((wire..2 * wire).contains(&crate::storage::joinable::Joinable::size(&container)));
    assert_eq!(container.vector().len(), 20);
}

#[test]
fn store_actor_is_never_a_proxy() {
    let [own, next] = [View(u64::MAX), View(1 << 48)];
    let actors: Vec<ActorId> = vec![ActorId::of_store(A, 9), ActorId::of_store(A, u64::MAX), ActorId::proxy(A, own, 9)];
    for (actor, is_proxy) in actors.into_iter().zip([false, false, true]) {
        assert_eq!([actor.predates_epochs(), actor.is_proxy_of_the_past(next)], [is_proxy; 2]);
        assert!(!actor.is_proxy_of_the_past(own));
    }
    assert_eq!(ActorId::of_store(A, 9).life, 9);
}

#[test]
fn a_context_is_too_long_only_beyond_its_limit() {
    for beyond in [0, 1] {
        let read = CausalContext::decode(&vec![1; CausalContext::LENGTH_MAX + beyond], &key(1));
        assert_eq!(matches!(read, Err(ContextError::TooLong(_))), beyond == 1);
    }
}
