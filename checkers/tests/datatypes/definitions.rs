//! Compares the data type models with naive implementations of their definitions, on small random
//! recordings.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::record::{Datum, Process, Record, RecordedOperation, Recording};
use hearsay_checkers::{Case, CheckOptions, EventType, Judgement, Outcome, Verdict, judge};
use proptest::prelude::*;

use crate::soak;

/// A planned operation: its function, argument, result and outcome.
#[derive(Clone, Debug)]
struct Planned {
    f: &'static str,
    argument: Datum,
    result: Datum,
    kind: Option<EventType>,
}

/// Interleaves the operations of several processes. Each entry of `schedule` picks a process, which
/// completes its operation in flight or starts its next one.
fn recording(plans: Vec<Vec<Planned>>, schedule: &[prop::sample::Index]) -> Recording {
    let mut records = Vec::new();
    let mut next = vec![(0_usize, false); plans.len()];
    for pick in schedule {
        let ready: Vec<usize> = (0..plans.len()).filter(|process| next[*process].0 < plans[*process].len()).collect();
        if ready.is_empty() {
            break;
        }
        let process = ready[pick.index(ready.len())];
        let (at, open) = &mut next[process];
        let plan = &plans[process][*at];
        let client = Process::Client(process as u64);
        let mut record = match (*open, plan.kind) {
            (false, _) => Record::new(EventType::Invoke, client, plan.f, plan.argument.clone()),
            (true, Some(EventType::Ok)) => Record::new(EventType::Ok, client, plan.f, plan.result.clone()),
            (true, kind) => Record::new(kind.unwrap_or(EventType::Info), client, plan.f, plan.argument.clone()),
        };
        *at += usize::from(*open);
        *open = !*open;
        record.index = records.len() as u64;
        record.time = Some(records.len() as u64 * 1_000_000);
        records.push(record);
    }
    Recording { records, ..Recording::default() }
}

fn kind() -> impl Strategy<Value = Option<EventType>> {
    prop_oneof![
        6 => Just(Some(EventType::Ok)),
        1 => Just(Some(EventType::Fail)),
        1 => Just(Some(EventType::Info)),
    ]
}

fn recordings(operation: impl Strategy<Value = Planned> + 'static) -> impl Strategy<Value = Recording> {
    let plans = proptest::collection::vec(proptest::collection::vec(operation, 0..6), 1..4);
    let schedule = proptest::collection::vec(any::<prop::sample::Index>(), 0..36);
    (plans, schedule).prop_map(|(plans, schedule)| recording(plans, &schedule))
}

fn planned(f: &'static str, argument: Datum, result: Datum, kind: Option<EventType>) -> Planned {
    Planned { f, argument, result, kind }
}

fn verdict(recording: &Recording, model: &str, options: &CheckOptions) -> Verdict {
    let case = Case { recording: Some(recording.clone()), ..Case::default() };
    let verdict = judge(&case, &[model], options).unwrap().remove(0);
    let of_kinds: u64 = verdict.kinds.iter().map(|kind| kind.count).sum();
    assert_eq!(of_kinds, verdict.violations, "{verdict:?}");
    assert_eq!(verdict.judgement == Judgement::Violated, verdict.violations > 0, "{verdict:?}");
    assert!(!verdict.explanation.is_empty(), "{verdict:?}");
    verdict
}

fn result_of(recording: &Recording, model: &str) -> Judgement {
    verdict(recording, model, &CheckOptions::default()).judgement
}

fn all(recording: &Recording) -> Vec<RecordedOperation<'_>> {
    recording.operations().unwrap().all
}

fn judgement(broken: bool, unknown: bool) -> Judgement {
    match (broken, unknown) {
        (true, _) => Judgement::Violated,
        (_, true) => Judgement::Unknown,
        _ => Judgement::Holds,
    }
}

fn with_function<'o, 'r>(
    operations: &'o [RecordedOperation<'r>],
    f: &'static str,
) -> impl Iterator<Item = &'o RecordedOperation<'r>> {
    operations.iter().filter(move |operation| operation.f() == f)
}

fn set_operation() -> impl Strategy<Value = Planned> {
    let elements = proptest::collection::vec(0_i64..5, 0..5);
    prop_oneof![
        (0_i64..4, kind()).prop_map(|(e, kind)| planned("add", Datum::Int(e), Datum::Int(e), kind)),
        (elements, kind()).prop_map(|(items, kind)| planned("read", Datum::Nil, Datum::numbers(items), kind)),
    ]
}

fn may_be_added(operations: &[RecordedOperation<'_>], element: &Datum) -> bool {
    with_function(operations, "add").any(|add| add.argument() == element && add.outcome != Outcome::Fail)
}

fn naive_set(recording: &Recording) -> Judgement {
    let operations = all(recording);
    let last = with_function(&operations, "read").filter(|read| read.is_ok()).max_by_key(|read| read.ended);
    let Some(last) = last else { return Judgement::Unknown };
    let found: BTreeSet<&Datum> = last.value().items().unwrap().iter().collect();
    let before = |add: &&RecordedOperation<'_>| add.is_ok() && add.ended.unwrap() < last.began;
    let lost = with_function(&operations, "add").filter(before).any(|add| !found.contains(add.argument()));
    let unexpected = found.iter().any(|element| !may_be_added(&operations, element));
    judgement(lost || unexpected, with_function(&operations, "add").filter(before).count() == 0)
}

/// Classifies each element by examining every pair of a read and an element.
fn naive_set_full(recording: &Recording, linearizable: bool) -> Judgement {
    let operations = all(recording);
    let reads: Vec<_> = with_function(&operations, "read").filter(|read| read.is_ok()).collect();
    let holds = |read: &RecordedOperation<'_>, element: &Datum| read.value().items().unwrap().contains(element);

    let elements: BTreeSet<&Datum> = with_function(&operations, "add").map(|add| add.argument()).collect();
    let mut broken = false;
    let mut stable = 0;
    for element in &elements {
        let adds = with_function(&operations, "add").filter(|add| add.argument() == *element && add.is_ok());
        let seen = reads.iter().copied().filter(|read| holds(read, element));
        let known = adds.chain(seen).filter_map(|operation| operation.ended).min();
        let present = reads.iter().filter(|read| holds(read, element)).map(|read| read.began).max();
        let absent = reads.iter().filter(|read| !holds(read, element)).map(|read| read.began).max();
        let lacked_though_known = known.is_some() && absent > known;
        if present.is_some() && present > absent {
            stable += 1;
            broken |= linearizable && lacked_though_known;
        } else {
            broken |= lacked_though_known;
        }
    }

    for read in &reads {
        let items = read.value().items().unwrap();
        let added: Vec<&Datum> = items.iter().filter(|item| may_be_added(&operations, item)).collect();
        broken |= added.len() < items.len();
        broken |= added.iter().collect::<BTreeSet<_>>().len() < added.len();
    }

    // An acknowledged element that was never read may be lost if all reads after the last add failed.
    let acknowledged = || with_function(&operations, "add").filter(|add| add.is_ok());
    let last_add = acknowledged().filter_map(|add| add.ended).max();
    let final_reads: Vec<_> = with_function(&operations, "read").filter(|read| Some(read.began) > last_add).collect();
    let final_reads_failed = !final_reads.is_empty() && final_reads.iter().all(|read| !read.is_ok());
    let has_unread = acknowledged().any(|add| !reads.iter().any(|read| holds(read, add.argument())));

    judgement(broken, stable == 0 || (final_reads_failed && has_unread))
}

fn counter_operation() -> impl Strategy<Value = Planned> {
    prop_oneof![
        (-2_i64..4, kind()).prop_map(|(n, kind)| planned("add", Datum::Int(n), Datum::Int(n), kind)),
        (-1_i64..6, kind()).prop_map(|(n, kind)| planned("read", Datum::Nil, Datum::Int(n), kind)),
    ]
}

/// Lists every total that each read may return.
fn naive_counter(recording: &Recording) -> Judgement {
    let operations = all(recording);
    let mut broken = false;
    for read in with_function(&operations, "read").filter(|read| read.is_ok()) {
        let mut totals = BTreeSet::from([0]);
        for add in with_function(&operations, "add").filter(|add| add.outcome != Outcome::Fail) {
            let with_add: BTreeSet<i64> = totals.iter().map(|total| total + add.argument().as_int().unwrap()).collect();
            if add.is_ok() && add.ended < Some(read.began) {
                totals = with_add;
            } else if Some(add.began) < read.ended {
                totals.extend(with_add);
            }
        }
        broken |= !totals.contains(&read.value().as_int().unwrap());
    }
    judgement(broken, !operations.iter().any(RecordedOperation::is_ok))
}

fn queue_operation() -> impl Strategy<Value = Planned> {
    let elements = proptest::collection::vec(0_i64..4, 0..3);
    prop_oneof![
        3 => (0_i64..4, kind()).prop_map(|(e, kind)| planned("enqueue", Datum::Int(e), Datum::Int(e), kind)),
        3 => (0_i64..4, kind()).prop_map(|(e, kind)| planned("dequeue", Datum::Nil, Datum::Int(e), kind)),
        1 => (elements, kind()).prop_map(|(items, kind)| planned("drain", Datum::Nil, Datum::numbers(items), kind)),
    ]
}

/// Returns each dequeued element with the position at which its dequeue completed.
fn taken(operations: &[RecordedOperation<'_>]) -> Vec<(u32, Datum)> {
    let mut taken = Vec::new();
    for operation in operations.iter().filter(|operation| operation.is_ok()) {
        match operation.f() {
            "dequeue" => taken.push((operation.ended.unwrap(), operation.value().clone())),
            "drain" => {
                let items = operation.value().items().unwrap();
                taken.extend(items.iter().map(|item| (operation.ended.unwrap(), item.clone())));
            }
            _ => {}
        }
    }
    taken
}

/// Checks that no element is ever dequeued more often than its enqueues have begun.
fn naive_queue(recording: &Recording) -> Judgement {
    let operations = all(recording);
    let taken = taken(&operations);
    let broken = taken.iter().any(|(at, element)| {
        let out = taken.iter().filter(|(when, other)| when <= at && other == element).count();
        let enqueues = with_function(&operations, "enqueue").filter(|enqueue| enqueue.outcome != Outcome::Fail);
        out > enqueues.filter(|enqueue| enqueue.began < *at && enqueue.argument() == element).count()
    });
    judgement(broken, taken.is_empty())
}

fn naive_total_queue(recording: &Recording) -> Judgement {
    let operations = all(recording);
    let taken: Vec<Datum> = taken(&operations).into_iter().map(|(_, element)| element).collect();
    let mut left = taken.clone();
    let found_empty = |operation: &&RecordedOperation<'_>| match operation.f() {
        "drain" => operation.is_ok(),
        "dequeue" => operation.outcome != Outcome::Info && operation.completion.unwrap().value.is_nil(),
        _ => false,
    };
    let emptied = operations.iter().filter(found_empty).map(|operation| operation.began).max();
    let mut enqueues: Vec<_> = with_function(&operations, "enqueue").filter(|enqueue| enqueue.is_ok()).collect();
    enqueues.sort_by_key(|enqueue| enqueue.ended);
    // An element that was enqueued after a drain may still be in the queue.
    let has_drain = with_function(&operations, "drain").any(RecordedOperation::is_ok);
    let mut lost = 0;
    let mut remaining = 0;
    for enqueue in enqueues {
        match left.iter().position(|element| element == enqueue.argument()) {
            Some(at) => drop(left.swap_remove(at)),
            None if has_drain && enqueue.ended >= emptied => remaining += 1,
            None => lost += 1,
        }
    }
    let unexpected =
        taken.iter().any(|element| with_function(&operations, "enqueue").all(|other| other.argument() != element));
    let open = |f| with_function(&operations, f).filter(|operation| operation.outcome == Outcome::Info).count();
    let surely_lost = lost > open("dequeue") && open("drain") == 0;
    let acknowledged = with_function(&operations, "enqueue").any(RecordedOperation::is_ok);
    judgement(surely_lost || unexpected, lost + remaining > 0 || !acknowledged || taken.is_empty())
}

fn id_operation() -> impl Strategy<Value = Planned> {
    (0_i64..12, kind()).prop_map(|(id, kind)| planned("generate", Datum::Nil, Datum::Int(id), kind))
}

fn naive_unique_ids(recording: &Recording) -> Judgement {
    let operations = all(recording);
    let ids: Vec<&Datum> = operations.iter().filter_map(RecordedOperation::result).collect();
    let twice = (1..ids.len()).any(|at| ids[..at].contains(&ids[at]));
    judgement(twice, ids.len() < 2)
}

fn fork_operation() -> impl Strategy<Value = Planned> {
    let read = |key: i64, value: Datum| Datum::List(vec![Datum::keyword("r"), Datum::Int(key), value]);
    let value = || prop_oneof![Just(Datum::Nil), Just(Datum::Int(1))];
    (0_i64..2, value(), value(), value(), kind()).prop_map(move |(group, a, b, c, kind)| {
        let keys = [group * 3, group * 3 + 1, group * 3 + 2];
        let asked = keys.map(|key| read(key, Datum::Nil));
        let saw = [read(keys[2], c), read(keys[0], a), read(keys[1], b)];
        planned("txn", Datum::List(asked.to_vec()), Datum::List(saw.to_vec()), kind)
    })
}

/// Compares every pair of reads of a group.
fn naive_long_fork(recording: &Recording) -> Judgement {
    let operations = all(recording);
    let mut reads: Vec<BTreeMap<i64, bool>> = Vec::new();
    for value in operations.iter().filter_map(RecordedOperation::result) {
        let saw = |micro: &Datum| {
            let [_, key, value] = micro.as_list().unwrap() else { panic!("{micro}") };
            (key.as_int().unwrap(), !value.is_nil())
        };
        reads.push(value.as_list().unwrap().iter().map(saw).collect());
    }
    let mut broken = false;
    let mut pairs = 0;
    for (at, a) in reads.iter().enumerate() {
        for b in reads[..at].iter().filter(|b| b.keys().eq(a.keys())) {
            pairs += 1;
            let more = |x: &BTreeMap<i64, bool>, y: &BTreeMap<i64, bool>| x.iter().any(|(key, saw)| *saw && !y[key]);
            broken |= more(a, b) && more(b, a);
        }
    }
    judgement(broken, pairs == 0)
}

fn bank_operation() -> impl Strategy<Value = Planned> {
    let balances = proptest::collection::btree_map(0_i64..3, prop_oneof![Just(None), (-1_i64..4).prop_map(Some)], 1..4);
    prop_oneof![
        3 => (balances, kind()).prop_map(|(balances, kind)| {
            let entry = |(account, balance): (i64, Option<i64>)| (Datum::Int(account), balance.map_or(Datum::Nil, Datum::Int));
            planned("read", Datum::Nil, Datum::Map(balances.into_iter().map(entry).collect()), kind)
        }),
        3 => (0_i64..4, kind()).prop_map(|(a, kind)| {
            let balances = [(Datum::Int(0), Datum::Int(a)), (Datum::Int(1), Datum::Int(3 - a))];
            planned("read", Datum::Nil, Datum::Map(balances.to_vec()), kind)
        }),
        1 => kind().prop_map(|kind| planned("transfer", Datum::Nil, Datum::Nil, kind)),
    ]
}

fn naive_bank(recording: &Recording) -> Judgement {
    let operations = all(recording);
    let reads: Vec<&[(Datum, Datum)]> =
        with_function(&operations, "read").filter_map(|read| read.result()?.entries()).collect();
    let Some(first) = reads.first() else { return Judgement::Unknown };
    let total = |read: &[(Datum, Datum)]| read.iter().filter_map(|(_, balance)| balance.as_int()).sum::<i64>();
    // These transfers name no accounts, so they may have opened any account.
    let may_open = with_function(&operations, "transfer").any(|transfer| transfer.outcome != Outcome::Fail);
    let broken = |read: &&[(Datum, Datum)]| {
        read.iter().any(|(account, balance)| {
            !(may_open || first.iter().any(|(known, _)| known == account))
                || balance.as_int().is_none_or(|balance| balance < 0)
        }) || total(read) != total(first)
    };
    judgement(reads.iter().any(broken), reads.len() < 2)
}

/// Generates publishes and deliveries on three nodes, and sometimes a crash.
fn broadcasts() -> impl Strategy<Value = Recording> {
    let event = (0_usize..6, 0_i64..3, 1_u8..4).prop_map(|(choice, message, node)| {
        let (f, kind) = match choice {
            0 => ("publish", EventType::Invoke),
            1 => ("publish", EventType::Ok),
            _ => ("deliver", EventType::Ok),
        };
        let mut record = Record::new(kind, Process::Client(u64::from(node)), f, Datum::Int(message));
        record.node = Some(format!("n{node}").into());
        record
    });
    (proptest::collection::vec(event, 0..14), proptest::option::of(1_u8..4)).prop_map(|(mut records, crashed)| {
        records.extend(crashed.map(|node| {
            let node = Datum::keyword(&format!("n{node}"));
            Record::new(EventType::Info, Process::Named("nemesis".into()), "crash", node)
        }));
        for (at, record) in records.iter_mut().enumerate() {
            record.index = at as u64;
        }
        Recording { records, ..Recording::default() }
    })
}

/// Checks each of the four broadcast properties for every message and node.
fn naive_broadcast(recording: &Recording) -> Judgement {
    let records = &recording.records;
    let publishes = |record: &&Record| record.f.as_ref() == "publish" && record.kind == EventType::Invoke;
    let deliveries: Vec<&Record> = records.iter().filter(|record| record.f.as_ref() == "deliver").collect();
    let crashed: Vec<&str> = records
        .iter()
        .filter(|record| record.f.as_ref() == "crash")
        .filter_map(|record| record.value.as_name())
        .collect();
    let nodes: BTreeSet<&str> = records
        .iter()
        .filter(|record| publishes(record) || record.f.as_ref() == "deliver")
        .filter_map(|record| record.node.as_deref())
        .collect();

    let first = |message: &Datum| records.iter().find(|record| publishes(record) && record.value == *message);
    let delivered = |message: &Datum, node: &str| {
        deliveries.iter().filter(|record| record.value == *message && record.node.as_deref() == Some(node)).count()
    };
    let created =
        deliveries.iter().any(|record| first(&record.value).is_none_or(|publish| publish.index > record.index));
    let duplicated = deliveries.iter().any(|record| delivered(&record.value, record.node.as_deref().unwrap()) > 1);

    let mut missing = false;
    for publish in records.iter().filter(publishes) {
        let publish = first(&publish.value).unwrap();
        let acknowledged = records.iter().any(|record| {
            record.f.as_ref() == "publish"
                && record.kind == EventType::Ok
                && record.value == publish.value
                && record.index > publish.index
        });
        let anywhere = deliveries.iter().any(|record| record.value == publish.value);
        for node in nodes.iter().filter(|node| !crashed.contains(node)) {
            let own = acknowledged && publish.node.as_deref() == Some(node);
            missing |= delivered(&publish.value, node) == 0 && (own || anywhere);
        }
    }

    judgement(created || duplicated || missing, deliveries.is_empty() || nodes.len() < 2)
}

/// Generates view samples from four nodes.
fn views() -> impl Strategy<Value = Recording> {
    let peers = |most| proptest::collection::vec(0_usize..4, 0..most);
    let lonely = (0_usize..4, peers(4), peers(3), Just(false));
    let honest = (0_usize..4, Just(vec![]), peers(2), Just(true));
    let sample = prop_oneof![1 => lonely, 6 => honest];
    proptest::collection::vec(sample, 0..7).prop_map(|samples| {
        let name = |node: usize| Datum::keyword(&format!("n{node}"));
        let mut records = Vec::new();
        for (at, (node, active, passive, ring)) in samples.into_iter().enumerate() {
            // Usually use a ring, so that some cases hold.
            let active = if ring { vec![(node + 1) % 4, (node + 3) % 4] } else { active };
            let passive = if ring { vec![(node + 2) % 4] } else { passive };
            let list = |peers: Vec<usize>| Datum::List(peers.into_iter().map(name).collect());
            let mut entries =
                vec![(Datum::keyword("active"), list(active)), (Datum::keyword("passive"), list(passive))];
            entries.sort();
            let mut record =
                Record::new(EventType::Ok, Process::Named(format!("n{node}").into()), "view", Datum::Map(entries));
            record.index = at as u64;
            records.push(record);
        }
        Recording { records, ..Recording::default() }
    })
}

/// Checks the views, and computes reachability by brute force.
fn naive_views(recording: &Recording) -> Judgement {
    let peers = |record: &Record, part: &str| -> Vec<String> {
        record.value.get(part).unwrap().items().unwrap().iter().map(|peer| peer.as_name().unwrap().to_owned()).collect()
    };
    let node = |record: &Record| record.process.to_string();
    let mut broken = false;
    let mut last: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for record in &recording.records {
        let active = peers(record, "active");
        let passive = peers(record, "passive");
        for view in [&active, &passive] {
            broken |= view.contains(&node(record));
            broken |= view.iter().collect::<BTreeSet<_>>().len() < view.len();
        }
        broken |= active.iter().any(|peer| passive.contains(peer)) || active.len() > 5;
        last.insert(node(record), active);
    }
    let linked = |a: &str, b: &str| last[a].iter().any(|peer| peer == b);
    let nodes: Vec<&String> = last.keys().collect();
    broken |= nodes.iter().any(|a| nodes.iter().any(|b| a != b && linked(a, b) && !linked(b, a)));
    let mut is_split = false;
    for start in &nodes {
        let mut reached = BTreeSet::from([*start]);
        for _ in 0..nodes.len() {
            let more: Vec<&String> = reached.iter().filter_map(|node| last.get(*node)).flatten().collect();
            reached.extend(more);
        }

        // A peer without a sample may lead to the other nodes.
        let misses_some = nodes.iter().any(|node| !reached.contains(node));
        is_split |= misses_some;
        broken |= misses_some && reached.iter().all(|node| last.contains_key(*node));
    }
    judgement(broken, nodes.len() < 2 || is_split)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: soak::cases(10_000), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn set_matches_its_definition(recording in recordings(set_operation())) {
        prop_assert_eq!(result_of(&recording, "set"), naive_set(&recording));
    }

    #[test]
    fn set_full_matches_its_definition(recording in recordings(set_operation()), linearizable: bool) {
        let mut options = CheckOptions::default();
        options.data.set_linearizable = linearizable;
        let result_of = verdict(&recording, "set-full", &options).judgement;
        prop_assert_eq!(result_of, naive_set_full(&recording, linearizable));
    }

    #[test]
    fn counter_matches_its_definition(recording in recordings(counter_operation())) {
        prop_assert_eq!(result_of(&recording, "counter"), naive_counter(&recording));
    }

    #[test]
    fn queue_matches_its_definition(recording in recordings(queue_operation())) {
        prop_assert_eq!(result_of(&recording, "queue"), naive_queue(&recording));
    }

    #[test]
    fn total_queue_matches_its_definition(recording in recordings(queue_operation())) {
        prop_assert_eq!(result_of(&recording, "total-queue"), naive_total_queue(&recording));
    }

    #[test]
    fn unique_ids_matches_its_definition(recording in recordings(id_operation())) {
        prop_assert_eq!(result_of(&recording, "unique-ids"), naive_unique_ids(&recording));
    }

    #[test]
    fn long_fork_matches_its_definition(recording in recordings(fork_operation())) {
        prop_assert_eq!(result_of(&recording, "long-fork"), naive_long_fork(&recording));
    }

    #[test]
    fn bank_matches_its_definition(recording in recordings(bank_operation())) {
        prop_assert_eq!(result_of(&recording, "bank"), naive_bank(&recording));
    }

    #[test]
    fn broadcast_matches_its_definition(recording in broadcasts()) {
        prop_assert_eq!(result_of(&recording, "broadcast"), naive_broadcast(&recording));
    }

    #[test]
    fn views_matches_its_definition(recording in views()) {
        prop_assert_eq!(result_of(&recording, "views"), naive_views(&recording));
    }
}

/// Builds a recording of sequential calls. Each is a key, function, argument, result and outcome.
fn keyed(calls: &[(i64, &str, Datum, Datum, EventType)]) -> Recording {
    let mut records = Vec::new();
    for (number, (key, f, argument, result, kind)) in (0..).zip(calls) {
        for (kind, value) in [(EventType::Invoke, argument), (*kind, result)] {
            let mut record = Record::new(kind, Process::Client(number), f, value.clone());
            record.key = Some(Datum::Int(*key));
            record.index = records.len() as u64;
            records.push(record);
        }
    }
    Recording { records, ..Recording::default() }
}

#[test]
fn idle_key_does_not_change_the_verdict() {
    use EventType::{Fail, Info, Ok};
    let add = |key, element, kind| (key, "add", Datum::Int(element), Datum::Int(element), kind);
    let remove = |key, element| (key, "remove", Datum::numbers([element]), Datum::numbers([element]), Ok);
    let read = |key, elements: &[i64]| (key, "read", Datum::Nil, Datum::numbers(elements.iter().copied()), Ok);
    let check = |model, calls: &[_]| {
        let verdict = verdict(&keyed(calls), model, &CheckOptions::default());
        (verdict.judgement, verdict.evidence.get("idle_keys").copied())
    };
    let set = |of_second| check("set", &[add(1, 7, Ok), add(2, 8, of_second), read(1, &[7]), read(2, &[])]);
    assert_eq!(set(Info), (Judgement::Holds, Some(1.0)));
    assert_eq!(set(Ok), (Judgement::Violated, None), "an acknowledged element is missing");
    assert_eq!(check("set", &[add(1, 7, Fail), add(2, 8, Fail), read(1, &[]), read(2, &[])]).0, Judgement::Unknown);

    let count = |read: Datum| {
        check(
            "counter",
            &[add(1, 7, Ok), (1, "read", Datum::Nil, Datum::Int(7), Ok), (2, "read", Datum::Nil, read, Ok)],
        )
    };
    assert_eq!(count(Datum::text("garbage")), (Judgement::Unknown, None), "a malformed key is not idle");

    let removed = [add(1, 7, Ok), remove(1, 7), read(1, &[])];
    let check_with_removal = |calls: &[_]| check("removals", &[&removed, calls].concat());
    assert_eq!(check_with_removal(&[add(2, 8, Ok), read(2, &[8])]), (Judgement::Holds, Some(1.0)));
    assert_eq!(
        check_with_removal(&[add(2, 8, Ok), remove(2, 8)]),
        (Judgement::Unknown, None),
        "the key was never read"
    );
}
