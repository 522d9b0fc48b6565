//! Applies a node's restart policy, and decides which exits the policy covers.
//!
//! | Stage of the run | A node with a policy exits by itself |
//! |---|---|
//! | Startup, and from the first fault until the cluster has recovered | It is restarted |
//! | The cluster is ready, and no fault has begun | The exit is unexpected |
//! | The cluster has recovered | It is restarted once, because a process may notice a fault late |
//!
//! If the cause of an exit is in doubt, the node is restarted and the run cannot pass. That includes a panic, which is
//! a bug in one program and the usual reaction to a lost connection in another.
//!
//! Invariants:
//! - **A node that the harness has killed or stopped stays down** until the harness starts it. The signal
//!   and the restart take the same lock.
//! - No policy covers a fatal signal or a program that could not be launched.
//! - Every covered exit is counted for the report.

use std::collections::BTreeMap;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_engine::facts::Exit;
use hearsay_plan::subject::{Ready, RestartPolicy};
use hearsay_plan::{Plan, Subject};
use hearsay_workloads::{Expectation, RESTARTS};
use nix::sys::signal::Signal;

use super::{NodeDied, Nodes, ProcessError, Slot, Standing};

/// The delay before a restart doubles from the minimum to the maximum.
const DELAY_MIN: Duration = Duration::from_millis(100);
const DELAY_MAX: Duration = Duration::from_secs(1);
/// The bounds of the time for which a process must run to count as stable.
const STABLE_AFTER_MIN: Duration = Duration::from_secs(1);
pub(crate) const STABLE_AFTER_MAX: Duration = Duration::from_secs(10);
/// The number of exits after the last fault from which a node is in a crash loop.
const CRASH_LOOP_EXITS: u32 = 3;
const PAUSE_ATTEMPTS: u32 = 3;

/// The part of a run that decides whether something can explain an exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The cluster is not ready yet. A shell stays in this stage.
    Startup,
    /// The cluster is ready, and no fault has begun.
    BeforeFaults,
    /// A fault has begun, and the cluster has not recovered from the last one.
    Faults,
    /// The cluster has recovered from the last fault.
    Recovered,
}

/// The way in which a process has failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Failure {
    /// Any exit code that is no crash.
    Exit,
    Panic,
    FatalSignal,
}

/// The restart policy of one node, and its record.
pub(super) struct Supervisor {
    policy: RestartPolicy,
    role: Option<String>,
    is_job: bool,
    /// Whether a readiness check or a read shows that the node has finished starting.
    is_checked: bool,
    /// Whether the campaign accepts a panic like any other exit.
    may_panic: bool,
    stage: Stage,
    exits_in_stage: u32,
    started: Instant,
    stable_after: Duration,
    delay: Duration,
    is_waiting: bool,
    /// The signal with which the harness ended the current process.
    held_by: Option<Signal>,
    restarts: u64,
    statuses: BTreeMap<String, u64>,
    last_exit: Option<(NodeDied, Exit)>,
    /// The time of the first exit since the node last had a stable process.
    failing_since: Option<Instant>,
    /// The first exit whose cause is in doubt.
    doubt: Option<String>,
    /// The reason why the policy did not cover the last exit.
    refusal: Option<&'static str>,
}

impl Supervisor {
    pub(super) fn on_start(&mut self) {
        self.restarts += u64::from(self.is_waiting);
        self.started = Instant::now();
        self.is_waiting = false;
        self.held_by = None;
    }

    /// Cancels a pending restart, and prevents another one until the next start.
    pub(super) fn hold(&mut self, signal: Signal) {
        self.is_waiting = false;
        self.held_by = Some(signal);
    }

    /// Returns whether an exit is expected, and schedules the restart. `follows_other_role` is the result of
    /// [`follows_other_role`].
    pub(super) fn covers(
        &mut self,
        status: ExitStatus,
        exit: &(NodeDied, Exit),
        failure: Failure,
        follows_other_role: bool,
    ) -> bool {
        if self.is_job && (status.success() || self.policy == RestartPolicy::No) {
            return failure != Failure::FatalSignal;
        }
        match self.classify(status, failure, follows_other_role) {
            Ok(None) => {}
            Ok(Some(doubt)) => drop(self.doubt.get_or_insert(format!("{} exited ({status}) {doubt}", exit.0.node))),
            Err(reason) => {
                self.refusal = (self.policy != RestartPolicy::No).then_some(reason);
                return false;
            }
        }

        if self.is_stable() || self.failing_since.is_none() {
            self.failing_since = Some(Instant::now());
        }
        let lifetime = self.started.elapsed();
        self.delay = if lifetime < STABLE_AFTER_MAX { (2 * self.delay).clamp(DELAY_MIN, DELAY_MAX) } else { DELAY_MIN };
        self.stable_after = (STABLE_AFTER_MIN + 2 * lifetime).min(STABLE_AFTER_MAX);
        self.is_waiting = self.held_by.is_none();

        self.exits_in_stage += 1;
        *self.statuses.entry(status.to_string()).or_default() += 1;
        self.last_exit = Some(exit.clone());
        true
    }

    /// Returns the doubt about a covered exit, if there is any. The error says why the exit is not covered.
    fn classify(
        &self,
        status: ExitStatus,
        failure: Failure,
        follows_other_role: bool,
    ) -> Result<Option<&'static str>, &'static str> {
        let may_be_starting = !self.is_checked && self.exits_in_stage == 0 && self.started.elapsed() < STABLE_AFTER_MAX;
        // A process that was about to exit anyway is not blamed for its shutdown.
        let is_shutdown = self.held_by.is_some_and(|signal| signal != Signal::SIGKILL) && self.is_stable();
        let follows_fault = self.stage == Stage::Faults || (self.stage == Stage::Recovered && self.exits_in_stage == 0);

        match self.stage {
            _ if failure == Failure::FatalSignal => Err("a fatal signal"),
            _ if is_shutdown => Err("a failed shutdown"),
            _ if status.success() && self.policy != RestartPolicy::Always => Err("status 0, unless it is `always`"),
            Stage::Startup => Ok(None),
            _ if follows_fault && failure == Failure::Panic && !self.may_panic => Ok(Some(
                "with a panic, which may be a bug; if that is how it reacts to a fault, add `restarts: any` to `expect`",
            )),
            _ if follows_fault => Ok(None),
            _ if status.success() => Ok(Some("although no fault was active; configure it to keep running")),
            Stage::BeforeFaults if may_be_starting => {
                Ok(Some("before any fault, but may still have been starting; give it `ready` or `health_check`"))
            }
            _ if follows_other_role => Ok(Some("while no fault was active, possibly because another role had exited")),
            Stage::BeforeFaults => Err("an exit before the first fault"),
            Stage::Faults | Stage::Recovered => Err("repeated exits after all faults were healed"),
        }
    }

    fn is_stable(&self) -> bool {
        !self.is_waiting && self.started.elapsed() >= self.stable_after
    }

    fn note(&self, node: NodeId) -> Option<String> {
        let (_, exit) = self.last_exit.as_ref()?;
        let times = |count: u64| if count == 1 { "once".to_owned() } else { format!("{count} times") };
        let statuses = Vec::from_iter(self.statuses.iter().map(|(status, n)| format!("{} with {status}", times(*n))));
        let role = self.role.as_ref().map_or_else(String::new, |role| format!(" ({role})"));
        let cause = exit.cause.as_ref().map_or_else(String::new, |cause| format!("; the last cause was: {cause}"));
        Some(format!("{node}{role} was restarted {}: it exited {}{cause}", times(self.restarts), statuses.join(", ")))
    }
}

/// Returns whether a node of another role has exited in this stage, which may have caused an exit of `node`.
pub(super) fn follows_other_role(slots: &BTreeMap<NodeId, Slot>, node: NodeId) -> bool {
    let Some(own) = &slots[&node].supervisor else { return false };
    slots.values().flat_map(|slot| &slot.supervisor).any(|other| other.role != own.role && other.exits_in_stage > 0)
}

impl Slot {
    fn awaits_restart(&self) -> bool {
        self.supervisor.as_ref().is_some_and(|supervisor| supervisor.is_waiting)
    }
}

impl Nodes {
    /// Applies a subject's restart policies, and allows its jobs to exit.
    pub fn supervise(&self, subject: &Subject, plan: &Plan) {
        // A read is part of the readiness check of the nodes that serve clients.
        let has_reads = plan.workload.has_reads();
        let may_panic = plan.expect.get(RESTARTS) == Some(&Expectation::Any);
        for (&node, slot) in self.shared.lock().iter_mut() {
            let policy = subject.restart_policy(node);
            let is_job = subject.is_job(node);
            let role = subject.role_of(node);
            slot.supervisor = (is_job || policy != RestartPolicy::No).then(|| Supervisor {
                policy,
                role: role.map(|(name, _)| name.to_owned()),
                is_job,
                is_checked: subject.for_node(node).ready != Ready::default()
                    || role.is_some_and(|(_, role)| role.health_check.is_some())
                    || (has_reads && subject.serves_clients(node)),
                may_panic,
                stage: Stage::Startup,
                exits_in_stage: 0,
                started: Instant::now(),
                stable_after: STABLE_AFTER_MIN,
                delay: Duration::ZERO,
                is_waiting: false,
                held_by: None,
                restarts: 0,
                statuses: BTreeMap::new(),
                last_exit: None,
                failing_since: None,
                doubt: None,
                refusal: None,
            });
        }
    }

    /// Returns whether a node is running or is about to be restarted by its policy.
    pub fn is_up(&self, node: NodeId) -> bool {
        self.shared.lock().get(&node).is_some_and(|slot| slot.running.is_some() || slot.awaits_restart())
    }

    /// Returns the reason why a node with a restart policy cannot be ready yet. A node without checks must
    /// have run for a while, because it would otherwise count as ready between two exits.
    pub fn restart_in_progress(&self, node: NodeId) -> Option<String> {
        self.with_supervisor(node, |it| {
            let is_starting = it.is_waiting || !(it.is_checked || it.is_stable());
            is_starting.then(|| it.note(node).unwrap_or_else(|| "it has only just started".to_owned()))
        })?
    }

    /// Describes the restarts of each node, and the exits that a policy did not cover.
    pub fn restart_notes(&self) -> Vec<String> {
        let notes = self.map_supervisors(|node, it| {
            let refusal = |reason| format!("{node} was not restarted, because `restart` does not cover {reason}");
            Some([it.note(node), it.refusal.map(refusal)])
        });
        notes.into_iter().flatten().flatten().collect()
    }

    /// Describes the exits that neither count as violations nor allow the run to pass.
    pub(super) fn doubtful_exits(&self) -> Vec<String> {
        self.map_supervisors(|_, it| it.doubt.clone())
    }

    /// Begins a stage, or begins it again. A run without faults has nothing to recover from.
    pub fn begin_stage(&self, stage: Stage) {
        for supervisor in self.shared.lock().values_mut().flat_map(|slot| &mut slot.supervisor) {
            if stage != Stage::Recovered || supervisor.stage == Stage::Faults {
                supervisor.stage = stage;
                supervisor.exits_in_stage = 0;
            }
        }
    }

    /// Returns the servers whose policy has covered an exit, and whether the process of each is stable.
    pub(crate) fn restarted(&self) -> Vec<(NodeId, bool)> {
        self.map_supervisors(|node, it| (!it.is_job && it.last_exit.is_some()).then(|| (node, it.is_stable())))
    }

    /// Returns the nodes that have kept exiting since the last fault, in a cluster that has not recovered.
    pub(crate) fn crash_loops(&self) -> Vec<NodeId> {
        self.map_supervisors(|node, it| {
            (it.stage == Stage::Faults && it.exits_in_stage >= CRASH_LOOP_EXITS && !it.is_stable()).then_some(node)
        })
    }

    /// Reports the last exit of a node in a crash loop as unexpected.
    pub(crate) fn report_crash_loop(&self, node: NodeId) {
        let last_exit = self.with_supervisor(node, |it| it.last_exit.clone());
        if let Some((died, mut exit)) = last_exit.flatten() {
            exit.message = format!("{node} kept exiting after all faults were healed. {}", exit.message);
            let failing_since = self.with_supervisor(node, |it| it.failing_since).flatten();
            self.shared.lock().entry(node).and_modify(|slot| slot.circumstances.exited_at = failing_since);
            self.shared.report_exit((died, exit), None);
        }
    }

    pub(crate) fn is_supervised(&self, node: NodeId) -> bool {
        self.with_supervisor(node, |_| ()).is_some()
    }

    pub(crate) fn is_job(&self, node: NodeId) -> bool {
        self.with_supervisor(node, |it| it.is_job) == Some(true)
    }

    /// Starts the successor of the process with the number `start` after the delay, if it is still due then.
    pub(super) fn restart_after_delay(&self, node: NodeId, start: u64) {
        let pending =
            self.with_supervisor(node, |it| if it.is_waiting { Some((it.last_exit.clone()?, it.delay)) } else { None });
        let Some((exit, delay)) = pending.flatten() else { return };
        std::thread::sleep(delay);

        let slots = self.shared.lock();
        if slots[&node].starts == start
            && slots[&node].awaits_restart()
            && let Err(error) = self.start_locked(slots, node)
        {
            self.with_supervisor(node, |it| it.is_waiting = false);
            self.shared.report_exit(exit, Some(format!("the restart failed: {error}")));
        }
    }

    /// Calls `pause` for a node whose process may exit at any moment. A pending restart happens at once, so
    /// that there is a process to pause.
    pub(super) fn pause_supervised(
        &self,
        node: NodeId,
        pause: impl Fn() -> Result<Standing, ProcessError>,
    ) -> Result<Standing, ProcessError> {
        let mut result = pause();
        for _ in 0..PAUSE_ATTEMPTS {
            if result.is_ok() || !self.is_supervised(node) {
                break;
            }
            if let Some(slots) = Some(self.shared.lock()).filter(|slots| slots[&node].awaits_restart()) {
                self.start_locked(slots, node)?;
            }
            // A shell cannot stop while it waits for a child that was stopped before `exec`.
            let _ = self.signal(node, Signal::SIGCONT, false);
            result = pause();
        }
        result
    }

    fn with_supervisor<T>(&self, node: NodeId, act: impl FnOnce(&mut Supervisor) -> T) -> Option<T> {
        self.shared.lock().get_mut(&node)?.supervisor.as_mut().map(act)
    }

    fn map_supervisors<T>(&self, select: impl Fn(NodeId, &Supervisor) -> Option<T>) -> Vec<T> {
        self.shared.lock().iter().filter_map(|(&node, slot)| select(node, slot.supervisor.as_ref()?)).collect()
    }
}
