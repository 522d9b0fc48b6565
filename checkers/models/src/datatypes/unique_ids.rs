//! Checks that no ID is generated twice (Jepsen's `checker/unique-ids`).
//!
//! No two successful `generate` operations may return the same ID. The verdict is unknown if fewer
//! than two succeeded.

use std::collections::BTreeMap;

use crate::checker::context::Context;
use crate::checker::shape::Shape;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::{Checker, Domain, Properties, RefutedBy, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::capitalized;

/// The `unique-ids` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "unique-ids",
    meaning: "No ID is generated twice.",
    source: "Kingsbury, Jepsen: checker/unique-ids",
    domain: Domain::Data(|workload| workload.has("generate"), &OPERATIONS),
    order: TimeOrder::Any,
    properties: Properties { refuted_by: RefutedBy::Nothing, ..Properties::DEFAULT },
    check,
};

/// The operations that the model understands.
pub(crate) static OPERATIONS: Vocabulary =
    Vocabulary::of(&[Signature { matches: |op| op.f() == "generate", argument: Shape::Nothing, result: Shape::Value }]);

fn check(history: &History<'_>, _: &Context<'_>) -> Verdict {
    per_key::check_each_key(CHECKER.name, history, check_key)
}

/// Reports the IDs that more than one successful operation returned.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict) -> Verdict {
    let generates = || operations.iter().filter(|operation| operation.f() == "generate");
    // `first` maps each ID to the first operation that returned it, and `again` maps it to the
    // later ones.
    let mut first: BTreeMap<&Datum, &PairedOperation<'_>> = BTreeMap::new();
    let mut again: BTreeMap<&Datum, Vec<&PairedOperation<'_>>> = BTreeMap::new();
    for operation in generates().filter(|operation| operation.is_ok()) {
        if let Some(before) = first.insert(operation.value(), operation) {
            first.insert(operation.value(), before);
            again.entry(operation.value()).or_default().push(operation);
        }
    }

    let given_twice: usize = again.values().map(Vec::len).sum();
    verdict.count("attempted", generates().count() as u64);
    verdict.count("acknowledged", (first.len() + given_twice) as u64);
    verdict.count("duplicated", again.len() as u64);
    verdict.violations = given_twice as u64;

    if let Some((id, others)) = again.first_key_value() {
        verdict.found(Kind::Duplicated, given_twice as u64);
        for operation in [first[id], others[0]] {
            verdict.involve(operation.index());
            verdict.explanation.push(format!("{} received {id}.", capitalized(&per_key::operation_label(operation))));
        }
        let ids = per_key::abbreviated_list(again.keys().copied());
        return verdict.because(Judgement::Violated, format!("IDs generated more than once: {ids}."));
    }

    if first.len() < 2 {
        return verdict.unknown(Reason::NothingToJudge, "Fewer than two IDs were generated.");
    }
    let (Some((lowest, _)), Some((highest, _))) = (first.first_key_value(), first.last_key_value()) else {
        unreachable!("there are two ids")
    };
    let sentence = format!("All {} IDs, from {lowest} to {highest}, are different.", first.len());
    verdict.because(Judgement::Holds, sentence)
}
