//! The times at which the drivers of the `command` workload contacted the nodes.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

/// A pause of at most this many nanoseconds does not end a period.
const PAUSE_MAX: u64 = 1_000_000_000;

/// The packets of all drivers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriverTraffic {
    /// The periods in which a driver sent data to a node or tried to connect.
    pub attempts: Periods,
    /// The periods in which a node accepted a connection, or data was sent in either direction.
    pub exchanges: Periods,
}

impl DriverTraffic {
    /// Returns whether a driver ever reached a node.
    pub fn reached_node(&self) -> bool {
        !self.attempts.0.is_empty() && !self.exchanges.0.is_empty()
    }
}

/// Ascending periods, in nanoseconds since the start of the workload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Periods(Vec<(u64, u64)>);

impl Periods {
    /// Adds a time that follows all earlier times.
    pub fn add(&mut self, time: u64) {
        match self.0.last_mut() {
            Some((_, end)) if time <= *end + PAUSE_MAX => *end = time,
            _ => self.0.push((time, time)),
        }
    }

    /// Returns whether any period overlaps `times`.
    pub fn overlap(&self, times: &RangeInclusive<u64>) -> bool {
        self.0.iter().rev().any(|(start, end)| start <= times.end() && end >= times.start())
    }
}
