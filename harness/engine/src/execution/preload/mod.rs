//! Fills a cluster before its workload, changes a few of those keys during the faults, and checks all of them.
//!
//! ```text
//! data.rs     the value that each key must have
//! writes.rs   writes and changes the keys
//! reads.rs    scans or reads the replicas until they are right, or the deadline passes
//! survey.rs   compares the copies of one round of reads with the data
//! ```
//!
//! A key changes at most once, and only after its first write has certainly ended. Its correct final state
//! therefore needs no history.

mod data;
mod reads;
mod survey;
#[cfg(test)]
mod tests;
mod writes;

use std::cell::{Cell, RefCell, RefMut};

use hearsay_core::NodeId;
use hearsay_plan::subject::WriteOrder;
use hearsay_plan::{Plan, Preload};

use super::{ClusterProbe, Context, Deadline, Environment, NodeClient, PreloadClient};
use crate::record::PreloadFacts;
use crate::schedule::{ClientSettings, Load};
use data::{Change, Data};
use survey::Survey;

pub(crate) use writes::FillError;

/// Returns the first value of a key, if it has the name of a preloaded key.
pub(crate) fn preloaded_value(plan: &Plan, key: &str) -> Option<u64> {
    Preload::index_of(key.as_bytes()).map(|index| Data::new(plan.seed, false).first_value(index))
}

/// The preload of a run in progress.
pub(crate) struct Preloader<'a> {
    plan: &'a Plan,
    settings: Preload,
    client_settings: ClientSettings,
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
    data: RefCell<Data>,
    /// The wrong results of ordinary reads that the subject's promises forbid, even if later reads are right.
    wrong_reads: RefCell<Survey>,
    /// Whether an earlier check has used up the deadline of the final check.
    is_overdue: Cell<bool>,
}

impl<'a> Preloader<'a> {
    /// Returns `None` if the plan has no preload.
    pub(crate) fn new(Context { plan, environment, probe }: Context<'a>) -> Option<Self> {
        let settings = plan.preload.filter(|preload| preload.keys > 0)?;
        let value_bytes = settings.value_bytes as usize;
        let client_settings = ClientSettings { value_bytes, ..Load::from_plan(plan).settings() };
        let allows_siblings = plan.subject.as_ref().is_some_and(|it| it.write_order() != WriteOrder::RealTime);
        let mut data = Data::new(plan.seed, allows_siblings);
        data.of_steps.extend(plan.preloaded_step_keys());
        let wrong_reads = RefCell::new(Survey::new(&data, false));

        Some(Preloader {
            plan,
            settings,
            client_settings,
            environment,
            probe,
            wrong_reads,
            data: data.into(),
            is_overdue: Cell::new(false),
        })
    }

    /// Returns the results so far.
    pub(crate) fn facts(&self) -> RefMut<'_, PreloadFacts> {
        RefMut::map(self.environment.facts(), |facts| facts.preload.get_or_insert_default())
    }

    /// Records that a node has lost the changes that were acknowledged from the time `since`. Unless a subject
    /// promises otherwise, that node may have had the only copy of any such change that has not settled.
    pub(crate) fn note_lost_disk(&self, since: u64) {
        if self.is_eventual() {
            self.data.borrow_mut().allow_loss_of_changes(since);
        }
    }

    /// Records that the cluster has been healthy from the time `since`. A change that it has had for all of
    /// `converge_within` must have reached every replica.
    pub(crate) fn note_calm(&self, since: u64) {
        let deadline = Deadline::of_convergence(self.environment, self.plan);
        let Data { changes, settled, .. } = &mut *self.data.borrow_mut();
        let is_due = |it: &Change| it.is_required && deadline.count_from(since.max(it.acknowledged)).has_passed();
        settled.extend(changes.iter().filter(|(_, it)| self.is_eventual() && is_due(it)).map(|(index, _)| *index));
    }

    /// Completes the results.
    pub(crate) fn finish(self) {
        let mut facts = self.facts();
        facts.optional_overwrites = facts.overwrites - self.data.borrow().count_required(false);
        facts.optional_deletes = facts.deletes - self.data.borrow().count_required(true);
    }

    fn is_eventual(&self) -> bool {
        !self.plan.abilities().lists_entries && !Preload::is_strict(&self.plan.expect)
    }

    /// Records the result of an ordinary read, if the subject promises that such reads are never stale.
    fn note_read(&self, index: u32, node: NodeId, values: &[u64]) {
        // The promises of a lock or a queue do not cover the registers next to it.
        let workload = &self.plan.workload;
        let is_covered = matches!(workload.name(), "register" | "cas") || Preload::follows(workload);
        if !self.plan.abilities().lists_entries && !self.is_eventual() && is_covered {
            self.wrong_reads.borrow_mut().examine_alone(&self.data.borrow(), index, node, values);
        }
    }

    pub(crate) fn client(&self) -> Box<dyn PreloadClient + 'a> {
        let primitives = self.environment.primitives();
        let own = NodeClient { primitives, settings: self.client_settings, context: Vec::new() };
        self.environment.preload_client().unwrap_or_else(|| Box::new(own))
    }

    /// Returns the number of requests in flight. Each request to a client program needs a process.
    fn concurrency(&self) -> usize {
        let default = match &self.plan.subject {
            None => self.plan.cluster.requests_max.min(512),
            Some(subject) if subject.client.built_in().is_some() => 32,
            Some(_) => 6,
        };
        self.settings.clients.unwrap_or(default) as usize
    }

    /// Returns the members that serve clients.
    fn servers(&self) -> Vec<NodeId> {
        self.probe.members().into_iter().filter(|node| self.plan.serves_clients(*node)).collect()
    }

    fn now(&self) -> u64 {
        self.environment.now()
    }
}
