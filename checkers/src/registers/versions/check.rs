//! Checks a guarantee by looking for a cycle in the version graph of each key
//! ([`crate::registers::versions::graph`]). The graph has a node for each *version*, the state that
//! one write or delete produced, and an edge wherever one version must precede another.
//!
//! Every edge is a constraint on the version order, so a cycle proves a violation. An acyclic graph
//! proves the guarantee once ambiguous `null` reads have been matched to deletes. Monotonic reads,
//! monotonic quorum reads, read-your-writes, sequential consistency and linearizability share this
//! code and differ only in their edges.
//!
//! A `null` read is *ambiguous* if it may have observed any of several deletes. A *session* is the
//! sequence of operations of one client.

use hearsay_support::parallel;

use super::deletes::{
    explains_reads_by_moving_deletes, explains_reads_by_reported_versions, explains_reads_by_time_order,
};
use super::explanation::{Explanation, explain_cycle, explain_finding};
use super::graph::{Node, Version, VersionGraph};
use super::linearization::has_linearization;
use super::null_reads::{self, Decision};
use crate::checker::case::{Case, FaultWindow};
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::semantics::Semantics;
use crate::history::by_key::{KeyHistory, by_key};
use crate::history::event::{History, Operation};
use crate::registers::fast_path;
use crate::search::check::is_linearizable;
use crate::util::partial_order::find_cycle;
use crate::util::text::counted;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, KindCount, Verdict};

/// The maximum number of stale reads per key from which to search for a shortest cycle.
const HINTS_MAX: usize = 8;

/// The violation kind for a read that returned a version that is too old.
const STALE_READ: &str = "stale-read";
/// The violation kind for reads that are individually valid but have no common version order.
const CONTRADICTION: &str = "contradiction";

/// Creates a verdict that contains only the assumptions of the guarantee.
pub(crate) fn initial_verdict(checker: &str, guarantee: Guarantee, options: &CheckOptions) -> Verdict {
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

/// Checks every key of a case against a guarantee.
pub(crate) fn check_guarantee(checker: &str, guarantee: Guarantee, case: &Case, options: &CheckOptions) -> Verdict {
    check_guarantee_with(checker, guarantee, case, options, &Semantics::of_history(options.real_time_writes))
}

/// Checks a guarantee with the sessions and the order of writes that `semantics` describes.
pub(crate) fn check_guarantee_with(
    checker: &str,
    guarantee: Guarantee,
    case: &Case,
    options: &CheckOptions,
    semantics: &Semantics,
) -> Verdict {
    let mut verdict = verdict_with_assumptions(checker, guarantee, options, semantics);
    if let Some(registers) = &case.registers
        && case.history.operations.is_empty()
        && case.faults.is_empty()
        && let Some(fast_verdict) = fast_path::holds(verdict.clone(), guarantee, registers, case.is_run())
    {
        return fast_verdict;
    }

    let near_faults = NearFaults::new(&case.faults, options.fault_aftermath);
    let mut counts = Counts::default();
    // The shortest violation among all keys, with its length.
    let mut best: Option<(usize, Explanation)> = None;
    let mut found: Vec<(&'static str, u64)> = Vec::new();
    let mut unknown_reasons = Vec::new();

    let history = match case.named_history() {
        Ok(history) => history,
        Err(unknown) => return unknown.verdict(checker),
    };
    let keys = by_key(&history);
    let results =
        parallel::map(&keys, options.threads, |key| check_key(key, guarantee, options, semantics, &near_faults));
    for key in results {
        let KeyResult { counts: key_result, violations, kinds, best: violation, unproven } = match key {
            Ok(key_result) => key_result,
            Err(duplicate_message) => {
                unknown_reasons.push(duplicate_message);
                continue;
            }
        };

        counts.add(&key_result);
        unknown_reasons.extend(unproven);
        verdict.violations += violations;
        found.extend(kinds);
        if let Some((length, kind, explanation)) = violation
            && best.as_ref().is_none_or(|(shortest, _)| length < *shortest)
        {
            verdict.kinds = vec![KindCount { kind: kind.to_owned(), count: 0 }];
            best = Some((length, explanation));
        }
    }

    // A run chooses its workload, so it has to test the keys that are overwritten.
    if !case.is_run() {
        counts.possibly_stale = counts.constrained;
    }
    counts.record_evidence(&mut verdict);
    for (kind, count) in found.into_iter().filter(|(_, count)| *count > 0) {
        verdict.found(kind, count);
    }
    if let Some((_, explanation)) = best {
        verdict.judgement = Judgement::Violated;
        verdict.explanation = explanation.sentences;
        for operation in explanation.operations {
            verdict.involve(operation);
        }
        return verdict;
    }

    let seen = match (guarantee.session, guarantee.real_time) {
        (SessionGuarantee::Reads, false) => "its session had read",
        (SessionGuarantee::Reads, true) => "another read had returned",
        (SessionGuarantee::OwnWrites, _) => "its session had written",
        (SessionGuarantee::Everything, _) => "any client had written or read",
    };
    if let Some(message) = unknown_reasons.into_iter().next() {
        return verdict.unknown(Reason::Ambiguous, message);
    }
    if counts.possibly_stale == 0 {
        let version =
            if case.is_run() { "a version that overwrote an acknowledged write" } else { "a value of its key" };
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

/// The result for one key.
struct KeyResult {
    counts: Counts,
    violations: u64,
    /// The number of violations of each kind.
    kinds: Vec<(&'static str, u64)>,
    /// The length, kind and explanation of the shortest violation.
    best: Option<(usize, &'static str, Explanation)>,
    /// The reason why the guarantee is unproven although no violation was found.
    unproven: Option<String>,
}

/// Checks one key. The error explains why the key cannot be checked.
fn check_key(
    key: &KeyHistory<'_>,
    guarantee: Guarantee,
    options: &CheckOptions,
    semantics: &Semantics,
    near_faults: &NearFaults,
) -> Result<KeyResult, String> {
    if let Some(message) = key.duplicate_message() {
        // The linearizability checker passes such keys to the search itself.
        let is_searched = guarantee.session == SessionGuarantee::Everything && guarantee.real_time;
        // For other guarantees, look for a violation among the values that are unique.
        let unique = if is_searched { History::default() } else { without_repeated_values(key) };
        let unique_result =
            by_key(&unique).first().map(|key| check_key(key, guarantee, options, semantics, near_faults));
        return unique_result.and_then(Result::ok).filter(|key_result| key_result.violations > 0).ok_or(message);
    }

    let graph = VersionGraph::new(key, guarantee, semantics);
    let mut hints: Vec<u32> = graph.stale.iter().map(|(_, node)| *node).take(HINTS_MAX).collect();
    hints.dedup();
    let cycle = find_cycle(graph.nodes.len(), &graph.families, &hints);
    assert!(cycle.is_some() || graph.stale.is_empty(), "a stale read of {} contradicts nothing", key.key);

    // Count the reads that are wrong by themselves. A cycle counts as one more violation only if no
    // stale read accounts for it.
    let direct = graph.findings.len() + graph.stale.len();
    let mut violations = if cycle.is_some() { direct.max(graph.findings.len() + 1) } else { direct } as u64;
    let mut kinds: Vec<(&'static str, u64)> = graph.findings.iter().map(|finding| (finding.kind(), 1)).collect();
    match (graph.stale.len() as u64, &cycle) {
        (0, Some(_)) => kinds.push((CONTRADICTION, 1)),
        (stale, _) => kinds.push((STALE_READ, stale)),
    }

    let mut best = match (graph.findings.first(), &cycle) {
        (Some(finding), _) => Some((1, finding.kind(), explain_finding(&graph, *finding))),
        (None, Some(cycle)) => {
            let kind = if graph.stale.is_empty() { CONTRADICTION } else { STALE_READ };
            Some((cycle.len(), kind, explain_cycle(&graph, cycle)))
        }
        (None, None) => None,
    };

    let counts = Counts::of(&graph, near_faults);
    // For linearizability, the search resolves ambiguous reads later. For weaker guarantees, a
    // linearization is one way to prove them.
    let is_searched = guarantee.session == SessionGuarantee::Everything && guarantee.real_time;
    // `crate::registers::known_order` checks the `null` reads that reported versions identify.
    let has_versions = key.reads.iter().any(|read| semantics.versions.get(key.operation(*read).index).is_some());
    let is_identified = |read: u32| semantics.versions.get(key.operation(read).index) > Some(0);
    let mut is_decided = best.is_some()
        || is_searched
        || (has_versions && graph.inferred.iter().all(|(read, ..)| is_identified(*read)))
        || explains_reads_by_time_order(&graph, guarantee)
        || (has_versions && explains_reads_by_reported_versions(&graph, guarantee))
        || has_linearization(key)
        || is_linearizable(&key_history(key), &options.budget)
        || explains_reads_by_moving_deletes(&graph, guarantee);
    if !is_decided {
        let decision = null_reads::decide(&graph, guarantee);
        is_decided = !matches!(decision, Decision::Undecided);
        if let Decision::Violated(explanation) = decision {
            // Any plain cycle on another key is easier to follow.
            violations = 1;
            best = Some((usize::MAX, CONTRADICTION, explanation));
            kinds.push((CONTRADICTION, 1));
        }
    }
    let unproven = (!is_decided).then(|| {
        format!(
            "Key {}: {} of null could have observed any of several deletes. No violation was found, but neither \
             was a version order that matches each such read to a delete.",
            key.key,
            counted(counts.ambiguous_null_reads, "read"),
        )
    });
    Ok(KeyResult { counts, violations, kinds, best, unproven })
}

/// Returns the operations on a key without those on repeated values. A violation in this subset is
/// also a violation in the full history.
fn without_repeated_values(key: &KeyHistory<'_>) -> History {
    let value = |write: &u32| key.operation(*write).value;
    let pairs = key.writes.windows(2).filter(|pair| value(&pair[0]) == value(&pair[1]));
    // The writes are sorted by value.
    let repeated: Vec<Option<u64>> = pairs.map(|pair| value(&pair[0])).collect();
    let all = [&key.writes, &key.failed_writes, &key.deletes, &key.reads].into_iter().flatten().copied();
    let is_unique = |position: &u32| {
        let value = value(position);
        value.is_none() || repeated.binary_search(&value).is_err()
    };
    let mut positions: Vec<u32> = all.filter(is_unique).collect();
    positions.sort_unstable();
    let operations = positions.into_iter().map(|position| key.operation(position).clone()).collect();
    History { operations, has_collections: false, notes: Vec::new() }
}

/// Returns the operations on a key that may have taken effect, in history order.
fn key_history(key: &KeyHistory<'_>) -> History {
    let mut positions: Vec<u32> = [&key.writes, &key.deletes, &key.reads].into_iter().flatten().copied().collect();
    positions.sort_unstable();
    let operations = positions.into_iter().map(|position| key.operation(position).clone()).collect();
    History { operations, has_collections: false, notes: Vec::new() }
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
    fn of(graph: &VersionGraph<'_>, near_faults: &NearFaults) -> Counts {
        let history = graph.history;
        let is_near = |position: &u32| near_faults.overlaps(history.operation(*position));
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
        verdict.count("reads_judged", self.reads);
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
    fn overlaps(&self, operation: &Operation) -> bool {
        let next = self.spans.partition_point(|span| span.1 < operation.invoked);
        let end = operation.completed.unwrap_or(u64::MAX);
        self.spans.get(next).is_some_and(|span| span.0 <= end)
    }
}
