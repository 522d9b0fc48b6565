//! Applies the [`RULES`], which are the only way in which a verdict can change after its model was checked.

mod blame;
mod delays;
pub(crate) mod evidence;
mod exemptions;
mod failure;
pub(crate) mod final_reads;
mod late_agreement;
mod late_nodes;
mod lost_replicas;
mod parts;
mod programs;
mod replies;
mod step_keys;
mod table;
pub(crate) mod unexercised;

use hearsay_checkers::{Judgement, Verdict};

use super::{Findings, Run};
use crate::record::{Cause, Problem, ProblemKind};
use crate::report::{AppliedRule, JudgedVerdict, RuleEffect, required_outcome};

pub use table::RULES;

/// A rule that can change the verdict of a run.
#[derive(Debug)]
pub struct Rule {
    /// The name in reports.
    pub name: &'static str,
    /// The way in which the rule changes a verdict.
    pub effect: RuleEffect,
    /// The condition, as the manual states it.
    pub condition: &'static str,
    pub(crate) action: Action,
}

/// The implementation of a rule.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    /// Returns the new verdict of a model, if the rule applies to it.
    Revise(fn(&Run<'_>, &Verdict) -> Option<Verdict>),
    /// Changes verdicts that depend on each other.
    ReviseAll(fn(&Run<'_>, &mut [JudgedVerdict])),
    /// Returns the problems that keep the entire run from passing.
    Refuse(fn(&Run<'_>, &Findings) -> Vec<Problem>),
    /// Withdraws the failures that this cause explains.
    Blame(Cause),
    /// Changes the problems.
    Change(fn(&Run<'_>, &mut Findings)),
    /// Applies if execution has recorded a problem of this kind.
    Recorded(ProblemKind),
    /// Applies if the machine could not inject a kind of fault that the run needs.
    Unavailable,
}

impl Rule {
    /// Returns whether the rule needs only the verdicts of models.
    pub(crate) fn revises_models(&self) -> bool {
        matches!(self.action, Action::Revise(_) | Action::ReviseAll(_))
    }
}

/// Returns a verdict without its findings, for a rule that replaces them. The evidence remains.
fn cleared(verdict: &Verdict) -> Verdict {
    Verdict { liveness: false, explanation: Vec::new(), violations: 0, kinds: Vec::new(), ..verdict.clone() }
}

/// Applies the selected rules in the order of the table, and names each rule that changes a finding.
pub(crate) fn apply(run: &Run<'_>, findings: &mut Findings, selects: fn(&Rule) -> bool) {
    let state = |it: &JudgedVerdict| (it.verdict.judgement, it.verdict.liveness, it.verdict.kinds.clone(), it.outcome);
    for rule in RULES.iter().filter(|rule| selects(rule)) {
        let old_verdicts = Vec::from_iter(findings.verdicts.iter().map(state));
        let old_problems = (findings.problems.len(), findings.derived.len());
        let mut models = Vec::new();
        match rule.action {
            Action::Revise(revise) => {
                for judged in &mut findings.verdicts {
                    let Some(verdict) = revise(run, &judged.verdict) else { continue };
                    models.push(Some(verdict.checker.clone()));
                    judged.verdict = verdict;
                }
            }
            Action::ReviseAll(revise) => revise(run, &mut findings.verdicts),
            Action::Refuse(problems) if run.is_entire => {
                for problem in problems(run, findings) {
                    findings.add(problem);
                }
            }
            Action::Refuse(..) => {}
            Action::Unavailable => models.extend(run.record.unavailable.failure().map(|_| None)),
            Action::Blame(cause) => blame::withdraw_failures(run, findings, cause),
            Action::Change(change) => change(run, findings),
            Action::Recorded(kind) => {
                let is_recorded = |problem: &Problem| problem.kind == kind && !findings.derived.contains(problem);
                models.extend(findings.problems.iter().any(is_recorded).then_some(None));
            }
        }

        for (judged, old) in findings.verdicts.iter_mut().zip(old_verdicts).filter(|(new, old)| state(new) != *old) {
            if judged.outcome == old.3 {
                judged.outcome = required_outcome(judged.expectation, &judged.verdict);
            }
            let model = Some(judged.verdict.checker.clone());
            if !models.contains(&model) {
                models.push(model);
            }
        }
        // A rule has withdrawn nothing if a violation that it cannot explain has replaced the first one.
        let remains = |model: &Option<String>| {
            findings
                .verdicts
                .iter()
                .any(|it| model.as_ref() == Some(&it.verdict.checker) && it.verdict.judgement == Judgement::Violated)
        };
        models.retain(|model| rule.effect != RuleEffect::WithdrawsFailure || !remains(model));
        if models.is_empty() && old_problems != (findings.problems.len(), findings.derived.len()) {
            models.push(None);
        }
        let applied = |model| AppliedRule { rule: rule.name.to_owned(), effect: rule.effect, model };
        findings.rules.extend(models.into_iter().map(applied));
    }
}

#[cfg(test)]
mod blame_tests;
#[cfg(test)]
mod exemption_tests;
#[cfg(test)]
pub(crate) mod fixture;
#[cfg(test)]
mod program_tests;
#[cfg(test)]
mod tests;
