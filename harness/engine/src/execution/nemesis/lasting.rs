//! Executes the fault that is never healed.
//!
//! For the rest of the run, the nodes that it makes unusable count as former members, and the fault no longer counts as
//! active. The clients, the probes, the polls and the final reads therefore use only the remaining nodes.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use hearsay_core::NodeId;
use hearsay_faults::{ActiveFaults, Endpoint, Fault, HarnessResult};
use hearsay_plan::lost_nodes;
use hearsay_support::NS_PER_MS;

use super::Nemesis;
use crate::facts::RecoveryFacts;
use crate::record::SECOND;
use crate::schedule::list;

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

    /// Decides which nodes remain after the injected fault at `index`, and gives up the others.
    pub(super) async fn abandon(&mut self, index: usize) -> HarnessResult<()> {
        let lost = self.choose_lost_nodes(index).await;
        let primitives = self.environment.primitives();
        let members = self.probe.members();
        let fault = self.fault(index).clone();
        let id = &self.plan.faults[index].id;
        let evidence = self.probe.injector.abandon(primitives, id).await?;
        self.probe.non_members.borrow_mut().lose(&lost, &fault, &members);
        // A node may stop itself when it has been cut off for long.
        lost.iter().try_for_each(|node| primitives.may_end(*node, true))?;
        let servers = self.probe.members().into_iter().filter(|node| self.plan.serves_clients(*node));
        if let Some(pace) = self.environment.pace() {
            pace.state().lose(&lost, servers.collect());
        }
        if let Some(preloader) = self.preloader {
            preloader.note_lost_disk(0);
        }

        let injected = self.ledger.injected.remove(&index).expect("the fault is active");
        self.resume_calm();
        self.update_failover();
        self.environment.fault_ends(id);
        let mut report = self.ledger.reports.remove(&index).expect("an injected fault has a report");
        report.bit = evidence.as_ref().unwrap_or(&injected).bit == Some(true);
        report.bit_evidence = fault.effect_summary(&injected, evidence.as_ref());
        // The probes after the last fault verify the remaining nodes.
        report.healed = true;
        report.heal_evidence = format!("never; the run continues without {}", list(lost.iter()));
        self.log(&report, "last", evidence.as_ref(), Some(&report.heal_evidence))?;

        let since = self.recovery_waits.replicated_until.or(report.from).unwrap_or(0);
        let mut facts = self.environment.facts();
        let facts = facts.recovery.get_or_insert_default();
        facts.unreplicated = since.saturating_sub(SECOND)..self.now();
        facts.lost = lost;
        note_stale_replicas(facts, &fault, &members);
        self.ledger.reports.insert(index, report);
        Ok(())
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

/// Records the ways in which a client can still read from a lost node that is cut off from another member.
fn note_stale_replicas(facts: &mut RecoveryFacts, fault: &Fault, members: &[NodeId]) {
    let ActiveFaults { down, blocked, .. } = ActiveFaults::combined([fault]);
    let connects = |node: &NodeId, other: Endpoint| {
        !blocked.contains(&(Endpoint::Node(*node), other)) && !blocked.contains(&(other, Endpoint::Node(*node)))
    };
    let is_cut_off = |node: &&NodeId| members.iter().any(|member| !connects(node, Endpoint::Node(*member)));
    let stale = Vec::from_iter(facts.lost.difference(&down).filter(is_cut_off).copied());

    let remaining = members.iter().copied().filter(|node| !facts.lost.contains(node));
    let is_neighbor = |node: &NodeId| stale.iter().any(|replica| connects(node, Endpoint::Node(*replica)));
    facts.neighbors_of_lost = remaining.filter(is_neighbor).collect();
    facts.lost_servers = stale.into_iter().filter(|node| connects(node, Endpoint::Clients)).collect();
}
