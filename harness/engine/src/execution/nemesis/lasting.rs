//! Executes the fault that is never healed.
//!
//! For the rest of the run, the nodes that it makes unusable count as former members, and the fault no longer counts as
//! active. The clients, the probes, the polls and the final reads therefore use only the remaining nodes, and the
//! [half-connected](crate::execution::half_connected) nodes that still serve.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::HarnessResult;
use hearsay_plan::lost_nodes;
use hearsay_support::NS_PER_MS;

use super::Nemesis;
use crate::execution::half_connected::answering;
use crate::execution::probe::half_connected::HalfConnected;
use crate::record::SECOND;
use crate::schedule::{Loss, Topic, list};

/// The time for which a partition drops packets before its evidence is taken.
const EVIDENCE_TIME: u64 = SECOND;
/// The time for an election, in addition to the clients' timeout.
const ELECTION_TIME: u64 = 3 * SECOND;

impl Nemesis<'_> {
    pub(super) fn is_lasting(&self, index: usize) -> bool {
        self.plan.lasting_index() == Some(index)
    }

    /// Ends the other faults, and gives the earlier writes time to reach all replicas.
    pub(super) async fn prepare_lasting_fault(&mut self) -> HarnessResult<()> {
        self.repeat_idle_faults().await?;
        self.heal_all(Vec::from_iter(self.ledger.injected.keys().copied())).await?;
        self.wait_until(self.begin_wait(0), u64::MAX, |nemesis| nemesis.verifications.is_empty()).await;
        self.await_complete_recovery().await;
        Ok(())
    }

    /// Lets the cluster complete the recovery from the earlier steps, for which it may need the node that it will lose.
    pub(super) async fn prepare_lasting_step(&mut self, index: usize, limit: u64) {
        // A trigger aims at a moment of its own.
        if self.triggers.has(index) {
            return;
        }
        self.wait_until(self.begin_wait(0), u64::MAX, |nemesis| nemesis.verifications.is_empty()).await;
        if self.plan.abilities().reports_status && !self.ledger.reports.is_empty() {
            // The probes after the last step report a cluster that never recovers.
            let probe = self.probe;
            self.wait_for(self.begin_wait(0), probe.wait_until_healthy(Duration::from_nanos(limit))).await;
        }
    }

    /// Decides which nodes remain after the injected fault at `index`, and gives up the others.
    pub(super) async fn abandon(&mut self, index: usize) -> HarnessResult<()> {
        let affected = self.choose_lost_nodes(index).await;
        let primitives = self.environment.primitives();
        // A node may stop itself when it has been cut off for long.
        affected.iter().try_for_each(|node| primitives.may_end(*node, true))?;

        let fault = self.fault(index).clone();
        let mut report = self.ledger.reports.get(&index).expect("an injected fault has a report").clone();
        let since = self.recovery_waits.replicated_until.or(report.from).unwrap_or(0).saturating_sub(SECOND);
        let copies =
            if self.plan.has_local_reads() { self.observer.and_then(|observer| observer.copies()) } else { None };
        let mut nodes = HalfConnected::new(Loss::new(&fault, &self.probe.members(), affected), copies, since);
        self.find_serving_nodes(&mut nodes).await;

        let id = &self.plan.faults[index].id;
        let evidence = self.probe.injector.abandon(primitives, id).await?;
        let lost = nodes.publish(self.context());
        let retained = &nodes.loss.affected - &lost;
        self.probe.half_connected.replace(nodes);
        if let Some(preloader) = self.preloader {
            preloader.note_lost_disk(0);
        }

        let injected = self.ledger.injected.remove(&index).expect("the fault is active");
        self.resume_calm();
        self.update_failover();
        self.environment.fault_ends(id);
        report.bit = evidence.as_ref().unwrap_or(&injected).bit == Some(true);
        report.bit_evidence = fault.effect_summary(&injected, evidence.as_ref());
        // The probes after the last fault verify the remaining nodes.
        report.healed = true;
        report.heal_evidence = "never".to_owned();
        if !lost.is_empty() {
            report.heal_evidence += &format!("; the run continues without {}", list(lost.iter()));
        }
        if !retained.is_empty() {
            report.heal_evidence += &format!("; the run still judges {}", list(retained.iter()));
        }
        self.log(&report, "last", evidence.as_ref(), Some(&report.heal_evidence))?;
        self.ledger.reports.insert(index, report);
        Ok(())
    }

    /// Finds the half-connected nodes of a subject that still serve.
    async fn find_serving_nodes(&mut self, nodes: &mut HalfConnected) {
        // Hearsay's own nodes are killed instead, a view may drop the other end of a broken link, and the user's
        // programs choose their nodes themselves.
        let has_views = Topic::from_plan(self.plan) == Some(Topic::Views);
        if self.plan.abilities().reports_status || has_views || self.plan.workload.command().is_some() {
            return;
        }
        let context = self.context();
        nodes.candidates = nodes.retained(context, &nodes.loss.affected);
        if nodes.candidates.is_empty() {
            return;
        }
        let probes = answering(context, &nodes.candidates);
        nodes.serving = self.wait_for(self.begin_wait(0), probes).await.unwrap_or_default();

        let Some(pace) = self.environment.pace() else { return };
        let service = &pace.state().service;
        let kinds = nodes.loss.remaining.iter().map(|node| service.kinds_served_by(*node)).max().unwrap_or(0);
        for node in nodes.serving.clone() {
            if service.refuses_all(node) && kinds > 0 {
                // The probes are easier than the requests of the workload, so they do not show the service.
                nodes.candidates.remove(&node);
                nodes.serving.remove(&node);
            } else if service.kinds_served_by(node) >= kinds {
                nodes.used.insert(node);
            }
        }
    }

    /// A broken link has two ends, and the system decides which of them keeps working.
    async fn choose_lost_nodes(&mut self, index: usize) -> BTreeSet<NodeId> {
        let fault = self.fault(index).clone();
        let members = self.probe.members();
        let has_choice = lost_nodes(&fault, &members, |node| node) != lost_nodes(&fault, &members, Reverse);
        let pace = self.environment.pace();
        let time = match fault.pairs() {
            _ if has_choice => ELECTION_TIME + self.plan.workload.client_timeout_ms() * NS_PER_MS,
            Some(_) => EVIDENCE_TIME,
            None => 0,
        };
        if let Some(pace) = pace {
            pace.state().service.restart(Some(self.now()));
        }
        self.wait_for(self.begin_wait(0), self.environment.sleep_until(self.now() + time)).await;

        let leader = if has_choice { self.environment.primitives().leader().await } else { None };
        let rank = |node| {
            let served = pace.map(|pace| pace.state().service.kinds_served_by(node));
            (self.plan.serves_clients(node), leader == Some(node), served, Reverse(node))
        };
        lost_nodes(&fault, &members, rank)
    }
}
