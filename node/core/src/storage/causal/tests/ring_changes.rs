//! Tests of the causal store across ring changes, with and without a restart.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::common::types::{Key, NodeId, Value};
use crate::planted::Planted;
use crate::ring::Ring;
use crate::ring::topology::View;
use crate::storage::batch::WriteBatch;
use crate::storage::causal::*;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);
const CONFIG: CausalConfig = CausalConfig { merkle_depth: 4, log_max: 1_000, planted: Planted::NONE };

type Disk = BTreeMap<Vec<u8>, Vec<u8>>;

fn save(disk: &mut Disk, batch: WriteBatch) {
    disk.extend(batch.puts);
    for key in &batch.deletes {
        disk.remove(key);
    }
}

fn ring(members: &[NodeId]) -> Arc<Ring> {
    Arc::new(Ring::new(members, 4, 2))
}

fn content(disk: &Disk) -> CausalContent {
    let mut content = CausalContent::default();
    for (key, value) in disk {
        content.take(key, value).expect("the node's own entry decodes");
    }
    content
}

fn open(node: NodeId, disk: &mut Disk) -> CausalStore {
    let mut durable = WriteBatch::default();
    let store = CausalStore::load(node, node.0.into(), ring(&[A, B, C]), CONFIG, content(disk), &mut durable);
    save(disk, durable);
    store
}

/// Returns a key that these two nodes hold in the three-node ring.
fn key_of(holders: [NodeId; 2]) -> Key {
    let ring = ring(&[A, B, C]);
    let keys = (0..).map(|number| Key(format!("{number}").into_bytes()));
    keys.into_iter().find(|key| holders.iter().all(|node| ring.is_replica(*node, key))).expect("a matching key exists")
}

/// Removes C from the ring. Returns the running store and the store as reopened from its disk.
fn without_c(mut store: CausalStore, disk: &mut Disk) -> [CausalStore; 2] {
    let mut durable = WriteBatch::default();
    let members = Members { ever: [A, B, C].into(), keepers: BTreeSet::new(), view: View(1) };
    store.move_to(ring(&[A, B]), members.clone(), false, &mut durable);
    save(disk, durable);
    let node = store.actor().node;
    let content = content(disk);
    let spoken_for = content.spoken_for.clone();
    let again = CausalStore::load(node, 99, ring(&[A, B]), CONFIG, content, &mut WriteBatch::default());
    [store, again.in_changed_ring(members, spoken_for)]
}

#[test]
fn a_node_that_gains_a_key_claims_to_have_seen_nothing_of_it() {
    let of_others = key_of([B, C]);
    let mut disk = Disk::new();
    let mut a = open(A, &mut disk);
    let mut b = open(B, &mut Disk::new());
    let written =
        b.write(&of_others, Some(Value(b"v".to_vec())), &VersionVector::default(), &mut WriteBatch::default());
    let mut durable = WriteBatch::default();
    a.claim(b.actor(), 1, &mut durable);
    save(&mut disk, durable);
    for mut a in without_c(a, &mut disk) {
        assert!(a.owns(&of_others) && !a.speaks_for(&of_others));
        assert!(a.get(&of_others).is_empty(), "its clock has the dot, and it never had the value");
        let mut joined = written.container.clone();
        joined.join(&a.get(&of_others));
        assert_eq!(joined.values().len(), 1);
        assert_eq!(a.apply(written.clone(), &mut WriteBatch::default()), Some(true));
        assert_eq!(a.get(&of_others).values().len(), 1);
    }
}

#[test]
fn deletes_survive_a_ring_change() {
    let own = key_of([A, B]);
    let mut disk = Disk::new();
    let mut a = open(A, &mut disk);
    let mut durable = WriteBatch::default();
    let written = a.write(&own, Some(Value(b"v".to_vec())), &VersionVector::default(), &mut durable);
    a.write(&own, None, written.container.vector(), &mut durable);
    save(&mut disk, durable);
    assert_eq!((a.table_ref().len(), a.bare_len()), (0, 0), "a delete leaves only the clock");
    for mut a in without_c(a, &mut disk) {
        assert!(a.speaks_for(&own));
        a.apply(written.clone(), &mut WriteBatch::default());
        assert!(a.get(&own).values().is_empty(), "a node that missed the delete does not resurrect the value");
    }
}

#[test]
fn claims_wait_for_all_comparisons_and_then_cover_departed_nodes() {
    let own = key_of([A, C]);
    let of_others = key_of([B, C]);
    let mut disk = Disk::new();
    let a = open(A, &mut disk);
    let mut c = open(C, &mut Disk::new());
    c.write(&of_others, None, &VersionVector::default(), &mut WriteBatch::default());
    let written = c.write(&own, None, &VersionVector::default(), &mut WriteBatch::default());
    let b = ActorId { node: B, life: 2 };
    for mut a in without_c(a, &mut disk) {
        let durable = &mut WriteBatch::default();
        a.apply(written.clone(), durable);
        a.claim(b, 7, durable);
        a.strip_step(durable);
        assert!(!a.is_settled());
        assert_eq!((a.clock().base(b), a.clock().base(c.actor()), a.bare_len()), (0, 0, 1));
        a.record_comparison(b, 0, durable);
        a.claim(b, 7, durable);
        a.strip_step(durable);
        assert!(a.is_settled() && a.speaks_for(&of_others));
        assert_eq!((a.clock().base(b), a.clock().base(c.actor()), a.bare_len()), (7, 2, 0));
    }
}

#[test]
fn a_proxy_actor_is_retired_outside_its_own_view() {
    let [own, next] = [5, 6].map(|view| View(view << 48 | 7));
    let proxy = ActorId::proxy(A, own, 9);
    assert_eq!([own, next].map(|view| proxy.is_proxy_of_the_past(view)), [false, true]);
    assert!(!ActorId::of_store(A, 9).is_proxy_of_the_past(next));
}

#[test]
fn a_node_vouches_for_what_it_shares_and_its_clock_speaks_for() {
    let own = key_of([A, B]);
    let gained = key_of([B, C]);
    let mut disk = Disk::new();
    let mut a = open(A, &mut disk);
    let mut durable = WriteBatch::default();
    a.write(&own, None, &VersionVector::default(), &mut durable);
    save(&mut disk, durable);
    let covers = |a: &CausalStore, peer, key| {
        a.vouch(peer).vector_at(crate::ring::Token::of_key(key)).is_some_and(|vector| vector.get(a.actor()) == 1)
    };
    assert_eq!([B, C].map(|peer| covers(&a, peer, &own)), [true, false]);
    for a in without_c(a, &mut disk) {
        assert_eq!([&own, &gained].map(|key| covers(&a, B, key)), [true, false]);
    }
}

#[test]
fn vouched_clocks_propagate_and_are_dropped_with_their_range() {
    let own = key_of([A, B]);
    let durable = &mut WriteBatch::default();
    let mut a = open(A, &mut Disk::new());
    let mut b = open(B, &mut Disk::new());
    b.write(&own, None, &VersionVector::default(), durable);
    a.adopt(&b.vouch(A), durable);
    assert_eq!(a.vouch(B), b.vouch(A));
    assert_eq!(a.get(&own).vector().get(b.actor()), 1);
    let members = Members { ever: [A, B, C].into(), keepers: BTreeSet::new(), view: View(1) };
    for holders in [[B, C], [A, B]] {
        a.move_to(ring(&holders), members.clone(), false, durable);
    }
    assert!(a.get(&own).is_empty(), "the node has dropped the values that the clock covered");
}

#[test]
fn vouched_clocks_fit_in_a_frame_for_any_number_of_actors() {
    let mut a = open(A, &mut Disk::new());
    for life in 0..16_000 {
        a.clock.raise(ActorId { node: B, life: u64::MAX - life }, u64::MAX);
    }
    let vouched = a.vouch(B);
    let bytes = crate::common::codec::encode(&vouched).len();
    assert!((16_000 * 20..16_384 * 23).contains(&bytes), "{bytes} bytes");
}

#[test]
fn a_late_value_that_arrives_again_stays_deleted() {
    let key = key_of([A, C]);
    let mut disk = Disk::new();
    let durable = &mut WriteBatch::default();
    let mut c = open(C, &mut Disk::new());
    c.write(&key, Some(Value(b"late".to_vec())), &VersionVector::default(), durable);
    let (_, late) = c.containers_to_hand_over().next().expect("the evicted node has a value");

    let [mut a, _] = without_c(open(A, &mut disk), &mut disk);
    a.record_comparison(ActorId::of_store(B, 2), 0, durable);
    a.merge_late(&key, &late, durable);
    assert_eq!(a.get(&key).values().len(), 1);
    a.write(&key, None, a.get(&key).vector(), durable);

    let stored = durable.puts.iter().find(|(name, _)| name == b"mlate_dots").expect("the dot is stored");
    a.set_late_dots(postcard::from_bytes(&stored.1).expect("it decodes"));
    a.merge_late(&key, &late, durable);
    assert_eq!(a.get(&key).values(), []);
}

#[test]
fn a_discarded_late_value_does_not_delete_the_value_that_it_replaced() {
    let key = key_of([A, C]);
    let mut disk = Disk::new();
    let durable = &mut WriteBatch::default();
    let mut a = open(A, &mut disk);
    let mut c = open(C, &mut Disk::new());
    c.apply(a.write(&key, Some(Value(b"old".to_vec())), &VersionVector::default(), durable), durable);
    c.write(&key, Some(Value(b"new".to_vec())), c.get(&key).vector(), durable);
    c.note_contact();
    let (_, late) = c.containers_to_hand_over().next().expect("the evicted node has a value");

    let [mut a, _] = without_c(a, &mut disk);
    a.record_comparison(ActorId::of_store(B, 2), 0, durable);
    a.claim_non_replica_dots(&c.clock().bases(), durable);
    a.merge_late(&key, &late, durable);
    assert_eq!(a.get(&key).values().len(), 1);
}
