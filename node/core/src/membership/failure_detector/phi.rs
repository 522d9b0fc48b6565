//! Phi accrual failure detection, which derives a peer's timeout from its earlier heartbeats.
//!
//! A suspicion level of phi means that the next heartbeat will still arrive with probability
//! 10^-phi. With exponentially distributed intervals, `phi = silence / (mean * ln 10)`. The
//! tolerated silence is therefore `threshold * ln 10 * mean`, computed in integers.
//!
//! - The mean covers a bounded window of intervals. Each interval is capped at a multiple of the
//!   configured interval, so that a partition or pause does not raise the timeout without limit.
//! - Only heartbeats feed the mean, so the load on a link does not affect its timeout. Any message
//!   shows that the peer is alive.
//! - Flapping is bounded. Each time a dead peer returns, its timeout grows by the base timeout, up
//!   to [`TIMEOUT_FACTOR_MAX`] times the base. Every [`DECAY_INTERVAL_MS`] without a return undoes
//!   one step.
//!
//! Source: Hayashibara and others, "The phi accrual failure detector" (2004). The exponential form
//! is Cassandra's.

use alloc::vec::Vec;

use crate::common::types::Time;

/// The number of heartbeat intervals in the window.
const WINDOW: usize = 64;
/// The cap on one measured interval, as a multiple of the configured interval.
const INTERVALS_MAX: u64 = 4;
/// ln 10, times a thousand.
const LN_10_PER_MILLE: u64 = 2_303;
/// The maximum factor by which flapping raises a peer's timeout.
const TIMEOUT_FACTOR_MAX: u64 = 4;
/// The time without a return after which the factor drops by one.
const DECAY_INTERVAL_MS: u64 = 30_000;

/// The heartbeat history of one peer.
#[derive(Clone, Debug, Default)]
pub(super) struct Arrivals {
    /// The intervals between heartbeats in milliseconds. It becomes a ring buffer when full.
    recent: Vec<u64>,
    next: usize,
    sum_ms: u64,
    last: Option<Time>,
    /// The number of returns that raise the timeout, as of `last_return`.
    returns: u64,
    last_return: Time,
}

impl Arrivals {
    /// Records a heartbeat.
    pub(super) fn on_heartbeat(&mut self, now: Time, interval_ms: u64) {
        if let Some(last) = self.last.replace(now) {
            let between_ms = now.since_ms(last).min(INTERVALS_MAX * interval_ms);
            self.sum_ms += between_ms;
            if self.recent.len() < WINDOW {
                self.recent.push(between_ms);
            } else {
                self.sum_ms -= core::mem::replace(&mut self.recent[self.next], between_ms);
                self.next = (self.next + 1) % WINDOW;
            }
        }
    }

    /// Starts a new interval without recording the current one, after a new link or a pause of this
    /// node.
    pub(super) fn restart_interval(&mut self, now: Time) {
        self.last = Some(now);
    }

    /// Records that a peer that was marked down has sent a message.
    pub(super) fn on_return(&mut self, now: Time) {
        self.returns = (self.returns_at(now) + 1).min(TIMEOUT_FACTOR_MAX - 1);
        self.last_return = now;
    }

    fn returns_at(&self, now: Time) -> u64 {
        self.returns.saturating_sub(now.since_ms(self.last_return) / DECAY_INTERVAL_MS)
    }

    /// Returns the silence in milliseconds at which suspicion reaches `threshold`. The result is at
    /// least two intervals, because the detector checks only once per interval.
    pub(super) fn tolerated_silence_ms(&self, threshold: u8, interval_ms: u64, now: Time) -> u64 {
        // A few samples are unreliable, so the mean includes some at the configured interval.
        const PRIOR_SAMPLES: u64 = 4;
        let samples = self.recent.len() as u64;
        let mean_ms = (self.sum_ms + PRIOR_SAMPLES * interval_ms) / (samples + PRIOR_SAMPLES);
        let tolerated_silence_ms = u64::from(threshold) * LN_10_PER_MILLE * mean_ms / 1_000;
        tolerated_silence_ms.max(2 * interval_ms) * (1 + self.returns_at(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL_MS: u64 = 250;

    fn at(ms: u64) -> Time {
        Time::default().plus_ms(ms)
    }

    /// Returns the history and the time after heartbeats with these intervals.
    fn after(between: impl IntoIterator<Item = u64>) -> (Arrivals, Time) {
        let mut arrivals = Arrivals::default();
        let mut now = at(0);
        arrivals.restart_interval(now);
        for ms in between {
            now = now.plus_ms(ms);
            arrivals.on_heartbeat(now, INTERVAL_MS);
        }
        (arrivals, now)
    }

    #[test]
    fn timeout_follows_the_heartbeat_rate_and_the_threshold() {
        let tolerated = |between: u64, threshold: u8| {
            let (arrivals, now) = after([between; 200]);
            arrivals.tolerated_silence_ms(threshold, INTERVAL_MS, now)
        };
        // 8 * ln 10 * 250 ms.
        assert_eq!(tolerated(250, 8), 4_606);
        assert!((8_500..9_300).contains(&tolerated(500, 8)), "{}", tolerated(500, 8));
        assert!((2_200..2_400).contains(&tolerated(250, 4)), "{}", tolerated(250, 4));
        assert_eq!(tolerated(250, 1), 575);
        let (slowed, now) = after([[250; WINDOW], [500; WINDOW]].concat());
        assert_eq!(
            slowed.tolerated_silence_ms(8, INTERVAL_MS, now),
            tolerated(500, 8),
            "the old heartbeat rate is forgotten"
        );
        assert_eq!(tolerated(20, 1), 2 * INTERVAL_MS, "never less than two intervals");
        let (none, now) = after([]);
        assert_eq!(
            none.tolerated_silence_ms(8, INTERVAL_MS, now),
            4_606,
            "a new peer gets the timeout of a regular peer"
        );
    }

    #[test]
    fn one_long_gap_has_little_effect_and_the_window_is_bounded() {
        let (arrivals, now) = after([250; 100].into_iter().chain([60_000]));
        assert!(arrivals.tolerated_silence_ms(8, INTERVAL_MS, now) < 5_000);
        assert_eq!(arrivals.recent.len(), WINDOW);
        assert_eq!(arrivals.sum_ms, arrivals.recent.iter().sum::<u64>());
        let (all_long, now) = after([60_000; 300]);
        let limit = 8 * LN_10_PER_MILLE * INTERVALS_MAX * INTERVAL_MS / 1_000;
        assert!(all_long.tolerated_silence_ms(8, INTERVAL_MS, now) <= limit);
    }

    #[test]
    fn time_before_a_new_link_is_not_sampled() {
        let (mut arrivals, _) = after([250]);
        arrivals.restart_interval(at(9_000));
        arrivals.on_heartbeat(at(9_250), INTERVAL_MS);
        assert_eq!(arrivals.recent, [250, 250]);
    }

    #[test]
    fn flapping_raises_the_timeout_up_to_a_limit_and_then_decays() {
        let (mut arrivals, now) = after([250; 100]);
        let once = arrivals.tolerated_silence_ms(8, INTERVAL_MS, now);
        for _ in 0..10 {
            arrivals.on_return(now);
        }
        assert_eq!(arrivals.tolerated_silence_ms(8, INTERVAL_MS, now), TIMEOUT_FACTOR_MAX * once);
        assert_eq!(
            arrivals.tolerated_silence_ms(8, INTERVAL_MS, now.plus_ms(DECAY_INTERVAL_MS)),
            (TIMEOUT_FACTOR_MAX - 1) * once
        );
        assert_eq!(arrivals.tolerated_silence_ms(8, INTERVAL_MS, now.plus_ms(10 * DECAY_INTERVAL_MS)), once);
    }
}
