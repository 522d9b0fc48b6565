//! Stops the schedule while a node that is about to lose its data has the only copy of a write.
//!
//! A plan that leaves a subject its `repair_interval` before such a fault assumes that a repair has succeeded.
//! One round of repairs can fail, however, and the fault would then destroy a write of a correct system.
//!
//! Only registers have a local read. An ordinary read could cause the repair that the run tests, so the other
//! workloads wait for all of `converge_within`.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use hearsay_checkers::gossip::Item;
use hearsay_core::NodeId;
use hearsay_faults::HarnessResult;
use hearsay_support::NS_PER_MS;

use super::Nemesis;
use super::waits::Wait;
use crate::execution::operator::{RepairError, restore_copies};
use crate::execution::{Deadline, Pauses, PolledKeys, before};
use crate::record::Reply;
use crate::schedule::Topic;

/// The number of keys in one poll of a node.
const KEYS_PER_POLL: usize = 32;
/// The pause before the remaining keys are read again.
const PAUSE: Duration = Duration::from_millis(500);
/// The time that a request gets in addition to the clients' timeout. A client program may have to start.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(5);

impl Nemesis<'_> {
    /// Runs the subject's repair command and waits for its pending work, before a fault that destroys data.
    pub(super) async fn restore_copies(&mut self, wait: Wait) -> HarnessResult<Result<(), RepairError>> {
        let abilities = self.plan.abilities();
        if !abilities.needs_operator && !abilities.reports_pending_work {
            return Ok(Ok(()));
        }
        self.heal_all(self.obstructing()).await?;
        Ok(self.wait_for(wait, restore_copies(self.context(), self.limit())).await.unwrap_or(Ok(())))
    }

    /// Waits before the fault at `index`, which the plan puts `gap_ms` after the previous step. At the limit, the
    /// repairs have missed `converge_within`, so the fault proceeds and any loss is a violation.
    pub(super) async fn await_second_copies(&mut self, index: usize, gap_ms: u64) {
        let interval_ms = self.plan.subject.as_ref().and_then(|subject| subject.repair_interval_ms());
        let assumes_repair = interval_ms.is_some_and(|ms| gap_ms >= ms) && self.ledger.injected.is_empty();
        if !assumes_repair || self.triggers.has(index) || !self.destroys_data(self.fault(index)) {
            return;
        }
        if Topic::from_plan(self.plan) != Some(Topic::Replicas) {
            let remaining_ms = self.plan.phases.converge_within_ms.saturating_sub(gap_ms);
            let limit = self.limit().min(remaining_ms * NS_PER_MS);
            self.wait_until(self.begin_wait(u64::MAX), limit, |_| false).await;
            return;
        }

        let mut keys = PolledKeys::of(self.plan);
        if let Some(pace) = self.environment.pace() {
            keys.add(&pace.state().added);
        }
        let nodes = Vec::from_iter(self.probe.members().into_iter().filter(|node| self.plan.serves_clients(*node)));
        let timeout = Duration::from_millis(self.plan.workload.client_timeout_ms()) + TIMEOUT_MARGIN;

        let environment = self.environment;
        let mut keys = keys.all(self.now());
        // Each key must have had no sole copy at some time. All nodes count, because a fault can move to the leader.
        let round = async |_| {
            for part in std::mem::take(&mut keys).chunks(KEYS_PER_POLL) {
                let names = Vec::from_iter(part.iter().map(|key| &**key));
                let inspect = |node: &NodeId| environment.inspect(*node, Topic::Replicas, &names, timeout);
                let replies = join_all(nodes.iter().map(inspect)).await;
                keys.extend(part.iter().filter(|key| may_have_sole_copy(&replies, key)).cloned());
            }
            keys.is_empty().then_some(())
        };
        let deadline = Deadline::after(environment, self.limit());
        let copied = before(deadline.until_used(deadline.limit), deadline.poll(Pauses::Every(PAUSE), round));
        self.wait_for(self.begin_wait(u64::MAX), copied).await;
    }
}

/// Returns whether a node is silent, or a replica has a state of `key` that all other replicas lack.
fn may_have_sole_copy(replies: &[Reply], key: &str) -> bool {
    let mut states: Vec<BTreeSet<&Item>> = Vec::new();
    for reply in replies {
        let Reply::Items(items) = reply else { return matches!(reply, Reply::Silent(_)) };
        let state = items.iter().filter(|item| item.key() == Some(key));
        if !state.clone().any(|item| matches!(item, Item::NotStored(_))) {
            states.push(state.collect());
        }
    }
    states.len() > 1 && states.iter().any(|state| states.iter().filter(|other| *other == state).count() == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_or_a_delete_on_one_replica_is_a_sole_copy() {
        let value = |number| Reply::Items(vec![Item::Value("k".into(), number), Item::Value("same".into(), 9)]);
        let deleted = || Reply::Items(Vec::new());
        let outsider = || Reply::Items(vec![Item::NotStored("k".into())]);

        assert!(may_have_sole_copy(&[value(1), value(2), value(1)], "k"));
        assert!(may_have_sole_copy(&[value(1), deleted(), value(1)], "k"));
        assert!(may_have_sole_copy(&[value(1), value(1), Reply::Silent(String::new())], "k"));
        assert!(!may_have_sole_copy(&[value(1), value(2), value(1)], "same"));
        assert!(!may_have_sole_copy(&[value(1), value(1), outsider()], "k"));
        assert!(!may_have_sole_copy(&[value(1), outsider(), outsider()], "k"));
    }
}
