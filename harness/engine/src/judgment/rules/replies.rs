//! Derives verdicts from the operations whose reply could not be used.
//!
//! A *corrupt reply* is a successful reply with a value that no client can have written. It fails the run,
//! even if no model examines that operation. The models that it does not affect keep their own results.
//! A *malformed result* lacks the form that its operation requires. The client may be at fault, so it
//! only prevents a pass.

use hearsay_checkers::{Judgement, Kind, OpIndex, Reason, Verdict};
use hearsay_plan::steps::STEPS;
use hearsay_workloads::Expectation;

use crate::judgment::Run;
use crate::judgment::models::properties;
use crate::record::{ReplyError, Span};
use crate::report::JudgedVerdict;

/// Makes the models violated that a corrupt reply affects, and at least one model.
pub(super) fn corrupt_replies(run: &Run<'_>, verdicts: &mut [JudgedVerdict]) {
    let Some(plan) = run.plan_with_clients() else { return };
    let Some(corrupt) = Marked::find(run, ReplyError::CorruptReply) else { return };
    // The client of a subject discards the rest of a corrupt collection, which a model would report as lost.
    let discards_data =
        plan.subject.is_some() && (run.case.history.operations.is_empty() || run.case.history.has_collections);

    let mut verdicts = affected(verdicts);
    for JudgedVerdict { expectation, verdict, .. } in verdicts.iter_mut().map(|judged| &mut **judged) {
        let is_replaced = match verdict.judgement {
            Judgement::Violated => discards_data || verdict.operations.iter().any(|it| corrupt.all.contains(it)),
            _ => *expectation == Expectation::Violated,
        };
        if is_replaced {
            *verdict = corrupt.violation(&verdict.checker);
        }
    }

    // One model that must hold has to fail the run, and to name the reply.
    if verdicts.iter().any(|judged| judged.expectation == Expectation::Holds) {
        verdicts.retain(|judged| judged.expectation == Expectation::Holds);
    }
    let is_named = verdicts.iter().any(|judged| judged.verdict.has(Kind::CorruptReply));
    let is_violated = |verdict: &Verdict| verdict.judgement == Judgement::Violated;
    let candidates = verdicts.into_iter().map(|judged| &mut judged.verdict);
    if !is_named && let Some(verdict) = candidates.min_by_key(|it| is_violated(it)) {
        let mut violation = corrupt.violation(&verdict.checker);
        if is_violated(verdict) {
            violation.explanation.append(&mut verdict.explanation);
            violation.kinds.append(&mut verdict.kinds);
        }
        *verdict = violation;
    }
}

pub(super) fn malformed_results(run: &Run<'_>, verdicts: &mut [JudgedVerdict]) {
    let malformed = run.plan_with_clients().and_then(|_| Marked::find(run, ReplyError::MalformedResult));
    let Some(Marked { all, name, detail }) = malformed else { return };
    let help = "See docs/reference/client-protocol.md.";
    let sentence = format!("{name} has a malformed result ({} in total): {detail}. {help}", all.len());
    for judged in affected(verdicts).into_iter().filter(|it| it.verdict.judgement != Judgement::Violated) {
        judged.verdict = Verdict::new(&judged.verdict.checker).unknown(Reason::Malformed, &sentence);
        judged.verdict.operations.push(all[0]);
    }
}

/// Returns the verdicts on values. The steps stand in if a scenario has no such model.
fn affected(verdicts: &mut [JudgedVerdict]) -> Vec<&mut JudgedVerdict> {
    let checks_values = |judged: &JudgedVerdict| properties(&judged.verdict.checker).checks_values;
    let needs_steps = !verdicts.iter().any(checks_values);
    let stands_in =
        |it: &JudgedVerdict| needs_steps && it.verdict.checker == STEPS && it.verdict.judgement != Judgement::Violated;
    verdicts.iter_mut().filter(|judged| checks_values(judged) || stands_in(judged)).collect()
}

/// The operations with one kind of error.
struct Marked<'a> {
    all: Vec<OpIndex>,
    /// The first operation, as the subject of a sentence.
    name: String,
    /// The text of the first operation's error.
    detail: &'a str,
}

impl<'a> Marked<'a> {
    fn find(run: &Run<'a>, kind: ReplyError) -> Option<Marked<'a>> {
        let marked = run.spans().iter().filter_map(|span| Some((span, span.error_of(kind)?)));
        let (Span { f, key, node, index, .. }, detail) = marked.clone().next()?;
        let key = key.map(|key| format!(" of {key}")).unwrap_or_default();
        let name = format!("The `{f}`{key} at {} ({index})", node.unwrap_or("a node"));
        Some(Marked { all: marked.map(|(span, _)| span.index).collect(), name, detail })
    }

    fn violation(&self, model: &str) -> Verdict {
        let Marked { all, name, detail } = self;
        let mut verdict = Verdict { operations: vec![all[0]], violations: all.len() as u64, ..Verdict::new(model) };
        verdict.found(Kind::CorruptReply, verdict.violations);
        verdict.because(Judgement::Violated, format!("{name} got a successful reply with a corrupt value: {detail}."))
    }
}
