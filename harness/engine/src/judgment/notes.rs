//! Adds remarks to the verdicts and to the report. None of them changes a verdict.

use std::collections::BTreeSet;

use hearsay_checkers::gossip::{ACKNOWLEDGED_WRITES, CONVERGENCE};
use hearsay_checkers::{Case, Judgement, Operation, Outcome, Semantics, Verdict, depends_on_sessions, export};
use hearsay_plan::steps::STEPS;
use hearsay_plan::subject::WriteOrder;
use hearsay_plan::{Plan, Subject};
use hearsay_workloads::{DataType, RECOVERY, RESTARTS, WorkloadSpec, single_append_steps};
use serde_json::Value;

use super::models::preload::preload_note;
use super::models::{OPPORTUNITIES_PREFIX, check, is_of_clients, is_vacuous, properties, uses_write_order};
use super::{Findings, Run};
use crate::record::semantics::sessions::clients;
use crate::record::{NOTE_PREFIX, ReplyError, Span};
use crate::report::JudgedVerdict;

/// The number of operations that a sentence lists.
const LISTED_MAX: usize = 12;
/// The number of a key's last changes that explain why its replicas differ.
const CHANGES_MAX: usize = 4;
/// The number of operations that a client program must have abandoned for a note.
const CLIENT_EXITS_MIN: usize = 3;

const SINGLE_APPEND_NOTE: &str = "Each transaction had at most one append and used no key twice, because the client \
    program supports no other transactions. See `transactions` in the subject keys.";
const UNDECLARED_SHAPES_NOTE: &str = "The client program executes the steps of a transaction in order. If it supports \
    only one append and distinct keys, set `transactions: single-append` in the subject file.";

/// Adds all remarks.
pub(crate) fn explain(run: &Run<'_>, findings: &mut Findings) {
    let Some(plan) = run.plan else { return };
    for JudgedVerdict { verdict, .. } in findings.verdicts.iter_mut().filter(|it| is_of_clients(run, &it.verdict)) {
        if let Some(subject) = plan.subject.as_ref()
            && properties(&verdict.checker).checks_values
        {
            for note in advise_on_semantics(run, plan, subject, verdict) {
                add_note(verdict, note);
                // The overview of a run shows its notes, but not the explanation of a pass.
                findings.notes.push(format!("{}: {note}", verdict.checker));
            }
            explain_clients(run, plan, subject, verdict);
        }
        name_serving_nodes(run.case, run.spans(), verdict);
    }

    for model in findings.rules.iter().filter(|it| it.rule == "uncovered-step").filter_map(|it| it.model.as_ref()) {
        findings.notes.push(format!(
            "{model} was violated by steps that the subject's promise does not cover, and was checked without them; to \
             include them, name it under `expect`"
        ));
    }

    let checks_no_model = plan.expect.keys().all(|name| [RECOVERY, RESTARTS, STEPS].contains(&name.as_str()));
    let no_model = match plan.expect.contains_key(STEPS) {
        true => "only the steps were checked; to check a model too, name it under `expect`",
        false => "no model of consistency was checked, because the campaign names none and the subject promises none",
    };
    let lacks_driver = plan.workload.command().is_some_and(|spec| spec.run.is_empty());
    let notes = [
        (plan.subject.is_some() && !plan.expect.is_empty() && checks_no_model).then(|| no_model.to_owned()),
        lacks_driver.then(|| "no driver generated load, because the workload has no `run`".to_owned()),
        dying_client_note(run),
        run.facts.assertions.note(),
        run.facts.preload.as_ref().and_then(preload_note),
    ];
    if run.is_entire {
        findings.notes.extend(notes.into_iter().flatten());
        findings.notes.extend(super::degradation::notes(run));
    }
    findings.notes.extend(overload_note(run, findings));
}

/// Describes a client program that keeps ending. Its operations are indeterminate, so they can hide a violation.
fn dying_client_note(run: &Run<'_>) -> Option<String> {
    let errors = Vec::from_iter(run.spans().iter().filter_map(|span| span.error_of(ReplyError::ClientEnded)));
    let first = errors.first()?;
    let operations = run.spans().len();
    (errors.len() >= CLIENT_EXITS_MIN).then(|| {
        format!("{} of {operations} operations are indeterminate because of the client program: {first}", errors.len())
    })
}

pub(crate) fn overload_note(run: &Run<'_>, findings: &Findings) -> Option<String> {
    let brief = || format!("{NOTE_PREFIX} for a short time. Lower --jobs, or use a less busy machine");
    run.records.delays.overload.map(|overload| overload.note()).or_else(|| findings.is_delayed.then(brief))
}

/// Returns the ways in which the subject's file could demand more than this pass has shown.
fn advise_on_semantics(run: &Run<'_>, plan: &Plan, subject: &Subject, verdict: &Verdict) -> Vec<&'static str> {
    let mut notes = Vec::new();
    if verdict.judgement != Judgement::Holds {
        return notes;
    }
    let model = verdict.checker.clone();
    let fails_with = |change: &dyn Fn(&mut Semantics)| {
        let mut stricter = run.semantics().clone();
        change(&mut stricter);
        check(run, &model, &stricter).judgement == Judgement::Violated
    };

    if depends_on_sessions(&model) && subject.session_scope().is_none() {
        let clients = clients(plan, run.case);
        if clients != run.semantics().sessions && fails_with(&|stricter| stricter.sessions.clone_from(&clients)) {
            let note = "The model does not hold across restarts of the client. If it should, set `session: client` \
                in the subject file.";
            notes.push(note);
        }
    }
    if !uses_write_order(plan, &model) || matches!(subject.write_order(), WriteOrder::Version | WriteOrder::Siblings) {
        return notes;
    }
    if !run.records.versions.is_empty() {
        notes.push("To use the client's versions, set `write_order: version`.");
    } else if run.semantics().causal_writes && fails_with(&|stricter| stricter.real_time_writes = true) {
        let note = "This run passes only because an earlier write may win. If the later write must win, set \
            `write_order: real-time` in the subject file.";
        notes.push(note);
    }
    notes
}

/// Notes the limits of a subject's clients.
fn explain_clients(run: &Run<'_>, plan: &Plan, subject: &Subject, verdict: &mut Verdict) {
    if verdict.checker == ACKNOWLEDGED_WRITES && verdict.judgement == Judgement::Violated {
        let note =
            "The final reads were repeated until `converge_within` had passed. If reads may lag for longer, raise it.";
        add_note(verdict, note);
    }
    let is_counted = verdict.evidence.keys().any(|name| name.starts_with(OPPORTUNITIES_PREFIX));
    if verdict.judgement == Judgement::Unknown && !is_counted && lacks_writes(plan, is_vacuous(verdict)) {
        add_note(verdict, "In the workload, raise `rate`, lower `keys`, or put both reads and writes in `mix`.");
    }
    if subject.maelstrom().is_some() && verdict.judgement == Judgement::Holds && run.loss().is_some() {
        add_note(verdict, "The final reads lack acknowledged writes, which this model allows.");
    }
    let corrupt = i64::MAX.to_string();
    if plan.workload.load().value_bytes > 0 && verdict.explanation.iter().any(|text| text.contains(&corrupt)) {
        add_note(verdict, &format!("{corrupt} stands for a value that was truncated or altered."));
    }

    let may_be_limited = has_list_program(plan) && plan.pass_criteria().final_reads && subject.transactions.is_none();
    if has_fallen_back(plan, run.case) {
        add_note(verdict, SINGLE_APPEND_NOTE);
    } else if may_be_limited && verdict.judgement == Judgement::Violated {
        verdict.assumptions.push(UNDECLARED_SHAPES_NOTE.to_owned());
    }
}

/// Returns whether a workload without counts of opportunities had too few writes to test a model.
fn lacks_writes(plan: &Plan, is_vacuous: bool) -> bool {
    use WorkloadSpec::{Counter, Data, Register, Set};
    let has_mix = matches!(plan.workload, Register(_) | Set(_) | Counter(_) | Data(_));
    has_mix && plan.runs_workload() && (is_vacuous || plan.workload.load().mix.write == 0)
}

/// Adds a sentence where every report shows it. A table has only the first paragraph of a pass, and
/// only the last paragraph of an unknown verdict.
pub(crate) fn add_note(verdict: &mut Verdict, note: &str) {
    match (verdict.judgement, verdict.explanation.as_mut_slice()) {
        (Judgement::Holds, [shown, ..]) | (Judgement::Unknown, [.., shown]) => *shown = format!("{shown} {note}"),
        _ => verdict.explanation.push(note.to_owned()),
    }
}

fn has_list_program(plan: &Plan) -> bool {
    plan.workload.data_type() == Some(DataType::ListAppend)
        && plan.subject.as_ref().is_some_and(|it| it.client.is_user_defined())
}

/// Returns whether the plan has general transactions, but the clients sent only single appends.
pub(super) fn has_fallen_back(plan: &Plan, case: &Case) -> bool {
    let is_general = |steps: &[Value]| single_append_steps(steps).len() < steps.len();
    let Some(recording) = case.recording.as_ref() else { return false };
    if !has_list_program(plan) {
        return false;
    }
    let invocations = recording.client_records().filter(|record| record.kind == hearsay_checkers::EventType::Invoke);
    let mut sent =
        invocations.filter_map(|record| serde_json::from_str::<Vec<Value>>(&export::json(&record.value)).ok());
    plan.operations.iter().any(|operation| is_general(plan.workload.steps(&operation.action)))
        && !sent.any(|steps| is_general(&steps))
}

/// Adds the nodes that served the operations of a counterexample to its explanation.
pub(super) fn name_serving_nodes(case: &Case, operations: &[Span<'_>], verdict: &mut Verdict) {
    if verdict.judgement != Judgement::Violated || verdict.operations.is_empty() {
        return;
    }
    let mut involved: BTreeSet<_> = verdict.operations.iter().copied().collect();
    let changes = if verdict.checker == CONVERGENCE { last_changes(case, verdict) } else { Vec::new() };
    if let Some(first) = changes.first() {
        let listed = Vec::from_iter(changes.iter().map(|change| describe(change))).join("; ");
        verdict.explanation.push(format!("The last changes of {}: {listed}.", first.key));
        for change in &changes {
            _ = involved.remove(&change.index);
        }
    }

    let served = operations.iter().filter(|span| involved.contains(&span.index));
    let served = Vec::from_iter(served.filter_map(|span| Some(format!("{} via {}", span.index, span.node?))));
    if !served.is_empty() {
        let rest = if served.len() > LISTED_MAX { ", and so on" } else { "" };
        let listed = served[..served.len().min(LISTED_MAX)].join(", ");
        verdict.explanation.push(format!("The clients sent {listed}{rest}."));
    }
}

/// Returns the last changes that may have affected the key of a counterexample, the oldest first.
fn last_changes<'a>(case: &'a Case, verdict: &Verdict) -> Vec<&'a Operation> {
    let operations = &case.history.operations;
    let key = operations.iter().find(|operation| verdict.operations.contains(&operation.index)).map(|first| &first.key);
    let is_change = |it: &&Operation| Some(&it.key) == key && !it.f.is_read() && it.outcome != Outcome::Fail;
    let mut changes = Vec::from_iter(operations.iter().filter(is_change));
    changes.split_off(changes.len().saturating_sub(CHANGES_MAX))
}

fn describe(change: &Operation) -> String {
    let value = change.value.map(|value| format!(" {value}")).unwrap_or_default();
    let node = change.node.as_ref().map(|node| format!(" via {node}")).unwrap_or_default();
    let doubt = if change.outcome == Outcome::Ok { "" } else { ", outcome unknown" };
    let seconds = change.invoked as f64 / 1e9;
    format!("{}{value}{node} at {seconds:.3} s ({}{doubt})", change.f.as_str(), change.index)
}
