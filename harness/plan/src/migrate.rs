//! Converts the plans of format 1, which all releases before 0.2.0 wrote.

use hearsay_core::{ClusterConfig, TombstoneExpiry};
use hearsay_faults::Fault;
use hearsay_workloads::{Action, Call, DataType, WorkloadSpec, neighbours, scramble};
use serde_json::{Value, json};

use crate::file::FORMAT;
use crate::types::Plan;

/// The format that this module converts.
pub(crate) const OLD_FORMAT: u32 = 1;

/// The maximum number of lists in an implied transaction.
const LISTS_MAX: u64 = 3;
/// The number of distinct values of an implied compare-and-set.
const CAS_VALUES: u64 = 5;
/// One in this many writes of a log workload stands for an `assign`.
const SENDS_PER_ASSIGN: u64 = 8;

/// Moves the keys that format 1 stored elsewhere. Returns whether the plan had any.
pub(crate) fn move_keys(plan: &mut Value) -> bool {
    let mut has_moved = false;
    if let Some(custom) = plan.pointer("/workload/custom")
        && let Some(spec) = custom.get("command")
    {
        let command = json!({"spec": spec, "directory": custom["directory"], "probes": custom["load"]});
        plan["workload"] = json!({"command": command});
        has_moved = true;
    }
    if let Some(count) = plan.get_mut("zones").and_then(|zones| zones.as_object_mut()?.remove("near_neighbors"))
        && let Some(cluster) = plan.get_mut("cluster").and_then(Value::as_object_mut)
    {
        if count != 0 {
            cluster.insert("near_neighbors".to_owned(), count);
        }
        has_moved = true;
    }
    has_moved
}

/// States explicitly what a plan of format 1 implied.
pub(crate) fn upgrade(plan: &mut Plan) {
    plan.format = FORMAT;
    // The releases that stored no settings did not wait for late commits, and planned too few reads for today's rules.
    plan.waives_read_evidence = plan.subject.is_some() && plan.has_keys() && plan.workload.load().settings.is_empty();

    // The node had no protection against wrong clocks and expired tombstones. Other plans never meet either.
    let skews_clocks = plan.faults.iter().any(|planned| matches!(planned.fault, Fault::Clock { .. }));
    let has_short_grace = plan.cluster.tombstone_grace_ms < ClusterConfig::default().tombstone_grace_ms;
    if plan.subject.is_none() && (skews_clocks || has_short_grace) {
        plan.cluster.skew_protection = false;
        plan.cluster.tombstone_expiry = TombstoneExpiry::Timed;
    }

    let WorkloadSpec::Data(spec) = &plan.workload else { return };
    for operation in &mut plan.operations {
        if let Some(call) = implied_call(spec.data, spec.load.keys, &operation.action) {
            operation.action = call;
        }
    }
}

/// Returns the call that a read or a write stands for in the plans of releases up to `de60aa7`.
fn implied_call(data: DataType, keys: u32, action: &Action) -> Option<Action> {
    let (key, written) = match action {
        Action::Read { key } => (key, None),
        Action::Write { key, value } => (key, Some(*value)),
        _ => return None,
    };
    let keys = keys.max(1);
    let steps = match (data, data.underlying()) {
        (_, DataType::Cas) => return Some(register_change(key, written?)),
        (_, DataType::Log) => return Some(log_change(key, keys, written?)),
        (DataType::ListAppend, _) => list_transaction(key, keys, written),
        (DataType::Maelstrom(spec), DataType::ListAppend) => {
            transaction("append", spec.txn_length_max, key, keys, written)
        }
        (DataType::Maelstrom(spec), DataType::RwRegister) => transaction("w", spec.txn_length_max, key, keys, written),
        _ => return None,
    };
    Some(Call::action("txn", "", steps.into()))
}

fn register_change(key: &str, value: u64) -> Action {
    let hash = scramble(value);
    match hash % 3 {
        0 => Call::action("write", key, json!(value % CAS_VALUES)),
        _ => Call::action("cas", key, json!([hash / 3 % CAS_VALUES, value % CAS_VALUES])),
    }
}

fn log_change(key: &str, keys: u32, value: u64) -> Action {
    let hash = scramble(value);
    if !hash.is_multiple_of(SENDS_PER_ASSIGN) {
        return Call::action("send", key, value.into());
    }
    let others = neighbours(key, keys, (hash >> 32) % u64::from(keys));
    Call::action("assign", key, [key.to_owned()].into_iter().chain(others).collect())
}

/// Returns a read of `key` or an append to it, among reads of other lists.
fn list_transaction(key: &str, keys: u32, written: Option<u64>) -> Vec<Value> {
    let hash = scramble(written.unwrap_or(0) ^ u64::from(keys) << 32);
    let mut steps = Vec::from_iter(neighbours(key, keys, hash % LISTS_MAX).map(|key| json!(["r", key, null])));
    match written {
        None => steps.insert(0, json!(["r", key, null])),
        Some(value) => steps.insert((hash / LISTS_MAX) as usize % (steps.len() + 1), json!(["append", key, value])),
    }
    steps
}

/// Returns a transaction that reads `key` first or writes it, with other steps that follow from a hash.
fn transaction(write: &str, length_max: u32, key: &str, keys: u32, written: Option<u64>) -> Vec<Value> {
    let seed = written.unwrap_or_else(|| key.bytes().fold(0, |sum, byte| sum << 8 | u64::from(byte)));
    let hash = scramble(seed);
    let length_max = u64::from(length_max.max(1));
    let length = 1 + hash % length_max;
    let planned_step = if written.is_some() { (hash >> 32) % length } else { 0 };

    let mut steps = Vec::new();
    for step in 0..length {
        let hash = scramble(hash ^ (step + 1));
        let other = neighbours(key, keys, u64::MAX).nth((hash >> 1) as usize % keys as usize);
        let key = if step == planned_step { key } else { other.as_deref().unwrap_or(key) };
        steps.push(match written {
            // Written values are unique across all keys.
            Some(value) if step == planned_step || hash.is_multiple_of(2) => {
                json!([write, key, value * length_max + step])
            }
            _ => json!(["r", key, null]),
        });
    }
    steps
}

#[cfg(test)]
mod tests;
