//! Explains paths and cycles of the visibility graph in sentences.
//!
//! The nodes of the graph are operations. A *session edge* leads to a later operation of the same
//! client, and a *reads-from edge* leads from a write to a read of its value. An *overwrite edge*
//! orders two writes, because a read returned one while the other was visible to it.

use super::cycles::{Edge, EdgeGraph, EdgeKind, Overwrite};
use crate::registers::reads_from::{Graph, Impossible};
use hearsay_history::event::{Function, OpIndex};
use hearsay_history::registers::RegisterOp;

/// The sentences that explain a violation, and the operations that they mention.
#[derive(Debug, Default)]
pub(crate) struct Explanation {
    pub(crate) sentences: Vec<String>,
    pub(crate) operations: Vec<OpIndex>,
}

/// A function that builds the graph as it was before the given overwrite edge was added. A path in
/// that graph shows why the edge is needed. `None` gives the full graph.
pub(crate) type GraphBefore<'w> = dyn Fn(Option<&Overwrite>) -> EdgeGraph<'w> + 'w;

/// Builds the explanation of one violation.
pub(crate) struct Explainer<'g, 'h> {
    pub(crate) graph: &'g Graph<'h>,
    pub(crate) explanation: Explanation,
}

impl Explainer<'_, '_> {
    pub(crate) fn new<'g, 'h>(graph: &'g Graph<'h>) -> Explainer<'g, 'h> {
        Explainer { graph, explanation: Explanation::default() }
    }

    /// Describes an operation, such as `read 5 from x (op 3)`, and records it as mentioned.
    fn describe(&mut self, op: &RegisterOp) -> String {
        let registers = self.graph.registers;
        self.explanation.operations.push(op.index);
        let key = registers.key_of(op);
        let value = registers.text_of(op.value());
        let index = op.index;
        match op.f {
            Function::Read => format!("read {value} from {key} ({index})"),
            Function::Write => format!("wrote {value} to {key} ({index})"),
            Function::Delete => format!("deleted {key} ({index})"),
            other => unreachable!("{} is not a register operation", other.as_str()),
        }
    }

    /// Names the version that a write or delete created.
    fn version_name(&self, node: u32) -> String {
        let op = self.graph.op(node);
        match op.f {
            Function::Delete => format!("the deletion of {} ({})", self.graph.registers.key_of(op), op.index),
            _ => self.graph.registers.text_of(op.value()),
        }
    }

    /// Describes a path, such as `Process 1 wrote 5 to x (op 0), then wrote 7 to y (op 2); process
    /// 3 read 7 from y (op 4).`
    fn describe_path(&mut self, from: u32, path: &[Edge]) -> String {
        let first = self.graph.op(from);
        let mut text = format!("{} {}", self.graph.registers.process(first), self.describe(first));
        let mut process = self.graph.registers.process(first);
        for (at, step) in path.iter().enumerate() {
            // Mention only the endpoints of a run of session edges.
            let continues =
                step.kind == EdgeKind::Session && path.get(at + 1).is_some_and(|next| next.kind == EdgeKind::Session);
            if continues {
                continue;
            }
            let op = self.graph.op(step.to);
            let is_renumbered =
                std::mem::replace(&mut process, self.graph.registers.process(op)) != self.graph.registers.process(op);
            text += &match step.kind {
                EdgeKind::Session if is_renumbered => format!(", then, as {process}, {}", self.describe(op)),
                EdgeKind::Session => format!(", then {}", self.describe(op)),
                EdgeKind::ReadFrom => format!("; {} {}", self.graph.registers.process(op), self.describe(op)),
                EdgeKind::Overwrite(_) => {
                    format!(
                        "; that write must precede the following write: {} {}",
                        self.graph.registers.process(op),
                        self.describe(op)
                    )
                }
            };
        }
        self.graph.registers.labels.sentence(&text) + "."
    }

    /// Explains a read whose value no write can have supplied.
    pub(crate) fn impossible(mut self, impossible_read: Impossible) -> Explanation {
        let registers = self.graph.registers;
        let (Impossible::ThinAir { read } | Impossible::FailedWrite { read, .. } | Impossible::LaterWrite { read, .. }) =
            impossible_read;
        let read = registers.ops[read as usize];
        let did = self.describe(&read);
        let value = registers.text_of(read.value());
        self.explanation.sentences.push(format!(
            "Key {}: {} {did}.",
            registers.key_of(&read),
            self.graph.registers.process(&read)
        ));
        let reason = match impossible_read {
            Impossible::ThinAir { .. } => format!("No client wrote {value}."),
            Impossible::FailedWrite { write, .. } => {
                let write = registers.ops[write as usize];
                self.explanation.operations.push(write.index);
                format!(
                    "The only write of {value}, by {} ({}), definitely failed.",
                    self.graph.registers.process(&write),
                    write.index
                )
            }
            Impossible::LaterWrite { write, .. } => {
                let write = registers.ops[write as usize];
                self.explanation.operations.push(write.index);
                format!(
                    "{value} was not written until later, by {} ({}).",
                    self.graph.registers.process(&write),
                    write.index
                )
            }
        };
        self.explanation.sentences.push(self.graph.registers.labels.sentence(&reason));
        self.explanation
    }

    /// Explains a cycle that consists only of session and reads-from edges.
    pub(crate) fn causal_cycle(mut self, from: u32, path: &[Edge]) -> Explanation {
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
        let version_name = self.version_name(change);
        self.explanation.sentences.push(format!(
            "So {version_name} was visible to the last of these reads, but that read returned null, the initial value \
             of {key}."
        ));
        self.explanation
    }

    /// Explains each overwrite edge on a path once, after the edges from which it was derived.
    fn explain_overwrites(&mut self, edge_graph: &GraphBefore<'_>, path: &[Edge], explained: &mut Vec<Overwrite>) {
        for step in path {
            let EdgeKind::Overwrite(edge) = step.kind else { continue };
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
            let older = self.version_name(edge.older);
            let newer = self.version_name(edge.newer);
            let key = self.graph.registers.key_of(read);
            self.explanation.sentences.push(format!(
                "{text} The last read returned {newer} when {older} was already visible to it, so {older} must \
                 precede {newer} in the version order of {key}."
            ));
        }
    }

    /// Explains a cycle that contains overwrite edges and begins at node `start`.
    pub(crate) fn contradiction(mut self, edge_graph: &GraphBefore<'_>, start: u32, cycle: &[Edge]) -> Explanation {
        let key = self.graph.registers.key_of(self.graph.op(start)).to_owned();
        let overwrites: Vec<Overwrite> = cycle
            .iter()
            .filter_map(|step| match step.kind {
                EdgeKind::Overwrite(edge) => Some(edge),
                _ => None,
            })
            .collect();
        self.explain_overwrites(edge_graph, cycle, &mut Vec::new());

        // Describe the runs of other edges that connect the overwrite edges.
        let mut at = 0;
        while at < cycle.len() {
            let from = if at == 0 { start } else { cycle[at - 1].to };
            let run = cycle[at..].iter().take_while(|step| !matches!(step.kind, EdgeKind::Overwrite(_))).count();
            if run > 0 {
                let text = self.describe_path(from, &cycle[at..at + run]);
                self.explanation.sentences.push(text);
            }
            at += run.max(1);
        }

        let last = overwrites.last();
        let first = overwrites.first();
        if let (Some(last), Some(first)) = (last, first) {
            let conclusion = if overwrites.len() == 1 {
                let older = self.version_name(first.older);
                let newer = self.version_name(first.newer);
                format!(
                    "But these operations put {newer} before {older}. No version order of {key} satisfies both \
                     constraints."
                )
            } else {
                format!(
                    "These constraints form a cycle in which {} must precede itself, so no valid version order \
                     exists.",
                    self.version_name(if last.newer == first.older { first.older } else { start })
                )
            };
            self.explanation.sentences.push(conclusion);
        }
        self.explanation
    }
}
