//! Collects the operations of a history into the compact form of its models, and checks that form.
//!
//! Models are selected from a sample, but the selection must hold for the complete history. Each
//! collector therefore accepts only operations that its models understand and that no other model
//! would recognize as its own. It gives up at the first operation that might be different.

use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::Recording;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::format::Format;
use hearsay_history::transactions::converter::Converter;
use hearsay_history::transactions::micro_operations::{self, list_items, parse_micro_operation};
use hearsay_models::checker::Checker;
use hearsay_models::checker::case::Case;
use hearsay_models::checker::shape::is_composite;
use hearsay_models::datatypes::logs::log;
use hearsay_models::datatypes::logs::messages::{self, Messages};
use hearsay_models::datatypes::sets::history::SetHistoryBuilder;
use hearsay_models::datatypes::sets::{set, set_full};
use hearsay_models::selection::applicable::{applicable, isolation_levels};
use hearsay_models::selection::check::{judge, note_alias};
use hearsay_models::selection::lattice::{Lattice, strongest_by};
use hearsay_models::selection::registry::find;
use hearsay_models::transactions::vocabulary;
use hearsay_models::verdict::Verdict;
use hearsay_models::verdict::options::CheckOptions;

/// The models to check, and their options.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    /// The names that the user gave, which may be aliases. Empty for the default models.
    pub(super) models: &'a [String],
    pub(super) options: &'a dyn Fn() -> CheckOptions,
}

impl Request<'_> {
    /// Whether all requested models are among these.
    pub(super) fn asks_only_for(&self, supported: &[&str]) -> bool {
        self.models.iter().all(|name| find(name).is_some_and(|checker| supported.contains(&checker.name)))
    }

    /// Calls `check` for each requested model, or for each default model if none was requested.
    fn check_each(&self, defaults: &[&str], check: impl Fn(&Checker) -> Option<Verdict>) -> Option<Vec<Verdict>> {
        let requested = self.models.iter().map(String::as_str);
        let defaults = if self.models.is_empty() { defaults } else { &[] };
        let names = requested.chain(defaults.iter().copied());
        names.map(|name| Some(note_alias(check(find(name)?)?, name))).collect()
    }
}

/// The verdicts on a compact form. See [`super::CompactCheck`] for the fields.
#[derive(Default)]
pub(super) struct Checked {
    pub(super) verdicts: Vec<Verdict>,
    pub(super) lattice: Option<Lattice>,
    pub(super) case: Case,
}

/// Builds and checks the compact form of one kind of history.
pub(super) trait Collector {
    /// Adds the next operation in invocation order. Returns `false` to give up.
    fn add(&mut self, operation: &PairedOperation<'_>) -> bool;

    /// Reserves space for this many operations.
    fn reserve(&mut self, operations: usize);

    /// The memory that the form takes so far, plus the memory that checking it will take.
    fn bytes(&self) -> u64;

    /// Checks the operations. Returns `None` if the verdicts need the complete records.
    fn check(self: Box<Self>, request: Request<'_>) -> Option<Checked>;
}

// The peak memory of a check as a multiple of its compact form. `cargo bench -p hearsay-checkers
// --bench large -- --limits` compares the resulting limits with the measured peaks.
const TRANSACTIONS_FACTOR: u64 = 4;
const SET_FACTOR: u64 = 2;
const LOG_FACTOR: u64 = 2;

const SET_MODELS: [&str; 2] = [set::CHECKER.name, set_full::CHECKER.name];
const LOG_MODELS: [&str; 1] = [log::CHECKER.name];

/// Returns the collector for a history that starts with `sample`, if one supports the request.
/// `operations` estimates the length of the history.
pub(super) fn select(sample: &Recording, operations: usize, request: Request<'_>) -> Option<Box<dyn Collector>> {
    let options = (request.options)();
    if options.clock_error > 0 || !options.ignored_functions.is_empty() {
        return None;
    }
    let models = applicable(sample);
    let levels = isolation_levels();
    if models == levels && request.asks_only_for(&levels) {
        Some(Box::<TransactionCollector>::default())
    } else if models == SET_MODELS && request.asks_only_for(&SET_MODELS) {
        let builder = SetHistoryBuilder::expecting(operations);
        Some(Box::new(SetCollector { builder, format: sample.format, has_result: false }))
    } else if models == LOG_MODELS && request.asks_only_for(&LOG_MODELS) {
        Some(Box::new(Messages::expecting(operations)))
    } else {
        None
    }
}

/// Returns the values of both records of an operation. Model selection also examines the values of
/// completions that did not succeed.
fn recorded_values<'r>(operation: &PairedOperation<'r>) -> impl Iterator<Item = &'r Datum> {
    std::iter::once(operation.invocation()).chain(operation.completion()).map(|event| event.value())
}

/// Collects `txn` operations that consist of reads, writes and appends.
#[derive(Default)]
struct TransactionCollector {
    converter: Converter,
    /// Whether some transaction appends, or writes a value other than 1. Jepsen's long-fork
    /// workload, which has its own model, does neither.
    rules_out_long_fork: bool,
}

impl Collector for TransactionCollector {
    fn add(&mut self, operation: &PairedOperation<'_>) -> bool {
        let rules_out_long_fork = |micro: &Datum| match parse_micro_operation(micro) {
            Some((micro_operations::Function::Append, ..)) => true,
            Some((micro_operations::Function::Write, _, value)) => *value != Datum::Int(1),
            _ => false,
        };
        self.rules_out_long_fork =
            self.rules_out_long_fork || list_items(operation.argument()).iter().any(rules_out_long_fork);
        operation.f() == "txn"
            && vocabulary::OPERATIONS.fits_alone(operation)
            && recorded_values(operation).all(|value| messages::micro_operations(value).is_none())
            && self.converter.add(operation).is_ok()
    }

    fn reserve(&mut self, operations: usize) {
        self.converter.builder.reserve(operations);
    }

    fn bytes(&self) -> u64 {
        self.converter.builder.bytes() as u64 * TRANSACTIONS_FACTOR
    }

    fn check(self: Box<Self>, request: Request<'_>) -> Option<Checked> {
        if !self.rules_out_long_fork {
            return None;
        }
        let case = Case { transactions: Some(self.converter.builder.finish().ok()?), ..Case::default() };
        let lattice = request.models.is_empty().then(|| strongest_by(&case, request.options));
        let verdicts = match &lattice {
            Some(lattice) => lattice.verdicts(),
            None => request.check_each(&[], |level| judge(&case, &[level.name], &(request.options)()).ok()?.pop())?,
        };
        Some(Checked { verdicts, lattice, case })
    }
}

/// Collects `add` and `read` operations on one set of scalar values.
struct SetCollector {
    builder: SetHistoryBuilder,
    format: Option<Format>,
    /// Whether some `read` or `final-read` succeeded. Without a result, the adds may be those of a
    /// counter.
    has_result: bool,
}

impl Collector for SetCollector {
    fn add(&mut self, operation: &PairedOperation<'_>) -> bool {
        let has_scalars_only = || !recorded_values(operation).any(is_composite);
        let has_expected_values = match (operation.f(), operation.result()) {
            ("read" | "final-read", Some(result)) => {
                self.has_result = true;
                operation.argument().is_nil() && result.items().is_some_and(|items| !items.iter().any(is_composite))
            }
            ("add" | "read" | "final-read", _) => has_scalars_only(),
            _ => false,
        };
        let is_accepted = has_expected_values && operation.key().is_none() && set::OPERATIONS.fits_alone(operation);
        if is_accepted {
            self.builder.push(operation);
        }
        is_accepted
    }

    fn reserve(&mut self, operations: usize) {
        self.builder.reserve(operations);
    }

    fn bytes(&self) -> u64 {
        self.builder.bytes() as u64 * SET_FACTOR
    }

    fn check(self: Box<Self>, request: Request<'_>) -> Option<Checked> {
        let SetCollector { builder, format, has_result } = *self;
        let history = has_result.then(|| builder.finish())?;
        let verdicts = request.check_each(&SET_MODELS, |checker| {
            let verdict = Verdict::new(checker.name);
            Some(if checker.name == set::CHECKER.name {
                set::check_history(&history, verdict)
            } else {
                let requirements = set_full::Requirements::new(format, &(request.options)());
                set_full::check_history(&history, verdict, requirements)
            })
        })?;
        Some(Checked { verdicts, ..Checked::default() })
    }
}

/// Collects the operations of Jepsen's Kafka tests.
impl Collector for Messages {
    fn add(&mut self, operation: &PairedOperation<'_>) -> bool {
        let is_accepted = match operation.f() {
            "send" | "poll" | "txn" => messages::micro_operations(operation.argument()).is_some(),
            f => matches!(f, "assign" | "subscribe" | "crash" | "debug-topic-partitions"),
        };
        // Only a send without micro-operations can have a `[key value]` argument.
        is_accepted && self.push(operation, false).is_ok()
    }

    fn reserve(&mut self, operations: usize) {
        Messages::reserve(self, operations);
    }

    fn bytes(&self) -> u64 {
        Messages::bytes(self) as u64 * LOG_FACTOR
    }

    fn check(mut self: Box<Self>, request: Request<'_>) -> Option<Checked> {
        self.resolve_poll_starts();
        let verdicts =
            request.check_each(&LOG_MODELS, |checker| Some(log::check_log(&self, Verdict::new(checker.name))))?;
        Some(Checked { verdicts, ..Checked::default() })
    }
}
