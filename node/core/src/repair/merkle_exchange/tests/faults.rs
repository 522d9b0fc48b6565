//! Tests with lost, late, duplicated and forged messages. A session may be abandoned, but it never
//! finishes incomplete or panics.

use proptest::prelude::*;

use super::*;
use crate::api::peer::{LeafEntry, LeafPage, Resume, TreeNode};

fn number_key(number: u16) -> Key {
    Key(format!("k{number}").into_bytes())
}

/// Returns a cluster in which n1 and n2 differ enough that a session needs every kind of message.
fn cluster_with_differences() -> TestCluster {
    let mut cluster = TestCluster::new(3, 2, 6);
    for number in 0..900 {
        match number % 3 {
            0 => cluster.put(N1, &number_key(number), version(2, Some(b"n1"))),
            1 => cluster.put(N2, &number_key(number), version(2, Some(b"n2"))),
            _ => {
                for id in [N1, N2] {
                    cluster.put(id, &number_key(number), version(1, None));
                }
            }
        }
    }
    cluster
}

#[test]
fn whatever_message_is_lost_the_session_is_abandoned_and_tried_again() {
    let mut cluster = cluster_with_differences();
    cluster.run_session(N1, N2);
    let messages = cluster.sent;
    assert!(messages > 10, "{messages} messages are too few to test a loss");

    for lost in 0..messages {
        let mut cluster = cluster_with_differences();
        cluster.lost.insert(lost);
        cluster.request(N1, N2);
        cluster.settle();
        assert_eq!(cluster.finished(N1), [], "finished without message {lost}");
        // The session is abandoned exactly once, and not before its deadline.
        let deadline = cluster.nodes[&N1].sync.next_deadline().unwrap();
        assert_eq!(deadline, Time(0).plus_ms(ANSWER_TIMEOUT_MS));
        cluster.now = Time(deadline.0 - 1);
        cluster.act(N1, |now, sync, host| sync.on_deadline(now, host));
        assert_eq!(cluster.counters(N1).sessions_abandoned, 0);
        cluster.pass_deadline(N1);
        assert_eq!(cluster.counters(N1).sessions_abandoned, 1);
        assert_eq!(cluster.nodes[&N1].sync.next_deadline(), Some(deadline.plus_ms(REQUEST_RETRY_MS)));
        cluster.pass_deadline(N1);
        cluster.settle();
        assert_eq!(cluster.finished(N1).len(), 1, "not finished after message {lost} was lost");
        assert_eq!(cluster.nodes[&N1].sync.next_deadline(), None, "the request is met");
        cluster.assert_agree(N1, N2);
    }
}

#[test]
fn session_ends_when_the_link_fails_or_the_peer_dies() {
    for dies in [false, true] {
        let mut cluster = cluster_with_differences();
        cluster.request(N1, N2);
        cluster.deliver_next();
        if dies {
            cluster.dead.insert(N2);
            cluster.act(N1, |now, sync, host| sync.on_deadline(now, host));
        } else {
            cluster.act(N1, |now, sync, _| sync.on_link_down(now, N2));
            cluster.act(N1, |now, sync, _| sync.on_link_down(now, N2));
        }
        assert_eq!(cluster.counters(N1).sessions_abandoned, 1);
        assert_eq!(cluster.counters(N1).marks.count(CoverageProbe::SessionPeerDead), u64::from(dies));
        // The late answer does nothing.
        cluster.settle();
        assert_eq!(cluster.counters(N1).messages_ignored, 1);
        assert_eq!(cluster.finished(N1), []);
    }
}

/// Answers from an earlier session arrive at every step of the next session.
#[test]
fn late_and_repeated_answers_are_ignored() {
    let mut cluster = cluster_with_differences();
    cluster.request(N1, N2);
    let mut answers = Vec::new();
    while let Some((from, to, message)) = cluster.in_flight.pop_front() {
        if to == N1 {
            answers.push(message.clone());
        }
        cluster.deliver(from, to, message);
    }
    assert_eq!(cluster.finished(N1).len(), 1);
    let expected = cluster_with_differences();
    for id in [N1, N2] {
        *cluster.table(id) = expected.nodes[&id].table.clone();
    }

    cluster.request(N1, N2);
    let mut ignored = 0;
    while let Some((from, to, message)) = cluster.in_flight.pop_front() {
        let mut stray = answers.clone();
        if to == N1 {
            cluster.deliver(from, to, message.clone());
            stray.push(message);
        } else {
            cluster.deliver(from, to, message);
        }
        for late in stray {
            cluster.deliver(N2, N1, late.clone());
            ignored += 1;
            assert_eq!(cluster.counters(N1).messages_ignored, ignored, "taken: {late:?}");
        }
    }
    assert_eq!(cluster.finished(N1).len(), 1);
    cluster.assert_agree(N1, N2);
}

/// A restarted process uses different question numbers.
#[test]
fn question_numbers_differ_between_incarnations() {
    let ring = Ring::new(&[N1, N2], 1, 2);
    let number = |incarnation| {
        AntiEntropy::new(&ring, N1, 0, incarnation, ChaCha8Rng::from_seed([0; 32]), Time(0)).question_next
    };
    assert_ne!(number(1) >> 32, number(2) >> 32);
    assert_eq!(number(1) & u64::from(u32::MAX), 0);
}

/// An invalid question gets no answer and only increments a counter.
#[test]
fn forged_questions_are_ignored() {
    let mut cluster = cluster_with_differences();
    let shared = cluster.ring.shared_ranges(N1, N2);
    let digests = cluster.nodes[&N1].table.range_digests();
    let is_filled = |range: &u64| digests.iter().any(|(until, digest)| until == range && *digest != [0; 32]);
    let range = *shared.iter().find(|range| is_filled(range)).unwrap();
    let not_shared = cluster.ring.owned_ranges(N1).iter().find(|id| !shared.contains(&id.0)).unwrap().0;
    let unknown = range.wrapping_add(1);
    let id = RangeId(range);
    let (leaf, keys) = (0..64)
        .map(|leaf| (leaf, cluster.table(N1).leaf(id, leaf, None).map(|item| item.key.clone()).collect::<Vec<_>>()))
        .find(|(_, keys)| keys.len() >= 2)
        .expect("a leaf of two keys");
    let table = &cluster.nodes[&N1].table;
    let in_range = |key: &Key| table.leaf_of(key);
    let elsewhere =
        (0..).map(number_key).find(|key| in_range(key).is_some_and(|found| found.0 == id && found.1 != leaf));
    let elsewhere = elsewhere.unwrap();
    let foreign = (0..).map(number_key).find(|key| !table.owns(key)).unwrap();
    let private = (0..).map(number_key).find(|key| in_range(key).is_some_and(|found| found.0.0 == not_shared)).unwrap();

    let node = |range, level, position| (TreeNode { range, level, position }, [1; 32]);
    let nodes = |nodes| SyncMessage::Nodes { question: 9, nodes };
    let entry = |key: &Key| LeafEntry { key: key.clone(), stamp: 1, digest: [1; 16] };
    let page = |range, leaf, after: Option<&Key>, until: Option<&Key>, entries| LeafPage {
        range,
        leaf,
        after: after.cloned(),
        until: until.cloned(),
        entries,
    };
    let leaves = |page: LeafPage| SyncMessage::Leaves { question: 9, pages: vec![page] };
    let values = |key: &Key, value: usize| SyncMessage::Values {
        question: 9,
        entries: vec![(keys[0].clone(), version(9, None)), (key.clone(), version(9, Some(&vec![0; value])))],
    };
    let two = vec![entry(&keys[0]), entry(&keys[1])];
    let turned = vec![entry(&keys[1]), entry(&keys[0])];
    let forged = [
        ("an unknown range", nodes(vec![node(range, 0, 0), node(unknown, 0, 0)])),
        ("a range that is not shared", nodes(vec![node(not_shared, 0, 0)])),
        ("a level below the leaves", nodes(vec![node(range, 7, 0)])),
        ("a level beyond all", nodes(vec![node(range, 255, 0)])),
        ("a position out of bounds", nodes(vec![node(range, 2, 4)])),
        ("too many nodes", nodes(vec![node(range, 0, 0); 1025])),
        ("a page of an unknown range", leaves(page(unknown, leaf, None, None, vec![]))),
        ("a page of a range that is not shared", leaves(page(not_shared, leaf, None, None, vec![]))),
        ("no such leaf", leaves(page(range, 64, None, None, vec![]))),
        ("a page that begins elsewhere", leaves(page(range, leaf, Some(&elsewhere), None, vec![]))),
        ("a page that ends elsewhere", leaves(page(range, leaf, None, Some(&elsewhere), vec![]))),
        ("a page turned round", leaves(page(range, leaf, Some(&keys[1]), Some(&keys[0]), vec![]))),
        ("an empty page", leaves(page(range, leaf, Some(&keys[1]), Some(&keys[1]), vec![]))),
        ("entries turned round", leaves(page(range, leaf, None, None, turned))),
        ("an entry twice", leaves(page(range, leaf, None, None, vec![entry(&keys[0]); 2]))),
        ("an entry of another leaf", leaves(page(range, leaf, None, None, vec![entry(&elsewhere)]))),
        ("an entry of a foreign range", leaves(page(range, leaf, None, None, vec![entry(&foreign)]))),
        ("an entry before the page", leaves(page(range, leaf, Some(&keys[0]), None, two.clone()))),
        ("an entry behind the page", leaves(page(range, leaf, None, Some(&keys[0]), two))),
        (
            "too many pages",
            SyncMessage::Leaves { question: 9, pages: vec![page(range, leaf, None, None, vec![]); 129] },
        ),
        ("a foreign value", values(&foreign, 1)),
        ("a value of a range that is not shared", values(&private, 1)),
        ("a value too long", values(&keys[1], Value::LENGTH_MAX + 1)),
        ("an empty key", values(&Key(vec![]), 1)),
        ("an answer to nothing", SyncMessage::ValuesAck { question: 0 }),
        ("an answer to nothing", SyncMessage::NodesDiffer { question: 0, differ: vec![0] }),
        ("an answer to nothing", SyncMessage::LeavesReply { question: 0, push: vec![], want: vec![], resume: None }),
    ];
    let digest = cluster.table(N1).state_digest();
    let mut ignored = 0;
    for (case, message) in forged {
        cluster.deliver(N2, N1, message);
        ignored += 1;
        assert_eq!(cluster.counters(N1).messages_ignored, ignored, "{case} was accepted");
        assert!(cluster.in_flight.is_empty(), "{case} was answered");
        assert_eq!(cluster.table(N1).state_digest(), digest, "{case} had an effect");
    }
    // A node that shares no range is ignored too, but the valid forms of these messages are
    // accepted.
    cluster.deliver(NodeId(77), N1, nodes(vec![node(range, 0, 0)]));
    assert_eq!(cluster.counters(N1).messages_ignored, ignored + 1);
    cluster.deliver(N2, N1, nodes(vec![node(range, 6, 63)]));
    cluster.deliver(N2, N1, leaves(page(range, leaf, Some(&keys[0]), Some(&keys[1]), vec![entry(&keys[1])])));
    cluster.deliver(N2, N1, values(&keys[1], Value::LENGTH_MAX));
    assert_eq!((cluster.counters(N1).messages_ignored, cluster.in_flight.len()), (ignored + 1, 3));
}

/// After an invalid answer with the right question number, the session still accepts the real
/// answer.
#[test]
fn forged_answers_leave_the_session_as_it_was() {
    let mut cluster = cluster_with_differences();
    cluster.request(N1, N2);

    let mut forged_nodes = 0;
    let mut forged_leaves = 0;
    let mut forged_values = 0;
    while let Some((from, to, message)) = cluster.in_flight.pop_front() {
        let forged = match &message {
            SyncMessage::NodesDiffer { question, .. } => {
                forged_nodes += 1;
                let question = *question;
                vec![
                    SyncMessage::NodesDiffer { question, differ: vec![u32::MAX] },
                    SyncMessage::NodesDiffer { question, differ: vec![1, 0] },
                    SyncMessage::NodesDiffer { question, differ: vec![0, 0] },
                    SyncMessage::ValuesAck { question },
                    SyncMessage::NodesDiffer { question: question + 1, differ: vec![] },
                ]
            }
            SyncMessage::LeavesReply { question, .. } => {
                forged_leaves += 1;
                let question = *question;
                let foreign = (0..).map(number_key).find(|key| !cluster.nodes[&N1].table.owns(key)).unwrap();
                let reply = |push, want, resume| SyncMessage::LeavesReply { question, push, want, resume };
                let pushed = |key: &Key, value| vec![(key.clone(), version(9, Some(&vec![0; value])))];
                let resume = |page, after| Some(Resume { page, after });
                vec![
                    reply(pushed(&foreign, 1), vec![], None),
                    reply(pushed(&Key(vec![]), 1), vec![], None),
                    reply(vec![], vec![foreign.clone()], None),
                    reply(vec![], vec![], resume(0, None)),
                    reply(vec![], vec![], resume(u32::MAX, None)),
                    reply(vec![], vec![], resume(0, Some(foreign))),
                    SyncMessage::NodesDiffer { question, differ: vec![] },
                ]
            }
            SyncMessage::ValuesAck { question } => {
                forged_values += 1;
                vec![SyncMessage::ValuesAck { question: question.wrapping_sub(1) }]
            }
            _ => vec![],
        };

        for forged in forged {
            let ignored = cluster.counters(N1).messages_ignored;
            cluster.deliver(N2, N1, forged.clone());
            assert_eq!(cluster.counters(N1).messages_ignored, ignored + 1, "taken: {forged:?}");
        }
        cluster.deliver(from, to, message);
    }

    assert!(forged_nodes > 1 && forged_leaves > 0 && forged_values > 0);
    assert_eq!(cluster.finished(N1).len(), 1);
    cluster.assert_agree(N1, N2);
}

/// Generates arbitrary messages whose question numbers are close to the real ones.
fn any_message(ranges: Vec<u64>) -> impl Strategy<Value = SyncMessage> {
    let process =
        AntiEntropy::new(&Ring::new(&[N1, N2], 1, 2), N1, 0, 1, ChaCha8Rng::from_seed([0; 32]), Time(0)).question_next;
    let question = move || (0_u64..4).prop_map(move |step| process + step);
    let range = prop_oneof![prop::sample::select(ranges), any::<u64>()].boxed();
    let key = || prop_oneof![(0_u16..900).prop_map(number_key), prop::collection::vec(any::<u8>(), 0..4).prop_map(Key)];
    let version =
        || (any::<u64>(), prop::option::of(Just(vec![1]))).prop_map(|(stamp, value)| version(stamp, value.as_deref()));
    let node =
        (range.clone(), 0_u8..9, 0_u32..80).prop_map(|(range, level, position)| TreeNode { range, level, position });
    let entry = (key(), any::<u64>()).prop_map(|(key, stamp)| LeafEntry { key, stamp, digest: [0; 16] });
    let page = (range, 0_u32..66, prop::option::of(key()), prop::option::of(key()), prop::collection::vec(entry, 0..3))
        .prop_map(|(range, leaf, after, until, entries)| LeafPage { range, leaf, after, until, entries });
    let resume = (0_u32..4, prop::option::of(key())).prop_map(|(page, after)| Resume { page, after });
    let entries = || prop::collection::vec((key(), version()), 0..3);
    prop_oneof![
        (question(), prop::collection::vec((node, any::<[u8; 32]>()), 0..4))
            .prop_map(|(question, nodes)| SyncMessage::Nodes { question, nodes }),
        (question(), prop::collection::vec(0_u32..30, 0..4))
            .prop_map(|(question, differ)| SyncMessage::NodesDiffer { question, differ }),
        (question(), prop::collection::vec(page, 0..3))
            .prop_map(|(question, pages)| SyncMessage::Leaves { question, pages }),
        (question(), entries(), prop::collection::vec(key(), 0..3), prop::option::of(resume))
            .prop_map(|(question, push, want, resume)| SyncMessage::LeavesReply { question, push, want, resume }),
        (question(), entries()).prop_map(|(question, entries)| SyncMessage::Values { question, entries }),
        question().prop_map(|question| SyncMessage::ValuesAck { question }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn garbage_never_panics_and_never_holds_foreign_keys(
        garbage in prop::collection::vec(any_message(Ring::new(&[N1, N2, N3], 8, 2).ranges().map(|range| range.until).collect()), 1..40),
    ) {
        let mut cluster = cluster_with_differences();
        cluster.request(N1, N2);
        for message in garbage {
            cluster.deliver(N2, N1, message);
            cluster.deliver_next();
        }
        // The session finishes or is abandoned, and a later session repairs everything.
        cluster.settle();
        while cluster.nodes[&N1].sync.next_deadline().is_some() {
            cluster.pass_deadline(N1);
            cluster.settle();
        }
        cluster.finished(N1);
        cluster.run_session(N1, N2);
        cluster.assert_agree(N1, N2);
        let TestCluster { ring, nodes, .. } = &cluster;
        prop_assert!(nodes[&N1].table.scan(None).all(|(key, _)| ring.is_replica(N1, key)));
    }

    #[test]
    fn finished_session_is_complete_despite_lost_messages(lost in prop::collection::btree_set(0_usize..60, 0..20)) {
        let mut cluster = cluster_with_differences();
        cluster.lost = lost;
        cluster.request(N1, N2);
        cluster.settle();
        while cluster.nodes[&N1].sync.next_deadline().is_some() {
            prop_assert_eq!(cluster.finished(N1), []);
            cluster.pass_deadline(N1);
            cluster.settle();
        }
        prop_assert_eq!(cluster.finished(N1).len(), 1);
        cluster.assert_agree(N1, N2);
    }
}
