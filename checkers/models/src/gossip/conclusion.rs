//! Turns the findings of a gossip checker into a verdict. The rules for `unknown` are the same for
//! all of them.

use std::collections::BTreeMap;

pub(crate) use hearsay_support::durations::seconds;

use super::changes::Changes;
use super::state::State;
use crate::verdict::figure::Figure;
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, KindCount, Verdict};
use hearsay_history::event::OpIndex;

/// The violations of one kind, with the explanation of the first.
#[derive(Debug)]
pub(crate) struct Finding {
    kind: Kind,
    count: u64,
    sentence: String,
    operation: Option<OpIndex>,
}

/// Violations, grouped by kind.
#[derive(Debug, Default)]
pub(crate) struct Findings(Vec<Finding>);

impl Findings {
    /// Counts a violation. Only the first of each kind is explained.
    pub(crate) fn add(&mut self, kind: Kind, operation: Option<OpIndex>, sentence: impl FnOnce() -> String) {
        match self.0.iter_mut().find(|finding| finding.kind == kind) {
            Some(finding) => finding.count += 1,
            None => self.0.push(Finding { kind, count: 1, sentence: sentence(), operation }),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The kinds of violation that a slow system can cause.
const LIVENESS_KINDS: [Kind; 7] = [
    Kind::FinalReadDiffers,
    Kind::Missing,
    Kind::ReplicasDiffer,
    Kind::ReplicasChange,
    Kind::MissingMember,
    Kind::FormerMember,
    Kind::Undetected,
];

/// The results of a checker, before they are weighed against missing answers.
#[derive(Debug, Default)]
pub(crate) struct Conclusion {
    /// The violations that no later answer can undo.
    pub(crate) definite: Findings,
    /// The violations in the latest answers, which count only once the deadline has passed.
    pub(crate) pending: Findings,
    /// The reason why the run could not have violated the model, if there is one.
    pub(crate) untested: Option<String>,
    /// The explanation if the model holds.
    pub(crate) summary: String,
    pub(crate) evidence: BTreeMap<String, f64>,
}

impl Conclusion {
    /// Records a count as evidence.
    pub(crate) fn count(&mut self, name: &str, count: usize) {
        self.evidence.insert(name.to_owned(), count as f64);
    }

    /// Records the median and the maximum of durations in nanoseconds, if there are any.
    pub(crate) fn durations(&mut self, name: &str, mut durations: Vec<u64>) {
        durations.sort_unstable();
        for (suffix, duration) in [("p50", durations.get(durations.len() / 2)), ("max", durations.last())] {
            self.evidence.extend(duration.map(|duration| (format!("{name}_{suffix}_ms"), *duration as f64 / 1e6)));
        }
    }

    /// Records the time from the last change or fault until the nodes agreed, if they did. Returns
    /// that time as text.
    pub(crate) fn measure_convergence(&mut self, state: &State, changes: &Changes) -> String {
        let after = state.last_change().saturating_sub(changes.end().max(state.healed));
        if self.pending.is_empty() && state.waited.is_some() && state.silent().next().is_none() {
            self.evidence.insert("converged_after_ms".to_owned(), after as f64 / 1e6);
        }
        seconds(after)
    }

    /// Returns the verdict.
    pub(crate) fn verdict(mut self, checker: &str, state: &State) -> Verdict {
        let polls: u64 = state.polled.values().map(|node| node.answers).sum();
        self.evidence.insert(Figure::Polls.into(), polls as f64);
        let mut verdict = Verdict { judgement: Judgement::Holds, evidence: self.evidence, ..Verdict::new(checker) };

        if let (Some((node, _)), Some(value)) = (&state.invalid, &state.corrupt) {
            self.definite
                .add(Kind::CorruptReply, None, || format!("{node} answered a poll with a corrupt value: {value}."));
        }

        let mut findings = self.definite.0;
        let doubt = doubt(state);
        let is_overdue = doubt.is_none() && !self.pending.is_empty();
        if is_overdue {
            findings.extend(self.pending.0);
        }
        if findings.is_empty() {
            let untested = self.untested.map(|sentence| (Reason::NothingToJudge, sentence));
            return match doubt.or(untested) {
                Some((reason, sentence)) => verdict.unknown(reason, sentence),
                None => Verdict { explanation: vec![self.summary], ..verdict },
            };
        }
        verdict.judgement = Judgement::Violated;
        verdict.liveness = findings.iter().all(|finding| LIVENESS_KINDS.contains(&finding.kind));
        verdict.operations.extend(findings[0].operation);
        for Finding { kind, count, sentence, .. } in findings {
            verdict.violations += count;
            verdict.kinds.push(KindCount { kind: kind.name().to_owned(), count });
            verdict.explanation.push(sentence);
        }
        // More time cannot undo a loss, or an agreement that did not last.
        let may_be_slow = is_overdue && verdict.liveness && !verdict.has(Kind::ReplicasChange);
        if let Some(waited) = state.waited.filter(|waited| may_be_slow && *waited >= state.setup.converge_within) {
            verdict.explanation.push(format!(
                "The last poll began {} after the workload ended. If the system needs more time, raise \
                 `phases.converge_within`.",
                seconds(waited)
            ));
        }
        verdict
    }
}

/// Returns the reason why the latest answers cannot decide the verdict, if there is one.
fn doubt(state: &State) -> Option<(Reason, String)> {
    if let Some((node, reason)) = &state.invalid {
        return Some((Reason::Malformed, format!("An answer of {node} is malformed: {reason}.")));
    }
    if state.waited.is_none() {
        return Some((Reason::NotObserved, "The run ended before the last poll of the nodes.".to_owned()));
    }
    let (node, reason) = state.silent().next()?;
    Some((
        Reason::NotObserved,
        format!("The final state of {node} is unknown, because its last poll failed: {reason}."),
    ))
}
