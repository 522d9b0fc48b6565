//! Starts the drivers with the workload, stops them after the cluster has recovered, and then runs
//! the checks. All of them run on the clients' network.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::Context;
use hearsay_core::NodeId;
use hearsay_engine::facts::{DriverTraffic, Ending, ProgramExit};
use hearsay_engine::store::RunDirectory;
use hearsay_plan::Subject;
use hearsay_plan::internal::Plan;
use hearsay_plan::subject::{Command, IN_IMAGE, Place, RestartPolicy};
use hearsay_workloads::internal::{JUNIT_PARAMETER, ResultSource, WorkloadSpec};
use hearsay_workloads::{CommandSpec, DriverStop};
use nix::sys::prctl::set_child_subreaper;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::AssertionFiles;
use super::process::{Order, supervise};
use super::runners::{Collector, Directories, Ended, install_hooks, without_colors};
use super::traffic::TrafficLog;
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
    output: PathBuf,
    hooks: PathBuf,
    traffic: TrafficLog,
    /// The time without faults at the end of the workload, if the drivers must reach a node during that time.
    quiet_end: Option<Duration>,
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
        let output = output_directory(run).canonicalize()?;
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

/// A command, and the source of its results.
type Program<'a> = (&'a Command, &'a ResultSource);

fn with_sources<'a>(commands: &'a [Command], sources: &'a [ResultSource]) -> impl Iterator<Item = Program<'a>> {
    commands.iter().zip(sources.iter().chain(std::iter::repeat(&ResultSource::Auto)))
}

impl Launcher {
    async fn run_all(self: Arc<Self>, began: Instant) {
        let name = |kind: &str, number, count| if count == 1 { kind.to_owned() } else { format!("{kind}-{number}") };
        let drivers = with_sources(&self.spec.run, &self.spec.run_results);
        let drivers = Vec::from_iter(drivers.flat_map(|driver| vec![driver; self.spec.copies.into()]));
        let running = Vec::from_iter((1..).zip(&drivers).map(|(number, command)| {
            self.run(ProgramExit::new(name("driver", number, drivers.len()), false), number, *command, began)
        }));
        self.traffic.record(futures::future::join_all(running), began).await;

        let _ = self.order.subscribe().wait_for(|order| *order != Order::Run).await;
        let _ = set_child_subreaper(false);
        for (number, command) in (1..).zip(with_sources(&self.spec.check, &self.spec.check_results)) {
            self.await_restarts().await;
            if *self.order.borrow() != Order::Cancel {
                let check = ProgramExit::new(name("check", number, self.spec.check.len()), true);
                self.run(check, 0, command, began).await;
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
    async fn run(&self, mut program: ProgramExit, number: usize, command: Program<'_>, began: Instant) {
        loop {
            program.starts += 1;
            if let Err(error) = self.run_once(&mut program, number, command, began).await {
                program.record(Ending::Error(error.to_string()), began.elapsed().as_nanos() as u64, "");
            }
            let has_passed = program.ending == Ending::Exited(0) && program.failed_tests().is_empty();
            if !(self.spec.repeat && has_passed && *self.order.borrow() == Order::Run) {
                break;
            }
        }
        self.exits.lock().unwrap_or_else(PoisonError::into_inner).push(program);
    }

    /// Runs one process, and records its end.
    async fn run_once(
        &self,
        program: &mut ProgramExit,
        number: usize,
        command: Program<'_>,
        began: Instant,
    ) -> io::Result<()> {
        let (mut command, collector) = self.prepare(program, number, command)?;
        let log = self.operator.log.with_file_name(format!("{}.log", program.name));
        let output = Output::append_to(&log, &format!("start {}", program.starts))?;
        output.capture(&mut command)?;

        let is_check = program.is_check;
        let timeout = Duration::from_millis(self.spec.timeout_ms);
        let deadline = Instant::now() + timeout;
        let needs_time = collector.as_ref().is_some_and(Collector::loses_results_on_signal);
        let order = || match *self.order.borrow() {
            Order::Finish { .. } if is_check => Order::Finish { deadline, sends_signal: false },
            Order::Finish { deadline, .. } if needs_time && Instant::now() + timeout / 2 < deadline => Order::Run,
            order => order,
        };
        let excuse = is_check.then(|| self.watch_check());
        let (ending, is_signalled) = supervise(self.operator.endpoints.spawn(command)?, order).await?;

        let time = began.elapsed().as_nanos() as u64;
        let output = without_colors(&output.full_text()?);
        let violation_codes = &self.spec.violation_codes;
        let ended = Ended { ending, is_signalled, is_check, output: &output, violation_codes, load_began: began };
        let (ending, tests) = collector.map_or((ended.ending.clone(), None), |collector| collector.finish(&ended));

        let has_failed =
            matches!(ending, Ending::Exited(1..)) || tests.as_ref().is_some_and(|it| !it.failed.is_empty());
        match excuse.filter(|_| has_failed).and_then(|excuse| excuse()) {
            Some(reason) => program.record_results(Ending::Error(reason), None, time, &output),
            None => program.record_results(ending, tests, time, &output),
        }
        Ok(())
    }

    /// Returns a function that names an event since this call which a check need not tolerate.
    fn watch_check(&self) -> impl FnOnce() -> Option<String> {
        let nodes = &self.operator.nodes;
        let network = &self.operator.endpoints.network;
        let processes = Vec::from_iter(nodes.running().into_iter().map(|node| (node, nodes.pid(node))));
        network.take_client_packets();
        move || {
            // A restart policy allows one late exit.
            if let Some((node, _)) = processes.into_iter().find(|(node, pid)| nodes.pid(*node) != *pid) {
                return Some(format!("{node} exited during the check"));
            }
            let node = self.stored.unchecked_node().filter(|_| network.take_client_packets().refusal)?;
            Some(format!(
                "a connection was refused, and {node} may still have been starting, because it has no `ready` check"
            ))
        }
    }

    /// Returns the command of the program's next process, and a collector unless only its exit code counts.
    fn prepare(
        &self,
        program: &ProgramExit,
        number: usize,
        (words, source): Program<'_>,
    ) -> io::Result<(std::process::Command, Option<Collector<'_>>)> {
        let places = &self.operator.places;
        let members = if program.is_check { places.members.initial() } else { places.members.lasting() };
        let place = Place { members, ..places.of(self.node) };
        let junit = self.output.join(format!("{}.xml", program.history_name())).display().to_string();
        let mut stored = self.stored.clone();
        stored.parameters.entry(JUNIT_PARAMETER.to_owned()).or_insert_with(|| junit.clone());
        let fill_in = |words| {
            stored.fill_in_program(words, self.seed_and_seconds, (&place, &places.scripts)).map_err(io::Error::other)
        };
        let mut words = fill_in(words)?;
        let source = match source {
            ResultSource::Auto if words.iter().any(|word| word.contains(&junit)) => ResultSource::Junit(junit),
            ResultSource::Junit(pattern) => ResultSource::Junit(fill_in(std::slice::from_ref(pattern))?.concat()),
            other => other.clone(),
        };

        let mut image = None;
        if words[0] == IN_IMAGE {
            words.remove(0);
            image = places.versions_of(self.node).current().mounted_clients_image()?;
        }
        let inherited = |name: &str| match image {
            Some(root) => root.image().environment().remove(name).map(str::to_owned),
            None => std::env::var(name).ok(),
        };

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
            // pytest prints its tracebacks only at the end, and without the hook SIGTERM would discard a failure.
            let options = inherited(PYTEST_OPTIONS).unwrap_or_default();
            *subject.environment.entry(PYTEST_OPTIONS.to_owned()).or_insert(options) += " --exitfirst";
        }

        let mut collector = None;
        if source != ResultSource::ExitCode {
            let results = self.assertions.root().join("results").join(program.history_name());
            let directories =
                Directories { working: &self.directory, hooks: &self.hooks, results, output: &self.output };
            let created = Collector::new(&source, &words, image.is_some(), directories)?;
            collector.insert(created).configure(&mut words, &mut subject.environment, inherited);
        }

        // Unlike the arguments, the environment follows changes of the members, unless it must use names.
        let place = if members == places.members.initial() { places.of(self.node) } else { place };
        Ok((helper_command(&subject, image, &place, &words), collector))
    }
}
