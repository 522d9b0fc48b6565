//! Recovers facts from sentences, for runs without `facts.json` and for the released functions that
//! receive only a report. The constants are the wording of earlier releases, and must not change.

use std::path::Path;

use hearsay_checkers::{Judgement, Verdict};
use hearsay_core::NodeId;
use hearsay_workloads::RESTARTS;

use super::JudgedVerdict;
use super::types::RunReport;
use crate::record::{Cause, CrashLog, Exit, Facts, FaultReport, Incident, NOTE_PREFIX, Problem, ProblemKind};
use crate::store::{RunDirectory, StoreError};

const EXITED: [&str; 2] = [" exited unexpectedly", " ended by itself"];
const KILLED: &str = "Hearsay cut a shutdown short";
const HARNESS_FAILED: [&str; 2] = ["the store is full", "a node could not be launched"];
const UNFIRED: &str = "untested: its trigger";

impl Facts {
    /// Returns the facts of a stored run of any release.
    ///
    /// # Errors
    /// Returns an error if the file is unreadable or damaged.
    pub fn read_or_infer(run: &RunDirectory, report: &RunReport) -> Result<Facts, StoreError> {
        Ok(Facts::recorded(run)?.unwrap_or_else(|| Facts::infer_from(report)))
    }

    /// Returns the facts of a run that has just ended, and is therefore where its report says.
    ///
    /// # Errors
    /// Returns an error if the file is unreadable or damaged.
    pub fn for_report(report: &RunReport) -> Result<Facts, StoreError> {
        match report.directory.as_str() {
            "" => Ok(Facts::infer_from(report)),
            directory => Facts::read_or_infer(&RunDirectory::open(Path::new(directory)), report),
        }
    }

    /// Recovers the facts from the sentences of a report. Prefer [`Facts::read_or_infer`].
    pub fn infer_from(report: &RunReport) -> Facts {
        let unfired = report.faults.iter().filter(|fault| fault.is_unfired()).map(|fault| fault.id.clone());
        Facts { unfired_triggers: unfired.collect(), ..Facts::from_old_results(&report.verdicts, &report.problems) }
    }

    /// Recovers the exits and incidents like [`Facts::from_old_report`].
    pub fn from_old_results(verdicts: &[JudgedVerdict], problems: &[Problem]) -> Facts {
        Facts::infer(verdicts.iter().map(|judged| &judged.verdict), problems)
    }

    pub(crate) fn infer<'a>(verdicts: impl Iterator<Item = &'a Verdict>, problems: &[Problem]) -> Facts {
        let of_kind = |kind| problems.iter().filter(move |it| it.kind == kind).map(|it| it.message.as_str());
        let restarts = verdicts.filter(|it| it.checker == RESTARTS && it.judgement == Judgement::Violated);
        let judged = restarts.flat_map(|verdict| &verdict.explanation).map(String::as_str);

        let mut exits: Vec<Exit> = of_kind(ProblemKind::NodeDied).chain(judged).map(exit).collect();
        if exits.is_empty() {
            let withheld = of_kind(ProblemKind::DidNotEnd).chain(of_kind(ProblemKind::SyncNotHonored));
            exits.extend(withheld.map(exit).filter(|exit| exit.node.is_some()));
        }

        let incident =
            |problem: &Problem| Some(Incident { cause: cause(problem)?, time: None, problem: problem.clone() });
        let mut incidents = Vec::from_iter(problems.iter().filter_map(incident));
        // The further problems of this kind are the exits that it explains.
        incidents.dedup_by(|next, first| (next.cause, first.cause) == (Cause::SyncNotHonored, Cause::SyncNotHonored));
        Facts { exits, incidents, ..Facts::default() }
    }
}

/// Parses `n1 exited unexpectedly (STATUS)` with the excerpt below it, or `n1 exited unexpectedly: PANIC`.
fn exit(message: &str) -> Exit {
    let parts = EXITED.iter().filter_map(|words| message.split_once(words)).min_by_key(|(start, _)| start.len());
    let (start, rest) = parts.unwrap_or(("", message));
    let node = start.rsplit(' ').next().and_then(|name| name.strip_prefix('n')?.parse().ok()).map(NodeId);
    let (log, message) = (rest.split_once('\n').map_or("", |(_, log)| log), message.to_owned());

    let exit = match (rest.strip_prefix(": "), rest.split_once('(')) {
        (None, Some((_, status))) => Exit::of_process(NodeId(0), status, &CrashLog::new(log), log, message),
        (panic, _) => Exit::of_panic(NodeId(0), panic.unwrap_or_default(), message),
    };
    // The excerpt may lack the frames of a signature.
    Exit { node, signature: String::new(), ..exit }
}

fn cause(problem: &Problem) -> Option<Cause> {
    let begins_with = |prefix: &str| problem.message.starts_with(prefix);
    match problem.kind {
        ProblemKind::SyncNotHonored => Some(Cause::SyncNotHonored),
        ProblemKind::DidNotEnd if begins_with(KILLED) => Some(Cause::KilledAtStop),
        ProblemKind::Harness if HARNESS_FAILED.into_iter().any(begins_with) => Some(Cause::HarnessFailed),
        _ => None,
    }
}

/// Returns whether the notes of a report say that the machine was overloaded.
pub(crate) fn mention_overload(notes: &[String]) -> bool {
    notes.iter().any(|note| note.starts_with(NOTE_PREFIX))
}

/// Returns whether a problem says that the harness may have destroyed data of a node.
pub fn reports_data_loss(problem: &Problem) -> bool {
    cause(problem).is_some_and(Cause::loses_data)
}

impl FaultReport {
    /// Returns whether the fault waited for an event that did not occur. Prefer [`Facts::unfired_triggers`].
    pub fn is_unfired(&self) -> bool {
        self.left_out && self.bit_evidence.starts_with(UNFIRED)
    }
}
