//! The released modules whose items now belong to several stages.

/// Decides who is to blame for a failure: the system under test, the harness or the machine.
pub mod blame {
    pub use crate::internal::{Delays, Fact, is_bug, is_crash, is_fatal_signal, reports_data_loss};
    pub use crate::legacy::judgment::withhold_violations;
    pub use crate::legacy::plans::Circumstances;
}

/// Checks the nodes' logs for forbidden lines.
pub mod forbidden_logs {
    pub use crate::internal::{LogChecker, escape_controls, first_match_line, first_match_time, visible_text};
    pub use crate::legacy::judgment::judge_logs;
}

/// Connects a run to the checkers in [`hearsay_checkers::gossip`].
pub mod gossip {
    pub use crate::internal::{Curve, Faults, Item, Observation, Reply, Topic, load_observations};
    pub use crate::legacy::plans::{curves, verdicts, verdicts_with};
}

/// The results of the user's own programs: the drivers and checks of the `command` workload, and the assertions that
/// they and the nodes report.
pub mod programs {
    pub use crate::internal::{GOAL_PREFIX, goals, store_history};
    pub use crate::legacy::judgment::failure_time;
    pub use crate::legacy::queries::expectations_of;
}

/// Derives the [`Semantics`](hearsay_checkers::Semantics) of a run from its plan and its records.
pub mod semantics {
    pub use crate::legacy::queries::semantics_of;
}
