//! Renders the lattice of models, with stronger models above weaker ones.

use hearsay_support::svg::{INK, LETTER, MARGIN, Panel, SOFT, WRONG, heading, picture};
use maud::html;

use crate::selection::lattice::Lattice;
use crate::verdict::Judgement;

/// The center of each model's box.
const POSITIONS: &[(&str, f64, f64)] = &[
    ("linearizable", 560.0, 28.0),
    ("two-atomic", 80.0, 128.0),
    ("regular", 205.0, 128.0),
    ("monotonic-quorum-reads", 345.0, 128.0),
    ("sequential", 490.0, 128.0),
    ("causal-convergence", 790.0, 128.0),
    ("causal-memory", 970.0, 128.0),
    ("safe", 205.0, 228.0),
    ("monotonic-writes", 650.0, 228.0),
    ("writes-follow-reads", 830.0, 228.0),
    ("causal", 960.0, 228.0),
    ("pram", 1060.0, 228.0),
    ("monotonic-reads", 420.0, 328.0),
    ("read-your-writes", 680.0, 328.0),
    ("strict-serializable", 560.0, 28.0),
    ("strong-session-serializable", 300.0, 108.0),
    ("strong-snapshot-isolation", 800.0, 108.0),
    ("serializable", 200.0, 188.0),
    ("strong-session-snapshot-isolation", 640.0, 188.0),
    ("snapshot-isolation", 200.0, 268.0),
    ("parallel-snapshot-isolation", 540.0, 268.0),
    ("prefix-consistency", 850.0, 268.0),
    ("consistent-view", 320.0, 348.0),
    ("transactional-causal", 720.0, 348.0),
    ("session-read-atomic", 720.0, 428.0),
    ("read-atomic", 440.0, 508.0),
    ("session-read-committed", 820.0, 508.0),
    ("read-committed", 600.0, 588.0),
    ("read-uncommitted", 600.0, 668.0),
];

/// Returns the fill and stroke colors.
fn colors(judgement: Judgement) -> (&'static str, &'static str) {
    match judgement {
        Judgement::Holds => ("#dff3e3", "#2e7d32"),
        Judgement::Violated => ("#fde0dc", WRONG),
        Judgement::Unknown => ("#eceff1", SOFT),
    }
}

impl Lattice {
    /// Renders the lattice as SVG. Stronger models are above weaker ones. Models that hold are
    /// green, and violated models are red.
    pub fn to_svg(&self) -> String {
        let position_of =
            |model: &str| POSITIONS.iter().find(|(name, ..)| *name == model).expect("every model has a position");
        let lowest = self.standings.iter().map(|standing| position_of(standing.model).2).fold(0.0, f64::max);
        let is_of_registers = self.standings.iter().any(|standing| standing.model == "linearizable");
        let family = if is_of_registers { "Register consistency models" } else { "Transaction isolation levels" };
        let highlighted = [self.strongest(), self.weakest_broken()].concat();

        let body = html! {
            @for (stronger, weaker) in self.implications() {
                @let (_, x1, y1) = position_of(stronger);
                @let (_, x2, y2) = position_of(weaker);
                path d={ "M" (x1) " " (y1 + 18.0) "L" (x2) " " (y2 - 18.0) } stroke="#b0bec5" stroke-width="1.5" {}
            }
            @for standing in &self.standings {
                @let (_, x, y) = position_of(standing.model);
                @let (fill, line) = colors(standing.judgement);
                @let width = standing.model.len() as f64 * LETTER + 22.0;
                rect x=(x - width / 2.0) y=(y - 18.0) width=(width) height="36" rx="7" fill=(fill) stroke=(line)
                    stroke-width=(if highlighted.contains(&standing.model) { 3 } else { 1 }) {}
                text x=(x) y=(y + 5.0) text-anchor="middle" fill=(INK) { (standing.model) }
            }
            @for (at, judgement) in [Judgement::Holds, Judgement::Violated, Judgement::Unknown].into_iter().enumerate() {
                @let x = MARGIN + 100.0 * at as f64;
                @let (fill, line) = colors(judgement);
                rect x=(x) y=(lowest + 46.0) width="16" height="16" rx="4" fill=(fill) stroke=(line) {}
                text x=(x + 22.0) y=(lowest + 59.0) { (judgement) }
            }
            text x="330" y=(lowest + 59.0) fill=(SOFT) {
                "Thick border: strongest that hold, weakest violated. Line: the upper model implies the lower \
                 one."
            }
        };

        let title = format!("{family}: verdicts for this history");
        picture("Which models hold", &[heading(&title, &[]), Panel { width: 1_120.0, height: lowest + 80.0, body }])
    }
}
