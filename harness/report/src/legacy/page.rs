//! The released items of [`crate::page`] that take a released report.

use hearsay_checkers::Verdict;
use hearsay_engine::gossip::Curve;
use hearsay_engine::report::RunReport;

use crate::logs::LogExcerpt;
use crate::page::{Drawing, PageOperation, Sample, SmallerPlan, internal as current};

/// The content of a page. Only the report is required, because a crashed run may have little else.
#[derive(Clone, Debug)]
pub struct Page<'a> {
    /// Verdicts, faults, phases, notes.
    pub report: &'a RunReport,
    /// The operations, sorted by invocation time.
    pub operations: &'a [PageOperation],
    /// The number of clients, including final readers. After an indeterminate operation, a client
    /// continues with its process number increased by this value. With `None`, each process is a
    /// client.
    pub slots: Option<u64>,
    /// The nodes' metrics, sorted by time.
    pub samples: &'a [Sample],
    /// The result of `hearsay shrink`, if it was run.
    pub smaller: Option<SmallerPlan>,
    /// The diagram of the messages around the violation, if there is one.
    pub drawing: Option<Drawing>,
}

/// Whether the run passed and the checker's expectation is `any`. The page does not highlight such
/// a violation.
#[inline]
pub fn is_allowed(report: &RunReport, verdict: &Verdict) -> bool {
    current::is_allowed(&report.into(), verdict)
}

/// Returns the violated verdicts: unexpected ones first, then expected ones, then those whose
/// expectation is `any`.
#[inline]
pub fn violations(report: &RunReport) -> impl Iterator<Item = &Verdict> {
    current::violations(&report.verdicts)
}

/// Renders the complete HTML page.
#[inline]
pub fn render_page(page: &Page<'_>) -> String {
    render_page_with(page, &[])
}

/// Renders the page like `render_page`, with an additional plot for each curve.
#[inline]
pub fn render_page_with(page: &Page<'_>, curves: &[Curve]) -> String {
    render_page_with_logs(page, curves, &[])
}

/// Renders the page like `render_page_with`, with log lines next to the violations.
#[inline]
pub fn render_page_with_logs(page: &Page<'_>, curves: &[Curve], logs: &[LogExcerpt]) -> String {
    let Page { report, operations, slots, samples, smaller, drawing } = page.clone();
    let page = current::Page {
        report: &report.into(),
        operations,
        slots,
        samples,
        resources: &[],
        states: &[],
        smaller,
        drawing,
    };
    current::render_page(&page, curves, logs)
}
