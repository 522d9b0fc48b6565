//! Builds the history of a case, prepares it for a model, and adjusts the verdict afterwards.
//!
//! The model sees only the operations that fit its *vocabulary*, the set of operations that it
//! understands ([`crate::checker::vocabulary`]); [`crate::selection::unrecognized`] accounts for the
//! others. Register models also get reads of nil in the intended meaning
//! ([`crate::selection::nil_reads`]).
//!
//! The history of a run is passed on unchanged. Its campaign chose the workload and the models
//! together, so an unexpected result is a fault of the system under test and not a sign of another
//! workload.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::convert::Infallible;

use super::readings::shared_verdict;
use super::{initial_zero, nil_reads, uncertain_order, unrecognized, vocabularies};
use crate::checker::case::Case;
use crate::checker::context::Context;
use crate::checker::per_key::has_nothing_to_judge;
use crate::checker::read_results::{is_final_read, is_read};
use crate::checker::vocabulary::{Problem, Vocabulary};
use crate::checker::{Checker, Domain};
use crate::registers::atomicity::{linearizable, sequential};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::empty_reads::{INITIAL_ZERO_ASSUMPTION, NIL_OF_OBJECTS};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::conditions::has_condition;
use hearsay_history::recording::interpretation::NilReads;
use hearsay_history::util::text::counted;

const NEEDS_GENERAL_VALUES: &str =
    "This model needs a history of general operations and values, and the input has none.";

/// A case with its history, which all checks of the case share.
pub(crate) struct PreparedCase<'c> {
    pub(crate) case: &'c Case,
    history: OnceCell<Cow<'c, History<'c>>>,
    /// The history in the log of a run that also has a recording.
    run_history: OnceCell<History<'c>>,
    empty: History<'c>,
    /// The preparation for the first model that was checked. Most callers check models that share a
    /// vocabulary.
    first: OnceCell<Prepared<'c>>,
}

/// A history split into the operations that fit a vocabulary and those that do not.
struct Prepared<'c> {
    vocabulary: &'static Vocabulary,
    /// The number of each operation that does not fit.
    unfit: Vec<(u32, Problem)>,
    /// The history that the model gets, if it differs from the original.
    filtered: Option<History<'c>>,
}

impl<'c> Prepared<'c> {
    /// Removes the operations that do not fit. For register models, also renames final reads to
    /// `read`.
    fn new(history: &History<'c>, vocabulary: &'static Vocabulary) -> Prepared<'c> {
        let unfit = vocabulary.problems(history);
        let mut filtered = (!unfit.is_empty()).then(|| history.without(unfit.iter().map(|(number, _)| *number)));
        if std::ptr::eq(vocabulary, &linearizable::OPERATIONS)
            && history.function_names().into_iter().any(is_final_read)
        {
            filtered = Some(filtered.as_ref().unwrap_or(history).edited(|columns| {
                for event in history.events().filter(|event| is_final_read(event.f())) {
                    columns.set_function(event.position, "read");
                }
            }));
        }
        Prepared { vocabulary, unfit, filtered }
    }
}

/// Upgrades a vacuous linearizability verdict to `holds` if `seen` operations observed a value. No
/// read could have been stale, but one could have returned a value that was never written, so
/// finding an order is still evidence.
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

/// Whether an operation shows that its register had a value.
pub(crate) fn observes_value(operation: &PairedOperation<'_>) -> bool {
    (is_read(operation.f()) || matches!(operation.f(), "cas" | "compare-and-set"))
        && operation.result().is_some_and(|result| !result.is_nil())
}

impl<'c> PreparedCase<'c> {
    pub(crate) fn of(case: &'c Case) -> PreparedCase<'c> {
        let (history, run_history, empty, first) = Default::default();
        PreparedCase { case, history, run_history, empty, first }
    }

    /// Prepares a case whose history is an edited copy.
    pub(crate) fn with_history(case: &'c Case, history: History<'c>) -> PreparedCase<'c> {
        PreparedCase { history: OnceCell::from(Cow::Owned(history)), ..PreparedCase::of(case) }
    }

    /// Returns the history with all of its values.
    pub(crate) fn history(&self) -> &History<'c> {
        self.history.get_or_init(|| self.case.to_history())
    }

    /// Returns the history for a model. The register models use the log of a run, because its times
    /// can be compared with those of the faults.
    pub(crate) fn history_for(&self, checker: &Checker) -> &History<'c> {
        let Case { history: log, recording, .. } = self.case;
        match checker.domain {
            // These models read the log itself.
            Domain::Run if !log.operations.is_empty() => &self.empty,
            Domain::Registers(_) if !log.operations.is_empty() && recording.is_some() => {
                self.run_history.get_or_init(|| History::of_run(log))
            }
            _ => self.history(),
        }
    }

    /// Returns the history as a model sees it, apart from any uncertainty about its order.
    pub(crate) fn as_seen_by(&self, checker: &Checker, options: &CheckOptions) -> Cow<'_, History<'c>> {
        let history = self.history_for(checker);
        let vocabulary = self.vocabulary_of(checker);
        let filtered = vocabulary.and_then(|vocabulary| Prepared::new(history, vocabulary).filtered);
        let history = filtered.map_or(Cow::Borrowed(history), Cow::Owned);
        let ignores_nil = checker.register_properties().is_some()
            && history.has_nil_reads()
            && history.nil_reads(options.nil_reads) == NilReads::Unknown;
        if ignores_nil { Cow::Owned(history.with_unknown_nil_reads()) } else { history }
    }

    /// Checks every plausible reading of the case.
    pub(crate) fn check(&self, checker: &Checker, options: &CheckOptions) -> Verdict {
        let check = |other: &Case| Ok::<_, Infallible>(PreparedCase::of(other).check_reading(checker, options));
        let Ok(verdict) = shared_verdict(self.case, self.check_reading(checker, options), &check);
        verdict
    }

    /// Returns the vocabulary with which the operations have to be compared.
    fn vocabulary_of(&self, checker: &Checker) -> Option<&'static Vocabulary> {
        if self.case.is_run() || !self.case.history.operations.is_empty() { None } else { vocabularies::of(checker) }
    }

    /// Checks the operations that fit the model, and then accounts for those that do not.
    fn check_reading(&self, checker: &Checker, options: &CheckOptions) -> Verdict {
        let context = Context::new(self.case, options);
        let history = self.history_for(checker);
        if history.is_run_log() && matches!(checker.domain, Domain::Data(..) | Domain::Exclusive { .. }) {
            return Verdict::new(checker.name).unknown(Reason::NotApplicable, NEEDS_GENERAL_VALUES);
        }
        let Some(vocabulary) = self.vocabulary_of(checker) else { return check_history(checker, history, &context) };

        let first = self.first.get_or_init(|| Prepared::new(history, vocabulary));
        let other = (!std::ptr::eq(first.vocabulary, vocabulary)).then(|| Prepared::new(history, vocabulary));
        let Prepared { unfit, filtered, .. } = other.as_ref().unwrap_or(first);
        let verdict = check_history(checker, filtered.as_ref().unwrap_or(history), &context);
        unrecognized::account_for_mismatches(verdict, checker, history, vocabulary, unfit, options)
    }
}

/// Runs the model. For a register model, also applies the rules for nil reads and for registers that
/// start at 0.
pub(super) fn check_history(checker: &Checker, history: &History<'_>, context: &Context<'_>) -> Verdict {
    if checker.properties.reads_nil_as_empty && !context.is_run() {
        let nil_reads = context.options.nil_reads.or(Some(NIL_OF_OBJECTS));
        let options = CheckOptions { nil_reads, ..context.options.clone() };
        return nil_reads::check_model(checker, history, &context.with_options(&options));
    }
    if checker.register_properties().is_none() {
        return uncertain_order::check_model(checker, history, context);
    }

    let mut verdict = nil_reads::check_model(checker, history, context);
    let is_linearizable = checker.name == linearizable::CHECKER.name;
    if is_linearizable && has_nothing_to_judge(&verdict) && history.has_real_time() && !history.is_run_log() {
        verdict = upgrade_if_observed(verdict, history.operations().filter(observes_value).count() as u64);
    } else if !is_linearizable
        && verdict.judgement == Judgement::Holds
        && checker.name != sequential::CHECKER.name
        && history.has_remarks()
        && history.operations().any(|operation| has_condition(&operation))
    {
        verdict.assume("This model does not cover the conditions of writes. `linearizable` checks them.");
    }
    if history.starts_at_zero() {
        if !is_linearizable && verdict.judgement == Judgement::Violated {
            verdict = initial_zero::recheck(verdict, checker, history, context);
        }
        verdict.assume(INITIAL_ZERO_ASSUMPTION);
    }
    verdict
}
