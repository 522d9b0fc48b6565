//! The rules about the final reads, which show the writes that survived.
//!
//! Some models decide from these reads whether a write was lost. Such a verdict counts only if the
//! reads succeeded and the system had until `converge_within` to apply its writes.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::gossip::ACKNOWLEDGED_WRITES;
use hearsay_checkers::{
    Case, CheckOptions, Figure, Judgement, Kind, LOSS_KINDS, Needs, Properties, Reason, Timing, Verdict,
    has_complete_final_polls, judge, lost_writes,
};
use hearsay_plan::Plan;
use hearsay_workloads::{DataType, WorkloadSpec};

use crate::judgment::Run;
use crate::judgment::models::properties;
use crate::record::final_reads_from;

/// Returns whether the final reads decide if a model lacks data.
fn is_decided_at_end(model: &str) -> bool {
    model == ACKNOWLEDGED_WRITES || matches!(properties(model).needs, Needs::FinalState | Needs::FinalSetOfEachNode)
}

/// Returns whether any of the plan's models depends on the final state.
pub fn checks_final_state(plan: &Plan) -> bool {
    models_of_final_reads(plan).next().is_some() || checks_commits(plan)
}

/// Returns the plan's models that the final reads decide. Hearsay's own nodes list their registers instead.
fn models_of_final_reads(plan: &Plan) -> impl Iterator<Item = &String> {
    let is_listed = |model: &str| model == ACKNOWLEDGED_WRITES && plan.abilities().lists_entries;
    plan.expect.keys().filter(move |model| is_decided_at_end(model) && !is_listed(model))
}

/// Returns whether the final reads must show every acknowledged change although the workload's
/// models do not require it. For example, most isolation levels allow a read of any old state.
///
/// Maelstrom has no such requirement.
pub(super) fn checks_commits(plan: &Plan) -> bool {
    let WorkloadSpec::Data(spec) = &plan.workload else { return false };
    matches!(spec.data, DataType::ListAppend | DataType::RwRegister | DataType::Bank | DataType::Log | DataType::Watch)
        && !plan.waives_read_evidence
}

/// Returns whether a kind of violation disappears if the system applies a write later.
pub(super) fn is_late_data(model: &str, kind: Kind) -> bool {
    matches!(properties(model).timing, Timing::Deadline(kinds) if kinds.contains(&kind))
}

/// Returns whether all violations of a verdict are of such kinds.
pub(super) fn only_lacks_data(plan: Option<&Plan>, verdict: &Verdict) -> bool {
    let is_lost_commit = |kind| plan.is_some_and(checks_commits) && LOSS_KINDS.contains(&kind);
    let mut kinds = verdict.kinds.iter().map(|found| found.known());
    !verdict.kinds.is_empty()
        && kinds.all(|kind| kind.is_some_and(|kind| is_late_data(&verdict.checker, kind) || is_lost_commit(kind)))
}

/// Returns whether a model finds data missing from the history so far, which later reads could
/// still return.
pub fn is_data_missing(plan: &Plan, case: &Case) -> bool {
    if checks_commits(plan) {
        return lost_writes(case).is_some();
    }

    let options = CheckOptions { data: plan.workload.data_options(), ..Default::default() };
    models_of_final_reads(plan).flat_map(|model| judge(case, &[model], &options).unwrap_or_default()).any(|verdict| {
        // `total-queue` is unknown if indeterminate dequeues may explain the elements that it lacks.
        let has_ambiguous_loss = verdict.judgement == Judgement::Unknown && verdict.figure(Figure::Lost) > Some(0.0);
        has_ambiguous_loss
            || (verdict.checker == ACKNOWLEDGED_WRITES && verdict.judgement == Judgement::Violated)
            || verdict.kinds.iter().filter_map(|found| found.known()).any(|kind| is_late_data(&verdict.checker, kind))
            || require_every_node(case, &verdict).is_some()
    })
}

/// Returns whether only the final reads show the final state of a model. A history without phases is not a run, and
/// the user's programs decide which of their reads are final.
fn rests_on_reads(run: &Run<'_>, model: &str) -> bool {
    let has_clients = run.plan.is_none() || run.plan_with_clients().is_some();
    is_decided_at_end(model) && has_clients && !run.case.phases.is_empty() && run.case.final_state.is_none()
}

pub(super) fn no_final_reads(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let lacks_data = verdict.judgement == Judgement::Violated && only_lacks_data(None, verdict);
    let reason = (lacks_data && rests_on_reads(run, &verdict.checker)).then(|| lack_of_reads(run, false))??;
    let mut withdrawn = without_reads(verdict, reason);
    let sentence = "The earlier operations show missing data, which the system might still have applied:";
    withdrawn.explanation.extend([sentence.to_owned()].into_iter().chain(verdict.explanation.iter().cloned()));
    Some(withdrawn)
}

pub(super) fn unread_key(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let Properties { needs, checks_values, .. } = properties(&verdict.checker);
    let needs_reads = |plan: &Plan| {
        plan.pass_criteria().final_reads && checks_values && (needs == Needs::FinalReads || checks_commits(plan))
    };
    let is_required = rests_on_reads(run, &verdict.checker) || run.plan_with_clients().is_some_and(needs_reads);
    (verdict.judgement == Judgement::Holds && is_required)
        .then(|| Some(without_reads(verdict, lack_of_reads(run, true)?)))?
}

pub(super) fn lagging_node(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    rests_on_reads(run, &verdict.checker).then(|| require_every_node(run.case, verdict))?
}

pub(super) fn lost_commit(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let applies = run.plan.is_some_and(checks_commits) && properties(&verdict.checker).checks_values;
    let loss = (applies && verdict.judgement != Judgement::Violated).then(|| run.loss())??;
    Some(Verdict { checker: verdict.checker.clone(), ..loss.clone() })
}

/// Makes a set model that holds a liveness violation if the last read at any node lacks an element
/// that was acknowledged before that read began.
///
/// The nodes are read concurrently, so the verdict would otherwise depend on which node responded
/// last. Repeating the reads would then hide a node that never catches up.
pub(super) fn require_every_node(case: &Case, verdict: &Verdict) -> Option<Verdict> {
    if verdict.judgement != Judgement::Holds || properties(&verdict.checker).needs != Needs::FinalSetOfEachNode {
        return None;
    }

    let operations = case.recording.as_ref()?.operations().ok()?;
    let mut adds: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let mut last_reads = BTreeMap::new();
    // A node that has left the cluster has no final reads.
    let from = final_reads_from(case);
    for operation in &operations.all {
        match (operation.f(), &operation.invocation.node) {
            ("add" | "broadcast", _) if operation.is_ok() => adds.entry(operation.key()).or_default().push(operation),
            ("read", Some(node)) if operation.invoked_at() >= from => {
                last_reads.insert((operation.key(), node.to_string()), operation);
            }
            _ => {}
        }
    }

    for ((key, node), read) in last_reads {
        let Some(elements) = read.value().items() else { continue };
        if !read.is_ok() {
            continue;
        }
        let elements: BTreeSet<_> = elements.iter().collect();
        let earlier_adds = adds.get(&key).into_iter().flatten().filter(|add| add.ended < Some(read.began));
        let missing: Vec<_> = earlier_adds.filter(|add| !elements.contains(add.argument())).collect();
        let Some(first) = missing.first() else { continue };

        let set = key.and_then(|key| key.as_name()).unwrap_or("the set");
        let count = missing.len() as u64;
        let finding =
            format!("The nodes did not converge: the final read of {set} at {node} lacks acknowledged elements.");
        let example = format!("The first missing element is {} ({count} in total).", first.argument());
        let mut lag =
            Verdict { liveness: true, violations: count, explanation: vec![finding], ..super::cleared(verdict) };
        lag.operations = vec![first.index(), read.index()];
        lag.found(Kind::Missing, count);
        return Some(lag.because(Judgement::Violated, example));
    }
    None
}

fn without_reads(verdict: &Verdict, reason: String) -> Verdict {
    super::cleared(verdict).unknown(Reason::NotObserved, format!("{reason}, so it is unknown which writes survived."))
}

/// Returns the reason why the final reads do not suffice.
fn lack_of_reads(run: &Run<'_>, needs_every_key: bool) -> Option<String> {
    let Some(from) = final_reads_from(run.case) else {
        return Some("The run ended before its final reads were complete".to_owned());
    };
    let has_read_logs = LazyCell::new(|| has_complete_final_polls(run.case));
    let mut is_read = BTreeMap::new();
    for read in run.spans().iter().filter(|read| read.time.start >= from && read.f != "assign") {
        match read.f {
            "poll" => *is_read.entry("the logs").or_default() |= *has_read_logs,
            _ => *is_read.entry(read.key.unwrap_or("the data")).or_insert(false) |= read.is_ok(),
        }
    }

    if !is_read.values().any(|is_read| *is_read) {
        return Some("No final read succeeded".to_owned());
    }
    let (key, _) = is_read.into_iter().find(|(_, is_read)| needs_every_key && !is_read)?;
    Some(format!("No final read of {key} succeeded"))
}

#[cfg(test)]
mod tests {
    use hearsay_checkers::Phase;

    use super::*;
    use crate::judgment::Request;
    use crate::schedule::final_reads::PHASE;
    use crate::store::recording_of;

    fn judge_set(case: Case) -> Verdict {
        let record = crate::record::RunRecord { case: Some(std::borrow::Cow::Owned(case)), ..Default::default() };
        let models = [("set".to_owned(), hearsay_workloads::Expectation::Holds)].into();
        let request = Request { models: Some(&models), ..Request::default() };
        crate::judgment::judge(None, record, request).verdicts.remove(0).verdict
    }

    /// An operation: its function, key, completion type and value.
    type Step = (&'static str, &'static str, &'static str, &'static str);

    /// Checks a sequential history with `set`. The final reads are the operations from `first_final` on.
    fn check(steps: &[Step], first_final: Option<u64>) -> Verdict {
        let lines = (0_u64..).zip(steps).map(|(number, (f, key, outcome, value))| {
            let line = |time, kind, value| {
                format!(
                    r#"{{"time":{time},"type":"{kind}","process":{number},"f":"{f}","key":"{key}","value":{value}}}"#
                )
            };
            let argument = if *f == "read" { "null" } else { value };
            format!("{}\n{}\n", line(10 * number, "invoke", argument), line(10 * number + 5, outcome, value))
        });
        let recording = recording_of(lines.collect::<String>().as_bytes()).unwrap();
        let phase = |name: &str, from| Phase { name: name.to_owned(), from, to: 1_000 };
        let phases = [Some(phase("warmup", 0)), first_final.map(|first| phase(PHASE, 10 * first))];
        let case =
            Case { recording: Some(recording), phases: phases.into_iter().flatten().collect(), ..Case::default() };
        judge_set(case)
    }

    #[test]
    fn a_set_holds_only_if_a_final_read_of_every_key_succeeded() {
        let load =
            [("add", "a", "ok", "1"), ("add", "b", "ok", "2"), ("read", "a", "ok", "[1]"), ("read", "b", "ok", "[2]")];
        let with = |finals: [Step; 2]| check(&[&load[..], &finals].concat(), Some(4));
        assert_eq!(with([load[2], load[3]]).judgement, Judgement::Holds);
        let unread = with([load[2], ("read", "b", "fail", "null")]);
        assert_eq!(unread.reason(), Some(Reason::NotObserved));
        assert!(unread.explanation[0].starts_with("No final read of b succeeded"), "{unread:?}");
        assert_eq!(check(&load, None).judgement, Judgement::Unknown);
    }

    #[test]
    fn a_set_must_be_complete_at_every_node_whichever_responds_last() {
        let check_nodes = |reads: &[(&str, &str)]| {
            let event = |time: u64, kind: &str, f: &str, node: &str, value: &str| {
                let fields = format!(r#""type":"{kind}","f":"{f}","node":"{node}","value":{value}"#);
                format!(r#"{{"time":{time},"process":0,"key":"a",{fields}}}"#)
            };
            let mut lines = vec![event(0, "invoke", "add", "n1", "1"), event(5, "ok", "add", "n1", "1")];
            for (number, &(node, value)) in (1_u64..).zip(reads) {
                lines.push(event(10 * number, "invoke", "read", node, "null"));
                lines.push(event(10 * number + 5, "ok", "read", node, value));
            }
            let recording = recording_of((lines.join("\n") + "\n").as_bytes()).unwrap();
            let phases = vec![Phase { name: PHASE.to_owned(), from: 10, to: 1_000 }];
            let case = Case { recording: Some(recording), phases, ..Case::default() };
            judge_set(case)
        };
        let lagging = check_nodes(&[("n2", "[]"), ("n1", "[1]")]);
        assert_eq!((lagging.judgement, lagging.liveness), (Judgement::Violated, true));
        assert!(lagging.explanation[0].contains("of a at n2"), "{lagging:?}");
        assert_eq!(check_nodes(&[("n2", "[]"), ("n1", "[1]"), ("n2", "[1]")]).judgement, Judgement::Holds);
    }

    #[test]
    fn missing_data_is_a_violation_only_after_the_final_reads() {
        let missing = [("add", "a", "ok", "1"), ("read", "a", "ok", "[]")];
        assert_eq!(check(&missing, Some(1)).judgement, Judgement::Violated);
        assert_eq!(check(&missing, None).judgement, Judgement::Unknown);
        let invented = [("add", "a", "ok", "1"), ("read", "a", "ok", "[1,7]")];
        assert_eq!(check(&invented, None).judgement, Judgement::Violated);
    }
}
