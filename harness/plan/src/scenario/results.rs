//! Finds each `returns` whose form no result of its operation can have. Such a step would blame every system.
//!
//! These rules apply when a scenario is read. A stored plan opens without them.

use std::collections::BTreeSet;

use hearsay_workloads::Action;
use serde_json::Value;

use crate::diagnostic::Diagnostic;
use crate::script::{Inspection, NodeChoice, Operation, PRELOADED, Task};
use crate::{Plan, Preload};

const NOT_A_REPLICA: &str = "not-a-replica";

/// The error is the fix.
type Check = Result<(), String>;

fn require(holds: bool, help: impl Into<String>) -> Check {
    if holds { Ok(()) } else { Err(help.into()) }
}

impl Plan {
    /// Returns each step with an impossible `returns`, and its position.
    pub(super) fn impossible_results(&self) -> Vec<(usize, Diagnostic)> {
        let mut problems = Vec::new();
        for (index, step) in self.steps.iter().enumerate() {
            let parsed = |json: &str| serde_json::from_str(json).unwrap_or_default();
            let (verb, json, check) = match &step.task {
                Task::Operation(operation @ Operation { returns: Some(json), .. }) => {
                    (operation.verb.as_str(), json, self.check_operation_result(operation, &parsed(json)))
                }
                Task::Inspect(Inspection { key: Some(key), returns: Some(json), .. }) => {
                    ("read-local", json, self.check_local_result(key, &parsed(json)))
                }
                Task::Inspect(Inspection { key: None, returns: Some(json), via: NodeChoice::Node(node) }) => {
                    let has_itself =
                        parsed(json).as_array().is_some_and(|view| view.contains(&node.to_string().into()));
                    ("view", json, require(has_itself, format!("add {node}, because a view includes its own node")))
                }
                _ => continue,
            };
            if let Err(help) = check {
                problems.push((index, Diagnostic::new(format!("`{verb}` cannot return {json}"), &help)));
            }
        }
        problems
    }

    pub(super) fn is_preloaded(&self, key: &str) -> bool {
        self.preload.zip(Preload::index_of(key.as_bytes())).is_some_and(|(preload, index)| index < preload.keys)
    }

    fn check_operation_result(&self, Operation { verb, action, .. }: &Operation, result: &Value) -> Check {
        match (verb.as_str(), self.workload.name(), action) {
            ("read", ..) if result == PRELOADED => self.check_preloaded(action.key()),
            ("read", "set" | "broadcast", _) => {
                require(result.is_null() || is_set(result), "write a list of different numbers, such as [1, 2]")
            }
            ("read", "counter", _) => {
                let sum = if let Some([sum]) = result.as_array().map(Vec::as_slice) { sum } else { result };
                require(sum.is_i64() || result.is_null(), "write the sum, such as 3")
            }
            ("read", ..) => check_register(result, self.reads_siblings()),
            ("scan", _, Action::Scan { key, limit }) => self.check_rows(key, *limit, result),
            ("txn", ..) => self.check_transaction(self.workload.steps(action), result),
            ("dequeue", ..) => {
                require(result.is_null() || result.is_u64(), "write a number, or `null` for an empty queue")
            }
            ("watch", ..) => {
                let is_event = |event: &Value| event.is_null() || event.is_u64();
                let is_valid = result.is_null() || result.as_array().is_some_and(|events| events.iter().all(is_event));
                require(is_valid, "write a list of the written numbers, with `null` for a delete, such as [1, null]")
            }
            ("revision", ..) => require(result.is_i64() || result.is_u64(), "write the revision, such as 3"),
            _ => Ok(()),
        }
    }

    fn check_local_result(&self, key: &str, result: &Value) -> Check {
        match result.as_str() {
            Some(PRELOADED) => self.check_preloaded(key),
            Some(NOT_A_REPLICA) => require(self.subject.is_some(), "write `null`, as Hearsay's own node does"),
            _ => check_register(result, self.subject.is_some() || self.abilities().keeps_siblings),
        }
    }

    fn check_preloaded(&self, key: &str) -> Check {
        require(self.is_preloaded(key), "add `preload`, and name one of its keys, such as hearsay-0000001")
    }

    /// Returns whether a read of a register can return several values. A client program may always list them if no
    /// model examines the reads.
    fn reads_siblings(&self) -> bool {
        let examines_reads = |model: &String| {
            hearsay_checkers::find(model).is_some() && !matches!(model.as_str(), "convergence" | "availability")
        };
        let has_program = self.subject.as_ref().is_some_and(|subject| subject.client.is_user_defined());
        self.abilities().keeps_siblings || (has_program && !self.expect.keys().any(examines_reads))
    }

    fn check_rows(&self, prefix: &str, limit: u64, result: &Value) -> Check {
        let rows = result.as_object().ok_or("write a map from keys to values, such as {x: 1}, or {} for no rows")?;
        require(rows.len() as u64 <= limit, format!("raise `limit`, which allows only {limit} of these rows"))?;
        for (key, value) in rows {
            require(key.starts_with(prefix), format!("remove `{key}`, which does not begin with `{prefix}`"))?;
            let is_absent = value.is_null() || value.as_array().is_some_and(Vec::is_empty);
            require(!is_absent, format!("remove `{key}`, because a scan omits the keys without a value"))?;
            check_register(value, self.abilities().keeps_siblings)?;
        }
        Ok(())
    }

    fn check_transaction(&self, requested: &[Value], result: &Value) -> Check {
        let has_lists = self.workload.name() == "list-append";
        let is_read_result = |value: &Value| value.is_null() || if has_lists { is_set(value) } else { value.is_u64() };
        let is_result_of = |step: &Value, request: &Value| match step.as_array().map(Vec::as_slice) {
            Some([f, key, value]) if f == "r" => request[0] == "r" && request[1] == *key && is_read_result(value),
            _ => step == request,
        };
        let is_valid = result.as_array().is_some_and(|steps| {
            steps.len() == requested.len() && steps.iter().zip(requested).all(|(step, it)| is_result_of(step, it))
        });
        let read_result = if has_lists { "a list of numbers" } else { "a number" };
        let steps = Value::from(requested).to_string().replace('"', "").replace(',', ", ");
        require(is_valid, format!("write {steps}, with {read_result} in each read that must find a value"))
    }
}

fn check_register(result: &Value, allows_siblings: bool) -> Check {
    require(result.is_null() || result.is_u64() || is_set(result), "write a number, or `null` for no value")?;
    require(
        allows_siblings || result.as_array().is_none_or(|values| values.len() < 2),
        "write one number, because only a system with `conflict: dcc` or `write_order: siblings` returns several",
    )
}

/// Returns whether a result is a list of different numbers.
fn is_set(result: &Value) -> bool {
    let numbers = |items: &[Value]| BTreeSet::from_iter(items.iter().filter_map(Value::as_u64));
    result.as_array().is_some_and(|items| numbers(items).len() == items.len())
}
