//! The `log` workload: producers send messages to logs, and consumers poll them by offset.
//!
//! The operations are those of Jepsen's `tests.kafka`. A `poll` adds its key to the logs that the
//! client consumes, and an `assign` replaces those logs.

use std::collections::BTreeSet;

use hearsay_checkers::record::Datum;
use hearsay_yaml::{KeySpec, key};
use rand::RngExt;
use serde_json::Value;

use super::DataType;
use super::definition::{DataOperation, DataSpec, Definition, read_key};
use super::values::{argument, call, list, number, written};
use crate::contention::{KeyPool, by_time, slot_of};
use crate::keys::{VALUE_BYTES, WEIGHT, writes_per_key};
use crate::register::key_name;
use crate::{Action, Call, GeneratedOperation, mix_key, stream, workload_keys};

pub(super) const WORKLOAD: Definition = Definition {
    data: DataType::Log,
    summary: "sends to Kafka-style logs, and polls by offset",
    section: KeySpec::alternative(
        "log",
        KEYS,
        "Clients send messages to Kafka-style logs and poll them. Requires a subject.",
    ),
    mix_names: ["poll", "send", ""],
    data_name: "log",
    checkers: &["log"],
    generate,
    allows_call,
    operation,
    final_read: read_key,
    probe,
};

const KEYS: &[KeySpec] = workload_keys![MIX, writes_per_key!("100"), VALUE_BYTES];
const MIX: KeySpec = mix_key!(
    &[
        key!("send", WEIGHT, default "0", "The weight of sends."),
        key!("poll", WEIGHT, default "0", "The weight of polls, and of changes to the set of polled logs."),
    ],
    "{send: 50, poll: 50}"
);

/// One in this many planned polls becomes an `assign`.
const POLLS_PER_ASSIGN: u32 = 8;
/// The maximum number of logs in an `assign`.
const ASSIGNED_MAX: u32 = 8;

fn generate(spec: &DataSpec, operations: &mut [GeneratedOperation], seed: u64) {
    let mut random = stream(seed, "log", 0);
    let slots = spec.load.weighted_keys();
    let mut pool = KeyPool::new(&spec.load);
    for operation in by_time(operations) {
        let at_ms = operation.at_ms;
        let message = written(&operation.action);
        let key = key_name(pool.access(slot_of(&operation.action, &spec.load), at_ms, message.is_some()));
        operation.action = match message {
            Some(message) => call("send", &key, message.into()),
            None if random.random_ratio(1, POLLS_PER_ASSIGN) => {
                let others = 0..random.random_range(0..ASSIGNED_MAX.min(spec.load.keys));
                let others = others.map(|_| key_name(pool.access(slots.draw(&mut random), at_ms, false)));
                let keys: BTreeSet<String> = others.chain([key.clone()]).collect();
                call("assign", &key, keys.into_iter().collect())
            }
            None => Action::Read { key },
        };
    }
}

fn allows_call(_: DataType, call: &Call) -> bool {
    match call.name.as_str() {
        "send" => !call.key.is_empty() && call.value.is_i64(),
        "assign" => call.value.as_array().is_some_and(|keys| keys.iter().all(Value::is_string)),
        _ => false,
    }
}

fn operation(_: DataType, action: &Action, _keys: u32) -> DataOperation {
    let key = action.key();
    let send = |message| ("send", list([list([Datum::text("send"), Datum::text(key), message])]));
    let (f, value) = match action {
        Action::Call(call) if call.name == "send" => send(argument(&call.value)),
        Action::Call(call) => ("assign", argument(&call.value)),
        Action::Write { value, .. } => send(number(*value)),
        _ => ("poll", list([list([Datum::text("poll")])])),
    };
    DataOperation::keyed(f, key, value)
}

/// A probe is not recorded, so it has the form of the client protocol.
fn probe(key: &str, message: Option<u64>) -> DataOperation {
    match message {
        Some(message) => DataOperation::keyed("send", key, number(message)),
        None => DataOperation::keyed("poll", key, Datum::Map(vec![(Datum::text(key), Datum::Int(0))])),
    }
}
