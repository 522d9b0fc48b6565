//! Stops the schedule before a fault until the differences between the nodes are gone or have outlasted their limit.
//!
//! Any fault can erase a difference, because many systems repair everything when a node starts or reconnects.
//!
//! | The fault | Waits for |
//! |---|---|
//! | stops no node | the differences that a second poll has confirmed |
//! | stops a node | also those that the previous fault has left, or that are older than a second |
//! | stops all nodes, or is never healed | all differences, after new writes and polls |
//!
//! While other faults are active, only the differences that they do not explain count. If these last, the other
//! faults are healed, because `recovery` judges only the time without faults. It also examines the faults that have
//! not waited.

use std::collections::BTreeSet;

use hearsay_checkers::gossip::Difference;
use hearsay_faults::{ActiveFaults, HarnessResult};
use hearsay_plan::Subject;
use hearsay_support::NS_PER_MS;

use crate::execution::recovery::POLL_WAIT_MAX;
use crate::execution::{AgreementWait, Nemesis, Observer};
use crate::record::SECOND;
use crate::schedule::may_stop_nodes;
use crate::schedule::polls::DIFFERENCE_AGE_MIN;

/// The time for which a healed cluster takes writes before a fault that would erase every difference.
const WRITING_MIN: u64 = 2 * SECOND;
/// The time for which a view that was wrong without a fault is watched before a fault that would hide its damage.
const RELAPSE_WAIT_MAX: u64 = 10 * SECOND;
/// The time for which a fault stays active while the nodes that it spares still differ, unless repairs are rarer.
const OVERLAP_WAIT: u64 = 5 * SECOND;

impl<'a> Nemesis<'a> {
    /// Waits before the fault at `index`, which the plan puts `gap_ms` after the previous step.
    pub(super) async fn await_agreement_before(&mut self, index: usize, gap_ms: u64) -> HarnessResult<()> {
        let may_wait = !self.plan.abilities().reports_status && !self.triggers.is_armed() && self.limit() > 0;
        if !may_wait {
            return Ok(());
        }
        let Some(observer) = self.comparing_observer() else { return Ok(()) };
        let is_overlapped = !self.obstructing().is_empty();
        if is_overlapped && !may_stop_nodes(self.plan, self.fault(index)) {
            return Ok(());
        }

        // The faults that overlap this one cannot wait for the differences that it prevents from ending.
        let faults = Vec::from_iter(self.overlapping(index).chain([self.fault(index)]));
        let stops_all = ActiveFaults::combined(faults.iter().copied()).down.len() >= self.probe.members().len();
        let stops_nodes = faults.into_iter().any(|fault| may_stop_nodes(self.plan, fault));
        let is_first = self.ledger.reports.is_empty();
        let healed = self.recovery_waits.healed;
        let mut old = healed;
        if stops_nodes && !is_overlapped && !is_first {
            if stops_all {
                self.await_fresh_polls(observer).await;
                old = self.now();
            } else if !observer.has_polled_since(healed) {
                self.wait_until(self.begin_wait(0), POLL_WAIT_MAX, |_| observer.has_polled_since(healed)).await;
                old = self.now();
            }
        }
        let awaited = self.select_differences(observer, stops_nodes, old);
        self.await_differences(observer, awaited.clone(), gap_ms).await?;

        // The clients change a busy key even on a node that is cut off. Meanwhile, other keys can show the damage.
        if !awaited.is_empty() && !self.recovery_waits.has_lasting_difference {
            let are_equal = |_: &Self| observer.differences_since(u64::MAX).is_disjoint(&awaited);
            self.wait_until(self.begin_wait(0), WRITING_MIN, are_equal).await;
            let awaited = self.select_differences(observer, stops_nodes, old);
            self.await_differences(observer, awaited, gap_ms).await?;
        }
        if is_first {
            self.recovery_waits.warmup_extension = self.waits.extension;
        }
        self.note_awaited(index);
        Ok(())
    }

    /// Returns the differences for which a fault waits. If it stops nodes, these include the unconfirmed differences
    /// from before the time `old`, and those that slow polls have not confirmed within a second.
    fn select_differences(&self, observer: &Observer<'_>, stops_nodes: bool, old: u64) -> BTreeSet<Difference> {
        if !stops_nodes {
            return observer.seen_differences(None);
        }
        let old = old.max(self.now().saturating_sub(DIFFERENCE_AGE_MIN));
        let mut differences = observer.seen_differences(Some(old));
        if self.ledger.injected.is_empty() {
            // A node that has not answered since its restart may still differ.
            differences.extend(observer.differences_since(old));
        }
        differences
    }

    /// Waits for some differences, and heals the active faults if these seem to prevent an agreement.
    async fn await_differences(
        &mut self,
        observer: &Observer<'a>,
        mut awaited: BTreeSet<Difference>,
        gap_ms: u64,
    ) -> HarnessResult<()> {
        if !self.ledger.injected.is_empty() {
            if self.await_under_faults(observer, &awaited).await {
                return Ok(());
            }
            self.heal_all(Vec::from_iter(self.ledger.injected.keys().copied())).await?;
            self.await_service(gap_ms).await;
            awaited = observer.differences_since(self.now());
        }
        self.await_agreement(observer, awaited).await;
        Ok(())
    }

    /// Waits until every node has been polled again, and the differences are gone. Returns the time before which all
    /// writes have spread.
    pub(super) async fn await_fresh_agreement(&mut self) -> u64 {
        let Some(observer) = self.comparing_observer() else { return self.now() };
        let written = self.await_fresh_polls(observer).await;
        self.await_agreement(observer, observer.differences_since(self.now())).await;
        if let Some(index) = self.plan.lasting_index() {
            self.note_awaited(index);
        }
        written.unwrap_or(self.now())
    }

    /// Returns the observer if its differences can still decide a verdict.
    fn comparing_observer(&self) -> Option<&'a Observer<'a>> {
        self.observer.filter(|observer| observer.compares_nodes() && !self.recovery_waits.has_lasting_difference)
    }

    fn note_awaited(&self, index: usize) {
        self.environment.facts().recovery.get_or_insert_default().awaited.insert(self.plan.faults[index].id.clone());
    }

    /// Lets the recovered cluster take some writes, and polls every node. Returns the time after which the polls began,
    /// unless the workload cannot continue.
    async fn await_fresh_polls(&mut self, observer: &Observer<'_>) -> Option<u64> {
        // An earlier fault may have interrupted a view that keeps becoming wrong.
        if observer.had_relapse.get() {
            self.wait_until(self.begin_wait(0), RELAPSE_WAIT_MAX, |_| observer.has_relapse()).await;
        }
        if !self.has_continuation() {
            return None;
        }
        let wait = self.begin_wait(0);
        let written = self.now().max(self.recovery_waits.healed + WRITING_MIN);
        self.wait_until(wait, WRITING_MIN + POLL_WAIT_MAX, |_| observer.has_polled_since(written)).await;
        Some(written)
    }

    /// Waits for the end of some differences while faults are active, and returns whether they have ended.
    async fn await_under_faults(&mut self, observer: &Observer<'_>, awaited: &BTreeSet<Difference>) -> bool {
        let repair_interval = self.plan.subject.as_ref().and_then(Subject::repair_interval_ms).unwrap_or(0) * NS_PER_MS;
        // A background fault usually only slows the repair.
        let limit = if self.obstructing().is_empty() { self.limit() } else { OVERLAP_WAIT.max(2 * repair_interval) };
        let began = self.now();
        let is_awaited = |difference: &Difference, since: u64| since <= began && awaited.contains(difference);
        let have_ended = |_: &Self| observer.prefer_differences(is_awaited).is_empty();
        self.wait_until(self.begin_wait(0), limit.min(self.limit()), have_ended).await
    }

    /// Waits without a fault until some differences have changed or ended, or one of them has outlasted its limit.
    async fn await_agreement(&mut self, observer: &Observer<'a>, mut awaited: BTreeSet<Difference>) {
        let began = self.now();
        let wait = self.begin_wait(0);
        let has_time = loop {
            let agreement = AgreementWait::begin(self.context(), observer, self.limit(), self.recovery_waits.healed);
            let has_ended = |_: &Self| !agreement.continues(began, |difference| awaited.contains(difference));
            let has_time = self.wait_until(wait, u64::MAX, has_ended).await;

            // Slow polls need long for many keys, so the wait continues while they make progress.
            let left = &awaited & &observer.differences_since(began);
            let has_progress = left.len() < awaited.len();
            awaited = left;
            if awaited.is_empty() || !has_progress || !agreement.has_timed_out() {
                break has_time;
            }
        };
        if has_time && !awaited.is_empty() {
            self.recovery_waits.has_lasting_difference = true;
            self.environment.facts().recovery.get_or_insert_default().gave_up_at = Some(self.now());
        }
    }
}
