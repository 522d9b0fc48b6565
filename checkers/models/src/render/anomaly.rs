//! Renders an anomaly as SVG: its transactions from top to bottom, with an arrow for each
//! dependency.
//!
//! The last arrow leads back to the first transaction and closes the cycle. The font is monospaced,
//! so boxes can be sized without font metrics. Write dependencies and read dependencies are blue,
//! anti-dependencies are red, and ordering edges are gray.

use hearsay_support::svg::{LINE, MARGIN, Panel, WRONG, arrow, heading, picture, shortened};
use maud::html;

use crate::transactions::checker::transactions;
use crate::transactions::finding::Finding;
use crate::transactions::inference::findings::transaction_text;
use crate::transactions::isolation::check::LevelChecker;
use crate::transactions::isolation::exemptions::check_with_exemptions;
use crate::transactions::level::Level;
use crate::verdict::options::CheckOptions;
use hearsay_history::History;
use hearsay_history::transactions::TransactionHistory;

/// The width of a character, in pixels.
const CHAR_WIDTH: f64 = 8.0;
/// The height of a transaction's box, in pixels.
const BOX_HEIGHT: f64 = 40.0;
/// The space between two boxes, which holds an arrow's label.
const GAP: f64 = 56.0;
/// The maximum number of characters in a line.
const CHARS_MAX: usize = 110;

/// Renders an anomaly as an SVG diagram.
pub fn anomaly_svg(history: &TransactionHistory, finding: &Finding) -> String {
    let title = title(finding);
    picture(&title, &[heading(&title, &[]), anomaly_panel(history, finding)])
}

/// Returns the name and description of an anomaly.
pub(crate) fn title(finding: &Finding) -> String {
    format!("{}: {}", finding.anomaly, finding.anomaly.meaning())
}

/// Renders the transactions of an anomaly and the edges between them.
pub(crate) fn anomaly_panel(history: &TransactionHistory, finding: &Finding) -> Panel {
    let truncate = |text: String| shortened(&text, CHARS_MAX);
    let boxes: Vec<String> = finding.transactions.iter().map(|id| truncate(transaction_text(history, *id))).collect();
    let reasons: Vec<String> =
        finding.edges.iter().map(|edge| truncate(format!("{}: {}", edge.label, edge.reason))).collect();
    let is_cycle = boxes.len() > 1 && reasons.len() == boxes.len();
    // The text below the boxes explains the closing edge, or the anomaly if it is not a cycle.
    let (below, gap) = match reasons.last() {
        Some(last) if is_cycle => (vec![last.clone()], GAP),
        _ => (finding.sentences.iter().skip(boxes.len()).cloned().map(truncate).collect(), GAP / 4.0),
    };

    let width_of =
        |texts: &[String]| texts.iter().map(|text| text.chars().count()).max().unwrap_or(0) as f64 * CHAR_WIDTH;
    let between = &reasons[..reasons.len().saturating_sub(1)];
    let box_width = width_of(&boxes).max(width_of(between) + 3.0 * CHAR_WIDTH) + 2.0 * CHAR_WIDTH;
    let top = |at: usize| MARGIN / 2.0 + at as f64 * (BOX_HEIGHT + gap);
    let right = MARGIN + box_width;
    let side = MARGIN + box_width + 48.0;
    let first = top(0) + BOX_HEIGHT / 2.0;
    let end = top(boxes.len()) - gap + 2.0 * LINE;

    let body = html! {
        g font-family="monospace" {
            @for (at, label) in boxes.iter().enumerate() {
                rect x=(MARGIN) y=(top(at)) width=(box_width) height=(BOX_HEIGHT) rx="5" fill="#f4f4f0" stroke="#444444" {}
                text x=(MARGIN + CHAR_WIDTH) y=(top(at) + BOX_HEIGHT / 2.0 + 5.0) { (label) }
            }
            @for (at, (edge, reason)) in finding.edges.iter().zip(&reasons).enumerate() {
                @let color = color(edge.label);
                @if at + 1 < boxes.len() {
                    @let x = MARGIN + 2.0 * CHAR_WIDTH;
                    @let from = top(at) + BOX_HEIGHT;
                    @let to = top(at + 1);
                    (arrow(format_args!("M{x} {from}"), (x, from), (x, to), color, None))
                    text x=(x + 2.0 * CHAR_WIDTH) y=(f64::midpoint(from, to) + 4.0) fill=(color) { (reason) }
                } @else if is_cycle {
                    // The closing edge runs up the right side, with rounded corners.
                    @let last = top(at) + BOX_HEIGHT / 2.0;
                    @let turn = side - 10.0;
                    @let below = last - 10.0;
                    @let above = first + 10.0;
                    @let route = format!("M{right} {last}H{turn}Q{side} {last} {side} {below}V{above}Q{side} {first} {turn} {first}");
                    (arrow(route, (turn, first), (right, first), color, None))
                }
            }
            @for (at, label) in below.iter().enumerate() {
                @let color = finding.edges.last().filter(|_| is_cycle).map_or(WRONG, |edge| color(edge.label));
                text x=(MARGIN) y=(end + LINE * at as f64) fill=(color) { (label) }
            }
        }
    };

    let width = (if is_cycle { side } else { right }).max(MARGIN + width_of(&below)) + MARGIN;
    Panel { width, height: end + LINE * below.len() as f64, body }
}

fn color(label: &str) -> &'static str {
    match label {
        "rw" => WRONG,
        "ww" | "wr" => "#1f4e9e",
        _ => "#5f5f5f",
    }
}

/// Returns the title and panel of the anomaly that violates a level, if there is one.
pub(crate) fn violation_panel(history: &History<'_>, level: Level, options: &CheckOptions) -> Option<(String, Panel)> {
    let history = transactions(history).ok()?;
    let checker = LevelChecker::new(history, &options.transactions);
    let broken_by = check_with_exemptions(&checker, level, options).verdict.broken_by?;
    Some((title(&broken_by), anomaly_panel(history, &broken_by)))
}
