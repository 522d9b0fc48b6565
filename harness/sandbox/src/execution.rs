//! Executes a plan on real processes: starts a system in the sandbox, runs the engine, stops the nodes and
//! collects their exits.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use futures::future::LocalBoxFuture;
use tokio::sync::{mpsc, watch};

use super::cluster::{Cluster, STOP_TIMEOUT};
use super::firewall::{Firewall, FirewallKind, pairs_max};
use super::links::{BadLinks, EMULATED_KINDS};
use super::log_watch::LogWatch;
use super::machine::Machine;
use super::process::{NodeDied, report};
use super::stop::{Stop, Watch, stop_for};
use super::system::System;
use super::{Sandbox, run_files};
use crate::disk::DiskKind;
use crate::environment::LiveEnvironment;
use crate::kept_data;
use crate::overload::Monitor;
use crate::private_files::PrivateFiles;
use crate::processes::ProcessTestbed;
use crate::progress::Progress;
use hearsay_engine::RunOutcome;
use hearsay_engine::non_members::all_nodes;
use hearsay_engine::report::ProblemKind;
use hearsay_engine::store::RunDirectory;
use hearsay_faults::{Fault, Primitives};
use hearsay_plan::Plan;

/// The time that Hearsay's own node gets to shut down, in addition to the request timeout.
const LEAVE_MARGIN: Duration = Duration::from_secs(5);
/// The longest time that the nodes of an interrupted run get to shut down. GitHub Actions sends its
/// second signal after 7.5 s, and the history must have been checked by then.
const INTERRUPTED_STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// Executes a plan on real processes. Failures are reported as problems in the outcome.
pub async fn execute(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    disks: DiskKind,
    sandbox: &Sandbox,
    progress: &Progress,
) -> RunOutcome {
    boxed_run(plan, directory, firewall, disks, sandbox, progress).await
}

/// Boxes the run, so that it is compiled once, with this crate's optimization level instead of the
/// caller's.
#[inline(never)]
fn boxed_run<'a>(
    plan: &'a Plan,
    directory: &'a RunDirectory,
    firewall: FirewallKind,
    disks: DiskKind,
    sandbox: &'a Sandbox,
    progress: &'a Progress,
) -> LocalBoxFuture<'a, RunOutcome> {
    Box::pin(execute_on(plan, directory, firewall, progress, move || Cluster::spawn(plan, directory, sandbox, disks)))
}

/// Executes a plan like [`execute`], on the system that `start` starts. The channel reports nodes
/// that exit unexpectedly.
pub async fn execute_on<S: System>(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    progress: &Progress,
    start: impl FnOnce() -> anyhow::Result<(S, mpsc::Receiver<NodeDied>)>,
) -> RunOutcome {
    let mut outcome = RunOutcome::default();
    progress.phase("starting the nodes", None);
    let private_files = match PrivateFiles::cover(plan, directory) {
        Ok(files) => files,
        Err(error) => {
            outcome.problem(ProblemKind::Harness, format_error_chain(&error));
            return outcome;
        }
    };
    if let Err(error) = start_run_and_stop(plan, directory, firewall, progress, start, &mut outcome).await {
        outcome.problem(ProblemKind::Harness, format_error_chain(&error));
    }
    run_files::close_logs(directory, &mut outcome);
    if let Some(files) = private_files {
        kept_data::publish(files, directory, &mut outcome);
    }
    outcome
}

async fn start_run_and_stop<S: System>(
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
    let log_watch = plan.checks_logs().then(|| LogWatch::start(plan, &directory.logs())).transpose()?;
    crate::event_watch::prepare_logs(plan, &directory.logs()).context("cannot create the logs of the nodes")?;
    // The facts must fit in the store even if they say that it is full.
    let reserved_space = run_files::reserve_space(directory.path());
    let monitor = Monitor::start();
    let (system, died) = start()?;
    let mut watch = watch.with_deaths(died);
    let has_bad_links = plan.faults.iter().any(|planned| EMULATED_KINDS.contains(&planned.fault.kind()));
    let stop_timeout = plan.subject.as_ref().map(hearsay_plan::Subject::stop_timeout);
    let mut machine = machine_for(plan, &system, firewall);
    let mut unavailable = BTreeMap::new();
    if has_bad_links || plan.zones.have_latency() {
        let links = BadLinks::for_plan(Arc::clone(system.network()), plan)?;
        if let Err(reason) = &links {
            unavailable.extend(EMULATED_KINDS.map(|kind| (kind, reason.to_string())));
        }
        machine = machine.with_links(links);
    }
    if let Some(reason) = plain_disks_reason(&system) {
        let effect = format!("the disks are plain directories ({reason}), so the nodes were only killed");
        unavailable.insert("power-cut", effect);
    }
    unavailable.extend(faults_on_shared_volumes(plan));
    hearsay_engine::UnavailableFaults::save(plan, directory, unavailable)?;
    machine.events.await_lines(plan.awaited_log_lines());
    if plan.record_events || !plan.triggers.is_empty() || plan.awaited_log_lines().next().is_some() {
        machine.events.attach(system.nodes()).context("cannot follow the logs of the nodes")?;
    }

    let stop = watch::Sender::new(None);
    let machine = machine.with_stop(stop.subscribe());
    let testbed = ProcessTestbed {
        system: &system,
        machine: &machine,
        directory,
        records_events: plan.record_events,
        sampler: Default::default(),
    };
    let environment = LiveEnvironment::new(plan, directory, &testbed, &monitor, &stop, progress)?;

    let mut stopped_early = None;
    *outcome = {
        let mut run = Box::pin(crate::stability::run_and_watch(plan, &environment, system.nodes()));
        tokio::select! {
            outcome = &mut run => outcome,
            reason = watch.first_reason(environment.recorder_failed()) => {
                stopped_early = Some(Instant::now());
                progress.phase("stopping early", None);
                stop_for(&stop, reason);
                // The run reacts to the stop signal by healing its faults and saving its results.
                tokio::join!(run, system.cancel_programs()).0
            }
        }
    };
    system.cancel_programs().await;
    environment.record_probes();
    let recorded = machine.events.take_record().map_or(Ok(()), |events| events.save(directory));
    note_plain_disks(outcome, plan, &system);
    progress.phase("stopping the nodes", None);
    let reason = stop.borrow().clone();
    note_end(outcome, reason.as_ref());
    if !machine.nodes_tell() {
        // Third-party programs may exit with an error code when they are asked to stop.
        system.nodes().all().into_iter().try_for_each(|node| system.nodes().may_end(node, true))?;
    }
    let running = system.nodes().running();
    let shutdown_began = Instant::now();
    let ended = machine.now();
    let timeout_max = if outcome.interrupted { INTERRUPTED_STOP_TIMEOUT } else { Duration::MAX };
    let stopped = system.nodes().end(stop_timeout.unwrap_or(STOP_TIMEOUT).min(timeout_max)).await;
    testbed.sampler.take();
    let load_began = environment.load_began();
    let measured = environment.save_delays(stopped_early.unwrap_or(shutdown_began));
    outcome.log_verdict = log_watch.and_then(|watch| watch.finish(load_began, shutdown_began));
    if load_began.is_some() && plan.faults.iter().any(|planned| matches!(planned.fault, Fault::Upgrade { .. })) {
        outcome.versions = machine.versions(ended).await;
    }
    outcome.notes.extend(system.notes().await);
    for node in system.nodes().full_disks() {
        let size = String::from(plan.disk_size());
        outcome.notes.push(format!(
            "the disk of {node} filled up: it is held in memory and limited to {size}; raise `disk.size`, or use \
             --disks plain to get the free space of the store directory"
        ));
    }

    let mut deaths = if let Some(Stop::NodeDied(died)) = &reason { vec![NodeDied::clone(died)] } else { Vec::new() };
    let mut facts = environment.take_facts();
    system.add_facts(&mut facts);
    facts.incidents.extend(run_files::full_store(plan, directory, system.nodes()).map(Into::into));
    let exported = system.nodes().export_disks(directory);
    deaths.extend(std::iter::from_fn(|| watch.next_death()));
    facts.exits = report::exits(system.nodes(), &deaths, &running);
    report::record_problems(plan, system.nodes(), load_began, &mut facts, outcome);
    drop(reserved_space);
    let finished = environment.finish(facts);

    stopped?;
    exported?;
    measured.and(recorded)?;
    finished?;
    if let Some((spec, began)) = plan.workload.command().zip(load_began) {
        run_files::merge_histories(spec, directory, began)?;
    }
    Ok(())
}

/// Returns the fault primitives of a started system, without link faults.
pub(super) fn machine_for(plan: &Plan, system: &impl System, firewall: Box<dyn Firewall>) -> Machine {
    let stop_timeout = plan.subject.as_ref().map(hearsay_plan::Subject::stop_timeout);
    let mut machine = system.machine(firewall).with_network(Arc::clone(system.network()), plan.subject.as_ref());
    machine.transfer_timeout = Duration::from_millis(plan.phases.converge_within_ms);
    machine.with_leave_within(
        stop_timeout.unwrap_or(Duration::from_millis(plan.cluster.request_timeout_ms) + LEAVE_MARGIN),
    )
}

/// Returns the reason why the nodes' disks cannot lose power, if they cannot.
fn plain_disks_reason(system: &impl System) -> Option<&str> {
    system.plain_disks().or_else(|| system.nodes().has_plain_disks().then_some("as requested"))
}

/// Returns each kind of fault that would have to affect a volume that several nodes share, with the reason.
fn faults_on_shared_volumes(plan: &Plan) -> BTreeMap<&'static str, String> {
    let mut kinds = BTreeMap::new();
    let Some(subject) = &plan.subject else { return kinds };
    let faults = plan.faults.iter().map(|planned| &planned.fault);
    for fault in faults.filter(|fault| fault.needs_disks() || fault.kind() == "power-cut") {
        let roles = fault.processes().into_iter().filter_map(|node| subject.role_of(node));
        let mut volumes = roles.flat_map(|(_, role)| role.shared_volumes.values());
        if let Some(volume) = volumes.find(|volume| subject.is_shared_between_nodes(volume)) {
            kinds.insert(fault.kind(), format!("disk faults do not affect the shared volume `{volume}`"));
        }
    }
    kinds
}

fn note_plain_disks(outcome: &mut RunOutcome, plan: &Plan, system: &impl System) {
    let Some(reason) = plain_disks_reason(system) else { return };
    if !plan.disk.is_empty() {
        outcome
            .notes
            .insert(0, format!("the `disk` settings had no effect: the disks are plain directories ({reason})"));
    }
}

fn note_end(outcome: &mut RunOutcome, reason: Option<&Stop>) {
    match reason {
        None | Some(Stop::LoadEnded | Stop::NodeDied(_)) => {}
        Some(Stop::Interrupted) => {
            outcome.interrupted = true;
            let rest = "the run was interrupted, so the rest of the plan was not executed";
            outcome.problem(ProblemKind::DidNotEnd, rest);
        }
        Some(Stop::Recorder(error)) => outcome.problem(ProblemKind::Harness, error.to_string()),
    }
}

/// Formats an error with its causes, and omits causes that the message already contains.
fn format_error_chain(error: &anyhow::Error) -> String {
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
    fn each_cause_is_shown_once() {
        let inner = std::io::Error::other("disk full");
        let outer = anyhow::Error::new(inner).context("can't write x: disk full").context("the run failed");
        assert_eq!(format_error_chain(&outer), "the run failed: can't write x: disk full");
    }
}
