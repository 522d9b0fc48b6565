//! Finds the times and the entries that make up a violation.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use hearsay_checkers::Verdict;
use hearsay_engine::facts::Facts;
use hearsay_engine::report::{Problem, ProblemKind};
use hearsay_engine::store::log_times::{OMISSION_NOTICE, ProcessEvent};
use hearsay_engine::store::{RunDirectory, StoreError};
use hearsay_engine::{Onset, RunReport, damaged_at, first_match_line, first_match_time, older_difference};
use hearsay_plan::FORBIDDEN_LOGS;
use hearsay_report::logs::{EntryKind, LogEntry};
use hearsay_report::page::violations;
use hearsay_workloads::RESTARTS;

use super::events::OperationEvent;
use super::log_file::LogFile;
use crate::RunsError;

/// The part of a report that states a violation.
#[derive(Clone, Copy)]
pub(super) enum Finding<'a> {
    Exit,
    Model(&'a Verdict),
}

impl<'a> Finding<'a> {
    /// Lists the findings of a report, with the unexpected ones first.
    pub(super) fn all(run: &RunDirectory, report: &'a RunReport) -> impl Iterator<Item = Finding<'a>> {
        let has = |kind| report.problems.iter().any(|problem| problem.kind == kind);
        let is_judged = violations(&report.verdicts).any(|verdict| verdict.checker == RESTARTS);
        let has_exit = has(ProblemKind::NodeDied)
            || (has(ProblemKind::DidNotEnd) && !is_judged && exited_node(run, report).is_some());
        has_exit.then_some(Finding::Exit).into_iter().chain(violations(&report.verdicts).map(Finding::Model))
    }

    pub(super) fn model(self) -> &'a str {
        match self {
            Finding::Exit => RESTARTS,
            Finding::Model(verdict) => &verdict.checker,
        }
    }
}

/// A violation on the run's clock.
#[derive(Debug)]
pub struct Violation {
    /// The indexes of the operations in the counterexample.
    pub(super) indexes: BTreeSet<u64>,
    /// The invocations and completions of those operations, or the failure that a program reported.
    pub(super) operations: Vec<LogEntry>,
    /// The forbidden line or the exit.
    pub(super) log_entry: Option<LogEntry>,
    /// The explanation if the violation has no time of its own.
    pub(super) note: Option<String>,
    /// The times around which the logs are shown, in ascending order.
    times: Vec<i64>,
}

impl Violation {
    /// Locates the violation of a model, or by default the most important violation of the run.
    ///
    /// # Errors
    /// Returns an error if the run has no such violation, or if its files are damaged.
    pub fn select(run: &RunDirectory, report: &RunReport, model: Option<&str>) -> Result<Violation, RunsError> {
        let Some(finding) = Finding::all(run, report).find(|it| model.is_none_or(|model| model == it.model())) else {
            let violated: Vec<&str> = Finding::all(run, report).map(Finding::model).collect();
            return Err(match model {
                Some(model) if !violated.is_empty() => RunsError::NotViolated(model.to_owned(), violated.join(", ")),
                _ => RunsError::NoViolation,
            });
        };
        Ok(Violation::locate(run, report, finding)?)
    }

    pub(super) fn locate(
        run: &RunDirectory,
        report: &RunReport,
        finding: Finding<'_>,
    ) -> Result<Violation, StoreError> {
        let logs = LogFile::all(run, report.simulation.is_some())?;
        let mut indexes = BTreeSet::new();
        let mut log_entry = None;
        let mut reported_time = None;
        let mut operations = Vec::new();
        match finding {
            Finding::Exit => log_entry = find_exit(&logs, exited_node(run, report))?,
            Finding::Model(verdict) if verdict.checker == RESTARTS => {
                log_entry = find_exit(&logs, exited_node(run, report))?;
            }
            Finding::Model(verdict) if verdict.checker == FORBIDDEN_LOGS => {
                log_entry = find_forbidden_line(&logs, verdict)?;
                reported_time = first_match_time(verdict);
            }
            Finding::Model(verdict)
                if let Some(time) = first_match_time(verdict).or(older_difference(verdict)).or(damaged_at(verdict)) =>
            {
                let text = verdict.explanation.first().and_then(|text| text.lines().next()).unwrap_or_default();
                let mut entry = LogEntry::new(Some(time as i64), EntryKind::Operation, String::new(), text.to_owned());
                entry.violation = true;
                operations.push(entry);
            }
            Finding::Model(verdict) => indexes.extend(verdict.operations.iter().map(|index| index.0)),
        }

        operations.extend(find_operations(run, &indexes)?);
        let log_time = log_entry.as_ref().and_then(|entry| entry.time).or(reported_time.map(|time| time as i64));
        let mut times: Vec<i64> = operations.iter().filter_map(|entry| entry.time).chain(log_time).collect();
        if let Some(onset) = report.onset_of(finding.model()).filter(|onset| onset.node.is_some()) {
            let markers = onset_entries(onset);
            let faults =
                report.faults_of(onset).flat_map(|fault| [fault.from, fault.to]).flatten().map(|time| time as i64);
            times = markers.iter().filter_map(|entry| entry.time).chain(faults).collect();
            operations.extend(markers);
            operations.sort_by_key(|entry| entry.time);
        } else if times.is_empty()
            && let Some(onset) = report.onset_of(finding.model())
        {
            times.extend(
                report.faults_of(onset).flat_map(|fault| [fault.from, fault.to]).flatten().map(|time| time as i64),
            );
        }
        times.sort_unstable();

        let mut note = None;
        if times.is_empty() {
            times.push(report.phases.last().map_or(0, |phase| phase.to as i64));
            note = Some(format!("the violation of {} has no time, so the end of the run is shown", finding.model()));
        }
        Ok(Violation { indexes, operations, log_entry, note, times })
    }

    /// Returns the nanoseconds between a period and the nearest entry of the violation.
    pub(super) fn distance(&self, period: RangeInclusive<i64>) -> u64 {
        let (before, after) = self.times.split_at(self.times.partition_point(|time| time < period.start()));
        let to_previous = before.last().map_or(u64::MAX, |time| time.abs_diff(*period.start()));
        let to_next = after.first().map_or(u64::MAX, |time| time.max(period.end()).abs_diff(*period.end()));
        to_previous.min(to_next)
    }
}

/// Returns the entries for the moments at which the state was last right and first wrong.
fn onset_entries(onset: &Onset) -> [LogEntry; 2] {
    let state = onset.key.as_deref().unwrap_or("the view");
    let wrong_node = onset.node.clone().unwrap_or_default();
    [(onset.from, String::new(), "last right"), (onset.to, wrong_node, "first wrong")].map(
        |(time, source, judgment)| {
            let mut entry =
                LogEntry::new(Some(time as i64), EntryKind::Operation, source, format!("{state} was {judgment}"));
            entry.violation = true;
            entry
        },
    )
}

/// Returns the first unexpected exit of each node of an unfinished run. They do not count as violations,
/// because the event that ended the run may have caused them.
pub(crate) fn unjudged_exits(run: &RunDirectory) -> Vec<Problem> {
    let exit_in = |log: &LogFile| {
        let mut events = log.stamps().map_while(Result::ok).filter_map(|stamp| stamp.process);
        let exit = events.find(|event| matches!(event, ProcessEvent::ExitedUnexpectedly(_)))?;
        Some(Problem::new(ProblemKind::DidNotEnd, format!("{} {exit}", log.name)))
    };
    LogFile::all(run, false).unwrap_or_default().iter().filter_map(exit_in).collect()
}

/// Returns the name of the first node that exited unexpectedly.
fn exited_node(run: &RunDirectory, report: &RunReport) -> Option<String> {
    Some(Facts::load(run, report).ok()?.exits.first()?.node?.to_string())
}

fn find_operations(run: &RunDirectory, indexes: &BTreeSet<u64>) -> Result<Vec<LogEntry>, StoreError> {
    let events = OperationEvent::all(run)?.filter(|it| !matches!(it, Ok(event) if !indexes.contains(&event.index)));
    events.take(2 * indexes.len()).map(|event| Ok(event?.entry(true))).collect()
}

/// Finds a node's first unexpected exit. Without one, the node crashed in its last shutdown.
fn find_exit(logs: &[LogFile], node: Option<String>) -> Result<Option<LogEntry>, StoreError> {
    let Some(log) = logs.iter().find(|log| node.as_ref() == Some(&log.name)) else { return Ok(None) };

    let mut exit = None;
    for stamp in log.stamps() {
        let stamp = stamp?;
        let Some(event) = stamp.process else { continue };
        exit = Some(LogEntry::new(log.run_time(stamp.time), EntryKind::Process, log.name.clone(), event.to_string()));
        if matches!(event, ProcessEvent::ExitedUnexpectedly(_)) {
            break;
        }
    }
    Ok(exit)
}

fn find_forbidden_line(logs: &[LogFile], verdict: &Verdict) -> Result<Option<LogEntry>, StoreError> {
    let Some((node, line)) = first_match_line(verdict) else { return Ok(None) };

    for entry in logs.iter().filter(|log| log.name == node).flat_map(LogFile::entries) {
        let entry = entry?;
        // The verdict also counts the omitted lines, so its number does not apply after a gap.
        if entry.text.starts_with(OMISSION_NOTICE) {
            break;
        }
        if entry.line == Some(line) {
            return Ok(Some(entry));
        }
    }
    Ok(None)
}
