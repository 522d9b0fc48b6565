//! Schedules background faults, such as degraded links. They run concurrently with other faults and
//! do not count toward `at_once`.
//!
//! Each plan has exactly the number that the campaign requires. They follow each other in random
//! order, and the spare time of the fault phase is distributed randomly before, between and after
//! them.

use hearsay_workloads::stream;
use rand::RngExt;

use super::{FaultSampler, Placed, SampledFault, Timeline, sample_required, shortened, silences};
use crate::Phases;
use crate::campaign::FaultSchedule;

/// The time that the nodes may need to send packets again after an outage.
const RETURN_MS: u64 = 1_000;

/// Returns all background faults, sorted by start time.
pub(super) fn place_background(
    schedule: &FaultSchedule,
    phases: &Phases,
    sampler: &mut FaultSampler<'_>,
) -> Vec<Placed> {
    let has_triggers = schedule.has_triggers();
    let schedule = schedule.only(true);
    let gap_ms = schedule.between.min_ms;
    let required = sample_required(&schedule, sampler);
    let slack_ms = |sampled: &[SampledFault]| {
        let taken_ms: u64 = sampled.iter().map(|sampled| sampled.length_ms + gap_ms).sum();
        phases.faults_ms.checked_sub(taken_ms + gap_ms)
    };
    let attempts = [100, 80, 60, 40, 20, 0].into_iter();
    let attempts = attempts.map(|percent| -> Vec<SampledFault> {
        required.iter().map(|sampled| shortened(sampled, &schedule, percent)).collect()
    });
    let mut fitting = attempts.filter_map(|sampled| slack_ms(&sampled).map(|slack_ms| (sampled, slack_ms)));
    let Some((sampled, slack_ms)) = fitting.next() else {
        unreachable!("the campaign was checked: the faults beside the others fit into {} ms", phases.faults_ms)
    };
    // A wait for a trigger could push a late fault out of the phase.
    let slack_ms = if has_triggers { 0 } else { slack_ms };
    let mut spread = stream(sampler.seed, "fault-spread", 0);
    let mut delays_ms: Vec<u64> = sampled.iter().map(|_| spread.random_range(0..=slack_ms)).collect();
    delays_ms.sort_unstable();
    let mut taken_ms = phases.faults_from_ms() + gap_ms;
    let mut place = |(sampled, delay_ms): (SampledFault, u64)| {
        let from_ms = taken_ms + delay_ms;
        taken_ms += sampled.length_ms + gap_ms;
        Placed::new(sampled, from_ms)
    };
    sampled.into_iter().zip(delays_ms).map(&mut place).collect()
}

/// Starts a background fault earlier if another fault stops all of its senders for its entire duration, or until
/// just before its end.
pub(super) fn move_out_of_outages(background: &mut [Placed], timeline: &Timeline) {
    let mut earliest_ms = timeline.from_ms + timeline.gap_min_ms;
    for placed in background {
        let hides = |outage: &&Placed| {
            outage.from_ms <= placed.from_ms
                && placed.until_ms <= outage.until_ms + RETURN_MS
                && silences(&outage.fault, &placed.fault)
        };
        if let Some(outage) = timeline.placed.iter().find(hides) {
            let from_ms = outage.from_ms.saturating_sub(timeline.gap_min_ms).max(earliest_ms);
            placed.until_ms = from_ms + placed.until_ms - placed.from_ms;
            placed.from_ms = from_ms;
        }
        earliest_ms = placed.until_ms + timeline.gap_min_ms;
    }
}
