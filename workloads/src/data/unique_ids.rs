//! The `unique-ids` workload: requests for IDs that no other request may receive.

use hearsay_checkers::record::Datum;
use hearsay_yaml::KeySpec;

use super::DataType;
use super::definition::{DataOperation, Definition, keep_schedule, no_calls, read_key};
use crate::Action;
use crate::keys::{BURSTS, CLIENT_TIMEOUT, CLIENTS, OVERDUE_SKIP, RATE, STICKY, WRITE_LEVEL};

pub(super) const WORKLOAD: Definition = Definition {
    data: DataType::UniqueIds,
    summary: "requests for globally unique IDs",
    section: KeySpec::alternative("unique-ids", KEYS, "Clients ask for globally unique IDs. Requires a subject."),
    mix_names: ["", "generate", ""],
    data_name: "ids",
    checkers: &["unique-ids"],
    generate: keep_schedule,
    allows_call: no_calls,
    operation,
    // One more ID from each node shows a generator that the last fault has reset.
    final_read: |data, key| if data == DataType::UniqueIds { read_key(data, key) } else { None },
    probe: |key, _| DataOperation::keyed("generate", key, Datum::Nil),
};

const KEYS: &[KeySpec] = &[CLIENTS, RATE, WRITE_LEVEL, STICKY, BURSTS, CLIENT_TIMEOUT, OVERDUE_SKIP];

fn operation(_: DataType, action: &Action, _keys: u32) -> DataOperation {
    DataOperation::keyed("generate", action.key(), Datum::Nil)
}
