//! Selects the entries of a run and merges them in order of time.

use std::collections::{BTreeMap, BTreeSet};
use std::{fs, iter};

use hearsay_engine::non_members::all_nodes;
use hearsay_engine::report::FaultReport;
use hearsay_engine::store::log_times::{LogClock, times_path};
use hearsay_engine::store::{RunDirectory, StoreError, load_json, plain_or_compressed};
use hearsay_engine::{NodeRoles, RunReport};
use hearsay_plan::Plan;
use hearsay_report::logs::LogEntry;
use regex::Regex;

use super::events::{OperationEvent, fault_entry};
use super::log_file::LogFile;
use super::violation::Violation;
use crate::RunsError;
use crate::fault_log::{FaultStep, unfinished_faults};
use crate::json_lines::{self, Stream};

/// The default time before and after each entry of a violation.
const WINDOW_NS: u64 = 2_000_000_000;
/// The maximum number of names in a message.
const NAMES_MAX: usize = 8;

/// A selection of entries. The default selects all logs and faults. Times are in nanoseconds.
///
/// `nodes` and `pattern` apply neither to faults nor to the entries of the violation.
#[derive(Debug, Default)]
pub struct LogFilter {
    /// The names of nodes, roles or logs. An empty list selects all.
    pub nodes: Vec<String>,
    /// The pattern that the text must contain.
    pub pattern: Option<Regex>,
    /// The earliest time.
    pub since: Option<i64>,
    /// The latest time.
    pub until: Option<i64>,
    /// The violation whose surroundings are selected.
    pub violation: Option<Violation>,
    /// The time before and after each entry of the violation. The default is 2 s.
    pub window: Option<u64>,
    /// Whether all operations are included, not only those of the violation.
    pub operations: bool,
    /// Whether the faults are omitted.
    pub no_faults: bool,
}

impl LogFilter {
    fn includes_source(&self, source: &str, role: Option<&str>) -> bool {
        // The commands of a custom fault on n1 write to `faults-n1.log`.
        let is_named =
            |node: &String| source == node || source.strip_prefix("faults-") == Some(node) || role == Some(node);
        self.nodes.is_empty() || self.nodes.iter().any(is_named)
    }

    /// Checks the time of an entry. If the entry begins a period, `end` is the end of that period.
    fn includes_time(&self, time: Option<i64>, end: Option<i64>) -> bool {
        let Some(time) = time else { return self.since.or(self.until).is_none() && self.violation.is_none() };
        let is_near = |it: &Violation| it.distance(time..=end.unwrap_or(time)) <= self.window.unwrap_or(WINDOW_NS);

        self.is_in_range(time) && self.violation.as_ref().is_none_or(is_near)
    }

    fn is_in_range(&self, time: i64) -> bool {
        (self.since.unwrap_or(i64::MIN)..=self.until.unwrap_or(i64::MAX)).contains(&time)
    }

    fn includes(&self, entry: &LogEntry) -> bool {
        let matches = || self.pattern.as_ref().is_none_or(|pattern| pattern.is_match(&entry.text));
        match entry.time {
            Some(time) if entry.violation => self.is_in_range(time),
            None if entry.violation => self.includes_time(None, None),
            _ => {
                self.includes_time(entry.time, None)
                    && self.includes_source(&entry.source, entry.role.as_deref())
                    && matches()
            }
        }
    }
}

/// The logs, the faults and the operations of a stored run.
pub struct MergedLog<'a> {
    run: &'a RunDirectory,
    filter: &'a LogFilter,
    logs: Vec<LogFile>,
    roles: NodeRoles,
    faults: BTreeMap<String, FaultReport>,
}

impl<'a> MergedLog<'a> {
    /// Opens a run, which need not have finished.
    ///
    /// # Errors
    /// Returns an error if the filter names an unknown node, or if the run's files are damaged.
    pub fn open(run: &'a RunDirectory, filter: &'a LogFilter) -> Result<MergedLog<'a>, RunsError> {
        Plan::check_format(&run.plan())?;
        let (is_simulated, faults, roles) = match load_json::<RunReport>(&run.verdict())? {
            Some(report) => (report.simulation.is_some(), report.faults, report.roles),
            None => (
                false,
                unfinished_faults(run)?,
                Plan::load(&run.plan()).map(|plan| NodeRoles::of(&plan)).unwrap_or_default(),
            ),
        };
        let faults = faults.into_iter().map(|fault| (fault.id.clone(), fault)).collect();

        let mut logs = LogFile::all(run, is_simulated)?;
        check_names(run, &logs, &roles, &filter.nodes)?;
        let marked = filter.violation.as_ref().and_then(|violation| violation.log_entry.as_ref());
        logs.retain(|log| {
            filter.includes_source(&log.name, role_of(&roles, &log.name))
                || marked.is_some_and(|entry| entry.source == log.name)
        });
        Ok(MergedLog { run, filter, logs, roles, faults })
    }

    /// Returns the warnings that a reader needs to interpret the entries.
    pub fn notes(&self) -> Vec<String> {
        let mut notes = Vec::from_iter(self.filter.violation.as_ref().and_then(|violation| violation.note.clone()));

        let untimed = self.logs.iter().filter(|log| !log.has_times() && !log.is_empty);
        let untimed: Vec<String> = untimed.map(|log| format!("{}.log", log.name)).collect();
        if !untimed.is_empty() {
            let consequence = match self.filter.includes_time(None, None) {
                true => "their lines come last, one file after another",
                false => "their lines are omitted; `hearsay logs` without options prints them",
            };
            notes.push(format!("this run stored no times for its logs ({}), so {consequence}", list(&untimed)));
        } else if !self.run.logs().exists() {
            notes.push("this run has no logs directory".to_owned());
        } else if !self.has_clock() && !plain_or_compressed(&self.run.history()).exists() {
            notes.push("the workload never began, so times count from the start of the cluster".to_owned());
        }

        let missing = self.missing_files();
        notes.extend((!missing.is_empty()).then(|| format!("files of this run are missing: {}", list(&missing))));
        notes
    }

    fn has_clock(&self) -> bool {
        matches!(LogClock::load(self.run), Ok(Some(_)))
    }

    /// Returns the names of the absent files that the run must have written.
    fn missing_files(&self) -> Vec<String> {
        let files = fs::read_dir(self.run.logs()).into_iter().flatten().flatten().map(|entry| entry.path());
        let logs = files.filter(|path| *path == times_path(path)).map(|times| times.with_extension("log"));
        let has_faults = self.faults.values().any(|fault| fault.from.is_some());
        let others = [has_faults.then(|| self.run.faults()), self.has_clock().then(|| self.run.history())];

        let mut paths = Vec::from_iter(logs.chain(others.iter().flatten().map(|path| plain_or_compressed(path))));
        paths.sort();
        paths.iter().filter(|path| !path.exists()).map(|path| path.display().to_string()).collect()
    }

    /// Returns the width of a column for the names of the logs and the faults.
    pub fn source_width(&self) -> usize {
        let width = |name: &String| name.len() + role_of(&self.roles, name).map_or(0, |role| " ()".len() + role.len());
        let logs = self.logs.iter().filter(|log| !log.is_empty).map(|log| &log.name);
        logs.chain(self.faults.keys()).map(width).max().unwrap_or(0)
    }

    /// Returns the selected entries in order of time. Entries without a time come last.
    ///
    /// # Errors
    /// Returns or yields an error if a file is unreadable or damaged.
    pub fn entries(&self) -> Result<impl Iterator<Item = Result<LogEntry, StoreError>>, StoreError> {
        let mut streams: Vec<Stream<'_, LogEntry>> = Vec::new();
        if !self.filter.no_faults {
            let steps = json_lines::read(&self.run.faults())?;
            streams.push(Box::new(steps.filter_map(|step| step.map(|step| self.select_fault(step)).transpose())));
        }
        streams.extend(self.logs.iter().map(|log| self.select(log.entries())));

        let violation = self.filter.violation.as_ref();
        if self.filter.operations {
            let entry =
                move |event: OperationEvent| event.entry(violation.is_some_and(|it| it.indexes.contains(&event.index)));
            streams.push(self.select(OperationEvent::all(self.run)?.map(move |event| event.map(entry))));
        } else if let Some(violation) = violation {
            streams.push(self.select(violation.operations.iter().cloned().map(Ok)));
        }
        Ok(merge(streams))
    }

    fn select<'b>(&'b self, entries: impl Iterator<Item = Result<LogEntry, StoreError>> + 'b) -> Stream<'b, LogEntry> {
        let marked = self.filter.violation.as_ref().and_then(|violation| violation.log_entry.as_ref());
        let select = move |mut entry: LogEntry| {
            entry.violation |= marked == Some(&entry);
            entry.role = role_of(&self.roles, &entry.source).map(str::to_owned);
            self.filter.includes(&entry).then_some(entry)
        };
        Box::new(entries.filter_map(move |entry| entry.map(select).transpose()))
    }

    fn select_fault(&self, step: FaultStep) -> Option<LogEntry> {
        let report = self.faults.get(&step.fault);
        // A fault that is active near the violation matters however long ago it was injected.
        let end = match report {
            Some(fault) if step.step == "inject" => Some(fault.to.map_or(i64::MAX, |to| to as i64)),
            _ => None,
        };
        Some(fault_entry(step, report, &self.roles)).filter(|entry| self.filter.includes_time(entry.time, end))
    }
}

/// Returns the role for a source such as `n1` or `faults-n1`.
fn role_of<'a>(roles: &'a NodeRoles, source: &str) -> Option<&'a str> {
    roles.get(source.strip_prefix("faults-").unwrap_or(source))
}

/// Merges sorted streams. At equal times, the earlier stream comes first.
fn merge(mut streams: Vec<Stream<'_, LogEntry>>) -> impl Iterator<Item = Result<LogEntry, StoreError>> {
    let mut heads = BTreeMap::new();
    let mut to_read = 0..streams.len();
    iter::from_fn(move || {
        for index in to_read.by_ref() {
            match streams[index].next() {
                Some(Ok(entry)) => heads.insert((entry.time.unwrap_or(i64::MAX), index), entry),
                Some(error) => return Some(error),
                None => continue,
            };
        }

        let ((_, index), entry) = heads.pop_first()?;
        to_read = index..index + 1;
        Some(Ok(entry))
    })
}

fn check_names(run: &RunDirectory, logs: &[LogFile], roles: &NodeRoles, names: &[String]) -> Result<(), RunsError> {
    let mut known: Vec<String> = logs.iter().map(|log| log.name.clone()).collect();
    known.extend(BTreeSet::from_iter(roles.names().cloned()));
    if names.iter().any(|name| !known.contains(name))
        && let Ok(plan) = Plan::load(&run.plan())
    {
        // A node without a log can still have operations.
        let nodes = all_nodes(&plan).into_iter().map(|node| node.to_string());
        known.extend(nodes.filter(|node| logs.iter().all(|log| log.name != *node)));
    }

    let unknown = names.iter().find(|name| !known.contains(name));
    unknown.map_or(Ok(()), |name| Err(RunsError::UnknownNode(name.clone(), list(&known))))
}

/// Joins the first few items.
pub(super) fn list(items: &[String]) -> String {
    match items.split_at_checked(NAMES_MAX) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ => items.join(", "),
    }
}
