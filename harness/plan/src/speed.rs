//! The measured speed of a subject, and the request to measure it. `calibration` fits a plan to that speed.

use hearsay_faults::reading::Value;
use hearsay_workloads::{DataType, Mix};
use serde::{Deserialize, Serialize};

use crate::campaign::load::is_standard;
use crate::campaign::overrides::Override;

/// The measured speed of a subject.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Speed {
    /// The time that the cluster needed to start.
    pub startup_ms: u64,
    /// The median latency of a read while all clients were reading.
    pub read_ms: u64,
    /// The median latency of a write while all clients were writing, if it was measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_ms: Option<u64>,
    /// The number of clients in these measurements, if the subject served more than the planned number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<u32>,
    /// The time until which a run holds the partitions that were planned to be shorter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partition_min_ms: Option<u64>,
}

impl Speed {
    /// Returns the mean latency of a mix of operations.
    pub(crate) fn mean_ms(self, mix: Mix) -> u64 {
        let reads = u64::from(mix.read);
        let changes = u64::from(mix.write) + u64::from(mix.delete);
        (reads * self.read_ms + changes * self.slowest_ms()) / (reads + changes).max(1)
    }

    pub(crate) fn slowest_ms(self) -> u64 {
        self.read_ms.max(self.write_ms.unwrap_or(0))
    }
}

/// A request to fit a plan to its subject. It names the values that the user has chosen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Calibration {
    pub(crate) keeps_clients: bool,
    pub(crate) keeps_timeout: bool,
    pub(crate) keeps_cold_keys: bool,
    pub(crate) keeps_partitions: bool,
}

impl Calibration {
    /// Returns the request for a standard campaign, unless an override may have chosen its rate.
    pub fn of(name_or_path: &str, overrides: &[Override]) -> Option<Calibration> {
        let sets = |key: &str| overrides.iter().any(|setting| setting.key().rsplit('.').next() == Some(key));
        let replaces_workload = |setting: &Override| {
            let section = setting.key().rsplit('.').next().unwrap_or_default();
            let is_workload = matches!(section, "workload" | "register" | "set" | "counter");
            (is_workload || DataType::named(section).is_some()) && matches!(&setting.value.value, Value::Map(_))
        };
        let is_free = !sets("rate") && !overrides.iter().any(replaces_workload) && is_standard(name_or_path);
        is_free.then(|| Calibration {
            keeps_clients: ["clients", "sticky", "sessions"].into_iter().any(sets),
            keeps_timeout: sets("client_timeout"),
            keeps_cold_keys: sets("cold_keys"),
            keeps_partitions: ["faults", "kinds", "partition", "for"].into_iter().any(sets),
        })
    }
}
