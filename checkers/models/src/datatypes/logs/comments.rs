//! Detects a read that sees a later write but not an earlier one (Jepsen's `comments` and
//! `causal-reverse` workloads).
//!
//! Clients write single elements, and a read returns all elements as a set or list. If one write
//! was acknowledged before another began, strict serializability orders them, so any read that
//! contains the second must contain the first. This is true regardless of when the read began.
//!
//! - A read never has to contain an element whose writes all failed or are indeterminate (their
//!   outcome is unknown).
//! - A read that does contain such an element must still contain the elements that were
//!   acknowledged before its write began, because no write takes effect before it begins.
//! - If an element was written several times, the check uses the start of the earliest write that
//!   did not fail. That choice places the fewest requirements on a read.
//! - A read that is merely stale is allowed; [`crate::datatypes::sets::set_full`] measures
//!   staleness.
//!
//! For each read, the check finds the latest start among the writes of the elements that the read
//! returned. Every element that was acknowledged before that start is *required*. The read is a
//! violation if it contains fewer required elements than exist. Counting takes one lookup per
//! element, and only the first violating read is searched to name a missing element.
//!
//! Removals are not supported. The verdict is unknown if no read had any required element.

use crate::checker::context::Context;
use crate::checker::shape::Shape;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::datatypes::sets::{set, set_full};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::columns::EventView;
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::intern::ValueInterner;
use hearsay_history::util::text::{capitalized, counted};

/// The `comments` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "comments",
    meaning: "A read that sees a write also sees every write that was acknowledged before that write began.",
    source: "Kingsbury, Jepsen: cockroachdb comments, tests.causal-reverse",
    domain: Domain::Exclusive {
        vocabulary: &OPERATIONS,
        applies,
        compatible: &[set::CHECKER.name, set_full::CHECKER.name],
    },
    order: TimeOrder::Needed,
    properties: Properties::DEFAULT,
    check,
};

/// The model recognizes removals and explains itself why it cannot check them.
static OPERATIONS: Vocabulary = Vocabulary {
    conflicts: set::conflicts,
    ..Vocabulary::of(&[
        Signature { matches: |op| matches!(op.f(), "write" | "add" | "append" | "insert"), ..set::ADD },
        Signature { matches: |op| matches!(op.f(), "read" | "get"), result: Shape::Any, ..set::READ },
        Signature::any(|op| matches!(op.f(), "remove" | "delete" | "clear" | "pop" | "truncate" | "cas" | "update")),
    ])
};

/// The kind of violation that this model reports.
const KIND: Kind = Kind::CausalReverse;

/// Whether clients write or append single elements and read all of them at once. Sets with `add`
/// are excluded because they may be only eventually consistent, but the user can name this model.
fn applies(workload: &Workload<'_>) -> bool {
    let history = workload.history;
    let is_write = |f: &str| matches!(f, "write" | "append" | "insert");
    if !workload.has_any(is_write) || !workload.has_only(|f| is_write(f) || matches!(f, "read" | "get")) {
        return false;
    }
    let ok_reads = |record: &EventView<'_>| record.kind() == EventType::Ok && !writes(record.f());
    let reads =
        || history.client_events().filter(ok_reads).map(|record| record.value()).filter(|value| !value.is_nil());
    // Most register histories are rejected here at their first read, which is not a collection.
    if reads().next().is_none() || reads().any(|read| read.items().is_none()) {
        return false;
    }
    let mut written = ValueInterner::default();
    let mut writes_collections = false;
    let invoked = |record: &EventView<'_>| record.kind() == EventType::Invoke && writes(record.f());
    for record in history.client_events().filter(invoked) {
        writes_collections |= record.value().items().is_some();
        written.number(record.value());
    }
    // Exclude registers that store collections: a read of such a register returns one written
    // value. In this workload, the elements of a read's result are the written values.
    let was_written = |item: &Datum| written.find(item).is_some();
    let mut elements = reads().filter_map(Datum::items).flatten().peekable();
    !reads().any(was_written) && if elements.peek().is_none() { !writes_collections } else { elements.any(was_written) }
}

fn check(history: &History<'_>, _: &Context<'_>) -> Verdict {
    per_key::check_each_key(CHECKER.name, history, check_key)
}

/// Whether the operation name `f` denotes a write of one element.
pub(super) fn writes(f: &str) -> bool {
    matches!(f, "write" | "add" | "append" | "insert")
}

/// Whether the operation name `f` denotes the removal or replacement of elements.
fn removes(f: &str) -> bool {
    matches!(f, "remove" | "delete" | "clear" | "pop" | "truncate" | "cas" | "update")
}

/// The writes that determine the constraints on one element.
struct Element<'o, 'r> {
    /// The first write that may have added the element.
    write: &'o PairedOperation<'r>,
    /// The write that was acknowledged first, with the position of that acknowledgment in the
    /// history.
    acknowledged: Option<(u32, &'o PairedOperation<'r>)>,
}

/// Groups the writes by element and assigns each element a number in `numbers`. Returns the
/// elements, indexed by that number, and the total number of writes.
fn group_writes_by_element<'o, 'r>(
    operations: &'o [PairedOperation<'r>],
    numbers: &mut ValueInterner,
) -> (Vec<Element<'o, 'r>>, u64) {
    let mut elements: Vec<Element<'o, 'r>> = Vec::new();
    let mut write_count = 0;
    // The operations are in invocation order.
    for write in operations.iter().filter(|operation| writes(operation.f())) {
        write_count += 1;
        let element_number = numbers.number(write.argument()) as usize;
        if element_number == elements.len() {
            elements.push(Element { write, acknowledged: None });
        }
        let element = &mut elements[element_number];
        if element.write.outcome == Outcome::Fail && write.outcome != Outcome::Fail {
            element.write = write;
        }
        if write.is_ok()
            && let Some(ended) = write.ended
            && element.acknowledged.is_none_or(|(first, _)| ended < first)
        {
            element.acknowledged = Some((ended, write));
        }
    }
    (elements, write_count)
}

/// Checks the operations on one key and records the result in `verdict`.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict) -> Verdict {
    if let Some(removal) = operations.iter().find(|operation| removes(operation.f())) {
        let label = capitalized(&per_key::operation_label(removal));
        let f = removal.f();
        let reason =
            format!("{label} called `{f}`, but this model applies only if elements are never removed or replaced.");
        return verdict.unknown(Reason::NotApplicable, reason);
    }

    let mut numbers = ValueInterner::default();
    let (elements, writes) = group_writes_by_element(operations, &mut numbers);
    let acknowledged = sorted_acknowledgments(&elements);

    // For each element, the ordinal of the last read that contained it. Storing an ordinal instead
    // of a flag avoids clearing the vector between reads.
    let mut last_read_containing = vec![0_usize; elements.len()];
    let mut elements_read: Vec<u32> = Vec::new();
    let mut reads = 0_usize;
    let mut constrained_reads = 0_u64;
    let mut violating_reads = 0_u64;
    let mut missing = 0_u64;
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
        elements_read.clear();
        for number in items.iter().filter_map(|item| numbers.find(item)) {
            if std::mem::replace(&mut last_read_containing[number as usize], reads) != reads {
                elements_read.push(number);
            }
        }

        let Some(latest_write_start) = elements_read.iter().map(|number| elements[*number as usize].write.began).max()
        else {
            continue;
        };
        let required_count = acknowledged.partition_point(|(ended, _)| *ended < latest_write_start);
        let is_required = |number: &&u32| {
            elements[**number as usize].acknowledged.is_some_and(|(ended, _)| ended < latest_write_start)
        };
        let missing_count = required_count - elements_read.iter().filter(is_required).count();
        constrained_reads += u64::from(required_count > 0);
        violating_reads += u64::from(missing_count > 0);
        missing += missing_count as u64;

        if missing_count > 0 && counterexample.is_none() {
            let earlier = acknowledged[..required_count]
                .iter()
                .find(|(_, number)| last_read_containing[*number as usize] != reads);
            let (ended, earlier) = *earlier.expect("the read lacks a required element");
            let began = |number: &u32| elements[*number as usize].write.began;
            let later = elements_read.iter().copied().filter(|number| began(number) > ended).min_by_key(began);
            let later = later.expect("the latest write began after the acknowledgment");
            let write = elements[earlier as usize].acknowledged.expect("required elements are acknowledged").1;
            counterexample = Some(Counterexample { read, earlier: write, later: elements[later as usize].write });
        }
    }

    verdict.count("writes", writes);
    verdict.count("acknowledged", acknowledged.len() as u64);
    verdict.count("reads", reads as u64);
    verdict.count("reads_of_later_writes", constrained_reads);
    verdict.count("missing", missing);
    verdict.assumptions.push(
        "A write that was acknowledged before another write began is the older of the two, and elements are \
         never removed."
            .into(),
    );

    verdict.violations = violating_reads;
    if let Some(counterexample) = counterexample {
        verdict.found(KIND, violating_reads);
        counterexample.explain(&mut verdict);
        if violating_reads > 1 {
            let others = counted(violating_reads, "read");
            verdict.explanation.push(format!("In total, {others} saw a later write but missed an earlier one."));
        }
        verdict.judgement = Judgement::Violated;
        return verdict;
    }

    if constrained_reads == 0 {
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
    let message = format!(
        "Checked {reads}: every read that saw a write also saw all writes that were acknowledged before that \
         write began."
    );
    verdict.because(Judgement::Holds, message)
}

/// Returns the position of each element's first acknowledgment with the element's number, in order.
fn sorted_acknowledgments(elements: &[Element<'_, '_>]) -> Vec<(u32, u32)> {
    let mut acknowledged: Vec<(u32, u32)> = elements
        .iter()
        .zip(0..)
        .filter_map(|(element, number)| element.acknowledged.map(|(ended, _)| (ended, number)))
        .collect();
    acknowledged.sort_unstable();
    acknowledged
}

/// Two writes that are ordered in real time, and a read that contains only the later write.
struct Counterexample<'o, 'r> {
    read: &'o PairedOperation<'r>,
    earlier: &'o PairedOperation<'r>,
    later: &'o PairedOperation<'r>,
}

impl Counterexample<'_, '_> {
    /// Adds the three operations and a description of each to the verdict.
    fn explain(&self, verdict: &mut Verdict) {
        let value = |write: &PairedOperation<'_>| -> Datum { write.argument().clone() };
        let earlier = value(self.earlier);
        let later = value(self.later);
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
