//! Locates an anomaly in a run: the planned operations that the verdict concerns, and their
//! observed start times.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hearsay_checkers::{Case, FinalEntry, Function, Judgement, KindCount, Operation, Verdict};
use hearsay_engine::facts::Facts;
use hearsay_engine::load::Load;
use hearsay_engine::report::{Problem, ProblemKind};
use hearsay_engine::{Records, Request, RunRecord, RunReport, judge, needs_more_than_case, options_of};
use hearsay_plan::{Plan, PlannedOperation};
use hearsay_workloads::{Action, Expectation};

use super::Anomaly;
use super::anomaly::has_crash;
use super::waits::without_waits;

/// The maximum number of keys that get a focus when the verdict names no operations.
const FOCUSES_MAX: usize = 6;
/// The maximum number of final writes and deletes in the focus of such a key.
const LAST_WRITES: usize = 3;

/// The location of an anomaly in a run. It hints at the parts of the plan that matter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Witness {
    /// The keys involved, or empty if unknown.
    pub keys: BTreeSet<String>,
    /// The clients involved, excluding final readers, or empty if unknown.
    pub clients: BTreeSet<u32>,
    /// The time after which the plan no longer affects the anomaly, in milliseconds from the start
    /// of the warm-up.
    pub until_ms: u64,
    /// The groups of operations that the verdict may concern, most likely first.
    pub focuses: Vec<Focus>,
    /// The start time of each operation that started, by index in the plan, in milliseconds from
    /// the start of the warm-up.
    pub started: BTreeMap<usize, u64>,
    /// The number of simulated events, which measures the cost of a trial. Zero for a real run.
    pub events: u64,
}

/// A small group of operations that may cause the anomaly.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Focus {
    /// The indices of the operations in the plan.
    pub places: BTreeSet<usize>,
    /// The keys of the operations.
    pub keys: BTreeSet<String>,
    /// The start of the first operation, in milliseconds from the start of the warm-up.
    pub from_ms: u64,
    /// The end of the last operation.
    pub until_ms: u64,
    /// The start and end of each operation.
    pub spans: Vec<(u64, u64)>,
}

/// Looks for the anomaly in a run's case and problems. `ended` is the end of the run in
/// nanoseconds.
pub fn witness_with_records(
    plan: &Plan,
    case: Option<&Case>,
    records: &Records,
    ended: u64,
    problems: &[Problem],
    anomaly: &Anomaly,
) -> Option<Witness> {
    let load_ms = plan.phases.load_ms();
    match anomaly {
        Anomaly::NodeDied { words } => {
            let facts = records.facts.clone().unwrap_or_else(|| Facts::infer([], problems));
            let has_died = problems.iter().any(|problem| problem.kind == ProblemKind::NodeDied);
            (has_died && has_crash(&facts, words)).then(|| witness_of_exit(plan, case))
        }
        Anomaly::NotWhole => {
            let is_not_recovered = |problem: &Problem| problem.kind == ProblemKind::HealNotProven;
            problems.iter().any(is_not_recovered).then(|| Witness { until_ms: load_ms, ..Witness::default() })
        }
        Anomaly::Violation { checker, kind } => {
            let broken = |problem: &Problem| matches!(problem.kind, ProblemKind::Cluster | ProblemKind::Harness);
            if problems.iter().any(broken) {
                return None;
            }

            let case = case?;
            let expect = [(checker.clone(), Expectation::Holds)].into();
            let options = |checker: &str| options_of(plan, ended, checker);
            let request = Request { models: Some(&expect), options: Some(&options), omits_statistics: true };
            let record = RunRecord::new(Some(Ok(case)), records, Default::default());
            let verdict = judge(Some(plan), record, request).verdicts.pop()?.verdict;
            let same = |found: &KindCount| found.kind == *kind;
            (verdict.judgement == Judgement::Violated && verdict.kinds.iter().any(same))
                .then(|| witness_from_verdict(plan, &without_waits(plan, case), &verdict))
        }
    }
}

/// Returns a witness that ends with the last operation, because an exit ends the run.
pub(super) fn witness_of_exit(plan: &Plan, case: Option<&Case>) -> Witness {
    let operations = case.into_iter().flat_map(|case| &case.history.operations);
    let last = operations.map(|operation| operation.completed.unwrap_or(operation.invoked)).max();
    Witness { until_ms: (last.unwrap_or(0) / 1_000_000).min(plan.phases.load_ms()), ..Witness::default() }
}

/// Whether the anomaly is a violation that the history alone does not show, such as an exceeded
/// limit, a forbidden log line or an unexpected exit.
pub(super) fn needs_report(plan: &Plan, anomaly: &Anomaly) -> bool {
    let Anomaly::Violation { checker, .. } = anomaly else { return false };
    needs_more_than_case(plan, checker)
}

/// Returns a witness that covers the entire plan if the report contains the violation.
pub(super) fn witness_from_report(plan: &Plan, report: &RunReport, anomaly: &Anomaly) -> Option<Witness> {
    let is_reported = anomaly.is_found_in(report, &Facts::default());
    is_reported.then(|| Witness { until_ms: plan.phases.load_ms(), ..Witness::default() })
}

/// Collects the keys, clients and times of the operations that a verdict names. If it names none,
/// uses the keys whose replicas differ.
fn witness_from_verdict(plan: &Plan, case: &Case, verdict: &Verdict) -> Witness {
    let mut witness = Witness::default();
    let load_ms = plan.phases.load_ms();
    let load = Load::from_plan(plan);
    let executed = executed(plan, case);
    witness.started = executed.iter().map(|(&position, operation)| (position, operation.invoked / 1_000_000)).collect();

    let named = case.history.operations.iter().filter(|operation| verdict.operations.contains(&operation.index));
    for operation in named {
        witness.keys.insert(operation.key.clone());
        witness.clients.extend(load.client_of(operation.process));
        witness.until_ms = witness.until_ms.max(operation.invoked / 1_000_000 + 1);
    }

    let named = executed.iter().filter(|(_, operation)| verdict.operations.contains(&operation.index));
    witness.focuses.extend(focus_of(named));
    if witness.keys.is_empty() {
        witness.keys = differing_keys(case);
        witness.until_ms = load_ms;
    }

    if witness.focuses.is_empty() {
        let last_writes_focus = |key: &String| {
            let writes = executed.iter().filter(|(_, done)| done.key == *key && !done.f.is_read());
            let mut writes: Vec<_> = writes.collect();
            writes.sort_by_key(|(_, operation)| operation.invoked);
            let from = writes.len().saturating_sub(LAST_WRITES);
            focus_of(writes.into_iter().skip(from))
        };
        witness.focuses = witness.keys.iter().filter_map(last_writes_focus).take(FOCUSES_MAX).collect();
    }

    // Workloads of other systems have their operation times only in the recording.
    if witness.focuses.is_empty()
        && let Some(focus) = recorded_focus(case, verdict)
    {
        witness.until_ms = focus.until_ms;
        witness.focuses.push(focus);
    }

    // Any later write of the key may determine the final state.
    if verdict.checker == "convergence" || verdict.checker == "acknowledged-writes" {
        witness.until_ms = load_ms;
        witness.clients.clear();
    }

    witness.until_ms = witness.until_ms.min(load_ms);
    witness
}

/// Combines operations into a focus. Returns `None` if there are no operations.
fn focus_of<'a>(operations: impl Iterator<Item = (&'a usize, &'a &'a Operation)>) -> Option<Focus> {
    let mut focus = Focus { from_ms: u64::MAX, ..Focus::default() };
    for (&position, operation) in operations {
        focus.places.insert(position);
        focus.keys.insert(operation.key.clone());
        let ended = operation.completed.unwrap_or(operation.invoked);
        let from_ms = operation.invoked / 1_000_000;
        let until_ms = ended / 1_000_000 + 1;
        focus.from_ms = focus.from_ms.min(from_ms);
        focus.until_ms = focus.until_ms.max(until_ms);
        focus.spans.push((from_ms, until_ms));
    }
    (!focus.places.is_empty()).then_some(focus)
}

/// Returns the planned operations that started, by index in the plan. Overdue operations were
/// skipped and are not in the history.
fn executed<'a>(plan: &Plan, case: &'a Case) -> BTreeMap<usize, &'a Operation> {
    let load = Load::from_plan(plan);
    let mut by_client: BTreeMap<Option<u32>, VecDeque<&Operation>> = BTreeMap::new();
    for operation in &case.history.operations {
        by_client.entry(load.client_of(operation.process)).or_default().push_back(operation);
    }
    let mut executed = BTreeMap::new();
    for (position, planned) in plan.operations.iter().enumerate() {
        let Some(done) = by_client.get_mut(&Some(planned.client)) else { continue };
        if done.front().is_some_and(|operation| matches_planned(plan, planned, operation)) {
            executed.extend(done.pop_front().map(|operation| (position, operation)));
        }
    }
    executed
}

/// Returns a focus with the time spans of the operations that a verdict names, but without plan
/// indices.
fn recorded_focus(case: &Case, verdict: &Verdict) -> Option<Focus> {
    let operations = case.recording.as_ref()?.operations().ok()?;
    let named = operations.all.iter().filter(|operation| verdict.operations.contains(&operation.index()));
    let spans = named.filter_map(|operation| {
        let invoked = operation.invoked_at()?;
        Some((invoked / 1_000_000, operation.ended_at().unwrap_or(invoked) / 1_000_000 + 1))
    });
    let spans: Vec<(u64, u64)> = spans.collect();
    let from_ms = spans.iter().map(|span| span.0).min()?;
    let until_ms = spans.iter().map(|span| span.1).max()?;
    Some(Focus { from_ms, until_ms, spans, ..Focus::default() })
}

/// Whether an operation in the history matches the planned operation.
fn matches_planned(plan: &Plan, planned: &PlannedOperation, operation: &Operation) -> bool {
    let same = match (&planned.action, operation.f) {
        (Action::Read { .. }, Function::Read) | (Action::Delete { .. }, Function::Delete) => true,
        (Action::Write { value, .. }, Function::Write)
        | (Action::Add { value, .. } | Action::Update { value, .. }, Function::Add) => operation.value == Some(*value),
        (Action::Remove { .. }, Function::Remove | Function::Read) | (Action::Scan { .. }, Function::Scan) => true,
        _ => false,
    };
    let may_move = plan.zones.failover_ms.is_some();
    let node = may_move || operation.node.as_ref().is_none_or(|node| *node == planned.node.to_string());
    same && node && operation.key == planned.action.key() && operation.invoked / 1_000_000 >= planned.at_ms
}

/// Returns the keys whose replicas are missing or unequal in the final state.
fn differing_keys(case: &Case) -> BTreeSet<String> {
    let Some(state) = &case.final_state else { return BTreeSet::new() };
    let mut by_key: BTreeMap<&str, Vec<&FinalEntry>> = BTreeMap::new();
    for entry in &state.entries {
        by_key.entry(&entry.key).or_default().push(entry);
    }
    let differ = |entries: &Vec<&FinalEntry>| {
        entries.len() as u64 != state.replication
            || entries.iter().any(|entry| (entry.value, entry.stamp) != (entries[0].value, entries[0].stamp))
    };
    by_key.into_iter().filter(|(_, entries)| differ(entries)).map(|(key, _)| key.to_owned()).collect()
}
