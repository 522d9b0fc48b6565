//! Starts the drivers with the workload, stops them after the cluster has recovered, and then runs
//! the checks. All of them run on the clients' network.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::Context;
use hearsay_core::NodeId;
use hearsay_engine::facts::{Ending, ProgramExit};
use hearsay_engine::store::RunDirectory;
use hearsay_plan::Subject;
use hearsay_plan::internal::Plan;
use hearsay_plan::subject::{Command, IN_IMAGE, Place, RestartPolicy};
use hearsay_workloads::internal::WorkloadSpec;
use hearsay_workloads::{CommandSpec, DriverStop};
use nix::sys::prctl::set_child_subreaper;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::AssertionFiles;
use super::process::{Order, supervise};
use crate::installed::is_installed;
use crate::node_command::helper_command;
use crate::operator::{READY_INTERVAL, SubjectOperator};
use crate::output::Output;

const PYTEST_OPTIONS: &str = "PYTEST_ADDOPTS";

/// Returns the settings and the working directory of a plan's programs, if it has any.
fn programs_of(plan: &Plan) -> Option<(&CommandSpec, &Path)> {
    let WorkloadSpec::Command(command) = &plan.workload else { return None };
    Some((&command.spec, &command.directory))
}

/// Checks that the programs of a plan exist. The error is a message for the user.
pub(crate) fn check_installed(plan: &Plan, subject: &Subject) -> Result<(), String> {
    let Some((spec, directory)) = programs_of(plan).filter(|_| !subject.environment.contains_key("PATH")) else {
        return Ok(());
    };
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
    let paths = [run.program_histories(), output_directory(run)].into_iter().filter(|_| programs_of(plan).is_some());
    let create = |path: PathBuf| {
        let created = fs::create_dir_all(&path).and_then(|()| path.canonicalize());
        created.with_context(|| format!("could not create {}", path.display()))
    };
    paths.map(create).collect()
}

fn output_directory(run: &RunDirectory) -> PathBuf {
    run.path().join("output")
}

/// The drivers and the checks of a run.
pub(crate) struct Programs {
    launcher: Arc<Launcher>,
    task: tokio::sync::Mutex<JoinSet<()>>,
}

struct Launcher {
    spec: CommandSpec,
    /// The subject of the plan, whose placeholders are not filled in.
    stored: Subject,
    /// The values of `{seed}` and `{seconds}`.
    seed_and_seconds: (u64, u64),
    directory: PathBuf,
    /// The environment variables that all programs get.
    variables: Vec<(&'static str, String)>,
    /// The node whose placeholders and image the programs use.
    node: NodeId,
    operator: Arc<SubjectOperator>,
    assertions: Arc<AssertionFiles>,
    histories: PathBuf,
    stop_file: PathBuf,
    planned_length: Duration,
    /// The instruction for the drivers. Only a cancellation also applies to the checks.
    order: watch::Sender<Order>,
    exits: Mutex<Vec<ProgramExit>>,
}

impl Programs {
    /// Prepares the programs of a plan, if it has any.
    pub(crate) fn new(
        (plan, run): (&Plan, &RunDirectory),
        operator: &Arc<SubjectOperator>,
        assertions: &Arc<AssertionFiles>,
    ) -> anyhow::Result<Option<Programs>> {
        let Some(((spec, directory), stored)) = programs_of(plan).zip(plan.subject.as_ref()) else { return Ok(None) };
        let node = stored.node_for_programs(spec).context("no node serves clients")?;
        let (place, seconds) = (operator.places.of(node), plan.phases.load_ms().div_ceil(1_000));

        let stop_file = assertions.root().join("stop");
        let variables = [
            ("HEARSAY_SEED", plan.seed.to_string()),
            ("HEARSAY_SECONDS", seconds.to_string()),
            ("HEARSAY_STOP_FILE", stop_file.display().to_string()),
            ("HEARSAY_OUTPUT", output_directory(run).canonicalize()?.display().to_string()),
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
        let Launcher { spec, stop_file, planned_length, order, .. } = &*self.launcher;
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

    /// Returns the programs that have ended, in that order.
    pub(crate) fn exits(&self) -> Vec<ProgramExit> {
        self.launcher.exits.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Launcher {
    async fn run_all(self: Arc<Self>, began: Instant) {
        let name = |kind: &str, number, count| if count == 1 { kind.to_owned() } else { format!("{kind}-{number}") };
        let drivers = Vec::from_iter(self.spec.run.iter().flat_map(|command| vec![command; self.spec.copies.into()]));
        let running = Vec::from_iter((1..).zip(&drivers).map(|(number, command)| {
            self.run(ProgramExit::new(name("driver", number, drivers.len()), false), (number, command), began)
        }));
        futures::future::join_all(running).await;

        let _ = self.order.subscribe().wait_for(|order| *order != Order::Run).await;
        let _ = set_child_subreaper(false);
        for (number, command) in (1..).zip(&self.spec.check) {
            self.await_restarts().await;
            if *self.order.borrow() != Order::Cancel {
                let check = ProgramExit::new(name("check", number, self.spec.check.len()), true);
                self.run(check, (0, command), began).await;
            }
        }
    }

    /// Waits for the nodes that a restart policy has started again since the cluster recovered.
    async fn await_restarts(&self) {
        let (places, deadline) = (&self.operator.places, Instant::now() + Duration::from_millis(self.spec.timeout_ms));
        let may_restart = |node: &NodeId| places.subject.restart_policy(*node) != RestartPolicy::No;
        for node in places.members.current().iter().map(|(node, _)| *node).filter(may_restart) {
            while *self.order.borrow() != Order::Cancel
                && Instant::now() < deadline
                && self.operator.is_ready(node).await.is_err()
            {
                tokio::time::sleep(READY_INTERVAL).await;
            }
        }
    }

    /// Runs a check once, or a driver until it fails or is stopped. `number` is 0 for a check.
    async fn run(&self, mut program: ProgramExit, (number, command): (usize, &Command), began: Instant) {
        loop {
            program.starts += 1;
            let result = self.run_once(&program, number, command).await;
            let (ending, output) = result.unwrap_or_else(|error| (Ending::Error(error.to_string()), String::new()));
            program.record(ending, began.elapsed().as_nanos() as u64, &output);
            if !(self.spec.repeat && program.ending == Ending::Exited(0) && *self.order.borrow() == Order::Run) {
                break;
            }
        }
        self.exits.lock().unwrap_or_else(PoisonError::into_inner).push(program);
    }

    /// Returns the ending and the output of one process.
    async fn run_once(&self, program: &ProgramExit, number: usize, words: &[String]) -> io::Result<(Ending, String)> {
        let places = &self.operator.places;
        let members = if program.is_check { places.members.initial() } else { places.members.lasting() };
        let place = Place { members, ..places.of(self.node) };
        let words = self
            .stored
            .fill_in_program(words, self.seed_and_seconds, (&place, &places.scripts))
            .map_err(io::Error::other)?;
        let mut subject = Subject { folder: self.directory.clone(), ..places.filled_with(members) };
        subject.environment.extend(self.variables.iter().map(|(name, value)| (name.to_string(), value.clone())));
        let variables = [
            ("HEARSAY_DRIVER", number.to_string()),
            ("HEARSAY_START", program.starts.to_string()),
            ("HEARSAY_HISTORY", self.histories.join(program.history_name()).display().to_string()),
        ];
        subject.environment.extend(variables.map(|(name, value)| (name.to_owned(), value)));
        self.assertions.configure(&program.name, &mut subject.environment);
        if !program.is_check && self.spec.stop == DriverStop::Signal {
            // pytest would otherwise continue after a failed test, and SIGTERM would discard that failure.
            let inherited = std::env::var(PYTEST_OPTIONS).unwrap_or_default();
            *subject.environment.entry(PYTEST_OPTIONS.to_owned()).or_insert(inherited) += " --exitfirst";
        }

        let (image, words) = match &words[..] {
            [first, rest @ ..] if first == IN_IMAGE => {
                (places.versions_of(self.node).current().mounted_clients_image()?, rest)
            }
            all => (None, all),
        };
        // Unlike the arguments, the environment follows changes of the members, unless it must use names.
        let place = if members == places.members.initial() { places.of(self.node) } else { place };
        let mut command = helper_command(&subject, image, &place, words);
        let log = self.operator.log.with_file_name(format!("{}.log", program.name));
        let output = Output::append_to(&log, &format!("start {}", program.starts))?;
        output.capture(&mut command)?;

        let deadline = Instant::now() + Duration::from_millis(self.spec.timeout_ms);
        let order = || match *self.order.borrow() {
            Order::Finish { .. } if program.is_check => Order::Finish { deadline, sends_signal: false },
            order => order,
        };
        let nodes = &self.operator.nodes;
        let processes = Vec::from_iter(nodes.running().into_iter().map(|node| (node, nodes.pid(node))));
        let mut ending = supervise(self.operator.endpoints.spawn(command)?, order).await?;

        // A restart policy allows one late exit, which a check need not tolerate.
        if let (true, Ending::Exited(1..)) = (program.is_check, &ending)
            && let Some((node, _)) = processes.into_iter().find(|(node, pid)| nodes.pid(*node) != *pid)
        {
            ending = Ending::Error(format!("{node} exited during the check"));
        }
        Ok((ending, output.full_text()?))
    }
}
