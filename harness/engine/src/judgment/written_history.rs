//! Checks the history that the programs of the `command` workload wrote.

use std::borrow::Cow;
use std::collections::BTreeMap;

use hearsay_checkers::{Case, CheckOptions, EventType, FaultWindow, Reason, Verdict, judge};
use hearsay_workloads::CommandSpec;

use super::Run;
use crate::record::{Ending, HistoryError, ProgramHistory, read_histories, time_range};

/// A clock that shows less than this, in nanoseconds, counts from the start of its own process.
const CLOCK_MARGIN: u64 = 5_000_000_000;
/// The merged history of a run's programs.
pub(crate) struct WrittenHistory {
    case: Result<Case, HistoryError>,
    options: CheckOptions,
    /// The start of the workload on the clock of the programs, if it is known.
    pub(super) start: Option<u64>,
    /// A program that may not have written all of its operations, and the time until which it has.
    pub(super) incomplete: Option<(u64, String)>,
}

impl WrittenHistory {
    pub(super) fn load(spec: &CommandSpec, run: &Run<'_>) -> WrittenHistory {
        let files = &run.records.histories;
        let programs = &run.facts.programs;
        let killed = programs.iter().filter(|exit| !matches!(exit.ending, Ending::Exited(_)));
        let incomplete = killed.filter_map(|exit| {
            let file = files.iter().find(|file| file.name == exit.history_name())?;
            Some((complete_until(spec, file, files.len() == 1)?, exit.name.clone()))
        });

        let mut start = None;
        let case = read_histories(spec, files).and_then(|(recording, description)| {
            let (first, last) = time_range(&recording).unwrap_or_default();
            let length = programs.iter().map(|exit| exit.ended).max().unwrap_or(0);
            let is_implausible = last > 0 && (first < CLOCK_MARGIN || last - first > length + CLOCK_MARGIN);
            if description.formats.len() > 1 && is_implausible {
                return Err(HistoryError::SeveralClocks);
            }

            // The run's copy of the history has the same first operation.
            start = run.spans().iter().map(|span| span.time.start).min().map(|time| first.saturating_sub(time));
            let shift = |it: &FaultWindow| {
                Some(FaultWindow { from: it.from.checked_add(start?)?, to: it.to.checked_add(start?)?, ..it.clone() })
            };
            let faults = run.case.faults.iter().filter_map(shift).collect();
            Ok(Case { recording: Some(recording), faults, ..Case::default() })
        });
        WrittenHistory { case, options: spec.check_options().unwrap_or_default(), start, incomplete: incomplete.min() }
    }

    /// Checks a model with the campaign's options, within the resources that `limits` allows. With `until`, it checks
    /// only the records before that time.
    pub(super) fn check(&self, model: &str, limits: &CheckOptions, until: Option<u64>) -> Option<Verdict> {
        let mut options = CheckOptions { threads: limits.threads, ..self.options.clone() };
        options.budget.stop.clone_from(&limits.budget.stop);
        let mut case = match &self.case {
            Ok(case) => Cow::Borrowed(case),
            Err(error) => return Some(Verdict::new(model).unknown(Reason::NotObserved, error.to_string())),
        };
        if until.is_some()
            && let Some(it) = &mut case.to_mut().recording
        {
            it.records.retain(|record| record.time < until);
        }
        judge(&case, &[model], &options).ok()?.pop()
    }
}

/// Returns the time before which the file of a killed process lacks no operation. Returns `None` if the
/// missing operations cannot have affected a recorded operation.
fn complete_until(spec: &CommandSpec, file: &ProgramHistory, is_only_file: bool) -> Option<u64> {
    let Ok((recording, description)) = read_histories(spec, std::slice::from_ref(file)) else { return Some(0) };
    if !description.has_one_record_per_operation {
        let last = time_range(&recording).unwrap_or_default().1;
        return (!is_only_file || description.doubt.is_some()).then_some(last);
    }

    // Each client may have had an operation in flight, unless an indeterminate operation retired it.
    let last_records = BTreeMap::from_iter(recording.client_records().map(|it| (it.process.to_string(), it)));
    let active = last_records.into_values().filter(|record| matches!(record.kind, EventType::Ok | EventType::Fail));
    Some(active.filter_map(|record| record.time).min().unwrap_or(0))
}
