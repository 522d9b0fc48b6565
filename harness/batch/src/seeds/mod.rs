//! Loops that run campaigns with many seeds.
//!
//! [`pool`] runs real processes and matrices. [`simulated`] runs one campaign in the simulator, and
//! also reports coverage and a hash of all runs. Both use the workers of `hearsay-machine`.

mod findings;
pub(crate) mod jobs;
pub mod pool;
pub mod series;
pub mod simulated;
mod stop_on;

use std::time::{Duration, Instant};

use hearsay_checkers::Judgement;
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_report::counted;

use crate::Seeds;

pub use stop_on::stop_on_warning;

/// The maximum number of characters of a reason in a summary.
const REASON_CHARS_MAX: usize = 300;

/// The seeds to run, and the conditions for stopping early.
#[derive(Clone, Debug)]
pub struct SeedLoop {
    /// The campaign, as the user named it.
    pub campaign: String,
    /// The seeds.
    pub seeds: Seeds,
    /// The command that replays the seed that is appended to it.
    pub replay: String,
    /// No new run starts after this time.
    pub time: Option<Duration>,
    /// No new run starts after this many runs had an unexpected result.
    pub stop_after: Option<u64>,
    /// No new run starts after a run shows this finding.
    pub stop_on: Option<String>,
}

impl SeedLoop {
    /// Creates a loop that runs all of its seeds.
    pub fn new(campaign: &str, seeds: Seeds, replay: String) -> SeedLoop {
        SeedLoop { campaign: campaign.to_owned(), seeds, replay, time: None, stop_after: None, stop_on: None }
    }

    /// Returns the reason to stop if the time limit has expired.
    fn expired(&self, began: Instant) -> Option<String> {
        let time = self.time.filter(|time| began.elapsed() >= *time)?;
        Some(format!("the time limit of {:.0} s expired", time.as_secs_f64()))
    }

    /// Returns the reason to stop after the run of `seed`, if `stop_on` or `stop_after` gives one.
    fn reason_to_stop(&self, seed: u64, matches_stop_on: bool, unexpected: usize) -> Option<String> {
        if matches_stop_on {
            return Some(format!("seed {seed} found {}", self.stop_on.as_deref().unwrap_or_default()));
        }
        let unexpected = unexpected as u64;
        let reached_limit = self.stop_after.is_some_and(|limit| unexpected >= limit);
        reached_limit.then(|| format!("{} had an unexpected result", counted(unexpected, "run")))
    }
}

/// Returns the first reason for an unexpected outcome, as an indented line.
fn failure_reason(report: &RunReport) -> String {
    if report.outcome == Outcome::AsExpected {
        return String::new();
    }
    let verdict = report.verdicts.iter().find(|judged| judged.outcome == report.outcome);
    let problem = report.problems.iter().find(|problem| problem.kind.outcome() == report.outcome);
    let reason = match (verdict, problem) {
        (Some(judged), _) => {
            // The further lines of a paragraph quote a log or a history.
            let verdict = &judged.verdict;
            let faults = report.onset_of(&verdict.checker).map(|onset| onset.describe_faults(&report.faults));
            let faults = faults.filter(|sentence| verdict.explanation.contains(sentence));
            let paragraphs = verdict.explanation.iter().take_while(|paragraph| Some(*paragraph) != faults.as_ref());
            let mut sentences = paragraphs.filter_map(|paragraph| paragraph.lines().next());
            let mut explained = truncate(sentences.next().unwrap_or_default());
            for sentence in sentences {
                if explained.len() + sentence.len() > REASON_CHARS_MAX {
                    break;
                }
                explained = format!("{explained} {sentence}");
            }
            let faults = faults.map(|sentence| format!(" {sentence}")).unwrap_or_default();
            match verdict.judgement {
                Judgement::Holds => format!("{} holds: The expected violation did not occur.", verdict.checker),
                judgement => format!("{} {judgement}: {explained}{faults}", verdict.checker),
            }
        }
        (None, Some(problem)) => problem.message.lines().next().unwrap_or_default().to_owned(),
        (None, None) => report.unavailable.failure().unwrap_or_default(),
    };
    format!("\n    {reason}")
}

/// Truncates text to a few terminal lines. The run's report has the full text.
fn truncate(text: &str) -> String {
    match text.char_indices().nth(REASON_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}
