//! Starts the drivers with the workload, stops them after the cluster has recovered, and then runs
//! the checks. All of them run on the clients' network.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Context;
use hearsay_engine::facts::{DriverTraffic, ProgramExit};
use hearsay_engine::store::RunDirectory;
use hearsay_plan::{Plan, Subject};
use hearsay_workloads::{CommandSpec, DriverStop, WorkloadSpec};
use nix::sys::prctl::set_child_subreaper;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::AssertionFiles;
use super::launcher::Launcher;
use super::process::Order;
use super::runners::install_hooks;
use super::traffic::TrafficLog;
use crate::installed::is_installed;
use crate::operator::SubjectOperator;

/// Returns the settings and the working directory of a plan's programs, if it has any.
fn programs_of(plan: &Plan) -> Option<(&CommandSpec, &Path)> {
    let WorkloadSpec::Command(command) = &plan.workload else { return None };
    Some((&command.spec, &command.directory))
}

/// Checks that the programs of a plan exist. The error is a message for the user.
pub(crate) fn check_installed(plan: &Plan, subject: &Subject) -> Result<(), String> {
    let Some((spec, directory)) = programs_of(plan) else {
        return Ok(());
    };
    if subject.environment.contains_key("PATH") {
        return Ok(());
    }
    let subject = Subject { folder: directory.to_owned(), ..subject.clone() };
    let mut programs = spec.programs().filter_map(|command| command.first());
    programs.find(|program| !program.contains('{') && !is_installed(&subject, program)).map_or(Ok(()), |program| {
        let help = match directory.join(program).is_file() {
            true => "make the file executable with `chmod +x`, and name it by a path such as ./test.sh",
            false if program.contains(' ') => "give each argument as an element of the list, as in [python3, load.py]",
            false => "install it, or give a path that is relative to the campaign's directory",
        };
        Err(format!("the workload needs the program `{program}`, which cannot be started\nhelp: {help}"))
    })
}

/// Creates and returns the directories to which the programs of a plan write.
pub(crate) fn create_directories(plan: &Plan, run: &RunDirectory) -> anyhow::Result<Vec<PathBuf>> {
    if programs_of(plan).is_none() {
        return Ok(Vec::new());
    }
    let paths = [run.program_histories(), run.program_output()].into_iter();
    let create = |path: PathBuf| {
        let created = fs::create_dir_all(&path).and_then(|()| path.canonicalize());
        created.with_context(|| format!("could not create {}", path.display()))
    };
    paths.map(create).collect()
}

/// The drivers and the checks of a run.
pub(crate) struct Programs {
    launcher: Arc<Launcher>,
    task: tokio::sync::Mutex<JoinSet<()>>,
}

impl Programs {
    /// Prepares the programs of a plan, if it has any.
    pub(crate) fn new(
        plan: &Plan,
        run: &RunDirectory,
        operator: &Arc<SubjectOperator>,
        assertions: &Arc<AssertionFiles>,
    ) -> anyhow::Result<Option<Programs>> {
        let Some(((spec, directory), stored)) = programs_of(plan).zip(plan.subject.as_ref()) else { return Ok(None) };
        let node = stored.node_for_programs(spec).context("no node serves clients")?;
        let place = operator.places.of(node);
        let seconds = plan.phases.load_ms().div_ceil(1_000);

        let stop_file = assertions.root().join("stop");
        let output = run.program_output().canonicalize()?;
        let hooks = assertions.root().join("hooks");
        install_hooks(&hooks).context("could not write the hooks for test runners")?;
        let requires_traffic = !spec.run.is_empty() && !spec.allows_no_traffic;
        let traffic = TrafficLog::open(&operator.endpoints.network, requires_traffic).context(
            "could not observe the drivers' packets (try `modprobe af_packet`, or set `requires_traffic: false`)",
        )?;
        let variables = [
            ("HEARSAY_SEED", plan.seed.to_string()),
            ("HEARSAY_SECONDS", seconds.to_string()),
            ("HEARSAY_STOP_FILE", stop_file.display().to_string()),
            ("HEARSAY_OUTPUT", output.display().to_string()),
            ("HEARSAY_DATA", Path::new(place.data).parent().unwrap_or(Path::new("")).display().to_string()),
        ];

        let launcher = Launcher {
            spec: spec.clone(),
            stored: stored.clone(),
            seed_and_seconds: (plan.seed, seconds),
            directory: directory.to_owned(),
            variables: variables.into(),
            node,
            operator: Arc::clone(operator),
            assertions: Arc::clone(assertions),
            histories: run.program_histories().canonicalize()?,
            output,
            hooks,
            traffic,
            quiet_end: (requires_traffic && !plan.faults.is_empty())
                .then(|| Duration::from_millis(plan.phases.healed_ms / 2)),
            stop_file,
            planned_length: Duration::from_secs(seconds),
            order: watch::Sender::new(Order::Run),
            exits: Mutex::default(),
        };
        Ok(Some(Programs { launcher: Arc::new(launcher), task: Default::default() }))
    }

    /// Starts the drivers of a workload that `began` just now.
    pub(crate) fn start(&self, began: Instant) {
        self.task.try_lock().expect("nothing awaits the programs yet").spawn(Arc::clone(&self.launcher).run_all(began));
    }

    /// Stops the drivers and runs the checks.
    pub(crate) async fn finish(&self, began: Instant) -> anyhow::Result<()> {
        let Launcher { spec, stop_file, planned_length, order, traffic, quiet_end, .. } = &*self.launcher;
        if let Some(quiet_end) = quiet_end {
            traffic
                .await_exchange(began.elapsed().saturating_sub(*quiet_end), Duration::from_millis(spec.timeout_ms))
                .await;
        }
        fs::write(stop_file, "").context("could not create the stop file of the drivers")?;

        // A plan of `explore` can end long before a driver that runs for the planned time.
        let sends_signal = spec.stop == DriverStop::Signal;
        let from = if sends_signal { Instant::now() } else { Instant::now().max(began + *planned_length) };
        // This process adopts the children of a wrapper script, in order to learn their exit codes.
        set_child_subreaper(sends_signal).context("could not adopt the processes of the drivers")?;
        order.send_replace(Order::Finish { deadline: from + Duration::from_millis(spec.timeout_ms), sends_signal });
        self.task.lock().await.join_next().await.transpose().context("the programs' task stopped unexpectedly")?;
        Ok(())
    }

    /// Kills the programs that still run.
    pub(crate) async fn cancel(&self) {
        self.launcher.order.send_replace(Order::Cancel);
        self.task.lock().await.join_next().await;
    }

    pub(crate) fn traffic(&self) -> DriverTraffic {
        self.launcher.traffic.traffic()
    }

    /// Returns the programs that have ended, in that order.
    pub(crate) fn exits(&self) -> Vec<ProgramExit> {
        self.launcher.exits.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
