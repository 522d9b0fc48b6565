//! Decides a key whose ambiguous `null` reads fit none of the orders that [`super::deletes`] tries.
//!
//! The search takes a read that fits no delete, and assumes in turn that it observed each possible
//! version. If every assumption leads to a cycle, the guarantee is violated.

use std::collections::{BTreeMap, BTreeSet};

use super::deletes::{may_observe, unexplained_read};
use super::explanation::{Explanation, explain_cycle};
use super::graph::{Version, VersionGraph};
use crate::checker::guarantee::Guarantee;
use hearsay_history::registers::Registers;
use hearsay_history::util::partial_order::find_cycle;

/// The maximum total size of the graphs that the search of one key builds.
const WORK_MAX: usize = 500_000;
/// The maximum number of simultaneous assumptions.
const DEPTH_MAX: usize = 64;

/// The result of the search.
pub(crate) enum Decision {
    Holds,
    Violated(Explanation),
    Undecided,
}

/// Decides the guarantee for an acyclic graph.
pub(crate) fn decide(graph: &VersionGraph<'_>, guarantee: Guarantee, registers: &Registers) -> Decision {
    Search { guarantee, registers, assumed: BTreeMap::new(), work: 0 }.decide(graph)
}

struct Search<'r> {
    registers: &'r Registers,
    guarantee: Guarantee,
    /// The node that each `null` read is assumed to have observed, by the read's position.
    assumed: BTreeMap<u32, u32>,
    work: usize,
}

impl Search<'_> {
    fn decide(&mut self, graph: &VersionGraph<'_>) -> Decision {
        if let Some(cycle) = find_cycle(graph.nodes.len(), &graph.families, &[]) {
            return Decision::Violated(explain_cycle(graph, self.registers, &cycle));
        }
        let Some(position) = unexplained_read(graph, self.guarantee) else { return Decision::Holds };
        let history = graph.history;
        let read = graph.history.operation(position);

        // The text explains one assumption, but the counterexample needs the operations that refute each.
        let mut example = None;
        let mut operations = vec![read.index];
        // The latest delete is the most likely source, and the initial version the least likely.
        for (node, candidate) in graph.nodes.iter().enumerate().rev() {
            let source = match candidate.version {
                Version::Initial => "the initial value".to_owned(),
                Version::Deleted(delete) if may_observe(read, history.operation(delete)) => {
                    format!("the delete ({})", history.operation(delete).index)
                }
                _ => continue,
            };
            self.work += graph.visits.len() + graph.nodes.len();
            if self.work > WORK_MAX || self.assumed.len() >= DEPTH_MAX {
                return Decision::Undecided;
            }
            self.assumed.insert(position, node as u32);
            let decision =
                self.decide(&VersionGraph::assuming(history, self.guarantee, graph.semantics, &self.assumed));
            self.assumed.remove(&position);
            let Decision::Violated(mut explanation) = decision else { return decision };
            operations.append(&mut explanation.operations);
            example.get_or_insert((source, explanation));
        }

        let (source, mut explanation) = example.expect("the initial version is a candidate");
        let claim = format!(
            "Key {}: {} read null ({}), which neither the initial value nor any delete explains. For example, \
             suppose that it observed {source}.",
            history.key,
            self.registers.process(read),
            read.index
        );
        explanation.sentences.insert(0, claim);
        let mut listed = BTreeSet::new();
        explanation.operations = operations.into_iter().filter(|index| listed.insert(*index)).collect();
        Decision::Violated(explanation)
    }
}
