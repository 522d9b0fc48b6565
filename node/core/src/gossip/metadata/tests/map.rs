//! Tests of the metadata map and its exchange: merge laws, invariants and message size limits.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use proptest::prelude::*;

use crate::api::peer::metadata::MetadataMessage;
use crate::common::types::NodeId;
use crate::gossip::metadata::exchange::BYTES_MAX;
use crate::planted::Planted;
use crate::storage::metadata::map::{BUCKETS, OPTIONS_MAX};
use crate::storage::metadata::map::{Merged, MetadataMap, Name, Record};
use crate::storage::metadata::members::MemberState;
use crate::storage::metadata::members::{Member, MemberRecord};
use crate::storage::metadata::options::OptionRecord;

fn states() -> impl Strategy<Value = MemberState> {
    prop_oneof![
        Just(MemberState::Joining),
        Just(MemberState::Normal),
        Just(MemberState::Leaving),
        Just(MemberState::Left)
    ]
}

/// Generates records for n7 from a small domain, so that their fields often match.
fn members() -> impl Strategy<Value = Record> {
    let known = (states(), 0..3_u64, 1..3_u16, prop::option::of(1..3_u16), 0..2_usize, prop::option::of(1..4_u16));
    let known = known.prop_map(|(state, incarnation, vnodes, replaces, address, down)| {
        let replaces = replaces.map(NodeId);
        let address = vec![1; address];
        let down = if state == MemberState::Left { None } else { down.map(NodeId) };
        let member = Member { node: NodeId(7), state, incarnation, vnodes, replaces, address };
        Record::Member(MemberRecord::Known { member, down })
    });
    prop_oneof![9 => known, 1 => Just(Record::Member(MemberRecord::Gone))]
}

fn options() -> impl Strategy<Value = Record> {
    let values = prop_oneof![Just("a"), Just("b")];
    (1..4_u64, 1..4_u16, values).prop_map(|(version, origin, value)| {
        Record::Option(OptionRecord { version, origin: NodeId(origin), value: value.to_string() })
    })
}

fn changes() -> impl Strategy<Value = Vec<(Name, Record)>> {
    let name = (0..40_u8).prop_map(|number| Name::Option(format!("schema.t{number}")));
    let option = (name, options());
    let member = members().prop_map(|record| (Name::Member(NodeId(7)), record));
    prop::collection::vec(prop_oneof![3 => option, 1 => member], 0..60)
}

fn map_of(changes: impl IntoIterator<Item = (Name, Record)>) -> MetadataMap {
    let mut map = MetadataMap::empty(Planted::NONE);
    for (name, record) in changes {
        assert_ne!(map.merge(name, record), Merged::Refused);
    }
    map
}

fn content(map: &MetadataMap) -> Vec<(Name, Record)> {
    let members = map.member_records().map(|(node, record)| (Name::Member(node), Record::Member(record.clone())));
    let options = map.options().map(|(name, option)| (Name::Option(name.into()), Record::Option(option.clone())));
    members.chain(options).collect()
}

fn join(one: &Record, other: &Record) -> Record {
    let name = match one {
        Record::Member(_) => Name::Member(NodeId(7)),
        Record::Option(_) => Name::Option("schema.t".into()),
    };
    let map = map_of([(name.clone(), one.clone()), (name.clone(), other.clone())]);
    map.get(&name).expect("the record was just merged").clone()
}

/// Runs an exchange. Returns the number of messages, their total bytes and the longest length.
fn exchange(one: &mut MetadataMap, other: &mut MetadataMap) -> (usize, usize, usize) {
    let mut sent = vec![(true, one.begin_exchange())];
    let mut count = 0;
    let mut bytes = 0;
    let mut longest = 0;
    while !sent.is_empty() {
        let (to_other, message) = sent.remove(0);
        let length = postcard::to_vec(&message).expect("the value serializes").len();
        count += 1;
        bytes += length;
        longest = longest.max(length);
        assert!(count < 10_000, "the exchange does not terminate");
        let receiver = if to_other { &mut *other } else { &mut *one };
        let answer = receiver.on_message(message);
        assert_eq!(answer.refused, 0);
        sent.extend(answer.replies.into_iter().map(|reply| (!to_other, reply)));
    }
    (count, bytes, longest)
}

proptest! {
    #[test]
    fn merging_is_commutative_associative_and_idempotent(
        (one, two, three) in prop_oneof![(members(), members(), members()), (options(), options(), options())]
    ) {
        prop_assert_eq!(join(&one, &two), join(&two, &one));
        prop_assert_eq!(join(&join(&one, &two), &three), join(&one, &join(&two, &three)));
        prop_assert_eq!(join(&one, &one), one.clone());
        let both = join(&one, &two);
        prop_assert_eq!(join(&both, &one), both.clone(), "the join is above both");
        prop_assert_eq!(join(&both, &two), both);
    }

    #[test]
    fn a_member_never_goes_back(history in prop::collection::vec(members(), 1..20)) {
        let rank = |record: &Record| match record {
            Record::Member(MemberRecord::Gone) => (3, 0, MemberState::Left, None),
            Record::Member(MemberRecord::Known { member, down }) if member.state == MemberState::Left => {
                (2, member.incarnation, member.state, *down)
            }
            Record::Member(MemberRecord::Known { member, down }) => (1, member.incarnation, member.state, *down),
            Record::Option(_) => unreachable!("the test generates only members"),
        };
        let mut map = MetadataMap::empty(Planted::NONE);
        let mut before = None;
        for record in history {
            let received = rank(&record);
            map.merge(Name::Member(NodeId(7)), record);
            let now = rank(map.get(&Name::Member(NodeId(7))).expect("the record was just merged"));
            // Failure marks are compared separately, because they are ordered only within one
            // incarnation.
            let place = |(tier, incarnation, state, _): (u8, u64, MemberState, Option<NodeId>)| (tier, incarnation, state);
            prop_assert!(Some(place(now)) >= before.map(place), "{before:?} {now:?}");
            prop_assert!(place(now) >= place(received), "{received:?} {now:?}");
            if let Some(before) = before && (before.0, before.1) == (now.0, now.1) {
                prop_assert!(now.3 >= before.3, "a failure mark went away in one incarnation");
            }
            before = Some(now);
        }
    }

    #[test]
    fn a_map_with_shared_members_equals_a_map_that_merged_them(changes in changes()) {
        let configured = || [3, 7, 9].map(|node| Member::configured(NodeId(node), 8));
        let shared = MetadataMap::configured(configured());
        let mut over = shared.clone();
        let mut merged = map_of(configured().map(|member| (Name::Member(member.node), Record::Member(MemberRecord::of(member)))));
        for (name, record) in changes {
            prop_assert_eq!(over.merge(name.clone(), record.clone()), merged.merge(name, record));
            prop_assert_eq!((over.root(), over.len()), (merged.root(), merged.len()));
        }
        prop_assert_eq!(content(&over), content(&merged));
        prop_assert_eq!(exchange(&mut over, &mut merged).0, 1, "the maps have nothing to exchange");
        prop_assert_eq!(content(&shared).len(), 3, "the shared map is unchanged");
    }

    #[test]
    fn digests_are_equal_exactly_if_maps_are(one in changes(), two in changes()) {
        let mut ab = map_of(one.clone());
        let mut ba = map_of(two.clone());
        prop_assert_eq!(content(&ab) == content(&ba), ab.root() == ba.root());
        for (name, record) in two {
            ab.merge(name, record);
        }
        for (name, record) in one {
            ba.merge(name, record);
        }
        prop_assert_eq!(content(&ab), content(&ba));
        prop_assert_eq!((ab.root(), ab.buckets()), (ba.root(), ba.buckets()));
    }

    #[test]
    fn one_exchange_makes_two_maps_equal_and_the_next_costs_one_message(one in changes(), two in changes()) {
        let mut left = map_of(one.clone());
        let mut right = map_of(two.clone());
        exchange(&mut left, &mut right);
        let both = map_of(one.into_iter().chain(two));
        prop_assert_eq!(content(&left), content(&both));
        prop_assert_eq!(content(&right), content(&both));
        prop_assert_eq!(exchange(&mut left, &mut right).0, 1);
    }
}

fn member(node: u16, incarnation: u64) -> (Name, Record) {
    let member = Member { incarnation, address: vec![7; 18], ..Member::configured(NodeId(node), 8) };
    (Name::Member(NodeId(node)), Record::Member(MemberRecord::of(member)))
}

fn with_state(node: u16, incarnation: u64, state: MemberState) -> (Name, Record) {
    let member = Member { incarnation, state, ..Member::configured(NodeId(node), 8) };
    (Name::Member(NodeId(node)), Record::Member(MemberRecord::of(member)))
}

fn option(name: &str, version: u64, origin: u16, value: &str) -> (Name, Record) {
    let record = OptionRecord { version, origin: NodeId(origin), value: value.into() };
    (Name::Option(name.into()), Record::Option(record))
}

/// Bytes of framing around the lists of a message: positions, lengths, the ends of a page.
const SLACK: usize = 2_048;

#[test]
fn messages_are_bounded_with_ten_thousand_members_and_nothing_is_refused() {
    let mut full = map_of((1..=10_000).map(|node| member(node, 3)));
    let mut new = map_of([member(10_000, 1)]);
    let (count, bytes, longest) = exchange(&mut full, &mut new);
    assert!(content(&new) == content(&full), "the maps differ");
    assert!(longest <= BYTES_MAX + SLACK, "{longest} bytes in one message");
    assert!(count > 30, "{bytes} bytes in {count} messages are not split");
    // After one member changes, the exchange transfers only its bucket.
    full.merge(member(5_000, 4).0, member(5_000, 4).1);
    let (count, bytes, _) = exchange(&mut new, &mut full);
    assert!(content(&new) == content(&full) && count <= 6, "{count} messages");
    assert!(bytes < 8_000, "{bytes} bytes for one change");
    assert_eq!(exchange(&mut new, &mut full).0, 1);
}

#[test]
fn one_bucket_larger_than_a_message_is_split_into_pages() {
    let long = |number: usize| format!("schema.{number}-{}", "x".repeat(40));
    let in_bucket: Vec<String> =
        (0..).map(long).filter(|name| Name::Option(name.clone()).bucket() == 9).take(900).collect();
    let mut full = map_of(in_bucket.iter().map(|name| option(name, 1, 1, "v")));
    let mut half = map_of(in_bucket.iter().step_by(2).map(|name| option(name, 1, 1, "v")));
    let (_, bytes, longest) = exchange(&mut full, &mut half);
    assert!(content(&half) == content(&full), "the maps differ");
    assert!(longest <= BYTES_MAX + SLACK, "{longest} bytes in one message");
    // The missing half is sent only once, because a page is not mistaken for the entire bucket.
    assert!(bytes < 900 * 70 + 450 * 60 + 450 * 70 + 8_000, "{bytes} bytes");
    let (_, bytes, _) = {
        half.merge(option("schema.other", 1, 1, "v").0, option("schema.other", 1, 1, "v").1);
        exchange(&mut half, &mut full)
    };
    assert!(bytes < 8_000, "{bytes} bytes for one option in another bucket");
}

#[test]
fn a_collected_member_is_not_revived_by_a_stale_map() {
    let mut old = map_of([with_state(3, 9, MemberState::Normal)]);
    let mut new = map_of([with_state(3, 4, MemberState::Left)]);
    assert!(new.collect(NodeId(3)) && !new.collect(NodeId(3)));
    exchange(&mut old, &mut new);
    for map in [&old, &new] {
        assert_eq!(map.member_record(NodeId(3)), Some(&MemberRecord::Gone));
        assert_eq!((map.members().count(), map.len()), (0, 1));
    }
    assert_eq!(new.merge(member(3, 99).0, member(3, 99).1), Merged::Known);
    assert!(!map_of([member(4, 1)]).collect(NodeId(4)), "only departed members are collected");
}

#[test]
fn member_records_merge_in_the_specified_order() {
    use MemberState::*;
    // Each row is (stored, received, merged).
    let table = [
        ((1, Normal), (1, Leaving), (1, Leaving)),
        ((1, Leaving), (1, Joining), (1, Leaving)),
        ((1, Leaving), (2, Normal), (2, Normal)),
        ((2, Joining), (1, Leaving), (2, Joining)),
        ((1, Left), (2, Normal), (1, Left)),
        ((5, Normal), (1, Left), (1, Left)),
        ((1, Left), (2, Left), (2, Left)),
    ];
    for ((i1, s1), (i2, s2), (incarnation, state)) in table {
        let map = map_of([with_state(3, i1, s1), with_state(3, i2, s2)]);
        let merged = map.member(NodeId(3)).expect("the member is not collected");
        assert_eq!((merged.incarnation, merged.state), (incarnation, state), "{i1} {s1:?} and {i2} {s2:?}");
    }
}

#[test]
fn a_failure_mark_ends_with_a_new_incarnation_or_a_departure() {
    let marked = |incarnation, by| {
        let member = Member { incarnation, ..Member::configured(NodeId(3), 8) };
        (Name::Member(NodeId(3)), Record::Member(MemberRecord::Known { member, down: Some(NodeId(by)) }))
    };
    let down = |changes: Vec<(Name, Record)>| map_of(changes).member_record(NodeId(3)).and_then(MemberRecord::down);
    let normal = |incarnation| with_state(3, incarnation, MemberState::Normal);
    assert_eq!(down(vec![normal(4), marked(4, 1), marked(4, 2), normal(4)]), Some(NodeId(2)));
    assert_eq!(down(vec![marked(4, 1), with_state(3, 4, MemberState::Leaving)]), Some(NodeId(1)));
    assert_eq!(down(vec![marked(4, 1), normal(5)]), None, "refuted");
    assert_eq!(down(vec![normal(5), marked(4, 1)]), None, "an old mark");
    assert_eq!(down(vec![marked(4, 1), with_state(3, 4, MemberState::Left)]), None);
}

#[test]
fn concurrent_option_changes_conflict_only_under_the_same_name() {
    let map = map_of([
        option("schema.a", 1, 1, "one"),
        option("schema.b", 1, 2, "two"),
        option("schema.a", 1, 3, "three"),
        option("schema.a", 1, 2, "four"),
    ]);
    assert_eq!(map.option("schema.a").expect("the value is present").value, "three");
    assert_eq!(map.option("schema.b").expect("the value is present").value, "two");
}

#[test]
fn invalid_records_are_refused() {
    let mut map = MetadataMap::empty(Planted::NONE);
    let long = "v".repeat(OptionRecord::VALUE_MAX + 1);
    let far = Member { address: vec![0; Member::ADDRESS_MAX + 1], ..Member::configured(NodeId(1), 8) };
    let left = Member { state: MemberState::Left, ..Member::configured(NodeId(1), 8) };
    let bad = [
        option("", 1, 1, "x"),
        option("schema..x", 1, 1, "x"),
        option("schema.\n", 1, 1, "x"),
        option(&"n".repeat(OptionRecord::NAME_MAX + 1), 1, 1, "x"),
        option("schema.x", 1, 1, &long),
        option("schema.x", 0, 1, "x"),
        (Name::Member(NodeId(1)), member(2, 1).1),
        (Name::Member(NodeId(0)), Record::Member(MemberRecord::Gone)),
        (Name::Member(NodeId(1)), option("schema.x", 1, 1, "x").1),
        (Name::Option("schema.x".into()), member(2, 1).1),
        (Name::Member(NodeId(1)), Record::Member(MemberRecord::of(far))),
        (Name::Member(NodeId(1)), Record::Member(MemberRecord::Known { member: left, down: Some(NodeId(2)) })),
    ];
    for (name, record) in bad {
        assert_eq!(map.merge(name.clone(), record), Merged::Refused, "{name:?}");
    }
    assert!(map.len() == 0 && map.buckets().iter().all(|hash| *hash == 0));
    let answer = map.on_message(MetadataMessage::Buckets { hashes: vec![0; BUCKETS - 1] });
    assert_eq!((answer.refused, answer.replies), (1, vec![]));
}

#[test]
fn options_are_bounded() {
    let many = (0..4 * OPTIONS_MAX).map(|number| option(&format!("schema.t{number}"), 1, 1, "v"));
    let mut map = map_of(many);
    let (name, record) = option("schema.further", 1, 1, "v");
    assert_eq!(map.merge(name, record), Merged::Refused);
    let (name, record) = option("schema.t7", 2, 1, "v");
    assert_eq!(map.merge(name, record), Merged::Changed);
}

#[test]
fn the_names_of_a_full_map_fill_their_messages_and_none_overflows() {
    let record = Record::Option(OptionRecord { version: 1, origin: NodeId(1), value: String::new() });
    let mut map =
        map_of((0..OPTIONS_MAX).map(|number| (Name::Option(format!("schema.t{number:050}")), record.clone())));
    let replies = map.on_message(MetadataMessage::Buckets { hashes: vec![1; BUCKETS] }).replies;
    let lengths: Vec<usize> =
        replies.iter().map(|reply| postcard::to_vec(reply).expect("the reply serializes").len()).collect();
    let (last, full) = lengths.split_last().expect("the buckets differ");
    // The last name on a page also appears as its bound.
    let about_full = BYTES_MAX * 8 / 10..BYTES_MAX + 200;
    assert!(full.iter().all(|length| about_full.contains(length)) && *last < about_full.end, "{lengths:?}");
    assert!(replies.into_iter().all(|reply| map.on_message(reply).replies.is_empty()), "each name is on its page");
    let records = vec![(Name::Member(NodeId(7)), record)];
    assert_eq!(map.on_message(MetadataMessage::Records { records, wanted: vec![] }).refused, 1);
}
