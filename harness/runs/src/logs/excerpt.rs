//! Chooses the entries that the HTML page shows next to a violation.
//!
//! Every log gets an equal share of the excerpt, so that a chatty node cannot hide the others. A log
//! fills its share with the lines nearest to the violation.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_engine::store::RunDirectory;
use hearsay_engine::{RunReport, shell_word};
use hearsay_report::logs::{EntryKind, LogEntry, LogExcerpt};
use hearsay_report::page::is_allowed;

use super::merge::{LogFilter, MergedLog, list};
use super::violation::{Finding, Violation};
use crate::RunsError;

/// Each excerpt costs one pass over the logs.
const EXCERPTS_MAX: usize = 3;
const ENTRIES_MAX: usize = 600;
const SHARE_MAX: usize = 100;
const CHARACTERS_MAX: usize = 400;
/// The text that makes a line forbidden can be far from its start.
const FORBIDDEN_CHARACTERS_MAX: usize = 16 << 10;

/// The best entries of one source and kind.
#[derive(Default)]
struct Share {
    /// The entries by their distance from the violation and their position in the merged log.
    nearest: BTreeMap<(Distance, usize), LogEntry>,
    total: usize,
}

/// Nanoseconds, and then lines. The entries of the violation have `None`, which sorts first.
type Distance = Option<(u64, u64)>;

/// Returns the excerpts for the most important violations. An error becomes a note in its excerpt.
pub(crate) fn excerpts(run: &RunDirectory, report: &RunReport) -> Vec<LogExcerpt> {
    // The page shows models with the same counterexample as one violation.
    let mut explanations = BTreeSet::new();
    let findings = Finding::all(run, report).filter(|finding| match *finding {
        Finding::Exit => true,
        Finding::Model(verdict) => !is_allowed(report, verdict) && explanations.insert(&verdict.explanation),
    });

    let excerpt_of = |finding: Finding<'_>| {
        let mut excerpt = LogExcerpt::default();
        if let Err(error) = fill(&mut excerpt, run, report, finding) {
            excerpt.notes.push(error.to_string());
        }
        excerpt.model = matches!(finding, Finding::Model(_)).then(|| finding.model().to_owned());
        let [directory, model] = [&report.directory, finding.model()].map(|word| shell_word(word.as_ref()));
        excerpt.command = format!("hearsay logs {directory} --violation --model {model}");
        excerpt
    };
    findings.take(EXCERPTS_MAX).map(excerpt_of).collect()
}

fn fill(
    excerpt: &mut LogExcerpt,
    run: &RunDirectory,
    report: &RunReport,
    finding: Finding<'_>,
) -> Result<(), RunsError> {
    let filter = LogFilter { violation: Some(Violation::locate(run, report, finding)?), ..LogFilter::default() };
    let log = MergedLog::open(run, &filter)?;
    excerpt.notes = log.notes();

    let mut shares: BTreeMap<(EntryKind, String), Share> = BTreeMap::new();
    for (position, entry) in log.entries()?.enumerate() {
        let mut entry = entry?;
        let is_forbidden = entry.violation && entry.kind == EntryKind::Log;
        entry.shorten(if is_forbidden { FORBIDDEN_CHARACTERS_MAX } else { CHARACTERS_MAX });
        let distance = filter.violation.as_ref().and_then(|violation| distance(violation, &entry));

        let share = shares.entry((entry.kind, entry.source.clone())).or_default();
        share.total += 1;
        share.nearest.insert((distance, position), entry);
        if share.nearest.len() > SHARE_MAX {
            share.nearest.pop_last();
        }
    }

    // The shares take turns. In a large cluster, the nearest entries win the last turn.
    let mut turns: Vec<_> = shares.values().flat_map(|share| share.nearest.keys().enumerate()).collect();
    turns.sort_unstable();
    let chosen: BTreeSet<usize> = turns.iter().take(ENTRIES_MAX).map(|(_, (_, position))| *position).collect();

    let mut entries = BTreeMap::new();
    let mut omitted = Vec::new();
    for ((_, source), mut share) in shares {
        share.nearest.retain(|(_, position), _| chosen.contains(position));
        if share.total > share.nearest.len() {
            omitted.push(format!("{} of {source}", share.total - share.nearest.len()));
        }
        entries.extend(share.nearest.into_iter().map(|((_, position), entry)| (position, entry)));
    }

    excerpt.entries = entries.into_values().collect();
    if !omitted.is_empty() {
        excerpt.notes.push(format!("the lines farthest from the violation are omitted: {}", list(&omitted)));
    }
    Ok(())
}

fn distance(violation: &Violation, entry: &LogEntry) -> Distance {
    let time = entry.time?;
    if entry.violation {
        return None;
    }
    let [nanoseconds, just_before] = [time, time.saturating_sub(1)].map(|time| violation.distance(time..=time));

    // A burst of lines has a single time, so the line numbers decide which part of it is nearest.
    let forbidden_line = violation.log_entry.as_ref().filter(|it| it.source == entry.source).and_then(|it| it.line);
    let nearest_line = forbidden_line.unwrap_or(if just_before > nanoseconds { u64::MAX } else { 0 });
    Some((nanoseconds, nearest_line.abs_diff(entry.line.unwrap_or(0))))
}
