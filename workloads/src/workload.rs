//! The enum of all workloads. The workloads that only subjects run share the variant
//! [`WorkloadSpec::Data`], and [`DEFINITIONS`] lists them.

use hearsay_checkers::{DataOptions, GossipBounds, Needs};
use serde::{Deserialize, Serialize};

use crate::collections::{CounterSpec, SetSpec};
use crate::command::CommandWorkload;
use crate::custom::CustomSpec;
use crate::data::DataSpec;
use crate::level::Level;
use crate::membership::MembershipSpec;
use crate::publish::PublishSpec;
use crate::register::RegisterSpec;
use crate::scan::{DELETE_RANGE, ScanSpec};
use crate::{Action, COMMAND, CommandSpec, DEFINITIONS, DataType};

/// The maximum number of operations in a run, because a plan is held in memory and stored with the
/// run.
pub const OPERATIONS_MAX: u64 = 2_000_000;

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
    /// Operations that the campaign defines.
    Custom(CustomSpec),
    /// The user's own load drivers and checks.
    Command(Box<CommandWorkload>),
}

/// Returns the checkers of the nodes' end state, which apply to every workload. The state is collected only
/// if a campaign has an expectation for one of them.
pub fn end_checkers() -> impl Iterator<Item = &'static str> {
    let checkers = hearsay_checkers::checkers().iter();
    checkers.filter(|checker| checker.properties.needs == Needs::NodeStatus).map(|checker| checker.name)
}

/// The kind of data that a key holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DataKind {
    /// A single number.
    #[default]
    Register,
    /// A set of numbers.
    Set,
    /// A sum of numbers.
    Counter,
    /// Broadcast messages, of which every node has a copy.
    Broadcast,
    /// Cluster options, of which every node has a copy.
    Options,
}

impl DataKind {
    /// Returns whether every node has a copy of the data, regardless of the ring.
    pub fn is_fully_replicated(self) -> bool {
        matches!(self, DataKind::Broadcast | DataKind::Options)
    }
}

/// An operation with its time, client and coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GeneratedOperation {
    /// The start time, in milliseconds since the start of the workload.
    pub at_ms: u64,
    /// The client's index, starting at 0.
    pub client: u32,
    /// The coordinator, as an index into the cluster's nodes.
    pub node: u16,
    /// The operation to execute.
    pub action: Action,
}

impl WorkloadSpec {
    /// The name and description of each workload whose operations Hearsay generates.
    pub const ALL: &'static [(&'static str, &'static str)] = &{
        let mut all = [("", ""); Self::GENERAL.len() + DEFINITIONS.len()];
        let mut index = 0;
        while index < all.len() {
            all[index] = match index.checked_sub(Self::GENERAL.len()) {
                None => Self::GENERAL[index],
                Some(position) => (DEFINITIONS[position].section.name, DataType::ALL[position].1),
            };
            index += 1;
        }
        all
    };

    /// The workloads that have a variant of their own.
    const GENERAL: &'static [(&'static str, &'static str)] = &[
        ("register", "reads, writes and deletes on registers; each value is written only once"),
        ("set", "adds, reads, and removes of observed elements; each element is added only once"),
        ("counter", "counter increments and reads"),
        ("scan", "register writes and deletes, and range scans with a limit"),
        ("broadcast", "broadcasts of numbers; at the end each node reports those it delivered"),
        ("options", "changes to cluster options; at the end each node reports those it knows"),
        ("membership", "polls of the members that each node considers alive"),
        ("custom", "operations that the campaign defines, checked by a model program"),
    ];

    /// Returns the entries of [`WorkloadSpec::ALL`] and that of the command workload.
    pub fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
        Self::ALL.iter().copied().chain([(COMMAND, "your own load drivers and final checks")])
    }

    /// Returns the programs if this is the command workload.
    pub fn command(&self) -> Option<&CommandSpec> {
        if let WorkloadSpec::Command(command) = self { Some(&command.spec) } else { None }
    }

    /// Returns the name used in campaigns.
    pub fn name(&self) -> &'static str {
        match self {
            WorkloadSpec::Register(_) => "register",
            WorkloadSpec::Set(_) => "set",
            WorkloadSpec::Counter(_) => "counter",
            WorkloadSpec::Scan(_) => "scan",
            WorkloadSpec::Broadcast(_) => "broadcast",
            WorkloadSpec::Options(_) => "options",
            WorkloadSpec::Data(data) => data.data.name(),
            WorkloadSpec::Membership(_) => "membership",
            WorkloadSpec::Command(_) => COMMAND,
            WorkloadSpec::Custom(_) => "custom",
        }
    }

    /// Returns the register parameters, from which every workload takes its timing and keys.
    pub fn load(&self) -> &RegisterSpec {
        match self {
            WorkloadSpec::Register(register) => register,
            WorkloadSpec::Set(set) => &set.load,
            WorkloadSpec::Counter(counter) => &counter.load,
            WorkloadSpec::Scan(scan) => &scan.load,
            WorkloadSpec::Broadcast(publish) | WorkloadSpec::Options(publish) => &publish.load,
            WorkloadSpec::Data(data) => &data.load,
            WorkloadSpec::Membership(membership) => &membership.load,
            WorkloadSpec::Custom(custom) => &custom.load,
            WorkloadSpec::Command(command) => &command.probes,
        }
    }

    /// Returns the register parameters for modification.
    pub fn load_mut(&mut self) -> &mut RegisterSpec {
        match self {
            WorkloadSpec::Register(register) => register,
            WorkloadSpec::Set(set) => &mut set.load,
            WorkloadSpec::Counter(counter) => &mut counter.load,
            WorkloadSpec::Scan(scan) => &mut scan.load,
            WorkloadSpec::Broadcast(publish) | WorkloadSpec::Options(publish) => &mut publish.load,
            WorkloadSpec::Data(data) => &mut data.load,
            WorkloadSpec::Membership(membership) => &mut membership.load,
            WorkloadSpec::Custom(custom) => &mut custom.load,
            WorkloadSpec::Command(command) => &mut command.probes,
        }
    }

    /// Returns the bounds on the cost of broadcasts. Other workloads have no bounds.
    pub fn gossip_bounds(&self) -> GossipBounds {
        match self {
            WorkloadSpec::Broadcast(publish) | WorkloadSpec::Options(publish) => publish.at_most,
            _ => GossipBounds::default(),
        }
    }

    /// Returns the checkers' options for this data. Bank accounts start at zero and may be
    /// overdrawn.
    pub fn data_options(&self) -> DataOptions {
        match self {
            WorkloadSpec::Data(DataSpec { data: DataType::Bank, .. }) => {
                DataOptions { bank_total: Some(0), bank_negative_balances: true, ..DataOptions::default() }
            }
            _ => DataOptions::default(),
        }
    }

    /// Returns the kind of data that the keys hold.
    pub fn kind(&self) -> DataKind {
        match self {
            WorkloadSpec::Register(_)
            | WorkloadSpec::Scan(_)
            | WorkloadSpec::Data(_)
            | WorkloadSpec::Membership(_)
            | WorkloadSpec::Custom(_)
            | WorkloadSpec::Command(_) => DataKind::Register,
            WorkloadSpec::Set(_) => DataKind::Set,
            WorkloadSpec::Counter(_) => DataKind::Counter,
            WorkloadSpec::Broadcast(_) => DataKind::Broadcast,
            WorkloadSpec::Options(_) => DataKind::Options,
        }
    }

    /// Returns the names of the checkers that apply to this workload.
    pub fn checkers(&self) -> &'static [&'static str] {
        match self {
            WorkloadSpec::Register(_) => RegisterSpec::CHECKERS,
            WorkloadSpec::Set(set) => set.checkers(),
            WorkloadSpec::Counter(_) => CounterSpec::CHECKERS,
            WorkloadSpec::Scan(scan) if scan.has_range_deletes() => ScanSpec::RANGE_CHECKERS,
            WorkloadSpec::Scan(_) => ScanSpec::CHECKERS,
            WorkloadSpec::Broadcast(_) | WorkloadSpec::Options(_) => PublishSpec::CHECKERS,
            WorkloadSpec::Data(data) => data.data.checkers(),
            WorkloadSpec::Membership(_) => MembershipSpec::CHECKERS,
            WorkloadSpec::Command(_) => &[COMMAND],
            WorkloadSpec::Custom(_) => CustomSpec::CHECKERS,
        }
    }

    /// Returns the checker that is the purpose of this workload or enforces its bounds. It is expected
    /// to hold unless the campaign expects otherwise.
    pub fn main_checker(&self) -> Option<&'static str> {
        match self {
            WorkloadSpec::Membership(_) => Some(crate::MEMBERSHIP),
            WorkloadSpec::Register(load) if load.settings.bounds_staleness() => Some(crate::STALENESS),
            WorkloadSpec::Command(_) => Some(COMMAND),
            WorkloadSpec::Custom(_) => Some(crate::MODEL_PROGRAM),
            _ => None,
        }
    }

    /// Returns the names of the checkers that run only if a campaign has an expectation for them.
    pub fn checkers_on_demand(&self) -> Vec<&'static str> {
        if self.command().is_some() {
            return hearsay_checkers::checkers().iter().map(|checker| checker.name).collect();
        }
        let models = matches!(self, WorkloadSpec::Register(_)).then(RegisterSpec::models);
        let declared = hearsay_checkers::checkers().iter().filter(|it| it.properties.workloads.contains(&self.name()));
        models.into_iter().flatten().chain(declared.map(|checker| checker.name)).chain(end_checkers()).collect()
    }

    /// Returns whether clients can read without changing the state.
    pub fn has_reads(&self) -> bool {
        match self {
            WorkloadSpec::Custom(custom) => custom.read().is_some(),
            WorkloadSpec::Command(_) => false,
            _ => true,
        }
    }

    /// Returns the data type of a workload that only subjects run. For a Maelstrom workload, it is
    /// the [underlying](DataType::underlying) type.
    pub fn data_type(&self) -> Option<DataType> {
        match self {
            WorkloadSpec::Data(spec) => Some(spec.data.underlying()),
            _ => None,
        }
    }

    /// Returns the final read of a key, or `None` if the workload has no final reads.
    pub fn final_read(&self, key: &str) -> Option<Action> {
        match self {
            WorkloadSpec::Data(spec) => spec.data.final_read(key),
            _ => self.has_reads().then(|| Action::Read { key: key.to_owned() }),
        }
    }

    /// Returns the steps of a planned transaction. Other actions have none.
    pub fn steps<'a>(&self, action: &'a Action) -> &'a [serde_json::Value] {
        match (self, action) {
            (WorkloadSpec::Data(_), Action::Call(call)) if call.name == "txn" => {
                call.value.as_array().map_or(&[], Vec::as_slice)
            }
            _ => &[],
        }
    }

    /// Returns the key of an action, or the keys of a transaction's steps.
    pub fn keys<'a>(&self, action: &'a Action) -> impl Iterator<Item = &'a str> + use<'a> {
        let steps = self.steps(action);
        steps.iter().filter_map(|step| step[1].as_str()).chain(steps.is_empty().then(|| action.key()))
    }

    /// Returns whether this workload can contain `action`.
    pub fn allows(&self, action: &Action) -> bool {
        match action {
            Action::Call(call) => match self {
                WorkloadSpec::Custom(custom) => custom.operation(&call.name).is_some(),
                WorkloadSpec::Data(spec) => spec.data.allows_call(call),
                WorkloadSpec::Scan(scan) => {
                    scan.has_range_deletes() && call.name == DELETE_RANGE && call.value.as_str() >= Some(&call.key)
                }
                _ => false,
            },
            _ if matches!(self, WorkloadSpec::Custom(_) | WorkloadSpec::Command(_)) => false,
            Action::Read { .. } => true,
            _ if matches!(self, WorkloadSpec::Membership(_)) => false,
            Action::Write { .. } => matches!(self.kind(), DataKind::Register | DataKind::Options),
            Action::Delete { .. } => self.kind() == DataKind::Register,
            Action::Add { .. } => self.kind() != DataKind::Register,
            Action::Update { .. } => matches!(self.kind(), DataKind::Set | DataKind::Counter),
            Action::Remove { .. } => self.kind() == DataKind::Set,
            Action::Scan { .. } => matches!(self, WorkloadSpec::Scan(_)),
        }
    }

    /// Returns the action's value if it must be unique within the run.
    pub fn unique_value(&self, action: &Action) -> Option<u64> {
        match action {
            Action::Write { value, .. } => Some(*value),
            Action::Call(call) if self.data_type() == Some(DataType::Log) => call.value.as_u64(),
            Action::Add { value, .. } | Action::Update { value, .. } if self.kind() != DataKind::Counter => {
                Some(*value)
            }
            _ => None,
        }
    }

    /// Returns the number of clients.
    pub fn clients(&self) -> u32 {
        self.load().clients
    }

    /// Returns the maximum number of sessions of all clients together.
    pub fn sessions(&self) -> u64 {
        u64::from(self.clients()) * self.load().settings.sessions()
    }

    /// Returns the consistency level of reads, including the final reads.
    pub fn read_level(&self) -> Level {
        self.load().read_level
    }

    /// Returns the consistency level of writes and deletes.
    pub fn write_level(&self) -> Level {
        self.load().write_level
    }

    /// Returns the time after which a client records an operation as indeterminate.
    pub fn client_timeout_ms(&self) -> u64 {
        self.load().client_timeout_ms
    }

    /// Returns how late an operation may start before it is skipped.
    pub fn overdue_skip_ms(&self) -> u64 {
        self.load().overdue_skip_ms
    }

    /// Returns the total operations per second, excluding the reads that precede updates and
    /// removals.
    pub fn rate_per_s(&self) -> u32 {
        self.load().rate_per_s
    }

    /// Generates the operations for `load_ms` on a cluster of `nodes`, sorted by client and then
    /// time.
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        match self {
            WorkloadSpec::Register(register) => register.generate(nodes, load_ms, seed),
            WorkloadSpec::Set(set) => set.generate(nodes, load_ms, seed),
            WorkloadSpec::Counter(counter) => counter.generate(nodes, load_ms, seed),
            WorkloadSpec::Scan(scan) => scan.generate(nodes, load_ms, seed),
            WorkloadSpec::Broadcast(publish) | WorkloadSpec::Options(publish) => publish.generate(nodes, load_ms, seed),
            WorkloadSpec::Data(data) => data.generate(nodes, load_ms, seed),
            WorkloadSpec::Membership(membership) => membership.load.generate(nodes, load_ms, seed),
            WorkloadSpec::Custom(custom) => custom.generate(nodes, load_ms, seed),
            WorkloadSpec::Command(_) => Vec::new(),
        }
    }
}
