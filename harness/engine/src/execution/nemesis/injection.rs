//! Injects and heals single faults, and verifies the recovery from each.

use futures::StreamExt;

use hearsay_core::NodeId;
use hearsay_faults::{ActiveFaults, Evidence, Fault, HarnessResult, Requirements, Step};
use hearsay_plan::subject::Purpose;

use super::ring_changes::note_phases;
use super::{LIMIT_HELP, Nemesis, PlannedStep, Verification};
use crate::execution::pending_work::look_for_hints;
use crate::execution::{alongside, unless_ended};
use crate::schedule::{FaultStep, NodeRoles, left_before, list};

impl Nemesis<'_> {
    pub(super) async fn take_step(&mut self, step: FaultStep, index: usize) -> HarnessResult<()> {
        self.take_next(step, index, &[]).await
    }

    /// Injects or heals a fault while continuing to poll earlier verifications. A verification that
    /// is not polled could hold a connection that the step needs, which would deadlock the run.
    /// `rest` is the rest of the schedule, including this step.
    pub(super) async fn take_next(&mut self, step: FaultStep, index: usize, rest: &[PlannedStep]) -> HarnessResult<()> {
        let mut earlier = std::mem::take(&mut self.verifications);
        let mut ended = Vec::new();
        let stepping = async {
            let disrupts = step == FaultStep::Inject && self.fault(index).disrupts_connections();
            let _suspended = if disrupts { Some(self.probe.suspend_requests().await) } else { None };
            self.arm_next(rest).await?;
            match step {
                FaultStep::Inject => self.inject(index).await,
                FaultStep::Heal => self.heal(index).await,
            }
        };
        let done = alongside(earlier.by_ref().map(|it| ended.push(it)).count(), stepping).await;
        let begun = std::mem::replace(&mut self.verifications, earlier);
        self.verifications.extend(begun);
        for proof in ended {
            self.record_verification(proof);
        }
        done
    }

    /// Heals faults in turn. Healing an inactive fault does nothing.
    pub(super) async fn heal_all(&mut self, indexes: impl IntoIterator<Item = usize>) -> HarnessResult<()> {
        for index in indexes {
            self.take_step(FaultStep::Heal, index).await?;
        }
        Ok(())
    }

    pub(super) async fn inject(&mut self, index: usize) -> HarnessResult<()> {
        let planned = &self.plan.faults[index];
        let is_triggered = self.triggers.has(index);
        if !is_triggered {
            self.aim_at_leader(index).await;
        } else if !self.await_trigger(index).await? {
            return Ok(());
        }

        let id = &planned.id;
        let fault = &self.fault(index).clone();
        let mut report = self.new_report(index);

        let only_target = self.probe.non_members.borrow().only_target_of(fault);
        if let Some(node) = only_target.filter(|node| !self.environment.runs(*node)) {
            return self.skip(index, format!("skipped: {}", left_before(node)), None);
        }

        if self.is_lasting(index)
            && let Err(error) = self.plan.can_outlive(fault)
        {
            return self.skip(index, format!("skipped: {error}"), None);
        }

        // A node whose disk is held may not respond.
        if fault.restarts() && !is_triggered {
            let statuses = self.probe.brief_statuses(ActiveFaults::combined([fault]).absent).await;
            let known = statuses.into_iter().filter_map(|(node, status)| Some((node, status.ok()?.incarnation)));
            self.ledger.incarnations_before.insert(index, known.collect());
        }

        let is_calm = self.ledger.injected.is_empty() && self.verifications.is_empty() && self.limit() > 0;
        if is_calm && let Some(preloader) = self.preloader {
            preloader.note_calm(self.waits.verified);
        }
        let interrupted = if self.has_running_transfer(is_triggered).await { self.preloader } else { None };
        let nodes = NodeRoles::of(self.plan).label(&report.nodes);
        self.environment.fault_begins(id, &format!("{} {nodes}", report.name));
        let began = self.environment.now();
        self.end_calm();
        let evidence = self.inject_with_interruption(index).await?;
        if let Some(reason) = &evidence.left_out {
            self.resume_calm();
            self.environment.fault_ends(id);
            return self.skip(index, format!("skipped, so the evidence is weaker: {reason}"), Some(&evidence));
        }
        if let Some(node) = only_target
            && evidence.bit == Some(false)
        {
            self.probe.injector.forget(id);
            self.resume_calm();
            self.environment.fault_ends(id);
            return self.skip(index, format!("skipped: {}", left_before(node)), None);
        }

        if evidence.bit == Some(false) && self.plan.purpose_of(fault) != Purpose::Fault && !self.plan.is_scenario() {
            self.gaps.failed_maintenance.insert(index);
        }
        if evidence.bit == Some(false) {
            self.note_failure(index);
        }
        self.probe.record_injection(fault, &evidence);
        if let Some(preloader) = interrupted {
            preloader.facts().faults_during_transfers.push(id.clone());
        }
        self.note_transfers(index, false);
        self.update_failover();
        self.backups.note_injection(fault);
        self.environment.facts().targets.insert(id.clone(), fault.aimed_nodes());

        report.from = Some(if fault.acts_during_injection() { began } else { self.environment.now() });
        report.bit_evidence = fault.effect_summary(&evidence, None);
        report.bit = evidence.bit.unwrap_or(false);
        self.log(&report, "inject", Some(&evidence), None)?;
        self.ledger.injected.insert(index, evidence);
        self.resume_calm();
        self.ledger.reports.insert(index, report);
        Ok(())
    }

    pub(super) fn update_failover(&self) {
        if let Some(failover) = self.environment.failover() {
            failover.update(self.now(), &self.probe.active());
        }
    }

    /// Tells the clients about the nodes that the heal of a fault has brought back.
    fn note_returns(&self, fault: &Fault) {
        let Some(pace) = self.environment.pace() else { return };
        let effects = ActiveFaults::combined([fault]);
        for node in effects.absent {
            if self.plan.serves_clients(node) && self.environment.runs(node) {
                pace.state().revisits.note_return(node, self.now());
            }
        }
    }

    /// Moves a single-node fault to the leader if the plan asks for that, and returns the leader.
    pub(super) async fn aim_at_leader(&mut self, index: usize) -> Option<NodeId> {
        let planned = &self.plan.faults[index];
        let node = self.fault(index).only_node()?;
        if !self.follows_leader(index) {
            return None;
        }
        let leader = self.environment.primitives().leader().await;
        self.gaps.has_found_leader |= leader.is_some();
        self.triggers.leader = leader;

        // Another fault may already have taken the leader out of service, or be about to.
        let is_free = |leader| !self.probe.active().absent.contains(&leader) && !self.is_next_target(index, leader);
        let leader = leader.filter(|leader| *leader == node || is_free(*leader));
        self.gaps.leader_misses.extend(leader.is_none().then_some(planned.id.as_str()));
        leader.inspect(|leader| self.exchange(index, node, *leader))
    }

    /// Returns whether a later fault will stop `node` while the fault at `index` is active. With triggers or waits, the
    /// overlapping faults move together instead.
    fn is_next_target(&self, index: usize, node: NodeId) -> bool {
        if self.triggers.exist || self.plan.is_scenario() || self.fault(index).processes().is_empty() {
            return false;
        }
        let until_ms = self.plan.faults[index].until_ms();
        let mut later = (index + 1..self.plan.faults.len()).take_while(|it| self.plan.faults[*it].at_ms < until_ms);
        later.any(|other| self.fault(other).processes().contains(&node))
    }

    pub(super) async fn heal(&mut self, index: usize) -> HarnessResult<()> {
        if self.is_lasting(index) && self.ledger.injected.contains_key(&index) {
            return self.abandon(index).await;
        }
        if self.ledger.injected.contains_key(&index) {
            self.restart_interrupted_joiner(index).await?;
        }
        let Some(injected) = self.ledger.injected.remove(&index) else { return Ok(()) };
        let id = &self.plan.faults[index].id;
        let fault = &self.fault(index).clone();
        look_for_hints(self.context()).await;
        let mut evidence = self.probe.injector.heal(self.environment.primitives(), id).await?;
        self.resume_calm();
        self.note_transfers(index, true);
        let took_effect = evidence.bit;
        if fault.changes_ring() && !self.environment.primitives().nodes_tell() {
            evidence.sentences.insert(0, injected.sentences.join(" "));
        } else if let Some(change) = fault.ring_change() {
            let known = self.note_phases_promptly(change, &mut evidence).await;
            evidence.bit = evidence.bit.map(|bit| bit && known);
        }

        // Other faults can delay a ring change past its planned end, before any node knows of it.
        let unobserved_change =
            if took_effect == Some(true) && evidence.bit == Some(false) { fault.ring_change() } else { None };
        self.environment.fault_ends(id);

        let mut report = self.ledger.reports.remove(&index).expect("an injected fault has a report");
        report.to = Some(self.environment.now());
        report.bit = evidence.bit.unwrap_or(false);
        report.bit_evidence = fault.effect_summary(&injected, Some(&evidence));
        report.heal_evidence = fault.heal_summary(&evidence);
        let active = self.probe.active();
        let held = Vec::from_iter(fault.processes().into_iter().filter(|node| active.absent.contains(node)));
        if self.plan.is_scenario() && evidence.healed == Some(true) && !held.is_empty() {
            report.heal_evidence = format!("ended, but a later fault affects {}", list(held.iter()));
        }

        self.update_failover();
        self.note_returns(fault);
        self.note_idle(index, &injected, &evidence, &mut report);
        self.log(&report, "heal", Some(&evidence), None)?;

        if evidence.healed == Some(true) {
            let restarted_from = self.ledger.incarnations_before.remove(&index).unwrap_or_default();
            let mut required = Requirements { restarted_from, ..Requirements::default() };
            fault.require(&mut required);
            self.expect_return(index, &required);
            let probe = self.probe;
            let within = self.waits.limit;
            self.verifications.push(Box::pin(async move {
                let proof = probe.poll_until_met(&required, within, false).await;
                let mut late = Evidence::new(id, Step::Heal);
                if let Some(change) = unobserved_change {
                    late.bit = Some(note_phases(probe, change, &mut late).await);
                }
                Verification { index, proof, late: Some(late).filter(|late| late.bit == Some(true)) }
            }));
        } else {
            self.note_failure(index);
        }

        self.ledger.reports.insert(index, report);
        Ok(())
    }

    /// Waits until `due`, and records the verifications that complete meanwhile. Returns `false` if the run ends first.
    pub(super) async fn pass_time_until(&mut self, due: u64) -> bool {
        let environment = self.environment;
        let wait = alongside(self.record_all_verifications(), environment.sleep_until(due));
        unless_ended(environment, wait).await.is_some()
    }

    /// Waits for the verifications in progress, and records each.
    pub(super) async fn record_all_verifications(&mut self) {
        while let Some(verification) = self.verifications.next().await {
            self.record_verification(verification);
        }
    }

    fn record_verification(&mut self, Verification { index, proof, late }: Verification) {
        let mut report = self.ledger.reports.remove(&index).expect("a verified fault was injected");
        self.waits.record_verification(index, proof.is_ok(), self.now());
        let (step, text) = match proof {
            Ok(took) => {
                report.healed = true;
                // The probes of a subject do not show that it has recovered.
                let state = if self.plan.abilities().reports_status { "recovered" } else { "the nodes answered" };
                ("proven", format!("{state} {:.1} s later", took.as_secs_f64()))
            }
            Err(missing) => {
                self.note_failure(index);
                ("not-proven", format!("recovery not verified {missing}; {LIMIT_HELP}"))
            }
        };
        report.heal_evidence = format!("{}; {text}", report.heal_evidence);
        if let Some(late) = &late {
            report.bit = true;
            report.bit_evidence = self.fault(index).effect_summary(late, None);
        }
        if let Err(error) = self.log(&report, step, late.as_ref(), Some(&text)) {
            // The report keeps the result. An unwritable store ends the run when the history fails.
            report.heal_evidence = format!("{} ({error})", report.heal_evidence);
        }
        self.ledger.reports.insert(index, report);
    }
}
