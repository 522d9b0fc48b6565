//! Limits the memory that the arguments of a custom workload need, before any of them is generated.

use hearsay_workloads::{Generator, WorkloadSpec};
use serde_json::Value;

/// The maximum size of one argument.
const ARGUMENT_BYTES_MAX: u64 = 4 << 20;
/// The maximum size of all arguments of a run. The plan, the clients and the history each have a copy.
const TOTAL_BYTES_MAX: u64 = 128 << 20;
/// The memory of a scalar or a container, without its contents.
const VALUE_BYTES: u64 = 32;
/// The additional memory of an object, which allocates a tree node.
const OBJECT_BYTES: u64 = 640;

/// Returns an error message if a run with this number of operations exceeds a limit.
pub(crate) fn excess(workload: &WorkloadSpec, operations: u64) -> Option<String> {
    let WorkloadSpec::Custom(custom) = workload else { return None };
    let mut weighted_bytes = 0;
    let mut weights = 0;
    for operation in &custom.operations {
        let bytes = bytes_max(&operation.value);
        if bytes > ARGUMENT_BYTES_MAX {
            return Some(describe(&format!("the argument of `{}`", operation.name), bytes.into(), ARGUMENT_BYTES_MAX));
        }
        weighted_bytes += u128::from(bytes) * u128::from(operation.weight);
        weights += u128::from(operation.weight);
    }

    let total = weighted_bytes.saturating_mul(operations.into()) / weights.max(1);
    (total > TOTAL_BYTES_MAX.into())
        .then(|| describe(&format!("the arguments of {operations} operations"), total, TOTAL_BYTES_MAX))
}

fn describe(arguments: &str, bytes: u128, limit: u64) -> String {
    format!("{arguments} can need {} MiB, but the limit is {} MiB", bytes.div_ceil(1 << 20), limit >> 20)
}

/// Returns the size of the largest value of a generator.
fn bytes_max(generator: &Generator) -> u64 {
    match generator {
        Generator::Constant(value) => constant_bytes(value),
        Generator::Choice(choices) => choices.iter().map(bytes_max).max().unwrap_or(VALUE_BYTES),
        Generator::Tuple(items) => container(items.iter().map(bytes_max)),
        Generator::List(item, min, max) => container([bytes_max(item).saturating_mul(u64::from(*max.max(min)))]),
        Generator::Map(entries) => object(entries.iter().map(|(name, value)| (name, bytes_max(value)))),
        Generator::Key => 2 * VALUE_BYTES,
        _ => VALUE_BYTES,
    }
}

fn constant_bytes(value: &Value) -> u64 {
    match value {
        Value::String(text) => text_bytes(text),
        Value::Array(items) => container(items.iter().map(constant_bytes)),
        Value::Object(entries) => object(entries.iter().map(|(name, value)| (name, constant_bytes(value)))),
        _ => VALUE_BYTES,
    }
}

/// Counts a string with its escapes, which the plan file and the history contain.
fn text_bytes(text: &str) -> u64 {
    VALUE_BYTES + VALUE_BYTES.max(Value::from(text).to_string().len() as u64)
}

fn container(contents: impl IntoIterator<Item = u64>) -> u64 {
    contents.into_iter().fold(VALUE_BYTES, u64::saturating_add)
}

fn object<'a>(entries: impl Iterator<Item = (&'a String, u64)>) -> u64 {
    container(entries.flat_map(|(name, bytes)| [text_bytes(name), bytes]).chain([OBJECT_BYTES]))
}
