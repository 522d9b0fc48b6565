//! Measures how stale reads are, in time and in versions. Also computes Delta, the smallest time by
//! which all reads would have to start earlier for the history to be linearizable (Golab, Li and
//! Shah 2011; Golab et al., *Client-centric benchmarking of eventual consistency*, 2014).
//!
//! A *version* is the state that one write produced. A write *overwrites* a version if it started
//! after the version's own write completed. A read is *stale* if such a write completed before the
//! read started. Its staleness in time runs from the completion of the first such write to the
//! start of the read. Its staleness in versions is the number of such writes.
//!
//! The verdict is `holds` unless Delta exceeds [`CheckOptions::staleness_ms_max`] or no write can
//! explain some read. Keys with deletes are not measured.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::history::event::Function;
use crate::history::registers::{Clock, OPEN, RegisterOp, Registers};
use crate::registers::reads_from::{Graph, INITIAL, UNKNOWN};
use crate::registers::zones::zones_by_key;
use crate::util::text::counted;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The registry entry of this model.
pub(crate) const CHECKER: Checker = Checker {
    name: "staleness",
    meaning: "Bounded staleness: Delta, the time by which reads would have to begin earlier for the history to \
        be linearizable, does not exceed `staleness_ms_max`, if that is set. Staleness is also measured in time \
        and in versions.",
    source: "Golab, Li and Shah, Analyzing consistency properties for fun and profit, 2011",
    domain: Domain::Registers(RegisterProperties { is_default: false, ..RegisterProperties::ALL_KEYS }),
    order: TimeOrder::Known { in_sessions: None },
    check,
};

/// A read of a version that had been overwritten.
struct Stale<'h> {
    read: &'h RegisterOp,
    /// The nanoseconds from the completion of the first overwrite to the start of the read.
    time: u64,
    /// The number of overwrites that completed before the read started.
    versions: u64,
}

fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_registers(&registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}

/// Measures Delta and the staleness percentiles, and compares Delta with the limit.
fn check_registers(registers: &Registers, options: &CheckOptions) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    verdict.assumptions.push("Written values are unique per key.".to_owned());
    verdict.assume_one_clock(options);
    if registers.clock != Clock::Nanoseconds {
        return verdict
            .unknown(Reason::NotApplicable, "The history has no timestamps, so staleness cannot be measured.");
    }

    let graph = Graph::new(registers);
    if let Some(message) = graph.duplicate_write_message() {
        return verdict.unknown(Reason::Ambiguous, message);
    }

    if let Some(impossible_read) = graph.impossible.first() {
        let read = &registers.ops[impossible_read.read() as usize];
        verdict.judgement = Judgement::Violated;
        verdict.violations = graph.impossible.len() as u64;
        verdict.found("thin-air", graph.impossible.len() as u64);
        verdict.involve(read.index);
        verdict.explanation.push(format!(
            "Key {}: {} read {} ({}), but no write of that value had begun, or the write definitely failed.",
            registers.key_of(read),
            read.process,
            registers.text_of(read.value()),
            read.index
        ));
        verdict.explanation.push("No amount of staleness can explain that read.".to_owned());
        return verdict;
    }

    let zones = zones_by_key(registers, &graph.nodes, &graph.impossible);
    let delta = zones.iter().filter_map(|zones| zones.delta()).max().unwrap_or(0);
    let (reads, mut stale) = measure(&graph);
    verdict.count("reads_judged", reads);
    verdict.count("reads_stale", stale.len() as u64);
    verdict.measure("delta_ms", delta as f64 / 1e6);
    if reads == 0 {
        let reason = "No read could have been stale: none began after a write to its key had completed. Keys \
            that were deleted are not measured.";
        return verdict.unknown(Reason::NothingToJudge, reason);
    }

    stale.sort_by_cached_key(|stale| (stale.time, stale.read.index));
    let mut versions: Vec<u64> = stale.iter().map(|stale| stale.versions).collect();
    versions.sort_unstable();
    // The number of reads above the given percentile.
    let share = |share: f64| (reads as f64 * (1.0 - share)).floor() as usize;
    for (name, part) in [("p50", 0.5), ("p99", 0.99), ("max", 1.0)] {
        // The percentiles include fresh reads, which sort before all stale reads.
        let at = |count: usize| count.checked_sub(share(part) + 1);
        let time = at(stale.len()).map_or(0, |at| stale[at].time);
        verdict.measure(format!("stale_ms_{name}"), time as f64 / 1e6);
        verdict.measure(format!("stale_versions_{name}"), at(versions.len()).map_or(0, |at| versions[at]) as f64);
    }

    let delta_ms = delta as f64 / 1e6;
    let summary = format!(
        "Of {} that could have been stale, {} returned an overwritten value, up to {:.3} ms and {} behind. Delta \
         (how much earlier reads would have to begin to be linearizable) is {delta_ms:.3} ms.",
        counted(reads, "read"),
        stale.len(),
        stale.last().map_or(0, |worst| worst.time) as f64 / 1e6,
        counted(versions.last().copied().unwrap_or(0), "version"),
    );
    match options.staleness_ms_max {
        Some(limit) if delta_ms > limit => {
            if let Some(worst) = stale.last() {
                verdict.involve(worst.read.index);
                verdict.explanation.push(format!(
                    "Key {}: {} read {} ({}) {:.3} ms after that value had been overwritten.",
                    registers.key_of(worst.read),
                    worst.read.process,
                    registers.text_of(worst.read.value()),
                    worst.read.index,
                    worst.time as f64 / 1e6
                ));
            }
            verdict.violations = 1;
            verdict.found("too-stale", 1);
            verdict.explanation.push(summary);
            verdict.because(Judgement::Violated, format!("Delta exceeds the limit of {limit} ms."))
        }
        _ => verdict.because(Judgement::Holds, summary),
    }
}

/// Returns the number of reads that could have been stale, and the reads that were stale.
fn measure<'h>(graph: &Graph<'h>) -> (u64, Vec<Stale<'h>>) {
    let registers = graph.registers;
    let mut writes = vec![Vec::new(); registers.keys.len()];
    let mut reads = vec![Vec::new(); registers.keys.len()];
    let mut deleted = vec![false; registers.keys.len()];
    for (at, node) in graph.nodes.iter().enumerate() {
        let op = graph.op(at as u32);
        deleted[node.key as usize] |= op.f == Function::Delete;
        let (key, at) = (node.key as usize, at as u32);
        if node.is_read { reads[key].push(at) } else { writes[key].push(at) }
    }

    let (mut possible, mut stale) = (0, Vec::new());
    for key in (0..registers.keys.len()).filter(|key| !deleted[*key]) {
        // The start and completion of each write, sorted by start. The writes that overwrite a
        // version form a suffix of this list.
        let mut by_begin: Vec<(u64, u64)> =
            writes[key].iter().map(|write| (graph.op(*write).invoked, graph.op(*write).completed)).collect();
        by_begin.sort_unstable();
        // For each suffix of `by_begin`, the earliest completion time.
        let mut earliest_end = vec![OPEN; by_begin.len() + 1];
        for at in (0..by_begin.len()).rev() {
            earliest_end[at] = earliest_end[at + 1].min(by_begin[at].1);
        }

        let mut by_end: Vec<(u64, usize)> = by_begin.iter().enumerate().map(|(at, write)| (write.1, at)).collect();
        by_end.sort_unstable();
        // Visit the reads in order of their start, and mark the writes that have completed by then.
        let mut completed_writes = FenwickTree::new(by_begin.len());
        let mut next = 0;
        reads[key].sort_by_cached_key(|read| graph.op(*read).invoked);
        for read in &reads[key] {
            let (op, version) = (graph.op(*read), graph.nodes[*read as usize].version);
            while next < by_end.len() && by_end[next].0 < op.invoked {
                completed_writes.add(by_end[next].1);
                next += 1;
            }
            possible += u64::from(next > 0);

            // The position in `by_begin` of the first write that overwrites the returned version.
            let newer = match version {
                UNKNOWN => continue,
                INITIAL => 0,
                write => by_begin.partition_point(|(begin, _)| *begin <= graph.op(write).completed),
            };
            if earliest_end[newer] < op.invoked {
                stale.push(Stale {
                    read: op,
                    time: op.invoked - earliest_end[newer],
                    versions: completed_writes.count_from(newer),
                });
            }
        }
    }
    (possible, stale)
}

/// A Fenwick tree that counts the entries at or after a position.
struct FenwickTree(Vec<u64>);

impl FenwickTree {
    fn new(positions: usize) -> FenwickTree {
        FenwickTree(vec![0; positions + 1])
    }

    fn add(&mut self, position: usize) {
        let mut at = self.0.len() - 1 - position;
        while at < self.0.len() {
            self.0[at] += 1;
            at += at & at.wrapping_neg();
        }
    }

    fn count_from(&self, position: usize) -> u64 {
        let mut at = self.0.len() - 1 - position;
        let mut sum = 0;
        while at > 0 {
            sum += self.0[at];
            at &= at - 1;
        }
        sum
    }
}
