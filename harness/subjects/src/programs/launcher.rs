//! Starts each process of a driver or a check with its placeholders and variables, and records its end.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_engine::facts::{Ending, ProgramExit};
use hearsay_plan::Subject;
use hearsay_plan::subject::{Command, IN_IMAGE, Place, RestartPolicy};
use hearsay_workloads::{CommandSpec, DriverStop, JUNIT_PARAMETER, ResultSource};
use nix::sys::prctl::set_child_subreaper;
use tokio::sync::watch;

use super::AssertionFiles;
use super::process::{Order, supervise};
use super::runners::{Collector, Directories, Ended, without_colors};
use super::silenced_errors::silenced_launch_error;
use super::traffic::TrafficLog;
use crate::launch_errors::reported_launch_error;
use crate::node_command::helper_command;
use crate::operator::{READY_INTERVAL, SubjectOperator};
use crate::output::Output;

const PYTEST_OPTIONS: &str = "PYTEST_ADDOPTS";

pub(super) struct Launcher {
    pub(super) spec: CommandSpec,
    /// The subject of the plan, whose placeholders are not filled in.
    pub(super) stored: Subject,
    /// The values of `{seed}` and `{seconds}`.
    pub(super) seed_and_seconds: (u64, u64),
    pub(super) directory: PathBuf,
    /// The environment variables that all programs get.
    pub(super) variables: Vec<(&'static str, String)>,
    /// The node whose placeholders and image the programs use.
    pub(super) node: NodeId,
    pub(super) operator: Arc<SubjectOperator>,
    pub(super) assertions: Arc<AssertionFiles>,
    pub(super) histories: PathBuf,
    pub(super) output: PathBuf,
    pub(super) hooks: PathBuf,
    pub(super) traffic: TrafficLog,
    /// The time without faults at the end of the workload, if the drivers must reach a node during that time.
    pub(super) quiet_end: Option<Duration>,
    pub(super) stop_file: PathBuf,
    pub(super) planned_length: Duration,
    /// The instruction for the drivers. Only a cancellation also applies to the checks.
    pub(super) order: watch::Sender<Order>,
    pub(super) exits: Mutex<Vec<ProgramExit>>,
}

/// A command, and the source of its results.
type Program<'a> = (&'a Command, &'a ResultSource);

fn with_sources<'a>(commands: &'a [Command], sources: &'a [ResultSource]) -> impl Iterator<Item = Program<'a>> {
    commands.iter().zip(sources.iter().chain(std::iter::repeat(&ResultSource::Auto)))
}

impl Launcher {
    pub(super) async fn run_all(self: Arc<Self>, began: Instant) {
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
        let places = &self.operator.places;
        let deadline = Instant::now() + Duration::from_millis(self.spec.timeout_ms);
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
        let words = command.0;
        let (mut command, collector) = self.prepare(program, number, command)?;
        let log = self.operator.log.with_file_name(format!("{}.log", program.name));
        let output = Output::append_to(&log, &format!("start {}", program.starts))?;
        output.capture(&mut command)?;
        let mut errors = None;
        if collector.as_ref().is_some_and(Collector::reads_standard_output) {
            errors.insert(output.for_errors(&format!("start {}", program.starts))?).capture_errors(&mut command)?;
        }

        let is_check = program.is_check;
        let timeout = Duration::from_millis(self.spec.timeout_ms);
        let deadline = Instant::now() + timeout;
        let needs_time = collector.as_ref().is_some_and(Collector::loses_results_on_signal);
        let order = || match *self.order.borrow() {
            Order::Finish { .. } if is_check => Order::Finish { deadline, sends_signal: false },
            Order::Finish { deadline, .. } if needs_time && Instant::now() + timeout / 2 < deadline => Order::Run,
            order => order,
        };
        let disturbance = is_check.then(|| self.watch_check());
        let (ending, is_signalled) = supervise(self.operator.endpoints.spawn(command)?, order).await?;

        let time = began.elapsed().as_nanos() as u64;
        let standard_output = &without_colors(&output.full_text()?);
        let errors = errors.map(|errors| errors.full_text()).transpose()?.unwrap_or_default();
        let output = format!("{standard_output}{}", without_colors(&errors));
        let violation_codes = &self.spec.violation_codes;
        let ended = Ended {
            ending,
            is_signalled,
            is_check,
            output: &output,
            standard_output,
            violation_codes,
            load_began: began,
        };
        let (ending, tests) = collector.map_or((ended.ending.clone(), None), |collector| collector.finish(&ended));

        let has_failed =
            matches!(ending, Ending::Exited(1..)) || tests.as_ref().is_some_and(|it| !it.failed.is_empty());
        let reason = if has_failed { disturbance.and_then(|describe| describe()) } else { None };
        let has_reason = matches!(ending, Ending::Cancelled | Ending::Error(_));
        let launch_error = if has_reason { None } else { self.launch_error(words, &output) };
        match launch_error.or(reason) {
            Some(reason) => program.record_results(Ending::Error(reason), None, time, &output),
            None => program.record_results(ending, tests, time, &output),
        }
        Ok(())
    }

    /// Describes a part of a command that could not run.
    fn launch_error(&self, words: &[String], output: &str) -> Option<String> {
        let subject = Subject { folder: self.directory.clone(), ..self.stored.clone() };
        let silenced = || if words[0] == IN_IMAGE { None } else { silenced_launch_error(words, &subject) };
        reported_launch_error(output).or_else(silenced)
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
            let node = self.stored.unchecked_node()?;
            if !network.take_client_packets().refusal {
                return None;
            }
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
        entry: Program<'_>,
    ) -> io::Result<(std::process::Command, Option<Collector<'_>>)> {
        let (words, source) = entry;
        let places = &self.operator.places;
        let members = if program.is_check { places.members.initial() } else { places.members.lasting() };
        let place = Place { members, ..places.of(self.node) };
        let junit = self.output.join(format!("{}.xml", program.history_name())).display().to_string();
        let mut stored = self.stored.clone();
        stored.parameters.entry(JUNIT_PARAMETER.to_owned()).or_insert_with(|| junit.clone());
        let fill_in = |words| {
            stored.fill_in_program(words, self.seed_and_seconds, &place, &places.scripts).map_err(io::Error::other)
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
        if image.is_some() {
            let top_level = subject.environment.clone();
            subject.environment = subject.for_node(self.node).environment.clone();
            subject.environment.extend(top_level);
        }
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
