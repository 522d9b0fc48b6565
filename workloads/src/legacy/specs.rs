//! The released parameters of the workloads, which hold released levels.

use std::path::PathBuf;

use hearsay_checkers::GossipBounds;
use hearsay_support::convert_released;
use serde::{Deserialize, Serialize};
use serde_json::value::Value;

use crate::register::is_zero;
use crate::{
    CommandSpec, CustomOperation, DataType, GeneratedOperation, Hot, KeyChoice, Level, Mix, Settings,
    internal as current,
};

/// Parameters of the register workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RegisterSpec {
    /// Number of registers in use at a time; they are called `k0`, `k1`, ...
    pub keys: u32,
    /// Number of clients. Each does one operation at a time.
    pub clients: u32,
    /// The total number of operations per second, over all clients.
    pub rate_per_s: u32,
    /// The relative frequency of each kind of operation.
    pub mix: Mix,
    /// The consistency level of reads.
    pub read_level: Level,
    /// The consistency level of writes and deletes.
    pub write_level: Level,
    /// The number of clients that always use the same coordinator. The others choose a random one
    /// for each operation.
    pub sticky_clients: u32,
    /// The distribution of keys.
    pub key_choice: KeyChoice,
    /// The interval in milliseconds at which all keys are replaced by fresh ones, or 0 for never.
    /// Only anti-entropy can repair a key that is no longer read.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub key_life_ms: u64,
    /// The hot keys, which receive a fixed share of the operations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hot: Option<Hot>,
    /// The minimum size of a stored value in bytes. Shorter values are padded.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub value_bytes: u64,
    /// The number of a read's replicas that must be primary rather than fallback replicas (Riak's
    /// PR).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_primaries: Option<Level>,
    /// The number of a write's acknowledgments that must come from primary replicas (Riak's PW).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_primaries: Option<Level>,
    /// The percentage of operations that the checker `availability` requires to succeed during
    /// faults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub success_in_faults_percent: Option<u8>,
    /// The time in milliseconds after which a client records an operation as indeterminate.
    pub client_timeout_ms: u64,
    /// An operation that is overdue by more than this many milliseconds is skipped and counted.
    pub overdue_skip_ms: u64,
    /// The other settings of the workload, such as `bursts` and `txn_length`.
    #[serde(default, skip_serializing_if = "Settings::is_empty")]
    pub settings: Settings,
}

convert_released!(
    RegisterSpec, current::RegisterSpec,
    same [
        keys, clients, rate_per_s, mix, sticky_clients, key_choice, key_life_ms, hot, value_bytes,
        success_in_faults_percent, client_timeout_ms, overdue_skip_ms, settings
    ],
    read_level: read_level.into(),
    write_level: write_level.into(),
    read_primaries: read_primaries.map(Into::into),
    write_primaries: write_primaries.map(Into::into),
);

/// Parameters of the set workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetSpec {
    /// The timing and keys. In the mix, `write` stands for adds and `delete` for removals.
    pub load: RegisterSpec,
    /// The percentage of adds that are updates. It is zero if elements are removed, because an
    /// update rewrites the elements that it read and would restore concurrently removed ones.
    pub updates_percent: u32,
}

convert_released!(SetSpec, current::SetSpec, same [updates_percent], load: load.into());

/// Parameters of the counter workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CounterSpec {
    /// The timing and keys. In the mix, `write` stands for adds, and there are no deletes.
    pub load: RegisterSpec,
    /// The percentage of adds that are updates.
    pub updates_percent: u32,
}

convert_released!(CounterSpec, current::CounterSpec, same [updates_percent], load: load.into());

/// Parameters of the scan workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScanSpec {
    /// The timing and keys.
    pub load: RegisterSpec,
    /// The percentage of reads that become scans.
    pub scans_percent: u32,
    /// The number of key groups.
    pub groups: u32,
    /// The maximum row limit. Each scan gets a random limit from 1 to this number.
    pub limit_max: u32,
}

convert_released!(ScanSpec, current::ScanSpec, same [scans_percent, groups, limit_max], load: load.into());

/// Parameters of the broadcast and options workloads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PublishSpec {
    /// The timing. The mix consists only of writes.
    pub load: RegisterSpec,
    /// The percentage of changes that write a shared option. It is 0 for broadcasts.
    pub shared_percent: u32,
    /// The bounds on the cost of broadcasts, which the checker `gossip-cost` enforces.
    #[serde(default, skip_serializing_if = "GossipBounds::is_none")]
    pub at_most: GossipBounds,
}

convert_released!(PublishSpec, current::PublishSpec, same [shared_percent, at_most], load: load.into());

/// Parameters of a workload for a `DataType`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DataSpec {
    /// The data type.
    pub data: DataType,
    /// The timing and keys.
    pub load: RegisterSpec,
}

convert_released!(DataSpec, current::DataSpec, same [data], load: load.into());

/// Parameters of the membership workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct MembershipSpec {
    /// The timing of the clients. The mix consists only of reads.
    pub load: RegisterSpec,
    /// The pause between two polls of a node, in milliseconds.
    pub interval_ms: u64,
    /// The time in milliseconds within which a failed node must leave every view.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detect_within_ms: Option<u64>,
}

convert_released!(MembershipSpec, current::MembershipSpec, same [interval_ms, detect_within_ms], load: load.into());

/// Parameters of the custom workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct CustomSpec {
    /// The timing and the keys. The mix consists only of reads.
    pub load: RegisterSpec,
    /// The model program and its arguments.
    pub model: Vec<String>,
    /// The working directory of the model program.
    pub directory: PathBuf,
    /// The operations, in the order of the campaign.
    pub operations: Vec<CustomOperation>,
    /// The encoded command workload. Only plan files and the released `WorkloadSpec` set this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) command: Option<Box<CommandSpec>>,
}

convert_released!(CustomSpec, current::CustomSpec, same [model, directory, operations, command], load: load.into());

impl RegisterSpec {
    /// The checkers that apply to this workload.
    pub const CHECKERS: &'static [&'static str] = current::RegisterSpec::CHECKERS;

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    ///
    /// Panics if `nodes`, `keys`, `clients`, `rate_per_s` or the entire mix is zero, or if there
    /// would be more than `OPERATIONS_MAX` operations. The campaign parser rejects such
    /// parameters.
    #[inline]
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        current::RegisterSpec::from(self).generate(nodes, load_ms, seed)
    }

    /// Returns further consistency models for registers. They are expensive and few campaigns
    /// guarantee them, so they run only if a campaign has an expectation for them.
    #[inline]
    pub fn models() -> impl Iterator<Item = &'static str> {
        current::RegisterSpec::models()
    }
}

impl SetSpec {
    /// The checkers that apply to this workload.
    pub const CHECKERS: &'static [&'static str] = current::SetSpec::CHECKERS;

    /// The checkers that apply to this workload if it removes elements.
    pub const CHECKERS_OF_REMOVALS: &'static [&'static str] = current::SetSpec::CHECKERS_OF_REMOVALS;

    /// Returns the checkers that apply to this workload.
    #[inline]
    pub fn checkers(&self) -> &'static [&'static str] {
        current::SetSpec::from(self).checkers()
    }

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics in the same cases as `RegisterSpec::generate`.
    #[inline]
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        current::SetSpec::from(self).generate(nodes, load_ms, seed)
    }
}

impl CounterSpec {
    /// The checkers that apply to this workload.
    pub const CHECKERS: &'static [&'static str] = current::CounterSpec::CHECKERS;

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics in the same cases as `RegisterSpec::generate`.
    #[inline]
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        current::CounterSpec::from(self).generate(nodes, load_ms, seed)
    }
}

impl ScanSpec {
    /// The checkers that apply to this workload.
    pub const CHECKERS: &'static [&'static str] = current::ScanSpec::CHECKERS;

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics if `groups` or `limit_max` is zero, and in the same cases as
    /// `RegisterSpec::generate`.
    #[inline]
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        current::ScanSpec::from(self).generate(nodes, load_ms, seed)
    }
}

impl PublishSpec {
    /// The checkers that apply to this workload.
    pub const CHECKERS: &'static [&'static str] = current::PublishSpec::CHECKERS;

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics in the same cases as `RegisterSpec::generate`.
    #[inline]
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        current::PublishSpec::from(self).generate(nodes, load_ms, seed)
    }
}

impl DataSpec {
    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics in the same cases as `RegisterSpec::generate`.
    #[inline]
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        current::DataSpec::from(self).generate(nodes, load_ms, seed)
    }
}

impl MembershipSpec {
    /// The checkers that apply to this workload.
    pub const CHECKERS: &'static [&'static str] = current::MembershipSpec::CHECKERS;

    /// Creates the parameters.
    #[inline]
    pub fn new(load: RegisterSpec, interval_ms: u64, detect_within_ms: Option<u64>) -> MembershipSpec {
        current::MembershipSpec::new(load.into(), interval_ms, detect_within_ms).into()
    }
}

impl CustomSpec {
    /// The checkers that apply to this workload.
    pub const CHECKERS: &'static [&'static str] = current::CustomSpec::CHECKERS;

    /// Returns an argument for `operation`, which is the same in every call.
    #[inline]
    pub fn example_value(&self, operation: &CustomOperation) -> Value {
        current::CustomSpec::from(self).example_value(operation)
    }

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics if every weight is zero, and in the same cases as `RegisterSpec::generate`.
    #[inline]
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        crate::stored::decode_custom(self.into()).generate(nodes, load_ms, seed)
    }

    /// Returns whether each key is a separate object. If arguments contain keys, an operation can
    /// affect several keys, so all keys form one object and operations have no key of their own.
    #[inline]
    pub fn has_independent_keys(&self) -> bool {
        current::CustomSpec::from(self).has_independent_keys()
    }

    /// Creates the parameters.
    #[inline]
    pub fn new(
        load: RegisterSpec,
        model: Vec<String>,
        directory: PathBuf,
        operations: Vec<CustomOperation>,
    ) -> CustomSpec {
        current::CustomSpec::new(load.into(), model, directory, operations).into()
    }

    /// Returns the kind of operation called `name`.
    #[inline]
    pub fn operation(&self, name: &str) -> Option<&CustomOperation> {
        self.operations.iter().find(|operation| operation.name == name)
    }

    /// Returns the first read-only operation, which serves as the readiness probe and final read.
    #[inline]
    pub fn read(&self) -> Option<&CustomOperation> {
        self.operations.iter().find(|operation| operation.read_only)
    }
}
