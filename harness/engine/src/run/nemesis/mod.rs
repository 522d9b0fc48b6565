//! The nemesis injects and heals the plan's faults on schedule and verifies that the cluster
//! recovers from each one.
//!
//! ```text
//! planned --> injected --> healed --> recovery verified | not verified
//!    |
//!    +--> not injected (for example, it empties a disk while another node is not ready)
//! ```
//!
//! Invariants:
//! - Every injected fault is healed, even if the run ends early.
//! - The environment supplies evidence that a fault took effect, and the nodes' responses verify
//!   the recovery.
//! - Every step is written to `faults.jsonl` as it happens.
//!
//! Verification runs concurrently with later faults and ignores the nodes and links that they
//! affect.

mod backups;
mod gaps;
mod triggers;

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;

use futures::StreamExt;
use futures::future::{Either, LocalBoxFuture, select};
use futures::stream::FuturesUnordered;
use hearsay_core::NodeId;
use hearsay_support::internal::{NS_PER_MS, SortedMap, SortedSet};
use hearsay_workloads::stream;
use rand::Rng;

use crate::cluster_probe::{ClusterProbe, Proof};
use crate::environment::{Environment, unless_ended};
use crate::fault_line::FaultLine;
use crate::report::FaultReport;
use crate::schedule::non_members::left_before;
use crate::schedule::timeline::{FaultStep, targets_in_zones, timeline};
use gaps::Obstacle;
use hearsay_faults::internal::Fault;
use hearsay_faults::{ActiveFaults, Evidence, HarnessResult, Requirements, RingChange, Step};
use hearsay_plan::Zones;
use hearsay_plan::internal::{Plan, PlannedFault};
use triggers::Triggers;

/// The maximum time to wait for all other nodes to be ready before a disk is emptied.
const OTHERS_READY_WITHIN: Duration = Duration::from_secs(3);
/// An injection or heal that takes more than this many nanoseconds delays all later steps.
const SLOW_STEP: u64 = 500 * NS_PER_MS;
/// The largest cluster in which every member is asked about a ring change at the end of its fault.
const RING_POLL_ALL_MAX: usize = 64;
/// The number of members of a larger cluster that are asked.
const RING_SAMPLE: usize = 16;
/// The nanoseconds that these members have to respond.
const RING_SAMPLE_WITHIN: u64 = 200 * NS_PER_MS;

/// Returns the timeout for verifying recovery. A ring change gets longer, because it waits for
/// members that later faults take out of service.
fn recovery_timeout(fault: &Fault) -> Duration {
    Duration::from_secs(if fault.changes_ring() { 60 } else { 20 })
}

/// A fault's index, the result of verifying its recovery, and any late evidence that it took
/// effect.
type Verification = (usize, Proof, Option<Evidence>);

/// Executes the faults of a plan.
pub(super) struct Nemesis<'a> {
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
    seed: u64,
    zones: &'a Zones,
    faults: &'a [PlannedFault],
    /// The time by which every fault must end, in nanoseconds.
    faults_end: u64,
    converge_within: Duration,
    /// Whether single-node faults target the leader.
    at_leader: bool,
    /// The IDs of the faults that target the leader even without `at_leader`.
    leader_faults: &'a [String],
    has_found_leader: bool,
    /// The ids of the faults for which no leader was available.
    leader_misses: Vec<&'a str>,
    /// The link faults, the restores and the disk faults of Hearsay's nodes that had nothing to act on.
    idle_faults: Vec<usize>,
    /// The faults that the schedule could not reach, by index.
    obstacles: SortedMap<usize, Obstacle>,
    /// For each healed partition, whether it dropped only probes.
    partitions_probed: Vec<bool>,
    /// The names of the faults on connections that saw replies but affected none.
    kinds_with_replies: Vec<String>,
    triggers: Triggers<'a>,
    has_restores: bool,
    /// The backups that are still to be made, from [`backups::schedule`].
    backups: Vec<(u64, usize)>,
    /// In a plan with restores, the nodes of Hearsay's own cluster that lost data and may not have caught up.
    restored: BTreeSet<NodeId>,
    /// Whether the plan has triggers or waits.
    waits_for_events: bool,
    /// The faults that were redirected to other nodes, by index.
    redirected: SortedMap<usize, Fault>,
    /// The nodes' incarnations before each fault that restarts them.
    incarnations_before: SortedMap<usize, BTreeMap<NodeId, u64>>,
    injected: SortedMap<usize, Evidence>,
    reports: SortedMap<usize, FaultReport>,
    verifications: FuturesUnordered<LocalBoxFuture<'a, Verification>>,
}

impl<'a> Nemesis<'a> {
    /// Creates a nemesis that has not injected any faults.
    pub(super) fn new(plan: &'a Plan, environment: &'a dyn Environment, probe: &'a ClusterProbe<'a>) -> Nemesis<'a> {
        // The harness itself causes the delays of Hearsay's own nodes, so they may use up the healed phase.
        let has_restores = plan.faults.iter().any(|planned| planned.backup_ms().is_some());
        let end_ms =
            if has_restores && plan.subject.is_none() { plan.phases.load_ms() } else { plan.phases.faults_until_ms() };
        Nemesis {
            environment,
            probe,
            seed: plan.seed,
            zones: &plan.zones,

            faults: &plan.faults,
            faults_end: end_ms * NS_PER_MS,
            converge_within: Duration::from_millis(plan.phases.converge_within_ms),
            at_leader: plan.at_leader,
            leader_faults: &plan.leader_faults,
            has_found_leader: false,
            leader_misses: Vec::new(),
            idle_faults: Vec::new(),
            obstacles: SortedMap::new(),
            partitions_probed: Vec::new(),
            kinds_with_replies: Vec::new(),
            triggers: Triggers::of(plan),
            has_restores,
            backups: backups::schedule(&plan.faults, plan.subject.is_some()),
            restored: BTreeSet::new(),
            waits_for_events: plan.waits_for_events(),
            redirected: SortedMap::new(),
            incarnations_before: SortedMap::new(),
            injected: SortedMap::new(),
            reports: SortedMap::new(),
            verifications: FuturesUnordered::new(),
        }
    }

    /// Executes the faults until all are done or the run ends early, and then heals any active
    /// ones.
    ///
    /// # Errors
    /// Returns an error if the harness fails. Faults may then stay active until the environment
    /// shuts down.
    pub(super) async fn run(&mut self) -> HarnessResult<()> {
        let completed = self.follow_schedule().await;
        self.disarm();
        self.finish(!completed?).await
    }

    /// Takes all steps in order. Returns `false` if the run ended first.
    async fn follow_schedule(&mut self) -> HarnessResult<bool> {
        let (environment, steps) = (self.environment, timeline(self.faults));

        // A third-party system may take seconds to stop or to remove a member. All later steps are
        // delayed by that time, because faults would otherwise be healed right after their
        // injection.
        let (primitives, mut delay) = (environment.primitives(), 0);
        for (position, &(at_ms, step, index)) in steps.iter().enumerate() {
            if !self.make_backups(at_ms, delay).await? {
                return Ok(false);
            }

            let due = at_ms * NS_PER_MS + self.offset_ns(step, index) + delay;
            // The clients follow the planned members, so a change of the members is never skipped.
            let may_skip = step == FaultStep::Inject && delay > 0 && !self.fault(index).changes_ring();
            if may_skip && due + self.faults[index].duration_ms * NS_PER_MS > self.faults_end {
                self.disarm();
                self.skip_for(index, Obstacle::Late)?;
            }
            if self.obstacles.contains_key(&index) {
                continue;
            }

            if unless_ended(environment, self.record_verifications_until(due)).await.is_none() {
                return Ok(false);
            }

            self.take_step(step, index, &steps[position..]).await?;
            if step == FaultStep::Inject {
                self.disarm();
            }
            if self.waits_for_events && unless_ended(environment, self.await_progress(step, index)).await == Some(false)
            {
                for &(.., later) in steps[position + 1..].iter().filter(|(_, step, _)| *step == FaultStep::Inject) {
                    self.skip_for(later, Obstacle::NoProgress)?;
                }
                break;
            }

            let mut took = primitives.now().saturating_sub(due);
            if step == FaultStep::Inject && self.fault(index).is_procedure() {
                // A procedure is over once it is injected. It is late only by what exceeds its reserved time.
                self.take_step(FaultStep::Heal, index, &[]).await?;
                took = took.saturating_sub(self.faults[index].duration_ms * NS_PER_MS);
            }
            // With restores, an injection may have waited for nodes to catch up.
            let is_cut_short =
                self.has_restores && step == FaultStep::Inject && took > self.faults[index].duration_ms * NS_PER_MS / 2;
            if self.waits_for_events || is_cut_short || (!primitives.nodes_tell() && took > SLOW_STEP) {
                delay += took;
            }
        }
        Ok(true)
    }

    /// Heals the active faults, and waits for all verifications unless the run has `ended`.
    async fn finish(&mut self, mut ended: bool) -> HarnessResult<()> {
        let environment = self.environment;
        for index in 0..self.faults.len() {
            // Healing an inactive fault does nothing.
            self.take_step(FaultStep::Heal, index, &[]).await?;
        }

        ended = ended
            || unless_ended(environment, async { while self.record_next_verification().await {} }).await.is_none();
        if ended {
            self.verifications.clear();
            for report in self.reports.values_mut().filter(|report| !report.healed && report.from.is_some()) {
                let healing = report.heal_evidence.trim_end_matches('.');
                report.heal_evidence = format!("{healing}; the run ended before recovery could be verified");
            }
        }
        Ok(())
    }

    /// Returns the reports of the faults that the run reached, in plan order.
    pub(super) fn into_reports(mut self) -> Vec<FaultReport> {
        // A fault on idle nodes is not a failed injection. But if no fault of its kind took effect, the
        // run has not tested that kind.
        let kind = |index: &usize| self.faults[*index].fault.kind();
        let effective: SortedSet<&str> =
            self.reports.iter().filter(|(_, report)| report.bit).map(|(index, _)| kind(index)).collect();
        for index in self.idle_faults.iter().filter(|index| effective.contains(kind(index))) {
            if let Some(report) = self.reports.get_mut(index).filter(|report| report.healed) {
                report.left_out = true;
                report.bit_evidence = "skipped: its targets were idle for its entire duration".to_owned();
            }
        }

        for (index, event) in &self.triggers.fired {
            self.reports.entry(*index).and_modify(|report| report.bit_evidence.insert_str(0, &format!("{event}; ")));
        }
        self.reports.into_values().collect()
    }

    /// Returns a step's random offset within its millisecond, in nanoseconds.
    ///
    /// Operations start on whole milliseconds, so without an offset faults would always interrupt
    /// them at the same points. The offset is derived from the fault's id, so that it stays the
    /// same when another fault is removed from the plan.
    fn offset_ns(&self, step: FaultStep, index: usize) -> u64 {
        let name = self.faults[index].id.bytes().fold(0_u64, |name, byte| name << 8 ^ name >> 56 ^ u64::from(byte));
        match step {
            FaultStep::Inject => stream(self.seed, "fault-moment", name).next_u64() % NS_PER_MS,
            FaultStep::Heal => 0,
        }
    }

    /// Injects or heals a fault while continuing to poll earlier verifications. A verification that
    /// is not polled could hold a connection that the step needs, which would deadlock the run.
    /// `upcoming` is the rest of the schedule, including this step.
    async fn take_step(
        &mut self,
        step: FaultStep,
        index: usize,
        upcoming: &[(u64, FaultStep, usize)],
    ) -> HarnessResult<()> {
        let (mut earlier, mut ended) = (std::mem::take(&mut self.verifications), Vec::new());
        let done = {
            let mut stepping = pin!(async {
                if step == FaultStep::Inject
                    && let Err(obstacle) = self.repair_restored(index, upcoming).await
                    && !self.fault(index).empties().is_empty()
                {
                    return self.skip_for(index, obstacle);
                }
                let (probe, disrupts) =
                    (self.probe, step == FaultStep::Inject && self.fault(index).disrupts_connections());
                let _suspended = if disrupts { Some(probe.suspend_requests().await) } else { None };
                self.arm_next(upcoming).await?;
                match step {
                    FaultStep::Inject => self.inject(index).await,
                    FaultStep::Heal => self.heal(index).await,
                }
            });
            loop {
                match select(stepping.as_mut(), earlier.next()).await {
                    Either::Left((done, _)) => break done,
                    Either::Right((Some(proof), _)) => ended.push(proof),
                    Either::Right((None, _)) => break stepping.await,
                }
            }
        };
        let begun = std::mem::replace(&mut self.verifications, earlier);
        self.verifications.extend(begun);
        ended.into_iter().for_each(|proof| self.record_verification(proof));
        done
    }

    async fn inject(&mut self, index: usize) -> HarnessResult<()> {
        let planned = &self.faults[index];
        let is_triggered = self.triggers.has(index);
        if !is_triggered {
            self.aim_at_leader(index).await;
        } else if !self.await_trigger(index).await? {
            return Ok(());
        }

        let (id, fault) = (&planned.id, &self.fault(index).clone());
        let mut report = new_report(id, fault, self.zones);

        let only_target = self.probe.non_members.borrow().only_target_of(fault);
        if let Some(node) = only_target.filter(|node| !self.environment.runs(*node)) {
            return self.skip(index, report, left_before(node), None);
        }
        if let Some(&node) = fault.empties().first()
            && let Err(reason) = self.others_ready(node, planned).await
        {
            // Losing a second copy before the first is restored would lose data through no fault of
            // the cluster.
            report.bit_evidence = format!("not injected: {reason}");
            self.log_step(&report, "skipped", None, Some(&report.bit_evidence))?;
            self.reports.insert(index, report);
            return Ok(());
        }

        if fault.ring_change().and_then(|change| change.leaving_node()).is_some() {
            self.await_new_members(index).await;
        }

        // A node whose disk is held may not respond.
        if fault.restarts() && !is_triggered {
            let statuses = self.probe.brief_statuses(ActiveFaults::combined([fault]).absent).await;
            let known = statuses.into_iter().filter_map(|(node, status)| Some((node, status.ok()?.incarnation)));
            self.incarnations_before.insert(index, known.collect());
        }

        self.environment.fault_begins(id, &format!("{} {}", report.name, report.nodes));
        let began = self.environment.primitives().now();
        let evidence = self.probe.injector.inject_fault(self.environment.primitives(), id, fault).await?;
        if let Some(reason) = evidence.left_out.clone() {
            self.environment.fault_ends(id);
            return self.skip(index, report, format!("so the evidence is weaker: {reason}"), Some(&evidence));
        }
        if let Some(node) = only_target.filter(|_| evidence.bit == Some(false)) {
            self.probe.injector.forget(id);
            self.environment.fault_ends(id);
            return self.skip(index, report, left_before(node), None);
        }

        self.probe.record_injection(fault, &evidence);
        self.update_failover();
        if self.has_restores && self.environment.primitives().nodes_tell() {
            self.restored.extend(fault.empties());
        }

        report.from = Some(if fault.acts_during_injection() { began } else { self.environment.primitives().now() });
        report.bit_evidence = fault.effect_summary(&evidence, None);
        report.bit = evidence.bit.unwrap_or(false);
        self.log_step(&report, "inject", Some(&evidence), None)?;
        self.injected.insert(index, evidence);
        self.reports.insert(index, report);
        Ok(())
    }

    fn update_failover(&self) {
        if let Some(failover) = self.environment.failover() {
            failover.update(self.environment.primitives().now(), &self.probe.active());
        }
    }

    /// Returns the fault at `index`, after any redirection.
    fn fault(&self, index: usize) -> &Fault {
        self.redirected.get(&index).unwrap_or(&self.faults[index].fault)
    }

    /// Moves a single-node fault to the leader if the plan asks for that, and returns the leader.
    async fn aim_at_leader(&mut self, index: usize) -> Option<NodeId> {
        let planned = &self.faults[index];
        let node =
            self.fault(index).only_node().filter(|_| self.at_leader || self.leader_faults.contains(&planned.id))?;
        let leader = self.environment.primitives().leader().await;
        self.has_found_leader |= leader.is_some();
        self.triggers.leader = leader;

        // Another fault may already have taken the leader out of service.
        let Some(leader) = leader.filter(|leader| *leader == node || !self.probe.active().absent.contains(leader))
        else {
            self.leader_misses.push(&planned.id);
            return None;
        };
        self.exchange(index, node, leader);
        Some(leader)
    }

    /// Skips a fault that the schedule cannot reach.
    fn skip_for(&mut self, index: usize, obstacle: Obstacle) -> HarnessResult<()> {
        self.obstacles.insert(index, obstacle);
        self.skip(index, new_report(&self.faults[index].id, self.fault(index), self.zones), obstacle.to_string(), None)
    }

    fn skip(
        &mut self,
        index: usize,
        mut report: FaultReport,
        reason: String,
        evidence: Option<&Evidence>,
    ) -> HarnessResult<()> {
        report.left_out = true;
        let comma = if evidence.is_some() { "," } else { ":" };
        report.bit_evidence = format!("skipped{comma} {reason}");
        let text = evidence.is_none().then_some(report.bit_evidence.as_str());
        self.log_step(&report, "left-out", evidence, text)?;
        self.reports.insert(index, report);
        Ok(())
    }

    async fn heal(&mut self, index: usize) -> HarnessResult<()> {
        let Some(injected) = self.injected.remove(&index) else { return Ok(()) };
        let (id, fault) = (&self.faults[index].id, &self.fault(index).clone());
        let mut evidence = self.probe.injector.heal(self.environment.primitives(), id).await?;
        let took_effect = evidence.bit;
        if fault.changes_ring() && !self.environment.primitives().nodes_tell() {
            evidence.sentences.insert(0, injected.sentences.join(" "));
        } else if let Some(change) = fault.ring_change() {
            let known = self.note_phases_promptly(change, &mut evidence).await;
            evidence.bit = evidence.bit.map(|bit| bit && known);
        }

        // Other faults can delay a ring change past its planned end, before any node knows of it.
        let unobserved_change =
            fault.ring_change().filter(|_| took_effect == Some(true) && evidence.bit == Some(false));
        self.environment.fault_ends(id);

        let mut report = self.reports.remove(&index).expect("an injected fault has a report");
        report.to = Some(self.environment.primitives().now());
        report.bit = evidence.bit.unwrap_or(false);
        report.bit_evidence = fault.effect_summary(&injected, Some(&evidence));
        report.heal_evidence = fault.heal_summary(&evidence);

        self.update_failover();
        self.record_idleness(index, &injected, &evidence, &mut report);
        self.log_step(&report, "heal", Some(&evidence), None)?;

        if evidence.healed == Some(true) {
            let restarted_from = self.incarnations_before.remove(&index).unwrap_or_default();
            let mut required = Requirements { restarted_from, ..Requirements::default() };
            fault.require(&mut required);
            let (probe, within) = (self.probe, self.recovery_timeout(fault));
            let id = id.as_str();
            self.verifications.push(Box::pin(async move {
                let proof = probe.prove(&required, within).await;
                let mut late = Evidence::new(id, Step::Heal);
                if let Some(change) = unobserved_change {
                    late.bit = Some(note_phases(probe, change, &mut late).await);
                }
                (index, proof, Some(late).filter(|late| late.bit == Some(true)))
            }));
        }

        self.reports.insert(index, report);
        Ok(())
    }

    /// Like [`note_phases`], but does not let the slowest node of a large cluster delay the next fault.
    /// If no node of the sample knows of the change, the verification asks all nodes later.
    async fn note_phases_promptly(&self, change: RingChange, evidence: &mut Evidence) -> bool {
        let (members, primitives) = (self.probe.members(), self.environment.primitives());
        if members.len() <= RING_POLL_ALL_MAX {
            return note_phases(self.probe, change, evidence).await;
        }

        let step = members.len().div_ceil(RING_SAMPLE);
        let polls: FuturesUnordered<_> =
            members.into_iter().step_by(step).map(|node| self.probe.rings([node])).collect();
        let rings = polls.take_until(primitives.sleep_until(primitives.now() + RING_SAMPLE_WITHIN)).concat().await;
        change.note_phases(evidence, &rings)
    }

    /// Returns the verification timeout. Third-party nodes can only be verified while no other
    /// fault is active, so their timeout includes the rest of the fault phase. It is never shorter
    /// than `converge_within`.
    fn recovery_timeout(&self, fault: &Fault) -> Duration {
        let within = recovery_timeout(fault);
        if self.environment.primitives().nodes_tell() {
            return within;
        }

        let rest = Duration::from_nanos(self.faults_end.saturating_sub(self.environment.primitives().now()));
        // A plan with waits starts no further group of faults until the cluster has recovered.
        let rest = if self.triggers.has_waits() { rest.min(within + self.converge_within) } else { rest };
        within.max(self.converge_within) + rest
    }

    /// Gives a subject's new members time to copy their data before a source of that data leaves. The
    /// verification of each join reports a member that never becomes ready.
    async fn await_new_members(&self, index: usize) {
        let (members, earlier) = (self.probe.members(), self.faults[..index].iter());
        let joined = earlier.filter_map(|planned| planned.fault.ring_change()?.joining_node());
        let required =
            Requirements { ready: joined.filter(|node| members.contains(node)).collect(), ..Requirements::default() };
        if !required.ready.is_empty() && !self.environment.primitives().nodes_tell() {
            let proof =
                self.probe.prove(&required, recovery_timeout(&self.faults[index].fault).max(self.converge_within));
            unless_ended(self.environment, proof).await;
        }
    }

    async fn others_ready(&self, emptied: NodeId, planned: &PlannedFault) -> Result<(), String> {
        if let Some(node) = self.probe.injector.active().absent.first() {
            return Err(format!("another fault keeps {node} out of service"));
        }
        let ready = self.probe.members().into_iter().filter(|&node| node != emptied).collect();
        let required = Requirements { ready, ..Requirements::default() };
        // With a subject or with restores, the wait delays later faults, so it does not shorten this fault.
        let within = match self.environment.primitives().nodes_tell() {
            true if self.has_restores => OTHERS_READY_WITHIN,
            true => OTHERS_READY_WITHIN.min(Duration::from_millis(planned.duration_ms / 2)),
            false => recovery_timeout(&planned.fault).max(self.converge_within),
        };
        match unless_ended(self.environment, self.probe.prove(&required, within)).await {
            Some(proof) => proof.map(drop),
            None => Err("the run was ended".to_owned()),
        }
    }

    /// Waits until `due` and records the verifications that complete in the meantime.
    async fn record_verifications_until(&mut self, due: u64) {
        let primitives = self.environment.primitives();
        let mut due = primitives.sleep_until(due);
        while !self.verifications.is_empty() {
            match select(due.as_mut(), pin!(self.record_next_verification())).await {
                Either::Left(_) => return,
                Either::Right(_) => {}
            }
        }
        due.await;
    }

    /// Waits for the next verification and records it. Returns false if none is in progress.
    async fn record_next_verification(&mut self) -> bool {
        let Some(proof) = self.verifications.next().await else { return false };
        self.record_verification(proof);
        true
    }

    fn record_verification(&mut self, (index, proof, late): Verification) {
        let mut report = self.reports.remove(&index).expect("a verified fault was injected");
        let (step, text) = match proof {
            Ok(took) => {
                report.healed = true;
                ("proven", format!("recovered {:.1} s later", took.as_secs_f64()))
            }
            Err(missing) => ("not-proven", format!("recovery not verified {missing}")),
        };
        report.heal_evidence = format!("{}; {text}", report.heal_evidence);
        if let Some(late) = &late {
            (report.bit, report.bit_evidence) = (true, self.fault(index).effect_summary(late, None));
        }
        if let Err(error) = self.log_step(&report, step, late.as_ref(), Some(&text)) {
            // The report keeps the result. An unwritable store ends the run when the history fails.
            report.heal_evidence = format!("{} ({error})", report.heal_evidence);
        }
        self.reports.insert(index, report);
    }

    fn log_step(
        &self,
        report: &FaultReport,
        step: &str,
        evidence: Option<&Evidence>,
        text: Option<&str>,
    ) -> HarnessResult<()> {
        let time = self.environment.primitives().now();
        let line = FaultLine { time, fault: &report.id, name: &report.name, step, evidence, text };
        self.environment.keep_fault_line(&line)
    }
}

/// Records the progress of a ring change in `evidence`. Returns whether any node knows of the
/// change.
async fn note_phases(probe: &ClusterProbe<'_>, change: RingChange, evidence: &mut Evidence) -> bool {
    // A retiring node is no longer a member, but it may be the only node that knows of the change.
    let asked = probe.members().into_iter().chain(change.leaving_node().filter(|_| change.joining_node().is_none()));
    change.note_phases(evidence, &probe.rings(asked).await)
}

/// Returns the initial report of a fault that has not been injected.
fn new_report(id: &str, fault: &Fault, zones: &Zones) -> FaultReport {
    FaultReport {
        id: id.to_owned(),
        name: fault.title(),
        nodes: targets_in_zones(fault, zones),
        from: None,
        to: None,
        left_out: false,
        bit: false,
        bit_evidence: String::new(),
        healed: false,
        heal_evidence: String::new(),
    }
}
