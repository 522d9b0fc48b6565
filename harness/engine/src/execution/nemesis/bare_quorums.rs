//! Paces the rounds in which the cluster has only a bare quorum.
//!
//! The replicas of a round differ on purpose, so its faults do not wait for an agreement or a repair. A round waits only
//! until its quorum serves. The later rounds are omitted if these waits take longer than all rounds together. They are also
//! omitted if a quorum does not serve, because another restart could cure a node that hangs.

use hearsay_plan::BARE_QUORUM_SERVICE_MS;
use hearsay_support::NS_PER_MS;

use super::triggers::PROGRESS_WRITES;
use super::{Nemesis, PlannedStep};
use crate::record::{RunOutcome, SECOND};
use crate::schedule::FaultStep;

/// The longest wait for a quorum whose nodes have started. An election can take several of its timeouts.
const ELECTION_MAX: u64 = 8 * SECOND;

#[derive(Default)]
pub(super) struct BareQuorums {
    /// The delay of the schedule before the first round, in nanoseconds.
    first_delay: Option<u64>,
    /// The number of rounds that have begun.
    rounds: u32,
    /// Whether the remaining rounds are omitted.
    is_over: bool,
    /// Whether the clients have had the time to read after the last round that was not omitted.
    has_read: bool,
}

impl Nemesis<'_> {
    /// Returns whether the fault at `index` belongs to a round.
    pub(super) fn is_in_round(&self, index: usize) -> bool {
        self.plan.bare_quorums.contains(&self.plan.faults[index].id)
    }

    /// Returns whether the first of the `upcoming` steps is omitted, because the rounds have ended early. The plan puts it
    /// `gap_ms` after the previous step.
    pub(super) fn omits_step(&mut self, upcoming: &[PlannedStep], gap_ms: u64) -> bool {
        let mut steps = upcoming.iter().take_while(|it| self.is_in_round(it.index));
        if steps.all(|it| it.step == FaultStep::Heal) {
            return false;
        }
        let delay = self.delay();
        let first_delay = *self.bare_quorums.first_delay.get_or_insert(delay);
        if gap_ms >= BARE_QUORUM_SERVICE_MS && !self.bare_quorums.is_over {
            let in_rounds = self.plan.faults.iter().filter(|planned| self.plan.bare_quorums.contains(&planned.id));
            let until_ms = in_rounds.map(|planned| planned.until_ms()).max().unwrap_or(0);
            let planned = until_ms.saturating_sub(self.plan.phases.faults_from_ms()) * NS_PER_MS;
            self.bare_quorums.is_over = self.bare_quorums.rounds > 0 && delay - first_delay > planned;
            self.bare_quorums.rounds += u32::from(!self.bare_quorums.is_over);
        }
        self.bare_quorums.is_over && upcoming[0].step == FaultStep::Inject
    }

    /// Skips the `gap_ms` before a step of the fault at `index` if its round is omitted. The run never becomes shorter
    /// than it would be if no round had waited.
    pub(super) fn skip_omitted_gap(&mut self, index: usize, gap_ms: u64) {
        if !self.bare_quorums.is_over || !self.is_in_round(index) {
            return;
        }
        if self.bare_quorums.has_read {
            let waited = self.delay().saturating_sub(self.bare_quorums.first_delay.unwrap_or(0));
            self.shorten_by(waited.min(gap_ms * NS_PER_MS));
        }
        self.bare_quorums.has_read |= gap_ms >= BARE_QUORUM_SERVICE_MS;
    }

    /// Waits after a step of a round. The plan puts the next step `gap_ms` later.
    pub(super) async fn await_quorum(&mut self, gap_ms: u64) {
        self.await_service(gap_ms).await;
        let primitives = self.environment.primitives();
        let earlier = primitives.acknowledged_writes();
        let begins_round = gap_ms >= BARE_QUORUM_SERVICE_MS && !self.obstructing().is_empty();
        if begins_round && !self.bare_quorums.is_over && earlier > 0 && self.has_continuation() {
            let is_served = |nemesis: &Self| {
                primitives.acknowledged_writes() >= earlier + PROGRESS_WRITES && nemesis.have_started_nodes_served()
            };
            let limit = ELECTION_MAX.min(self.limit());
            self.bare_quorums.is_over = !self.wait_until(self.begin_wait(u64::MAX), limit, is_served).await;
        }
    }

    /// Reports the omission of rounds.
    pub(super) fn report_omitted_rounds(&self, outcome: &mut RunOutcome) {
        let BareQuorums { rounds, is_over, .. } = self.bare_quorums;
        if is_over {
            outcome.notes.push(format!("the bare quorums ended after round {rounds}, because they were slow to serve"));
        }
    }
}
