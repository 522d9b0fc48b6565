//! Draws the state of each node around the onset of a violation: its replica of a key, or its view of the members.

use hearsay_checkers::Outcome;
use hearsay_engine::{Onset, Period, RunReport, Timeline, overdue_at};
use hearsay_support::svg::{px, shortened};
use maud::{Html, html};

use super::types::{Page, PageOperation};

const WIDTH: f64 = 1_300.0;
const LEFT: f64 = 70.0;
/// The margin that holds the final states.
const RIGHT: f64 = 170.0;
const ROW_HEIGHT: f64 = 24.0;
const BAR_HEIGHT: f64 = 18.0;
/// The approximate width of a character.
const LETTER: f64 = 6.5;
/// The rows above those of the nodes: the moments of the onset, the faults and the changes.
const HEADER_ROWS: usize = 3;
const NODES_MAX: usize = 24;
/// The number of changes before the onset that the diagram includes.
const EARLIER_CHANGES: usize = 3;
/// The shortest time that is shown on each side of the onset, in nanoseconds.
const MARGIN_MIN: u64 = 1_000_000_000;

/// The polled states that explain the violation of a model.
#[derive(Clone, Debug)]
pub struct PolledStates<'a> {
    /// The name of the model.
    pub model: &'a str,
    /// The states of the onset's key, or the views if it has no key.
    pub timeline: Timeline,
}

/// The diagram of one onset.
struct Diagram<'a> {
    report: &'a RunReport,
    onset: &'a Onset,
    changes: Vec<&'a PageOperation>,
    rows: Vec<(String, &'a [Period])>,
    from: u64,
    to: u64,
}

/// Renders the diagram for the violation of a model, if the run has shown the states.
pub(super) fn render_states(page: &Page<'_>, model: &str) -> Html {
    let Some(onset) = page.report.onset_of(model) else { return html! {} };
    let operations = Vec::from_iter(page.operations.iter().filter(|it| Some(&it.key) == onset.key.as_ref()));
    let polled = page.states.iter().find(|states| states.model == model).map(|states| &states.timeline);
    let read = results_by_node(&operations);
    let (caption, mut rows) = match (polled, &onset.key) {
        (Some(timeline), key) => (
            key.as_ref().map_or("The members in each node's view".to_owned(), |key| {
                format!("The value of {key} on each replica")
            }),
            Vec::from_iter(timeline.iter().map(|(node, periods)| (node.to_string(), periods.as_slice()))),
        ),
        (None, Some(key)) if !read.is_empty() => (
            format!("The value of {key} in the reads through each node"),
            Vec::from_iter(read.iter().map(|(node, periods)| (node.clone(), periods.as_slice()))),
        ),
        (None, _) => return html! {},
    };
    rows.retain(|(_, periods)| periods.iter().any(|period| period.state.is_some()));
    let omitted = rows.len().saturating_sub(NODES_MAX);
    let wrong = rows.iter().position(|(node, _)| Some(node) == onset.node.as_ref());
    if let Some(wrong) = wrong
        && wrong >= NODES_MAX
    {
        rows.swap(wrong, NODES_MAX - 1);
    }
    rows.truncate(NODES_MAX);

    let changes = operations.into_iter().filter(|it| it.f != "read" && it.outcome != Outcome::Fail).collect();
    html! {
        figure.states {
            figcaption { (caption) @if omitted > 0 { " (" (omitted) " more nodes are not shown)" } ". Ticks mark the observations." }
            div.scroll { (Diagram::new(page.report, onset, changes, rows).render(&caption)) }
        }
    }
}

/// Returns the results of the reads through each node, unless some result is not a single number.
fn results_by_node(operations: &[&PageOperation]) -> Vec<(String, Vec<Period>)> {
    let mut reads = Vec::from_iter(operations.iter().filter(|it| it.f == "read" && it.outcome == Outcome::Ok));
    reads.sort_by_key(|read| read.ended);
    let mut by_node = std::collections::BTreeMap::<(usize, &str), Vec<Period>>::new();
    for read in reads {
        let value = read.value.as_deref().filter(|value| !["null", "nil"].contains(value)).map(str::parse).transpose();
        let (Ok(value), Some(node), Some(time)) = (value, read.node.as_deref(), read.ended) else { return Vec::new() };
        // The name of a node may continue with its zone.
        let node = node.split(' ').next().unwrap_or(node);
        Period::add(by_node.entry((node.len(), node)).or_default(), time, Some(Option::<u64>::as_slice(&value)));
    }
    by_node.into_iter().map(|((_, node), periods)| (node.to_owned(), periods)).collect()
}

impl<'a> Diagram<'a> {
    fn new(
        report: &'a RunReport,
        onset: &'a Onset,
        changes: Vec<&'a PageOperation>,
        rows: Vec<(String, &'a [Period])>,
    ) -> Self {
        let earlier = changes.iter().map(|change| change.invoked).filter(|time| *time <= onset.from).rev();
        let first = earlier.take(EARLIER_CHANGES).chain(report.faults_of(onset).filter_map(|fault| fault.from));
        let first = first.fold(onset.from, u64::min);
        let last = report.faults_of(onset).filter_map(|fault| fault.to).fold(onset.to, u64::max);
        let verdict = report.verdicts.iter().map(|judged| &judged.verdict).find(|it| it.checker == onset.model);
        let last = verdict.and_then(overdue_at).map_or(last, |overdue| overdue.max(last));
        let margin = ((last - first) / 5).max(MARGIN_MIN);
        Diagram { report, onset, changes, rows, from: first.saturating_sub(margin / 2), to: last + margin }
    }

    fn x(&self, time: u64) -> f64 {
        let share = (time.clamp(self.from, self.to) - self.from) as f64 / (self.to - self.from) as f64;
        px(LEFT + share * (WIDTH - LEFT - RIGHT))
    }

    fn render(&self, caption: &str) -> Html {
        let bottom = top_of(HEADER_ROWS + self.rows.len());
        html! {
            svg viewBox={ "0 0 " (WIDTH) " " (bottom + ROW_HEIGHT) } role="img" aria-label=(caption) {
                (self.render_axis(bottom))
                (self.render_faults(bottom))
                (self.render_changes())
                @for (row, (node, periods)) in (HEADER_ROWS..).zip(&self.rows) { (self.render_node(row, node, periods)) }
                (self.render_moments(bottom))
            }
        }
    }

    fn render_axis(&self, bottom: f64) -> Html {
        let least = (self.to - self.from) / 12;
        let mut steps = (0..19).flat_map(|power| [1, 2, 5].map(|factor| factor * 10_u64.pow(power)));
        let step = steps.find(|step| *step >= least).unwrap_or(u64::MAX);
        html! {
            @for time in (self.from.div_ceil(step)..=self.to / step).map(|number| number * step) {
                line.grid x1=(self.x(time)) x2=(self.x(time)) y1=(top_of(1)) y2=(bottom) {}
                text.soft x=(self.x(time)) y=(bottom + 14.0) text-anchor="middle" { (time as f64 / 1e9) " s" }
            }
            text.soft x=(WIDTH - RIGHT + 12.0) y=(baseline(HEADER_ROWS - 1)) { "at the end of the run" }
        }
    }

    fn render_faults(&self, bottom: f64) -> Html {
        let periods = self.report.faults.iter().filter_map(|it| Some((it, it.from?, it.to.unwrap_or(u64::MAX))));
        let visible = Vec::from_iter(periods.filter(|(_, from, to)| *from < self.to && *to > self.from));
        // The faults of the onset keep their names where two labels would overlap.
        let mut taken = Vec::new();
        let (own, others): (Vec<_>, Vec<_>) =
            visible.into_iter().partition(|(it, ..)| self.onset.faults.contains(&it.id));
        html! {
            (row_label(1, "faults"))
            @for (fault, from, to) in own.into_iter().chain(others) {
                @let name = format!("{} {} ({})", fault.id, fault.name, fault.nodes);
                rect.fault x=(self.x(from)) width=(px(self.x(to) - self.x(from)).max(1.5)) y=(top_of(1)) height=(bottom - top_of(1)) {
                    title { (name) }
                }
                @if let Some(label) = [shortened(&name, 48), fault.id.clone()].into_iter().find(|it| reserve(&mut taken, self.x(from) + 3.0, it)) {
                    text.fault x=(self.x(from) + 3.0) y=(baseline(1)) { (label) }
                }
            }
        }
    }

    fn render_changes(&self) -> Html {
        let mut visible = Vec::from_iter(self.changes.iter().filter(|it| (self.from..self.to).contains(&it.invoked)));
        visible.dedup_by_key(|change| self.x(change.invoked) as u64);
        // The changes next to the onset get their labels first.
        visible.sort_by_key(|change| change.invoked.abs_diff(self.onset.from));
        let mut taken = Vec::new();
        html! {
            @if self.onset.key.is_some() { (row_label(2, "changes")) }
            @for change in visible {
                @let x = self.x(change.invoked);
                @let label = shortened(&describe_change(change), 32);
                line.change x1=(x) x2=(x) y1=(top_of(2) + 3.0) y2=(top_of(3) - 3.0) { title { (label) } }
                @if reserve(&mut taken, x + 4.0, &label) { text x=(x + 4.0) y=(baseline(2)) { (label) } }
            }
        }
    }

    /// Renders a bar for each period. A period lasts until the next poll that had another result, and a tick marks each
    /// poll.
    fn render_node(&self, row: usize, node: &str, periods: &[Period]) -> Html {
        let ends = periods.iter().skip(1).map(Period::first).chain([self.to]);
        let bars = periods.iter().zip(ends).filter(|(period, end)| self.x(*end) - self.x(period.first()) >= 0.5);
        let times = periods.iter().flat_map(|period| &period.times).filter(|time| (self.from..self.to).contains(time));
        let mut ticks = Vec::from_iter(times.map(|time| self.x(*time) as u64));
        ticks.dedup();
        let ticks = String::from_iter(ticks.iter().map(|x| format!("M{x} {}v3", top_of(row) + BAR_HEIGHT)));
        html! {
            (row_label(row, node))
            @for (period, end) in bars.filter(|(period, _)| period.state.is_some()) {
                @let x = self.x(period.first());
                @let width = px(self.x(end) - x);
                @let label = self.describe(node, period);
                @let is_wrong = Some(node) == self.onset.node.as_deref() && period.times.contains(&self.onset.to);
                rect.state.wrong[is_wrong] x=(x) width=(width) y=(top_of(row) + 3.0) height=(BAR_HEIGHT) { title { (label) } }
                @if text_width(&label) + 8.0 <= width { text x=(x + 4.0) y=(baseline(row)) { (label) } }
            }
            path.polls d=(ticks) {}
            @if let Some(last) = periods.last() {
                text x=(WIDTH - RIGHT + 12.0) y=(baseline(row)) { (shortened(&self.describe(node, last), 22)) }
            }
        }
    }

    fn render_moments(&self, bottom: f64) -> Html {
        let moments = [
            (self.onset.from, "right", "last right", "end", -4.0),
            (self.onset.to, "wrong", "first wrong", "start", 4.0),
        ];
        html! {
            @for (time, class, label, anchor, shift) in moments.into_iter().filter(|_| self.onset.node.is_some()) {
                line.moment.(class) x1=(self.x(time)) x2=(self.x(time)) y1="4" y2=(bottom) {}
                text.(class) x=(self.x(time) + shift) y=(baseline(0)) text-anchor=(anchor) { (label) }
            }
        }
    }

    fn describe(&self, node: &str, period: &Period) -> String {
        match (period.state.as_deref(), &self.onset.key) {
            (None, Some(_)) => "no replica".to_owned(),
            (None, None) => "no member".to_owned(),
            (Some([]), Some(_)) => "no value".to_owned(),
            (Some(values), Some(_)) => Vec::from_iter(values.iter().map(u64::to_string)).join(", "),
            (Some(members), None) => {
                // A view need not list its own node.
                let mut names =
                    Vec::from_iter(members.iter().map(|number| format!("n{number}")).chain([node.to_owned()]));
                names.sort_by(|one, other| (one.len(), one).cmp(&(other.len(), other)));
                names.dedup();
                names.join(" ")
            }
        }
    }
}

fn describe_change(change: &PageOperation) -> String {
    let value = if change.f == "delete" { None } else { change.value.as_ref().map(|value| format!(" {value}")) };
    let via = change.node.as_ref().map(|node| format!(" via {node}"));
    let doubt = if change.outcome == Outcome::Ok { "" } else { "?" };
    format!("{}{}{doubt}{}", change.f, value.unwrap_or_default(), via.unwrap_or_default())
}

/// Reserves the space for a label that starts at `x`, and returns whether it was free.
fn reserve(taken: &mut Vec<(f64, f64)>, x: f64, label: &str) -> bool {
    let end = x + text_width(label) + LETTER;
    let is_free = end <= WIDTH - RIGHT + LETTER && taken.iter().all(|(from, to)| end <= *from || *to <= x);
    taken.extend(is_free.then_some((x, end)));
    is_free
}

fn row_label(row: usize, label: &str) -> Html {
    html! { text.soft x=(LEFT - 8.0) y=(baseline(row)) text-anchor="end" { (label) } }
}

fn text_width(text: &str) -> f64 {
    LETTER * text.chars().count() as f64
}

fn top_of(row: usize) -> f64 {
    ROW_HEIGHT * row as f64
}

fn baseline(row: usize) -> f64 {
    top_of(row) + 16.0
}
