//! The final reads: after the workload, every key is read through every node, so that the history
//! shows which writes survived.
//!
//! Some models decide from these reads whether a write was lost. Such a verdict counts only if the
//! reads succeeded and the system had until `converge_within` to apply its writes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hearsay_checkers::{Case, Judgement, Reason, Verdict, judge};
use hearsay_core::NodeId;
use hearsay_plan::{Plan, PlannedOperation};
use hearsay_workloads::Action;

use super::client::ClientSettings;

/// The name of the phase. A run has this phase only if its final reads ran to completion.
pub(crate) const PHASE: &str = "final-reads";

/// The maximum number of attempts per key. Each attempt is a separate operation in the history.
const ATTEMPTS_MAX: usize = 3;

/// The models whose verdict depends on the state of the system at the end of the run.
const FINAL_STATE_MODELS: [&str; 5] = ["set", "set-full", "eventual", "total-queue", "log"];

/// The kinds of violation that disappear if the system applies a write later.
const MISSING_DATA: [&str; 4] = ["lost", "missing", "wrong-sum", "unseen"];

/// Returns the settings and the planned reads of the client in `slot`.
///
/// The caller skips the remaining attempts for a key once one has succeeded.
pub fn reads(
    slot: u64,
    settings: ClientSettings,
    node: NodeId,
    keys: &BTreeSet<String>,
) -> (ClientSettings, VecDeque<PlannedOperation>) {
    let client = u32::try_from(slot).expect("few clients");
    let read = |key: &String| PlannedOperation { at_ms: 0, client, node, action: Action::Read { key: key.clone() } };
    let attempts = |key: &String| std::iter::repeat_n(read(key), ATTEMPTS_MAX);
    // Every read is due at time 0, so none may be skipped as overdue.
    (ClientSettings { overdue_skip_ms: u64::MAX, ..settings }, keys.iter().flat_map(attempts).collect())
}

/// Returns the plan's models that depend on the final state.
fn final_state_models(plan: &Plan) -> impl Iterator<Item = &str> {
    plan.expect.keys().map(String::as_str).filter(|model| FINAL_STATE_MODELS.contains(model))
}

/// Returns whether any of the plan's models depends on the final state.
pub fn checks_final_state(plan: &Plan) -> bool {
    final_state_models(plan).next().is_some()
}

/// Returns whether a model finds data missing from the history so far, which later reads could
/// still return.
pub fn is_data_missing(plan: &Plan, case: &Case) -> bool {
    let options = hearsay_checkers::CheckOptions { data: plan.workload.data_options(), ..Default::default() };
    let mut verdicts = final_state_models(plan).flat_map(|model| judge(case, &[model], &options).unwrap_or_default());
    verdicts.any(|verdict| verdict.kinds.iter().any(|found| MISSING_DATA.contains(&found.kind.as_str())))
}

/// Makes a verdict `unknown` if it rests on final reads that the run does not have.
pub(crate) fn require_final_reads(case: &Case, mut verdict: Verdict) -> Verdict {
    // A history without phases is not a run, and Hearsay's own nodes report their final state.
    if !FINAL_STATE_MODELS.contains(&verdict.checker.as_str()) || case.phases.is_empty() || case.final_state.is_some() {
        return verdict;
    }
    let only_missing_data = verdict.kinds.iter().all(|found| MISSING_DATA.contains(&found.kind.as_str()));
    let reason = match (verdict.judgement, successes_by_key(case)) {
        (Judgement::Unknown, _) => return verdict,
        (Judgement::Violated, _) if !only_missing_data => return verdict,
        (_, None) => "The run ended before its final reads were complete".to_owned(),
        (_, Some(keys)) if !keys.values().any(|succeeded| *succeeded) => "No final read succeeded".to_owned(),
        (Judgement::Violated, Some(_)) => return verdict,
        (Judgement::Holds, Some(keys)) => match keys.iter().find(|(_, succeeded)| !**succeeded) {
            Some((key, _)) => format!("No final read of {key} succeeded"),
            None => return verdict,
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
fn successes_by_key(case: &Case) -> Option<BTreeMap<String, bool>> {
    let from = case.phases.iter().find(|phase| phase.name == PHASE)?.from;
    let mut keys = BTreeMap::new();
    let mut note = |key: &str, succeeded| *keys.entry(key.to_owned()).or_default() |= succeeded;
    match case.recording.as_ref().and_then(|recording| recording.operations().ok()) {
        Some(operations) => {
            for read in operations.all.iter().filter(|operation| operation.invoked_at() >= Some(from)) {
                note(read.key().and_then(|key| key.as_name()).unwrap_or("the data"), read.is_ok());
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

    use super::*;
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
    fn missing_data_is_a_violation_only_after_the_final_reads() {
        let missing = [("add", "a", "ok", "1"), ("read", "a", "ok", "[]")];
        assert_eq!(check(&missing, Some(1)).judgement, Judgement::Violated);
        assert_eq!(check(&missing, None).judgement, Judgement::Unknown);
        let invented = [("add", "a", "ok", "1"), ("read", "a", "ok", "[1,7]")];
        assert_eq!(check(&invented, None).judgement, Judgement::Violated);
    }
}
