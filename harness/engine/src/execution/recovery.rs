//! Decides how long the workload continues because a cluster has not recovered yet.

use hearsay_checkers::gossip::Difference;
use hearsay_support::NS_PER_MS;

use super::observer::Sighting;
use super::{Context, Deadline, Observer};
use crate::record::{CONFIRMATION, SECOND};
use crate::schedule::polls::agreement_limit;

/// The longest wait for a round of polls.
pub(super) const POLL_WAIT_MAX: u64 = 10 * SECOND;

/// A wait for the end of all outages. It gives each outage the limit of a recovery, and the time to confirm it.
pub(super) struct ServiceWait<'a> {
    context: Context<'a>,
    of_outage: Deadline<'a>,
    /// Outages of different operations could otherwise follow each other forever.
    overall: Deadline<'a>,
}

impl<'a> ServiceWait<'a> {
    pub(super) fn begin(context: Context<'a>, limit: u64) -> ServiceWait<'a> {
        // A request that starts after the limit may need its entire timeout to fail.
        let timeout = context.plan.workload.client_timeout_ms() * NS_PER_MS;
        let length = limit + CONFIRMATION + timeout;
        let of_outage = Deadline::after(context.environment, length);
        ServiceWait { context, of_outage, overall: Deadline::after(context.environment, 2 * length) }
    }

    /// Returns whether the wait continues. Once an outage has outlasted its limit, no wait of the run does.
    pub(super) fn continues(&self) -> bool {
        let Some(pace) = self.context.environment.pace() else { return false };
        let mut state = pace.state();
        let since = state.service.oldest_outage();
        let Some(since) = since else {
            return false;
        };
        if state.has_lasting_outage || state.held_since.is_some() {
            return false;
        }
        state.has_lasting_outage = self.of_outage.count_from(since).has_passed();
        !state.has_lasting_outage && !self.overall.has_passed()
    }
}

/// A wait for the end of the differences between the nodes.
pub(super) struct AgreementWait<'o, 'a> {
    observer: &'o Observer<'a>,
    healed: u64,
    of_difference: Deadline<'o>,
    /// The campaign's own limit, which counts only while all nodes answer.
    of_convergence: Option<Deadline<'o>>,
    /// A slow poll needs time to confirm a difference after its limit, and a silent node never does.
    overall: Deadline<'o>,
}

impl<'o, 'a> AgreementWait<'o, 'a> {
    /// Begins a wait in a calm period that began at `healed`.
    pub(super) fn begin(context: Context<'o>, observer: &'o Observer<'a>, limit: u64, healed: u64) -> Self {
        let after = |limit| Deadline::after(context.environment, limit);
        let of_convergence = agreement_limit(context.plan).map(after);
        AgreementWait { observer, healed, of_difference: after(limit), of_convergence, overall: after(2 * limit) }
    }

    /// Returns whether the wait for the selected differences continues. It ignores those that changed after `time`.
    /// It always continues for a view that keeps becoming wrong.
    pub(super) fn continues(&self, time: u64, selects: impl Fn(&Difference) -> bool) -> bool {
        let has_relapse = self.observer.has_relapse();
        let sightings =
            self.observer.prefer_differences(|difference, since| has_relapse || (since <= time && selects(difference)));
        let is_overdue = sightings.iter().any(|sighting| self.is_overdue(sighting));
        (has_relapse || !sightings.is_empty()) && !is_overdue && !self.has_timed_out()
    }

    fn is_overdue(&self, Sighting { time, awaits_failover }: &Sighting) -> bool {
        let start = time.start.max(self.healed);
        let is_late = |deadline: &Deadline<'_>| {
            !awaits_failover && deadline.count_from(start.max(self.observer.latest_return())).end() < time.end
        };
        self.of_difference.count_from(start).end() < time.end || self.of_convergence.as_ref().is_some_and(is_late)
    }

    /// Returns whether the wait has lasted so long that the polls should have decided it.
    pub(super) fn has_timed_out(&self) -> bool {
        self.overall.has_passed()
    }
}

impl Drop for AgreementWait<'_, '_> {
    fn drop(&mut self) {
        self.observer.prefer_differences(|_, _| false);
    }
}
