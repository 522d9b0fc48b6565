//! Detects a read that sees a later write but not an earlier one (Jepsen's `comments` and
//! `causal-reverse` workloads).
//!
//! Clients write single elements, and a read returns all elements as a set or list. If one write
//! was acknowledged before another began, strict serializability orders them, so any read that
//! contains the second must contain the first. This is true regardless of when the read began.
//!
//! - An element that only indeterminate or failed writes added is never required.
//! - If such an element is seen, it does require earlier ones, because no write takes effect before
//!   it begins. Of several writes of an element, the first that did not fail counts, which requires
//!   the least.
//! - A read that is merely stale is allowed; [`crate::datatypes::sets::set_full`] measures that.
//!
//! Each element of each read is looked up once, and compared with the number of acknowledgments
//! before the latest write that the read contains. Only the explained read is searched for its
//! missing element. Removals are not supported. The verdict is unknown if no read contained a write
//! that began after another was acknowledged.

use super::intern::Numbered;
use crate::checker::case::Case;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, TimeOrder, per_key};
use crate::datatypes::sets::{set, set_full};
use crate::history::event::{EventType, Outcome};
use crate::history::recording::Record;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::util::text::{capitalized, counted};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The `comments` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "comments",
    meaning: "A read that sees a write also sees every write that was acknowledged before that write began.",
    source: "Kingsbury, Jepsen: cockroachdb comments, tests.causal-reverse",
    domain: Domain::Exclusive { applies: applies, compatible: &[set::CHECKER.name, set_full::CHECKER.name] },
    order: TimeOrder::Needed,
    check,
};

/// The kind of violation that this model reports.
const KIND: &str = "causal-reverse";

/// Whether clients write or append single elements and read all of them at once. Sets with `add`
/// are excluded because they may be only eventually consistent, but the user can name this model.
fn applies(workload: &Workload<'_>) -> bool {
    let recording = workload.recording;
    let is_write = |f: &str| matches!(f, "write" | "append" | "insert");
    if !workload.has_any(is_write) || !workload.has_only(|f| is_write(f) || matches!(f, "read" | "get")) {
        return false;
    }
    let ok_reads = |record: &&Record| record.kind == EventType::Ok && !writes(&record.f);
    let reads =
        || recording.client_records().filter(ok_reads).map(|record| &record.value).filter(|value| !value.is_nil());
    // For most register histories, the first read decides this.
    if reads().next().is_none() || reads().any(|read| read.items().is_none()) {
        return false;
    }
    let mut written = Numbered::default();
    let mut collections = false;
    let invoked = |record: &&Record| record.kind == EventType::Invoke && writes(&record.f);
    for record in recording.client_records().filter(invoked) {
        collections |= record.value.items().is_some();
        written.number(&record.value);
    }
    // A register of collections returns a written value. Here the result's elements must be.
    let has = |item: &Datum| written.find(item).is_some();
    let mut elements = reads().filter_map(Datum::items).flatten().peekable();
    !reads().any(has) && if elements.peek().is_none() { !collections } else { elements.any(has) }
}

fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    per_key::check_each_key(CHECKER.name, case, check_one)
}

/// Whether a function writes one element.
pub(super) fn writes(f: &str) -> bool {
    matches!(f, "write" | "add" | "append" | "insert")
}

/// Whether a function removes or replaces elements.
fn removes(f: &str) -> bool {
    matches!(f, "remove" | "delete" | "clear" | "pop" | "truncate" | "cas" | "update")
}

/// The writes that determine the constraints on one element.
struct Element<'o, 'r> {
    /// The first write that may have added the element.
    write: &'o RecordedOperation<'r>,
    /// The first acknowledged write, with the position of its acknowledgment.
    acknowledged: Option<(u32, &'o RecordedOperation<'r>)>,
}

fn elements<'o, 'r>(
    operations: &'o [RecordedOperation<'r>],
    numbers: &mut Numbered<'r>,
) -> (Vec<Element<'o, 'r>>, u64) {
    let mut elements: Vec<Element<'o, 'r>> = Vec::new();
    let mut write_count = 0;
    // The operations are in invocation order.
    for write in operations.iter().filter(|operation| writes(operation.f())) {
        write_count += 1;
        let at = numbers.number(write.argument()) as usize;
        if at == elements.len() {
            elements.push(Element { write, acknowledged: None });
        }
        let element = &mut elements[at];
        if element.write.outcome == Outcome::Fail && write.outcome != Outcome::Fail {
            element.write = write;
        }
        if let Some(ended) = write.ended.filter(|_| write.is_ok())
            && element.acknowledged.is_none_or(|(first, _)| ended < first)
        {
            element.acknowledged = Some((ended, write));
        }
    }
    (elements, write_count)
}

fn check_one(operations: &[RecordedOperation<'_>], mut verdict: Verdict) -> Verdict {
    if let Some(removal) = operations.iter().find(|operation| removes(operation.f())) {
        let (who, f) = (capitalized(&per_key::operation_label(removal)), removal.f());
        let reason =
            format!("{who} called `{f}`, but this model applies only if elements are never removed or replaced.");
        return verdict.unknown(Reason::NotApplicable, reason);
    }
    let mut numbers = Numbered::default();
    let (elements, writes) = elements(operations, &mut numbers);
    let mut acknowledged: Vec<(u32, u32)> = elements
        .iter()
        .zip(0..)
        .filter_map(|(element, number)| element.acknowledged.map(|(ended, _)| (ended, number)))
        .collect();
    acknowledged.sort_unstable();
    // Mark each element with the last read that contained it, to avoid clearing between reads.
    let mut shown = vec![0_usize; elements.len()];
    let mut in_read: Vec<u32> = Vec::new();
    let (mut reads, mut constrained, mut violating, mut missing) = (0_usize, 0_u64, 0_u64, 0_u64);
    let mut counterexample: Option<Counterexample<'_, '_>> = None;
    for read in operations.iter().filter(|operation| matches!(operation.f(), "read" | "get") && operation.is_ok()) {
        let Some(items) = read.value().items() else {
            if read.value().is_nil() {
                continue;
            }
            let reason = format!(
                "{} read {}, but this model expects a set or list of all elements.",
                capitalized(&per_key::operation_label(read)),
                read.value()
            );
            return verdict.unknown(Reason::Malformed, reason);
        };
        reads += 1;
        in_read.clear();
        for number in items.iter().filter_map(|item| numbers.find(item)) {
            if std::mem::replace(&mut shown[number as usize], reads) != reads {
                in_read.push(number);
            }
        }
        let Some(last) = in_read.iter().map(|number| elements[*number as usize].write.began).max() else { continue };
        let due = acknowledged.partition_point(|(ended, _)| *ended < last);
        let is_due = |number: &&u32| elements[**number as usize].acknowledged.is_some_and(|(ended, _)| ended < last);
        let lacking = due - in_read.iter().filter(is_due).count();
        constrained += u64::from(due > 0);
        violating += u64::from(lacking > 0);
        missing += lacking as u64;
        if lacking > 0 && counterexample.is_none() {
            let earlier = acknowledged[..due].iter().find(|(_, number)| shown[*number as usize] != reads);
            let (ended, earlier) = *earlier.expect("a read that lacks an element lacks one of those that are due");
            let began = |number: &u32| elements[*number as usize].write.began;
            let later = in_read.iter().copied().filter(|number| began(number) > ended).min_by_key(began);
            let later = later.expect("the last one to begin did so after the acknowledgement");
            let write = elements[earlier as usize].acknowledged.expect("only those are due").1;
            counterexample = Some(Counterexample { read, earlier: write, later: elements[later as usize].write });
        }
    }
    verdict.count("writes", writes);
    verdict.count("acknowledged", acknowledged.len() as u64);
    verdict.count("reads", reads as u64);
    verdict.count("reads_of_later_writes", constrained);
    verdict.count("missing", missing);
    verdict.assumptions.push(
        "A write that was acknowledged before another write began is the older of the two, and elements are \
         never removed."
            .into(),
    );
    verdict.violations = violating;
    if let Some(counterexample) = counterexample {
        verdict.found(KIND, violating);
        counterexample.explain(&mut verdict);
        if violating > 1 {
            let others = counted(violating, "read");
            verdict.explanation.push(format!("In total, {others} saw a later write but missed an earlier one."));
        }
        verdict.judgement = Judgement::Violated;
        return verdict;
    }
    if constrained == 0 {
        if acknowledged.is_empty() {
            verdict.count(per_key::IDLE_KEYS, 1);
        }
        let reads = counted(reads as u64, "read");
        let reason = format!(
            "No read saw a write that began after another write was acknowledged ({reads} checked), so no \
             violation was possible."
        );
        return verdict.unknown(Reason::NothingToJudge, reason);
    }
    let reads = counted(reads as u64, "read");
    let sentence = format!(
        "Checked {reads}: every read that saw a write also saw all writes that were acknowledged before that \
         write began."
    );
    verdict.because(Judgement::Holds, sentence)
}

/// Two writes, and a read that shows only the later one.
struct Counterexample<'o, 'r> {
    read: &'o RecordedOperation<'r>,
    earlier: &'o RecordedOperation<'r>,
    later: &'o RecordedOperation<'r>,
}

impl Counterexample<'_, '_> {
    fn explain(&self, verdict: &mut Verdict) {
        let value = |write: &RecordedOperation<'_>| -> Datum { write.argument().clone() };
        let (earlier, later) = (value(self.earlier), value(self.later));
        for operation in [self.earlier, self.later, self.read] {
            verdict.involve(operation.index());
        }
        verdict.explanation.extend([
            format!(
                "{} wrote {earlier}, and the write was acknowledged.",
                capitalized(&per_key::operation_label(self.earlier))
            ),
            format!(
                "{} began to write {later} after that acknowledgment.",
                capitalized(&per_key::operation_label(self.later))
            ),
            format!(
                "{} read a result that contains {later} but not {earlier}.",
                capitalized(&per_key::operation_label(self.read))
            ),
        ]);
    }
}
