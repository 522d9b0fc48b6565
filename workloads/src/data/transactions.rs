//! The `list-append` and `rw-register` workloads, after Elle (Kingsbury and Alvaro, 2020).
//!
//! A transaction is a list of steps: `["r", key, null]`, and `["append", key, value]` or
//! `["w", key, value]`. Each value is written once in a run. A plan stores every step, so a change to
//! the generator does not affect replays.

use std::collections::BTreeSet;

use hearsay_yaml::{KeySpec, key};
use rand::{Rng, RngExt};
use serde_json::{Value, json};

use super::DataType;
use super::definition::{DataOperation, DataSpec, Definition};
use super::values::{argument, call, list, written};
use crate::contention::{KeyPool, by_time, slot_of};
use crate::keys::{ISOLATION, TXN_LENGTH, VALUE_BYTES, WEIGHT, ZIPF_KEYS, writes_per_key};
use crate::register::{Weighted, key_name};
use crate::settings::Setting;
use crate::{Action, Call, GeneratedOperation, mix_key, stream, workload_keys};

pub(super) const LIST_APPEND: Definition = Definition {
    data: DataType::ListAppend,
    summary: "transactions that read and append to several lists",
    section: KeySpec::alternative(
        "list-append",
        KEYS,
        "Clients run transactions that read lists and append to them. Requires a subject.",
    ),
    mix_names: ["read", "write", ""],
    data_name: "list",
    checkers: ISOLATION_MODELS,
    generate,
    allows_call,
    operation,
    final_read,
    probe: |key, value| probe(DataType::ListAppend, key, value),
};

pub(super) const RW_REGISTER: Definition = Definition {
    data: DataType::RwRegister,
    summary: "transactions that read and write several registers",
    section: KeySpec::alternative(
        "rw-register",
        KEYS,
        "Clients run transactions that read and write registers. Requires a subject.",
    ),
    mix_names: ["read", "write", ""],
    data_name: "register",
    checkers: ISOLATION_MODELS,
    generate,
    allows_call,
    operation,
    final_read,
    probe: |key, value| probe(DataType::RwRegister, key, value),
};

const KEYS: &[KeySpec] = workload_keys![MIX, ZIPF_KEYS, writes_per_key!("32"), TXN_LENGTH, ISOLATION, VALUE_BYTES];
const MIX: KeySpec = mix_key!(
    &[
        key!("read", WEIGHT, default "0", "The weight of read-only transactions."),
        key!("write", WEIGHT, default "0", "The weight of transactions that have at least one write."),
    ],
    "{read: 30, write: 70}"
);

const ISOLATION_MODELS: &[&str] = &[
    "read-uncommitted",
    "read-committed",
    "session-read-committed",
    "read-atomic",
    "session-read-atomic",
    "transactional-causal",
    "consistent-view",
    "parallel-snapshot-isolation",
    "prefix-consistency",
    "snapshot-isolation",
    "strong-session-snapshot-isolation",
    "strong-snapshot-isolation",
    "serializable",
    "strong-session-serializable",
    "strict-serializable",
];

/// The maximum number of keys in a transaction of a client with `transactions: single-append`.
const SINGLE_APPEND_KEYS_MAX: usize = 3;
/// One in this many steps returns to the key of an earlier step, however many keys there are.
const STEPS_PER_REPEATED_KEY: u32 = 5;

fn generate(spec: &DataSpec, operations: &mut [GeneratedOperation], seed: u64) {
    let default = match spec.data {
        DataType::Maelstrom(maelstrom) => maelstrom,
        _ => super::MaelstromSpec::DEFAULT,
    };
    let length_max = spec.load.settings.get(Setting::TxnLength).unwrap_or(default.txn_length_max.into()).max(1);
    let mut random = stream(seed, "transaction", 0);
    let popularity = spec.load.weighted_keys();
    let mut pool = KeyPool::new(&spec.load);
    let mut values = spec.load.settings.first_value()..;

    let has_pairs = spec.load.keys > 1 && length_max > 1 && spec.load.settings.get(Setting::Bursts) > Some(0);
    let is_together = |first: &&mut GeneratedOperation, second: &&mut GeneratedOperation| {
        first.at_ms == second.at_ms && slot_of(&first.action, &spec.load) == slot_of(&second.action, &spec.load)
    };
    for burst in by_time(operations).chunk_by_mut(is_together) {
        let slot = slot_of(&burst[0].action, &spec.load);
        let other = (has_pairs && burst.len() > 1).then(|| match popularity.draw(&mut random) {
            other if other == slot => (slot + 1) % spec.load.keys,
            other => other,
        });

        for operation in burst {
            let has_write = written(&operation.action).is_some();
            let accesses = match other {
                Some(other) => accesses_of_pair([slot, other], length_max, has_write, &mut random),
                None => any_accesses(&popularity, length_max, has_write, &mut random),
            };
            let steps = accesses.into_iter().map(|(slot, is_write)| {
                let key = key_name(pool.access(slot, operation.at_ms, is_write));
                step(spec.data, &key, if is_write { values.next() } else { None })
            });
            operation.action = call("txn", "", steps.collect());
        }
    }
}

/// The slot of a step's key, and whether the step writes.
type Access = (u32, bool);

/// Samples a transaction of any shape.
fn any_accesses(popularity: &Weighted<u32>, length_max: u64, has_write: bool, random: &mut impl Rng) -> Vec<Access> {
    let length = random.random_range(1..=length_max);
    let required_write = random.random_range(0..length);
    let mut accesses: Vec<Access> = Vec::new();
    for position in 0..length {
        let slot = match position > 0 && random.random_ratio(1, STEPS_PER_REPEATED_KEY) {
            true => accesses[random.random_range(0..position) as usize].0,
            false => popularity.draw(random),
        };
        // With the required write, about half of the steps of a longer transaction write.
        accesses.push((slot, has_write && (position == required_write || random.random_ratio(1, 3))));
    }
    accesses
}

/// Samples a transaction that uses both keys of a pair. The shortest cycle of most anomalies, such as
/// write skew, consists of two such transactions.
fn accesses_of_pair(pair: [u32; 2], length_max: u64, has_write: bool, random: &mut impl Rng) -> Vec<Access> {
    let length = random.random_range(2..=length_max);
    let first = random.random_range(0..2);
    let access = |position: u64| {
        let index = if position < 2 { (first + position) % 2 } else { random.random_range(0..2) };
        (pair[index as usize], has_write && (position + 1 == length || random.random_ratio(1, 3)))
    };
    (0..length).map(access).collect()
}

fn write_function(data: DataType) -> &'static str {
    if data.underlying() == DataType::ListAppend { "append" } else { "w" }
}

fn step(data: DataType, key: &str, value: Option<u64>) -> Value {
    json!([value.map_or("r", |_| write_function(data)), key, value])
}

fn allows_call(data: DataType, call: &Call) -> bool {
    let is_step = |step: &Value| match step.as_array().map(Vec::as_slice) {
        Some([f, Value::String(key), value]) => {
            let is_write = f == write_function(data) && value.is_i64();
            crate::action::parse_key(key).is_ok() && (is_write || (f == "r" && value.is_null()))
        }
        _ => false,
    };
    let has_steps = call.value.as_array().is_some_and(|steps| !steps.is_empty() && steps.iter().all(is_step));
    call.name == "txn" && call.key.is_empty() && has_steps
}

fn operation(data: DataType, action: &Action, _keys: u32) -> DataOperation {
    match action {
        Action::Call(call) => DataOperation { f: "txn", key: None, value: argument(&call.value) },
        _ => probe(data, action.key(), written(action)),
    }
}

fn final_read(data: DataType, key: &str) -> Option<Action> {
    Some(call("txn", "", json!([step(data, key, None)])))
}

fn probe(data: DataType, key: &str, value: Option<u64>) -> DataOperation {
    DataOperation { f: "txn", key: None, value: list([argument(&step(data, key, value))]) }
}

/// Returns the steps of a list transaction that a client with `transactions: single-append` receives:
/// the first append, and reads of other keys, with at most three keys and no key twice.
pub fn single_append_steps(steps: &[Value]) -> Vec<Value> {
    let append = steps.iter().find(|step| step[0] != "r");
    let mut keys: BTreeSet<_> = append.iter().map(|step| step[1].as_str()).collect();
    let kept = steps.iter().filter(|&step| {
        let has_capacity = keys.len() < SINGLE_APPEND_KEYS_MAX;
        Some(step) == append || (step[0] == "r" && has_capacity && keys.insert(step[1].as_str()))
    });
    kept.cloned().collect()
}
