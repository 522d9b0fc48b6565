//! `hearsay run` with several campaigns or with report files. This is called a batch, and a
//! [`Night`] holds its results. Each campaign runs in a child process.

use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use hearsay_batch::BatchError;
use hearsay_batch::campaigns::{self, Chosen};
use hearsay_batch::reports::{Notice, Outputs, ResultsFile};
use hearsay_batch::runner::{self, Finished, Frontend};
use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_report::batch::{Night, Row};
use hearsay_report::counted;
use serde::Serialize;
use serde_json::Value;

use super::args::RunArgs;
use crate::cli::output::{
    Verbosity, announce_wrapped, exit_after, failed, print, print_json, print_summary, print_verbatim,
    report_usage_error, verbosity, verbosity_flag, warn,
};
use crate::cli::platform;

/// The result of several campaigns, as `--json` prints it.
#[derive(Debug, Serialize)]
struct Summary {
    outcome: Outcome,
    exit_code: u8,
    interrupted: bool,
    /// The JSON output of each campaign.
    campaigns: Vec<Value>,
}

/// Whether the command needs the batch runner, because it has several campaigns or report files.
pub(super) fn is_needed(args: &RunArgs) -> bool {
    // A child process leaves the reports to its parent.
    let is_child = args.batch.hand_over.is_some() || args.end_with.is_some();
    !is_child && (is_several(args) || args.batch.results.is_some() || args.batch.outputs.paths().are_wanted())
}

/// Whether the command names several campaigns. A directory always counts as several, so that the
/// shape of the JSON does not depend on its content.
fn is_several(args: &RunArgs) -> bool {
    !args.more.is_empty() || args.campaign.as_deref().is_some_and(campaigns::is_directory)
}

/// Runs all campaigns, or the plan.
pub(super) fn run(args: &RunArgs) -> ExitCode {
    let several = is_several(args);
    if several && (args.events.is_some() || args.twice) {
        return report_usage_error(&"--events and --twice apply to a single run\nhelp: name only one campaign");
    }
    let (chosen, mut outputs) = match prepare(args) {
        Ok(prepared) => prepared,
        Err(error) => return report_usage_error(&error),
    };
    let frontend = CommandLine { args, several };
    let Finished { batch, interrupted, bad_usage, printed, .. } =
        match runner::run(&chosen, &args.store, args.time, &mut outputs, &frontend) {
            Ok(finished) => finished,
            Err(error) => return failed(&error),
        };
    let outcome = batch.outcome();
    match (args.json, several) {
        (true, true) => {
            print_json(&Summary { outcome, exit_code: outcome.exit_code(), interrupted, campaigns: printed })
        }
        (true, false) => {}
        (false, _) if args.batch.outputs.known.is_some() => print_summary(&batch_text(&batch)),
        (false, true) => print_summary(&campaigns_text(&batch)),
        (false, false) => {}
    }
    match outputs.end(&batch, show) {
        Ok(()) if bad_usage && outcome != Outcome::Violation => ExitCode::from(EXIT_USAGE),
        written => exit_after(written, outcome),
    }
}

/// Loads every campaign and opens every report file, so that no error in them appears mid-batch.
fn prepare(args: &RunArgs) -> Result<(Vec<Chosen>, Outputs), BatchError> {
    let chosen = match &args.plan {
        Some(path) => vec![campaigns::of_plan(path)?],
        None => campaigns::choose(args.campaign.iter().chain(&args.more), |campaign| {
            campaign.warnings.iter().for_each(|warning| warn(warning));
            match args.sim {
                true => Ok(()),
                false => campaigns::fits_processes(&args.plan_of(campaign, args.seed.unwrap_or_default())),
            }
        })?,
    };
    let shard = args.batch.shard;
    let outputs = Outputs::open(&args.batch.outputs.paths(), args.json, shard.is_some())?;
    let seeds = args.seed.filter(|_| args.runs_max().is_some()).map(|first| args.describe_all_seeds(first));
    let create = |directory| ResultsFile::create(directory, shard, seeds, &chosen, args.plan.as_deref());
    let results = args.batch.results.as_deref().map(create).transpose()?;
    Ok((chosen, outputs.with_results(results)))
}

/// Supplies the batch runner with child processes, and prints its progress.
struct CommandLine<'a> {
    args: &'a RunArgs,
    several: bool,
}

impl Frontend for CommandLine<'_> {
    fn is_several(&self) -> bool {
        self.several
    }

    fn collects_json(&self) -> bool {
        self.several && self.args.json
    }

    fn command_line(&self, campaign: &Chosen) -> String {
        self.args.command(&campaign.typed)
    }

    fn child(&self, index: usize, campaign: &Chosen, time: Option<Duration>) -> Command {
        let mut command = platform::own_command();
        command.args(self.args.child_args(Some(campaign.typed.as_str()).filter(|it| !it.is_empty()), time));
        command.args(verbosity_flag());
        let prints_summary = !self.args.json && (self.several || self.args.batch.outputs.known.is_some());
        if self.collects_json() {
            command.stdout(Stdio::piped());
        } else if prints_summary && verbosity() == Verbosity::Quiet {
            // The summary's verdict is the only line.
            command.stdout(Stdio::null());
        } else if index > 0 {
            print("\n");
        }
        command
    }

    fn no_result(&self, campaign: &str, outcome: Outcome, reason: &str) {
        if self.several {
            announce_wrapped(&format!("\n{campaign}: {}: {reason}\n", outcome.words()));
        }
    }

    fn show(&self, notice: Notice<'_>) {
        show(notice);
    }
}

/// Prints a warning or the GitHub annotations of a batch.
pub(super) fn show(notice: Notice<'_>) {
    match notice {
        Notice::Warning(error) => warn(error),
        Notice::Annotations(commands) => print_verbatim(commands),
        _ => unreachable!("unexpected notice: {notice:?}"),
    }
}

/// Renders the findings, new ones first, followed by the campaigns.
pub(super) fn batch_text(batch: &Night) -> String {
    let notes = batch.notes.iter().map(|note| format!("{note}\n"));
    notes.chain(batch.rows().iter().map(finding_text)).collect::<String>() + &campaigns_text(batch)
}

fn finding_text(row: &Row<'_>) -> String {
    if let (Some(date), Some(finding)) = (row.known_since(), row.finding) {
        return format!("\nknown since {date}: {}; {}\n", row.title(), counted(finding.runs, "run"));
    }
    let seeds = Some(row.seeds()).filter(|seeds| !seeds.is_empty()).map_or(String::new(), |seeds| format!("; {seeds}"));
    let explanation = row.gist();
    let replay = if row.replay().is_empty() { String::new() } else { format!("    replay: {}\n", row.replay()) };
    format!("\n{}: {}{seeds}\n    {explanation}\n{replay}", row.outcome.words(), row.title())
}

/// Renders one line per campaign, followed by the verdict.
fn campaigns_text(batch: &Night) -> String {
    let width = batch.campaigns.iter().map(|tally| tally.campaign.chars().count()).max().unwrap_or_default();
    let mut text = if batch.campaigns.is_empty() { "\n" } else { "\nCampaigns\n" }.to_owned();
    for tally in &batch.campaigns {
        let (campaign, runs, words) = (&tally.campaign, tally.runs(), tally.outcome.words());
        let noun = if runs == 1 { "run" } else { "runs" };
        text += &format!("  {campaign:width$}  {runs:>6} {noun:4}  {words}\n");
    }
    let outcome = batch.outcome();
    text + &format!("verdict: {} (exit code {})\n", outcome.words(), outcome.exit_code())
}
