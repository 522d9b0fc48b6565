//! The `watch` workload: writes and deletes, and watches that resume where they last stopped.

use std::collections::BTreeMap;

use hearsay_checkers::record::Datum;
use hearsay_yaml::{KeySpec, key};
use rand::RngExt;

use super::DataType;
use super::definition::{DataOperation, DataSpec, Definition, no_calls, read_key};
use super::values::number;
use crate::keys::{DELETE, VALUE_BYTES, WEIGHT, WRITE};
use crate::{Action, GeneratedOperation, mix_key, stream, workload_keys};

pub(super) const WORKLOAD: Definition = Definition {
    data: DataType::Watch,
    summary: "register writes and deletes, and watches that resume where they last stopped",
    section: KeySpec::alternative("watch", KEYS, "Clients write, delete and watch registers. Requires a subject."),
    mix_names: ["watch", "write", "delete"],
    data_name: "register",
    checkers: &["watch"],
    generate,
    allows_call: no_calls,
    operation,
    final_read: read_key,
    probe: super::cas::probe,
};

const KEYS: &[KeySpec] = workload_keys![MIX, VALUE_BYTES];
const MIX: KeySpec = mix_key!(
    &[
        WRITE,
        DELETE,
        key!("watch", WEIGHT, default "0",
            "The weight of watches. A watch continues until it has seen the value that was current when it began."),
    ],
    "{write: 50, watch: 50}"
);

/// The mean number of consecutive watches of a key that a client sends to one node.
const WATCHES_PER_NODE: u32 = 8;

/// Keeps each watcher at one node for a while. A watch that moves is reopened, and a reopened watch
/// replays stored events instead of testing live delivery.
fn generate(_: &DataSpec, operations: &mut [GeneratedOperation], seed: u64) {
    let mut random = stream(seed, "watch-node", 0);
    let mut nodes = BTreeMap::new();
    for operation in operations {
        let Action::Read { key } = &operation.action else { continue };
        let node = nodes.entry((operation.client, key.clone())).or_insert(operation.node);
        if random.random_ratio(1, WATCHES_PER_NODE) {
            *node = operation.node;
        }
        operation.node = *node;
    }
}

fn operation(_: DataType, action: &Action, _keys: u32) -> DataOperation {
    match action {
        Action::Write { key, value } => DataOperation::keyed("write", key, number(*value)),
        Action::Delete { key } => DataOperation::keyed("delete", key, Datum::Nil),
        _ => DataOperation::keyed("final-watch", action.key(), Datum::Nil),
    }
}
