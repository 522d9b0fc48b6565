//! Checks that every echo returns its argument (Maelstrom's `echo` workload).
//!
//! Maelstrom records the entire reply, whose field `echo` has the payload. A run of Hearsay records
//! the entire reply only if it is malformed.
//!
//! The verdict is unknown if no `echo` was acknowledged.

use crate::checker::context::Context;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `echo` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "echo",
    meaning: "Every echo response contains the same value as its request.",
    source: "Kingsbury, Maelstrom, 2020: workload echo",
    domain: Domain::Data(|workload| workload.has("echo"), &OPERATIONS),
    order: TimeOrder::Any,
    properties: Properties::DEFAULT,
    check,
};

static OPERATIONS: Vocabulary = Vocabulary::of(&[Signature::any(|op| op.f() == "echo")]);

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    per_key::check_each_key(CHECKER.name, history, |operations, verdict| {
        check_key(operations, context.is_run(), verdict)
    })
}

/// Returns the payload of a valid reply in Maelstrom's protocol.
fn payload(reply: &Datum) -> Option<&Datum> {
    if reply.get("type").is_none_or(|kind| kind.as_name() == Some("echo_ok")) { reply.get("echo") } else { None }
}

fn check_key(operations: &[PairedOperation<'_>], is_run: bool, mut verdict: Verdict) -> Verdict {
    let is_correct = |echo: &PairedOperation<'_>| {
        echo.value() == echo.argument() || (!is_run && payload(echo.value()) == Some(echo.argument()))
    };
    let answered: Vec<_> = operations.iter().filter(|operation| operation.f() == "echo" && operation.is_ok()).collect();
    let mismatched: Vec<_> = answered.iter().filter(|echo| !is_correct(echo)).collect();

    verdict.count("acknowledged", answered.len() as u64);
    verdict.violations = mismatched.len() as u64;
    if let Some(first) = mismatched.first() {
        verdict.found(Kind::OtherAnswer, mismatched.len() as u64);
        verdict.involve(first.index());
        let who = capitalized(&per_key::operation_label(first));
        return verdict
            .because(Judgement::Violated, format!("{who} sent {} but received {}.", first.argument(), first.value()));
    }
    match answered.len() {
        0 => verdict
            .unknown(Reason::NothingToJudge, "No echo request received a response, so there is nothing to check."),
        all => verdict.because(
            Judgement::Holds,
            format!("Checked {}: every response matches its request.", counted(all as u64, "echo request")),
        ),
    }
}
