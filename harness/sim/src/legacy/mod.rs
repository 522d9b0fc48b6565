//! The names and signatures that keep programs written for earlier releases compiling.

pub mod v2;

use hearsay_core::{ClusterConfig, Planted};
use hearsay_engine::report::RunReport;
use hearsay_plan::Plan;

use crate::observe::trace::{DropReason, MessageRef, Trace};
use crate::{Settings, Simulated, SimulatedCluster, Watch};

/// The former name of [`Trace`].
#[deprecated(note = "use `Trace`")]
pub type Tape = Trace;

/// The former name of [`MessageRef`].
#[deprecated(note = "use `MessageRef`")]
pub type Parcel = MessageRef;

/// The former name of [`DropReason`].
#[deprecated(note = "use `DropReason`")]
pub type Hindrance = DropReason;

/// The released form of [`v2::simulate`].
#[inline]
pub fn simulate(plan: &Plan, settings: Settings) -> Simulated {
    v2::simulate(&plan.into(), settings)
}

/// The released form of [`v2::simulate_with`].
#[inline]
pub fn simulate_with(plan: &Plan, settings: Settings, watch: Watch) -> Simulated {
    v2::simulate_with(&plan.into(), settings, watch)
}

impl SimulatedCluster {
    /// The released form of [`Self::with_bug`].
    ///
    /// # Errors
    /// Returns the error of that function.
    #[inline]
    pub fn new(config: &ClusterConfig, seed: u64, planted: Planted) -> Result<SimulatedCluster, String> {
        Self::with_bug(config, seed, planted.into())
    }
}

impl Simulated {
    /// The released form of [`Self::to_report`].
    #[inline]
    pub fn report(&self, plan: &Plan, directory: String, replay: String) -> RunReport {
        self.to_report(&plan.into(), directory, replay)
    }
}

/// The former name of `benchmark_queue`.
pub use crate::world::event_queue::benchmark_queue as turn_bare_queue;
