//! Tests of the generators, and of the conversion from planned actions to operations.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::record::Datum;
use serde_json::{Value, json};

use super::*;
use crate::Action;
use crate::workload::WorkloadSpec;

fn write(key: &str, value: u64) -> Action {
    Action::Write { key: key.to_owned(), value }
}

#[test]
fn money_stays_in_its_bank() {
    for keys in [1, 2, 5] {
        let accounts: Vec<String> = (keys..2 * keys).map(|key| format!("k{key}")).collect();
        let all = Datum::List(accounts.iter().map(|account| Datum::text(account)).collect());
        for account in &accounts {
            let read = DataType::Bank.operation(&Action::Read { key: account.clone() }, keys);
            assert_eq!((read.f, read.key.as_ref(), &read.value), ("read", accounts.first(), &all));
            for value in 1..50 {
                let transfer = DataType::Bank.operation(&write(account, value), keys);
                let Datum::List(parts) = &transfer.value else { panic!("{transfer:?}") };
                assert_eq!((transfer.f, &transfer.key), ("transfer", &read.key));
                assert_eq!(parts[0], Datum::text(account));
                let to_another = keys == 1 || parts[1] != parts[0];
                assert!(to_another && accounts.iter().any(|other| parts[1] == Datum::text(other)), "{transfer:?}");
            }
        }
    }
}

#[test]
fn queues_are_filled_emptied_and_drained() {
    let function = |action| DataType::Queue.operation(&action, 5).f;
    let key = || "k1".to_owned();
    let all = [write("k1", 7), Action::Delete { key: key() }, Action::Read { key: key() }].map(function);
    assert_eq!(all, ["enqueue", "dequeue", "drain"]);
}

fn spec(data: DataType, settings: Value) -> WorkloadSpec {
    let load = json!({
        "keys": 5, "clients": 6, "rate_per_s": 100, "mix": {"read": 30, "write": 70, "delete": 0},
        "read_level": "quorum", "write_level": "quorum", "sticky_clients": 0, "key_choice": "zipf",
        "client_timeout_ms": 2000, "overdue_skip_ms": 1000, "key_life_ms": 4000, "settings": settings,
    });
    WorkloadSpec::Data(DataSpec { data, load: serde_json::from_value(load).unwrap() })
}

#[test]
fn every_definition_names_real_checkers_and_generates_valid_actions() {
    for &(data, _) in DataType::ALL {
        assert_eq!(DataType::named(data.name()), Some(data));
        assert!(data.checkers().iter().all(|checker| hearsay_checkers::find(checker).is_some()), "{data:?}");

        let workload = spec(data, json!({"bursts": 50, "writes_per_key": 8}));
        let operations = workload.generate(3, 5_000, 1);
        assert!(operations.is_sorted_by_key(|operation| (operation.client, operation.at_ms)));
        for action in operations.iter().map(|operation| &operation.action) {
            assert!(workload.allows(action), "{action}");
            assert_eq!(action.to_string().parse().as_ref(), Ok(action));
        }
    }
}

#[test]
fn transactions_have_every_shape_and_keys_retire() {
    let workload = spec(DataType::ListAppend, json!({"txn_length": 3, "writes_per_key": 8}));
    let mut shapes = BTreeSet::new();
    let mut writes = BTreeMap::<String, u32>::new();
    for operation in workload.generate(3, 60_000, 1) {
        let steps = workload.steps(&operation.action);
        let first_use = |key: &Value| steps.iter().position(|step| step[1] == *key);
        shapes.insert(steps.iter().map(|step| (step[0] == "r", first_use(&step[1]))).collect::<Vec<_>>());
        for step in steps.iter().filter(|step| step[0] != "r") {
            *writes.entry(step[1].to_string()).or_default() += 1;
        }
    }
    // Each step reads or writes, and 1, 2 and 3 steps can share their keys in 1, 2 and 5 ways.
    assert_eq!(shapes.len(), 2 + 4 * 2 + 8 * 5);
    assert_eq!(writes.values().max(), Some(&8));
}

#[test]
fn bursts_make_clients_start_together() {
    let share_together = |bursts: u64| {
        let operations = spec(DataType::Cas, json!({"bursts": bursts})).generate(3, 60_000, 1);
        let mut starts = BTreeMap::<u64, usize>::new();
        for operation in &operations {
            *starts.entry(operation.at_ms).or_default() += 1;
        }
        100 * starts.values().filter(|count| **count >= 3).sum::<usize>() / operations.len()
    };
    assert!(share_together(0) < 2 && (42..58).contains(&share_together(50)) && share_together(100) > 98);
}

#[test]
fn a_single_append_transaction_has_three_distinct_keys_at_most() {
    let read = |key| json!(["r", key, null]);
    let append = |key, value| json!(["append", key, value]);
    let steps = [read("a"), read("b"), read("b"), read("c"), read("d"), append("a", 1), append("e", 2)];
    assert_eq!(single_append_steps(&steps), [read("b"), read("c"), append("a", 1)]);
}
