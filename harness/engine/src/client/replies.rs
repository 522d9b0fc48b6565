//! Derives verdicts from the operations whose reply could not be used.
//!
//! A *corrupt reply* is a successful reply with a value that no client can have written. It fails the run,
//! even if no model examines that operation. The models that it does not affect keep their own results.
//! A *malformed result* lacks the form that its operation requires. The client may be at fault, so it
//! only prevents a pass.

use hearsay_checkers::{Case, Judgement, KindCount, OpIndex, Reason, Verdict};
use hearsay_plan::internal::Plan;
use hearsay_workloads::{Expectation, MEMBERSHIP};

use crate::facts::legacy;
use crate::reply_error::ReplyError;
use crate::report::{JudgedVerdict, required_outcome};

/// The kind of violation that a corrupt reply is.
pub(crate) const CORRUPT_KIND: &str = hearsay_checkers::gossip::CORRUPT_KIND;

/// The checkers that guarantee nothing about values.
const NOT_ABOUT_VALUES: [&str; 6] =
    ["availability", "dot-log-bounded", "gossip-cost", "hints-drained", "second-exchange-empty", MEMBERSHIP];

/// The operations with one mark.
struct Marked {
    count: u64,
    first: OpIndex,
    all: Vec<OpIndex>,
    /// The first operation, as the subject of a sentence.
    name: String,
    /// The text after the first operation's mark.
    detail: String,
}

/// Revises the verdicts of a run that has corrupt replies or malformed results.
pub(crate) fn require_valid_replies(plan: &Plan, case: &Case, verdicts: &mut [JudgedVerdict]) {
    let is_subject = plan.subject.is_some();
    let corrupt = find(case, |error| ReplyError::CorruptReply.decode(error))
        .or_else(|| (!is_subject).then(|| find(case, |error| error.strip_prefix(legacy::CORRUPT_AT_NODE)))?);
    let malformed = is_subject.then(|| find(case, |error| ReplyError::MalformedResult.decode(error))).flatten();

    // The client of a subject discards the rest of a corrupt collection, which a model would report as lost.
    let discards_data = is_subject && (case.history.operations.is_empty() || case.history.has_collections);
    let is_about_values = |judged: &&mut JudgedVerdict| !NOT_ABOUT_VALUES.contains(&judged.verdict.checker.as_str());
    let mut verdicts = Vec::from_iter(verdicts.iter_mut().filter(is_about_values));
    for judged in &mut verdicts {
        let verdict = &judged.verdict;
        let is_violated = verdict.judgement == Judgement::Violated;
        let revised = match (&corrupt, &malformed) {
            (Some(corrupt), _) if is_violated && (discards_data || corrupt.explains(verdict)) => corrupt,
            (Some(corrupt), _) if !is_violated && judged.expectation == Expectation::Violated => corrupt,
            (_, Some(malformed)) if !is_violated => {
                revise(judged, malformed.doubt(&verdict.checker));
                continue;
            }
            _ => continue,
        };
        revise(judged, revised.violation(&verdict.checker));
    }

    // One model that must hold has to fail the run, and to name the reply.
    let Some(corrupt) = corrupt else { return };
    if verdicts.iter().any(|judged| judged.expectation == Expectation::Holds) {
        verdicts.retain(|judged| judged.expectation == Expectation::Holds);
    }
    if !verdicts.iter().any(|judged| judged.verdict.kinds.iter().any(|found| found.kind == CORRUPT_KIND)) {
        let has_own_violation = |judged: &JudgedVerdict| judged.verdict.judgement == Judgement::Violated;
        if let Some(judged) = verdicts.iter_mut().min_by_key(|judged| has_own_violation(judged)) {
            let mut violation = corrupt.violation(&judged.verdict.checker);
            if has_own_violation(judged) {
                violation.explanation.append(&mut judged.verdict.explanation);
                violation.kinds.append(&mut judged.verdict.kinds);
            }
            revise(judged, violation);
        }
    }
}

fn revise(judged: &mut JudgedVerdict, verdict: Verdict) {
    judged.outcome = required_outcome(judged.expectation, &verdict);
    judged.verdict = verdict;
}

fn find(case: &Case, decode: fn(&str) -> Option<&str>) -> Option<Marked> {
    let mut found: Option<Marked> = None;
    let mut note = |first, f: &str, key: Option<&str>, node: Option<&str>, error: Option<&str>| {
        let Some(detail) = error.and_then(decode) else { return };
        let key = key.map(|key| format!(" of {key}")).unwrap_or_default();
        let name = format!("The `{f}`{key} at {} ({first})", node.unwrap_or("a node"));
        let found =
            found.get_or_insert_with(|| Marked { count: 0, first, all: Vec::new(), name, detail: detail.to_owned() });
        found.count += 1;
        found.all.push(first);
    };

    for op in &case.history.operations {
        note(op.index, op.f.as_str(), Some(&op.key), op.node.as_deref(), op.error.as_deref());
    }
    if let Some(recording) = case.recording.as_ref().filter(|_| case.history.operations.is_empty()) {
        for op in recording.operations().unwrap_or_default().all {
            let error = op.completion.and_then(|record| record.error.as_ref()?.as_name());
            note(op.index(), op.f(), op.key().and_then(|key| key.as_name()), op.invocation.node.as_deref(), error);
        }
    }
    found
}

impl Marked {
    /// Returns whether a counterexample has one of these operations.
    fn explains(&self, verdict: &Verdict) -> bool {
        verdict.operations.iter().any(|operation| self.all.contains(operation))
    }

    fn violation(&self, checker: &str) -> Verdict {
        let sentence = format!("{} got a successful reply with a corrupt value: {}.", self.name, self.detail);
        Verdict {
            violations: self.count,
            kinds: vec![KindCount { kind: CORRUPT_KIND.to_owned(), count: self.count }],
            ..self.verdict(checker, Judgement::Violated, sentence)
        }
    }

    fn doubt(&self, checker: &str) -> Verdict {
        let sentence = format!(
            "{} has a malformed result ({} in total): {}. See docs/reference/client-protocol.md.",
            self.name, self.count, self.detail
        );
        let evidence = [(Reason::Malformed.name().to_owned(), 1.0)].into();
        Verdict { evidence, ..self.verdict(checker, Judgement::Unknown, sentence) }
    }

    fn verdict(&self, checker: &str, judgement: Judgement, sentence: String) -> Verdict {
        Verdict { judgement, explanation: vec![sentence], operations: vec![self.first], ..Verdict::new(checker) }
    }
}
