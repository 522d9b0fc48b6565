//! Module paths and method names that earlier releases published.

pub(crate) mod batch;
pub(crate) mod page;
pub(crate) mod reports;

pub use reports::{render, render_brief, render_judgement, verdict_line};

use hearsay_engine::exit::Outcome;

use crate::batch::CampaignTally;

/// The former name of [`crate::batch`].
pub mod night {
    pub use crate::batch::*;
}

impl CampaignTally {
    /// The former name of [`CampaignTally::record_missing_runs`].
    #[deprecated(note = "use `record_missing_runs`")]
    #[inline]
    pub fn fall_short(&mut self, kind: &str, outcome: Outcome, message: &str) {
        self.record_missing_runs(kind, outcome, message);
    }
}
