//! The second stage: the typed data that a run leaves. Execution writes it, and judgment reads nothing else.

mod baseline;
pub(crate) mod delays;
pub mod facts;
pub(crate) mod faults;
pub(crate) mod histories;
pub mod metrics;
mod migrate;
pub(crate) mod observation;
pub(crate) mod outcome;
pub mod overload;
mod periods;
pub(crate) mod problem;
pub(crate) mod reply_error;
pub(crate) mod resources;
pub(crate) mod semantics;
mod service;
pub mod sightings;
pub(crate) mod spans;
pub(crate) mod timelines;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;

use hearsay_checkers::{Case, ReportedVersions, Verdict};
use hearsay_plan::Plan;
pub(crate) use hearsay_support::durations::seconds;

use crate::store::{RunDirectory, StoreError, load_case, open_lines, plain_or_compressed};
use delays::Delays;
use metrics::{counters_before, sampled_counters, sampled_marks};
use observation::load_observations;

pub(crate) use baseline::{Attempt, Baseline, Tally};
pub(crate) use delays::{BACKLOG_MAX, DISTURBING_PERCENT, REACTION_MAX, SECOND, TIMER_MIN};
pub(crate) use facts::incidents::Cause;
pub(crate) use facts::runtimes::Severity;
pub(crate) use facts::{
    Assertions, CrashLog, Defect, DriverTraffic, Ending, Exit, Facts, Findings, Incident, PreloadCheck, PreloadFacts,
    ProgramExit, StepReport, StepStatus,
};

pub(crate) use faults::{FAULT_INJECTION, FaultLine, UnavailableFault, UnavailableFaults};
pub(crate) use histories::{HistoryError, ProgramHistory, read_histories, time_range};
pub(crate) use metrics::Sample;
pub(crate) use observation::{Faults, Observation, Reply};
pub(crate) use outcome::{
    FaultReport, MARK_PREFIX, RunOutcome, Simulation, UnstartedOperations, VersionSpan, phases_until,
};
pub(crate) use overload::{NOTE_PREFIX, Overload};
pub(crate) use problem::{Problem, ProblemKind};
pub(crate) use reply_error::{CANNOT_CONNECT, ReplyError, is_unsent, is_unsupported};
pub(crate) use resources::{ResourceSample, UsagePoint, usage};
pub(crate) use semantics::derive_semantics;
pub(crate) use semantics::replicas::facts_of;
pub(crate) use service::{CONFIRMATION, Service};
pub(crate) use spans::{Span, final_reads_from, is_write, load_end, spans};
pub(crate) use timelines::{Period, Timeline, timelines};

/// The record of a complete or partial run.
#[derive(Debug, Default)]
pub struct RunRecord<'a> {
    /// The history and the final state, unless the workload never started.
    pub case: Option<Cow<'a, Case>>,
    /// The other files of the run.
    pub records: Cow<'a, Records>,
    /// The results that execution returned.
    pub outcome: RunOutcome,
    /// The kinds of faults that the machine could not inject.
    pub unavailable: UnavailableFaults,
    /// The verdicts of checkers that ran elsewhere, such as a model program.
    pub given: Vec<Verdict>,

    /// The location of the files.
    pub directory: String,
    /// The command that repeats the run.
    pub replay: String,
}

impl<'a> RunRecord<'a> {
    /// Returns the record of a run in memory. `case` has the error if its history is malformed.
    pub fn new(case: Option<Result<&'a Case, &String>>, records: &'a Records, mut outcome: RunOutcome) -> Self {
        let case = case.and_then(|case| outcome.unless_failed(case.map(Cow::Borrowed)));
        RunRecord { case, records: Cow::Borrowed(records), outcome, ..RunRecord::default() }
    }

    /// Loads the record of a run. An unreadable file becomes a problem. `options` holds the command-line options that a
    /// replay needs, each preceded by a space.
    pub fn load(plan: &Plan, directory: &RunDirectory, options: &str, mut outcome: RunOutcome) -> RunRecord<'a> {
        let records = outcome.unless_failed(Records::load(directory)).unwrap_or_default();
        let unavailable = outcome.unless_failed(UnavailableFaults::load(plan, directory)).unwrap_or_default();
        let has_history = plain_or_compressed(&directory.history()).exists();
        let case = has_history.then(|| outcome.unless_failed(load_case(directory.path()))).flatten();

        let metrics = if plan.limits.is_empty() { None } else { open_lines(&directory.metrics()).ok() };
        outcome.counted = metrics.map(sampled_counters).unwrap_or_default();
        outcome.marks = sampled_marks(&directory.metrics());
        RunRecord {
            case: case.map(Cow::Owned),
            records: Cow::Owned(records),
            outcome,
            unavailable,
            given: Vec::new(),
            directory: directory.path().display().to_string(),
            replay: format!("hearsay run --plan {}{options}", shell_word(&directory.plan())),
        }
    }
}

/// The polls, delays, versions and facts that a run recorded.
#[derive(Clone, Debug, Default)]
pub struct Records {
    /// The answers of the nodes to polls.
    pub observations: Vec<Observation>,
    /// The periods in which the machine delayed the run.
    pub delays: Delays,
    /// The versions in the history.
    pub versions: ReportedVersions,
    /// The facts, if the run has stored them.
    pub facts: Option<Facts>,
    /// The history files of the programs of the `command` workload.
    pub(crate) histories: Vec<ProgramHistory>,
    /// The resource usage of the nodes.
    pub(crate) resources: Vec<ResourceSample>,
    /// The totals of the nodes' counters before the first delay or incident, if the run had any.
    pub(crate) early_counts: BTreeMap<String, u64>,
    /// Whether the records were loaded from a run, which may have left none.
    pub(crate) is_loaded: bool,
}

impl Records {
    /// Loads the records of a stored run. A missing file counts as empty.
    ///
    /// # Errors
    /// Returns an error if a file is unreadable or malformed.
    pub fn load(directory: &RunDirectory) -> Result<Records, StoreError> {
        let path = directory.history();
        let versions = match plain_or_compressed(&path).exists() {
            true => open_lines(&path).and_then(|mut lines| ReportedVersions::read(&mut lines)),
            false => Ok(ReportedVersions::default()),
        };
        let versions = versions.map_err(|source| StoreError::Io { action: "cannot read", path, source })?;
        let delays = Delays::load(directory)?;
        let facts = Facts::recorded(directory)?;
        let incidents = facts.iter().flat_map(|facts| &facts.incidents).map(|incident| incident.time.unwrap_or(0));
        let count = |end| Some(counters_before(open_lines(&directory.metrics()).ok()?, end));
        Ok(Records {
            early_counts: incidents.chain(delays.onset()).min().and_then(count).unwrap_or_default(),
            observations: load_observations(directory)?,
            delays,
            versions,
            facts,
            histories: ProgramHistory::load_all(directory)?,
            resources: resources::load_resources(directory)?,
            is_loaded: true,
        })
    }
}

/// Quotes a path as a single shell argument.
pub fn shell_word(path: &Path) -> String {
    hearsay_support::shell_quoted(&path.to_string_lossy())
}

/// Replaces the control characters in a program's output with escapes such as `\t` and `\u{1b}`.
pub fn escape_controls(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { c.escape_default().to_string() } else { c.to_string() }).collect()
}

/// Cuts a text after `length` characters, and marks the cut.
pub(crate) fn truncated(text: &str, length: usize) -> String {
    text.char_indices().nth(length).map_or_else(|| text.to_owned(), |(end, _)| format!("{} [...]", &text[..end]))
}
