//! Reads the report of a run: which episodes took place, how the system failed, and after which episode.

use std::ops::Range;
use std::path::Path;

use hearsay_analysis::shrink::{Anomaly, witness_with_records};
use hearsay_checkers::{Judgement, Verdict};
use hearsay_core::NodeId;
use hearsay_engine::Records;
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::{FaultReport, Problem, ProblemKind, RunReport};
use hearsay_engine::store::{RunDirectory, load_case};
use hearsay_faults::{Endpoint, Event};
use serde::{Deserialize, Serialize};

use super::episode::{Episode, Route};
use super::script::Script;

const NS_PER_MS: u64 = 1_000_000;
/// The words that follow the node's name in the report of an exit.
const EXITED: &str = " exited unexpectedly (";
/// The words that mark the cause of an exit in a log, most specific first.
const CAUSE_WORDS: [&str; 6] = ["panic", "fatal", "assert", "exception", "error", "fail"];
const HARMLESS_LEVELS: [&str; 3] = ["WARN", "INFO", "DEBUG"];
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
    /// Whether all of its faults took effect.
    pub(super) is_complete: bool,
}

/// Returns the episodes that a run began.
pub(super) fn played(script: &Script, report: &RunReport) -> Vec<Played> {
    let of = |index: usize| report.faults.iter().find(|fault| fault.id == script.plan.faults[index].id);
    let load = report.phases.iter().rfind(|phase| ["faults", "healed"].contains(&phase.name.as_str()));
    let mut until_ms = load.map_or(0, |phase| phase.to / NS_PER_MS);

    let mut all = Vec::new();
    for scene in script.scenes.iter().rev() {
        let (faults, main) = (scene.faults.clone().map(of), of(scene.main));
        let from_ms = faults.clone().filter_map(|fault| fault?.from).min().map(|from| from / NS_PER_MS);
        let is_unfired = main.is_some_and(FaultReport::is_unfired);
        let Some(from_ms) = from_ms.or(is_unfired.then_some(until_ms)) else { continue };

        let fault_ms = main.and_then(|main| Some(main.from? / NS_PER_MS..main.to? / NS_PER_MS));
        all.push(Played {
            episode: scene.episode.clone(),
            time_ms: from_ms..until_ms,
            has_struck: fault_ms.is_some(),
            fault_ms: fault_ms.unwrap_or(from_ms..from_ms),
            node: main.and_then(|main| main.nodes.split(" | ").find_map(node_named)),
            is_unfired,
            is_complete: faults.clone().all(|fault| fault.is_some_and(|fault| fault.bit)),
        });
        until_ms = from_ms;
    }
    all.reverse();
    all
}

fn node_named(name: &str) -> Option<NodeId> {
    if let Ok(Endpoint::Node(node)) = Endpoint::try_from(name.to_owned()) { Some(node) } else { None }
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
pub(super) fn failures(script: &Script, report: &RunReport, played: &[Played]) -> Vec<Failure> {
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
    // An exit that the machine may have caused has another kind, and the outcome `unknown`.
    let exits = report.problems.iter().filter(|it| it.kind == ProblemKind::NodeDied || it.message.contains(EXITED));
    if let Some(Problem { kind, message }) = exits.rev().max_by_key(|problem| problem.kind.outcome()) {
        let (effect, (cause, details)) = (describe_exit(report, message), cause_of_exit(message));
        all.push(failure(Symptom::Exit(cause), kind.outcome(), effect, details, &[]));
    }

    let unexpected = || report.verdicts.iter().filter(|judged| judged.outcome != Outcome::AsExpected);
    let violated = unexpected().filter(|judged| judged.verdict.judgement == Judgement::Violated);
    if let Some(judged) = violated.rev().max_by_key(|judged| judged.outcome) {
        let verdict = &judged.verdict;
        let kind = verdict.kinds.first().map_or(String::new(), |found| format!(" ({})", found.kind));
        let (effect, details) = (format!("{} is violated{kind}", verdict.checker), verdict.explanation.join("\n"));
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
    let problems = report.problems.iter().filter(|problem| problem.kind != ProblemKind::FaultDidNotBite);
    let verdicts = unexpected().map(|it| format!("{}: {}", it.verdict.checker, it.verdict.explanation.join("\n")));
    let reason = problems.map(|problem| problem.message.clone()).chain(verdicts).next();
    let (effect, times_ms) = match reason.as_deref().and_then(last_write_ms) {
        Some(time_ms) => ("writes stop succeeding".to_owned(), vec![time_ms + WRITE_INTERVAL_MS, time_ms]),
        None => ("the run has no verdict".to_owned(), Vec::new()),
    };
    Vec::from_iter(reason.map(|reason| failure(Symptom::Undecided, Outcome::Unknown, effect, reason, &times_ms)))
}

/// Returns the time of the last successful write, if the message of a problem says that writes have stopped.
fn last_write_ms(message: &str) -> Option<u64> {
    let (_, rest) = message.strip_prefix("no write ")?.split_once("succeeded after ")?;
    Some((rest.split(' ').next()?.parse::<f64>().ok()? * 1e3) as u64)
}

fn describe_exit(report: &RunReport, message: &str) -> String {
    let node = message.split_once(EXITED).and_then(|(start, _)| start.rsplit(' ').next()).unwrap_or("a node");
    let affects_node = |fault: &&FaultReport| fault.from.is_some() && fault.nodes.split(' ').any(|name| name == node);
    let restarts = |fault: &&FaultReport| !["pause", "partition"].iter().any(|name| fault.name.starts_with(name));

    let is_starting = report.faults.iter().filter(affects_node).rfind(restarts).is_some_and(|fault| !fault.healed);
    format!("{node} {}", if is_starting { "does not start" } else { "exits" })
}

/// Finds the line in the report of an exit that best explains it. Returns the constant words of that
/// line, and the report without the log lines before it.
pub(super) fn cause_of_exit(message: &str) -> (String, String) {
    let lines: Vec<&str> = message.lines().collect();
    let has = |index: usize, words: &[&str]| words.iter().any(|word| lines[index].to_lowercase().contains(word));
    let is_warning = |index: usize| HARMLESS_LEVELS.iter().any(|level| lines[index].contains(level));
    // Java prints the exception of a warning on the next line.
    let is_harmless = |index| is_warning(index) || (is_warning(index - 1) && !has(index, &["panic", "fatal", "error"]));

    let candidates = || (1..lines.len()).filter(|&index| !lines[index].starts_with([' ', '\t']) && !is_harmless(index));
    let cause = CAUSE_WORDS.iter().find_map(|word| candidates().rfind(|&index| has(index, &[word])));
    match cause.and_then(|index| Some((index, Event::Log(lines[index].to_owned()).generalized()?))) {
        Some((index, Event::Log(pattern))) => {
            (pattern.replace(".*", " "), [&lines[..1], &lines[index..]].concat().join("\n"))
        }
        _ => (String::new(), message.to_owned()),
    }
}

/// Returns the end times of the operations in a counterexample, latest first.
fn times_of_violation(script: &Script, report: &RunReport, verdict: &Verdict) -> Vec<u64> {
    let kind = verdict.kinds.first().map(|found| found.kind.clone()).unwrap_or_default();
    let anomaly = Anomaly::Violation { checker: verdict.checker.clone(), kind };
    let (case, ended) = (load_case(Path::new(&report.directory)).ok(), report.phases.last().map_or(0, |it| it.to));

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
