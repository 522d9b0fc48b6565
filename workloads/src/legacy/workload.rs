//! The released enum of workloads. It holds the command workload as a custom workload.

use std::path::PathBuf;

use hearsay_checkers::{DataOptions, GossipBounds};
use serde::{Deserialize, Serialize};

use crate::stored::{decode_custom, encode_command};
use crate::{
    Action, CommandSpec, CounterSpec, CustomSpec, DataKind, DataSpec, DataType, GeneratedOperation, Level,
    MembershipSpec, PublishSpec, RegisterSpec, ScanSpec, SetSpec, internal as current,
};

/// A workload with its parameters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WorkloadSpec {
    /// Registers: put, get and delete on a few keys.
    Register(RegisterSpec),
    /// Sets: elements are added, and observed elements are removed.
    Set(SetSpec),
    /// Counters: amounts are added.
    Counter(CounterSpec),
    /// Registers in groups, and scans of them.
    Scan(ScanSpec),
    /// Broadcasts to all nodes.
    Broadcast(PublishSpec),
    /// Changes of cluster options.
    Options(PublishSpec),
    /// Data types that only third-party systems have.
    Data(DataSpec),
    /// Polls of each node's view of the cluster's members.
    Membership(MembershipSpec),
    /// Operations that the campaign defines, or the programs of the [command workload](WorkloadSpec::command).
    Custom(CustomSpec),
}

impl From<WorkloadSpec> for current::WorkloadSpec {
    #[inline]
    fn from(released: WorkloadSpec) -> Self {
        match released {
            WorkloadSpec::Register(spec) => Self::Register(spec.into()),
            WorkloadSpec::Set(spec) => Self::Set(spec.into()),
            WorkloadSpec::Counter(spec) => Self::Counter(spec.into()),
            WorkloadSpec::Scan(spec) => Self::Scan(spec.into()),
            WorkloadSpec::Broadcast(spec) => Self::Broadcast(spec.into()),
            WorkloadSpec::Options(spec) => Self::Options(spec.into()),
            WorkloadSpec::Data(spec) => Self::Data(spec.into()),
            WorkloadSpec::Membership(spec) => Self::Membership(spec.into()),
            WorkloadSpec::Custom(spec) => decode_custom(spec.into()),
        }
    }
}

impl From<&WorkloadSpec> for current::WorkloadSpec {
    #[inline]
    fn from(released: &WorkloadSpec) -> Self {
        released.clone().into()
    }
}

impl From<current::WorkloadSpec> for WorkloadSpec {
    #[inline]
    fn from(workload: current::WorkloadSpec) -> Self {
        match workload {
            current::WorkloadSpec::Register(spec) => Self::Register(spec.into()),
            current::WorkloadSpec::Set(spec) => Self::Set(spec.into()),
            current::WorkloadSpec::Counter(spec) => Self::Counter(spec.into()),
            current::WorkloadSpec::Scan(spec) => Self::Scan(spec.into()),
            current::WorkloadSpec::Broadcast(spec) => Self::Broadcast(spec.into()),
            current::WorkloadSpec::Options(spec) => Self::Options(spec.into()),
            current::WorkloadSpec::Data(spec) => Self::Data(spec.into()),
            current::WorkloadSpec::Membership(spec) => Self::Membership(spec.into()),
            current::WorkloadSpec::Custom(spec) => Self::Custom(spec.into()),
            current::WorkloadSpec::Command(command) => Self::Custom(encode_command(&command).into()),
        }
    }
}

impl WorkloadSpec {
    /// The name and description of each workload whose operations Hearsay generates.
    pub const ALL: &'static [(&'static str, &'static str)] = current::WorkloadSpec::ALL;

    /// Returns the entries of `WorkloadSpec::ALL` and that of the command workload.
    #[inline]
    pub fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
        current::WorkloadSpec::all()
    }

    /// Returns the programs if this is the command workload.
    #[inline]
    pub fn command(&self) -> Option<&CommandSpec> {
        if let Self::Custom(custom) = self { custom.command.as_deref() } else { None }
    }

    /// Returns the name used in campaigns.
    #[inline]
    pub fn name(&self) -> &'static str {
        current::WorkloadSpec::from(self).name()
    }

    /// Returns the register parameters, from which every workload takes its timing and keys.
    #[inline]
    pub fn load(&self) -> &RegisterSpec {
        match self {
            Self::Register(load) => load,
            Self::Set(spec) => &spec.load,
            Self::Counter(spec) => &spec.load,
            Self::Scan(spec) => &spec.load,
            Self::Broadcast(spec) => &spec.load,
            Self::Options(spec) => &spec.load,
            Self::Data(spec) => &spec.load,
            Self::Membership(spec) => &spec.load,
            Self::Custom(spec) => &spec.load,
        }
    }

    /// Returns the register parameters for modification.
    #[inline]
    pub fn load_mut(&mut self) -> &mut RegisterSpec {
        match self {
            Self::Register(load) => load,
            Self::Set(spec) => &mut spec.load,
            Self::Counter(spec) => &mut spec.load,
            Self::Scan(spec) => &mut spec.load,
            Self::Broadcast(spec) => &mut spec.load,
            Self::Options(spec) => &mut spec.load,
            Self::Data(spec) => &mut spec.load,
            Self::Membership(spec) => &mut spec.load,
            Self::Custom(spec) => &mut spec.load,
        }
    }

    /// Returns the bounds on the cost of broadcasts. Other workloads have no bounds.
    #[inline]
    pub fn gossip_bounds(&self) -> GossipBounds {
        current::WorkloadSpec::from(self).gossip_bounds()
    }

    /// Returns the checkers' options for this data. Bank accounts start at zero and may be
    /// overdrawn.
    #[inline]
    pub fn data_options(&self) -> DataOptions {
        current::WorkloadSpec::from(self).data_options()
    }

    /// Returns the kind of data that the keys hold.
    #[inline]
    pub fn kind(&self) -> DataKind {
        current::WorkloadSpec::from(self).kind()
    }

    /// Returns the names of the checkers that apply to this workload.
    #[inline]
    pub fn checkers(&self) -> &'static [&'static str] {
        current::WorkloadSpec::from(self).checkers()
    }

    /// Returns the checker that is the purpose of this workload or enforces its bounds. It is expected
    /// to hold unless the campaign expects otherwise.
    #[inline]
    pub fn main_checker(&self) -> Option<&'static str> {
        current::WorkloadSpec::from(self).main_checker()
    }

    /// Returns the names of the checkers that run only if a campaign has an expectation for them.
    #[inline]
    pub fn checkers_on_demand(&self) -> Vec<&'static str> {
        current::WorkloadSpec::from(self).checkers_on_demand()
    }

    /// Returns whether clients can read without changing the state. Only a custom workload may have
    /// no such operation.
    #[inline]
    pub fn has_reads(&self) -> bool {
        current::WorkloadSpec::from(self).has_reads()
    }

    /// Returns the data type of a workload that only subjects run. For a Maelstrom workload, it is
    /// the underlying type.
    #[inline]
    pub fn data_type(&self) -> Option<DataType> {
        current::WorkloadSpec::from(self).data_type()
    }

    /// Returns the final read of a key, or `None` if the workload has no final reads.
    #[inline]
    pub fn final_read(&self, key: &str) -> Option<Action> {
        current::WorkloadSpec::from(self).final_read(key)
    }

    /// Returns the steps of a planned transaction. Other actions have none.
    #[inline]
    pub fn steps<'a>(&self, action: &'a Action) -> &'a [serde_json::Value] {
        current::WorkloadSpec::from(self).steps(action)
    }

    /// Returns the key of an action, or the keys of a transaction's steps.
    #[inline]
    pub fn keys<'a>(&self, action: &'a Action) -> impl Iterator<Item = &'a str> + use<'a> {
        current::WorkloadSpec::from(self).keys(action)
    }

    /// Returns whether this workload can contain `action`.
    #[inline]
    pub fn allows(&self, action: &Action) -> bool {
        current::WorkloadSpec::from(self).allows(action)
    }

    /// Returns the action's value if it must be unique within the run.
    #[inline]
    pub fn unique_value(&self, action: &Action) -> Option<u64> {
        current::WorkloadSpec::from(self).unique_value(action)
    }

    /// Returns the number of clients.
    #[inline]
    pub fn clients(&self) -> u32 {
        self.load().clients
    }

    /// Returns the maximum number of sessions of all clients together.
    #[inline]
    pub fn sessions(&self) -> u64 {
        current::WorkloadSpec::from(self).sessions()
    }

    /// Returns the consistency level of reads, including the final reads.
    #[inline]
    pub fn read_level(&self) -> Level {
        self.load().read_level
    }

    /// Returns the consistency level of writes and deletes.
    #[inline]
    pub fn write_level(&self) -> Level {
        self.load().write_level
    }

    /// Returns the time after which a client records an operation as indeterminate.
    #[inline]
    pub fn client_timeout_ms(&self) -> u64 {
        self.load().client_timeout_ms
    }

    /// Returns how late an operation may start before it is skipped.
    #[inline]
    pub fn overdue_skip_ms(&self) -> u64 {
        self.load().overdue_skip_ms
    }

    /// Returns the total operations per second, excluding the reads that precede updates and
    /// removals.
    #[inline]
    pub fn rate_per_s(&self) -> u32 {
        self.load().rate_per_s
    }

    /// Generates the operations for `load_ms` on a cluster of `nodes`, sorted by client and then
    /// time.
    #[inline]
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        current::WorkloadSpec::from(self).generate(nodes, load_ms, seed)
    }
}

impl CommandSpec {
    /// Returns the workload that runs these programs in `directory`.
    #[inline]
    pub fn into_workload(self, directory: PathBuf) -> WorkloadSpec {
        current::WorkloadSpec::Command(Box::new(current::CommandWorkload::new(self, directory))).into()
    }
}
