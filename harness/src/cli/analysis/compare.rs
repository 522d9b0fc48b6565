//! `hearsay trace --compare`: finds the first event in which two runs differ.
//!
//! Event files locate the difference between runs of other processes, machines or commits. The
//! plans are then simulated again to describe that event.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use hearsay_analysis::trace::{Difference, EventFile, both_files, run_both, words_at};
use hearsay_engine::exit::Outcome;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::Plan;
use hearsay_sim::{LoggedEvent, Settings};

use crate::cli::output::{failed, print, report_usage_error};

/// One of the two runs.
struct ComparedRun {
    /// The path as the user gave it.
    name: String,
    plan: Plan,
    events: Option<EventFile>,
}

impl ComparedRun {
    /// Loads an event file together with its plan, a stored run, or a plan file.
    fn load(path: &Path) -> Result<ComparedRun, String> {
        let name = path.display().to_string();
        let events = match path.is_dir() {
            true => None,
            false => EventFile::open(path).map_err(|error| error.to_string())?,
        };
        let file: PathBuf = match &events {
            Some(events) => events.header.plan.clone(),
            None if path.is_dir() => RunDirectory::open(path).plan(),
            None => path.to_owned(),
        };
        let plan = Plan::load(&file).map_err(|error| error.to_string())?;
        Ok(ComparedRun { name, plan, events })
    }
}

/// Compares the runs. The exit code is 0 if they are equal, 1 if they differ, 64 if one cannot be
/// read, and 70 if the simulator is not deterministic.
pub(crate) fn run(first: &Path, second: &Path) -> ExitCode {
    let (mut first, mut second) = match (ComparedRun::load(first), ComparedRun::load(second)) {
        (Ok(first), Ok(second)) => (first, second),
        (Err(error), _) | (_, Err(error)) => return report_usage_error(&error),
    };
    let names = [first.name.clone(), second.name.clone()];
    let names = [names[0].as_str(), names[1].as_str()];

    let recorded = match (&mut first.events, &mut second.events) {
        (Some(one), Some(other)) => match both_files(one, other) {
            Ok(recorded) => Some(recorded),
            Err(error) => return report_usage_error(&error),
        },
        _ => None,
    };
    match &recorded {
        Some(None) => {
            print("the two files contain the same events\n");
            return ExitCode::SUCCESS;
        }
        Some(Some(difference)) => {
            let commits = [&first, &second].map(|side| side.events.as_ref().map_or("", |events| &events.header.commit));
            let commit_lines = names.iter().zip(commits).map(|(name, commit)| format!("{name}: commit {commit}\n"));
            print(&format!("Recorded events\n{}{}\n", commit_lines.collect::<String>(), difference.render(names)));
        }
        None => {}
    }

    // Equal plans must give equal runs. In that case, only the recordings can differ.
    let settings = Settings::default();
    let (_, replayed) = run_both((&first.plan, settings), (&second.plan, settings));
    match (recorded.flatten(), replayed) {
        (None, None) => {
            print(&format!("at commit {}, both plans give identical runs\n", hearsay_engine::commit()));
            ExitCode::SUCCESS
        }
        (_, Some(replayed)) => {
            print(&format!("Replayed at commit {}\n{}", hearsay_engine::commit(), replayed.render(names)));
            if first.plan == second.plan {
                return failed(&"the simulator is not deterministic: two runs of the same plan differ");
            }
            ExitCode::from(Outcome::Violation.exit_code())
        }
        (Some(recorded), None) => {
            print(&describe_replay(&first.plan, &recorded, names));
            ExitCode::from(Outcome::Violation.exit_code())
        }
    }
}

/// Describes which recording this build reproduces, when both plans give the same run.
fn describe_replay(plan: &Plan, recorded: &Difference, names: [&str; 2]) -> String {
    let commit = hearsay_engine::commit();
    let Some(event) = words_at(plan, Settings::default(), recorded.position) else {
        return format!("at commit {commit}, both plans give the same run, which ends before that event\n");
    };
    // An event file stores only 32 bits of a digest.
    let matches_replay = |logged: &Option<LoggedEvent>| {
        logged.as_ref().is_some_and(|logged| {
            let parts = |event: &LoggedEvent| (event.time, event.sequence, event.node, event.digest as u32);
            parts(logged) == parts(&event)
        })
    };
    let conclusion = match [&recorded.first, &recorded.second].map(matches_replay) {
        [true, _] => format!("matches {}; this build cannot reproduce the other recording", names[0]),
        [_, true] => format!("matches {}; this build cannot reproduce the other recording", names[1]),
        _ => "matches neither recording, so both come from other builds".to_owned(),
    };
    let shown = Difference { position: recorded.position, first: Some(event), second: None, before: None };
    format!(
        "Replayed at commit {commit}, both plans give the same run. Its event at that position {conclusion}\n{}",
        shown.render_first()
    )
}
