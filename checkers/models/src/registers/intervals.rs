//! Checks regular and safe registers in O(n log n), by comparing each read with the intervals of
//! the writes.
//!
//! In a *regular* register, a read may return a write under two conditions. The write started
//! before the read completed, and no other write lies entirely between the two. A *safe* register
//! requires this only of reads that overlap no write. Deletes count as writes of `null`, and both
//! are called *changes*.
//!
//! To test the second condition, take the writes that completed before the read started, and find
//! the one that started last. Every write that completed before that start is overwritten.

use crate::verdict::figure::Figure;
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::Function;
use hearsay_history::registers::{Clock, OPEN, RegisterOp, Registers};
use hearsay_history::util::text::counted;

/// The register semantics to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Guarantee {
    /// Every read must return a write that was not overwritten before the read started.
    Regular,
    /// A read that overlaps a write may return anything.
    Safe,
}

/// The writes and deletes of a key.
struct Changes<'h> {
    ops: &'h [RegisterOp],
    /// The completion time and index of each change, sorted.
    by_end: Vec<(u64, u32)>,
    /// For each prefix of `by_end`, the invocation time and index of the change that started last.
    latest: Vec<(u64, u32)>,
    /// The invocation times of the changes, sorted.
    by_begin: Vec<u64>,
    /// One entry for each change, sorted by the first two fields: the value and the invocation
    /// time. The last two fields cover this entry and the earlier entries with the same value. They
    /// are the completion time and index of the change that completed last.
    by_value: Vec<(Option<u64>, u64, u64, u32)>,
    /// The value, invocation time and index of each change, sorted.
    by_value_and_start: Vec<(Option<u64>, u64, u32)>,
}

impl<'h> Changes<'h> {
    /// Indexes the changes of one key, which are given as indices into `ops`.
    fn new(ops: &'h [RegisterOp], changes: &[u32]) -> Changes<'h> {
        let op = |at: u32| &ops[at as usize];
        let mut by_end: Vec<(u64, u32)> = changes.iter().map(|at| (op(*at).completed, *at)).collect();
        by_end.sort_unstable();
        let mut newest = (0, u32::MAX);
        let latest = by_end.iter().map(|(_, at)| {
            if newest.1 == u32::MAX || op(*at).invoked > newest.0 {
                newest = (op(*at).invoked, *at);
            }
            newest
        });
        let latest = latest.collect();
        let mut by_begin: Vec<u64> = changes.iter().map(|at| op(*at).invoked).collect();
        by_begin.sort_unstable();
        let mut by_value: Vec<(Option<u64>, u64, u64, u32)> =
            changes.iter().map(|at| (op(*at).value(), op(*at).invoked, op(*at).completed, *at)).collect();
        by_value.sort_unstable();
        let by_value_and_start = by_value.iter().map(|(value, begin, _, at)| (*value, *begin, *at)).collect();
        for at in 1..by_value.len() {
            if by_value[at - 1].0 == by_value[at].0 && by_value[at - 1].2 > by_value[at].2 {
                (by_value[at].2, by_value[at].3) = (by_value[at - 1].2, by_value[at - 1].3);
            }
        }
        Changes { ops, by_end, latest, by_begin, by_value, by_value_and_start }
    }

    /// Returns the write that started last among those that completed before the read started.
    fn newest_before(&self, read: &RegisterOp) -> Option<&RegisterOp> {
        let completed_count = self.by_end.partition_point(|(end, _)| *end < read.invoked);
        completed_count.checked_sub(1).map(|last| &self.ops[self.latest[last].1 as usize])
    }

    /// Whether any write or delete is concurrent with the read.
    fn overlaps(&self, read: &RegisterOp) -> bool {
        let begun = self.by_begin.partition_point(|begin| *begin <= read.completed);
        let completed_count = self.by_end.partition_point(|(end, _)| *end < read.invoked);
        begun > completed_count
    }

    /// Returns the write that best explains the read. It has the value of the read and started
    /// before the read completed. Among such writes it completed last, so it is the least likely to
    /// be overwritten.
    fn candidate(&self, read: &RegisterOp) -> Option<&RegisterOp> {
        let value = read.value();
        let before = self
            .by_value
            .partition_point(|(written_value, begin, _, _)| (*written_value, *begin) < (value, read.completed));
        let earlier = self.by_value[..before].last().filter(|(written_value, ..)| *written_value == value);
        // A write that starts as the read completes is concurrent with it, unless it is a later
        // operation of the same session.
        let tied = self.by_value_and_start
            [self.by_value_and_start.partition_point(|entry| *entry < (value, read.completed, 0))..]
            .iter()
            .take_while(|(written_value, begin, _)| (*written_value, *begin) == (value, read.completed))
            .map(|(_, _, at)| &self.ops[*at as usize])
            .filter(|write| write.session != read.session || write.index < read.index);
        earlier.map(|last| &self.ops[last.3 as usize]).into_iter().chain(tied).max_by_key(|write| write.completed)
    }

    /// Checks one read. The error contains the write that the read returned and the write that it
    /// missed, if they exist.
    fn check_read(&self, read: &RegisterOp) -> Result<(), (Option<&RegisterOp>, Option<&RegisterOp>)> {
        let newest = self.newest_before(read);
        if read.absent && newest.is_none() {
            return Ok(());
        }
        match (self.candidate(read), newest) {
            (Some(candidate), Some(newest)) if candidate.completed < newest.invoked => {
                Err((Some(candidate), Some(newest)))
            }
            (Some(_), _) => Ok(()),
            (None, newest) => Err((None, newest)),
        }
    }
}

/// Checks every read against regular or safe semantics.
pub(crate) fn check_intervals(
    checker: &str,
    guarantee: Guarantee,
    registers: &Registers,
    options: &CheckOptions,
) -> Verdict {
    let mut verdict = Verdict::new(checker);
    verdict.assume_one_clock(options);
    if registers.clock == Clock::Nothing {
        return verdict.unknown(Reason::NoRealTime, "The history has no real-time order, which this model requires.");
    }

    let mut changes = vec![Vec::new(); registers.keys.len()];
    for (at, op) in registers.ops.iter().enumerate().filter(|(_, op)| op.is_change()) {
        changes[op.key as usize].push(at as u32);
    }
    let changes: Vec<Changes<'_>> = changes.iter().map(|changes| Changes::new(&registers.ops, changes)).collect();

    let mut reads = 0_u64;
    let mut checked = 0_u64;
    let mut possibly_stale = 0_u64;
    let mut stale = 0_u64;
    let mut thin_air = 0_u64;
    let mut first_violation: Option<(&RegisterOp, Option<&RegisterOp>, Option<&RegisterOp>)> = None;
    for read in registers.ops.iter().filter(|op| op.is_read()) {
        reads += 1;
        let changes = &changes[read.key as usize];
        if guarantee == Guarantee::Safe && changes.overlaps(read) {
            continue;
        }
        checked += 1;
        possibly_stale += u64::from(changes.newest_before(read).is_some());
        if let Err((returned, missed)) = changes.check_read(read) {
            let is_known = returned.is_some() || read.absent;
            *if is_known { &mut stale } else { &mut thin_air } += 1;
            if first_violation.is_none() {
                first_violation = Some((read, returned, missed));
            }
        }
    }

    verdict.count("operations_judged", registers.ops.iter().filter(|op| op.is_read() || op.is_change()).count() as u64);
    verdict.count(Figure::ReadsJudged, checked);
    verdict.count("reads_possibly_stale", possibly_stale);
    verdict.count("reads_stale", stale);
    verdict.count("reads_impossible", thin_air);

    if let Some((read, returned, missed)) = first_violation {
        let first =
            if returned.is_some() || read.absent { (Kind::StaleRead, stale) } else { (Kind::ThinAir, thin_air) };
        let second = if first.0 == Kind::StaleRead { (Kind::ThinAir, thin_air) } else { (Kind::StaleRead, stale) };
        for (kind, count) in [first, second].into_iter().filter(|(_, count)| *count > 0) {
            verdict.found(kind, count);
        }
        verdict.violations = stale + thin_air;
        verdict.judgement = Judgement::Violated;
        explain(&mut verdict, registers, read, returned, missed);
        return verdict;
    }

    if possibly_stale == 0 {
        let reason = match guarantee {
            Guarantee::Regular => {
                format!(
                    "No read could have been stale ({} checked): none began after a write had completed.",
                    counted(reads, "read")
                )
            }
            Guarantee::Safe => {
                format!(
                    "No read could have been stale ({} checked): each one either overlapped a write or began \
                     before any write had completed.",
                    counted(reads, "read")
                )
            }
        };
        return verdict.unknown(Reason::NothingToJudge, reason);
    }

    let message = format!(
        "Checked {} of {}: {possibly_stale} could have been stale, and none was.",
        counted(checked, "read"),
        counted(registers.keys.len() as u64, "key"),
    );
    verdict.because(Judgement::Holds, message)
}

/// Explains an invalid read. `returned` is the write of the value that it returned, and `missed`
/// is the later write that it should have seen.
fn explain(
    verdict: &mut Verdict,
    registers: &Registers,
    read: &RegisterOp,
    returned: Option<&RegisterOp>,
    missed: Option<&RegisterOp>,
) {
    let key = registers.key_of(read);
    let value = registers.text_of(read.value());
    verdict.explanation.push(format!("Key {key}: {} read {value} ({}).", registers.process(read), read.index));
    verdict.involve(read.index);
    if returned.is_none() && !read.absent {
        verdict
            .explanation
            .push(format!("No write of {value} that could have taken effect had begun when that read completed."));
        return;
    }

    let describe = |op: &RegisterOp| match op.f {
        Function::Delete => format!("deleted the key ({})", op.index),
        _ => format!("wrote {} ({})", registers.text_of(op.value()), op.index),
    };
    if let Some(returned) = returned {
        verdict.involve(returned.index);
        verdict.explanation.push(registers.labels.sentence(&format!(
            "{} {}.",
            registers.process(returned),
            describe(returned)
        )));
    }

    if let Some(missed) = missed {
        verdict.involve(missed.index);
        let after = if returned.is_some() { " afterward" } else { "" };
        let after = if returned.is_some_and(|op| op.completed != OPEN) {
            ", starting after the previous write had completed"
        } else {
            after
        };
        verdict.explanation.push(registers.labels.sentence(&format!(
            "{} {}{after}. That operation completed before the read began, so the read of {value} is stale.",
            registers.process(missed),
            describe(missed)
        )));
    }
}
