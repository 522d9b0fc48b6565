//! The released functions and methods that take a released report.

use hearsay_engine::exit::Outcome;
use hearsay_engine::report::{JudgedVerdict, Problem, RunReport};

use crate::Layout;
use crate::batch::CampaignTally;
use crate::batch::matrix::{Configuration, Operations};

/// Renders the complete report as it is stored in `report.txt`, 100 columns wide.
#[inline]
pub fn render(report: &RunReport) -> String {
    crate::internal::render(&report.into())
}

/// Renders the report at the terminal's width. Coverage probes are counted but not listed.
#[inline]
pub fn render_brief(report: &RunReport) -> String {
    crate::internal::render_brief(&report.into())
}

/// Returns a single line with a run's verdict, directory and replay command, for `--quiet`.
#[inline]
pub fn verdict_line(report: &RunReport) -> String {
    crate::internal::verdict_line(&report.into())
}

/// Renders the result of checking a stored run again, at the terminal's width.
#[inline]
pub fn render_judgement(
    title: &str,
    notes: &[String],
    verdicts: &[JudgedVerdict],
    problems: &[Problem],
    outcome: Outcome,
) -> String {
    crate::internal::render_judgement(title, notes, &verdicts.to_vec().into(), problems, outcome)
}

impl Layout {
    /// Renders a run's report without its heading, which the command line prints before the run.
    /// With `verbose`, the report lists the coverage probes that were not hit.
    #[inline]
    pub fn run_details(self, report: &RunReport, verbose: bool) -> String {
        self.details(&report.into(), verbose)
    }

    /// Renders the report of a run on one screen, without the evidence for faults and verdicts. A run that
    /// needs an explanation is rendered by `Layout::run_details` instead.
    #[inline]
    pub fn run_overview(self, report: &RunReport) -> String {
        self.overview(&report.into())
    }
}

impl CampaignTally {
    /// Records, for each finding of the already counted run `first`, whether its replay `retry` has
    /// it too.
    #[inline]
    pub fn add_retry(&mut self, first: &RunReport, retry: &RunReport) {
        self.change(|tally| tally.record_retry(&first.into(), &retry.into()));
    }

    /// Counts a run. `replay` is a command that repeats it on any machine.
    #[inline]
    pub fn add_run(&mut self, report: &RunReport, replay: &str) {
        self.change(|tally| tally.record_run(&report.into(), replay));
    }
}

impl Configuration {
    /// Counts the verdicts and the operations of a run.
    #[inline]
    pub fn add_run(&mut self, report: &RunReport, operations: &Operations) {
        self.record_run(&report.into(), operations)
    }
}
