//! The staleness of a configuration, over all of its runs.

use hearsay_checkers::Staleness;
use hearsay_engine::RunReport;
use serde::{Deserialize, Serialize};

use crate::staleness;

/// The stale reads of a register workload.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct StaleReads {
    /// The number of reads that are known to be fresh or stale.
    reads: u64,
    /// The share of those reads that were stale, from 0 to 1.
    share: Option<f64>,
    /// The 99th percentile of the age of the stale reads, in milliseconds.
    pub(super) age_p99_ms: Option<f64>,
    pub(super) counts: Staleness,
}

impl StaleReads {
    /// Returns the counts of a run, or `None` if its workload is not measured.
    pub(super) fn counts_of(report: &RunReport) -> Option<Staleness> {
        Some(report.results().any_staleness()?.figures.unwrap_or_default())
    }

    pub(super) fn add(&mut self, counts: &Staleness) {
        self.counts.add(counts);
        let reads = self.counts.reads();
        self.reads = reads.classified();
        self.share = reads.stale_share();
        self.age_p99_ms = self.counts.age_ms(99);
    }

    /// Formats the share for the table, with a `?` if some reads are unclassified.
    pub(super) fn share_text(&self) -> String {
        let reads = self.counts.reads();
        let doubt = if reads.unclassified > 0 { "?" } else { "" };
        staleness::stale_percentage(reads).map_or(staleness::NO_DATA.to_owned(), |share| share + doubt)
    }
}
