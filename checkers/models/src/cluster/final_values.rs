//! Checks `acknowledged-writes` and `convergence` on an imported history of registers, whose marked
//! final reads replace the final state of a run.
//!
//! A mark declares that the system has settled, so no final read may return a value that an
//! acknowledged change replaced. Values may repeat. `convergence` also compares the reads.

use std::collections::{BTreeMap, BTreeSet};

use super::acknowledged_writes;
use crate::checker::final_reads::{self, Attempt, Finality, LastChange};
use crate::checker::read_results::is_read;
use crate::checker::vocabulary::Vocabulary;
use crate::checker::{Checker, Domain, Properties, per_key};
use crate::registers::atomicity::linearizable;
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::{Function, Outcome};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::summary::OperationSummary;
use hearsay_history::util::text::{capitalized, counted};

/// The substitute for `acknowledged-writes`.
pub(crate) const DURABLE: Checker = Checker {
    name: "final-values",
    domain: Domain::Data(|_| false, &OPERATIONS),
    properties: Properties { reads_nil_as_empty: true, ..acknowledged_writes::CHECKER.properties },
    check: |history, context| check(history, context.options, false),
    ..acknowledged_writes::CHECKER
};

/// The substitute for `convergence`.
pub(crate) const CONVERGED: Checker =
    Checker { check: |history, context| check(history, context.options, true), ..DURABLE };

/// The operations that the models understand.
pub(crate) static OPERATIONS: Vocabulary = linearizable::OPERATIONS.depending_on_end();

type Operation<'r> = &'r PairedOperation<'r>;

/// The uses of one value of a key. Nil is the value of a delete.
#[derive(Default)]
struct Uses<'r> {
    /// The changes that may have stored the value.
    sources: Vec<Operation<'r>>,
    has_failed_source: bool,
    /// The position at which a read first returned the value.
    first_seen: Option<u32>,
}

impl Uses<'_> {
    /// Whether the value may have been stored after `change` began.
    fn may_outlast(&self, change: Operation<'_>) -> bool {
        self.sources.iter().any(|source| {
            // A read identifies its source unless it may have returned an initial value.
            let is_unique = self.sources.len() == 1 && !matches!(stored(source), Some(Datum::Nil | Datum::Int(0)));
            let seen = self.first_seen.filter(|seen| is_unique && *seen >= source.began);
            source.ended.into_iter().chain(seen).all(|visible| visible >= change.began)
        })
    }
}

/// Returns the value that a change stores.
fn stored<'r>(change: Operation<'r>) -> Option<&'r Datum> {
    match (Function::of_register(change.f()), change.f()) {
        (Some(Function::Write), _) => Some(change.argument()),
        (Some(Function::Delete), _) => Some(&Datum::Nil),
        (_, "cas" | "compare-and-set") => change.argument().items()?.last(),
        _ => None,
    }
}

fn check(history: &History<'_>, options: &CheckOptions, must_agree: bool) -> Verdict {
    let mut verdict = per_key::check_each_key(DURABLE.name, history, |operations, verdict| {
        check_key(operations, options.real_time_writes, must_agree, verdict)
    });
    if options.real_time_writes {
        verdict.assume("A write that was acknowledged or read before another write began is the older of the two.");
    }
    verdict
}

fn check_key(operations: &[PairedOperation<'_>], real_time: bool, must_agree: bool, mut verdict: Verdict) -> Verdict {
    let mut values: BTreeMap<&Datum, Uses<'_>> = BTreeMap::new();
    for op in operations {
        match (stored(op), op.outcome) {
            (Some(value), Outcome::Fail) => values.entry(value).or_default().has_failed_source = true,
            (Some(value), _) => values.entry(value).or_default().sources.push(op),
            (None, Outcome::Ok) if is_read(op.f()) => {
                let seen = &mut values.entry(op.value()).or_default().first_seen;
                *seen = seen.iter().copied().chain(op.ended).min();
            }
            (None, outcome) if outcome == Outcome::Fail || is_read(op.f()) => {}
            (None, _) => {
                return verdict.unknown(Reason::NotApplicable, format!("This model cannot check `{}`.", op.f()));
            }
        }
    }

    let acknowledged = || operations.iter().filter(|op| op.is_ok() && stored(op).is_some());
    let last = acknowledged().max_by_key(|op| op.began);
    let settled = acknowledged().filter_map(|op| op.ended).max();
    let attempts = marked_reads(operations);
    let reads: Vec<_> = attempts.iter().copied().filter(|read| read.is_ok() && Some(read.began) > settled).collect();
    verdict.count("final_reads", reads.len() as u64);

    let results: BTreeMap<&Datum, Operation<'_>> = reads.iter().map(|read| (read.value(), *read)).collect();
    for (value, read) in &results {
        let uses = &values[value];
        if let Some(last) = last.filter(|last| uses.sources.is_empty() || (real_time && !uses.may_outlast(last))) {
            let kind = if stored(last) == Some(&Datum::Nil) { Kind::Resurrection } else { Kind::LostWrite };
            let reason = "The change was acknowledged, and no concurrent or later change explains the final read.";
            return violation(verdict, kind, &[last, read], reason);
        }
        if must_agree
            && uses.sources.is_empty()
            && uses.has_failed_source
            && !matches!(value, Datum::Nil | Datum::Int(0))
        {
            return violation(verdict, Kind::FailedWriteKept, &[read], "Every write of that value definitely failed.");
        }
    }

    if must_agree && results.len() > 1 {
        let is_definite = |read: &Operation<'_>| values[read.value()].sources.iter().all(|source| source.is_ok());
        let conflict = reads.iter().copied().rfind(is_definite).and_then(|later| {
            let is_settled = |read: &Operation<'_>| is_definite(read) || read.ended < Some(later.began);
            Some([*reads.iter().find(|read| read.value() != later.value() && is_settled(read))?, later])
        });
        let Some(pair) = conflict else {
            let reason = "The final reads differ, but an indeterminate change may have taken effect between them.";
            return verdict.unknown(Reason::Ambiguous, reason);
        };
        return violation(
            Verdict { liveness: true, ..verdict },
            Kind::NotEqual,
            &pair,
            "The replicas did not converge.",
        );
    }

    let reader = |read: &Operation<'_>| final_reads::node(read).cloned().ok_or_else(|| read.process().clone());
    let readers: BTreeSet<_> = reads.iter().map(reader).collect();
    let unanswered = attempts.iter().find(|read| !readers.contains(&reader(read)) && (must_agree || read.is_ok()));
    if last.is_none() && (!must_agree || attempts.is_empty()) {
        verdict.count(per_key::IDLE_KEYS, 1);
        verdict.unknown(Reason::TooLittle, "No write was acknowledged, so none could have been lost.")
    } else if attempts.is_empty() {
        verdict.unknown(Reason::NotObserved, "There are no final reads. Mark them with a field `final` that is true.")
    } else if let Some(read) = unanswered.or(if reads.is_empty() { attempts.first() } else { None }) {
        let who = per_key::operation_label(read);
        verdict.unknown(Reason::NotObserved, format!("The final read by {who} did not succeed after the last change."))
    } else if must_agree && readers.len() < 2 {
        verdict.unknown(Reason::TooLittle, "Only one node or client made a final read, so there is nothing to compare.")
    } else {
        let reads = counted(reads.len() as u64, "final read");
        let agree = if must_agree { "they agree, and " } else { "" };
        verdict.because(Judgement::Holds, format!("Checked {reads}: {agree}no acknowledged change was lost."))
    }
}

/// Returns the marked reads, with any outcome, that no retry replaced.
fn marked_reads<'r>(operations: &'r [PairedOperation<'r>]) -> Vec<Operation<'r>> {
    let marked = operations.iter().filter(final_reads::is_marked);
    let marked: Vec<_> = marked.map(|read| (read, OperationSummary::of(read))).collect();
    let attempts =
        marked.iter().map(|(read, operation)| Attempt { operation, node: final_reads::node(read), is_marked: true });

    let finality = final_reads::classify(&attempts.collect::<Vec<_>>(), LastChange::default());
    marked
        .iter()
        .zip(finality)
        .filter(|(_, finality)| *finality == Finality::Final)
        .map(|((read, _), _)| *read)
        .collect()
}

fn violation(mut verdict: Verdict, kind: Kind, involved: &[Operation<'_>], reason: &str) -> Verdict {
    for op in involved {
        let action = match (stored(op), final_reads::node(op)) {
            (Some(Datum::Nil), _) => "deleted the key".to_owned(),
            (Some(value), _) => format!("wrote {value}"),
            (None, Some(node)) => format!("read {} in a final read at {node}", op.value()),
            (None, None) => format!("read {} in a final read", op.value()),
        };
        verdict.explanation.push(format!("{} {action}.", capitalized(&per_key::operation_label(op))));
        verdict.involve(op.index());
    }
    verdict.found(kind, 1);
    Verdict { violations: 1, ..verdict }.because(Judgement::Violated, reason)
}
