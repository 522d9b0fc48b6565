//! Checks isolation levels on longer histories of simulated databases. Each database must satisfy
//! its own level, and anomalies that are planted in a correct history must be found and named.

use crate::support::database::{Isolation, Op, Shape, Txn, draw, history, simulate};
use hearsay_checkers::transactions::{Analysis, Anomaly, Level, Scope, analyse};
use hearsay_checkers::{Case, CheckOptions, Judgement, Outcome, anomaly_svg, judge};

const SHAPE: Shape = Shape {
    isolation: Isolation::Serializable,
    lists: true,
    transactions: 300,
    operations: 4,
    processes: 8,
    keys: 6,
    writes_per_key: 30,
    seed: 0,
};

fn analyze(txns: &[Txn], lists: bool) -> Analysis {
    analyse(&history(txns, lists), &CheckOptions::default())
}

fn assert_level(analysis: &Analysis, level: Level, expected: Judgement, context: &str) {
    let verdict = analysis.level(level);
    assert_eq!(verdict.judgement, expected, "{context}, {}: {}", level.name(), verdict.reason);
}

#[test]
fn a_serializable_database_satisfies_every_level() {
    for seed in 0..12 {
        for lists in [true, false] {
            let analysis = analyze(&simulate(Shape { seed, lists, ..SHAPE }), lists);
            for level in Level::ALL {
                assert_level(&analysis, level, Judgement::Holds, &format!("seed {seed}, lists {lists}"));
            }
            assert_eq!((analysis.strongest(), analysis.findings), (vec![Level::StrictSerializable], vec![]));
        }
    }
}

#[test]
fn a_long_history_with_late_replies_satisfies_each_level_alone() {
    let mut txns = simulate(Shape { lists: false, transactions: 2_000, keys: 10, writes_per_key: 20, ..SHAPE });
    let mut seed = 1;
    for (process, txn) in txns.iter_mut().enumerate() {
        txn.process = process;
        txn.completed += draw(&mut seed, 40) as u64;
    }

    let case = Case { transactions: Some(history(&txns, false)), ..Case::default() };
    for verdict in judge(&case, &Level::ALL.map(Level::name), &CheckOptions::default()).unwrap() {
        assert_eq!(verdict.judgement, Judgement::Holds, "{}: {:?}", verdict.checker, verdict.explanation);
    }
}

#[test]
fn snapshot_database_shows_only_write_skew() {
    let mut skewed = 0;
    for seed in 0..12 {
        for lists in [true, false] {
            let shape = Shape { seed, lists, isolation: Isolation::Snapshot, ..SHAPE };
            let analysis = analyze(&simulate(shape), lists);
            let context = format!("seed {seed}, lists {lists}");
            assert_level(&analysis, Level::StrongSnapshotIsolation, Judgement::Holds, &context);
            skewed += u64::from(analysis.level(Level::Serializable).judgement == Judgement::Violated);
            let is_skew = |anomaly| matches!(anomaly, Anomaly::G2Item(_) | Anomaly::NoOrder(_));
            assert!(
                analysis.findings.iter().all(|finding| is_skew(finding.anomaly)),
                "{context}: {:?}",
                analysis.findings
            );
        }
    }
    assert!(skewed > 18, "{skewed} of 24 histories of snapshots are not serializable");
}

#[test]
fn read_committed_database_loses_updates() {
    for seed in 0..12 {
        let shape = Shape { seed, isolation: Isolation::ReadCommitted, ..SHAPE };
        let analysis = analyze(&simulate(shape), true);
        let context = format!("seed {seed}");
        assert_level(&analysis, Level::ReadCommitted, Judgement::Holds, &context);
        assert_level(&analysis, Level::SnapshotIsolation, Judgement::Violated, &context);
        assert_level(&analysis, Level::ConsistentView, Judgement::Violated, &context);
        assert!(analysis.findings.iter().any(|finding| finding.anomaly == Anomaly::LostUpdate), "{context}");
    }
}

/// Picks a random external read of a committed transaction, as (transaction, operation) indices.
/// The read is longer than the concurrent transactions can have written.
fn some_read(txns: &[Txn], seed: &mut u64) -> (usize, usize) {
    let from = draw(seed, txns.len());
    let at = (0..txns.len()).map(|at| (from + at) % txns.len());
    let read = |at: usize| {
        let ops = &txns[at].ops;
        let position = ops.iter().enumerate().position(|(position, op)| {
            let Op::Read(key, read) = op else { return false };
            let own = ops[..position].iter().any(|op| matches!(op, Op::Write(written_key, _) if written_key == key));
            read.len() > 14 && !own
        })?;
        Some((at, position))
    };
    at.filter(|at| txns[*at].outcome == Outcome::Ok).find_map(read).expect("some transaction read something")
}

fn assert_planted_anomaly_found(
    context: &str,
    plant: impl Fn(&mut Vec<Txn>, &mut u64),
    expected: &[Anomaly],
    broken: Level,
) {
    for seed in 0..12 {
        let mut txns = simulate(Shape { seed, ..SHAPE });
        plant(&mut txns, &mut (seed + 1_000));
        let history = history(&txns, true);
        let analysis = analyse(&history, &CheckOptions::default());
        let found: Vec<Anomaly> = analysis.findings.iter().map(|finding| finding.anomaly).collect();
        assert!(expected.iter().any(|anomaly| found.contains(anomaly)), "{context}, seed {seed}: {found:?}");
        assert_level(&analysis, broken, Judgement::Violated, context);
        for finding in &analysis.findings {
            assert!(finding.sentences.len() >= 2 && anomaly_svg(&history, finding).ends_with("</svg>\n"));
        }
    }
}

#[test]
fn planted_anomalies_are_found() {
    assert_planted_anomaly_found(
        "a read misses all but the oldest element",
        |txns, seed| {
            let (at, position) = some_read(txns, seed);
            let Op::Read(_, read) = &mut txns[at].ops[position] else { unreachable!("the operation is a read") };
            read.truncate(1);
        },
        &[
            Anomaly::GSingle(Scope::Plain),
            Anomaly::GSingle(Scope::RealTime),
            Anomaly::G2Item(Scope::RealTime),
            Anomaly::G1b,
            Anomaly::UnrepeatableRead,
            Anomaly::G2Item(Scope::Plain),
            Anomaly::LostUpdate,
        ],
        Level::StrictSerializable,
    );

    assert_planted_anomaly_found(
        "a read has two elements in the wrong order",
        |txns, seed| {
            let (at, position) = some_read(txns, seed);
            let Op::Read(_, read) = &mut txns[at].ops[position] else { unreachable!("the operation is a read") };
            let last = read.len() - 1;
            read.swap(last, last - 1);
        },
        &[
            Anomaly::IncompatibleOrder,
            Anomaly::G0(Scope::RealTime),
            Anomaly::G1c(Scope::RealTime),
            Anomaly::G1c(Scope::Plain),
            Anomaly::GSingle(Scope::RealTime),
        ],
        Level::StrictSerializable,
    );

    assert_planted_anomaly_found(
        "an element is read twice",
        |txns, seed| {
            let (at, position) = some_read(txns, seed);
            let Op::Read(_, read) = &mut txns[at].ops[position] else { unreachable!("the operation is a read") };
            read.push(read[0]);
        },
        &[Anomaly::DuplicateElements],
        Level::ReadUncommitted,
    );

    assert_planted_anomaly_found(
        "a read returns what nobody wrote",
        |txns, seed| {
            let (at, position) = some_read(txns, seed);
            let Op::Read(_, read) = &mut txns[at].ops[position] else { unreachable!("the operation is a read") };
            read.push(1_000_000);
        },
        &[Anomaly::GarbageRead],
        Level::ReadUncommitted,
    );

    assert_planted_anomaly_found(
        "whoever wrote what was read is said to be aborted",
        |txns, seed| {
            let (at, position) = some_read(txns, seed);
            let Op::Read(key, read) = &txns[at].ops[position] else { unreachable!("the operation is a read") };
            let key = *key;
            let last = *read.last().unwrap();
            let wrote = |op: &Op| matches!(op, Op::Write(written_key, value) if (*written_key, *value) == (key, last));
            let writer = txns.iter_mut().find(|txn| txn.ops.iter().any(wrote)).unwrap();
            writer.outcome = Outcome::Fail;
        },
        &[Anomaly::G1a],
        Level::ReadCommitted,
    );

    assert_planted_anomaly_found(
        "a write is left out of its transaction",
        |txns, seed| {
            let (at, position) = some_read(txns, seed);
            let Op::Read(key, read) = &txns[at].ops[position] else { unreachable!("the operation is a read") };
            let key = *key;
            let last = *read.last().unwrap();
            for txn in txns.iter_mut() {
                txn.ops
                    .retain(|op| !matches!(op, Op::Write(written_key, value) if (*written_key, *value) == (key, last)));
            }
        },
        &[Anomaly::GarbageRead],
        Level::ReadUncommitted,
    );
}
