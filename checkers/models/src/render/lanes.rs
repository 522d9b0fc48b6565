//! Renders operations as bars, with one swimlane per process.
//!
//! The time axis preserves order but is not to scale. Every start and end gets its own step, so
//! even a short overlap is visible, and steps widen to fit the labels.

use std::collections::BTreeMap;

use hearsay_support::svg::{FAINT, INK, LETTER, MARGIN, Panel, SOFT, WRONG, px, shortened};
use maud::html;

use super::faults::Bands;
use super::operations::{EventTime, OperationText, RenderedOperations, Span};
use crate::checker::case::Case;
use hearsay_history::event::{OpIndex, Outcome, ProcessId};
use hearsay_history::util::text;

/// The width of the column of process names, in pixels.
const GUTTER: f64 = 130.0;
const LANE_HEIGHT: f64 = 50.0;
/// The target width of the diagram, in pixels.
const WIDTH: f64 = 900.0;
/// The minimum and maximum width of a step. Steps shrink as their number grows.
const STEP: (f64, f64) = (16.0, 60.0);
/// The character widths of the two label fonts.
const LABEL_CHAR_WIDTH: f64 = LETTER * 12.0 / 13.0;
const NOTE_CHAR_WIDTH: f64 = LETTER * 10.0 / 13.0;
const NAME_LETTERS_MAX: usize = 16;
/// The maximum length of a bar's label.
const LETTERS_MAX: usize = 32;
/// The maximum length of the tooltip for a truncated label.
const TIP_LETTERS_MAX: usize = 600;

/// The operations to highlight.
pub(super) struct Highlights {
    /// The operations of the counterexample.
    pub(super) named: Vec<OpIndex>,
    /// The rank of each operation in a witness order.
    pub(super) order: BTreeMap<OpIndex, usize>,
}

/// One operation in its swimlane.
struct Bar {
    span: Span,
    lane: usize,
    /// The label above the bar.
    text: String,
    /// The label below the bar: the operation's index and outcome.
    note: String,
    /// The full text and error, if a label was truncated.
    tooltip: Option<String>,
}

impl Bar {
    fn new(span: Span, lane: usize, OperationText { text, error, .. }: OperationText) -> Bar {
        let ending = match span.outcome {
            Outcome::Ok => "",
            Outcome::Fail => ", failed",
            Outcome::Info => ", indeterminate",
        };
        let error = error.map_or_else(String::new, |error| format!(": {error}"));
        let note = format!("{}{ending}{error}", span.index);
        let short_text = shortened(&text, LETTERS_MAX);
        let short_note = shortened(&note, LETTERS_MAX);
        let tooltip =
            (short_text != text || short_note != note).then(|| shortened(&format!("{text}\n{note}"), TIP_LETTERS_MAX));
        Bar { span, lane, text: short_text, note: short_note, tooltip }
    }

    fn width(&self) -> f64 {
        let letters = |text: &str| text.chars().count() as f64 + 1.5;
        (letters(&self.text) * LABEL_CHAR_WIDTH).max(letters(&self.note) * NOTE_CHAR_WIDTH)
    }
}

/// A start (`false`) or an end (`true`). At equal times starts sort first, so the operations
/// overlap.
type Event = (u64, bool);

/// The horizontal position of each event, from left to right.
struct Axis {
    /// Each event with its time, if known, and its x coordinate.
    events: Vec<(Event, Option<u64>, f64)>,
    /// The minimum distance between two events, in pixels.
    step: f64,
    right: f64,
}

impl Axis {
    /// Places the starts and ends of the bars from left to right, leaving space for their labels.
    fn of(bars: &[Bar]) -> Axis {
        let event = |moment: EventTime, is_end| ((moment.order, is_end), moment.time);
        let begun = bars.iter().map(|bar| event(bar.span.began, false));
        let ended = bars.iter().filter_map(|bar| bar.span.ended.map(|ended| event(ended, true)));
        let mut sorted: Vec<(Event, Option<u64>)> = begun.chain(ended).collect();
        sorted.sort_by(Ord::cmp);
        sorted.dedup_by_key(|(event, _)| *event);

        let step = (WIDTH / (sorted.len() as f64 + 1.0)).clamp(STEP.0, STEP.1);
        let mut free_from: BTreeMap<usize, f64> = BTreeMap::new();
        let mut x = GUTTER;
        let place_event = |(event, time): (Event, Option<u64>)| {
            x += step;
            let begin_here = || bars.iter().filter(|bar| event == (bar.span.began.order, false));
            x = begin_here().filter_map(|bar| free_from.get(&bar.lane)).copied().fold(x, f64::max);
            for bar in begin_here() {
                free_from.insert(bar.lane, x + bar.width());
            }
            (event, time, x)
        };
        let events: Vec<_> = sorted.into_iter().map(place_event).collect();
        let right = free_from.into_values().fold(x + 1.5 * step, f64::max);
        Axis { events, step, right }
    }

    fn x_of(&self, event: Event) -> f64 {
        self.events[self.events.partition_point(|(other, ..)| *other < event)].2
    }

    /// Returns the position for a time that falls between two events.
    fn x_between(&self, time: u64) -> f64 {
        let next = self.events.partition_point(|(_, other, _)| other.is_none_or(|other| other < time));
        let x = |at: usize| self.events.get(at).map_or(self.right, |(.., x)| *x);
        if next == 0 { GUTTER } else { f64::midpoint(x(next - 1), x(next)) }
    }

    /// Returns as many time labels as fit, with their positions.
    fn ticks(&self) -> Vec<(f64, String)> {
        let mut ticks: Vec<(f64, String)> = Vec::new();
        for (_, time, x) in &self.events {
            let Some(label) = time.map(text::format_seconds) else { continue };
            let fits = |(last, text): &(f64, String)| {
                *x > last + LABEL_CHAR_WIDTH * (text.len() as f64 + 1.0) && *text != label
            };
            if ticks.last().is_none_or(fits) {
                ticks.push((*x, label));
            }
        }
        ticks
    }
}

/// Renders the operations at the indices `shown`.
pub(super) fn lanes(
    case: &Case,
    operations: &RenderedOperations<'_>,
    shown: &[usize],
    highlights: &Highlights,
) -> Panel {
    let mut processes: Vec<ProcessId> = Vec::new();
    let mut names = Vec::new();
    let bar = |at: &usize| {
        let span = operations.spans[*at];
        let lane = processes.iter().position(|process| *process == span.process).unwrap_or_else(|| {
            processes.push(span.process);
            names.push(operations.label(*at).process.to_string());
            processes.len() - 1
        });
        Bar::new(span, lane, operations.label(*at))
    };
    let bars: Vec<Bar> = shown.iter().map(bar).collect();

    let axis = Axis::of(&bars);
    let times = || axis.events.iter().filter_map(|(_, time, _)| *time);
    let first = times().min().unwrap_or(u64::MAX);
    let last = times().max().unwrap_or(0);
    let active = case.faults.iter().filter(|fault| fault.from <= last && fault.to >= first);
    let bands = Bands::new(active, |time| axis.x_between(time));

    let top = bands.height() + 20.0;
    let bottom = top + LANE_HEIGHT * processes.len() as f64;
    let points = points(&bars, &axis, highlights);

    let body = html! {
        (bands.render(0.0, bottom))
        @for (x, label) in axis.ticks() {
            rect x=(px(x)) y=(top - 14.0) width="1" height=(bottom - top + 14.0) fill=(FAINT) {}
            text x=(px(x + 3.0)) y=(top - 4.0) font-size="11" fill=(SOFT) { (label) }
        }
        @for (lane, name) in names.iter().enumerate() {
            @let y = top + LANE_HEIGHT * lane as f64 + 30.0;
            text x=(MARGIN) y=(y + 5.0) { (shortened(name, NAME_LETTERS_MAX)) }
            rect x=(GUTTER) y=(y) width=(px(axis.right - GUTTER)) height="1" fill=(FAINT) {}
        }
        @for (at, (bar, point)) in bars.iter().zip(points).enumerate() {
            @let y = top + LANE_HEIGHT * bar.lane as f64 + 30.0;
            @let x = axis.x_of((bar.span.began.order, false));
            // End the bar where the process's next operation begins, even if their times are equal.
            @let next = bars[at + 1..].iter().find(|next| next.lane == bar.lane && bar.span.ended.is_some());
            @let next = next.map_or(axis.right, |next| axis.x_of((next.span.began.order, false)));
            @let to = bar.span.ended.map_or(axis.right, |ended| axis.x_of((ended.order, true))).min(next);
            @let is_highlighted = highlights.named.contains(&bar.span.index);
            @let is_ok = bar.span.outcome == Outcome::Ok;
            rect x=(px(x)) y=(y - 6.0) width=(px(to - x)) height="12" rx="3" fill=(if is_highlighted { "#fde0dc" } else { "#e3e9ec" })
                stroke=(if is_highlighted { WRONG } else { SOFT }) stroke-dasharray=[(!is_ok).then_some("5 3")] {}
            text x=(px(x)) y=(y - 10.0) font-size="12" fill=(INK) {
                (bar.text)
                @if let Some(tooltip) = &bar.tooltip { title { (tooltip) } }
            }
            text x=(px(x)) y=(y + 17.0) font-size="10" fill=(SOFT) { (bar.note) }
            @if let Some((x, number)) = point {
                circle cx=(px(x)) cy=(y) r="8" fill="#2e7d32" {}
                text x=(px(x)) y=(y + 3.5) font-size="10" font-weight="bold" text-anchor="middle" fill="white" { (number) }
            }
        }
    };

    Panel { width: axis.right.max(bands.right()) + MARGIN, height: bottom + 14.0, body }
}

/// Returns each operation's linearization point and rank. A point lies within its bar and, where
/// possible, right of the previous point.
fn points(bars: &[Bar], axis: &Axis, highlights: &Highlights) -> Vec<Option<(f64, usize)>> {
    let mut points = vec![None; bars.len()];
    let mut ordered: Vec<(usize, usize)> =
        bars.iter().enumerate().filter_map(|(at, bar)| Some((*highlights.order.get(&bar.span.index)?, at))).collect();
    ordered.sort_by(Ord::cmp);
    let mut reached = 0.0_f64;
    for (number, at) in ordered {
        let span = &bars[at].span;
        let from = axis.x_of((span.began.order, false)) + axis.step / 2.0;
        let to = span.ended.map_or(axis.right, |ended| axis.x_of((ended.order, true))) - axis.step / 2.0;
        reached = (reached + 1.0).clamp(from, to.max(from));
        points[at] = Some((reached, number));
    }
    points
}
