//! Plans and executes one run of a case, and checks it like a run on real processes.

use std::convert::Infallible;
use std::fs;
use std::future::pending;
use std::path::Path;
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_engine::report::ProblemKind;
use hearsay_engine::store::{RunDirectory, StoreError};
use hearsay_engine::{Request, RunOutcome, RunRecord, RunReport, judge};
use hearsay_faults::Primitives;
use hearsay_plan::campaign::overrides::{Override, OverrideError};
use hearsay_plan::{Plan, PlanError, SwarmMode, plan_run};
use hearsay_sandbox::LiveEnvironment;
use hearsay_sandbox::overload::Monitor;
use hearsay_sandbox::progress::Progress;
use hearsay_sandbox::stop::{Stop, stop_for};
use hearsay_subjects::{ClientSide, Session};
use hearsay_workloads::stream;
use rand::RngExt;
use tokio::sync::watch;
use tokio::time::{Instant, advance, sleep, timeout};

use crate::case::{Case, Stalls};
use crate::design::DesignError;
use crate::driver::Driver;
use crate::machine::Machine;
use crate::store::{SharedStore, TICK};

/// The virtual time after which a run counts as endless.
const DURATION_MAX: Duration = Duration::from_secs(4 * 3_600);

/// The reason why a run has no report.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The campaign or one of its settings is invalid.
    #[error(transparent)]
    Campaign(#[from] OverrideError),
    /// A setting is not of the form `KEY=VALUE`.
    #[error("`{0}` is not a setting\nhelp: write KEY=VALUE, as for `hearsay run --set`")]
    Setting(String),
    /// The plan does not fit the store.
    #[error("the plan needs a subject with exactly {0} nodes\nhelp: change `Design::nodes` or the campaign")]
    Nodes(u16),
    /// The design cannot work.
    #[error(transparent)]
    Design(#[from] DesignError),
    /// The engine is stuck.
    #[error("the run had not ended after {} hours of virtual time", DURATION_MAX.as_secs() / 3_600)]
    Endless,
    /// The plan cannot be stored.
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// A file of the run cannot be written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The results cannot be stored.
    #[error(transparent)]
    Results(#[from] anyhow::Error),
    /// A temporary file cannot be written.
    #[error("cannot write a temporary file: {0}\nhelp: set TMPDIR to a writable directory")]
    Temporary(#[from] std::io::Error),
}

/// The result of a run.
#[derive(Debug)]
pub struct Run {
    /// Hearsay's report.
    pub report: RunReport,
    /// The first effect of the bug, according to the store itself.
    pub effect: Option<String>,
    /// The times in the history at which a fault has triggered the bug.
    pub trigger_times: Vec<Duration>,
    /// The plan after the calibration.
    pub plan: Plan,
    /// The time from the start of the workload to the end of the run.
    pub duration: Duration,
    /// The nodes that were down at the end.
    pub down_at_end: Vec<NodeId>,
    /// The nodes that were down when each trigger was armed.
    pub down_when_armed: Vec<Vec<NodeId>>,
    /// The time for which triggers were armed although the run never waited for them. A real trigger would block a node.
    pub abandoned_time: Duration,
}

/// Returns the plan that `hearsay run` makes for a campaign or a subject file. `settings` are the values of `--set`.
///
/// # Errors
/// Returns an error if the file or a setting is invalid.
pub fn load_plan(path: &Path, settings: &[&str], seed: u64) -> Result<Plan, RunError> {
    let parse = |setting: &&str| setting.parse().map_err(|_| RunError::Setting((*setting).to_owned()));
    let overrides: Vec<Override> = settings.iter().map(parse).collect::<Result<_, _>>()?;
    Ok(plan_run(&path.to_string_lossy(), &overrides, SwarmMode::Shapes, seed)?.1)
}

impl Case {
    /// Returns the plan of the store's standard campaign.
    ///
    /// # Errors
    /// Returns an error if a setting is invalid.
    pub fn standard_plan(&self, settings: &[&str]) -> Result<Plan, RunError> {
        let directory = self.write_subject()?;
        let mut plan = load_plan(&directory.path().join("subject.yaml"), settings, self.seed)?;
        if let Some(preload) = plan.preload.as_mut().filter(|preload| preload.within_ms.is_some()) {
            preload.keys = self.keys;
        }
        Ok(plan)
    }

    /// Returns the plan of a campaign or a scenario. `keys` is its YAML text without `campaign` and `subject`.
    ///
    /// # Errors
    /// Returns an error if the campaign is invalid.
    pub fn plan(&self, keys: &str) -> Result<Plan, RunError> {
        let directory = self.write_subject()?;
        let path = directory.path().join("campaign.yaml");
        fs::write(&path, format!("campaign: simulated\nsubject: subject.yaml\n{keys}\n"))?;
        load_plan(&path, &[], self.seed)
    }

    fn write_subject(&self) -> std::io::Result<tempfile::TempDir> {
        let directory = tempfile::tempdir()?;
        fs::write(directory.path().join("subject.yaml"), self.subject_file())?;
        Ok(directory)
    }

    /// Executes a plan, and discards the files of the run.
    ///
    /// # Errors
    /// Returns an error if the run has no report.
    pub fn run(&self, plan: &Plan) -> Result<Run, RunError> {
        self.run_in(plan, &RunDirectory::open(tempfile::tempdir()?.path()))
    }

    /// Executes a plan, and leaves the files of the run in an empty directory.
    ///
    /// # Errors
    /// Returns an error if the run has no report.
    pub fn run_in(&self, plan: &Plan, directory: &RunDirectory) -> Result<Run, RunError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build()?;
        runtime
            .block_on(async { timeout(DURATION_MAX, self.execute(plan, directory)).await })
            .map_err(|_| RunError::Endless)?
    }

    async fn execute(&self, plan: &Plan, directory: &RunDirectory) -> Result<Run, RunError> {
        let machine = self.start_machine(plan)?;
        let monitor = Monitor::start_in_task();
        let stop = watch::Sender::new(None);
        let progress = Progress::silent();
        let environment = LiveEnvironment::new(plan, directory, &machine, &monitor, &stop, &progress)?;

        let mut outcome = tokio::select! {
            biased;
            outcome = hearsay_engine::run(plan, &environment) => outcome,
            never = self.interrupt(&machine, &stop) => match never {},
        };
        environment.record_probes();
        note_end(&mut outcome, &machine, &stop);
        environment.save_delays(Instant::now().into_std())?;
        let plan = environment.current_plan().clone();
        let facts = environment.take_facts();
        environment.finish(facts)?;

        let load_began = machine.recorder.get().map(|recorder| recorder.start().into());
        let effect = machine.store.lock().effect(load_began);
        let trigger_times = machine.store.lock().trigger_times(load_began);
        Ok(Run {
            report: judge(Some(&plan), RunRecord::load(&plan, directory, "", outcome), Request::default()),
            effect,
            trigger_times,
            plan,
            duration: Duration::from_nanos(machine.now()),
            down_at_end: machine.down_nodes(),
            down_when_armed: machine.down_when_armed.take(),
            abandoned_time: machine.abandoned_time.get(),
        })
    }

    /// Starts the nodes, and the tasks that end with the runtime.
    fn start_machine(&self, plan: &Plan) -> Result<Machine, RunError> {
        self.design.validate()?;
        let store =
            SharedStore::start(self, &plan.subject.as_ref().ok_or(RunError::Nodes(self.design.nodes))?.parameters);
        let case = *self;
        let shared = store.clone();
        let open = Box::new(move || -> Box<dyn Session> { Box::new(Driver::new(&case, shared.clone())) });
        let has_same_nodes = plan.cluster.members.len() == usize::from(self.design.nodes) && plan.spares == 0;
        let clients = if has_same_nodes { ClientSide::in_process(plan, open) } else { None };

        tokio::spawn(work_in_background(store.clone()));
        if let Some(stalls) = self.machine.stalls {
            tokio::spawn(stall(stalls, self.seed));
        }
        Ok(Machine::new(self.machine, store, clients.ok_or(RunError::Nodes(self.design.nodes))?))
    }

    async fn interrupt(&self, machine: &Machine, stop: &watch::Sender<Option<Stop>>) -> Infallible {
        if let Some(time) = self.machine.interrupted_at {
            while machine.recorder.get().is_none() {
                sleep(TICK).await;
            }
            machine.sleep_until(time.as_nanos() as u64).await;
            stop_for(stop, Stop::Interrupted);
        }
        pending().await
    }
}

async fn work_in_background(store: SharedStore) {
    loop {
        sleep(TICK).await;
        store.lock().tick();
    }
}

/// Makes the clock jump, as it does for every process of a suspended machine.
async fn stall(stalls: Stalls, seed: u64) {
    let mut random = stream(seed, "machine-stalls", 0);
    loop {
        let interval_ms = stalls.interval.as_millis() as u64;
        sleep(Duration::from_millis(random.random_range(interval_ms / 2..=interval_ms * 3 / 2))).await;
        advance(stalls.length).await;
    }
}

fn note_end(outcome: &mut RunOutcome, machine: &Machine, stop: &watch::Sender<Option<Stop>>) {
    outcome.notes.extend(machine.clients.untested_deletes());
    if *stop.borrow() == Some(Stop::Interrupted) {
        outcome.interrupted = true;
        outcome.problem(ProblemKind::DidNotEnd, "the run was interrupted");
    }
}
