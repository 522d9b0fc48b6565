//! The `cas` workload: reads, writes and compare-and-set on registers.

use std::collections::BTreeMap;

use hearsay_checkers::record::Datum;
use hearsay_yaml::{KeySpec, key};
use rand::RngExt;
use serde_json::{Value, json};

use super::DataType;
use super::definition::{DataOperation, DataSpec, Definition, read_key};
use super::values::{argument, call, number, written};
use crate::contention::by_time;
use crate::keys::{READ, VALUE_BYTES, WEIGHT, ZIPF_KEYS, writes_per_key};
use crate::{Action, Call, GeneratedOperation, mix_key, stream, workload_keys};

pub(super) const WORKLOAD: Definition = Definition {
    data: DataType::Cas,
    summary: "reads, writes and compare-and-set on registers with few distinct values",
    section: KeySpec::alternative(
        "cas",
        KEYS,
        "Clients read, write and compare-and-set registers. Requires a subject.",
    ),
    mix_names: ["read", "write", ""],
    data_name: "register",
    checkers: &["linearizable"],
    generate,
    allows_call,
    operation,
    final_read: read_key,
    probe,
};

const KEYS: &[KeySpec] = workload_keys![MIX, ZIPF_KEYS, writes_per_key!("32"), VALUE_BYTES];
const MIX: KeySpec = mix_key!(
    &[READ, key!("write", WEIGHT, default "0", "The weight of writes and compare-and-set operations.")],
    "{read: 50, write: 50}"
);

/// The number of distinct register values. It is small so that compare-and-set often succeeds.
const VALUES: u64 = 5;

/// Makes most comparisons expect the value that the plan has last given to the key. The comparisons of
/// a burst then race for one value, and only one of them may succeed.
fn generate(_: &DataSpec, operations: &mut [GeneratedOperation], seed: u64) {
    let mut random = stream(seed, "cas", 0);
    let mut likely = BTreeMap::<String, u64>::new();
    for burst in by_time(operations).chunk_by_mut(|first, second| first.at_ms == second.at_ms) {
        let mut changes = BTreeMap::new();
        for operation in burst.iter_mut().filter(|operation| written(&operation.action).is_some()) {
            let key = operation.action.key().to_owned();
            let current = likely.get(&key).copied();
            let from = match current {
                Some(current) if random.random_ratio(5, 6) => current,
                _ => random.random_range(0..VALUES),
            };
            let to = (from + random.random_range(1..VALUES)) % VALUES;

            // A third of the changes are unconditional writes, so that a register cannot get stuck.
            if random.random_ratio(1, 3) {
                operation.action = call("write", &key, json!(to));
                changes.insert(key, to);
            } else {
                operation.action = call("cas", &key, json!([from, to]));
                if current == Some(from) {
                    changes.entry(key).or_insert(to);
                }
            }
        }
        likely.extend(changes);
    }
}

fn allows_call(_: DataType, call: &Call) -> bool {
    let is_valid = match (call.name.as_str(), &call.value) {
        ("cas", Value::Array(values)) => values.len() == 2 && values.iter().all(Value::is_i64),
        (name, value) => name == "write" && value.is_i64(),
    };
    is_valid && !call.key.is_empty()
}

fn operation(_: DataType, action: &Action, _keys: u32) -> DataOperation {
    if let Action::Call(call) = action {
        return DataOperation::keyed(
            if call.name == "cas" { "cas" } else { "write" },
            &call.key,
            argument(&call.value),
        );
    }

    probe(action.key(), written(action))
}

pub(super) fn probe(key: &str, value: Option<u64>) -> DataOperation {
    match value {
        Some(value) => DataOperation::keyed("write", key, number(value)),
        None => DataOperation::keyed("read", key, Datum::Nil),
    }
}
