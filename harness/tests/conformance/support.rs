//! Helpers that build plans, run them in the simulated or real environment, and inspect the
//! results.

use std::collections::BTreeMap;
use std::path::Path;

use hearsay::campaign::parse;
use hearsay::disk::DiskKind;
use hearsay::plan::{Endpoint, Fault, PartitionShape, Plan, PlannedFault, PlannedOperation, make_plan};
use hearsay::progress::Progress;
use hearsay::report::FaultReport;
use hearsay::sandbox::{FirewallKind, Sandbox, execute};
use hearsay::sim::{Settings, simulate};
use hearsay::store::{RunDirectory, load_case};
use hearsay_checkers::{Event, EventType, FinalEntry};
use hearsay_core::NodeId;
use hearsay_workloads::Action;
use serde::Deserialize;

/// An environment that can execute a plan.
pub(crate) trait Environment {
    /// Executes a plan, stores its results in `directory` and returns the reports of its faults.
    fn run_plan(&self, plan: &Plan, directory: &RunDirectory) -> Vec<FaultReport>;

    /// Returns true if the load of the machine cannot delay a run. Only then may a test limit a duration.
    fn has_virtual_time(&self) -> bool {
        false
    }
}

/// The deterministic simulator.
pub(crate) struct Simulated;

impl Environment for Simulated {
    fn has_virtual_time(&self) -> bool {
        true
    }

    fn run_plan(&self, plan: &Plan, directory: &RunDirectory) -> Vec<FaultReport> {
        let simulated = simulate(plan, Settings::default());
        simulated.write(directory).expect("a run can be written");
        assert!(simulated.ran.problems.is_empty(), "{:?}", simulated.ran.problems);
        simulated.ran.faults
    }
}

/// Real processes in a sandbox.
pub(crate) struct Real<'a> {
    pub(crate) sandbox: &'a Sandbox,
}

impl Environment for Real<'_> {
    fn run_plan(&self, plan: &Plan, directory: &RunDirectory) -> Vec<FaultReport> {
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("a runtime");
        let ran = runtime.block_on(execute(
            plan,
            directory,
            FirewallKind::default(),
            DiskKind::default(),
            self.sandbox,
            &Progress::new(),
        ));
        assert!(ran.problems.is_empty(), "{:?}", ran.problems);
        ran.faults
    }
}

/// The settings of a test plan.
pub(crate) struct PlanOptions {
    pub(crate) read_level: &'static str,
    pub(crate) write_level: &'static str,
    pub(crate) client_timeout_ms: u64,
    pub(crate) heartbeat_interval_ms: u64,
    pub(crate) heartbeat_timeout_ms: u64,
    /// 0 disables anti-entropy, so that missed writes are never repaired.
    pub(crate) merkle_interval_ms: u64,
    pub(crate) faults_ms: u64,
    pub(crate) clients: u32,
}

/// The coordinator's request timeout.
pub(crate) const REQUEST_TIMEOUT_MS: u64 = 500;
/// The earliest start of a fault. Operations before it establish the connections.
pub(crate) const WARMUP_MS: u64 = 500;

impl Default for PlanOptions {
    fn default() -> PlanOptions {
        PlanOptions {
            read_level: "one",
            write_level: "one",
            client_timeout_ms: 1_000,
            heartbeat_interval_ms: 250,
            heartbeat_timeout_ms: 1_500,
            merkle_interval_ms: 0,
            faults_ms: 3_000,
            clients: 8,
        }
    }
}

/// Builds a plan for three nodes that each replicate every key.
pub(crate) fn plan(options: &PlanOptions, faults: Vec<PlannedFault>, operations: Vec<PlannedOperation>) -> Plan {
    let PlanOptions { read_level, write_level, client_timeout_ms, heartbeat_interval_ms, .. } = options;
    let PlanOptions { heartbeat_timeout_ms, merkle_interval_ms, faults_ms, clients, .. } = options;
    let text = format!(
        "campaign: conformance\nabout: what both worlds must do\n\
         cluster: {{nodes: 3, replication: 3, read_repair: none, \
         merkle_interval: {merkle_interval_ms}ms, request_timeout: {REQUEST_TIMEOUT_MS}ms, \
         heartbeat_interval: {heartbeat_interval_ms}ms, heartbeat_timeout: {heartbeat_timeout_ms}ms}}\n\
         workload:\n  register: {{keys: 1, clients: {clients}, rate: 8, mix: {{read: 1}}, read_level: {read_level}, \
         write_level: {write_level}, client_timeout: {client_timeout_ms}ms, overdue_skip: 10s}}\n\
         phases: {{warmup: {WARMUP_MS}ms, faults: {faults_ms}ms, healed: 500ms, converge_within: 500ms}}\n\
         faults: {{between: 100ms, kinds: [{{pause: {{nodes: one, for: 100ms, at_least: 0}}}}]}}\n\
         expect: {{availability: any}}\n"
    );
    let campaign = parse("conformance.yaml", &text).unwrap_or_else(|errors| panic!("{errors}"));
    let mut plan = make_plan(&campaign, 7);
    plan.faults = faults;
    plan.operations = operations;
    plan.operations.sort_by_key(|operation| (operation.client, operation.at_ms));
    let problems = plan.validate();
    assert!(problems.is_empty(), "{problems:?}");
    plan
}

pub(crate) fn n(number: u16) -> NodeId {
    NodeId(number)
}

pub(crate) fn fault(at_ms: u64, until_ms: u64, fault: Fault) -> PlannedFault {
    PlannedFault { id: "f1".to_owned(), at_ms, duration_ms: until_ms - at_ms, fault }
}

/// Returns a partition that blocks these directed pairs.
pub(crate) fn blocks(pairs: &[(u16, u16)]) -> Fault {
    let ends = |&(from, to): &(u16, u16)| (Endpoint::Node(n(from)), Endpoint::Node(n(to)));
    Fault::Partition { shape: PartitionShape::IsolateOne, blocked: pairs.iter().map(ends).collect() }
}

pub(crate) fn write(at_ms: u64, client: u32, node: u16, key: &str, value: u64) -> PlannedOperation {
    PlannedOperation { at_ms, client, node: n(node), action: Action::Write { key: key.to_owned(), value } }
}

pub(crate) fn read(at_ms: u64, client: u32, node: u16, key: &str) -> PlannedOperation {
    PlannedOperation { at_ms, client, node: n(node), action: Action::Read { key: key.to_owned() } }
}

/// An operation from the history.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    pub(crate) invocation: Event,
    pub(crate) ended: Event,
}

impl Operation {
    pub(crate) fn kind(&self) -> EventType {
        self.ended.kind
    }

    pub(crate) fn took_ms(&self) -> u64 {
        (self.ended.time - self.invocation.time) / 1_000_000
    }

    pub(crate) fn error(&self) -> &str {
        self.ended.error.as_deref().unwrap_or_default()
    }
}

/// A line of `metrics.jsonl`.
#[derive(Debug, Deserialize)]
pub(crate) struct Sample {
    /// Nanoseconds since the start of the load.
    pub(crate) time: u64,
    pub(crate) node: String,
    #[serde(default)]
    pub(crate) keys: u64,
    #[serde(default)]
    counters: BTreeMap<String, u64>,
}

impl Sample {
    pub(crate) fn count(&self, name: &str) -> u64 {
        *self.counters.get(name).unwrap_or_else(|| panic!("{} counts no {name}", self.node))
    }
}

/// The results of executing a plan.
#[derive(Debug)]
pub(crate) struct Observed {
    /// The samples of the nodes that responded.
    pub(crate) samples: Vec<Sample>,
    pub(crate) faults: Vec<FaultReport>,
    pub(crate) operations: Vec<Operation>,
    pub(crate) entries: Vec<FinalEntry>,
}

pub(crate) fn observe(environment: &dyn Environment, plan: &Plan) -> Observed {
    let store = tempfile::tempdir().expect("a folder");
    let directory = RunDirectory::create(store.path(), &plan.campaign, "run", plan.seed).expect("a directory");
    let faults = environment.run_plan(plan, &directory);
    for fault in &faults {
        assert!(fault.bit && fault.healed, "{fault:?}");
    }
    assert_eq!(faults.len(), plan.faults.len());
    let case = load_case(directory.path()).expect("what was written can be read");
    let state = case.final_state.expect("the nodes were looked at");
    assert!(state.unreachable.is_empty(), "{:?}", state.unreachable);
    let metrics = std::fs::read_to_string(directory.metrics()).expect("the metrics");
    let samples = metrics.lines().map(|line| serde_json::from_str::<Sample>(line).expect("a sample"));
    let samples = samples.filter(|sample| !sample.counters.is_empty()).collect();
    Observed { samples, faults, operations: operations(&directory.history()), entries: state.entries }
}

/// Pairs the events of a history into operations.
fn operations(history: &Path) -> Vec<Operation> {
    let text = std::fs::read_to_string(history).expect("the history");
    let events = text.lines().map(|line| serde_json::from_str::<Event>(line).expect("an event"));
    let mut open: Vec<Event> = Vec::new();
    let mut seen = Vec::new();
    for event in events {
        match open.iter().position(|invocation| invocation.process == event.process) {
            Some(position) => seen.push(Operation { invocation: open.swap_remove(position), ended: event }),
            None => open.push(event),
        }
    }
    assert!(open.is_empty(), "operations never completed: {open:?}");
    seen
}

impl Observed {
    /// Returns the planned operations on a key in order of invocation, without the final reads.
    pub(crate) fn on(&self, key: &str, load_ms: u64) -> Vec<&Operation> {
        let mut found: Vec<&Operation> = self
            .operations
            .iter()
            .filter(|seen| seen.invocation.key == key && seen.invocation.time < load_ms * 1_000_000)
            .collect();
        found.sort_by_key(|seen| seen.invocation.time);
        found
    }

    /// Returns the final value of the key on each node that stores it.
    pub(crate) fn held(&self, key: &str) -> Vec<(String, Option<u64>)> {
        let of_key = self.entries.iter().filter(|entry| entry.key == key);
        let mut held: Vec<_> = of_key.map(|entry| (entry.node.clone(), entry.value)).collect();
        held.sort();
        held
    }
}

/// Returns the result of `held` for a value that all three nodes store.
pub(crate) fn everywhere(value: u64) -> Vec<(String, Option<u64>)> {
    (1..=3).map(|node| (n(node).to_string(), Some(value))).collect()
}
