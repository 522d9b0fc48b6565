//! The successors of the functions of the same names in the crate's root. They accept every kind of fault.
//!
//! # Example
//!
//! ```
//! use hearsay_engine::exit::Outcome;
//! use hearsay_plan::campaign;
//! use hearsay_plan::v2::make_plan;
//! use hearsay_sim::Settings;
//! use hearsay_sim::v2::simulate;
//!
//! let campaign = campaign::v2::load("stale-reads").expect("a shipped campaign");
//! let plan = make_plan(&campaign, 1);
//! let run = simulate(&plan, Settings::default());
//!
//! // Check the history against the campaign's expectations.
//! let report = run.to_report(&plan, String::new(), String::new());
//! assert_eq!(report.outcome, Outcome::AsExpected);
//!
//! // The same plan always produces the same run.
//! assert_eq!(run.run_hash(), simulate(&plan, Settings::default()).run_hash());
//! ```

use hearsay_core::ClusterConfig;
use hearsay_core::v2::Planted;
use hearsay_engine::report::RunReport;
use hearsay_plan::v2::Plan;

use crate::lanes::Pair;
use crate::{Settings, Simulated, SimulatedCluster, Watch};

/// Runs a plan in virtual time. Failures are reported as problems in `Simulated::ran`.
#[inline]
pub fn simulate(plan: &Plan, settings: Settings) -> Simulated {
    crate::internal::simulate(&plan.into(), settings)
}

/// Runs a plan like `simulate`, with observers. The observers do not change the run.
#[inline]
pub fn simulate_with(plan: &Plan, settings: Settings, watch: Watch) -> Simulated {
    crate::internal::simulate_with(&plan.into(), settings, watch)
}

impl Simulated {
    /// Checks the history and returns the report. `directory` is the location of the run's files,
    /// and `replay` is the command that reproduces the run.
    #[inline]
    pub fn to_report(&self, plan: &Plan, directory: String, replay: String) -> RunReport {
        self.build_report(&plan.into(), directory, replay).into()
    }
}

impl SimulatedCluster {
    /// Creates a cluster and starts every node, without waiting for the nodes to become ready.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid.
    #[inline]
    pub fn with_bug(config: &ClusterConfig, seed: u64, planted: Planted) -> Result<SimulatedCluster, String> {
        Self::from_config(&config.into(), seed, planted)
    }
}

impl Pair {
    /// Selects the pair for a cluster configuration.
    #[inline]
    pub fn of(config: &ClusterConfig) -> Pair {
        Self::from_config(&config.into())
    }
}
