//! Checks the causal and session models by searching for the patterns of operations that each model
//! forbids (Bouajjani et al. 2017).
//!
//! A *session* is the sequence of operations of one client. A *session edge* leads to a later
//! operation of the same session, and a *reads-from edge* leads from a write to a read of its
//! value. A *version* is the state of a key that one write or delete produced.
//!
//! A write is *visible* to an operation if a path of session edges and reads-from edges leads from
//! the write to the operation. A *chain* is a sequence of operations that session edges order
//! totally. An *overwrite edge* leads from a write that was visible to a read to the write that the
//! read returned. The check has four stages:
//!
//! 1. Reject impossible reads and cycles in the causal order.
//! 2. Compute vector clocks, and compare each read with the last visible write of its key in each
//!    chain. Each such write must precede the version that the read returned.
//! 3. For the convergent models, reject cycles through these overwrite edges.
//! 4. For causal memory and PRAM, derive the order that each single session needs, and reject
//!    cycles in it. PRAM skips the vector clocks and the causal order.
//!
//! Every edge is forced by the model, so each cycle is a real violation.

use crate::verdict::figure::Figure;
use crate::verdict::kind::Kind;
use hearsay_support::sizes::format_size;

use super::common_order::finds_common_order;
use super::cycles::{Edge, EdgeGraph, EdgeKind, Overwrite};
use super::explanation::{Explainer, Explanation, GraphBefore};
use super::null_reads::{match_null_reads, refute_all_sources};
use super::saturation::{OutOfSteps, ViewViolation, Views, check_views};
use super::vector_clocks::{ByKey, Clocks, SessionEdges, SessionOrder, topological_order};
use super::windows::windows;
use crate::registers::fast_path;
use crate::registers::reads_from::{Graph, INITIAL, Impossible, Node, UNKNOWN};
use crate::verdict::budget::time_limit_reached;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use crate::verdict::{Judgement, Verdict};
use hearsay_history::registers::Registers;
use hearsay_history::util::hash::{Table, hash_pair};
use hearsay_history::util::text::counted;

/// The maximum number of overwrite edges from which to search for a shortest cycle.
const HINTS_MAX: usize = 24;
/// The evidence that counts the `null` reads whose source is unknown.
pub(crate) const UNMATCHED_READS: &str = "reads_of_some_delete";

/// A consistency model that is defined by visibility.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Model {
    /// Causal consistency (CC): no read returns a version that a causally later, visible write has
    /// overwritten.
    Causal,
    /// CC, and all sessions order concurrent versions in the same way (CCv).
    Convergent,
    /// CC, and each session has one order that explains all of its reads (CM).
    Memory,
    /// Each session has one order of all writes that explains its reads (PRAM).
    Pram,
    /// A session guarantee: like `Convergent`, but only the given session edges count.
    Session(SessionEdges),
}

impl Model {
    fn session_edges(self) -> SessionEdges {
        if let Model::Session(edges) = self { edges } else { SessionEdges::Everything }
    }
}

/// Checks a register history against a model.
pub(crate) fn check_visibility(checker: &str, model: Model, registers: &Registers, options: &CheckOptions) -> Verdict {
    let mut graph = Graph::new(registers);
    let edges = match model {
        Model::Session(edges) => edges,
        Model::Pram => SessionEdges::WritesAndReads,
        Model::Causal | Model::Convergent | Model::Memory => SessionEdges::Everything,
    };
    match_null_reads(&mut graph, edges, &options.budget);
    let is_refuted = refute_all_sources(&mut graph, |graph| {
        let mut check = VisibilityCheck { graph, options, found: Vec::new(), explanation: None };
        !fast_path::has_one_order(graph) && check.run(model).is_ok() && check.explanation.is_some()
    });
    let evidence = count_evidence(&graph, model);
    let counts = Counts {
        keys: registers.keys.len() as u64,
        sessions: u64::from(registers.sessions),
        operations: graph.nodes.len() as u64,
        reads: graph.reads,
        unknown_reads: graph.unknown_reads,
        evidence,
    };

    let mut verdict = initial_verdict(checker, &counts);
    if let Some(message) = graph.duplicate_write_message() {
        return verdict.unknown(Reason::Ambiguous, message);
    }
    if evidence > 0 && is_proven(&graph, model) {
        return holding_verdict(verdict, &counts);
    }

    let mut check = VisibilityCheck { graph: &graph, options, found: Vec::new(), explanation: None };
    let ended = if check.finds_violation_in_window(model) { Ok(()) } else { check.run(model) };
    for impossible_read in &graph.impossible {
        verdict.found(kind_of(*impossible_read), 1);
    }
    for (kind, count) in &check.found {
        verdict.found(*kind, *count);
    }
    verdict.violations = verdict.kinds.iter().map(|kind| kind.count).sum();
    if let Some(explanation) = check.explanation {
        verdict.judgement = Judgement::Violated;
        verdict.explanation = explanation.sentences;
        let is_matched = |node: &&Node| node.is_read && node.version < UNKNOWN && graph.op(node.version).absent;
        let mut matched = graph.nodes.iter().filter(is_matched).map(|node| registers.ops[node.op as usize].index);
        if is_refuted {
            verdict
                .explanation
                .push("The reads of null could have other sources, but every choice violates the model.".to_owned());
        } else if matched.any(|read| explanation.operations.contains(&read)) {
            let reason = "No other delete can explain such a read of null: each had not begun, or had been overwritten by a \
                value that was visible to the read.";
            verdict.explanation.push(reason.to_owned());
        }
        for operation in explanation.operations {
            verdict.involve(operation);
        }
        return verdict;
    }

    match ended {
        Err(why) => verdict.inconclusive(why),
        Ok(()) if evidence == 0 => {
            let reason = format!(
                "No read could have been stale ({} checked): no session read a key that it had {} before.",
                counted(graph.reads, "read"),
                if matches!(model, Model::Session(_)) { "read" } else { "read or written" }
            );
            verdict.unknown(Reason::NothingToJudge, reason)
        }
        Ok(()) => holding_verdict(verdict, &counts),
    }
}

/// Whether a shortcut proves the model.
fn is_proven(graph: &Graph<'_>, model: Model) -> bool {
    if graph.registers.fails_zone_test.get().is_none() && fast_path::has_one_order(graph) {
        return true;
    }
    graph.impossible.is_empty() && finds_common_order(graph, &SessionOrder::new(graph, model.session_edges()), model)
}

/// The evidence counts of a check.
#[derive(Clone, Copy, Debug)]
pub struct Counts {
    /// The number of keys.
    pub keys: u64,
    /// The number of sessions.
    pub sessions: u64,
    /// The number of successful reads, and of changes that may have taken effect.
    pub operations: u64,
    /// The number of successful reads.
    pub reads: u64,
    /// The number of `null` reads whose source is unknown.
    pub unknown_reads: u64,
    /// The number of reads that could have been stale.
    pub evidence: u64,
}

/// Creates a verdict that contains the assumptions and the evidence counts.
pub fn initial_verdict(checker: &str, counts: &Counts) -> Verdict {
    let mut verdict = Verdict::new(checker);
    verdict.assumptions.push("Written values are unique per key.".to_owned());
    verdict.assumptions.push(
        "Real time is ignored: operations are ordered only by session order and by the writes that reads \
         returned."
            .to_owned(),
    );
    verdict.count("operations_judged", counts.operations);
    verdict.count("sessions_judged", counts.sessions);
    verdict.count(Figure::ReadsJudged, counts.reads - counts.unknown_reads);
    verdict.count(UNMATCHED_READS, counts.unknown_reads);
    verdict.count("reads_possibly_stale", counts.evidence);
    verdict
}

/// Completes a verdict from `initial_verdict` as `holds`.
pub fn holding_verdict(verdict: Verdict, counts: &Counts) -> Verdict {
    let message = format!(
        "Checked {} of {} in {} and found no violation; in {} of the reads, the session had already seen a \
         version of the key.",
        counted(counts.reads, "read"),
        counted(counts.keys, "key"),
        counted(counts.sessions, "session"),
        counts.evidence
    );
    verdict.because(Judgement::Holds, message)
}

/// Returns the name under which the verdict counts this kind of impossible read.
fn kind_of(impossible_read: Impossible) -> Kind {
    match impossible_read {
        Impossible::ThinAir { .. } => Kind::ThinAir,
        Impossible::FailedWrite { .. } => Kind::FailedWriteRead,
        Impossible::LaterWrite { .. } => Kind::ReadBeforeWrite,
    }
}

/// Counts the reads whose session had already seen a version of the key, so that returning the
/// initial value would have been a violation.
fn count_evidence(graph: &Graph<'_>, model: Model) -> u64 {
    // The (session, key) pairs for which the session has seen a version. `table` is a hash index
    // into this list.
    let mut seen: Vec<(u32, u32)> = Vec::new();
    let mut table = Table::default();
    let hash = |session_key: (u32, u32)| hash_pair(u64::from(session_key.0), u64::from(session_key.1));
    let mut evidence = 0;
    for node in &graph.nodes {
        let session_key = (node.session, node.key);
        let is_seen = table.find(hash(session_key), |at| seen[at as usize] == session_key).is_some();
        if node.is_read && node.version == UNKNOWN {
            continue;
        }
        evidence += u64::from(is_seen && node.is_read);
        let makes_visible = if node.is_read { node.version != INITIAL } else { !matches!(model, Model::Session(_)) };
        if makes_visible && !is_seen {
            let new = seen.len() as u32;
            table.find_or_insert(hash(session_key), new, |_| false, |at| hash(seen[at as usize]));
            seen.push(session_key);
        }
    }
    evidence
}

/// The state of one check: the violations found so far, and the explanation of one of them.
struct VisibilityCheck<'g, 'h> {
    graph: &'g Graph<'h>,
    options: &'g CheckOptions,
    /// Each kind of violation with its count.
    found: Vec<(Kind, u64)>,
    explanation: Option<Explanation>,
}

impl VisibilityCheck<'_, '_> {
    /// Searches the windows of a long history, and stops at the first one that has a violation.
    fn finds_violation_in_window(&mut self, model: Model) -> bool {
        for window in windows(self.graph).take_while(|_| !self.options.budget.is_over()) {
            let graph = Graph::new(&window);
            let mut check =
                VisibilityCheck { graph: &graph, options: self.options, found: Vec::new(), explanation: None };
            if !fast_path::has_one_order(&graph)
                && check.run(model).is_ok()
                && let Some(mut explanation) = check.explanation
            {
                explanation.sentences.push("The check stopped here, so there may be further violations.".to_owned());
                self.found = check.found;
                self.explanation = Some(explanation);
                return true;
            }
        }
        false
    }

    /// Searches for violations. Returns an error if a resource limit stops the search.
    fn run(&mut self, model: Model) -> Result<(), Inconclusive> {
        if let Some(impossible_read) = self.graph.impossible.first() {
            self.explanation = Some(Explainer::new(self.graph).impossible(*impossible_read));
            return Ok(());
        }
        let session_order = SessionOrder::new(self.graph, model.session_edges());
        if model != Model::Pram {
            let order = match topological_order(self.graph, &session_order) {
                Ok(order) => order,
                Err(cycle) => {
                    self.explain_causal_cycle(&session_order, cycle[0]);
                    return Ok(());
                }
            };
            self.check_memory(self.graph.nodes.len(), session_order.chains())?;
            let clocks = Clocks::new(self.graph, &session_order, &order);
            self.check_visible_writes(model, &session_order, &clocks)?;
        }
        if self.explanation.is_none() && matches!(model, Model::Memory | Model::Pram) {
            self.check_views(&session_order, model == Model::Memory)?;
        }
        Ok(())
    }

    /// Returns an error if the vector clocks would exceed the memory limit.
    fn check_memory(&self, nodes: usize, chains: usize) -> Result<(), Inconclusive> {
        let bytes = nodes as u64 * chains.max(1) as u64 * 4;
        if bytes > self.options.budget.memory_bytes_max {
            let message = format!(
                "Checking {} in {} would need {} for vector clocks, which exceeds the memory limit of {}.",
                counted(nodes as u64, "operation"),
                counted(chains as u64, "session"),
                format_size(bytes),
                format_size(self.options.budget.memory_bytes_max)
            );
            return Err(Inconclusive::new(Reason::Memory, message));
        }
        Ok(())
    }

    /// Records a cycle in the causal order that passes through `node`.
    fn explain_causal_cycle(&mut self, session_order: &SessionOrder, node: u32) {
        let edge_graph = EdgeGraph::new(self.graph, session_order, &[]);
        let path = edge_graph.shortest(node, node).expect("the node is on a cycle");
        self.explanation = Some(Explainer::new(self.graph).causal_cycle(node, &path));
        self.found.push((Kind::CyclicCausalOrder, 1));
    }

    /// Checks each read against its visible writes, and then the version order that all reads
    /// together require.
    fn check_visible_writes(
        &mut self,
        model: Model,
        session_order: &SessionOrder,
        clocks: &Clocks,
    ) -> Result<(), Inconclusive> {
        let graph = self.graph;
        // With `AfterReads`, writes are in no chain and become visible only by being read. The
        // index then holds the reads, each of which stands for the version that it returned.
        let after_reads = model == Model::Session(SessionEdges::AfterReads);
        let by_key = ByKey::new(graph, session_order, |node| graph.nodes[node as usize].is_read == after_reads);

        // `overwrites` collects new constraints on the version order. `stale` collects the edges
        // that contradict visibility. `initial_reads` pairs a visible write with a read that
        // returned the initial version.
        let mut overwrites: Vec<Overwrite> = Vec::new();
        let mut stale: Vec<Overwrite> = Vec::new();
        let mut initial_reads: Vec<(u32, u32)> = Vec::new();
        for (at, node) in graph.nodes.iter().enumerate() {
            if at % 65_536 == 0 && self.options.budget.is_over() {
                return Err(time_limit_reached());
            }
            if !node.is_read || node.version == UNKNOWN {
                continue;
            }

            let read = at as u32;
            let row = clocks.row(read);
            for group in by_key.groups(node.key) {
                let own = group.chain == session_order.chain[at];
                let visible = if own { session_order.position[at] } else { row[group.chain as usize] };
                let Some(last) = by_key.last(group, visible) else { continue };
                let older = graph.nodes[last as usize].version;
                if older == node.version || older == INITIAL || older == UNKNOWN {
                    continue;
                }
                if node.version == INITIAL {
                    initial_reads.push((older, read));
                    break;
                }

                let edge = Overwrite { older, newer: node.version, read };
                if after_reads {
                    overwrites.push(edge);
                } else if clocks.is_visible(session_order, node.version, older) {
                    stale.push(edge);
                } else if !clocks.is_visible(session_order, older, node.version) {
                    overwrites.push(edge);
                }
            }
        }

        if !initial_reads.is_empty() {
            self.found.push((Kind::InitialRead, initial_reads.len() as u64));
        }
        if !stale.is_empty() {
            self.found.push((Kind::StaleRead, stale.len() as u64));
        }

        if let Some((change, read)) = initial_reads.first() {
            self.explanation = Some(Explainer::new(graph).initial_read(
                &|_| EdgeGraph::new(graph, session_order, &[]),
                *change,
                *read,
            ));
        } else if !stale.is_empty() {
            let edge_graph = EdgeGraph::new(graph, session_order, &[]);
            self.explain_shortest_cycle(&edge_graph, &|_| EdgeGraph::new(graph, session_order, &[]), &stale);
        } else if !matches!(model, Model::Causal | Model::Memory) {
            overwrites.sort_unstable();
            overwrites.dedup_by_key(|edge| (edge.older, edge.newer));
            let edge_graph = EdgeGraph::new(graph, session_order, &overwrites);
            let unsorted = edge_graph.unsortable_nodes();
            if !unsorted.is_empty() {
                let on_cycle = edge_graph.some_cycle(&unsorted);
                let edges: Vec<Overwrite> = on_cycle
                    .iter()
                    .filter_map(|step| match step.kind {
                        EdgeKind::Overwrite(edge) => Some(edge),
                        _ => None,
                    })
                    .collect();
                self.found.push((Kind::Contradiction, 1));
                self.explain_shortest_cycle(&edge_graph, &|_| EdgeGraph::new(graph, session_order, &[]), &edges);
            }
        }
        Ok(())
    }

    /// Explains the shortest cycle through one of these overwrite edges.
    fn explain_shortest_cycle(&mut self, edge_graph: &EdgeGraph<'_>, before: &GraphBefore<'_>, edges: &[Overwrite]) {
        let cycle_of = |edge: &Overwrite| {
            let back = edge_graph.shortest(edge.newer, edge.older)?;
            let mut cycle = vec![Edge { to: edge.newer, kind: EdgeKind::Overwrite(*edge) }];
            cycle.extend(back);
            Some((cycle.len(), edge.older, cycle))
        };
        let shortest = edges.iter().take(HINTS_MAX).filter_map(cycle_of).min_by_key(|(length, _, _)| *length);
        let (_, start, cycle) = shortest.expect("an overwrite edge on a cycle leads back to itself");
        self.explanation = Some(Explainer::new(self.graph).contradiction(before, start, &cycle));
    }

    /// Checks that each session has one order of writes that explains its reads. `others_read` says
    /// whether the reads of other sessions constrain that order, as in causal memory.
    fn check_views(&mut self, session_order: &SessionOrder, others_read: bool) -> Result<(), Inconclusive> {
        let graph = self.graph;
        let changes = ByKey::new(graph, session_order, |node| !graph.nodes[node as usize].is_read);
        let mut chains = vec![Vec::new(); session_order.chains()];
        for (node, chain) in session_order.chain.iter().enumerate() {
            chains[*chain as usize].push(node as u32);
        }
        let views = Views { graph, session_order, changes: &changes, chains: &chains, others_read };

        let mut steps_left = self.options.budget.steps_max;
        for chain in 0..session_order.chains() as u32 {
            if self.options.budget.is_over() {
                return Err(time_limit_reached());
            }
            if chains[chain as usize].iter().all(|node| !graph.nodes[*node as usize].is_read) {
                continue;
            }
            let result = check_views(&views, &mut std::iter::once(chain), &mut steps_left);
            let found = result.map_err(|OutOfSteps| {
                let message = format!(
                    "The check reached its limit of {} steps after {} of {}.",
                    self.options.budget.steps_max,
                    chain,
                    counted(session_order.chains() as u64, "session")
                );
                Inconclusive::new(Reason::Steps, message)
            })?;

            let session = graph.nodes[chains[chain as usize][0] as usize].session;
            let reader = (!others_read).then_some(session);
            match found {
                None => {}
                Some((_, ViewViolation::InitialRead { change, read, others })) => {
                    self.found.push((Kind::InitialRead, 1));
                    let before = |edge: Option<&Overwrite>| graph_before(reader, graph, session_order, &others, edge);
                    self.explanation = Some(Explainer::new(graph).initial_read(&before, change, read));
                    return Ok(());
                }
                Some((_, ViewViolation::Cycle { edge, mut others })) => {
                    others.push(edge);
                    let edge_graph = EdgeGraph::seen_by(reader, graph, session_order, &others);
                    self.found.push((Kind::Contradiction, 1));
                    let before = |edge: Option<&Overwrite>| graph_before(reader, graph, session_order, &others, edge);
                    self.explain_shortest_cycle(&edge_graph, &before, &[edge]);
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

/// Builds the graph from which `edge` was derived, which has only the overwrite edges that precede
/// it in `all`.
fn graph_before<'g>(
    reader: Option<u32>,
    graph: &'g Graph<'_>,
    session_order: &SessionOrder,
    all: &[Overwrite],
    edge: Option<&Overwrite>,
) -> EdgeGraph<'g> {
    let until = edge.and_then(|edge| all.iter().position(|other| other == edge)).unwrap_or(all.len());
    EdgeGraph::seen_by(reader, graph, session_order, &all[..until])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::{Config, TestRunner};

    use super::*;
    use hearsay_history::History;
    use hearsay_history::event::{Event, EventType, Function, ProcessId, RunHistory};

    const MODELS: [Model; 6] = [
        Model::Causal,
        Model::Convergent,
        Model::Memory,
        Model::Pram,
        Model::Session(SessionEdges::WritesAndReads),
        Model::Session(SessionEdges::AfterReads),
    ];

    /// Each step has a client, a key, and a choice between a write and a read of a recent version.
    fn stale_history(steps: &[(u64, usize, usize)]) -> RunHistory {
        let mut versions = vec![vec![None]; 3];
        let mut events = Vec::new();
        for (index, &(client, key, choice)) in (0..).step_by(2).zip(steps) {
            let known = &mut versions[key];
            let (f, age) = match choice {
                0..8 => {
                    known.push(Some(index));
                    (Function::Write, 0)
                }
                8..17 => (Function::Read, 0),
                17..19 => (Function::Read, 1),
                _ => (Function::Read, 2),
            };
            let value = known[known.len().saturating_sub(1 + age)];
            let event = |index, kind, value| Event {
                index,
                time: index,
                kind,
                process: ProcessId(client),
                f,
                key: format!("k{key}"),
                value,
                items: None,
                node: None,
                error: None,
            };
            events.push(event(index, EventType::Invoke, if f == Function::Write { value } else { None }));
            events.push(event(index + 1, EventType::Ok, value));
        }
        RunHistory::from_events(events).unwrap()
    }

    #[test]
    fn a_common_order_exists_only_if_vector_clocks_find_no_violation() {
        let proven = std::cell::Cell::new(0);
        let violated = std::cell::Cell::new(0);
        let cases = hearsay_soak::cases(5_000);
        let steps = proptest::collection::vec((1..6_u64, 0..3_usize, 0..20_usize), 8..50);
        let mut runner = TestRunner::new(Config { cases, failure_persistence: None, ..Config::default() });

        let result = runner.run(&steps, |steps| {
            let history = History::of_run(&stale_history(&steps));
            let graph = Graph::new(history.registers().unwrap());
            let proves_all =
                finds_common_order(&graph, &SessionOrder::new(&graph, SessionEdges::Everything), Model::Memory);
            for model in MODELS {
                let options = CheckOptions::default();
                let mut check =
                    VisibilityCheck { graph: &graph, options: &options, found: Vec::new(), explanation: None };
                prop_assert!(check.run(model).is_ok());
                let is_proven = finds_common_order(&graph, &SessionOrder::new(&graph, model.session_edges()), model);
                prop_assert!(!(is_proven || proves_all) || check.explanation.is_none(), "{model:?}");
                proven.update(|count| count + u32::from(is_proven));
                violated.update(|count| count + u32::from(check.explanation.is_some()));
            }
            Ok(())
        });
        result.unwrap();
        assert!(proven.get() > cases && violated.get() > cases / 2, "{proven:?} {violated:?}");
    }
}
