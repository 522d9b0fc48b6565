//! Carries out the plan's faults: makes each at its time, heals it at its time, and has the cluster prove that it is whole.
//!
//! ```text
//! planned --time--> (empties a disk: are all others ready?) --> made --time--> healed --> proven | not proven
//!                   no: never in force
//! ```
//!
//! Invariants:
//! - Whatever was made is healed, however the run ends.
//! - Nothing is taken for granted: the environment brings its evidence, the nodes' own words prove the healing.
//! - Everything is in `faults.jsonl` as it happens.
//!
//! Proofs run beside the next faults: what those break meanwhile is not asked for.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use futures::StreamExt;
use futures::future::{Either, LocalBoxFuture, select};
use futures::stream::FuturesUnordered;
use hearsay_core::NodeId;
use hearsay_workloads::stream;
use rand::Rng;
use serde::Serialize;

use super::cluster_probe::{ClusterProbe, Proof};
use super::environment::{Environment, unless_ended};
use super::non_members::left_before;
use super::timeline::{FaultStep, targets, timeline};
use crate::RunOutcome;
use crate::report::{FaultReport, ProblemKind};
use hearsay_faults::{ActiveFaults, Done, Endpoint, Evidence, Fault, Requirements, RingChange, Step};
use hearsay_plan::{Plan, PlannedFault};

/// Longest wait, before a disk is emptied, for all other nodes to be ready.
const OTHERS_READY_WITHIN: Duration = Duration::from_secs(3);
const MILLISECOND: u64 = 1_000_000;
/// Making or healing a fault that takes longer puts off the next ones, nanoseconds.
const SLOW_STEP: u64 = 500 * MILLISECOND;

/// Longest wait for a proof of healing. A change of the ring waits for members that later faults keep away.
fn proof_within(fault: &Fault) -> Duration {
    Duration::from_secs(if fault.changes_ring() { 60 } else { 20 })
}

/// A line of `faults.jsonl`.
#[derive(Debug, Serialize)]
pub struct FaultLine<'a> {
    time: u64,
    fault: &'a str,
    name: &'a str,
    step: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    evidence: Option<&'a Evidence>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<&'a str>,
}

/// A fault, whether it is proven to be healed, and what was seen of it only then.
type ProofOfFault = (usize, Proof, Option<Evidence>);

/// The one that carries out faults.
pub(super) struct Nemesis<'a> {
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
    seed: u64,
    faults: &'a [PlannedFault],
    /// When their phase is over, nanoseconds.
    faults_end: u64,
    /// Whether faults that take one node take the one that leads.
    at_leader: bool,
    has_found_leader: bool,
    /// The ids of the faults for which no leader was available.
    leader_misses: Vec<&'a str>,
    /// Whether nodes share no range, and so speak only when a client asks.
    is_unreplicated: bool,
    /// Partitions of such nodes that were in force and met no packet.
    unmet: Vec<usize>,
    /// Those that took another node than planned.
    aimed: BTreeMap<usize, Fault>,
    /// Incarnations from before each fault that restarts nodes.
    former: BTreeMap<usize, BTreeMap<NodeId, u64>>,
    made: BTreeMap<usize, Evidence>,
    reports: BTreeMap<usize, FaultReport>,
    proofs: FuturesUnordered<LocalBoxFuture<'a, ProofOfFault>>,
}

impl<'a> Nemesis<'a> {
    /// One that has done nothing yet.
    pub(super) fn new(plan: &'a Plan, environment: &'a dyn Environment, probe: &'a ClusterProbe<'a>) -> Nemesis<'a> {
        Nemesis {
            environment,
            probe,
            seed: plan.seed,
            faults: &plan.faults,
            faults_end: plan.phases.faults_until_ms() * MILLISECOND,
            at_leader: plan.at_leader,
            has_found_leader: false,
            leader_misses: Vec::new(),
            is_unreplicated: plan.cluster.replication == 1 && environment.primitives().nodes_tell(),
            unmet: Vec::new(),
            aimed: BTreeMap::new(),
            former: BTreeMap::new(),
            made: BTreeMap::new(),
            reports: BTreeMap::new(),
            proofs: FuturesUnordered::new(),
        }
    }

    /// Carries out all faults, or as many as there is time for until the run is ended; everything is healed afterwards.
    ///
    /// # Errors
    /// The harness could not do its work; what was made may still be in force, and ends with the environment.
    pub(super) async fn run(&mut self) -> Done<()> {
        let environment = self.environment;
        let mut ended = false;
        // Somebody else's system may take seconds to end, or to let a member go. All that follows is so much later then: were it on time,
        // faults would be healed as soon as they are made.
        let (primitives, mut delay) = (environment.primitives(), 0);
        for (at_ms, step, index) in timeline(self.faults) {
            let due = at_ms * MILLISECOND + self.within_millisecond(step, index) + delay;
            ended = unless_ended(environment, self.take_proofs_until(due)).await.is_none();
            if ended {
                break;
            }
            match step {
                FaultStep::Inject
                    if delay > 0 && due + self.faults[index].duration_ms * MILLISECOND > self.faults_end =>
                {
                    let report = report_of(&self.faults[index].id, self.fault(index));
                    self.leave_out(
                        index,
                        report,
                        "earlier faults ran late, so it no longer fits in the fault phase".to_owned(),
                        None,
                    )?;
                }
                _ => self.take_step(step, index).await?,
            }
            let took = primitives.now().saturating_sub(due);
            if !primitives.nodes_tell() && took > SLOW_STEP {
                delay += took;
            }
        }
        for index in 0..self.faults.len() {
            // Does nothing for those that are not in force.
            self.take_step(FaultStep::Heal, index).await?;
        }
        ended = ended || unless_ended(environment, async { while self.take_proof().await {} }).await.is_none();
        if ended {
            self.proofs.clear();
            for report in self.reports.values_mut().filter(|report| !report.healed && report.from.is_some()) {
                report.heal_evidence.push_str("; the run ended before recovery could be verified");
            }
        }
        Ok(())
    }

    /// The faults that were reached, in the order of the plan.
    pub(super) fn into_reports(mut self) -> Vec<FaultReport> {
        // That nobody spoke is chance, not a fault that failed; but a run in which nothing bit has shown nothing.
        if self.reports.values().any(|report| report.bit) {
            for (_, report) in self.reports.iter_mut().filter(|(index, it)| self.unmet.contains(index) && it.healed) {
                report.left_out = true;
                report.bit_evidence =
                    "skipped: with one replica, nodes only exchange client requests, and none crossed the partition"
                        .into();
            }
        }
        self.reports.into_values().collect()
    }

    /// Operations begin at whole milliseconds: faults that did, too, would always meet them at the same moments. Drawn by the fault's name,
    /// so that it keeps its moment when another one is taken out of the plan.
    fn within_millisecond(&self, step: FaultStep, index: usize) -> u64 {
        let name = self.faults[index].id.bytes().fold(0_u64, |name, byte| name << 8 ^ name >> 56 ^ u64::from(byte));
        match step {
            FaultStep::Inject => stream(self.seed, "fault-moment", name).next_u64() % MILLISECOND,
            FaultStep::Heal => 0,
        }
    }

    /// Makes or heals a fault while the proofs of earlier ones go on. A proof that stood still might keep its turn at a connection that the
    /// step waits for, and the run would never end.
    async fn take_step(&mut self, step: FaultStep, index: usize) -> Done<()> {
        let (mut earlier, mut ended) = (std::mem::take(&mut self.proofs), Vec::new());
        let done = {
            let mut stepping = pin!(async {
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
        let begun = std::mem::replace(&mut self.proofs, earlier);
        self.proofs.extend(begun);
        ended.into_iter().for_each(|proof| self.note_proof(proof));
        done
    }

    async fn inject(&mut self, index: usize) -> Done<()> {
        let planned = &self.faults[index];
        if let Some(fault) = self.aimed_at_leader(planned).await {
            self.aimed.insert(index, fault);
        }
        let (id, fault) = (&planned.id, &self.fault(index).clone());
        let mut report = report_of(id, fault);
        let only_target = self.probe.non_members.borrow().only_target(fault);
        if let Some(node) = only_target.filter(|node| !self.environment.runs(*node)) {
            return self.leave_out(index, report, left_before(node), None);
        }
        if let Some(&node) = fault.empties().first()
            && let Err(reason) = self.others_ready(node, planned).await
        {
            // A second copy lost before the first was made good would lose data by the plan's fault, not the cluster's.
            report.bit_evidence = format!("not injected: {reason}");
            self.keep(&report, "skipped", None, Some(&report.bit_evidence))?;
            self.reports.insert(index, report);
            return Ok(());
        }
        if fault.restarts() {
            let statuses = self.probe.brief_statuses(ActiveFaults::of([fault]).absent).await;
            let known = statuses.into_iter().filter_map(|(node, status)| Some((node, status.ok()?.incarnation)));
            self.former.insert(index, known.collect());
        }
        self.environment.fault_begins(id, &format!("{} {}", report.name, report.nodes));
        let evidence = self.probe.injector.inject(self.environment.primitives(), id, fault).await?;
        if let Some(reason) = evidence.left_out.clone() {
            self.environment.fault_ends(id);
            return self.leave_out(index, report, format!("so the evidence is weaker: {reason}"), Some(&evidence));
        }
        if let Some(node) = only_target.filter(|_| evidence.bit == Some(false)) {
            self.probe.injector.forget(id);
            self.environment.fault_ends(id);
            return self.leave_out(index, report, left_before(node), None);
        }
        if evidence.bit == Some(true) {
            self.probe.non_members.borrow_mut().begin(fault);
        }
        report.from = Some(self.environment.primitives().now());
        report.bit_evidence = fault.told_bit(&evidence, None);
        report.bit = evidence.bit.unwrap_or(false);
        self.keep(&report, "inject", Some(&evidence), None)?;
        self.made.insert(index, evidence);
        self.reports.insert(index, report);
        Ok(())
    }

    /// What is made of a planned fault.
    fn fault(&self, index: usize) -> &Fault {
        self.aimed.get(&index).unwrap_or(&self.faults[index].fault)
    }

    /// Returns a copy of a single-node fault that targets the leader. Returns `None` if the planned
    /// fault is to be used.
    async fn aimed_at_leader(&mut self, planned: &'a PlannedFault) -> Option<Fault> {
        let node = planned.fault.only_node().filter(|_| self.at_leader)?;
        let leader = self.environment.primitives().leader().await;
        self.has_found_leader |= leader.is_some();
        // Another fault may already have taken the leader out of service.
        let Some(leader) = leader.filter(|leader| *leader == node || !self.probe.active().absent.contains(leader))
        else {
            self.leader_misses.push(&planned.id);
            return None;
        };
        let mut aimed = planned.fault.clone();
        aimed.exchange(node, leader);
        Some(aimed)
    }

    /// Reports the faults that were meant for the leader and affected a random node instead.
    pub(super) fn report_leader_misses(&self, outcome: &mut RunOutcome) {
        if self.leader_misses.is_empty() {
            return;
        }
        if self.has_found_leader {
            let faults = self.leader_misses.join(", ");
            outcome.notes.push(format!("no leader was available for {faults}, so a random node was targeted instead"));
        } else {
            let message =
                "`target: leader` did not take effect: the subject never named a leader; see logs/clients.log";
            outcome.problem(ProblemKind::FaultDidNotBite, message);
        }
    }

    fn leave_out(
        &mut self,
        index: usize,
        mut report: FaultReport,
        reason: String,
        evidence: Option<&Evidence>,
    ) -> Done<()> {
        report.left_out = true;
        let comma = if evidence.is_some() { "," } else { ":" };
        report.bit_evidence = format!("skipped{comma} {reason}");
        let text = evidence.is_none().then_some(report.bit_evidence.as_str());
        self.keep(&report, "left-out", evidence, text)?;
        self.reports.insert(index, report);
        Ok(())
    }

    async fn heal(&mut self, index: usize) -> Done<()> {
        let Some(made) = self.made.remove(&index) else { return Ok(()) };
        let (id, fault) = (&self.faults[index].id, &self.fault(index).clone());
        let mut evidence = self.probe.injector.heal(self.environment.primitives(), id).await?;
        let made_bit = evidence.bit;
        if let Some(change) = fault.ring_change() {
            let known = note_phases(self.probe, change, &mut evidence).await;
            evidence.bit = evidence.bit.map(|bit| bit && known);
        }
        // Other faults may hold a change of the ring up beyond its planned end, before any node has heard of it.
        let unheard_of = fault.ring_change().filter(|_| made_bit == Some(true) && evidence.bit == Some(false));
        self.environment.fault_ends(id);
        let mut report = self.reports.remove(&index).expect("an injected fault has a report");
        report.to = Some(self.environment.primitives().now());
        report.bit = evidence.bit.unwrap_or(false);
        report.bit_evidence = fault.told_bit(&made, Some(&evidence));
        report.heal_evidence = fault.told_healed(&evidence);
        let parts_nodes = ActiveFaults::of([fault])
            .blocked
            .iter()
            .any(|pair| !matches!(pair, (Endpoint::Clients, _) | (_, Endpoint::Clients)));
        if self.is_unreplicated && parts_nodes && !report.bit && made.bit != Some(false) {
            self.unmet.push(index);
        }
        self.keep(&report, "heal", Some(&evidence), None)?;
        if evidence.healed == Some(true) {
            let restarted_from = self.former.remove(&index).unwrap_or_default();
            let mut required = Requirements { restarted_from, ..Requirements::default() };
            fault.require(&mut required);
            let (probe, within) = (self.probe, self.proof_within(fault));
            let id = id.as_str();
            self.proofs.push(Box::pin(async move {
                let proof = probe.prove(&required, within).await;
                let mut late = Evidence::new(id, Step::Heal);
                if let Some(change) = unheard_of {
                    late.bit = Some(note_phases(probe, change, &mut late).await);
                }
                (index, proof, Some(late).filter(|late| late.bit == Some(true)))
            }));
        }
        self.reports.insert(index, report);
        Ok(())
    }

    /// Nodes that say nothing of themselves prove it when no other fault is in force, at the latest after the last one.
    fn proof_within(&self, fault: &Fault) -> Duration {
        let within = proof_within(fault);
        if self.environment.primitives().nodes_tell() {
            return within;
        }
        within + Duration::from_nanos(self.faults_end.saturating_sub(self.environment.primitives().now()))
    }

    async fn others_ready(&self, emptied: NodeId, planned: &PlannedFault) -> Result<(), String> {
        if let Some(node) = self.probe.injector.active().absent.first() {
            return Err(format!("another fault keeps {node} out of service"));
        }
        let ready = self.probe.members().into_iter().filter(|&node| node != emptied).collect();
        let required = Requirements { ready, ..Requirements::default() };
        let within = OTHERS_READY_WITHIN.min(Duration::from_millis(planned.duration_ms / 2));
        match unless_ended(self.environment, self.probe.prove(&required, within)).await {
            Some(proof) => proof.map(drop),
            None => Err("the run was ended".to_owned()),
        }
    }

    /// Waits until `due`, taking in proofs as they come.
    async fn take_proofs_until(&mut self, due: u64) {
        let primitives = self.environment.primitives();
        let mut due = primitives.sleep_until(due);
        while !self.proofs.is_empty() {
            match select(due.as_mut(), pin!(self.take_proof())).await {
                Either::Left(_) => return,
                Either::Right(_) => {}
            }
        }
        due.await;
    }

    /// Takes in the next proof; false when none is under way.
    async fn take_proof(&mut self) -> bool {
        let Some(proof) = self.proofs.next().await else { return false };
        self.note_proof(proof);
        true
    }

    fn note_proof(&mut self, (index, proof, late): ProofOfFault) {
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
            (report.bit, report.bit_evidence) = (true, self.fault(index).told_bit(late, None));
        }
        if let Err(error) = self.keep(&report, step, late.as_ref(), Some(&text)) {
            // The report still has it; a store that can't be written ends the run through the history.
            report.heal_evidence = format!("{} ({error})", report.heal_evidence);
        }
        self.reports.insert(index, report);
    }

    fn keep(&self, report: &FaultReport, step: &str, evidence: Option<&Evidence>, text: Option<&str>) -> Done<()> {
        let time = self.environment.primitives().now();
        let line = FaultLine { time, fault: &report.id, name: &report.name, step, evidence, text };
        self.environment.keep_fault_line(&line)
    }
}

/// How far a change of the ring is, into the evidence. Whether any node knows of it.
async fn note_phases(probe: &ClusterProbe<'_>, change: RingChange, evidence: &mut Evidence) -> bool {
    // Who was told to leave is no member any more, and may be alone in knowing it.
    let asked = probe.members().into_iter().chain(change.goes().filter(|_| change.comes().is_none()));
    change.note_phases(evidence, &probe.rings(asked).await)
}

/// The report of a fault that was not made yet.
fn report_of(id: &str, fault: &Fault) -> FaultReport {
    FaultReport {
        id: id.to_owned(),
        name: fault.title(),
        nodes: targets(fault),
        from: None,
        to: None,
        left_out: false,
        bit: false,
        bit_evidence: String::new(),
        healed: false,
        heal_evidence: String::new(),
    }
}
