//! Operations as bars, a lane for each process.
//!
//! Times are in order, and not to scale: every beginning and end takes a step of its own, so that what overlaps can be seen
//! however short it is, and a step is as wide as the words need.

use std::collections::BTreeMap;

use hearsay_support::svg::{FAINT, INK, LETTER, MARGIN, Panel, SOFT, WRONG, px, shortened};
use maud::html;

use super::faults::Bands;
use super::operations::{DrawnOperations, Moment, OperationText, Span};
use crate::checker::case::Case;
use crate::history::event::{OpIndex, Outcome, ProcessId};
use crate::selection::relabel::Relabeler;
use crate::util::text;

const GUTTER: f64 = 130.0;
const LANE: f64 = 50.0;
/// Width of what is drawn if it is little, and of a step, which is less the more there are.
const WIDTH: f64 = 900.0;
const STEP: (f64, f64) = (16.0, 60.0);
/// Widths of letters.
const SMALL: f64 = LETTER * 12.0 / 13.0;
const SMALLEST: f64 = LETTER * 10.0 / 13.0;
const NAME_LETTERS_MAX: usize = 16;
/// Of what is beside a bar.
const LETTERS_MAX: usize = 32;
/// Of a text that is cut, what its tool tip has.
const TIP_LETTERS_MAX: usize = 600;

/// What is marked among the operations.
pub(super) struct Marks {
    /// The counterexample.
    pub(super) named: Vec<OpIndex>,
    /// Places in an order that explains them.
    pub(super) order: BTreeMap<OpIndex, usize>,
}

struct Bar {
    span: Span,
    lane: usize,
    /// Above it.
    text: String,
    /// Below it: its number, and how it ended.
    note: String,
    /// All of the text and the error, where there was no room.
    tip: Option<String>,
}

impl Bar {
    fn new(span: Span, lane: usize, OperationText { text, error }: OperationText) -> Bar {
        let ending = match span.outcome {
            Outcome::Ok => "",
            Outcome::Fail => ", failed",
            Outcome::Info => ", indeterminate",
        };
        let error = error.map_or_else(String::new, |error| format!(": {error}"));
        let (text, note) = (text, format!("{}{ending}{error}", span.index));
        let (short_text, short_note) = (shortened(&text, LETTERS_MAX), shortened(&note, LETTERS_MAX));
        let tip =
            (short_text != text || short_note != note).then(|| shortened(&format!("{text}\n{note}"), TIP_LETTERS_MAX));
        Bar { span, lane, text: short_text, note: short_note, tip }
    }

    fn width(&self) -> f64 {
        let letters = |text: &str| text.chars().count() as f64 + 1.5;
        (letters(&self.text) * SMALL).max(letters(&self.note) * SMALLEST)
    }
}

/// A beginning (`false`) or an end (`true`). Beginnings come first where times touch: then operations overlap.
type Event = (u64, bool);

/// Where events lie, from left to right.
struct Axis {
    events: Vec<(Event, Option<u64>, f64)>,
    step: f64,
    right: f64,
}

impl Axis {
    fn of(bars: &[Bar]) -> Axis {
        let event = |moment: Moment, is_end| ((moment.order, is_end), moment.time);
        let begun = bars.iter().map(|bar| event(bar.span.began, false));
        let ended = bars.iter().filter_map(|bar| bar.span.ended.map(|ended| event(ended, true)));
        let mut sorted: Vec<(Event, Option<u64>)> = begun.chain(ended).collect();
        sorted.sort_unstable();
        sorted.dedup_by_key(|(event, _)| *event);

        let step = (WIDTH / (sorted.len() as f64 + 1.0)).clamp(STEP.0, STEP.1);
        let mut free_from: BTreeMap<usize, f64> = BTreeMap::new();
        let mut x = GUTTER;
        let place = |(event, time): (Event, Option<u64>)| {
            x += step;
            let begin_here = || bars.iter().filter(|bar| event == (bar.span.began.order, false));
            x = begin_here().filter_map(|bar| free_from.get(&bar.lane)).copied().fold(x, f64::max);
            for bar in begin_here() {
                free_from.insert(bar.lane, x + bar.width());
            }
            (event, time, x)
        };
        let events: Vec<_> = sorted.into_iter().map(place).collect();
        let right = free_from.into_values().fold(x + 1.5 * step, f64::max);
        Axis { events, step, right }
    }

    fn x_of(&self, event: Event) -> f64 {
        self.events[self.events.partition_point(|(other, ..)| *other < event)].2
    }

    /// Where something happened between two events.
    fn x_between(&self, time: u64) -> f64 {
        let next = self.events.partition_point(|(_, other, _)| other.is_none_or(|other| other < time));
        let x = |at: usize| self.events.get(at).map_or(self.right, |(.., x)| *x);
        if next == 0 { GUTTER } else { f64::midpoint(x(next - 1), x(next)) }
    }

    /// Times with their places, as many as there is room for.
    fn ticks(&self) -> Vec<(f64, String)> {
        let mut ticks: Vec<(f64, String)> = Vec::new();
        for (_, time, x) in &self.events {
            let Some(label) = time.map(text::format_seconds) else { continue };
            let has_room =
                |(last, text): &(f64, String)| *x > last + SMALL * (text.len() as f64 + 1.0) && *text != label;
            if ticks.last().is_none_or(has_room) {
                ticks.push((*x, label));
            }
        }
        ticks
    }
}

/// The operations at the places `shown`. `checker`: whose verdict they explain.
pub(super) fn lanes(case: &Case, checker: &str, told: &DrawnOperations<'_>, shown: &[usize], marks: &Marks) -> Panel {
    let mut processes: Vec<ProcessId> = Vec::new();
    let bar = |at: &usize| {
        let span = told.spans[*at];
        let lane = processes.iter().position(|process| *process == span.process).unwrap_or_else(|| {
            processes.push(span.process);
            processes.len() - 1
        });
        Bar::new(span, lane, told.words(*at))
    };
    let bars: Vec<Bar> = shown.iter().map(bar).collect();
    let axis = Axis::of(&bars);
    let times = || axis.events.iter().filter_map(|(_, time, _)| *time);
    let (first, last) = (times().min().unwrap_or(u64::MAX), times().max().unwrap_or(0));
    let in_force = case.faults.iter().filter(|fault| fault.from <= last && fault.to >= first);
    let bands = Bands::new(in_force, |time| axis.x_between(time));
    let top = bands.height() + 20.0;
    let bottom = top + LANE * processes.len() as f64;
    let mut names = Relabeler::new(case, checker);
    let names: Vec<String> = processes.iter().map(|process| names.names(&process.to_string())).collect();
    let points = points(&bars, &axis, marks);
    let body = html! {
        (bands.draw(0.0, bottom))
        @for (x, label) in axis.ticks() {
            rect x=(px(x)) y=(top - 14.0) width="1" height=(bottom - top + 14.0) fill=(FAINT) {}
            text x=(px(x + 3.0)) y=(top - 4.0) font-size="11" fill=(SOFT) { (label) }
        }
        @for (lane, name) in names.iter().enumerate() {
            @let y = top + LANE * lane as f64 + 30.0;
            text x=(MARGIN) y=(y + 5.0) { (shortened(name, NAME_LETTERS_MAX)) }
            rect x=(GUTTER) y=(y) width=(px(axis.right - GUTTER)) height="1" fill=(FAINT) {}
        }
        @for (at, (bar, point)) in bars.iter().zip(points).enumerate() {
            @let y = top + LANE * bar.lane as f64 + 30.0;
            @let x = axis.x_of((bar.span.began.order, false));
            // What a process does next begins behind it, in the same moment too.
            @let next = bars[at + 1..].iter().find(|next| next.lane == bar.lane && bar.span.ended.is_some());
            @let next = next.map_or(axis.right, |next| axis.x_of((next.span.began.order, false)));
            @let to = bar.span.ended.map_or(axis.right, |ended| axis.x_of((ended.order, true))).min(next);
            @let is_named = marks.named.contains(&bar.span.index);
            @let is_sure = bar.span.outcome == Outcome::Ok;
            rect x=(px(x)) y=(y - 6.0) width=(px(to - x)) height="12" rx="3" fill=(if is_named { "#fde0dc" } else { "#e3e9ec" })
                stroke=(if is_named { WRONG } else { SOFT }) stroke-dasharray=[(!is_sure).then_some("5 3")] {}
            text x=(px(x)) y=(y - 10.0) font-size="12" fill=(INK) {
                (bar.text)
                @if let Some(tip) = &bar.tip { title { (tip) } }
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

/// Where each operation can have taken effect, and its place in the order: as far right as what was before it, and within its bar.
fn points(bars: &[Bar], axis: &Axis, marks: &Marks) -> Vec<Option<(f64, usize)>> {
    let mut points = vec![None; bars.len()];
    let mut ordered: Vec<(usize, usize)> =
        bars.iter().enumerate().filter_map(|(at, bar)| Some((*marks.order.get(&bar.span.index)?, at))).collect();
    ordered.sort_unstable();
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
