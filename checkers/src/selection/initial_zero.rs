//! Rechecks a violation in registers that start at 0, if a client also writes 0.
//!
//! The models attribute a read of 0 to a write of 0 that has begun, although the read may have
//! returned the initial value. They resolve the same ambiguity between a delete and an absent key.
//! The second check therefore treats each write of 0 as a delete, and each read of 0 as a read of nil.

use super::{nil_reads, uncertain_order};
use crate::checker::Checker;
use crate::checker::case::Case;
use crate::checker::per_key::has_nothing_to_judge;
use crate::checker::read_results::is_write;
use crate::history::recording::Record;
use crate::history::recording::datum::Datum;
use crate::history::recording::interpretation::NilReads;
use crate::registers::atomicity::linearizable;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

const ZERO_AS_DELETE: &str = "A write of 0 restores the initial value, so it counts as a delete, and 0 counts as null.";

/// Returns the verdict of a model that is weaker than `linearizable`, given its first verdict.
pub(super) fn recheck(violated: Verdict, checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let is_zero = |record: &Record| record.value == Datum::Int(0);
    let writes_zero = |record: &Record| is_write(&record.f) && is_zero(record);
    let Some(recording) = case.recording.as_ref().filter(|it| it.client_records().any(writes_zero)) else {
        return violated;
    };

    // The search for a linearization considers both sources of a 0, and it decides more histories.
    let in_real_time = CheckOptions { real_time_writes: true, ..options.clone() };
    let strongest = nil_reads::check_model(&linearizable::CHECKER, case, &in_real_time);
    if strongest.judgement == Judgement::Holds || has_nothing_to_judge(&strongest) {
        let reason = "The history is linearizable, which implies this model.";
        return Verdict::new(&violated.checker).because(Judgement::Holds, reason);
    }
    // Only a search checks other operations, such as compare-and-set.
    if case.registers().is_err() {
        return violated;
    }

    let mut recording = recording.clone();
    for record in recording.records.iter_mut().filter(|record| is_zero(record)) {
        record.value = Datum::Nil;
    }
    let with_deletes = Case { recording: Some(recording), faults: case.faults.clone(), ..Case::default() };
    let options = CheckOptions { nil_reads: Some(NilReads::Absent), ..options.clone() };
    reconcile(violated, uncertain_order::check_model(checker, &with_deletes, &options))
}

/// Chooses between a violation and the verdict of the check with deletes. The first explanation is
/// clearer, because it has the values of the history, so it stays if both name the same operations.
pub(crate) fn reconcile(violated: Verdict, mut with_deletes: Verdict) -> Verdict {
    let is_named = |index| with_deletes.operations.contains(index);
    if with_deletes.judgement == Judgement::Violated && violated.operations.iter().all(is_named) {
        return violated;
    }
    // This check also lets a real delete explain a read of 0, so it cannot prove that the model holds.
    if with_deletes.judgement == Judgement::Holds || has_nothing_to_judge(&with_deletes) {
        let why = "A read returned 0, which could be the initial value or a written value, and the verdict depends \
                   on that choice. Write only values other than 0.";
        with_deletes = Verdict::new(&violated.checker).unknown(Reason::Ambiguous, why);
    }
    with_deletes.assume(ZERO_AS_DELETE);
    with_deletes
}
