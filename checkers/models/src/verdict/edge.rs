//! The edges of a verdict's dependency cycle.
//!
//! The JSON output lists them in [`Verdict::evidence`], as `edge:A:B`.

use super::{Judgement, Verdict};
use hearsay_history::event::OpIndex;

const PREFIX: &str = "edge:";

/// An order between two operations of a counterexample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edge<'a> {
    /// The operation that must come first.
    pub from: OpIndex,
    /// The operation that must come second.
    pub to: OpIndex,
    /// The sentence of the explanation that gives the reason.
    pub sentence: &'a str,
}

impl Verdict {
    /// Returns the explained edges of a cycle of transactions, in order. Other verdicts have none.
    pub fn edges(&self) -> Vec<Edge<'_>> {
        if self.judgement != Judgement::Violated {
            return Vec::new();
        }

        let mut entries: Vec<_> = self.evidence.iter().collect();
        entries.sort_by(|a, b| a.1.total_cmp(b.1));
        let edge = |(name, position): (&String, &f64)| {
            let (from, to) = name.strip_prefix(PREFIX)?.split_once(':')?;
            let sentence = self.explanation.get(*position as usize)?;
            Some(Edge { from: OpIndex(from.parse().ok()?), to: OpIndex(to.parse().ok()?), sentence })
        };
        entries.into_iter().filter_map(edge).collect()
    }

    /// Records an edge, unless the explanation omits its sentence.
    pub fn add_edge(&mut self, from: OpIndex, to: OpIndex, sentence: &str) {
        if let Some(position) = self.explanation.iter().position(|explained| explained == sentence) {
            self.count(format!("{PREFIX}{}:{}", from.0, to.0), position as u64);
        }
    }
}
