//! Checks a guarantee by looking for a cycle in the version graph of each key
//! (`registers::versions::graph`). The graph has a node for each *version*, the state that
//! one write or delete produced, and an edge wherever one version must precede another.
//!
//! Every edge is a constraint on the version order, so a cycle proves a violation. An acyclic graph
//! proves the guarantee once ambiguous `null` reads have been matched to deletes. Monotonic reads,
//! monotonic quorum reads, read-your-writes, sequential consistency and linearizability share this
//! code and differ only in their edges.
//!
//! A `null` read is *ambiguous* if it may have observed any of several deletes. A *session* is the
//! sequence of operations of one client.

use crate::verdict::figure::Figure;
use crate::verdict::kind::Kind;
use hearsay_support::parallel;

use super::deletes::{
    explains_reads_by_moving_deletes, explains_reads_by_reported_versions, explains_reads_by_time_order,
};
use super::explanation::{Explanation, explain_cycle, explain_finding};
use super::graph::{Node, Version, VersionGraph};
use super::linearization::has_linearization;
use super::null_reads::{self, Decision};
use crate::checker::case::FaultWindow;
use crate::checker::context::Context;

use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::semantics::Semantics;
use crate::registers::fast_path;
use crate::registers::input::with_registers;
use crate::search::check::is_linearizable;
use crate::verdict::combine::Vacuous;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Reason, no_real_time};
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::by_key::{KeyHistory, by_key};
use hearsay_history::registers::{Clock, RegisterOp, Registers};
use hearsay_history::time_bounds::Bound;
use hearsay_history::util::partial_order::find_cycle;
use hearsay_history::util::text::counted;

/// The maximum number of stale reads per key from which to search for a shortest cycle.
const HINTS_MAX: usize = 8;

/// Creates a verdict that contains only the assumptions of the guarantee.
pub fn initial_verdict(checker: &str, guarantee: Guarantee, options: &CheckOptions) -> Verdict {
    verdict_with_assumptions(checker, guarantee, options, &Semantics::of_history(options.real_time_writes))
}

fn verdict_with_assumptions(
    checker: &str,
    guarantee: Guarantee,
    options: &CheckOptions,
    semantics: &Semantics,
) -> Verdict {
    let mut verdict = Verdict::new(checker);
    verdict.assumptions.push("Written values are unique per key.".to_owned());
    let is_linearizable = guarantee.session == SessionGuarantee::Everything && guarantee.real_time;
    if !is_linearizable {
        verdict.assume(semantics.assumption());
    }
    if !semantics.versions.is_empty() {
        verdict.assume("Of two values, the one with the greater reported version is the newer.");
    }
    if guarantee.real_time {
        verdict.assume_one_clock(options);
    }
    verdict
}

/// Checks every key of a history against a guarantee.
pub(crate) fn check_guarantee(
    checker: &str,
    guarantee: Guarantee,
    history: &History<'_>,
    context: &Context<'_>,
) -> Verdict {
    with_registers(checker, history, |registers| {
        // The zone test does not count the reads near faults, and takes the order of a session from its times.
        let suits_zones = context.run.faults.is_empty() && history.source.bound.0 != Bound::Late;
        let begun = suits_zones.then(|| initial_verdict(checker, guarantee, context.options));
        begun.and_then(|verdict| fast_path::holds(verdict, guarantee, registers, context.is_run())).unwrap_or_else(
            || {
                let semantics = Semantics::of_history(context.options.real_time_writes);
                check_guarantee_with(checker, guarantee, registers, context, &semantics)
            },
        )
    })
}

/// Checks a guarantee with the sessions and the order of writes that `semantics` describes.
pub(crate) fn check_guarantee_with(
    checker: &str,
    guarantee: Guarantee,
    registers: &Registers,
    context: &Context<'_>,
    semantics: &Semantics,
) -> Verdict {
    if guarantee.real_time && registers.clock == Clock::Nothing {
        return Verdict::new(checker).inconclusive(no_real_time());
    }
    let keys = by_key(registers);
    check_keys_by_versions(checker, guarantee, registers, &Vec::from_iter(&keys), context, semantics)
}

/// Like [`check_guarantee_with`], for some keys.
pub(crate) fn check_keys_by_versions(
    checker: &str,
    guarantee: Guarantee,
    registers: &Registers,
    keys: &[&KeyHistory<'_>],
    context: &Context<'_>,
    semantics: &Semantics,
) -> Verdict {
    let options = context.options;
    let near_faults = NearFaults::new(&context.run.faults, options.fault_aftermath);
    let check = KeyCheck { checker, guarantee, registers, options, semantics, near_faults };
    let mut counts = Counts::default();
    // The verdict of each key that does not hold, with the length of its counterexample.
    let mut parts = Vec::new();
    for (key_counts, part) in parallel::map(keys, options.threads, |key| check.run(key)) {
        counts.add(&key_counts);
        parts.extend(part);
    }

    // A run chooses its workload, so it has to test the keys that are overwritten.
    if !context.is_run() {
        counts.possibly_stale = counts.constrained;
    }
    let mut verdict = verdict_with_assumptions(checker, guarantee, options, semantics);
    counts.record_evidence(&mut verdict);
    if !parts.is_empty() {
        parts.sort_by_key(|(length, _)| *length);
        let others = Verdict { judgement: Judgement::Holds, ..verdict };
        return Verdict::combine(parts.into_iter().map(|(_, part)| part).chain([others]).collect(), Vacuous::Undecided);
    }

    let seen = match (guarantee.session, guarantee.real_time) {
        (SessionGuarantee::Reads, false) => "its session had read",
        (SessionGuarantee::Reads, true) => "another read had returned",
        (SessionGuarantee::OwnWrites, _) => "its session had written",
        (SessionGuarantee::Everything, _) => "any client had written or read",
    };
    if counts.possibly_stale == 0 {
        let version =
            if context.is_run() { "a version that overwrote an acknowledged write" } else { "a value of its key" };
        let reason = format!(
            "No read could have been stale ({} checked): none began after {seen} {version}.",
            counted(counts.reads, "read"),
        );
        return verdict.unknown(Reason::NothingToJudge, reason);
    }

    let message = format!(
        "Checked {} of {}: {} could have been stale ({} during or shortly after a fault), and none was.",
        counted(counts.reads, "read"),
        counted(counts.keys, "key"),
        counts.possibly_stale,
        counts.possibly_stale_near_faults
    );
    verdict.because(Judgement::Holds, message)
}

/// The inputs that the checks of all keys share.
struct KeyCheck<'c> {
    checker: &'c str,
    guarantee: Guarantee,
    registers: &'c Registers,
    options: &'c CheckOptions,
    semantics: &'c Semantics,
    near_faults: NearFaults,
}

impl KeyCheck<'_> {
    /// Returns the counts of a key. Unless the key holds, also returns the length of its counterexample
    /// and its verdict.
    fn run(&self, key: &KeyHistory<'_>) -> (Counts, Option<(usize, Verdict)>) {
        let ambiguous = |message: String| Some((0, Verdict::new(self.checker).unknown(Reason::Ambiguous, message)));
        if let Some(message) = key.duplicate_message(|value| self.registers.text_of(value)) {
            // A violation among the unique values is also a violation of the key.
            let (counts, part) = self.run(&key.without_repeated_values());
            return match part.filter(|(_, verdict)| verdict.judgement == Judgement::Violated) {
                Some(violated) => (counts, Some(violated)),
                None => (Counts::default(), ambiguous(message)),
            };
        }

        let graph = VersionGraph::new(key, self.guarantee, self.semantics);
        let counts = Counts::of(&graph, |op| self.near_faults.overlaps(self.registers, op));
        if let Some(violated) = self.find_violation(&graph) {
            return (counts, Some(violated));
        }
        if self.explains_null_reads(&graph) {
            return (counts, None);
        }
        let part = match null_reads::decide(&graph, self.guarantee, self.registers) {
            // Any plain cycle on another key is easier to follow.
            Decision::Violated(explanation) => {
                Some((usize::MAX, self.violated(explanation, &[(Kind::Contradiction, 1)])))
            }
            Decision::Undecided => ambiguous(format!(
                "Key {}: {} of null could have observed any of several deletes. No violation was found, but neither \
                 was a version order that matches each such read to a delete.",
                key.key,
                counted(counts.ambiguous_null_reads, "read"),
            )),
            _ => None,
        };
        (counts, part)
    }

    /// Returns the length of the shortest counterexample in the graph, and the verdict.
    fn find_violation(&self, graph: &VersionGraph<'_>) -> Option<(usize, Verdict)> {
        let mut hints: Vec<u32> = graph.stale.iter().map(|(_, node)| *node).take(HINTS_MAX).collect();
        hints.dedup();
        let cycle = find_cycle(graph.nodes.len(), &graph.families, &hints);
        assert!(cycle.is_some() || graph.stale.is_empty(), "a stale read of {} contradicts nothing", graph.history.key);

        // Count the reads that are wrong by themselves. A cycle counts as one more violation only if no
        // stale read accounts for it.
        let mut kinds: Vec<(Kind, u64)> = graph.findings.iter().map(|finding| (finding.kind(), 1)).collect();
        if cycle.is_some() {
            kinds.push(if graph.stale.is_empty() {
                (Kind::Contradiction, 1)
            } else {
                (Kind::StaleRead, graph.stale.len() as u64)
            });
        }
        let (length, explanation) = match (graph.findings.first(), cycle) {
            (Some(finding), _) => (1, explain_finding(graph, self.registers, *finding)),
            (None, Some(cycle)) => (cycle.len(), explain_cycle(graph, self.registers, &cycle)),
            (None, None) => return None,
        };
        Some((length, self.violated(explanation, &kinds)))
    }

    fn violated(&self, explanation: Explanation, kinds: &[(Kind, u64)]) -> Verdict {
        let mut verdict = Verdict { explanation: explanation.sentences, ..Verdict::new(self.checker) };
        verdict.judgement = Judgement::Violated;
        for (kind, count) in kinds {
            verdict.found(*kind, *count);
            verdict.violations += count;
        }
        for operation in explanation.operations {
            verdict.involve(operation);
        }
        verdict
    }

    /// Whether each ambiguous `null` read can be matched to a delete, or is left to another check.
    fn explains_null_reads(&self, graph: &VersionGraph<'_>) -> bool {
        let KeyCheck { guarantee, semantics, .. } = *self;
        let key = graph.history;
        // For linearizability, the search resolves ambiguous reads later. For weaker guarantees, a
        // linearization is one way to prove them.
        let is_searched = guarantee.session == SessionGuarantee::Everything && guarantee.real_time;
        // `crate::registers::known_order` checks the `null` reads that reported versions identify.
        let has_versions = key.reads.iter().any(|read| semantics.versions.get(key.operation(*read).index).is_some());
        let is_identified = |read: u32| semantics.versions.get(key.operation(read).index) > Some(0);
        is_searched
            || (has_versions && graph.inferred.iter().all(|(read, ..)| is_identified(*read)))
            || explains_reads_by_time_order(graph, guarantee)
            || (has_versions && explains_reads_by_reported_versions(graph, guarantee))
            || has_linearization(key)
            || is_linearizable(self.registers, key, &self.options.budget)
            || explains_reads_by_moving_deletes(graph, guarantee)
    }
}

/// The numbers of keys and operations that were checked, which become the verdict's evidence.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    keys: u64,
    reads: u64,
    writes: u64,
    /// The number of reads whose reader had to know that some version was already overwritten.
    possibly_stale: u64,
    possibly_stale_near_faults: u64,
    /// The number of reads for which an earlier operation ruled out some result.
    constrained: u64,
    /// The number of reads during or shortly after a fault.
    near_faults: u64,
    stale: u64,
    /// The number of reads that are invalid in every version order.
    impossible_values: u64,
    /// The number of `null` reads that may have observed any of several deletes.
    ambiguous_null_reads: u64,
}

impl Counts {
    fn of(graph: &VersionGraph<'_>, is_near_fault: impl Fn(&RegisterOp) -> bool) -> Counts {
        let history = graph.history;
        let is_near = |position: &u32| is_near_fault(history.operation(*position));
        let ambiguous_null_reads = |node: &&Node| matches!(node.version, Version::SomeDelete(_));
        Counts {
            keys: 1,
            reads: history.reads.len() as u64,
            writes: (history.writes.len() + history.deletes.len()) as u64,
            possibly_stale: graph.possibly_stale.len() as u64,
            constrained: graph.constrained.len() as u64,
            possibly_stale_near_faults: graph.possibly_stale.iter().filter(|read| is_near(read)).count() as u64,
            near_faults: history.reads.iter().filter(|read| is_near(read)).count() as u64,
            stale: graph.stale.len() as u64,
            impossible_values: graph.findings.len() as u64,
            ambiguous_null_reads: graph.nodes.iter().filter(ambiguous_null_reads).count() as u64,
        }
    }

    fn add(&mut self, other: &Counts) {
        self.keys += other.keys;
        self.reads += other.reads;
        self.writes += other.writes;
        self.possibly_stale += other.possibly_stale;
        self.constrained += other.constrained;
        self.possibly_stale_near_faults += other.possibly_stale_near_faults;
        self.near_faults += other.near_faults;
        self.stale += other.stale;
        self.impossible_values += other.impossible_values;
        self.ambiguous_null_reads += other.ambiguous_null_reads;
    }

    fn record_evidence(&self, verdict: &mut Verdict) {
        verdict.count("keys_judged", self.keys);
        verdict.count("operations_judged", self.reads + self.writes);
        verdict.count(Figure::ReadsJudged, self.reads);
        verdict.count("reads_possibly_stale", self.possibly_stale);
        verdict.count("reads_possibly_stale_near_faults", self.possibly_stale_near_faults);
        verdict.count("reads_near_faults", self.near_faults);
        verdict.count("reads_stale", self.stale);
        verdict.count("reads_impossible", self.impossible_values);
        verdict.count("reads_of_some_delete", self.ambiguous_null_reads);
    }
}

/// The periods during or shortly after a fault.
struct NearFaults {
    /// Disjoint time ranges in ascending order.
    spans: Vec<(u64, u64)>,
}

impl NearFaults {
    /// Extends each fault by `aftermath` nanoseconds, and merges the periods that overlap.
    fn new(faults: &[FaultWindow], aftermath: u64) -> NearFaults {
        let mut windows: Vec<(u64, u64)> =
            faults.iter().map(|fault| (fault.from, fault.to.saturating_add(aftermath))).collect();
        windows.sort_unstable();
        let mut spans: Vec<(u64, u64)> = Vec::new();
        for (from, to) in windows {
            match spans.last_mut() {
                Some(last) if from <= last.1 => last.1 = last.1.max(to),
                _ => spans.push((from, to)),
            }
        }
        NearFaults { spans }
    }

    /// Returns true if the operation was in flight during one of the periods.
    fn overlaps(&self, registers: &Registers, op: &RegisterOp) -> bool {
        if self.spans.is_empty() {
            return false;
        }
        let next = self.spans.partition_point(|span| Some(span.1) < registers.labels.time(op.invocation));
        let end = op.ended().and(registers.labels.time(op.completion)).unwrap_or(u64::MAX);
        self.spans.get(next).is_some_and(|span| span.0 <= end)
    }
}
