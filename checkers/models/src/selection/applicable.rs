//! Selects the models that apply to a history.
//!
//! Each model recognizes its workload by characteristic functions and values (`Domain`), which
//! makes it a *candidate*. A history that no other model recognizes is a candidate for the
//! register models. A candidate is selected only if every client operation either fits its
//! *vocabulary*, the set of operations that it understands ([`crate::checker::vocabulary`]), or can
//! be skipped (`selection::unrecognized`).

use std::borrow::Cow;

use super::preparation::PreparedCase;
use super::register_models::REGISTER_MODELS;
use super::registry::{checkers, find};
use super::{unrecognized, vocabularies};
use crate::checker::case::Case;
use crate::checker::read_results::is_read;
use crate::checker::vocabulary::{Misfit, Mismatch, Problem, Vocabulary};
use crate::checker::workload::{Workload, has_repeated_operation};
use crate::checker::{Checker, Domain};
use crate::datatypes::locks::{fenced_lock, is_lock_workload, mutex};
use crate::registers::atomicity::linearizable;
use crate::transactions::level::Level;
use crate::verdict::options::CheckOptions;
use hearsay_history::History;
use hearsay_history::event::Function;
use hearsay_history::recording::Recording;

/// Returns the names of the models that apply to a case.
pub fn models_of(case: &Case) -> Vec<&'static str> {
    models_for(case, &CheckOptions::default())
}

/// Like [`models_of`], but disregards the functions in [`CheckOptions::ignored_functions`].
pub fn models_for(case: &Case, options: &CheckOptions) -> Vec<&'static str> {
    PreparedCase::of(case).models(options)
}

impl PreparedCase<'_> {
    /// See [`models_for`].
    pub(crate) fn models(&self, options: &CheckOptions) -> Vec<&'static str> {
        let Case { history: log, recording, streamed, transactions, .. } = self.case;
        if !log.operations.is_empty() || (recording.is_none() && streamed.is_none() && transactions.is_none()) {
            return names_in(|domain| matches!(domain, Domain::Run | Domain::Registers(_)));
        }
        let models = select(self.history(), &options.ignored_functions);
        // The operations of a semaphore can look like those of a mutex.
        let is_semaphore = options.data.semaphore_permits.is_some() && models.contains(&"mutex");
        if is_semaphore { vec!["semaphore"] } else { models }
    }
}

/// Returns the names of the isolation levels.
pub fn isolation_levels() -> Vec<&'static str> {
    names_in(|domain| matches!(domain, Domain::Transactions))
}

fn names_in(includes: fn(&Domain) -> bool) -> Vec<&'static str> {
    checkers().iter().filter(|checker| includes(&checker.domain)).map(|checker| checker.name).collect()
}

/// Returns the names of the models that recognize the workload and understand every client
/// operation.
pub fn applicable(recording: &Recording) -> Vec<&'static str> {
    select(&History::of(recording), &[])
}

/// Returns the candidates whose vocabulary covers every operation that cannot be skipped.
pub fn select(history: &History<'_>, ignored: &[String]) -> Vec<&'static str> {
    if ignored.is_empty() {
        history.cache.models.get_or_init(|| select_anew(history, ignored)).clone()
    } else {
        select_anew(history, ignored)
    }
}

fn select_anew(history: &History<'_>, ignored: &[String]) -> Vec<&'static str> {
    if history.has_only_transactions() {
        return isolation_levels();
    }
    // If the records cannot be paired, every candidate reports that error as its verdict.
    let mut names = candidates(&without_incidental_operations(history, ignored));
    // Consecutive candidates usually share a vocabulary.
    let mut previous: Option<(&Vocabulary, bool)> = None;
    names.retain(|name| {
        let Some(vocabulary) = find(name).and_then(vocabularies::of) else { return true };
        let fits = match previous {
            Some((known, fits)) if std::ptr::eq(known, vocabulary) => fits,
            _ => vocabulary.mismatches(history).iter().all(|unfit| unrecognized::is_skipped(unfit, ignored)),
        };
        previous = Some((vocabulary, fits));
        fits
    });
    names
}

/// Returns the history without the operations that say nothing about the workload.
fn without_incidental_operations<'h>(history: &'h History<'h>, ignored: &[String]) -> Cow<'h, History<'h>> {
    let mut incidental =
        history.operations().filter(|operation| unrecognized::is_incidental(operation, ignored)).peekable();
    if incidental.peek().is_none() || (ignored.is_empty() && is_claimed(history)) {
        return Cow::Borrowed(history);
    }
    Cow::Owned(history.without(incidental.map(|operation| operation.number)))
}

/// Explains why no model fits a recording: returns the model that understands most of it, and the
/// first operation that this model does not understand. Returns `None` if a model fits, or if no
/// single operation is to blame.
///
/// ```
/// use hearsay_checkers::{closest_model, dsl};
///
/// let history = "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :upsert 2\n0 :ok :upsert 2";
/// let misfit = closest_model(&dsl::case(history).unwrap().recording.unwrap()).unwrap();
/// assert_eq!((misfit.model, misfit.line), ("linearizable", 3));
/// ```
pub fn closest_model(recording: &Recording) -> Option<Misfit> {
    let history = History::of(recording);
    if history.source.pairing_error.is_some() || !select(&history, &[]).is_empty() {
        return None;
    }
    let recognized = candidates(&without_incidental_operations(&history, &[]));
    // These represent all register models, all isolation levels and all locks.
    let representatives =
        [linearizable::CHECKER.name, Level::StrictSerializable.name(), "mutex"].into_iter().filter_map(find);
    let others =
        checkers().iter().filter(|checker| matches!(checker.domain, Domain::Data(..) | Domain::Exclusive { .. }));
    let ranked = representatives.chain(others).filter_map(|checker| {
        let mut unfit = vocabularies::of(checker)?.mismatches(&history);
        unfit.retain(|unfit| !unrecognized::is_skipped(unfit, &[]));
        let is_unknown = |unfit: &&Mismatch<'_>| matches!(unfit.problem, Problem::Function);
        let unknown = unfit.iter().filter(is_unknown).count();
        Some(((!recognized.contains(&checker.name), unknown), unfit.first()?.misfit(checker.name)))
    });
    ranked.min_by_key(|(distance, _)| *distance).map(|(_, misfit)| misfit)
}

/// Whether a `Domain::Exclusive` model applies to the history.
pub fn is_claimed(history: &History<'_>) -> bool {
    Workload::of(history).exclusive_model().is_some()
}

/// Returns the models that recognize the workload, before their vocabularies are compared with it.
fn candidates(history: &History<'_>) -> Vec<&'static str> {
    let workload = Workload::of(history);
    let exclusive_model = workload.exclusive_model();
    let is_eligible = |checker: &&Checker| match (exclusive_model, checker.domain) {
        (Some((exclusive, compatible_models)), _) => {
            checker.name == exclusive || compatible_models.contains(&checker.name)
        }
        (None, Domain::Exclusive { .. }) => false,
        (None, _) => true,
    };
    let recognized = checkers().iter().filter(is_eligible).filter(|checker| workload.is_recognized_by(checker));
    let names: Vec<&str> = recognized.map(|checker| checker.name).collect();
    let is_register_function =
        |f: &str| Function::of_register(f).is_some() || is_read(f) || matches!(f, "append" | "cas" | "compare-and-set");
    if !names.is_empty() || !workload.has_only(is_register_function) {
        return names;
    }
    let is_plain = workload.has_only(|f| matches!(f, "read" | "final-read" | "write" | "delete"))
        && !has_repeated_operation(history, "write");
    let unasked = REGISTER_MODELS.iter().filter(|model| model.unasked).map(|model| model.name);
    unasked.filter(|name| is_plain || *name == linearizable::CHECKER.name).collect()
}

impl<'r> Workload<'r> {
    /// Whether the model recognizes this workload.
    fn is_recognized_by(&self, checker: &Checker) -> bool {
        match checker.domain {
            Domain::Data(is_about, _) | Domain::Exclusive { applies: is_about, .. } => is_about(self),
            Domain::Transactions => self.has_transactions(),
            Domain::Run | Domain::Registers(_) => false,
        }
    }

    /// Returns the exclusive model that applies to the history, and the models compatible with
    /// it.
    fn exclusive_model(&self) -> Option<(&'static str, &'static [&'static str])> {
        checkers().iter().find_map(|checker| match checker.domain {
            Domain::Exclusive { applies: is_about, compatible: compatible_models, .. } if is_about(self) => {
                let needs_mutex = checker.name == fenced_lock::CHECKER.name && is_lock_workload(self.history);
                Some((checker.name, if needs_mutex { &[mutex::CHECKER.name] } else { compatible_models }))
            }
            _ => None,
        })
    }
}
