//! Every workload there is. A new one is a file with its parameters and generator, and one line per function here.

use hearsay_checkers::{DataOptions, GossipBounds};
use serde::{Deserialize, Serialize};

use crate::{Action, CounterSpec, DataSpec, DataType, Level, PublishSpec, RegisterSpec, ScanSpec, SetSpec};

/// Most operations of one run: a plan is held in memory and saved with the run.
pub const OPERATIONS_MAX: u64 = 2_000_000;

/// A workload with its parameters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WorkloadSpec {
    /// Registers: put, get and delete on a few keys.
    Register(RegisterSpec),
    /// Sets: elements are added, and removed as they were seen.
    Set(SetSpec),
    /// Counters: amounts are added.
    Counter(CounterSpec),
    /// Registers in groups, and scans of them.
    Scan(ScanSpec),
    /// Broadcasts to all nodes.
    Broadcast(PublishSpec),
    /// Changes of cluster options.
    Options(PublishSpec),
    /// Data that only other people's systems have.
    Data(DataSpec),
}

/// Checkers of what the nodes say of themselves at the end, whatever the workload. Nothing is asked where none is expected.
/// Part of [`WorkloadSpec::checkers_on_demand`].
pub const END_CHECKERS: &[&str] = &["hints-drained", "dot-log-bounded", "second-exchange-empty", "gossip-cost"];

/// What is kept under a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DataKind {
    /// One number.
    #[default]
    Register,
    /// Many numbers.
    Set,
    /// The sum of many numbers.
    Counter,
    /// What was broadcast, a copy at every node.
    Broadcast,
    /// Cluster options, a copy at every node.
    Options,
}

impl DataKind {
    /// Whether every node has a copy of it, whatever the ring.
    pub fn is_news(self) -> bool {
        matches!(self, DataKind::Broadcast | DataKind::Options)
    }
}

/// An operation with its time and place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GeneratedOperation {
    /// Milliseconds from the start of the load.
    pub at_ms: u64,
    /// Client, from 0.
    pub client: u32,
    /// The coordinator, as an index into the cluster's nodes.
    pub node: u16,
    /// What to do.
    pub action: Action,
}

impl WorkloadSpec {
    /// Name and a sentence for each workload.
    pub const ALL: &'static [(&'static str, &'static str)] = &[
        ("register", "reads, writes and deletes on registers; each value is written only once"),
        ("set", "adds, reads, and removes of observed elements; each element is added only once"),
        ("counter", "counter increments and reads"),
        ("scan", "register writes and deletes, and range scans with a limit"),
        ("broadcast", "broadcasts of numbers; at the end each node reports those it delivered"),
        ("options", "changes to cluster options; at the end each node reports those it knows"),
        ("cas", DataType::ALL[0].1),
        ("list-append", DataType::ALL[1].1),
        ("maelstrom", DataType::ALL[2].1),
        ("bank", DataType::ALL[3].1),
        ("queue", DataType::ALL[4].1),
        ("lock", DataType::ALL[5].1),
        ("watch", DataType::ALL[6].1),
        ("revision", DataType::ALL[7].1),
    ];

    /// Its name in campaigns.
    pub fn name(&self) -> &'static str {
        match self {
            WorkloadSpec::Register(_) => "register",
            WorkloadSpec::Set(_) => "set",
            WorkloadSpec::Counter(_) => "counter",
            WorkloadSpec::Scan(_) => "scan",
            WorkloadSpec::Broadcast(_) => "broadcast",
            WorkloadSpec::Options(_) => "options",
            WorkloadSpec::Data(data) => data.data.name(),
        }
    }

    /// Load and keys, which are those of registers in every workload.
    pub fn load(&self) -> &RegisterSpec {
        match self {
            WorkloadSpec::Register(register) => register,
            WorkloadSpec::Set(set) => &set.load,
            WorkloadSpec::Counter(counter) => &counter.load,
            WorkloadSpec::Scan(scan) => &scan.load,
            WorkloadSpec::Broadcast(news) | WorkloadSpec::Options(news) => &news.load,
            WorkloadSpec::Data(data) => &data.load,
        }
    }

    /// The same, to change it.
    pub fn load_mut(&mut self) -> &mut RegisterSpec {
        match self {
            WorkloadSpec::Register(register) => register,
            WorkloadSpec::Set(set) => &mut set.load,
            WorkloadSpec::Counter(counter) => &mut counter.load,
            WorkloadSpec::Scan(scan) => &mut scan.load,
            WorkloadSpec::Broadcast(news) | WorkloadSpec::Options(news) => &mut news.load,
            WorkloadSpec::Data(data) => &mut data.load,
        }
    }

    /// What its broadcasts may cost; nothing is bounded where there are none.
    pub fn gossip_bounds(&self) -> GossipBounds {
        match self {
            WorkloadSpec::Broadcast(news) | WorkloadSpec::Options(news) => news.at_most,
            _ => GossipBounds::default(),
        }
    }

    /// What its checkers have to know of its data: accounts begin with nothing, and may be overdrawn.
    pub fn data_options(&self) -> DataOptions {
        match self {
            WorkloadSpec::Data(DataSpec { data: DataType::Bank, .. }) => {
                DataOptions { bank_total: Some(0), bank_negative_balances: true, ..DataOptions::default() }
            }
            _ => DataOptions::default(),
        }
    }

    /// What is kept under a key.
    pub fn kind(&self) -> DataKind {
        match self {
            WorkloadSpec::Register(_) | WorkloadSpec::Scan(_) | WorkloadSpec::Data(_) => DataKind::Register,
            WorkloadSpec::Set(_) => DataKind::Set,
            WorkloadSpec::Counter(_) => DataKind::Counter,
            WorkloadSpec::Broadcast(_) => DataKind::Broadcast,
            WorkloadSpec::Options(_) => DataKind::Options,
        }
    }

    /// The checkers that can judge its history, by name.
    pub fn checkers(&self) -> &'static [&'static str] {
        match self {
            WorkloadSpec::Register(_) => RegisterSpec::CHECKERS,
            WorkloadSpec::Set(set) => set.checkers(),
            WorkloadSpec::Counter(_) => CounterSpec::CHECKERS,
            WorkloadSpec::Scan(_) => ScanSpec::CHECKERS,
            WorkloadSpec::Broadcast(_) | WorkloadSpec::Options(_) => PublishSpec::CHECKERS,
            WorkloadSpec::Data(data) => data.data.checkers(),
        }
    }

    /// Checkers that judge only where a campaign expects something of them, by name.
    pub fn checkers_on_demand(&self) -> Vec<&'static str> {
        let models = matches!(self, WorkloadSpec::Register(_)).then(RegisterSpec::models);
        let only_adds = matches!(self, WorkloadSpec::Set(_) | WorkloadSpec::Counter(_)) && self.load().mix.delete == 0;
        models
            .into_iter()
            .flatten()
            .chain(only_adds.then_some("eventual"))
            .chain(END_CHECKERS.iter().copied())
            .collect()
    }

    /// Whether an action is one of this workload.
    pub fn allows(&self, action: &Action) -> bool {
        match action {
            Action::Read { .. } => true,
            Action::Write { .. } => matches!(self.kind(), DataKind::Register | DataKind::Options),
            Action::Delete { .. } => self.kind() == DataKind::Register,
            Action::Add { .. } => self.kind() != DataKind::Register,
            Action::Update { .. } => matches!(self.kind(), DataKind::Set | DataKind::Counter),
            Action::Remove { .. } => self.kind() == DataKind::Set,
            Action::Scan { .. } => matches!(self, WorkloadSpec::Scan(_)),
        }
    }

    /// What no other action of the run may bring, if the action brings something of that sort.
    pub fn unique_value(&self, action: &Action) -> Option<u64> {
        match action {
            Action::Write { value, .. } => Some(*value),
            Action::Add { value, .. } | Action::Update { value, .. } if self.kind() != DataKind::Counter => {
                Some(*value)
            }
            _ => None,
        }
    }

    /// Number of clients.
    pub fn clients(&self) -> u32 {
        self.load().clients
    }

    /// Level of the reads, final reads included.
    pub fn read_level(&self) -> Level {
        self.load().read_level
    }

    /// Level of the writes and deletes.
    pub fn write_level(&self) -> Level {
        self.load().write_level
    }

    /// How long a client waits before it records an operation as unknown.
    pub fn client_timeout_ms(&self) -> u64 {
        self.load().client_timeout_ms
    }

    /// How late an operation may start before it is skipped.
    pub fn overdue_skip_ms(&self) -> u64 {
        self.load().overdue_skip_ms
    }

    /// Operations per second of all clients together; a read that an update or removal needs comes on top.
    pub fn rate_per_s(&self) -> u32 {
        self.load().rate_per_s
    }

    /// All operations of a load of `load_ms` on a cluster of `nodes`, by client, then time. Pure.
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        match self {
            WorkloadSpec::Register(register) => register.generate(nodes, load_ms, seed),
            WorkloadSpec::Set(set) => set.generate(nodes, load_ms, seed),
            WorkloadSpec::Counter(counter) => counter.generate(nodes, load_ms, seed),
            WorkloadSpec::Scan(scan) => scan.generate(nodes, load_ms, seed),
            WorkloadSpec::Broadcast(news) | WorkloadSpec::Options(news) => news.generate(nodes, load_ms, seed),
            WorkloadSpec::Data(data) => data.generate(nodes, load_ms, seed),
        }
    }
}
