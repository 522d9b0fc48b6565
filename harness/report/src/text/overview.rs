//! Renders the default output of a run. A success is brief, and the clearest failure gets the space.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use hearsay_checkers::Judgement;
use hearsay_engine::exit::Outcome;
use hearsay_engine::facts::CrashLog;
use hearsay_engine::report::{FaultReport, JudgedVerdict, Problem, ProblemKind};
use hearsay_engine::{RuleEffect, RunReport, explains_each_kind, shell_word};
use hearsay_support::svg::shortened;
use hearsay_workloads::{Expectation, RESTARTS};

use super::{ReportWriter, explains_one_of_many, fault_window};
use crate::layout::Layout;
use crate::{counted, staleness};

/// A run with more faults gets their numbers instead of a list.
const LISTED_FAULTS_MAX: usize = 3;
/// The number of further failures that get a sentence each, and of the pending differences.
const FURTHER_MAX: usize = 3;
/// The length of the name of a kind, which may be that of a user's test.
const KIND_CHARS_MAX: usize = 24;
/// A longer explanation loses its middle, because its end has the contradiction and the faults.
const EXPLANATION_LINES_MAX: usize = 16;
/// The number of lines from the log of a node that has exited.
const LOG_LINES_MAX: usize = 8;

impl Layout {
    /// Renders the report of a run on one screen, without its heading. [`Layout::details`] has the rest.
    pub fn overview(self, report: &RunReport) -> String {
        let mut text = ReportWriter::new(self);
        let failures = failures(report);
        let has_violation = matches!(report.outcome, Outcome::Violation | Outcome::NotConverged);

        if !report.steps.is_empty() && (report.outcome != Outcome::AsExpected || !failures.is_empty()) {
            text.steps(&report.steps);
        } else {
            text.line("");
            text.summarize_faults(report);
        }
        text.summarize_load(report, has_violation);
        text.list_models(&report.verdicts);
        text.explain(report, &failures);

        let untested = Vec::from_iter(report.coverage.gaps().map(|(title, _)| title));
        let mut remarks =
            Vec::from_iter((!untested.is_empty()).then(|| format!("Not tested: {}.", untested.join("; "))));
        remarks.extend(crate::unavailable::sentences(&report.unavailable).map(str::to_owned));
        // A violation is valid despite the rules that concern a pass, and under any circumstances that the notes describe.
        let concerns_pass = |effect| matches!(effect, RuleEffect::Exempts | RuleEffect::RefusesPass);
        let rules = report.rules.iter().filter(|rule| !(has_violation && concerns_pass(rule.effect)));
        remarks.extend(rules.map(|rule| format!("rule: {rule}")));
        if !has_violation {
            remarks.extend(report.notes.iter().map(|it| format!("note: {}", report.roles.label(it))));
        }
        remarks.extend((has_violation && report.overloaded).then(|| "note: the machine was overloaded".to_owned()));
        remarks.extend(report.interrupted.then(|| super::INTERRUPTED_NOTE.to_owned()));
        text.line("");
        for remark in &remarks {
            text.line(remark);
        }
        text.line(&format!("details: hearsay show {}", shell_word(report.directory.as_ref())));
        text.end_with_commands(report)
    }
}

/// Returns the verdicts that need an explanation, the clearest first. An expected violation needs one only if nothing
/// else went wrong, and a model without an expectation only if the run has no other.
fn failures(report: &RunReport) -> Vec<&JudgedVerdict> {
    let is_informational = report.verdicts.iter().all(|judged| judged.expectation == Expectation::Any);
    let needs_explanation = |judged: &&JudgedVerdict| match report.outcome {
        Outcome::AsExpected if judged.verdict.judgement == Judgement::Violated => {
            judged.expectation == Expectation::Violated || is_informational
        }
        // A failure that ends a run early leaves the other models undecided.
        Outcome::Violation | Outcome::NotConverged if judged.verdict.judgement == Judgement::Unknown => false,
        _ => judged.outcome != Outcome::AsExpected,
    };
    let mut failures = Vec::from_iter(report.verdicts.iter().filter(needs_explanation));
    failures.sort_by_key(|judged| {
        let is_located = report.onset_of(&judged.verdict.checker).is_some_and(|onset| onset.node.is_some());
        Reverse((is_located, judged.outcome))
    });
    failures
}

/// Returns the message of a problem, with only the part of a node's log that explains its exit.
fn abridged(problem: &Problem) -> String {
    match problem.message.split_once('\n') {
        Some((sentence, log)) if problem.kind == ProblemKind::NodeDied && log.lines().count() > LOG_LINES_MAX => {
            format!("{sentence}\n{}", CrashLog::new(log).around_cause(LOG_LINES_MAX).join("\n"))
        }
        _ => problem.message.clone(),
    }
}

impl ReportWriter {
    fn summarize_faults(&mut self, report: &RunReport) {
        let state = |fault: &FaultReport| match fault {
            FaultReport { left_out: true, .. } => "skipped",
            FaultReport { from: None, .. } => "not injected",
            FaultReport { bit: true, healed: true, .. } => "",
            _ => "NOT VERIFIED",
        };
        let qualified = |text: String, state: &str| if state.is_empty() { text } else { format!("{text} ({state})") };

        let parts = if report.faults.len() <= LISTED_FAULTS_MAX {
            let describe = |it: &FaultReport| {
                let unit = if it.from.is_some() { " s" } else { "" };
                let text =
                    format!("{} {} {} {}{unit}", it.id, it.name, report.roles.label(&it.nodes), fault_window(it));
                qualified(text, state(it))
            };
            Vec::from_iter(report.faults.iter().map(describe)).join("; ")
        } else {
            let mut counts: BTreeMap<(&str, &str), usize> = BTreeMap::new();
            for fault in &report.faults {
                *counts.entry((state(fault), fault.name.split([' ', ',']).next().unwrap_or_default())).or_default() +=
                    1;
            }
            Vec::from_iter(counts.iter().map(|((state, kind), count)| qualified(format!("{count} {kind}"), state)))
                .join(", ")
        };
        self.line(&format!("Faults: {}", if parts.is_empty() { "none" } else { &parts }));
    }

    fn summarize_load(&mut self, report: &RunReport, has_violation: bool) {
        let sum = |count: fn(&hearsay_engine::report::PhaseOperations) -> u64| {
            report.operations.iter().map(count).sum::<u64>()
        };
        let mut parts = format!("{} ok, {} fail, {} info", sum(|it| it.ok), sum(|it| it.fail), sum(|it| it.info));
        let staleness = report.results().any_staleness();
        let has_stale_reads =
            staleness.as_ref().is_some_and(|it| it.figures.as_ref().is_ok_and(|it| it.reads().stale > 0));
        if let Some(staleness) = staleness
            && has_stale_reads
            && !has_violation
        {
            parts.extend(staleness::summary(&staleness).first().map(|(name, value)| format!("; {name}: {value}")));
        }
        if report.operations.is_empty() {
            self.line("");
        } else {
            self.line(&format!("Operations: {parts}\n"));
        }
    }

    fn list_models(&mut self, verdicts: &[JudgedVerdict]) {
        let width = verdicts.iter().map(|judged| judged.verdict.checker.chars().count()).max().unwrap_or(0);
        for JudgedVerdict { expectation, outcome, verdict } in verdicts {
            let result = match (verdict.judgement, expectation, *outcome == Outcome::AsExpected) {
                (Judgement::Holds, Expectation::Violated, _) => {
                    "NOT AS EXPECTED: the expected violation did not occur".to_owned()
                }
                (Judgement::Holds, ..) => "holds".to_owned(),
                (Judgement::Unknown, _, true) => "unknown, which the campaign allows".to_owned(),
                (Judgement::Unknown, Expectation::Violated, _) => {
                    "UNKNOWN: the expected violation was not shown".to_owned()
                }
                (Judgement::Unknown, ..) => "UNKNOWN".to_owned(),
                (Judgement::Violated, Expectation::Violated, true) => "violated, as expected".to_owned(),
                (Judgement::Violated, _, true) => "violated, which the campaign allows".to_owned(),
                (Judgement::Violated, ..) => {
                    let kinds = Vec::from_iter(
                        verdict.kinds.iter().take(FURTHER_MAX).map(|it| shortened(&it.kind, KIND_CHARS_MAX)),
                    );
                    let kinds = if kinds.is_empty() { String::new() } else { format!(" ({})", kinds.join(", ")) };
                    format!("VIOLATED: {}{kinds}", counted(verdict.violations.max(1), "violation"))
                }
            };
            self.item(&format!("{:width$}  {result}", verdict.checker));
        }
    }

    /// Explains the problems and the first failure, and states each further failure in one sentence.
    fn explain(&mut self, report: &RunReport, failures: &[&JudgedVerdict]) {
        let mut problems = Vec::from_iter(&report.problems);
        problems.sort_by_key(|problem| problem.kind != ProblemKind::NodeDied);
        if let [first, further @ ..] = &problems[..] {
            self.add_section("Problems");
            self.item(&report.roles.label(&abridged(first)));
            let has_exit = first.kind == ProblemKind::NodeDied && !report.faults.is_empty();
            if has_exit && let Some(onset) = report.onset_of(RESTARTS) {
                self.item(&onset.describe_faults(&report.faults));
            }
            for problem in further.iter().take(FURTHER_MAX) {
                let sentence = problem.message.lines().next().unwrap_or_default();
                self.item(&report.roles.label(sentence.trim_end_matches("; from its log:")));
            }
            if further.len() > FURTHER_MAX {
                self.item(&format!("(The details have {} more.)", further.len() - FURTHER_MAX));
            }
        }

        let Some((JudgedVerdict { verdict, .. }, further)) = failures.split_first() else { return };
        let many =
            explains_one_of_many(verdict).then(|| format!(" (the clearest of {} violations)", verdict.violations));
        self.add_section(&format!("{}: {}{}", verdict.checker, verdict.judgement, many.unwrap_or_default()));
        // The sentences about the onset concern the first kind, so the other kinds would interrupt them.
        let is_located = report.onset_of(&verdict.checker).is_some_and(|onset| onset.node.is_some());
        let other_kinds = if is_located && explains_each_kind(verdict) { 1..verdict.kinds.len() } else { 0..0 };
        let paragraphs = verdict.explanation.iter().enumerate().filter(|(index, _)| !other_kinds.contains(index));
        let lines = paragraphs.flat_map(|(_, paragraph)| {
            (0..)
                .zip(paragraph.lines())
                .map(|(number, line)| if number == 0 { line.to_owned() } else { format!("  {line}") })
        });
        let mut lines = Vec::from_iter(lines);
        if lines.len() > EXPLANATION_LINES_MAX + 1 {
            let middle = EXPLANATION_LINES_MAX / 2..lines.len() - EXPLANATION_LINES_MAX / 2;
            lines.splice(middle.clone(), [format!("({} more lines are in the details.)", middle.len())]);
        }
        for line in &lines {
            self.item(line);
        }
        for sentence in report.pending.iter().take(FURTHER_MAX) {
            self.item(&format!("pending: {sentence}"));
        }

        let mut stated = vec![&verdict.explanation];
        for JudgedVerdict { verdict, .. } in further.iter().filter(|it| it.outcome != Outcome::AsExpected) {
            // Only the first sentence of some explanations is complete without the others.
            let sentence = match verdict.judgement {
                Judgement::Violated => {
                    if explains_each_kind(verdict) {
                        verdict.explanation.first()
                    } else {
                        None
                    }
                }
                Judgement::Unknown => verdict.explanation.last(),
                Judgement::Holds => None,
            };
            if let Some(sentence) = sentence
                && stated.len() <= FURTHER_MAX
                && !stated.contains(&&verdict.explanation)
            {
                self.line(&format!("{}: {}", verdict.checker, sentence.lines().next().unwrap_or_default()));
                stated.push(&verdict.explanation);
            }
        }
    }
}
