//! Finds the kinds of operation that never or hardly ever succeeded in a run.
//!
//! A system that rejects every compare-and-set is trivially linearizable. Such a run has not tested
//! the operation, so it is not a pass. The same holds for a new version that received no write.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use hearsay_checkers::FaultWindow;
use hearsay_faults::Fault;
use hearsay_plan::Plan;
use hearsay_plan::steps::STEPS;
use hearsay_workloads::{Expectation, RECOVERY, Setting};

use crate::judgment::models::recovery::LastingOutage;
use crate::judgment::{Findings, Run};
use crate::record::{Problem, ProblemKind, Span, final_reads_from, is_unsupported, is_write, seconds};
use crate::report::expectations::outcome_of;
use crate::schedule::Topic;
use crate::schedule::final_reads::PHASE;

/// This many successes are always enough.
const SUFFICIENT_SUCCESSES: u64 = 10;
/// Fewer successes are enough if they are at least this share of the operations.
const SUCCESS_PERCENT_MIN: u64 = 5;
/// The name under which transactions that have a write and another step are counted.
const MULTI_STEP: &str = "multi-step txn";
/// This many failures without a success show that an upgrade made a node refuse an operation.
const REFUSALS_MIN: usize = 4;
/// This many failures without a success show that conflicts do not explain the failures of a shape of transaction.
const SHAPE_FAILURES_MIN: u64 = 20;
/// The operations that have no condition, so that a refusal tests nothing.
const UNCONDITIONAL: [&str; 11] =
    ["read", "poll", MULTI_STEP, "write", "add", "append", "w", "transfer", "enqueue", "send", "generate"];

#[derive(Default)]
struct Attempts<'a> {
    count: u64,
    successes: u64,
    first_failure: Option<u64>,
    last_error: Option<&'a str>,
}

/// Returns the plan and the operations of the workload and the final reads, if any succeeded. A step may be meant to
/// fail.
fn workload<'r, 'a>(run: &'r Run<'a>) -> Option<(&'a Plan, Vec<&'r Span<'a>>)> {
    let plan = run.plan.filter(|plan| plan.runs_workload() && run.spans().iter().any(Span::is_ok))?;
    Some((plan, run.workload_spans()))
}

pub(super) fn nothing_ran(run: &Run<'_>, _: &Findings) -> Vec<Problem> {
    let is_due = run.requires_operations() || (run.plan_with_clients().is_none() && !run.spans().is_empty());
    let has_failed = run.record.case.is_some() && is_due && !run.spans().iter().any(Span::is_ok);
    Vec::from_iter(
        has_failed
            .then(|| Problem::new(ProblemKind::NothingRan, "no operation succeeded, so there is nothing to check")),
    )
}

pub(super) fn untested_operations(run: &Run<'_>, _: &Findings) -> Vec<Problem> {
    let Some((plan, mut operations)) = workload(run) else { return Vec::new() };
    // A correct system refuses to release a lock whose lease has expired.
    let has_lease = plan.workload.load().settings.get(Setting::Lease).is_some();
    operations.retain(|span| !has_lease || span.f != "release");
    let criteria = plan.pass_criteria();
    let planned = criteria.many_successes.then_some(plan.operations.len() as u64);
    let load_ended = final_reads_from(run.case).unwrap_or(u64::MAX);
    let problems = describe_untested(&operations, load_ended, planned, criteria.failures_min);
    if problems.is_empty() && criteria.many_successes {
        return untested_shapes(&operations).into_iter().map(untested).collect();
    }
    problems
}

fn untested(message: String) -> Problem {
    Problem::new(ProblemKind::OperationNeverSucceeded, message)
}

/// Describes the shapes of transaction that never succeeded, although the client did not call them unsupported.
fn untested_shapes(spans: &[&Span<'_>]) -> Vec<String> {
    let mut shapes: BTreeMap<&str, Attempts<'_>> = BTreeMap::new();
    for span in spans.iter().filter(|span| !span.error.is_some_and(is_unsupported)) {
        let part = |index: usize| span.steps.iter().filter_map(move |step| step.items()?.get(index)?.as_name());
        let keys = BTreeSet::from_iter(part(1)).len();
        let properties = [
            ("has several writes", part(0).filter(|f| *f != "r").count() > 1),
            ("uses a key twice", keys < part(1).count()),
            ("uses more than three keys", keys > 3),
        ];
        for (shape, _) in properties.into_iter().filter(|(_, applies)| *applies) {
            let attempts = shapes.entry(shape).or_default();
            attempts.count += 1;
            attempts.successes += u64::from(span.is_ok());
            attempts.last_error = span.error.or(attempts.last_error);
        }
    }

    let untested = shapes.into_iter().filter(|(_, it)| it.successes == 0 && it.count >= SHAPE_FAILURES_MIN);
    Vec::from_iter(untested.take(1).map(|(shape, Attempts { count, last_error, .. })| {
        format!(
            "no transaction that {shape} succeeded ({count} attempted), so it was not tested; a client without such \
             transactions must answer `unsupported`; the last error was: {}",
            last_error.unwrap_or("none")
        )
    }))
}

/// `planned` is the number of planned operations, or `None` if one success of each kind is enough.
fn describe_untested(spans: &[&Span<'_>], load_ended: u64, planned: Option<u64>, failures_min: u64) -> Vec<Problem> {
    // Final reads must not hide that the reads of the workload failed.
    let mut kinds: BTreeMap<(&str, bool), Attempts<'_>> = BTreeMap::new();
    for span in spans {
        // Successful read-only transactions must not hide that every transaction that writes failed.
        let multi_step =
            if span.steps.len() > 1 && planned.is_some() { span.first_write().and(Some(MULTI_STEP)) } else { None };
        let is_final = span.time.start >= load_ended && planned.is_some();
        let own = (!is_final || !kinds.contains_key(&(span.f, false))).then_some((span.f, is_final));
        for kind in own.into_iter().chain(span.first_write().into_iter().chain(multi_step).map(|kind| (kind, false))) {
            let attempts = kinds.entry(kind).or_default();
            attempts.count += 1;
            attempts.successes += u64::from(span.is_ok());
            attempts.first_failure = attempts.first_failure.or((!span.is_ok()).then_some(span.time.end));
            attempts.last_error = span.error.or(attempts.last_error);
        }
    }

    let mut problems = Vec::new();
    for ((kind, is_final), Attempts { count, successes, first_failure, last_error }) in kinds {
        let error = last_error.map_or_else(String::new, |error| format!("; the last error was: {error}"));
        let message = if successes == 0 && count >= failures_min {
            format!("no `{kind}` operation succeeded ({count} attempted), so it was not tested{error}")
        } else if planned.is_some() && !is_final && UNCONDITIONAL.contains(&kind) && are_too_few(successes, count) {
            format!("only {successes} of {count} `{kind}` operations succeeded, which is too few for a pass{error}")
        } else {
            continue;
        };
        problems.push(Problem { time: first_failure, ..untested(message) });
    }

    let successes = spans.iter().filter(|span| span.is_ok() && span.time.start < load_ended).count() as u64;
    if let Some(planned) = planned.filter(|planned| problems.is_empty() && are_too_few(successes, *planned)) {
        problems.push(untested(format!(
            "only {successes} of {planned} planned operations succeeded, which is too few for a pass; lengthen the \
             `phases` or raise `client_timeout`"
        )));
    }
    problems
}

fn are_too_few(successes: u64, operations: u64) -> bool {
    successes < SUFFICIENT_SUCCESSES && successes * 100 < operations * SUCCESS_PERCENT_MIN
}

/// Describes each upgrade after which the workload had no successful write, or lost a kind of operation. In a
/// workload without writes, any operation counts.
pub(super) fn untested_upgrades(run: &Run<'_>, _: &Findings) -> Vec<Problem> {
    // A run that ended early has its own problem.
    let Some(load_ended) = final_reads_from(run.case) else { return Vec::new() };
    let Some((plan, mut operations)) = workload(run) else { return Vec::new() };
    operations.retain(|span| span.time.start < load_ended);
    let has_writes = operations.iter().any(|span| is_write(plan, span));
    let tests = operations.iter().filter(|span| span.is_ok() && (is_write(plan, span) || !has_writes));
    let last_test = tests.map(|span| span.time.start).max();
    let first_fault = run.case.faults.iter().map(|fault| fault.from).min().unwrap_or(0);

    // The last polls of `membership` test every version.
    let has_views = Topic::from_plan(plan) == Some(Topic::Views);
    let upgrades = plan.faults.iter().filter(|it| matches!(it.fault, Fault::Upgrade { .. }) && !has_views);
    let mut problems = Vec::new();
    for FaultWindow { id, to, .. } in upgrades.filter_map(|it| run.case.faults.iter().find(|fault| fault.id == it.id)) {
        let mut messages = Vec::new();
        if last_test < Some(*to) && plan.pass_criteria().coverage {
            messages.push(format!(
                "no {} succeeded after {id} (upgrade) ended at {}, so the new version was not tested; raise its `for` \
                 and `phases.faults`, or `phases.healed`",
                if has_writes { "write" } else { "operation" },
                seconds(*to)
            ));
        } else {
            let finding =
                format!("succeeded before {id} (upgrade) but never after it, so the new version was not tested");
            messages
                .extend(refused_operations(&operations, first_fault..*to).iter().map(|it| format!("{it} {finding}")));
        }
        problems.extend(messages.into_iter().map(|message| untested(message).at(*to).of_fault(id)));
    }
    problems
}

/// Describes a run that ended before its last phase, as after an exit that the campaign allows. Such a run is complete
/// only if it has shown an expected violation, and no model is expected to hold.
pub(super) fn unfinished_phases(run: &Run<'_>, Findings { verdicts, problems, .. }: &Findings) -> Vec<Problem> {
    // The steps have their own rule for an early end.
    let models = verdicts.iter().filter(|judged| judged.verdict.checker != STEPS);
    let expects = |expectation| models.clone().any(|judged| judged.expectation == expectation);
    let needs_end = expects(Expectation::Holds) || !expects(Expectation::Violated);
    let would_pass = outcome_of(verdicts, problems) == crate::exit::Outcome::AsExpected;
    let last = run.record.outcome.phases.last().filter(|phase| phase.name != PHASE && needs_end && would_pass);
    let rest = "so the rest of the plan and the final reads were not executed; to accept that, expect `any` of the \
        models that must hold";
    let problem =
        |end| Problem::new(ProblemKind::DidNotEnd, format!("the run ended after {}, {rest}", seconds(end))).at(end);
    Vec::from_iter(last.map(|last| problem(last.to)))
}

/// Describes a lasting loss of service in a run that does not check `recovery`.
pub(super) fn lasting_outages(run: &Run<'_>, findings: &Findings) -> Vec<Problem> {
    let is_due = run.plan.is_some_and(|plan| !plan.expect.contains_key(RECOVERY));
    // A node that does not answer has its own problem.
    let is_unverified = findings.problems.iter().any(|problem| problem.kind == ProblemKind::HealNotProven);
    let outage = (is_due && !is_unverified && !findings.has_violation()).then(|| LastingOutage::of(run)).flatten();
    Vec::from_iter(outage.map(|outage| untested(format!("the cluster did not recover. {}", outage.description))))
}

/// Describes the operations that always succeeded before `period` and always failed after it.
fn refused_operations(operations: &[&Span<'_>], period: Range<u64>) -> Vec<String> {
    let mut kinds: BTreeMap<&str, Vec<&Span<'_>>> = BTreeMap::new();
    for span in operations {
        kinds.entry(span.kind()).or_default().push(span);
    }

    let mut refused = Vec::new();
    for (kind, all) in kinds {
        let before: Vec<_> = all.iter().filter(|span| span.time.end < period.start).collect();
        if before.is_empty() || before.iter().any(|span| !span.is_ok()) {
            continue;
        }

        let is_refused = |node: Option<&str>| {
            let mut after =
                all.iter().filter(|span| span.time.start >= period.end && (node.is_none() || span.node == node));
            after.clone().count() >= REFUSALS_MIN && after.all(|span| !span.is_ok())
        };
        // If only one node served the operation, another node may have become the leader.
        let is_leaderless = before.iter().any(|span| span.node != before[0].node)
            && (kind == "publish" || UNCONDITIONAL.contains(&kind));
        let nodes: BTreeSet<&str> =
            if is_leaderless { all.iter().filter_map(|span| span.node).collect() } else { BTreeSet::new() };
        if is_refused(None) {
            refused.push(format!("`{kind}` operations"));
        } else if let Some(node) = nodes.into_iter().find(|node| is_refused(Some(node))) {
            refused.push(format!("`{kind}` operations through {node}"));
        }
    }
    refused
}

#[cfg(test)]
mod tests {
    use hearsay_checkers::Case;

    use super::*;
    use crate::record::spans;
    use crate::store::recording_of;

    fn write(time: u64, node: &str, is_ok: bool) -> Span<'_> {
        let outcome = if is_ok { hearsay_checkers::Outcome::Ok } else { hearsay_checkers::Outcome::Fail };
        let index = hearsay_checkers::OpIndex(0);
        Span {
            index,
            f: "write",
            key: None,
            time: time..time,
            node: Some(node),
            process: None,
            outcome,
            error: None,
            reply_error: None,
            steps: &[],
        }
    }

    fn untested(case: &Case, planned: Option<u64>) -> Vec<String> {
        let load_ended = final_reads_from(case).unwrap_or(u64::MAX);
        let problems = describe_untested(&Vec::from_iter(&spans(case)), load_ended, planned, 1);
        problems.into_iter().map(|problem| problem.message).collect()
    }

    #[test]
    fn an_operation_that_stops_succeeding_is_refused() {
        let refused = |succeeds: fn(bool, &str) -> bool| {
            let span = |at: u64| {
                let node = ["n1", "n2"][at as usize % 2];
                write(at, node, succeeds(at < 10, node))
            };
            refused_operations(&Vec::from_iter(&Vec::from_iter((0..20).map(span))), 10..10).concat()
        };
        assert_eq!(refused(|_, _| true), "");
        assert_eq!(refused(|is_old, node| is_old == (node == "n1")), "", "the leader changed");
        assert_eq!(refused(|is_old, _| is_old), "`write` operations");
        assert_eq!(refused(|is_old, node| is_old || node == "n1"), "`write` operations through n2");
    }

    #[test]
    fn read_only_transactions_do_not_count_as_successful_writes() {
        let history = r#"{"time":0,"type":"invoke","process":0,"f":"txn","value":[["r","a",null]]}
{"time":1,"type":"ok","process":0,"f":"txn","value":[["r","a",[]]]}
{"time":2,"type":"invoke","process":0,"f":"txn","value":[["r","a",null],["append","a",1]]}
{"time":3,"type":"fail","process":0,"f":"txn","value":[["r","a",null],["append","a",1]]}
"#;
        let case = Case { recording: Some(recording_of(history.as_bytes()).unwrap()), ..Case::default() };
        let messages = untested(&case, None);
        assert_eq!(messages.len(), 1);
        assert!(messages[0].starts_with("no `append` operation succeeded (1 attempted)"));
    }

    #[test]
    fn final_reads_and_single_steps_do_not_hide_failures() {
        let history = "{:process 0, :time 1, :type :invoke, :f :read}\n{:process 0, :time 2, :type :fail, :f :read}
            {:process 0, :time 3, :type :invoke, :f :txn, :value [[:w 1 1]]}
            {:process 0, :time 4, :type :ok, :f :txn, :value [[:w 1 1]]}
            {:process 0, :time 5, :type :invoke, :f :txn, :value [[:w 1 2] [:w 2 3]]}
            {:process 0, :time 6, :type :fail, :f :txn, :value [[:w 1 2] [:w 2 3]]}
            {:process 1, :time 5000000, :type :invoke, :f :read}\n{:process 1, :time 6000000, :type :ok, :f :read}
            phase final-reads [5..9]";
        let case = hearsay_checkers::dsl::case(history).unwrap();

        let messages = untested(&case, Some(3)).concat();
        assert!(messages.contains("no `read` operation") && messages.contains("no `multi-step txn`"), "{messages}");
        assert_eq!(untested(&case, None), [""; 0]);
    }

    fn messages(f: &str, successes: u64, attempts: u64, planned: Option<u64>) -> String {
        let line = |time, kind| format!(r#"{{"time":{time},"type":"{kind}","process":0,"f":"{f}","value":1}}"#) + "\n";
        let operation = |at| line(2 * at, "invoke") + &line(2 * at + 1, if at < successes { "ok" } else { "fail" });
        let history: String = (0..attempts).map(operation).collect();

        let case = Case { recording: Some(recording_of(history.as_bytes()).unwrap()), ..Case::default() };
        untested(&case, planned).concat()
    }

    #[test]
    fn a_few_successes_among_many_operations_are_not_enough() {
        assert!(messages("transfer", 2, 41, Some(41)).starts_with("only 2 of 41 `transfer` operations"));
        assert!(messages("transfer", 1, 13, Some(403)).starts_with("only 1 of 403 planned operations"));

        assert_eq!(messages("transfer", 2, 40, Some(40)), "");
        assert_eq!(messages("transfer", 10, 400, Some(4_000)), "");
        assert_eq!(messages("transfer", 1, 400, None), "");
    }
}
