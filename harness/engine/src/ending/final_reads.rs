//! The final reads: after the workload, the keys are read again, so that the history
//! shows which writes survived.
//!
//! Some models decide from these reads whether a write was lost. Such a verdict counts only if the
//! reads succeeded and the system had until `converge_within` to apply its writes.

use std::cell::LazyCell;
use std::collections::{BTreeSet, VecDeque};

use hearsay_checkers::{Case, Judgement, KindCount, Reason, Verdict, has_complete_final_polls, judge, lost_writes};
use hearsay_core::NodeId;
use hearsay_plan::PlannedOperation;
use hearsay_plan::internal::Plan;
use hearsay_support::internal::{SortedMap, SortedSet};
use hearsay_workloads::internal::WorkloadSpec;
use hearsay_workloads::{Action, DataType};

pub use super::final_readers::{FinalReader, final_readers, needs_final_read};
use crate::client::ClientSettings;

/// The name of the phase. A run has this phase only if its final reads ran to completion.
pub const PHASE: &str = "final-reads";

/// The maximum number of attempts per key. Each attempt is a separate operation in the history.
#[doc(hidden)]
pub const ATTEMPTS_MAX: usize = 3;

/// The models whose verdict depends on the state of the system at the end of the run.
const FINAL_STATE_MODELS: [&str; 6] = ["set", "set-full", "counter", "eventual", "total-queue", "log"];

/// The models that consider only the last read of a set, whichever node served it.
const LAST_READ_MODELS: [&str; 2] = ["set", "set-full"];

/// The kinds of violation that disappear if the system applies a write later.
const MISSING_DATA: [&str; 5] = ["lost", "resurrected", "missing", "wrong-sum", "unseen"];

/// Returns the settings and the planned reads of the client in `slot`.
///
/// The caller skips the remaining attempts for a key once one has succeeded.
pub fn reads(
    slot: u64,
    settings: ClientSettings,
    node: NodeId,
    keys: &BTreeSet<String>,
) -> (ClientSettings, VecDeque<PlannedOperation>) {
    reads_in_order(slot, settings, node, keys.iter())
}

/// Works like [`reads`], and keeps the order of the keys.
#[doc(hidden)]
pub fn reads_in_order<'a>(
    slot: u64,
    settings: ClientSettings,
    node: NodeId,
    keys: impl Iterator<Item = &'a String>,
) -> (ClientSettings, VecDeque<PlannedOperation>) {
    let client = u32::try_from(slot).expect("the client slot fits in a u32");
    let read = |key: &String| PlannedOperation { at_ms: 0, client, node, action: Action::Read { key: key.clone() } };
    let attempts = |key: &String| std::iter::repeat_n(read(key), ATTEMPTS_MAX);
    // Every read is due at time 0, so none may be skipped as overdue.
    (ClientSettings { overdue_skip_ms: u64::MAX, ..settings }, keys.flat_map(attempts).collect())
}

/// Returns the plan's models that depend on the final state.
fn final_state_models(plan: &Plan) -> impl Iterator<Item = &str> {
    plan.expect.keys().map(String::as_str).filter(|model| FINAL_STATE_MODELS.contains(model))
}

/// Returns whether any of the plan's models depends on the final state.
pub fn checks_final_state(plan: &Plan) -> bool {
    final_state_models(plan).next().is_some() || checks_commits(plan)
}

/// Returns whether the final reads must show every acknowledged change although the workload's
/// models do not require it. For example, most isolation levels allow a read of any old state.
///
/// Maelstrom has no such requirement. A plan without settings comes from a release that did not wait
/// for late commits, so its stored history cannot show that a commit is lost.
pub(crate) fn checks_commits(plan: &Plan) -> bool {
    let WorkloadSpec::Data(spec) = &plan.workload else { return false };
    matches!(spec.data, DataType::ListAppend | DataType::RwRegister | DataType::Bank | DataType::Log | DataType::Watch)
        && !spec.load.settings.is_empty()
}

/// Returns whether a model finds data missing from the history so far, which later reads could
/// still return.
pub fn is_data_missing(plan: &Plan, case: &Case) -> bool {
    if checks_commits(plan) {
        return lost_writes(case).is_some();
    }
    let options = hearsay_checkers::CheckOptions { data: plan.workload.data_options(), ..Default::default() };
    let mut verdicts = final_state_models(plan).flat_map(|model| judge(case, &[model], &options).unwrap_or_default());
    verdicts.any(|verdict| {
        // `total-queue` is unknown if indeterminate dequeues may explain the elements that it lacks.
        let has_ambiguous_loss =
            verdict.judgement == Judgement::Unknown && verdict.evidence.get("lost").is_some_and(|lost| *lost > 0.0);
        let verdict = require_every_node(case, verdict);
        has_ambiguous_loss || verdict.kinds.iter().any(|found| MISSING_DATA.contains(&found.kind.as_str()))
    })
}

/// Makes a set model that holds a liveness violation if the last read at any node lacks an element
/// that was acknowledged before that read began.
///
/// The nodes are read concurrently, so the verdict would otherwise depend on which node responded
/// last. Repeating the reads would then hide a node that never catches up.
fn require_every_node(case: &Case, mut verdict: Verdict) -> Verdict {
    if verdict.judgement != Judgement::Holds || !LAST_READ_MODELS.contains(&verdict.checker.as_str()) {
        return verdict;
    }
    let Some(operations) = case.recording.as_ref().and_then(|recording| recording.operations().ok()) else {
        return verdict;
    };

    let mut adds: SortedMap<_, Vec<_>> = SortedMap::new();
    let mut last_reads = SortedMap::new();
    // A node that has left the cluster has no final reads.
    let from = case.phases.iter().find(|phase| phase.name == PHASE).map(|phase| phase.from);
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
        let Some(elements) = read.value().items().filter(|_| read.is_ok()) else { continue };
        let elements: SortedSet<_> = elements.iter().collect();
        let earlier_adds = adds.get(&key).into_iter().flatten().filter(|add| add.ended < Some(read.began));
        let missing: Vec<_> = earlier_adds.filter(|add| !elements.contains(add.argument())).collect();
        let Some(first) = missing.first() else { continue };

        let (set, count) = (key.and_then(|key| key.as_name()).unwrap_or("the set"), missing.len() as u64);
        verdict.explanation = vec![
            format!("The nodes did not converge: the final read of {set} at {node} lacks acknowledged elements."),
            format!("The first missing element is {} ({count} in total).", first.argument()),
        ];
        verdict.operations = vec![first.index(), read.index()];
        verdict.kinds = vec![KindCount { kind: "missing".to_owned(), count }];
        return Verdict { judgement: Judgement::Violated, liveness: true, violations: count, ..verdict };
    }

    verdict
}

/// Makes a verdict `unknown` if it rests on final reads that the run does not have. A set model must
/// also hold at every node.
pub(crate) fn require_final_reads(case: &Case, verdict: Verdict) -> Verdict {
    // A history without phases is not a run, and Hearsay's own nodes report their final state.
    if !FINAL_STATE_MODELS.contains(&verdict.checker.as_str()) || case.phases.is_empty() || case.final_state.is_some() {
        return verdict;
    }
    require_every_key(case, verdict)
}

/// Makes a verdict that depends on the final reads `unknown` if they did not cover every key.
pub(crate) fn require_every_key(case: &Case, mut verdict: Verdict) -> Verdict {
    let only_missing_data = verdict.kinds.iter().all(|found| MISSING_DATA.contains(&found.kind.as_str()));
    let reason = match (verdict.judgement, successes_by_key(case)) {
        (Judgement::Unknown, _) => return verdict,
        (Judgement::Violated, _) if !only_missing_data => return verdict,
        (_, None) => "The run ended before its final reads were complete".to_owned(),
        (_, Some(keys)) if !keys.values().any(|succeeded| *succeeded) => "No final read succeeded".to_owned(),
        (Judgement::Violated, Some(_)) => return verdict,
        (Judgement::Holds, Some(keys)) => match keys.iter().find(|(_, succeeded)| !**succeeded) {
            Some((key, _)) => format!("No final read of {key} succeeded"),
            None => return require_every_node(case, verdict),
        },
    };
    let mut explanation = vec![format!("{reason}, so it is unknown which writes survived.")];
    if verdict.judgement == Judgement::Violated {
        explanation.push("The earlier operations show missing data, which the system might still have applied:".into());
        explanation.append(&mut verdict.explanation);
    }
    verdict.evidence.insert(Reason::NotObserved.name().to_owned(), 1.0);
    Verdict { judgement: Judgement::Unknown, liveness: false, explanation, violations: 0, kinds: Vec::new(), ..verdict }
}

/// Returns, for each key, whether a final read of it succeeded. Returns `None` if the final reads
/// did not run to completion.
fn successes_by_key(case: &Case) -> Option<SortedMap<String, bool>> {
    let from = case.phases.iter().find(|phase| phase.name == PHASE)?.from;
    let mut keys = SortedMap::new();
    let mut note = |key: &str, succeeded| *keys.entry(key.to_owned()).or_default() |= succeeded;
    match case.recording.as_ref().and_then(|recording| recording.operations().ok()) {
        Some(operations) => {
            let has_read_logs = LazyCell::new(|| has_complete_final_polls(case));
            for read in operations.all.iter().filter(|operation| operation.invoked_at() >= Some(from)) {
                let first_step_key = || read.argument().items()?.first()?.items()?.get(1);
                let key = read.key().or_else(first_step_key).and_then(|key| key.as_name());
                match read.f() {
                    "assign" => {}
                    "poll" => note("the logs", *has_read_logs),
                    _ => note(key.unwrap_or("the data"), read.is_ok()),
                }
            }
        }
        None => {
            for read in case.history.operations.iter().filter(|operation| operation.invoked >= from) {
                note(&read.key, read.acknowledged().is_some());
            }
        }
    }
    Some(keys)
}

#[cfg(test)]
mod tests {
    use hearsay_checkers::Phase;

    use crate::ending::final_reads::*;
    use crate::store::recording_of;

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
        require_final_reads(&case, judge(&case, &["set"], &Default::default()).unwrap().remove(0))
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
            require_final_reads(&case, judge(&case, &["set"], &Default::default()).unwrap().remove(0))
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
