//! Judges what reads may return: one order of versions per key must fit all that is known ([`crate::registers::versions::graph`]).
//!
//! Shared by monotonic reads, monotonic quorum reads, read-your-writes and linearizability, which differ in what they
//! promise.

use hearsay_support::parallel;

use super::deletes::{are_explained, are_explained_by_moves};
use super::explanation::{Explanation, explain_cycle, explain_finding};
use super::graph::{Node, Version, VersionGraph};
use crate::checker::case::{Case, FaultWindow};
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::history::by_key::{KeyHistory, by_key};
use crate::history::event::{History, Operation};
use crate::registers::fast_path;
use crate::search::check::is_linearizable;
use crate::util::partial_order::find_cycle;
use crate::util::text::counted;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, KindCount, Verdict};

/// Stale reads of a key that a shortest contradiction is looked for through.
const HINTS_MAX: usize = 8;

/// Kind of a read that returned an older version than it may.
const STALE_READ: &str = "stale-read";
/// Kind of reads of which each is possible, but that no one order of the versions explains.
const CONTRADICTION: &str = "contradiction";

/// A verdict by a promise that says what is assumed, and nothing else yet.
pub(crate) fn initial_verdict(checker: &str, promise: Guarantee, options: &CheckOptions) -> Verdict {
    let mut verdict = Verdict::new(checker);
    verdict.assumptions.push("Written values are unique per key.".to_owned());
    let is_linearizable = promise.session == SessionGuarantee::Everything && promise.real_time;
    if !is_linearizable {
        verdict.assume(if options.real_time_writes {
            "A write that was acknowledged or read before another write began is the older of the two (node \
             clocks are synchronized)."
        } else {
            "Writes are not ordered by real time: the version order is inferred only from what the sessions \
             observed."
        });
    }
    if promise.real_time {
        verdict.assume_one_clock(options);
    }
    verdict
}

/// Judges a case by a promise.
pub(crate) fn check_guarantee(checker: &str, promise: Guarantee, case: &Case, options: &CheckOptions) -> Verdict {
    let mut verdict = initial_verdict(checker, promise, options);
    if let Some(registers) = &case.registers
        && case.history.operations.is_empty()
        && case.faults.is_empty()
        && let Some(held) = fast_path::holds(verdict.clone(), promise, registers)
    {
        return held;
    }
    let near_faults = NearFaults::new(&case.faults, options.fault_aftermath);
    let mut counts = Counts::default();
    let mut clearest: Option<(usize, Explanation)> = None;
    let mut found: Vec<(&'static str, u64)> = Vec::new();
    let mut not_judged = Vec::new();
    let history = match case.named_history() {
        Ok(history) => history,
        Err(unknown) => return unknown.verdict(checker),
    };
    let keys = by_key(&history);
    let judged = parallel::map(&keys, options.threads, |key| judge_key(key, promise, options, &near_faults));
    for key in judged {
        let OfKey { counts: of_key, violations, kinds, clearest: told, unsure } = match key {
            Ok(of_key) => of_key,
            Err(doubled) => {
                not_judged.push(doubled);
                continue;
            }
        };
        counts.add(&of_key);
        not_judged.extend(unsure);
        verdict.violations += violations;
        found.extend(kinds);
        if let Some((length, kind, story)) = told
            && clearest.as_ref().is_none_or(|(shortest, _)| length < *shortest)
        {
            verdict.kinds = vec![KindCount { kind: kind.to_owned(), count: 0 }];
            clearest = Some((length, story));
        }
    }
    counts.write(&mut verdict);
    found.into_iter().filter(|(_, count)| *count > 0).for_each(|(kind, count)| verdict.found(kind, count));
    if let Some((_, story)) = clearest {
        verdict.judgement = Judgement::Violated;
        verdict.explanation = story.sentences;
        story.operations.into_iter().for_each(|operation| verdict.involve(operation));
        return verdict;
    }
    let seen = match (promise.session, promise.real_time) {
        (SessionGuarantee::Reads, false) => "its session had read",
        (SessionGuarantee::Reads, true) => "another read had returned",
        (SessionGuarantee::OwnWrites, _) => "its session had written",
        (SessionGuarantee::Everything, _) => "any client had written or read",
    };
    if let Some(sentence) = not_judged.into_iter().next() {
        return verdict.unknown(Reason::Ambiguous, sentence);
    }
    if counts.possibly_stale == 0 {
        let reason = format!(
            "No read could have been stale ({} checked): none began after {seen} a version that overwrote an \
             acknowledged write.",
            counted(counts.reads, "read"),
        );
        return verdict.unknown(Reason::NothingToJudge, reason);
    }
    let sentence = format!(
        "Checked {} of {}: {} could have been stale ({} during or shortly after a fault), and none was.",
        counted(counts.reads, "read"),
        counted(counts.keys, "key"),
        counts.possibly_stale,
        counts.possibly_stale_near_faults
    );
    verdict.because(Judgement::Holds, sentence)
}

/// What was found on one key.
struct OfKey {
    counts: Counts,
    violations: u64,
    kinds: Vec<(&'static str, u64)>,
    /// Length, kind and words of its clearest contradiction.
    clearest: Option<(usize, &'static str, Explanation)>,
    /// Why it may not hold although nothing contradicts it, as a sentence.
    unsure: Option<String>,
}

/// Judges one key; an error says why it can't be judged.
fn judge_key(
    key: &KeyHistory<'_>,
    promise: Guarantee,
    options: &CheckOptions,
    near_faults: &NearFaults,
) -> Result<OfKey, String> {
    let real_time_writes = options.real_time_writes;
    if let Some(sentence) = key.duplicate_message() {
        // Who puts all operations in order looks at such keys himself.
        let is_searched = promise.session == SessionGuarantee::Everything && promise.real_time;
        let unique = if is_searched { History::default() } else { without_repeated(key) };
        let of_unique = by_key(&unique).first().map(|key| judge_key(key, promise, options, near_faults));
        return of_unique.and_then(Result::ok).filter(|of_key| of_key.violations > 0).ok_or(sentence);
    }
    let graph = VersionGraph::new(key, promise, real_time_writes);
    let mut hints: Vec<u32> = graph.stale.iter().map(|(_, node)| *node).take(HINTS_MAX).collect();
    hints.dedup();
    let cycle = find_cycle(graph.nodes.len(), &graph.families, &hints);
    assert!(cycle.is_some() || graph.stale.is_empty(), "a stale read of {} contradicts nothing", key.key);
    let direct = graph.findings.len() + graph.stale.len();
    let violations = if cycle.is_some() { direct.max(graph.findings.len() + 1) } else { direct } as u64;
    let mut kinds: Vec<(&'static str, u64)> = graph.findings.iter().map(|finding| (finding.kind(), 1)).collect();
    match (graph.stale.len() as u64, &cycle) {
        (0, Some(_)) => kinds.push((CONTRADICTION, 1)),
        (stale, _) => kinds.push((STALE_READ, stale)),
    }
    let clearest = match (graph.findings.first(), &cycle) {
        (Some(finding), _) => Some((1, finding.kind(), explain_finding(&graph, *finding))),
        (None, Some(cycle)) => {
            let kind = if graph.stale.is_empty() { CONTRADICTION } else { STALE_READ };
            Some((cycle.len(), kind, explain_cycle(&graph, cycle)))
        }
        (None, None) => None,
    };
    let counts = Counts::of(&graph, near_faults);
    // Where all operations are put in order the search decides that. What fits one order of all operations keeps every
    // promise made here.
    let is_searched = promise.session == SessionGuarantee::Everything && promise.real_time;
    let is_sure = clearest.is_some()
        || is_searched
        || are_explained(&graph, promise, real_time_writes)
        || is_linearizable(&of_key(key), &options.budget)
        || are_explained_by_moves(&graph, promise, real_time_writes);
    let unsure = (!is_sure).then(|| {
        format!(
            "Key {}: {} of null could have observed any of several deletes. No violation was found, but neither \
             was a version order that matches each such read to a delete.",
            key.key,
            counted(counts.some_delete, "read"),
        )
    });
    Ok(OfKey { counts, violations, kinds, clearest, unsure })
}

/// The operations on one key without those on values that were written more than once: what contradicts without them does
/// so with them, too.
fn without_repeated(key: &KeyHistory<'_>) -> History {
    let value = |write: &u32| key.operation(*write).value;
    let pairs = key.writes.windows(2).filter(|pair| value(&pair[0]) == value(&pair[1]));
    // Writes stand by value.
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

/// The operations on one key that may have happened, in the order of the history.
fn of_key(key: &KeyHistory<'_>) -> History {
    let mut positions: Vec<u32> = [&key.writes, &key.deletes, &key.reads].into_iter().flatten().copied().collect();
    positions.sort_unstable();
    let operations = positions.into_iter().map(|position| key.operation(position).clone()).collect();
    History { operations, has_collections: false, notes: Vec::new() }
}

#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    keys: u64,
    reads: u64,
    writes: u64,
    possibly_stale: u64,
    possibly_stale_near_faults: u64,
    near_faults: u64,
    stale: u64,
    impossible_values: u64,
    some_delete: u64,
}

impl Counts {
    fn of(graph: &VersionGraph<'_>, near_faults: &NearFaults) -> Counts {
        let history = graph.history;
        let is_near = |position: &u32| near_faults.touches(history.operation(*position));
        let some_delete = |node: &&Node| matches!(node.version, Version::SomeDelete(_));
        Counts {
            keys: 1,
            reads: history.reads.len() as u64,
            writes: (history.writes.len() + history.deletes.len()) as u64,
            possibly_stale: graph.possibly_stale.len() as u64,
            possibly_stale_near_faults: graph.possibly_stale.iter().filter(|read| is_near(read)).count() as u64,
            near_faults: history.reads.iter().filter(|read| is_near(read)).count() as u64,
            stale: graph.stale.len() as u64,
            impossible_values: graph.findings.len() as u64,
            some_delete: graph.nodes.iter().filter(some_delete).count() as u64,
        }
    }

    fn add(&mut self, other: &Counts) {
        self.keys += other.keys;
        self.reads += other.reads;
        self.writes += other.writes;
        self.possibly_stale += other.possibly_stale;
        self.possibly_stale_near_faults += other.possibly_stale_near_faults;
        self.near_faults += other.near_faults;
        self.stale += other.stale;
        self.impossible_values += other.impossible_values;
        self.some_delete += other.some_delete;
    }

    fn write(&self, verdict: &mut Verdict) {
        verdict.count("keys_judged", self.keys);
        verdict.count("operations_judged", self.reads + self.writes);
        verdict.count("reads_judged", self.reads);
        verdict.count("reads_possibly_stale", self.possibly_stale);
        verdict.count("reads_possibly_stale_near_faults", self.possibly_stale_near_faults);
        verdict.count("reads_near_faults", self.near_faults);
        verdict.count("reads_stale", self.stale);
        verdict.count("reads_impossible", self.impossible_values);
        verdict.count("reads_of_some_delete", self.some_delete);
    }
}

/// Times in which a fault was in force, or had been shortly before.
struct NearFaults {
    /// Disjoint, in order.
    spans: Vec<(u64, u64)>,
}

impl NearFaults {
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

    fn touches(&self, operation: &Operation) -> bool {
        let next = self.spans.partition_point(|span| span.1 < operation.invoked);
        let end = operation.completed.unwrap_or(u64::MAX);
        self.spans.get(next).is_some_and(|span| span.0 <= end)
    }
}
