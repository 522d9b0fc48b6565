//! The parameters of the simulated links, disks, clocks and QUIC timers. The limits that also apply
//! to real nodes are in [`hearsay_core::links::limits`].

use hearsay_core::links::limits;
use hearsay_core::{Now, Time, WallTime};

/// One microsecond, in nanoseconds.
pub(crate) const MICROSECOND: u64 = 1_000;
/// One millisecond, in nanoseconds.
pub(crate) const MILLISECOND: u64 = 1_000_000;
/// One second, in nanoseconds.
pub(crate) const SECOND: u64 = 1_000_000_000;

/// The time without incoming packets after which a side drops its connection.
pub(crate) const IDLE_TIMEOUT: u64 = limits::IDLE_TIMEOUT_MS * MILLISECOND;
/// The first retransmission timeout of a handshake. It doubles with each retry.
pub(crate) const HANDSHAKE_RETRY: u64 = 3 * limits::ROUND_TRIP_MS * MILLISECOND;
/// The first retransmission timeout on an established connection. It is slightly longer than the
/// maximum acknowledgment delay.
pub(crate) const PROBE_TIMEOUT: u64 = 27 * MILLISECOND;
/// The maximum number of times that a retransmission timeout doubles.
pub(crate) const RETRY_DOUBLINGS_MAX: u32 = 6;
/// The number of outputs waiting for the disk at which a node stops taking input.
pub(crate) const UNRELEASED_MAX: usize = 8_192;

/// The properties of a healthy directed link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkSettings {
    /// The minimum one-way latency in nanoseconds.
    pub latency_ns: u64,
    /// The maximum extra latency in nanoseconds. The extra latency is uniformly distributed.
    pub jitter_ns: u64,
    /// Lost packets per million. QUIC retransmits stream data, so on a stream a loss is a delay.
    pub loss_per_million: u32,
    /// The bandwidth of a directed pair in bytes per second.
    pub bandwidth: u64,
}

/// The duration of a disk sync: a base time, plus jitter, plus an occasional stall.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSettings {
    /// The minimum duration of a sync in nanoseconds.
    pub sync_ns: u64,
    /// The maximum extra duration in nanoseconds. The extra duration is uniformly distributed.
    pub jitter_ns: u64,
    /// The number of syncs per thousand that stall for up to `hiccup_ns`.
    pub hiccups_per_thousand: u32,
    /// The maximum duration of a stall in nanoseconds.
    pub hiccup_ns: u64,
}

/// The error of a node's wall clock relative to true time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockSettings {
    /// The initial offset in nanoseconds. A positive offset means that the clock is ahead.
    pub offset_ns: i64,
    /// The nanoseconds that the clock gains per second, or loses if negative.
    pub drift_ns_per_s: i64,
    /// The virtual time at which the drift starts, in nanoseconds.
    pub since_ns: u64,
}

impl ClockSettings {
    /// The wall-clock time at the start of a simulation: 2026-01-01.
    const EPOCH_NS: u64 = 1_767_225_600 * SECOND;

    /// Returns a node's monotonic and wall clocks at a virtual time. The monotonic clock is exact.
    pub(crate) fn now(&self, time: u64) -> Now {
        let since = i128::from(time.saturating_sub(self.since_ns));
        // 128-bit division is slow, and most clocks do not drift.
        let drifted =
            if self.drift_ns_per_s == 0 { 0 } else { since * i128::from(self.drift_ns_per_s) / i128::from(SECOND) };
        let wall = i128::from(ClockSettings::EPOCH_NS) + i128::from(time) + i128::from(self.offset_ns) + drifted;
        Now { time: Time(time), wall: WallTime(u64::try_from(wall.max(0)).unwrap_or(u64::MAX)) }
    }
}

/// The parameters of a simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The properties of every link.
    pub link: LinkSettings,
    /// The properties of every disk.
    pub disk: DiskSettings,
    /// The error of every wall clock, unless a fault changes it.
    pub clock: ClockSettings,
    /// The minimum time that a process takes to start, in nanoseconds. The maximum is twice this.
    pub start_ns: u64,
    /// Deliberately sends outputs before they are durable. Tests use this to show that the
    /// simulated disk can lose acknowledged writes.
    #[cfg(test)]
    pub(crate) releases_early: bool,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            link: LinkSettings {
                latency_ns: 150 * MICROSECOND,
                jitter_ns: 250 * MICROSECOND,
                loss_per_million: 200,
                bandwidth: 125_000_000,
            },
            disk: DiskSettings {
                sync_ns: 400 * MICROSECOND,
                jitter_ns: 400 * MICROSECOND,
                hiccups_per_thousand: 2,
                hiccup_ns: 20 * MILLISECOND,
            },
            clock: ClockSettings::default(),
            start_ns: 30 * MILLISECOND,
            #[cfg(test)]
            releases_early: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wall_clock_applies_its_offset_and_drift() {
        let settings = |offset_ns, drift_ns_per_s| ClockSettings { offset_ns, drift_ns_per_s, since_ns: 0 };
        let now = |offset_ns, drift_ns_per_s| settings(offset_ns, drift_ns_per_s).now(10 * SECOND);
        let truth = now(0, 0);
        assert_eq!(truth.time, Time(10 * SECOND));
        assert_eq!(now(-5, 0).wall.0, truth.wall.0 - 5);
        assert_eq!(now(7, -2).wall.0, truth.wall.0 + 7 - 20);
        assert_eq!(now(7, -2).time, truth.time);
        let later = ClockSettings { since_ns: 9 * SECOND, ..settings(7, -2) };
        assert_eq!(later.now(10 * SECOND).wall.0, truth.wall.0 + 7 - 2);
    }
}
