//! Tests topologies against the plain rings of their members.

use alloc::collections::BTreeSet;
use alloc::{format, vec};

use proptest::prelude::*;

use super::*;
use crate::common::collect::by_insertion;
use crate::common::types::Key;

const VNODES: u16 = 4;
const FOUNDERS: u16 = 5;

fn founders() -> Vec<NodeId> {
    (1..=FOUNDERS).map(NodeId).collect()
}

fn founding_members() -> MemberMap {
    by_insertion(founders().into_iter().map(|node| (node, RingMember::founder())))
}

fn member(phase: Phase, replaces: Option<u16>) -> RingMember {
    RingMember { phase, replaces: replaces.map(NodeId), address: Vec::new(), moves: 0 }
}

/// The founders, with these changes.
fn topology(changes: &[(u16, Phase, Option<u16>)]) -> Topology {
    let mut members: MemberMap = founding_members();
    for &(node, phase, replaces) in changes {
        members.insert(NodeId(node), member(phase, replaces));
    }
    assert!(is_usable(&members));
    Topology::new(members, &founders(), VNODES, 3)
}

fn keys() -> impl Iterator<Item = Key> {
    (0..200).map(|number| Key(format!("key {number}").into_bytes()))
}

fn any_phase() -> impl Strategy<Value = Phase> {
    prop_oneof![
        Just(Phase::Joining),
        Just(Phase::Entering),
        Just(Phase::Normal),
        Just(Phase::Leaving),
        Just(Phase::Exiting),
        Just(Phase::Left)
    ]
}

/// Generates maps with the founders and some other members, with arbitrary replacements.
fn any_map() -> impl Strategy<Value = MemberMap> {
    let member = (any_phase(), prop::option::of(1..=FOUNDERS), prop::collection::vec(any::<u8>(), 0..3));
    prop::collection::vec(member, 0..5).prop_map(|members| {
        let mut map: MemberMap = founding_members();
        for (index, (phase, replaces, address)) in members.into_iter().enumerate() {
            let node = NodeId(3 + index as u16); // some of the founders, too
            let replaces = if node.0 > FOUNDERS { replaces.map(NodeId) } else { None };
            map.insert(node, RingMember { phase, replaces, address, moves: index as u32 % 2 });
        }
        map
    })
}

#[test]
fn founders_alone_are_the_ring_of_the_configuration() {
    let of_map = topology(&[]);
    let ring = Arc::new(Ring::new(&founders(), VNODES, 3));
    let of_ring = Topology::of_founders(&founders(), ring.clone());
    for topology in [of_map, of_ring] {
        assert_eq!(topology.view(), View::INITIAL);
        assert!(!topology.is_changing());
        for key in keys() {
            assert_eq!(topology.natural().replicas(&key), ring.replicas(&key));
            assert_eq!(topology.held().replicas(&key), ring.replicas(&key));
            assert!(topology.pending(ring.token(&key)).is_empty());
        }
    }
}

#[test]
fn each_step_of_a_join_is_a_view_of_its_own_and_so_is_a_ring_without_those_that_left() {
    let views: BTreeSet<View> =
        [Phase::Joining, Phase::Entering, Phase::Normal, Phase::Leaving, Phase::Exiting, Phase::Left]
            .map(|phase| topology(&[(6, phase, None)]).view())
            .into_iter()
            .chain([View::INITIAL])
            .collect();
    assert_eq!(views.len(), 7, "a member that came and went must not leave the first view behind");
}

#[test]
fn a_joining_node_is_pending_and_an_entering_one_is_natural_with_all_former_owners_as_sources() {
    let before = topology(&[]);
    let joining = topology(&[(6, Phase::Joining, None)]);
    let entering = topology(&[(6, Phase::Entering, None)]);
    let normal = topology(&[(6, Phase::Normal, None)]);
    let mut gained = 0;
    for key in keys() {
        let at = Token::of_key(&key);
        let old = before.natural().replicas(&key);
        let new = normal.natural().replicas(&key);
        assert_eq!(joining.natural().replicas(&key), old);
        assert_eq!(entering.natural().replicas(&key), new);
        let expected: Vec<NodeId> = new.iter().copied().filter(|node| !old.contains(node)).collect();
        assert_eq!(joining.pending(at), expected);
        assert!(entering.pending(at).is_empty());
        if expected.contains(&NodeId(6)) {
            gained += 1;
            let range = entering.held().range_at(at);
            let sources = entering.sources(NodeId(6), range);
            assert!(old.iter().all(|node| sources.contains(node)), "{old:?} in {sources:?}");
            let holders = entering.held().replicas(&key);
            assert!(old.iter().chain(new).all(|node| holders.contains(node)), "the former owner retains the range");
        }
    }
    assert!(gained > 20, "only {gained} keys moved");
}

#[test]
fn a_replacement_takes_the_tokens_of_the_dead_and_so_does_its_own_replacement() {
    let before = topology(&[]);
    let during = topology(&[(6, Phase::Joining, Some(2))]);
    let after = topology(&[(2, Phase::Left, None), (6, Phase::Normal, Some(2))]);
    let again = topology(&[(2, Phase::Left, None), (6, Phase::Left, Some(2)), (7, Phase::Normal, Some(6))]);
    for key in keys() {
        let old = before.natural().replicas(&key).to_vec();
        let with = |id: u16| old.iter().map(|node| if node.0 == 2 { NodeId(id) } else { *node }).collect::<Vec<_>>();
        assert_eq!(after.natural().replicas(&key), with(6));
        assert_eq!(again.natural().replicas(&key), with(7));
        let pending = if old.contains(&NodeId(2)) { vec![NodeId(6)] } else { vec![] };
        assert_eq!(during.pending(Token::of_key(&key)), pending);
    }
    assert!(!during.fill_from(NodeId(6)).contains(&NodeId(2)), "dead nodes are not awaited");
    assert!(during.fill_from(NodeId(6)).len() == 4);
}

#[test]
fn a_leaving_node_waits_for_those_that_take_its_ranges() {
    let leaving = topology(&[(2, Phase::Leaving, None)]);
    let exiting = topology(&[(2, Phase::Exiting, None)]);
    let mut gainers = BTreeSet::new();
    let mut owners = BTreeSet::new();
    for key in keys() {
        let at = Token::of_key(&key);
        assert!(!exiting.natural().replicas(&key).contains(&NodeId(2)));
        if leaving.natural().replicas(&key).contains(&NodeId(2)) {
            gainers.extend(leaving.pending(at));
            owners.extend(exiting.natural().replicas(&key).iter().copied());
            assert_eq!(leaving.pending(at).len(), 1);
            assert!(exiting.held().replicas(&key).contains(&NodeId(2)), "the node retains its ranges");
        }
    }
    assert!(gainers.iter().all(|node| leaving.awaited(NodeId(2)).contains(node)));
    assert!(owners.iter().all(|node| exiting.awaited(NodeId(2)).contains(node)));
    assert!(leaving.awaited(NodeId(1)).is_empty());
}

#[test]
fn unusable_maps_are_rejected() {
    let good: MemberMap = founding_members();
    assert!(is_usable(&good));
    type Corruption = fn(&mut MemberMap);
    let corruptions: [Corruption; 5] = [
        |map| {
            for member in map.values_mut() {
                member.phase = Phase::Left;
            }
        },
        |map| drop(map.insert(NodeId(0), RingMember::founder())),
        |map| map.get_mut(&NodeId(1)).unwrap().address = vec![0; 65],
        |map| map.get_mut(&NodeId(1)).unwrap().replaces = Some(NodeId(0)),
        |map| map.get_mut(&NodeId(1)).unwrap().replaces = Some(NodeId(1)),
    ];
    for corrupt in corruptions {
        let mut map = good.clone();
        corrupt(&mut map);
        assert!(!is_usable(&map), "{map:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn merging_is_commutative_associative_and_idempotent_and_only_goes_forward(a in any_map(), b in any_map(), c in any_map()) {
        let merged = |maps: &[&MemberMap]| {
            let mut merged = MemberMap::new();
            maps.iter().for_each(|map| { merge_members(&mut merged, map); });
            merged
        };
        let ab = merged(&[&a, &b]);
        prop_assert_eq!(&ab, &merged(&[&b, &a]));
        prop_assert_eq!(merged(&[&ab, &c]), merged(&[&a, &merged(&[&b, &c])]));
        let mut again = ab.clone();
        prop_assert!(!merge_members(&mut again, &a));
        for (node, member) in &a {
            prop_assert!(ab[node].phase >= member.phase);
        }
    }

    #[test]
    fn held_ring_is_the_union_of_the_three_rings(map in any_map()) {
        prop_assume!(is_usable(&map));
        let topology = Topology::new(map, &founders(), VNODES, 3);
        let width: u128 = topology.held().ranges().map(TokenRange::width).sum();
        prop_assert_eq!(width, 1 << 64);
        for key in keys().take(60) {
            let at = Token::of_key(&key);
            let natural = topology.natural().replicas(&key);
            let held = topology.held().replicas(&key);
            let range = topology.held().range_at(at);
            prop_assert_eq!(&held[..natural.len()], natural);
            prop_assert!(topology.pending(at).iter().all(|node| held.contains(node) && !natural.contains(node)));
            prop_assert_eq!(topology.pending(at), topology.pending(Token(range.until)), "one answer for a range");
            for &node in held {
                let own = topology.natural_ranges(node).iter().any(|range| range.contains(at));
                prop_assert_eq!(own, natural.contains(&node));
                prop_assert!(topology.sources(node, range).iter().all(|source| held.contains(source) && *source != node));
            }
        }
    }

    #[test]
    fn the_ranges_that_overlap_one_of_another_view_are_found(a in any_map(), b in any_map()) {
        prop_assume!(is_usable(&a) && is_usable(&b));
        let a = Topology::new(a, &founders(), VNODES, 3);
        let b = Topology::new(b, &founders(), VNODES, 3);
        for range in a.held().ranges().take(12) {
            let found: BTreeSet<u64> = b.overlapping(range).iter().map(|range| range.until).collect();
            // Two arcs overlap exactly if one holds the other's end.
            let overlaps = |other: &TokenRange| range.contains(Token(other.until)) || other.contains(Token(range.until));
            let expected: BTreeSet<u64> = b.held().ranges().filter(overlaps).map(|range| range.until).collect();
            prop_assert_eq!(found, expected);
        }
    }
}

#[test]
fn only_the_entering_node_has_not_served_its_keys() {
    let entering = topology(&[(6, Phase::Entering, None)]);
    for key in keys().filter(|key| entering.natural().is_replica(NodeId(6), key)) {
        for node in entering.natural().replicas(&key) {
            assert_eq!(entering.has_served(*node, Token::of_key(&key)), *node != NodeId(6));
        }
    }
    assert_eq!(entering.held_ranges(NodeId(6)), entering.held().owned_ranges(NodeId(6)));
}

#[test]
fn leaving_node_does_not_await_itself_or_replaced_members() {
    for phase in [Phase::Leaving, Phase::Exiting] {
        let awaited = topology(&[(1, phase, None), (6, Phase::Joining, Some(2))]).awaited(NodeId(1));
        assert!(!awaited.is_empty() && !awaited.contains(&NodeId(1)) && !awaited.contains(&NodeId(2)), "{awaited:?}");
    }
}

#[test]
fn departed_members_do_not_count_toward_the_limit() {
    for (phase, usable) in [(Phase::Left, true), (Phase::Normal, false)] {
        let mut members: MemberMap =
            by_insertion((1..=MEMBERS_MAX as u16).map(|node| (NodeId(node), RingMember::founder())));
        members.insert(NodeId(20_000), member(phase, None));
        assert_eq!(is_usable(&members), usable);
    }
}

#[test]
fn a_range_was_missed_if_it_was_being_given_up_and_all_its_other_holders_were_exchanged() {
    let key = Key(b"k".to_vec());
    let with = |changes: &[(NodeId, Phase)]| {
        let mut members: MemberMap = founding_members();
        members.extend(changes.iter().map(|&(node, phase)| (node, member(phase, None))));
        Topology::new(members, &founders(), 1, 2)
    };
    let holders = |changes: &[(NodeId, Phase)]| with(changes).natural().replicas(&key).to_vec();
    let [owner, sleeper] = holders(&[])[..] else { panic!("two replicas") };
    let newcomers = || (FOUNDERS + 1..).map(NodeId);
    let mut before = newcomers().filter(|node| holders(&[(*node, Phase::Normal)])[0] == *node);
    let [first, second] = [(); 2].map(|()| before.next().expect("a matching token exists"));
    let is_behind = |node: &NodeId| holders(&[(owner, Phase::Left), (*node, Phase::Normal)]) == [sleeper, *node];
    let behind = newcomers().find(is_behind).expect("a matching token exists");
    // Returns the key's holders without the sleeper, if the sleeper has missed its range.
    let missed = |then: Phase, newcomer: (NodeId, Phase)| {
        let now = with(&[(owner, Phase::Left), (first, Phase::Left), newcomer]);
        let ring = now.missed_since(&with(&[(first, then)]), sleeper)?;
        Some(ring.replicas(&key).to_vec()).filter(|holders| !holders.contains(&sleeper))
    };
    assert_eq!(missed(Phase::Entering, (second, Phase::Normal)), Some(vec![second]));
    assert_eq!(missed(Phase::Joining, (second, Phase::Normal)), None, "the node still served the range");
    assert_eq!(missed(Phase::Entering, (second, Phase::Entering)), None, "the entering node will sync with this node");
    assert_eq!(missed(Phase::Entering, (behind, Phase::Normal)), None, "the node has no predecessor");
}
