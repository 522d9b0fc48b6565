//! The parts of a workload, and the methods that look them up by data type.

use std::mem::discriminant;

use hearsay_checkers::record::Datum;
use hearsay_yaml::KeySpec;
use serde::{Deserialize, Serialize};

use super::{DEFINITIONS, DataType};
use crate::register::RegisterSpec;
use crate::{Action, Call, GeneratedOperation};

/// A workload's campaign keys, generator, final reads and models.
#[derive(Clone, Copy, Debug)]
pub struct Definition {
    pub(super) data: DataType,
    /// The description in `hearsay list`.
    pub(super) summary: &'static str,
    /// The workload's entry under `workload` in a campaign, with its name and its keys.
    pub section: KeySpec,
    /// The names that the campaign's `mix` has for reads, writes and deletes. A name is empty if the
    /// workload lacks the operation.
    pub mix_names: [&'static str; 3],
    /// The `data` field of the requests to a client.
    pub data_name: &'static str,
    pub(super) checkers: &'static [&'static str],
    /// Turns a schedule of single-key reads, writes and deletes into the workload's actions. The last
    /// argument is the seed.
    pub(super) generate: fn(&DataSpec, &mut [GeneratedOperation], u64),
    /// Returns whether a plan may contain a call.
    pub(super) allows_call: fn(DataType, &Call) -> bool,
    /// Converts an action to an operation. The last argument is the number of keys in use at a time.
    pub(super) operation: fn(DataType, &Action, u32) -> DataOperation,
    /// Returns the final read of a key, or `None` if the workload leaves no state.
    pub(super) final_read: fn(DataType, &str) -> Option<Action>,
    /// Returns a read of a key, or a change by a number, that shows whether a node serves clients.
    pub probe: fn(&str, Option<u64>) -> DataOperation,
}

/// The generator of a workload in which each operation follows from one key and one number.
pub(super) fn keep_schedule(_: &DataSpec, _: &mut [GeneratedOperation], _seed: u64) {}

pub(super) fn no_calls(_: DataType, _: &Call) -> bool {
    false
}

pub(super) fn read_key(_: DataType, key: &str) -> Option<Action> {
    Some(Action::Read { key: key.to_owned() })
}

/// Parameters of a workload for a [`DataType`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DataSpec {
    /// The data type.
    pub data: DataType,
    /// The timing and keys.
    pub load: RegisterSpec,
}

/// An operation in the form of Jepsen's histories.
#[derive(Clone, Debug, PartialEq)]
pub struct DataOperation {
    /// The function, such as `read`, `write`, `cas`, `txn`, `transfer`, `enqueue`, `dequeue`,
    /// `drain`, `acquire`, `final-watch`, `delete` or `revision`.
    pub f: &'static str,
    /// The key, if the operation concerns a single one.
    pub key: Option<String>,
    /// The argument.
    pub value: Datum,
}

impl DataOperation {
    pub(super) fn keyed(f: &'static str, key: &str, value: Datum) -> DataOperation {
        DataOperation { f, key: Some(key.to_owned()), value }
    }
}

impl DataType {
    /// All data types, each with a description.
    pub const ALL: &'static [(DataType, &'static str)] = &{
        let mut all = [(DataType::Cas, ""); DEFINITIONS.len()];
        let mut index = 0;
        while index < all.len() {
            all[index] = (DEFINITIONS[index].data, DEFINITIONS[index].summary);
            index += 1;
        }
        all
    };

    /// Returns the definition of this data type's workload.
    pub fn definition(self) -> &'static Definition {
        let found = DEFINITIONS.iter().find(|definition| discriminant(&definition.data) == discriminant(&self));
        found.expect("DEFINITIONS has every data type")
    }

    /// Returns the name used in campaigns.
    pub fn name(self) -> &'static str {
        self.definition().section.name
    }

    /// Returns the data type called `name`.
    pub fn named(name: &str) -> Option<DataType> {
        DEFINITIONS.iter().find(|definition| definition.section.name == name).map(|definition| definition.data)
    }

    /// Returns the checkers that apply to this data type.
    pub fn checkers(self) -> &'static [&'static str] {
        match self {
            DataType::Maelstrom(maelstrom) => maelstrom.workload.checkers(),
            _ => self.definition().checkers,
        }
    }

    /// Returns the data type whose generator a Maelstrom workload uses, and otherwise `self`.
    pub fn underlying(self) -> DataType {
        match self {
            DataType::Maelstrom(maelstrom) => maelstrom.workload.data_type().unwrap_or(self),
            _ => self,
        }
    }

    /// Maps a planned action to an operation. `keys` is the number of keys in use at a time.
    pub fn operation(self, action: &Action, keys: u32) -> DataOperation {
        (self.underlying().definition().operation)(self, action, keys)
    }

    pub(crate) fn allows_call(self, call: &Call) -> bool {
        (self.underlying().definition().allows_call)(self, call)
    }

    pub(crate) fn final_read(self, key: &str) -> Option<Action> {
        (self.underlying().definition().final_read)(self, key)
    }
}

impl DataSpec {
    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics in the same cases as [`RegisterSpec::generate`].
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        let mut operations = self.load.generate(nodes, load_ms, seed);
        (self.data.underlying().definition().generate)(self, &mut operations, seed);
        operations
    }
}
