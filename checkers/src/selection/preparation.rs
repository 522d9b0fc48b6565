//! Prepares an imported recording for a model, and adjusts the verdict afterwards.
//!
//! A *recording* is a history with arbitrary operations and values. The model sees only the
//! operations that fit its *vocabulary*, the set of operations that it understands
//! ([`crate::checker::vocabulary`]); [`crate::selection::unrecognized`] accounts for the others.
//! Register models also get reads of nil in the intended meaning ([`crate::selection::nil_reads`]).
//!
//! The history of a run is passed on unchanged. Its campaign chose the workload and the models
//! together, so an unexpected result is a fault of the system under test and not a sign of another
//! workload.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::convert::Infallible;

use super::readings::shared_verdict;
use super::{initial_zero, uncertain_order, unrecognized, vocabularies};
use crate::checker::Checker;
use crate::checker::case::Case;
use crate::checker::per_key::has_nothing_to_judge;
use crate::checker::read_results::{is_final_read, is_read};
use crate::checker::vocabulary::{self, Mismatch, Vocabulary};
use crate::history::event::EventType;
use crate::history::nil_reads;
use crate::history::recording::conditions::is_conditional;
use crate::history::recording::interpretation::NilReads;
use crate::history::recording::{Record, Recording};
use crate::history::registers::from_recording::{INITIAL_ZERO_ASSUMPTION, begins_as_zero};
use crate::history::transactions::TransactionHistory;
use crate::registers::atomicity::{linearizable, sequential};
use crate::transactions::checker::{check_transactions, transactions};
use crate::transactions::level::Level;
use crate::util::text::counted;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Inconclusive;
use crate::verdict::{Judgement, Verdict};

/// A case as the models see it.
pub(crate) struct PreparedCase<'c> {
    case: &'c Case,
    /// The recording, if the case has no other form of the history.
    recording: Option<&'c Recording>,
    /// The preparation for the first model that was checked. Most callers check models that share a
    /// vocabulary.
    first: OnceCell<Prepared<'c>>,
}

/// A recording split into the operations that fit a vocabulary and those that do not.
struct Prepared<'c> {
    vocabulary: &'static Vocabulary,
    unfit: Vec<Mismatch<'c>>,
    /// The case that the model gets, if it differs from the original.
    filtered: Option<Case>,
    /// The transactions of that case, which all isolation levels share.
    transactions: OnceCell<Result<TransactionHistory, Inconclusive>>,
}

impl<'c> Prepared<'c> {
    /// Removes the operations that do not fit. For register models, also renames final reads to
    /// `read`.
    fn new(recording: &'c Recording, vocabulary: &'static Vocabulary) -> Prepared<'c> {
        // If the records cannot be paired, the model reports that error itself.
        let operations = recording.operations().unwrap_or_default().all;
        let unfit = vocabulary.mismatches(&operations);
        let renames_final_reads = std::ptr::eq(vocabulary, &linearizable::OPERATIONS)
            && operations.iter().any(|operation| is_final_read(operation.f()));
        let filtered = (renames_final_reads || !unfit.is_empty()).then(|| {
            let mut filtered = vocabulary::without_operations(recording, unfit.iter().map(|unfit| unfit.operation));
            for record in filtered.records.iter_mut().filter(|record| renames_final_reads && is_final_read(&record.f)) {
                record.f = "read".into();
            }
            Case { recording: Some(filtered), ..Case::default() }
        });
        Prepared { vocabulary, unfit, filtered, transactions: OnceCell::new() }
    }
}

/// Upgrades a vacuous linearizability verdict to `holds` if some operation observed a value. No
/// read could have been stale, but one could have returned a value that was never written, so
/// finding an order is still evidence.
fn upgrade_vacuous(verdict: Verdict, recording: &Recording) -> Verdict {
    let observed = |record: &&Record| {
        let observes = is_read(&record.f) || matches!(&*record.f, "cas" | "compare-and-set");
        record.kind == EventType::Ok && observes && !record.value.is_nil()
    };
    let seen = recording.client_records().filter(observed).count() as u64;
    if recording.no_real_time { verdict } else { upgrade_if_observed(verdict, seen) }
}

/// Like [`upgrade_vacuous`], for a history in which `seen` operations observed a value.
pub(crate) fn upgrade_if_observed(mut verdict: Verdict, seen: u64) -> Verdict {
    if seen > 0 && has_nothing_to_judge(&verdict) {
        let seen = counted(seen, "operation");
        let message =
            format!("{seen} observed a value, and one order explains every result. No read could have been stale.");
        verdict.explanation.clear();
        verdict = verdict.because(Judgement::Holds, message);
    }
    verdict
}

/// Returns the recording as the register models see it.
pub(crate) fn as_registers<'r>(recording: &'r Recording, options: &CheckOptions) -> Cow<'r, Recording> {
    let filtered = Prepared::new(recording, &linearizable::OPERATIONS).filtered.and_then(|case| case.recording);
    let filtered = filtered.map_or(Cow::Borrowed(recording), Cow::Owned);
    let nil = options.nil_reads.unwrap_or_else(|| nil_reads::default_for_recording(&filtered));
    if nil == NilReads::Unknown { Cow::Owned(nil_reads::as_unknown(&filtered)) } else { filtered }
}

impl<'c> PreparedCase<'c> {
    pub(crate) fn of(case: &'c Case) -> PreparedCase<'c> {
        let is_imported = case.history.operations.is_empty() && case.registers.is_none();
        let recording = if is_imported { case.recording.as_ref() } else { None };
        PreparedCase { case, recording, first: OnceCell::new() }
    }

    /// Returns the case as the first model that was checked saw it.
    pub(crate) fn case(&self) -> &Case {
        self.first.get().and_then(|prepared| prepared.filtered.as_ref()).unwrap_or(self.case)
    }

    /// Checks every plausible reading of the case.
    pub(crate) fn check(&self, checker: &Checker, options: &CheckOptions) -> Verdict {
        let check = |other: &Case| Ok::<_, Infallible>(PreparedCase::of(other).check_reading(checker, options));
        let Ok(verdict) = shared_verdict(self.case, self.check_reading(checker, options), &check);
        verdict
    }

    /// Checks the operations that fit the model, and then accounts for those that do not.
    fn check_reading(&self, checker: &Checker, options: &CheckOptions) -> Verdict {
        let is_run = self.case.is_run();
        let input = if is_run { None } else { self.recording.zip(vocabularies::of(checker)) };
        let Some((recording, vocabulary)) = input else {
            return self.check_case(checker, self.case, options);
        };
        let first = self.first.get_or_init(|| Prepared::new(recording, vocabulary));
        let other = (!std::ptr::eq(first.vocabulary, vocabulary)).then(|| Prepared::new(recording, vocabulary));
        let Prepared { unfit, filtered, transactions: converted, .. } = other.as_ref().unwrap_or(first);
        let case = filtered.as_ref().unwrap_or(self.case);
        let level = Level::ALL.into_iter().find(|level| level.name() == checker.name);
        let verdict = match level {
            Some(level) if case.transactions.is_none() => {
                uncertain_order::check_model_with(checker, case, options, &|| {
                    let history = converted.get_or_init(|| transactions(case).map(Cow::into_owned));
                    check_transactions(level, history.as_ref(), options)
                })
            }
            _ => self.check_case(checker, case, options),
        };
        unrecognized::account_for_mismatches(verdict, checker, recording, vocabulary, unfit, options)
    }

    /// Runs the model. For a register model, also applies the rules for nil reads and for
    /// registers that start at 0.
    fn check_case(&self, checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
        // These models take nil for an empty object. Knossos's convention applies only to registers.
        let reads_nil_as_empty =
            matches!(checker.name, "set" | "set-full" | "removals" | "counter" | "eventual" | "bank" | "final-values");
        if reads_nil_as_empty && !case.is_run() {
            let nil_reads = options.nil_reads.or(Some(NilReads::Absent));
            return super::nil_reads::check_model(checker, case, &CheckOptions { nil_reads, ..options.clone() });
        }

        if checker.register_properties().is_none() {
            return uncertain_order::check_model(checker, case, options);
        }
        let mut verdict = super::nil_reads::check_model(checker, case, options);
        let recording = if self.recording.is_some() { case.recording.as_ref() } else { None };
        let Some(recording) = recording else { return verdict };
        let is_linearizable = checker.name == linearizable::CHECKER.name;
        if is_linearizable {
            verdict = upgrade_vacuous(verdict, recording);
        } else if verdict.judgement == Judgement::Holds
            && checker.name != sequential::CHECKER.name
            && recording.records.iter().any(is_conditional)
        {
            verdict.assume("This model does not cover the conditions of writes. `linearizable` checks them.");
        }
        if begins_as_zero(recording) {
            if !is_linearizable && verdict.judgement == Judgement::Violated {
                verdict = initial_zero::recheck(verdict, checker, case, options);
            }
            verdict.assume(INITIAL_ZERO_ASSUMPTION);
        }
        verdict
    }
}
