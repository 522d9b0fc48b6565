//! Selects the models for a recording.
//!
//! Each model recognizes its workload by characteristic functions and values ([`About`]). A recording that no other model
//! recognizes is a candidate for the register models. A candidate is selected only if every client operation fits its
//! vocabulary ([`crate::fit`]) or can be skipped ([`crate::odd`]).

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeSet;

use crate::checker::{About, Checker};
use crate::data::functions;
use crate::fit::{self, Misfit, Problem, Unfit, Vocabulary, vocabulary};
use crate::models::{linearizable, long_fork, staleness};
use crate::record::{Record, RecordedOperation, Recording};
use crate::register_models::{REGISTER_MODELS, find_register_model};
use crate::registers::register_function;
use crate::returned::{self, is_read, is_write, results};
use crate::transactions::Level;
use crate::{Case, CheckOptions, EventType, checkers, find, odd};

/// What models look at to know whether a recording is theirs. What takes a look at all records is found out once.
pub(crate) struct Seen<'r> {
    pub(crate) recording: &'r Recording,
    /// Names of the functions of clients.
    functions: Vec<&'r str>,
    adds_numbers: OnceCell<bool>,
    collects_writes: OnceCell<bool>,
    has_transactions: OnceCell<bool>,
}

impl<'r> Seen<'r> {
    fn of(recording: &'r Recording) -> Seen<'r> {
        let functions = functions(recording);
        let (adds_numbers, collects_writes, has_transactions) = Default::default();
        Seen { recording, functions, adds_numbers, collects_writes, has_transactions }
    }

    /// Whether clients call that function.
    pub(crate) fn has(&self, f: &str) -> bool {
        self.functions.contains(&f)
    }

    /// Whether clients call such a function.
    pub(crate) fn has_any(&self, is_it: impl Fn(&str) -> bool) -> bool {
        self.functions.iter().any(|f| is_it(f))
    }

    /// Whether clients call something, and only such functions.
    pub(crate) fn has_only(&self, is_it: impl Fn(&str) -> bool) -> bool {
        !self.functions.is_empty() && self.functions.iter().all(|f| is_it(f))
    }

    /// Whether what clients add are amounts, not elements: reads return numbers, or there are none and equal adds.
    pub(crate) fn adds_numbers(&self) -> bool {
        *self.adds_numbers.get_or_init(|| {
            let mut results = results(self.recording).peekable();
            !returned::any_collection(self.recording)
                && if results.peek().is_none() {
                    repeats(self.recording, "add")
                } else {
                    results.any(|value| value.as_int().is_some())
                }
        })
    }

    /// Whether clients only write single values and read collections of them.
    pub(crate) fn collects_writes(&self) -> bool {
        *self.collects_writes.get_or_init(|| {
            self.has_only(|f| is_write(f) || is_read(f))
                && !long_fork::is_about(self)
                && !self.has_transactions()
                && returned::collects_writes(self.recording)
        })
    }

    /// Whether there are transactions that are no workload of their own.
    fn has_transactions(&self) -> bool {
        *self
            .has_transactions
            .get_or_init(|| !long_fork::is_about(self) && self.recording.client_records().any(is_transaction))
    }

    fn is_about(&self, checker: &Checker) -> bool {
        match checker.about {
            About::Data(is_about) | About::Claims { is_about, .. } => is_about(self),
            About::Transactions => self.has_transactions(),
            About::Run | About::Registers(_) => false,
        }
    }

    /// The model that claims the recording, and those that may be asked beside it.
    fn claimed(&self) -> Option<(&'static str, &'static [&'static str])> {
        checkers().iter().find_map(|checker| match checker.about {
            About::Claims { is_about, beside } if is_about(self) => Some((checker.name, beside)),
            _ => None,
        })
    }
}

/// Whether it is a model of registers that a history of another system can be judged by.
pub(crate) fn is_of_registers(model: &str) -> bool {
    find_register_model(model).is_some() && model != staleness::CHECKER.name
}

/// Names of the models that a case is about: those of registers where it has a history of them, else those of its recording.
pub fn models_of(case: &Case) -> Vec<&'static str> {
    models_for(case, &CheckOptions::default())
}

/// Like [`models_of`], but disregards the functions in [`CheckOptions::ignored_functions`].
pub fn models_for(case: &Case, options: &CheckOptions) -> Vec<&'static str> {
    let names = |is_it: fn(&About) -> bool| {
        checkers().iter().filter(|checker| is_it(&checker.about)).map(|checker| checker.name).collect()
    };
    match &case.recording {
        None if case.transactions.is_some() && case.history.operations.is_empty() => {
            names(|about| matches!(about, About::Transactions))
        }
        Some(recording) if case.history.operations.is_empty() => select(recording, &options.ignored_functions),
        _ => names(|about| matches!(about, About::Run | About::Registers(_))),
    }
}

/// Returns the names of the models that recognize the workload and understand every client operation.
pub fn applicable(recording: &Recording) -> Vec<&'static str> {
    select(recording, &[])
}

fn select(recording: &Recording, ignored: &[String]) -> Vec<&'static str> {
    // If the records cannot be paired, every candidate reports that error as its verdict.
    let operations = recording.operations().unwrap_or_default().all;
    let mut names = of_all(&essential(recording, &operations, ignored));
    // Consecutive candidates usually share a vocabulary.
    let mut previous: Option<(&Vocabulary, bool)> = None;
    names.retain(|name| {
        let Some(vocabulary) = find(name).and_then(vocabulary::of) else { return true };
        let fits = match previous {
            Some((known, fits)) if std::ptr::eq(known, vocabulary) => fits,
            _ => vocabulary.unfit(&operations).iter().all(|unfit| odd::is_skipped(unfit, ignored)),
        };
        previous = Some((vocabulary, fits));
        fits
    });
    names
}

/// Returns the recording without the operations that say nothing about the workload.
fn essential<'r>(
    recording: &'r Recording,
    operations: &[RecordedOperation<'r>],
    ignored: &[String],
) -> Cow<'r, Recording> {
    let mut incidental =
        operations.iter().copied().filter(|operation| odd::is_incidental(operation, ignored)).peekable();
    if incidental.peek().is_none() || (ignored.is_empty() && is_claimed(recording)) {
        return Cow::Borrowed(recording);
    }
    Cow::Owned(fit::without(recording, incidental))
}

/// Explains why no model fits a recording: returns the model that understands most of it, and the first operation that this
/// model does not understand. Returns `None` if a model fits, or if no single operation is to blame.
///
/// ```
/// use hearsay_checkers::{closest_model, dsl};
///
/// let history = "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :upsert 2\n0 :ok :upsert 2";
/// let misfit = closest_model(&dsl::case(history).unwrap().recording.unwrap()).unwrap();
/// assert_eq!((misfit.model, misfit.line), ("linearizable", 3));
/// ```
pub fn closest_model(recording: &Recording) -> Option<Misfit> {
    if !applicable(recording).is_empty() {
        return None;
    }
    let operations = recording.operations().ok()?.all;
    let recognized = of_all(&essential(recording, &operations, &[]));
    // These represent all register models, all isolation levels and all locks.
    let representatives =
        [linearizable::CHECKER.name, Level::StrictSerializable.name(), "mutex"].into_iter().filter_map(find);
    let others = checkers().iter().filter(|checker| matches!(checker.about, About::Data(_) | About::Claims { .. }));
    let ranked = representatives.chain(others).filter_map(|checker| {
        let mut unfit = vocabulary::of(checker)?.unfit(&operations);
        unfit.retain(|unfit| !odd::is_skipped(unfit, &[]));
        let is_unknown = |unfit: &&Unfit<'_>| matches!(unfit.problem, Problem::Function);
        let unknown = unfit.iter().filter(is_unknown).count();
        Some(((!recognized.contains(&checker.name), unknown), unfit.first()?.misfit(checker.name)))
    });
    ranked.min_by_key(|(distance, _)| *distance).map(|(_, misfit)| misfit)
}

/// Whether a model knows all functions of a recording, others' too, as its own.
pub(crate) fn is_claimed(recording: &Recording) -> bool {
    Seen::of(recording).claimed().is_some()
}

fn of_all(recording: &Recording) -> Vec<&'static str> {
    let seen = Seen::of(recording);
    let claimed = seen.claimed();
    let may_be_asked = |checker: &&Checker| match (claimed, checker.about) {
        (Some((claims, beside)), _) => checker.name == claims || beside.contains(&checker.name),
        (None, About::Claims { .. }) => false,
        (None, _) => true,
    };
    let asked = checkers().iter().filter(may_be_asked).filter(|checker| seen.is_about(checker));
    let names: Vec<&str> = asked.map(|checker| checker.name).collect();
    let is_of_register =
        |f: &str| register_function(f).is_some() || is_read(f) || matches!(f, "append" | "cas" | "compare-and-set");
    if !names.is_empty() || !seen.has_only(is_of_register) {
        return names;
    }
    let is_plain =
        seen.has_only(|f| matches!(f, "read" | "final-read" | "write" | "delete")) && !repeats(recording, "write");
    let unasked = REGISTER_MODELS.iter().filter(|model| model.unasked).map(|model| model.name);
    unasked.filter(|name| is_plain || *name == linearizable::CHECKER.name).collect()
}

fn is_transaction(record: &Record) -> bool {
    crate::transactions::has_micro_operations(&record.value)
}

/// Whether two operations of that function have equal keys and values.
fn repeats(recording: &Recording, f: &str) -> bool {
    let mut seen = BTreeSet::new();
    let begins = |record: &&Record| record.kind == EventType::Invoke && record.f.as_ref() == f;
    !recording.client_records().filter(begins).all(|record| seen.insert((&record.key, &record.value)))
}
