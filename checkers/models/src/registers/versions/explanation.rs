//! Explains violations in the version graph in sentences that name the operations involved.
//!
//! The graph has a node for each *version* of a key, the state that one write or delete produced.
//! An edge means that one version must precede another, and a *visit* is an operation that read or
//! wrote a version.

use super::graph::{EdgeReason, Finding, Version, VersionGraph};
use super::observed::Confirmation;
use hearsay_history::event::{Function, OpIndex, Outcome};
use hearsay_history::registers::RegisterOp;
use hearsay_history::registers::Registers;
use hearsay_history::util::partial_order::Edge;
use hearsay_history::util::text;

/// The sentences that explain a violation, and the operations that they mention.
#[derive(Clone, Debug, Default)]
pub(crate) struct Explanation {
    pub(crate) sentences: Vec<String>,
    pub(crate) operations: Vec<OpIndex>,
}

impl Explanation {
    /// Records that the explanation cites an operation, and returns the operation's index.
    fn mention(&mut self, operation: &RegisterOp) -> OpIndex {
        self.operations.push(operation.index);
        operation.index
    }
}

/// Explains a read that is invalid regardless of the version order.
pub(crate) fn explain_finding(graph: &VersionGraph<'_>, registers: &Registers, finding: Finding) -> Explanation {
    let mut explanation = Explanation::default();
    let key = graph.history.key;
    let (Finding::ThinAir { read }
    | Finding::FailedWrite { read, .. }
    | Finding::LaterWrite { read, .. }
    | Finding::Vanished { read, .. }) = finding;
    let read = graph.history.operation(read);

    if let Finding::Vanished { seen, .. } = finding {
        let seen = graph.history.operation(seen);
        let before = describe(graph, registers, seen);
        let seen_index = explanation.mention(seen);
        let seen_by = registers.process(seen);
        let read_by = registers.process(read);
        let again = if seen.process == read.process { "later".to_owned() } else { format!("{read_by} later") };
        let first = registers.end(seen);
        let second = registers.end(read);
        let index = explanation.mention(read);
        explanation.sentences.push(format!(
            "Key {key}: {seen_by} {before} at {first} ({seen_index}), and {again} read null at {second} \
             ({index})."
        ));
        let vanished_value = registers.text_of(seen.value());
        explanation.sentences.push(format!(
            "No delete of {key} can explain the null: every delete either was acknowledged before the write of \
             {vanished_value} began, or began after the read of null had completed."
        ));
        return explanation;
    }

    let value = registers.text_of(read.value());
    let time = registers.end(read);
    let index = explanation.mention(read);
    explanation.sentences.push(format!("Key {key}: {} read {value} at {time} ({index}).", registers.process(read)));

    let reason = match finding {
        Finding::FailedWrite { write, .. } => {
            let write = graph.history.operation(write);
            let index = explanation.mention(write);
            format!("The only write of {value}, by {} ({index}), definitely failed.", registers.process(write))
        }
        Finding::LaterWrite { write, .. } => {
            let write = graph.history.operation(write);
            let index = explanation.mention(write);
            let begun = registers.start(write);
            format!(
                "The only write of {value}, by {} ({index}), began at {begun}, after that read had completed.",
                registers.process(write)
            )
        }
        _ => format!("No client wrote {value} to {key}."),
    };
    explanation.sentences.push(reason);
    explanation
}

/// Explains a cycle with one sentence per edge, followed by the contradiction.
pub(crate) fn explain_cycle(graph: &VersionGraph<'_>, registers: &Registers, cycle: &[Edge]) -> Explanation {
    let is_observed = |edge: &Edge| {
        let reason = graph.reasons[edge.family as usize];
        matches!(reason, EdgeReason::Session { .. } | EdgeReason::RealTimeVisits)
    };
    let mut parts: Vec<(Edge, Explanation)> =
        cycle.iter().map(|edge| (*edge, explain_edge(graph, registers, edge))).collect();
    // Start with an edge that a reader observed, and end with the edges that contradict it. If all
    // edges were observed, start with the earliest.
    let observed_starts = (0..parts.len())
        .filter(|at| is_observed(&parts[*at].0) && !is_observed(&parts[(at + parts.len() - 1) % parts.len()].0));
    let begin =
        observed_starts.min().or_else(|| (0..parts.len()).min_by_key(|at| parts[*at].1.operations.first().copied()));
    parts.rotate_left(begin.unwrap_or_default());

    let pairs: Vec<String> = parts
        .iter()
        .map(|(edge, _)| {
            format!(
                "{} must precede {}",
                version_name(graph, registers, edge.from),
                version_name(graph, registers, edge.to)
            )
        })
        .collect();

    let mut explanation = Explanation::default();
    for (_, part) in parts {
        let text = part.sentences.concat();
        let first = explanation.sentences.is_empty();
        let text = if first { format!("Key {}: {text}", graph.history.key) } else { registers.labels.sentence(&text) };
        explanation.sentences.push(format!("{text}."));
        explanation.operations.extend(part.operations);
    }

    explain_inferred_reads(graph, registers, &mut explanation);
    explanation
        .sentences
        .push(format!("These constraints form a cycle: {}. No valid version order exists.", text::listed(&pairs)));
    explanation
}

/// Explains one edge. The text has no initial capital and no final period.
fn explain_edge(graph: &VersionGraph<'_>, registers: &Registers, edge: &Edge) -> Explanation {
    let mut explanation = Explanation::default();
    let text = match graph.reasons[edge.family as usize] {
        EdgeReason::Initial => {
            let key = graph.history.key;
            let newer = version_name(graph, registers, edge.to);
            format!(
                "that null is the initial value, which is older than {newer}: no delete of {key} had begun when \
                 the null was read"
            )
        }
        EdgeReason::Session { from, to } => explain_session_edge(graph, registers, &mut explanation, edge, from, to),
        EdgeReason::RealTimeVisits => explain_real_time_visits(graph, registers, &mut explanation, edge),
        EdgeReason::Confirmed(confirmation) => {
            explain_confirmed(graph, registers, &mut explanation, edge, confirmation)
        }
        EdgeReason::RealTimeWrites => explain_real_time_writes(graph, registers, &mut explanation, edge),
    };
    explanation.sentences.push(text);
    explanation
}

/// Explains how the version of each mentioned `null` read was inferred.
fn explain_inferred_reads(graph: &VersionGraph<'_>, registers: &Registers, explanation: &mut Explanation) {
    let history = graph.history;
    let mut next = 0;
    // These sentences may mention further `null` reads, so the list can grow.
    while let Some(mentioned) = explanation.operations.get(next).copied() {
        next += 1;
        if explanation.operations[..next - 1].contains(&mentioned) {
            continue;
        }
        let inferred = graph.inferred.iter().find(|(read, ..)| history.operation(*read).index == mentioned);
        let Some((_, node, seen)) = inferred else { continue };
        let seen = history.operation(*seen);
        let action = describe_and_mention(registers, explanation, seen, history.key);
        let comes_from = match graph.nodes[*node as usize].version {
            Version::Deleted(delete) => {
                let delete = history.operation(delete);
                let index = explanation.mention(delete);
                format!("the delete by {} ({index})", registers.process(delete))
            }
            _ => "a delete that is not older than that version".to_owned(),
        };
        let process = registers.process(seen);
        explanation.sentences.push(format!(
            "{} {action} before {mentioned} read null, so that null can only come from {comes_from}.",
            registers.labels.sentence(&process.to_string())
        ));
    }
}

/// Names a version by its value, as `null`, or as the delete that created it.
fn version_name(graph: &VersionGraph<'_>, registers: &Registers, node: u32) -> String {
    match graph.nodes[node as usize].version {
        Version::Written(write) => registers.text_of(graph.history.operation(write).value()),
        Version::Initial | Version::SomeDelete(_) => "null".to_owned(),
        Version::Deleted(delete) => format!("the delete ({})", graph.history.operation(delete).index),
    }
}

/// Describes an operation with its index, such as `read 5 (op 880)`, and records it as mentioned.
fn describe_and_mention(
    registers: &Registers,
    explanation: &mut Explanation,
    operation: &RegisterOp,
    key: &str,
) -> String {
    let index = explanation.mention(operation);
    let value = registers.text_of(operation.value());
    match operation.f {
        Function::Read => format!("read {value} ({index})"),
        Function::Write => format!("wrote {value} ({index})"),
        Function::Delete => format!("deleted {key} ({index})"),
        other => unreachable!("{} is not a register operation", other.as_str()),
    }
}

/// Explains an edge by two operations of one session, whose visits are the range `from..to`.
fn explain_session_edge(
    graph: &VersionGraph<'_>,
    registers: &Registers,
    explanation: &mut Explanation,
    edge: &Edge,
    from: usize,
    to: usize,
) -> String {
    let mut before = None;
    for visit in &graph.visits[from..to] {
        let operation = graph.history.operation(visit.operation);
        if visit.node == edge.from && graph.binds(visit.operation) {
            before = Some(operation);
        } else if let (true, true, Some(first)) =
            (visit.node == edge.to, graph.guarantee.is_bound(operation.f == Function::Read), before)
        {
            let began = registers.end(first);
            let done = registers.end(operation);
            let first_index = explanation.mention(first);
            let index = explanation.mention(operation);
            let first_did = describe(graph, registers, first);
            let did = describe(graph, registers, operation);
            let process = registers.process(first);
            let later = later_in_session(registers, first, operation);
            return format!("{process} {first_did} at {began} ({first_index}), and {later} {did} at {done} ({index})");
        }
    }
    panic!("a session edge has two visits");
}

/// Returns the words that introduce the second of two operations of one session.
fn later_in_session(registers: &Registers, first: &RegisterOp, second: &RegisterOp) -> String {
    match first.process == second.process {
        true => "later".to_owned(),
        false => format!("the same client, now {}, later", registers.process(second)),
    }
}

/// Explains an order of two writes that an observation confirms.
fn explain_confirmed(
    graph: &VersionGraph<'_>,
    registers: &Registers,
    explanation: &mut Explanation,
    edge: &Edge,
    confirmation: Confirmation,
) -> String {
    let history = graph.history;
    let older = version_name(graph, registers, edge.from);
    let newer = version_name(graph, registers, edge.to);
    let observation = match confirmation {
        Confirmation::Session { first, second } => {
            let first = history.operation(first);
            let second = history.operation(second);
            let [first_did, did] =
                [first, second].map(|operation| describe_and_mention(registers, explanation, operation, history.key));
            return format!(
                "{older} is older than {newer}: {} {first_did}, and {} {did}",
                registers.process(first),
                later_in_session(registers, first, second)
            );
        }
        Confirmation::Replica => format!("a replica replaced {older} with {newer}"),
        Confirmation::FinalValue => format!("all final reads returned {newer}"),
    };
    format!("{}, and {observation}", explain_real_time_writes(graph, registers, explanation, edge))
}

/// Explains an edge that real time forces. The text names two operations: one on the older version,
/// and one on the newer version that started after the first had completed.
fn explain_real_time_visits(
    graph: &VersionGraph<'_>,
    registers: &Registers,
    explanation: &mut Explanation,
    edge: &Edge,
) -> String {
    let operations = |node: u32| {
        let visits = graph.visits.iter().filter(move |visit| visit.node == node);
        visits.map(|visit| graph.history.operation(visit.operation))
    };
    let first_end = operations(edge.from).filter_map(|operation| operation.ended()).min();
    let first_end = first_end.expect("an operation was on the version");
    let after = operations(edge.to).filter(|operation| operation.invoked > first_end);
    let after = after.min_by_key(|operation| operation.invoked).expect("a real-time edge has a later operation");
    let earlier = operations(edge.from).filter(|operation| operation.ended() < Some(after.invoked));
    let earlier = earlier.max_by_key(|operation| operation.ended()).expect("a real-time edge has an earlier operation");
    let end = registers.end(earlier);
    let begin = registers.start(after);
    let earlier_index = explanation.mention(earlier);
    let after_index = explanation.mention(after);
    let actor = if earlier.process == after.process {
        "the same process".to_owned()
    } else {
        registers.process(after).to_string()
    };
    let earlier_action = match earlier.f {
        Function::Read => format!("had read {} by {end}", registers.text_of(earlier.value())),
        Function::Write => format!("wrote {}, acknowledged at {end}", registers.text_of(earlier.value())),
        Function::Delete => format!("deleted {}, acknowledged at {end}", graph.history.key),
        other => unreachable!("{} is not a register operation", other.as_str()),
    };
    let did = describe(graph, registers, after);
    format!(
        "{} {earlier_action} ({earlier_index}); then {actor} {did}, starting at {begin} ({after_index})",
        registers.process(earlier)
    )
}

/// Describes an operation, such as `read 5`, `wrote 5` or `deleted k1`.
fn describe(graph: &VersionGraph<'_>, registers: &Registers, operation: &RegisterOp) -> String {
    match operation.f {
        Function::Read => format!("read {}", registers.text_of(operation.value())),
        Function::Write => format!("wrote {}", registers.text_of(operation.value())),
        Function::Delete => format!("deleted {}", graph.history.key),
        other => unreachable!("{} is not a register operation", other.as_str()),
    }
}

/// Explains that one version had taken effect before the write of another began.
fn explain_real_time_writes(
    graph: &VersionGraph<'_>,
    registers: &Registers,
    explanation: &mut Explanation,
    edge: &Edge,
) -> String {
    let history = graph.history;
    let older = graph.nodes[edge.from as usize];
    let newer = graph.nodes[edge.to as usize];
    let claim = format!(
        "{} is older than {}",
        version_name(graph, registers, edge.from),
        version_name(graph, registers, edge.to)
    );
    let (Version::Written(change) | Version::Deleted(change)) = newer.version else {
        let cause = history.operation(older.visible_by);
        let completed_at = registers.moment(older.visible_at);
        let action = describe_and_mention(registers, explanation, cause, history.key);
        let begun = registers.moment(newer.begun);
        return format!(
            "{claim}: every delete that could explain this null began at {begun} or later, and {} {action}, which \
             completed at {completed_at}",
            registers.process(cause)
        );
    };

    let change = history.operation(change);
    // The clearest witness is an earlier operation of the same writer.
    let saw_older = |operation: &&RegisterOp| {
        let (Version::Written(write) | Version::Deleted(write)) = older.version else { return false };
        let write = history.operation(write);
        let same = operation.index == write.index
            || (operation.f == Function::Read && operation.value() == write.value() && write.value().is_some());
        same && operation.outcome == Outcome::Ok && operation.ended() < Some(change.invoked)
    };
    let writer_ops = history.reads.iter().chain(&history.writes).chain(&history.deletes);
    let writer_ops = writer_ops.map(|position| history.operation(*position));
    let writer_ops = writer_ops.filter(|operation| operation.process == change.process);
    let witness = writer_ops.filter(saw_older).max_by_key(|operation| operation.index);
    let witness = witness.unwrap_or_else(|| history.operation(older.visible_by));

    let witness_did = describe_and_mention(registers, explanation, witness, history.key);
    let change_did = describe_and_mention(registers, explanation, change, history.key);
    if witness.process == change.process {
        format!("{claim}: {} {witness_did} and then {change_did}", registers.process(change))
    } else {
        let completed_at = registers.end(witness);
        let begun = registers.start(change);
        format!(
            "{claim}: {} {witness_did}, which completed at {completed_at}; then {} {change_did}, starting at {begun}",
            registers.process(witness),
            registers.process(change)
        )
    }
}
