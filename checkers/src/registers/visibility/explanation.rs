//! Explains paths and cycles of the visibility graph in sentences.

use super::cycles::{EdgeGraph, EdgeKind, Overwrite, Step};
use crate::history::event::{Function, OpIndex};
use crate::history::registers::RegisterOp;
use crate::registers::reads_from::{Graph, Impossible};
use crate::util::text;

/// The sentences that explain a violation, and the operations that they mention.
#[derive(Debug, Default)]
pub(crate) struct Explanation {
    pub(crate) sentences: Vec<String>,
    pub(crate) operations: Vec<OpIndex>,
}

/// A function that builds the graph from which an overwrite edge was derived, or the full graph for
/// `None`.
pub(crate) type GraphBefore<'w> = dyn Fn(Option<&Overwrite>) -> EdgeGraph<'w> + 'w;

pub(crate) struct Explainer<'g, 'h> {
    pub(crate) graph: &'g Graph<'h>,
    pub(crate) explanation: Explanation,
}

impl Explainer<'_, '_> {
    pub(crate) fn new<'g, 'h>(graph: &'g Graph<'h>) -> Explainer<'g, 'h> {
        Explainer { graph, explanation: Explanation::default() }
    }

    fn describe(&mut self, op: &RegisterOp) -> String {
        let registers = self.graph.registers;
        self.explanation.operations.push(op.index);
        let (key, value, index) = (registers.key_of(op), registers.text_of(op.value()), op.index);
        match op.f {
            Function::Read => format!("read {value} from {key} ({index})"),
            Function::Write => format!("wrote {value} to {key} ({index})"),
            Function::Delete => format!("deleted {key} ({index})"),
            other => unreachable!("{} is not a register operation", other.as_str()),
        }
    }

    fn version(&self, node: u32) -> String {
        let op = self.graph.op(node);
        match op.f {
            Function::Delete => format!("the deletion of {} ({})", self.graph.registers.key_of(op), op.index),
            _ => self.graph.registers.text_of(op.value()),
        }
    }

    /// Describes a path, such as `Process 1 wrote 5 to x (op 0), then wrote 7 to y (op 2); process
    /// 3 read 7 from y (op 4).`
    fn describe_path(&mut self, from: u32, path: &[Step]) -> String {
        let first = self.graph.op(from);
        let mut text = format!("{} {}", first.process, self.describe(first));
        for (at, step) in path.iter().enumerate() {
            // Mention only the endpoints of a run of session edges.
            let continues = step.because == EdgeKind::Session
                && path.get(at + 1).is_some_and(|next| next.because == EdgeKind::Session);
            if continues {
                continue;
            }
            let op = self.graph.op(step.to);
            text += &match step.because {
                EdgeKind::Session => format!(", then {}", self.describe(op)),
                EdgeKind::ReadFrom => format!("; {} {}", op.process, self.describe(op)),
                EdgeKind::Overwrite(_) => {
                    format!("; that write must precede the following write: {} {}", op.process, self.describe(op))
                }
            };
        }
        text::capitalized(&text) + "."
    }

    pub(crate) fn impossible(mut self, impossible_read: Impossible) -> Explanation {
        let registers = self.graph.registers;
        let (Impossible::ThinAir { read } | Impossible::FailedWrite { read, .. } | Impossible::LaterWrite { read, .. }) =
            impossible_read;
        let read = registers.ops[read as usize];
        let (did, value) = (self.describe(&read), registers.text_of(read.value()));
        self.explanation.sentences.push(format!("Key {}: {} {did}.", registers.key_of(&read), read.process));
        let reason = match impossible_read {
            Impossible::ThinAir { .. } => format!("No client wrote {value}."),
            Impossible::FailedWrite { write, .. } => {
                let write = registers.ops[write as usize];
                self.explanation.operations.push(write.index);
                format!("The only write of {value}, by {} ({}), definitely failed.", write.process, write.index)
            }
            Impossible::LaterWrite { write, .. } => {
                let write = registers.ops[write as usize];
                self.explanation.operations.push(write.index);
                format!("{value} was not written until later, by {} ({}).", write.process, write.index)
            }
        };
        self.explanation.sentences.push(text::capitalized(&reason));
        self.explanation
    }

    /// Explains a cycle that consists only of session and reads-from edges.
    pub(crate) fn causal_cycle(mut self, from: u32, path: &[Step]) -> Explanation {
        let text = self.describe_path(from, path);
        self.explanation.sentences.push(text);
        self.explanation.sentences.push(
            "These operations form a causal cycle: each would have to precede itself, so no valid order exists."
                .to_owned(),
        );
        self.explanation
    }

    /// Explains a read that returned the initial version although `change` was visible to it.
    pub(crate) fn initial_read(mut self, edge_graph: &GraphBefore<'_>, change: u32, read: u32) -> Explanation {
        let op = self.graph.op(read);
        let key = self.graph.registers.key_of(op);
        if let Some(path) = edge_graph(None).shortest(change, read) {
            self.explain_overwrites(edge_graph, &path, &mut Vec::new());
            let text = self.describe_path(change, &path);
            self.explanation.sentences.push(format!("Key {key}: {text}"));
        }
        let version = self.version(change);
        self.explanation.sentences.push(format!(
            "So {version} was visible to the last of these reads, but that read returned null, the initial value \
             of {key}."
        ));
        self.explanation
    }

    /// Explains each overwrite edge on a path once, after the edges from which it was derived.
    fn explain_overwrites(&mut self, edge_graph: &GraphBefore<'_>, path: &[Step], explained: &mut Vec<Overwrite>) {
        for step in path {
            let EdgeKind::Overwrite(edge) = step.because else { continue };
            if explained.contains(&edge) {
                continue;
            }
            explained.push(edge);
            let Some(path) = edge_graph(Some(&edge)).shortest(edge.older, edge.read) else { continue };
            self.explain_overwrites(edge_graph, &path, explained);
            let text = self.describe_path(edge.older, &path);
            let read = self.graph.op(edge.read);
            self.explanation.operations.push(read.index);
            self.explanation.operations.push(self.graph.op(edge.newer).index);
            let (older, newer) = (self.version(edge.older), self.version(edge.newer));
            let key = self.graph.registers.key_of(read);
            self.explanation.sentences.push(format!(
                "{text} The last read returned {newer} when {older} was already visible to it, so {older} must \
                 precede {newer} in the version order of {key}."
            ));
        }
    }

    /// Explains a cycle that contains overwrite edges and begins at node `start`.
    pub(crate) fn contradiction(mut self, edge_graph: &GraphBefore<'_>, start: u32, cycle: &[Step]) -> Explanation {
        let key = self.graph.registers.key_of(self.graph.op(start)).to_owned();
        let overwrites: Vec<Overwrite> = cycle
            .iter()
            .filter_map(|step| match step.because {
                EdgeKind::Overwrite(edge) => Some(edge),
                _ => None,
            })
            .collect();
        self.explain_overwrites(edge_graph, cycle, &mut Vec::new());
        // Describe the runs of other edges that connect the overwrite edges.
        let mut at = 0;
        while at < cycle.len() {
            let from = if at == 0 { start } else { cycle[at - 1].to };
            let run = cycle[at..].iter().take_while(|step| !matches!(step.because, EdgeKind::Overwrite(_))).count();
            if run > 0 {
                let text = self.describe_path(from, &cycle[at..at + run]);
                self.explanation.sentences.push(text);
            }
            at += run.max(1);
        }
        let (last, first) = (overwrites.last(), overwrites.first());
        if let (Some(last), Some(first)) = (last, first) {
            let sentence = if overwrites.len() == 1 {
                let (older, newer) = (self.version(first.older), self.version(first.newer));
                format!(
                    "But these operations put {newer} before {older}. No version order of {key} satisfies both \
                     constraints."
                )
            } else {
                format!(
                    "These constraints form a cycle in which {} must precede itself, so no valid version order \
                     exists.",
                    self.version(if last.newer == first.older { first.older } else { start })
                )
            };
            self.explanation.sentences.push(sentence);
        }
        self.explanation
    }
}
