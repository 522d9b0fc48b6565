//! The times that a cluster needed to recover from each fault.

use hearsay_support::NS_PER_MS;
use serde::{Deserialize, Serialize};

use crate::record::seconds;

/// The time from a heal until the cluster reached some state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Elapsed {
    /// The time in milliseconds.
    pub ms: u64,
    /// Whether the state was reached. Otherwise the next fault or the end of the workload came after this time.
    pub reached: bool,
}

impl Elapsed {
    pub(crate) fn new(nanoseconds: u64, reached: bool) -> Elapsed {
        Elapsed { ms: nanoseconds / NS_PER_MS, reached }
    }
}

impl std::fmt::Display for Elapsed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}{}", if self.reached { "" } else { "more than " }, seconds(self.ms.saturating_mul(NS_PER_MS)))
    }
}

/// The recovery from a fault after which no other fault was active. A time is `None` if the run did not observe it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryTimes {
    /// The ID of the fault.
    pub fault: String,
    /// The time until the clients were served as in the warm-up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<Elapsed>,
    /// The time until every view listed exactly the members, and kept doing so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub views: Option<Elapsed>,
    /// The time until the differences between the replicas that the fault had left were gone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub convergence: Option<Elapsed>,
}

impl RecoveryTimes {
    /// Returns the time until the views or the replicas agreed. A run polls only one of them.
    pub fn agreement(&self) -> Option<Elapsed> {
        self.views.or(self.convergence)
    }

    /// Returns the observed times, each with the name of its state.
    pub fn by_state(&self) -> impl Iterator<Item = (&'static str, Elapsed)> {
        let times = [("service", self.service), ("equal views", self.views), ("convergence", self.convergence)];
        times.into_iter().filter_map(|(state, time)| Some((state, time?)))
    }
}

impl std::fmt::Display for RecoveryTimes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let clauses = self.by_state().map(|(state, time)| format!("{state} after {time}"));
        f.write_str(&Vec::from_iter(clauses).join(", "))
    }
}
