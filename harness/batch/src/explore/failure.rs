//! Reads the report of a run: which episodes took place, how the system failed, and after which episode.

use std::ops::Range;
use std::path::Path;

use hearsay_analysis::shrink::{Anomaly, witness_with_records};
use hearsay_checkers::{Judgement, Reason, Verdict};
use hearsay_core::NodeId;
use hearsay_engine::exit::Outcome;
use hearsay_engine::facts::{Exit, Facts};
use hearsay_engine::report::{FaultReport, ProblemKind};
use hearsay_engine::store::{RunDirectory, load_case};
use hearsay_engine::{LastingOutage, Records, RunRecord, RunReport, first_match_time};
use hearsay_faults::Fault;
use hearsay_support::NS_PER_MS;
use hearsay_workloads::RESTARTS;
use serde::{Deserialize, Serialize};

use super::episode::{Episode, Route};
use super::script::Script;

/// The number of episodes that are tried alone as the cause of a failure.
const SUSPECTS_MAX: usize = 3;
/// The last successful write can precede the fault that stopped the writes by about this time.
const WRITE_INTERVAL_MS: u64 = 300;

/// An episode that a run began.
#[derive(Clone, Debug)]
pub(super) struct Played {
    pub(super) episode: Episode,
    /// The time from its first fault to the next episode.
    pub(super) time_ms: Range<u64>,
    /// The time during which its own fault was active.
    pub(super) fault_ms: Range<u64>,
    /// The node of that fault, unless it had several.
    pub(super) node: Option<NodeId>,
    pub(super) has_struck: bool,
    pub(super) is_unfired: bool,
    /// Whether all of its faults took effect. A command that it interrupts may fail.
    pub(super) is_complete: bool,
}

/// Returns the episodes that a run began.
pub(super) fn played(script: &Script, report: &RunReport, facts: &Facts) -> Vec<Played> {
    let of = |index: usize| report.faults.iter().find(|fault| fault.id == script.plan.faults[index].id);
    let is_interrupted = |fault: &FaultReport| script.plan.interruptions.values().any(|it| it.of == fault.id);
    let load = report.phases.iter().rfind(|phase| ["faults", "healed"].contains(&phase.name.as_str()));
    let mut until_ms = load.map_or(0, |phase| phase.to / NS_PER_MS);

    let mut all = Vec::new();
    for scene in script.scenes.iter().rev() {
        let faults = scene.faults.clone().map(of);
        let main = of(scene.main);
        let from_ms = faults.clone().filter_map(|fault| fault?.from).min().map(|from| from / NS_PER_MS);
        let is_unfired = main.is_some_and(|main| facts.unfired_triggers.contains(&main.id));
        let Some(from_ms) = from_ms.or(is_unfired.then_some(until_ms)) else { continue };

        let fault_ms = main.and_then(|main| Some(main.from? / NS_PER_MS..main.to? / NS_PER_MS));
        let change = script.plan.faults[scene.main].fault.ring_change();
        let changed = change.and_then(|change| change.joining_node().or(change.leaving_node()));
        all.push(Played {
            episode: scene.episode.clone(),
            time_ms: from_ms..until_ms,
            has_struck: fault_ms.is_some(),
            fault_ms: fault_ms.unwrap_or(from_ms..from_ms),
            node: main
                .and_then(|main| facts.targets.get(&main.id))
                .filter(|nodes| nodes.len() == 1)
                .map(|nodes| nodes[0])
                .or(changed),
            is_unfired,
            is_complete: faults.clone().all(|fault| fault.is_some_and(|fault| fault.bit || is_interrupted(fault))),
        });
        until_ms = from_ms;
    }
    all.reverse();
    all
}

/// The part of a failure that is the same in each run with its cause.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Symptom {
    /// A node exited. The field has the constant words of its fatal log message, and can be empty.
    Exit(String),
    /// This model was violated.
    Violation(String),
    NoRecovery,
    /// The run has no verdict for another reason.
    Undecided,
}

impl Symptom {
    /// Returns whether two failures after the same fault are the same. Timing can change the last log
    /// messages of a node.
    pub(super) fn resembles(&self, other: &Symptom) -> bool {
        self == other || matches!((self, other), (Symptom::Exit(_), Symptom::Exit(_)))
    }
}

/// One symptom in one run.
#[derive(Clone, Debug)]
pub(super) struct Failure {
    pub(super) symptom: Symptom,
    pub(super) outcome: Outcome,
    /// The beginning of a sentence, such as `n2 does not start`.
    pub(super) effect: String,
    pub(super) details: String,
    /// The episodes that the run began.
    pub(super) episodes: Vec<Episode>,
    /// The episodes that most likely caused the failure, in that order.
    pub(super) suspects: Vec<Episode>,
    pub(super) run: StoredRun,
}

/// The location of a run, and the inputs of its plan other than the episodes.
#[derive(Clone, Debug, Default)]
pub(super) struct StoredRun {
    pub(super) seed: u64,
    pub(super) warmup_ms: u64,
    pub(super) faults: usize,
    pub(super) directory: String,
    pub(super) replay: String,
}

/// Returns the failures of a run, except those that are only consequences of another.
pub(super) fn failures(script: &Script, report: &RunReport, facts: &Facts, played: &[Played]) -> Vec<Failure> {
    let failure = |symptom, outcome, effect: String, details: String, times_ms: &[u64]| Failure {
        symptom,
        outcome,
        effect,
        details,
        episodes: played.iter().map(|played| played.episode.clone()).collect(),
        suspects: suspects(played, times_ms),
        run: StoredRun {
            seed: report.seed,
            warmup_ms: script.plan.phases.warmup_ms,
            faults: script.plan.faults.len(),
            directory: report.directory.clone(),
            replay: report.replay.clone(),
        },
    };

    let mut all = Vec::new();
    // The verdict on restarts replaces the problems of the exits.
    let is_judged = report.verdicts.iter().any(|judged| judged.verdict.checker == RESTARTS);
    if let Some(exit) = facts.main_exit()
        && !is_judged
    {
        let is_blamed = report.problems.iter().any(|problem| problem.kind == ProblemKind::NodeDied);
        let outcome = if is_blamed { Outcome::Violation } else { Outcome::Unknown };
        let effect = describe_exit(script, report, facts, exit);
        let details = details_of_exit(report, exit);
        all.push(failure(Symptom::Exit(exit.cause_words()), outcome, effect, details, &[]));
    }

    let unexpected = || report.verdicts.iter().filter(|judged| judged.outcome != Outcome::AsExpected);
    let violated = unexpected().filter(|judged| judged.verdict.judgement == Judgement::Violated);
    if let Some(judged) = violated.rev().max_by_key(|judged| judged.outcome) {
        let verdict = &judged.verdict;
        let kind = verdict.kinds.first().map_or(String::new(), |found| format!(" ({})", found.kind));
        let effect = format!("{} is violated{kind}", verdict.checker);
        let details = verdict.explanation.join("\n");
        let times_ms = times_of_violation(script, report, verdict);
        all.push(failure(Symptom::Violation(verdict.checker.clone()), judged.outcome, effect, details, &times_ms));
    }
    if !all.is_empty() || report.interrupted || report.outcome != Outcome::Unknown {
        return all;
    }

    if let Some(problem) = report.problems.iter().find(|problem| problem.kind == ProblemKind::HealNotProven) {
        let effect = "the cluster does not recover".to_owned();
        return vec![failure(Symptom::NoRecovery, Outcome::Unknown, effect, problem.message.clone(), &[])];
    }

    // A fault that did not take effect only leaves its site untried.
    let problem = report.problems.iter().find(|problem| problem.kind != ProblemKind::FaultDidNotBite);
    if problem.is_some_and(|problem| problem.kind == ProblemKind::OperationNeverSucceeded)
        && let directory = RunDirectory::open(Path::new(&report.directory))
        && let record = RunRecord::load(&script.plan, &directory, "", Default::default())
        && let Some(outage) = LastingOutage::find(&script.plan, &record)
    {
        let last_ms = outage.last_success.map(|time| time / NS_PER_MS);
        let times_ms = Vec::from_iter(last_ms.into_iter().flat_map(|time_ms| [time_ms + WRITE_INTERVAL_MS, time_ms]));
        let effect = "operations stop succeeding".to_owned();
        return vec![failure(Symptom::Undecided, Outcome::Unknown, effect, outage.description, &times_ms)];
    }

    let undecided = unexpected().filter(|judged| !lacks_opportunity(&judged.verdict));
    let mut verdicts = undecided.map(|it| format!("{}: {}", it.verdict.checker, it.verdict.explanation.join("\n")));
    let reason = problem.map(|problem| problem.message.clone()).or_else(|| verdicts.next());
    let reason = reason.or_else(|| report.unavailable.failure());
    let effect = "the run has no verdict".to_owned();
    Vec::from_iter(reason.map(|reason| failure(Symptom::Undecided, Outcome::Unknown, effect, reason, &[])))
}

/// Returns whether a run gave a model no opportunity to fail. A few episodes often do not, so only the entire search must.
pub(super) fn lacks_opportunity(verdict: &Verdict) -> bool {
    matches!(verdict.reason(), Some(Reason::NothingToJudge | Reason::TooLittle))
}

fn describe_exit(script: &Script, report: &RunReport, facts: &Facts, exit: &Exit) -> String {
    let node = exit.node.map_or("a node".to_owned(), |node| node.to_string());
    let affects_node =
        |fault: &&FaultReport| facts.targets.get(&fault.id).into_iter().flatten().any(|it| Some(*it) == exit.node);
    let restarts = |fault: &&FaultReport| {
        let planned = script.plan.faults.iter().find(|planned| planned.id == fault.id);
        planned.is_some_and(|planned| !matches!(planned.fault, Fault::Pause { .. }) && planned.fault.pairs().is_none())
    };

    let is_starting = report.faults.iter().filter(affects_node).rfind(restarts).is_some_and(|fault| !fault.healed);
    format!("{node} {}", if is_starting { "does not start" } else { "exits" })
}

/// Returns the description of an exit without the log lines before its cause.
fn details_of_exit(report: &RunReport, exit: &Exit) -> String {
    // The problem also says why the system may not be to blame.
    let problem = report.problems.iter().find(|problem| problem.message.ends_with(&exit.message));
    let mut lines: Vec<&str> = problem.map_or(&exit.message, |problem| &problem.message).lines().collect();
    if let Some(cause @ 1..) = lines.iter().rposition(|line| Some(*line) == exit.cause.as_deref()) {
        lines.drain(1..cause);
    }
    lines.join("\n")
}

/// Returns the end times of the operations in a counterexample, latest first.
fn times_of_violation(script: &Script, report: &RunReport, verdict: &Verdict) -> Vec<u64> {
    if let Some(time) = first_match_time(verdict) {
        return vec![time / NS_PER_MS];
    }
    let kind = verdict.kinds.first().map(|found| found.kind.clone()).unwrap_or_default();
    let anomaly = Anomaly::Violation { checker: verdict.checker.clone(), kind };
    let case = load_case(Path::new(&report.directory)).ok();
    let ended = report.phases.last().map_or(0, |it| it.to);

    let records = Records::load(&RunDirectory::open(Path::new(&report.directory))).unwrap_or_default();
    let witness = witness_with_records(&script.plan, case.as_ref(), &records, ended, &[], &anomaly).unwrap_or_default();
    witness.focuses.first().map_or(Vec::new(), |focus| vec![focus.until_ms, focus.from_ms])
}

/// Returns the episodes around the given times, or else the last episodes.
pub(super) fn suspects(played: &[Played], times_ms: &[u64]) -> Vec<Episode> {
    let end_ms = played.last().map_or(0, |last| last.time_ms.end);
    let at = |time_ms: u64| played.iter().rposition(|played| played.time_ms.start <= time_ms).unwrap_or(0);
    // The time of a final read says nothing about the cause.
    let mut indices: Vec<usize> = times_ms.iter().copied().filter(|time_ms| *time_ms < end_ms).map(at).collect();
    indices.extend((0..=indices.first().copied().unwrap_or(played.len())).rev());

    let mut suspects = Vec::new();
    for played in indices.into_iter().filter_map(|index| played.get(index)) {
        let Episode { route, seed, .. } = &played.episode;
        let suspect = match played.has_struck {
            true => played.episode.clone(),
            false if *route == Route::Steady => continue,
            // Only the faults of the route took place.
            false => Episode::survey(route.clone(), *seed),
        };

        if suspects.len() < SUSPECTS_MAX && !suspects.contains(&suspect) {
            suspects.push(suspect);
        }
    }
    suspects
}
