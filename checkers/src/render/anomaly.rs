//! An anomaly as a picture (SVG): its transactions from top to bottom, and an arrow for why each must come before the next.
//!
//! The last arrow leads back to the first transaction and is the contradiction. Letters are of one width, so that boxes can be
//! sized without a font. Colours keep apart dependencies (blue), what was overwritten (red) and order (grey).

use hearsay_support::svg::{LINE, MARGIN, Panel, WRONG, arrow, heading, picture, shortened};
use maud::html;

use crate::checker::case::Case;
use crate::history::transactions::TransactionHistory;
use crate::transactions::checker::transactions;
use crate::transactions::finding::Finding;
use crate::transactions::inference::findings::transaction_text;
use crate::transactions::isolation::check::LevelChecker;
use crate::transactions::isolation::exemptions::check_with_exemptions;
use crate::transactions::level::Level;
use crate::verdict::options::CheckOptions;

/// Width of a letter of the boxes, pixels.
const LETTER: f64 = 8.0;
const BOX: f64 = 40.0;
/// Between two boxes: the place of an arrow's label.
const GAP: f64 = 56.0;
/// Letters of a line that are shown.
const LETTERS_MAX: usize = 110;

/// Draws an anomaly.
pub fn anomaly_svg(history: &TransactionHistory, finding: &Finding) -> String {
    let title = title(finding);
    picture(&title, &[heading(&title, &[]), anomaly_panel(history, finding)])
}

/// The name of an anomaly, and what it means.
pub(crate) fn title(finding: &Finding) -> String {
    format!("{}: {}", finding.anomaly, finding.anomaly.meaning())
}

/// The transactions of an anomaly, and what leads from one to the next.
pub(crate) fn anomaly_panel(history: &TransactionHistory, finding: &Finding) -> Panel {
    let short = |text: String| shortened(&text, LETTERS_MAX);
    let boxes: Vec<String> = finding.transactions.iter().map(|id| short(transaction_text(history, *id))).collect();
    let reasons: Vec<String> =
        finding.edges.iter().map(|edge| short(format!("{}: {}", edge.label, edge.reason))).collect();
    let is_cycle = boxes.len() > 1 && reasons.len() == boxes.len();
    // Below the boxes: what leads back to the first, or what is wrong if that is no cycle.
    let (below, gap) = match reasons.last().filter(|_| is_cycle) {
        Some(last) => (vec![last.clone()], GAP),
        None => (finding.sentences.iter().skip(boxes.len()).cloned().map(short).collect(), GAP / 4.0),
    };
    let width_of = |texts: &[String]| texts.iter().map(|text| text.chars().count()).max().unwrap_or(0) as f64 * LETTER;
    let between = &reasons[..reasons.len().saturating_sub(1)];
    let inner = width_of(&boxes).max(width_of(between) + 3.0 * LETTER) + 2.0 * LETTER;
    let top = |at: usize| MARGIN / 2.0 + at as f64 * (BOX + gap);
    let (right, side, first) = (MARGIN + inner, MARGIN + inner + 48.0, top(0) + BOX / 2.0);
    let end = top(boxes.len()) - gap + 2.0 * LINE;
    let body = html! {
        g font-family="monospace" {
            @for (at, words) in boxes.iter().enumerate() {
                rect x=(MARGIN) y=(top(at)) width=(inner) height=(BOX) rx="5" fill="#f4f4f0" stroke="#444444" {}
                text x=(MARGIN + LETTER) y=(top(at) + BOX / 2.0 + 5.0) { (words) }
            }
            @for (at, (edge, reason)) in finding.edges.iter().zip(&reasons).enumerate() {
                @let colour = colour(edge.label);
                @if at + 1 < boxes.len() {
                    @let (x, from, to) = (MARGIN + 2.0 * LETTER, top(at) + BOX, top(at + 1));
                    (arrow(format_args!("M{x} {from}"), (x, from), (x, to), colour, None))
                    text x=(x + 2.0 * LETTER) y=(f64::midpoint(from, to) + 4.0) fill=(colour) { (reason) }
                } @else if is_cycle {
                    // Back beside the boxes, with round corners.
                    @let last = top(at) + BOX / 2.0;
                    @let (turn, below, above) = (side - 10.0, last - 10.0, first + 10.0);
                    @let way = format!("M{right} {last}H{turn}Q{side} {last} {side} {below}V{above}Q{side} {first} {turn} {first}");
                    (arrow(way, (turn, first), (right, first), colour, None))
                }
            }
            @for (at, words) in below.iter().enumerate() {
                @let colour = finding.edges.last().filter(|_| is_cycle).map_or(WRONG, |edge| colour(edge.label));
                text x=(MARGIN) y=(end + LINE * at as f64) fill=(colour) { (words) }
            }
        }
    };
    let width = (if is_cycle { side } else { right }).max(MARGIN + width_of(&below)) + MARGIN;
    Panel { width, height: end + LINE * below.len() as f64, body }
}

fn colour(label: &str) -> &'static str {
    match label {
        "rw" => WRONG,
        "ww" | "wr" => "#1f4e9e",
        _ => "#5f5f5f",
    }
}

/// What breaks a level: its name with its meaning, and its picture.
pub(crate) fn broken_panel(case: &Case, level: Level, options: &CheckOptions) -> Option<(String, Panel)> {
    let history = transactions(case).ok()?;
    let study = LevelChecker::new(&history, &options.transactions);
    let broken_by = check_with_exemptions(&study, level, options).verdict.broken_by?;
    Some((title(&broken_by), anomaly_panel(&history, &broken_by)))
}
