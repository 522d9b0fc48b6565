//! Detects write skew through predicate reads, as Jepsen's `tests.adya` does. Adya calls this
//! anomaly G2. In *write skew*, two transactions each miss the other's write. A *predicate read* is
//! a query for all rows that match a condition.
//!
//! For each key, two transactions check that neither of two tables has a row for the key, and then
//! each inserts a row into one of the tables. An operation is `insert [key [a b]]`, where exactly
//! one of the two row IDs is present. In a serializable database, at most one insert per key
//! commits. Indeterminate inserts do not count as committed.

use std::collections::BTreeMap;

use crate::checker::context::Context;
use crate::checker::shape::Shape;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::EventType;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `adya-g2` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "adya-g2",
    meaning: "Of the transactions that insert a row only if its key has none, at most one per key commits (no G2).",
    source: "Kingsbury, Jepsen: tests.adya; Adya, Weak consistency, 1999",
    domain: Domain::Data(applies, &OPERATIONS),
    order: TimeOrder::Any,
    properties: Properties::DEFAULT,
    check,
};

/// The operations that the model understands.
pub(crate) static OPERATIONS: Vocabulary = Vocabulary::of(&[Signature {
    matches: |op| op.f() == "insert",
    argument: Shape::Custom("[key [id nil]] or [key [nil id]]", |value, operation| {
        key_of(operation.key(), value).is_some()
    }),
    result: Shape::Acknowledgement,
}]);

/// Returns true if the history consists of this workload's inserts.
fn applies(workload: &Workload<'_>) -> bool {
    workload.has_only(|f| f == "insert")
        && workload
            .history
            .client_events()
            .any(|record| record.kind() != EventType::Info && key_of(record.key(), record.value()).is_some())
}

/// Returns the key of an insert, whether or not the import has separated it from the value.
fn key_of<'r>(key: Option<&'r Datum>, value: &'r Datum) -> Option<&'r Datum> {
    let (key, ids) = match (key, value.items()?) {
        (Some(key), ids) => (key, ids),
        (None, [key, ids]) => (key, ids.items()?),
        (None, _) => return None,
    };
    matches!(ids, [a, b] if a.is_nil() != b.is_nil()).then_some(key)
}

fn check(history: &History<'_>, _: &Context<'_>) -> Verdict {
    per_key::check_each_key(CHECKER.name, history, check_key)
}

/// Reports the keys for which more than one insert committed.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict) -> Verdict {
    let mut by_key: BTreeMap<&Datum, Vec<&PairedOperation<'_>>> = BTreeMap::new();
    for insert in operations {
        if let Some(key) = key_of(insert.key(), insert.argument()) {
            by_key.entry(key).or_default().push(insert);
        }
    }

    // `contested` counts the keys with a committed insert and another attempt. `skewed` lists the
    // keys with two committed inserts.
    let mut contested = 0_u64;
    let mut skewed = Vec::new();
    for (key, inserts) in &by_key {
        let committed: Vec<_> = inserts.iter().filter(|insert| insert.is_ok()).collect();
        contested += u64::from(inserts.len() > 1 && !committed.is_empty());
        if let [first, second, ..] = committed[..] {
            skewed.push((*key, [*first, *second]));
        }
    }

    verdict.count("contested_keys", contested);
    verdict.violations = skewed.len() as u64;
    if let Some((key, inserts)) = skewed.first() {
        verdict.found(Kind::G2, verdict.violations);
        for insert in inserts {
            verdict.involve(insert.index());
            let who = capitalized(&per_key::operation_label(insert));
            verdict.explanation.push(format!("{who} found no row for key {key}, inserted one and committed."));
        }
        return verdict
            .because(Judgement::Violated, "In a serial order, the second would have seen the first row (G2).");
    }

    if contested == 0 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::NothingToJudge, "No key had a committed insert and a competing insert.");
    }
    let keys = counted(contested, "key");
    verdict.because(Judgement::Holds, format!("{keys} had competing inserts, and only one insert per key committed."))
}
