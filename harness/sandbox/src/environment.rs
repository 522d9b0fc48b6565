//! The environment of a run on real processes: a cluster in a sandbox, its clients, and the files of the run's directory.

use std::cell::{OnceCell, RefCell};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use async_trait::async_trait;
use hearsay_checkers::FinalState;
use tokio::sync::{mpsc, watch};

use super::Sandbox;
use super::cluster::{Cluster, STOP_PATIENCE};
use super::firewall::{FirewallKind, pairs_max};
use super::links::BadLinks;
use super::load;
use super::machine::Machine;
use super::process::NodeDied;
use super::stop::{Stop, Watch, stop_for, until_ended_early};
use super::system::System;
use crate::disk::DiskKind;
use crate::progress::Progress;
use crate::recorder::{Recorder, RecorderError, RecorderWriter};
use hearsay_engine::load::Load;
use hearsay_engine::metrics::Sample;
use hearsay_engine::non_members::all_nodes;
use hearsay_engine::report::ProblemKind;
use hearsay_engine::store::{JsonLines, Observed, RunDirectory, StoreError, write_json};
use hearsay_engine::{Environment, FaultLine, RunOutcome, Undone};
use hearsay_faults::{Done, HarnessError, Primitives};
use hearsay_plan::Plan;

/// How much longer than a request may take a node may take to end after it was asked to.
const LEAVE_MARGIN: Duration = Duration::from_secs(5);
/// Between two looks at the cluster.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// For each node, in large clusters.
const LOOK_INTERVAL_PER_NODE: Duration = Duration::from_millis(5);
/// Between two samples of the nodes' counters.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// A started system in a sandbox.
struct Processes<'a, S> {
    plan: &'a Plan,
    directory: &'a RunDirectory,
    system: &'a S,
    machine: Machine,
    stop: &'a watch::Sender<Option<Stop>>,
    progress: &'a Progress,
    recording: OnceCell<(Recorder, RefCell<Option<RecorderWriter>>)>,
    faults: RefCell<JsonLines>,
    metrics: RefCell<JsonLines>,
}

/// Carries out a plan on real processes. Failures are among the problems of what it brought.
pub async fn execute(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    disks: DiskKind,
    sandbox: &Sandbox,
    progress: &Progress,
) -> RunOutcome {
    execute_on(plan, directory, firewall, progress, || Cluster::start(plan, directory, sandbox, disks)).await
}

/// As [`execute`], on the system that `start` starts. Those of its nodes that end by themselves come out of the channel.
pub async fn execute_on<S: System>(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    progress: &Progress,
    start: impl FnOnce() -> anyhow::Result<(S, mpsc::Receiver<NodeDied>)>,
) -> RunOutcome {
    let mut outcome = RunOutcome::default();
    progress.phase("starting the nodes", None);
    if let Err(error) = carry_out(plan, directory, firewall, progress, start, &mut outcome).await {
        outcome.problem(ProblemKind::Harness, told(&error));
    }
    outcome
}

async fn carry_out<S: System>(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    progress: &Progress,
    start: impl FnOnce() -> anyhow::Result<(S, mpsc::Receiver<NodeDied>)>,
    outcome: &mut RunOutcome,
) -> anyhow::Result<()> {
    let firewall = firewall.open(pairs_max(all_nodes(plan).len())).context("cannot use the firewall")?;
    // The handlers come first, so that Ctrl-C while the nodes start still produces a report.
    let watch = Watch::new(mpsc::channel(1).1).context("cannot install signal handlers")?;
    let (system, died) = start()?;
    let mut watch = watch.with_deaths(died);
    let has_bad_links = plan.faults.iter().any(|planned| planned.fault.is_background());
    let mut machine = system
        .machine(firewall)
        .with_leave_within(Duration::from_millis(plan.cluster.request_timeout_ms) + LEAVE_MARGIN);
    if has_bad_links {
        machine = machine.with_links(BadLinks::open(Arc::clone(system.network()), plan.seed));
    }
    let stop = watch::Sender::new(None);
    let processes = Processes {
        plan,
        directory,
        system: &system,
        machine,
        stop: &stop,
        progress,
        recording: OnceCell::new(),
        faults: RefCell::new(JsonLines::create(&directory.faults())?),
        metrics: RefCell::new(JsonLines::create(&directory.metrics())?),
    };
    *outcome = {
        let mut run = hearsay_engine::run(plan, &processes);
        tokio::select! {
            outcome = &mut run => outcome,
            reason = watch.first_reason(processes.recorder_failed()) => {
                progress.phase("stopping early", None);
                stop_for(&stop, reason);
                // Everybody comes to an end by themselves now, and heals and keeps what there is.
                run.await
            }
        }
    };
    note_plain_disks(outcome, plan, &system);
    progress.phase("stopping the nodes", None);
    let reason = stop.borrow().clone();
    note_end(outcome, reason.as_ref());
    if !processes.machine.nodes_tell() {
        // Asked to end, somebody else's programs do so with exit codes of their own.
        system.nodes().all().into_iter().try_for_each(|node| system.nodes().may_end(node, true))?;
    }
    let stopped = system.nodes().end(STOP_PATIENCE).await;
    for node in system.nodes().full_disks() {
        let size = String::from(plan.disk.size.unwrap_or_default());
        outcome.notes.push(format!(
            "the disk of {node} filled up: it is held in memory and limited to {size}; raise `disk.size`, or use \
             --disks plain to get the free space of the store directory"
        ));
    }
    let exported = system.nodes().export_disks(directory);
    while let Some(died) = watch.next_death() {
        note_death(outcome, &died);
    }
    crate::host::report::record_problems(system.nodes(), outcome);
    let writer = processes.recording.get().and_then(|(_, writer)| writer.borrow_mut().take());
    let written = writer.map_or(Ok(()), |writer| writer.finish().map(drop));
    stopped?;
    exported?;
    // What stopped the recorder has been told as the reason.
    if !matches!(reason, Some(Stop::Recorder(_))) {
        written?;
    }
    Ok(())
}

impl<S: System> Processes<'_, S> {
    fn recorder(&self) -> &Recorder {
        &self.recording.get().expect("the load has begun").0
    }

    /// Waits for the recorder to stop with an error.
    async fn recorder_failed(&self) -> RecorderError {
        while self.recording.get().is_none() {
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
        self.recorder().failed().await
    }
}

#[async_trait(?Send)]
impl<S: System> Environment for Processes<'_, S> {
    fn primitives(&self) -> &dyn Primitives {
        &self.machine
    }

    fn ready_within(&self) -> Duration {
        self.system.ready_within()
    }

    fn look_interval(&self) -> Duration {
        LOOK_INTERVAL.max(LOOK_INTERVAL_PER_NODE * self.system.nodes().all().len() as u32)
    }

    fn sample_interval(&self) -> Duration {
        SAMPLE_INTERVAL
    }

    async fn ended_early(&self) {
        until_ended_early(&mut self.stop.subscribe()).await;
    }

    fn begin_load(&self) -> Done<()> {
        let (recorder, writer) = Recorder::create(&self.directory.history(), Instant::now()).map_err(of)?;
        self.machine.follow(&recorder);
        // The live line ends with the runtime.
        let (progress, counted) = (self.progress.clone(), recorder.clone());
        tokio::spawn(async move { progress.refresh(&counted).await });
        let first = self.recording.set((recorder, RefCell::new(Some(writer))));
        assert!(first.is_ok(), "the load begins once");
        Ok(())
    }

    async fn clients(&self) -> Done<Undone> {
        let stop = self.stop.subscribe();
        load::run(&Load::of(self.plan), self.plan, self.system, self.recorder(), &stop).await.map_err(of)
    }

    fn end_load(&self) {
        stop_for(self.stop, Stop::LoadEnded);
    }

    async fn final_reads(&self) -> Done<()> {
        crate::final_reads::run(self.plan, self.directory, self.system, self.recorder()).await.map_err(of)
    }

    fn keep_fault_line(&self, line: &FaultLine<'_>) -> Done<()> {
        self.faults.borrow_mut().append(line).map_err(of)
    }

    fn keep_sample(&self, sample: &Sample<'_>) -> Done<()> {
        self.metrics.borrow_mut().append(sample).map_err(of)
    }

    fn keep_observed(&self, observed: &Observed) -> Done<()> {
        write_json(&self.directory.phases(), observed).map_err(of::<StoreError>)
    }

    fn keep_final_state(&self, state: &FinalState) -> Done<()> {
        write_json(&self.directory.final_state(), state).map_err(of::<StoreError>)
    }

    fn phase(&self, name: &str, lasts: Option<Duration>) {
        self.progress.phase(name, lasts);
    }

    fn fault_begins(&self, id: &str, what: &str) {
        self.progress.fault_begins(id, what);
    }

    fn fault_ends(&self, id: &str) {
        self.progress.fault_ends(id);
    }
}

fn of<E: std::fmt::Display>(error: E) -> HarnessError {
    HarnessError(format!("{error:#}"))
}

fn note_plain_disks(outcome: &mut RunOutcome, plan: &Plan, system: &impl System) {
    let cuts = plan.faults.iter().any(|planned| planned.fault.kind() == "power-cut");
    let reason = match system.plain_disks() {
        Some(reason) => reason.to_owned(),
        None if system.nodes().has_plain_disks() => "as requested".to_owned(),
        None => return,
    };
    if !plan.disk.is_empty() {
        outcome
            .notes
            .insert(0, format!("the `disk` settings had no effect: the disks are plain directories ({reason})"));
    }
    if cuts {
        outcome.notes.insert(
            0,
            format!(
                "weaker evidence: the disks are plain directories ({reason}), so the power cuts did not discard \
             unsynced data, and a node that acknowledges writes before syncing them may go undetected"
            ),
        );
    }
}

fn note_death(outcome: &mut RunOutcome, died: &NodeDied) {
    outcome.problem(ProblemKind::NodeDied, died.to_string());
}

fn note_end(outcome: &mut RunOutcome, reason: Option<&Stop>) {
    match reason {
        None | Some(Stop::LoadEnded) => {}
        Some(Stop::Interrupted) => {
            outcome.interrupted = true;
            let rest = "the run was interrupted, so the rest of the plan was not executed";
            outcome.problem(ProblemKind::DidNotEnd, rest);
        }
        Some(Stop::NodeDied(died)) => note_death(outcome, died),
        Some(Stop::Recorder(error)) => outcome.problem(ProblemKind::Harness, error.to_string()),
    }
}

/// An error with its causes, without saying again what it says already.
fn told(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn causes_are_told_once() {
        let inner = std::io::Error::other("disk full");
        let outer = anyhow::Error::new(inner).context("can't write x: disk full").context("the run failed");
        assert_eq!(told(&outer), "the run failed: can't write x: disk full");
    }
}
