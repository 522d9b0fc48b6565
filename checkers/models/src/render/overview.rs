//! Renders the complete history to scale in one strip: a histogram of invocations, the faults, and
//! the location of the operations that are shown in detail.

use std::fmt::Write;

use hearsay_support::svg::{FAINT, MARGIN, Panel, SOFT, WRONG, px};
use maud::html;

use super::faults::Bands;
use super::operations::{RenderedOperations, Span};
use crate::checker::case::FaultWindow;
use hearsay_history::event::Outcome;

const WIDTH: f64 = 1_000.0;
/// The number of histogram buckets.
const BUCKETS: usize = 250;
const HEIGHT: f64 = 36.0;
const UNSUCCESSFUL_COLOR: &str = "#c2560c";

/// Renders the overview, or returns `None` if the history has no times. `shown` has the indices of
/// the operations in the detail view, and `is_highlighted` selects those to highlight.
pub(super) fn overview(
    operations: &RenderedOperations<'_>,
    faults: &[FaultWindow],
    shown: &[usize],
    is_highlighted: impl Fn(&Span) -> bool,
) -> Option<Panel> {
    let times = |span: &Span| [span.began.time, span.ended.and_then(|ended| ended.time)];
    let last = operations.spans.iter().flat_map(times).flatten().chain(faults.iter().map(|fault| fault.to)).max()?;
    // If the history begins late, start the axis at its first event.
    let first = operations
        .spans
        .iter()
        .filter_map(|span| span.began.time)
        .chain(faults.iter().map(|fault| fault.from))
        .min()?;
    let first = if first < last / 2 { 0 } else { first };
    let duration = (last - first).max(1) as f64;
    let x_of = |time: u64| MARGIN + WIDTH * time.saturating_sub(first) as f64 / duration;

    let mut counts = vec![(0_u32, 0_u32); BUCKETS];
    for span in &operations.spans {
        let Some(time) = span.began.time else { continue };
        let step = (BUCKETS as f64 * time.saturating_sub(first) as f64 / duration) as usize;
        let (all, unsuccessful) = &mut counts[step.min(BUCKETS - 1)];
        *all += 1;
        *unsuccessful += u32::from(span.outcome != Outcome::Ok);
    }
    let bands = Bands::new(faults.iter(), x_of);
    let top = bands.height() + 8.0;
    let base = top + HEIGHT;
    let peak = counts.iter().map(|(all, _)| *all).max().unwrap_or(0).max(1);
    let path = |count_of: fn(&(u32, u32)) -> u32| {
        let mut path = String::new();
        let step = WIDTH / BUCKETS as f64;
        for (at, count) in counts.iter().map(count_of).enumerate().filter(|(_, count)| *count > 0) {
            let height_px = px(1.0 + (HEIGHT - 5.0) * f64::from(count) / f64::from(peak));
            write!(path, "M{} {base}v-{height_px}h{step}v{height_px}", MARGIN + step * at as f64)
                .expect("writing to a String cannot fail");
        }
        path
    };
    let began = |at: &usize| operations.spans[*at].began.time;
    let from = shown.iter().filter_map(began).min()?;
    let to = shown.iter().filter_map(began).max()?;
    let body = html! {
        (bands.render(0.0, base))
        path d=(path(|(all, _)| *all)) fill="#7d98ad" {}
        path d=(path(|(_, unsuccessful)| *unsuccessful)) fill=(UNSUCCESSFUL_COLOR) {}
        rect x=(px(x_of(from) - 2.0)) y=(top) width=(px(x_of(to) - x_of(from) + 4.0)) height=(HEIGHT) fill="none" stroke=(SOFT) {}
        @for span in shown.iter().map(|at| &operations.spans[*at]).filter(|span| is_highlighted(span)) {
            @if let Some(time) = span.began.time { rect x=(px(x_of(time) - 1.0)) y=(top) width="2" height=(HEIGHT) fill=(WRONG) {} }
        }
        rect x=(MARGIN) y=(base) width=(WIDTH) height="1" fill=(SOFT) {}
        @for time in ticks(first, last) {
            rect x=(px(x_of(time))) y=(base) width="1" height="5" fill=(SOFT) {}
            // A label at the right edge would not fit.
            @if x_of(time) < MARGIN + WIDTH - 50.0 {
                text x=(px(x_of(time) + 3.0)) y=(base + 13.0) font-size="11" fill=(SOFT) { (time as f64 / 1e9) " s" }
            }
        }
        text x=(MARGIN) y=(base + 29.0) font-size="11" fill=(SOFT) {
            "All " (operations.spans.len()) " operations by start time. Orange: failed or indeterminate. The frame \
                marks the operations shown below."
        }
        rect x=(MARGIN) y=(base + 38.0) width=(WIDTH) height="1" fill=(FAINT) {}
    };
    Some(Panel { width: WIDTH.max(bands.right()) + 2.0 * MARGIN, height: base + 46.0, body })
}

/// Returns about ten round times, in nanoseconds.
fn ticks(first: u64, last: u64) -> impl Iterator<Item = u64> {
    let rough = ((last - first) / 10).max(1);
    let power = 10_u64.pow(rough.ilog10());
    let step = [1, 2, 5, 10].into_iter().map(|factor| factor * power).find(|step| *step >= rough).unwrap_or(rough);
    (first.div_ceil(step)..=last / step).map(move |number| number * step)
}
