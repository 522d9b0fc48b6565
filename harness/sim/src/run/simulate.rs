//! Runs a plan in virtual time, using the same engine as real runs ([`hearsay_engine::run`]).
//!
//! A *plan* lists the cluster, the client operations and the faults of one run. `simulate`
//! creates the simulated nodes and network (the *world*), drives the engine until the run ends, and
//! collects the history, the logs and the input for the checkers.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use hearsay_checkers::{Case, FinalState, HistoryBuilder, ReportedVersions};
use hearsay_core::{Joining, NodeId};

use crate::observe::inspector::SharedInspector;
use crate::observe::run_hash::Watch;
use crate::observe::trace::Trace;
use crate::run::environment::{Simulation, State};
use crate::settings::{SECOND, Settings};
use crate::world::addresses::Addresses;
use crate::world::{LogLine, World};
use hearsay_engine::facts::{Exit, Facts};
use hearsay_engine::metrics::sampled_counters;
use hearsay_engine::report::marks::by_name;
use hearsay_engine::report::{ProblemKind, Simulation as Summary};
use hearsay_engine::store::log_times::LogClock;
use hearsay_engine::store::{
    Observed, RunDirectory, StoreError, needs_recording, recording_of, write_atomically, write_json,
};
use hearsay_engine::{Observation, Records, Request, RunOutcome, RunRecord, RunReport, judge};
use hearsay_faults::RingChange;
use hearsay_plan::Plan;

/// The result of a simulated run.
#[derive(Debug)]
pub struct Simulated {
    /// The outcome, in the same form as for a real run.
    pub ran: RunOutcome,
    /// The input for the checkers. It is `None` if the workload never started, and an error if the
    /// history is malformed.
    pub case: Option<Result<Case, String>>,
    /// The trace, if one was requested.
    pub tape: Option<Trace>,
    /// The contents of the history file. The next two fields hold the fault log and the metrics.
    history: Vec<u8>,
    faults: Vec<u8>,
    metrics: Vec<u8>,
    observations: Vec<Observation>,
    logs: BTreeMap<NodeId, String>,
    /// The virtual time at which the workload began.
    workload_began: u64,
    /// The phases and faults of the run, with the times at which they happened.
    observed: Observed,
    facts: Facts,
}

impl Simulated {
    /// Returns the run hash, which covers every event. It is empty if the cluster could not be
    /// created.
    pub fn run_hash(&self) -> &str {
        self.ran.simulation.as_ref().map_or("", |simulation| &simulation.run_hash)
    }

    /// Writes the run's files, except the report, to `directory`.
    ///
    /// # Errors
    /// Returns an error if a file cannot be written.
    pub fn write(&self, directory: &RunDirectory) -> Result<(), StoreError> {
        write_atomically(&directory.history(), &self.history)?;
        write_atomically(&directory.faults(), &self.faults)?;
        write_atomically(&directory.metrics(), &self.metrics)?;
        if !self.observations.is_empty() {
            let line = |observation| serde_json::to_string(observation).expect("observations always serialize") + "\n";
            let lines: String = self.observations.iter().map(line).collect();
            write_atomically(&directory.observations(), lines.as_bytes())?;
        }
        for (node, log) in &self.logs {
            write_atomically(&directory.logs().join(format!("{node}.log")), log.as_bytes())?;
        }
        if !self.logs.is_empty() {
            LogClock::save(directory, self.workload_began)?;
        }
        self.facts.save(directory)?;
        write_json(&directory.phases(), &self.observed)?;
        self.final_state().into_iter().try_for_each(|state| write_json(&directory.final_state(), state))
    }

    /// Returns the final contents of the replicas.
    fn final_state(&self) -> Option<&FinalState> {
        self.ran.final_state.as_ref()
    }

    /// Checks the history and returns the report. `directory` is the location of the run's files,
    /// and `replay` is the command that reproduces the run.
    pub fn build_report(&self, plan: &Plan, directory: String, replay: String) -> RunReport {
        let case = self.case.as_ref().map(Result::as_ref);
        let records = self.records();
        judge(
            Some(plan),
            RunRecord { directory, replay, ..RunRecord::new(case, &records, self.ran.clone()) },
            Request::default(),
        )
    }

    /// Returns the inputs of the checkers other than the case.
    pub fn records(&self) -> Records {
        let mut records = Records::default();
        records.observations.clone_from(&self.observations);
        records.versions = ReportedVersions::read(&mut &self.history[..]).expect("the history is in memory");
        records.facts = Some(self.facts.clone());
        records
    }
}

/// Runs a plan in virtual time. Failures are reported as problems in [`Simulated::ran`].
pub fn simulate(plan: &Plan, settings: Settings) -> Simulated {
    simulate_with(plan, settings, Watch::default())
}

/// Runs a plan like [`simulate`], with observers. The observers do not change the run.
pub fn simulate_with(plan: &Plan, settings: Settings, watch: Watch) -> Simulated {
    run_plan(plan, settings, watch, None)
}

/// Runs a plan like [`simulate`], and shows its calls and replicas to `inspector`.
pub fn simulate_inspected(plan: &Plan, settings: Settings, inspector: SharedInspector) -> Simulated {
    run_plan(plan, settings, Watch::default(), Some(inspector))
}

fn run_plan(plan: &Plan, settings: Settings, watch: Watch, inspector: Option<SharedInspector>) -> Simulated {
    let mut world =
        match World::new(&plan.cluster, plan.seed, settings, watch).and_then(|world| world.in_zones(&plan.zones)) {
            Ok(world) => world.with(plan.planted_bug()).with_spares(plan.spares),
            Err(error) => {
                let mut ran = RunOutcome::default();
                ran.problem(ProblemKind::Harness, error.to_string());
                return Simulated {
                    ran,
                    case: None,
                    tape: None,
                    history: Vec::new(),
                    faults: Vec::new(),
                    metrics: Vec::new(),
                    observations: Vec::new(),
                    logs: BTreeMap::new(),
                    workload_began: 0,
                    observed: Observed::default(),
                    facts: Facts::default(),
                };
            }
        };

    world.inspector = inspector;
    world.joining = join_configurations(plan);
    world.addresses = plan.affects_names().then(|| Addresses::new(world.nodes.len(), plan.cluster.members.len()));
    for &node in &plan.cluster.members {
        let started = world.start(node);
        assert!(started, "nothing runs in a new world");
    }

    let simulation = Simulation::new(plan, world);
    let ran = simulation.drive(hearsay_engine::run(plan, &simulation));
    let mut simulated = collect_results(simulation.state.into_inner(), simulation.facts.into_inner(), ran);
    if !plan.limits.is_empty() {
        simulated.ran.counted = sampled_counters(simulated.metrics.as_slice());
    }
    simulated
}

/// Returns the join configuration of each node that is not an initial member.
fn join_configurations(plan: &Plan) -> BTreeMap<NodeId, Joining> {
    let changes = plan.faults.iter().filter_map(|planned| planned.fault.ring_change());
    let joining_entry = |change: RingChange| {
        Some((change.joining_node()?, Joining { replaces: change.leaving_node(), address: Vec::new() }))
    };
    changes.filter_map(joining_entry).collect()
}

/// Converts the final state of a run into its files and the input for the checkers.
fn collect_results(state: State, mut facts: Facts, mut ran: RunOutcome) -> Simulated {
    let State { mut world, recording, fault_lines, metrics, observations, .. } = state;
    if let Some((node, panic)) = world.died() {
        let message = format!("{node} exited unexpectedly: {panic}");
        ran.problem(ProblemKind::NodeDied, &message);
        facts.exits.push(Exit::of_panic(*node, panic, message));
    }

    let observed = ran.observed(recording.time(world.now()));
    let events = world.events();
    let virtual_ns = world.now();
    let workload_began = virtual_ns - recording.time(virtual_ns);
    let logs = format_logs(&world.log, world.log_lines_omitted);
    // `marks` are the counts of the coverage probes.
    ran.marks = by_name(&world.marks());
    let tape = world.hash.take_trace();
    let run_hash = world.hash.finish();
    ran.simulation = Some(Summary { run_hash, events, virtual_ns });

    // If the workload never started, there is nothing to check.
    let has_load = !ran.phases.is_empty();
    let case = has_load.then(|| match recording.history.map(HistoryBuilder::finish) {
        Ok(history) => {
            let recording = needs_recording(&history).then(|| recording_of(recording.lines.as_slice())).transpose();
            let recording = recording.map_err(|error| error.to_string());
            recording.map(|recording| Case {
                history,
                recording,
                final_state: ran.final_state.clone(),
                phases: observed.phases.clone(),
                faults: observed.faults.clone(),
                ..Case::default()
            })
        }
        Err(error) => Err(error.to_string()),
    });

    Simulated {
        facts,
        ran,
        case,
        tape,
        history: recording.lines,
        faults: fault_lines,
        metrics,
        observations,
        logs,
        workload_began,
        observed,
    }
}

/// Formats each node's log in the wording of the real node.
fn format_logs(lines: &[LogLine], omitted: u64) -> BTreeMap<NodeId, String> {
    let mut logs: BTreeMap<NodeId, String> = BTreeMap::new();
    for line in lines {
        let seconds = line.time / SECOND;
        let nanoseconds = line.time % SECOND;
        let written = writeln!(logs.entry(line.node).or_default(), "{seconds}.{nanoseconds:09} {}", line.text());
        written.expect("writing to a String cannot fail");
    }
    if omitted > 0 {
        let note = format!("log truncated: {omitted} later lines were omitted across all nodes\n");
        for log in logs.values_mut() {
            log.push_str(&note);
        }
    }
    logs
}
