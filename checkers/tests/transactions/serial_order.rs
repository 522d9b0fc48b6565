//! Validates the serial orders that the checker returns, by executing them with an independent
//! implementation.

use std::collections::{BTreeMap, BTreeSet};

use crate::support::database::{self, Isolation, Op, Shape, Txn};
use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::transactions::notation;
use hearsay_checkers::{Case, CheckOptions, Linearization, OpIndex, Outcome, linearizations};

const LEVELS: [&str; 3] = ["serializable", "strong-session-serializable", "strict-serializable"];

fn order(case: &Case, level: &str) -> Linearization {
    let mut found = linearizations(case, level, &CheckOptions::default());
    assert_eq!(found.len(), 1, "{level}: {found:?}");
    found.remove(0)
}

fn parse_case(text: &str) -> Case {
    Case { transactions: Some(notation::transactions(text).unwrap()), ..Case::default() }
}

/// Executes the transactions in order and asserts that their reads match. With `lists`, writes are
/// appends.
fn execute(txns: &[Txn], order: &[OpIndex], lists: bool) {
    let by_index: BTreeMap<OpIndex, &Txn> = txns.iter().map(|txn| (OpIndex(txn.invoked), txn)).collect();
    let mut state: BTreeMap<usize, Vec<i64>> = BTreeMap::new();
    for index in order {
        let txn = by_index[index];
        for op in &txn.ops {
            match op {
                Op::Write(key, value) => {
                    let state = state.entry(*key).or_default();
                    if !lists {
                        state.clear();
                    }
                    state.push(*value);
                }
                Op::Read(key, read) if txn.outcome == Outcome::Ok => {
                    assert_eq!(state.get(key).map_or(&[][..], Vec::as_slice), read, "{index:?} read key {key}");
                }
                Op::Read(..) => {}
            }
        }
    }
    let placed: BTreeSet<&OpIndex> = order.iter().collect();
    assert_eq!(placed.len(), order.len(), "each transaction appears once");
    for (index, txn) in by_index {
        assert!(txn.outcome != Outcome::Ok || placed.contains(&index), "{index:?} completed but is not in the order");
    }
}

#[test]
fn serial_order_explains_every_read() {
    for seed in 0..20 {
        for lists in [true, false] {
            let shape = Shape {
                isolation: Isolation::Serializable,
                lists,
                transactions: 60,
                operations: 3,
                processes: 5,
                keys: 4,
                writes_per_key: 12,
                seed,
            };
            let mut txns = database::simulate(shape);
            // Make some transactions indeterminate.
            for txn in txns.iter_mut().step_by(9) {
                txn.outcome = Outcome::Info;
            }
            let case = Case { transactions: Some(database::history(&txns, lists)), ..Case::default() };

            for level in LEVELS {
                println!("seed {seed}, lists {lists}, {level}");
                let found = order(&case, level);
                assert_eq!((&found.key, found.left_out.as_slice()), (&None, &[][..]));
                execute(&txns, &found.order, lists);
                assert_eq!(order(&case, level), found, "the order is deterministic");

                if level == "strict-serializable" {
                    let spans: BTreeMap<OpIndex, &Txn> = txns.iter().map(|txn| (OpIndex(txn.invoked), txn)).collect();
                    for (at, later) in found.order.iter().enumerate() {
                        let began = |earlier: &OpIndex| spans[earlier].invoked;
                        let latest = found.order[..at].iter().map(began).max().unwrap_or_default();
                        let later = spans[later];
                        assert!(
                            later.outcome != Outcome::Ok || later.completed >= latest,
                            "the order respects real time"
                        );
                    }
                }
            }
        }
    }
}

#[test]
fn serial_order_uses_record_indices() {
    let file = "{:index 7, :process 0, :type :invoke, :f :txn, :value [[:r 1 nil]]}\n\
                {:index 8, :process 1, :type :invoke, :f :txn, :value [[:append 1 5]]}\n\
                {:index 9, :process 1, :type :ok, :f :txn, :value [[:append 1 5]]}\n\
                {:index 10, :process 0, :type :ok, :f :txn, :value [[:r 1 [5]]]}\n";
    let recording = read_recording(file.as_bytes(), &ImportOptions::default()).unwrap();
    let case = Case { recording: Some(recording), ..Case::default() };
    for level in LEVELS {
        assert_eq!(order(&case, level).order, [OpIndex(8), OpIndex(7)], "{level}");
    }
    assert_eq!(
        linearizations(&case, "snapshot-isolation", &CheckOptions::default()),
        [],
        "the level requires no total order"
    );
}

#[test]
fn contradicting_transactions_are_listed() {
    let skew =
        "p0 txn r(x)=[] append(y,1) [0..10]\np1 txn r(y)=[] append(x,1) [0..10]\np2 txn r(x)=[1] r(y)=[1] [20..30]";
    let found = order(&parse_case(skew), "serializable");
    assert_eq!((found.order.len(), found.left_out.len()), (0, 2), "{found:?}");
    // The stale read violates only real time, so a serial order still exists.
    let stale = parse_case("p0 txn append(x,1) [0..10]\np1 txn r(x)=[] [20..30]\np2 txn r(x)=[1] [40..50]");
    assert_eq!(order(&stale, "serializable").left_out, []);
    assert_eq!(order(&stale, "strict-serializable").left_out.len(), 2);
}
