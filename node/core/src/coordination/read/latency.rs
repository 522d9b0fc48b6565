//! Recent read latencies. A percentile of them sets the delay before a speculative retry, as in
//! Cassandra.
//!
//! The last [`SAMPLES`] reads are retained. The percentile is updated every [`RENEW_AFTER`] reads.

use alloc::vec::Vec;

use crate::common::types::Time;

const SAMPLES: usize = 128;
const RENEW_AFTER: usize = 16;

/// The latencies of recent reads.
#[derive(Debug, Default)]
pub(in crate::coordination) struct Latencies {
    /// A ring buffer of latencies in nanoseconds.
    recent: Vec<u64>,
    next: usize,
    /// A sorted copy of `recent`, as of the last update.
    sorted: Vec<u64>,
}

impl Latencies {
    pub(in crate::coordination) fn note(&mut self, begun: Time, now: Time) {
        let took = now.0.saturating_sub(begun.0);
        if self.recent.len() < SAMPLES {
            self.recent.push(took);
        } else {
            self.recent[self.next] = took;
        }
        self.next = (self.next + 1) % SAMPLES;
        if self.next.is_multiple_of(RENEW_AFTER) {
            self.sorted.clone_from(&self.recent);
            self.sorted.sort_unstable();
        }
    }

    /// Returns a latency percentile in milliseconds, rounded up, or `None` if there are too few
    /// samples.
    pub(in crate::coordination) fn percentile_ms(&self, percentile: u8) -> Option<u64> {
        let rank = (self.sorted.len() * usize::from(percentile)).div_ceil(100);
        self.sorted.get(rank.checked_sub(1)?).map(|ns| ns.div_ceil(1_000_000))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_percentile_covers_only_recent_reads() {
        let mut latencies = Latencies::default();
        assert_eq!(latencies.percentile_ms(99), None);
        let mut note = |ms: u64| latencies.note(Time(0), Time(ms * 1_000_000));
        for _ in 0..8 * SAMPLES {
            note(500);
        }
        for ms in 0..SAMPLES as u64 {
            note(ms % 100);
        }
        assert_eq!(latencies.percentile_ms(99), Some(98));
        assert_eq!(latencies.percentile_ms(50), Some(35));
        assert_eq!(latencies.recent.len(), SAMPLES);
    }
}
