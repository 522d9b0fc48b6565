//! `hearsay run` with several campaigns or with report files. This is called a batch, and a
//! [`BatchTally`] holds its results. Each campaign runs in a child process, unless the campaigns share
//! a pool of runs ([`pooled`]).

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use hearsay_batch::reports::{Notice, OutputPaths, Outputs, ResultsFile};
use hearsay_batch::{
    BatchError, Chosen, Finished, Frontend, Variation, check_process_count, choose_all, is_collection, of_plan,
    run_in_sequence,
};
use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_machine::Jobs;
use hearsay_report::batch::Row;
use hearsay_report::batch::matrix::Matrix;
use hearsay_report::{BatchTally, CampaignTally, Layout, counted, unavailable_clause};
use serde::Serialize;
use serde_json::Value;

use super::args::RunArgs;
use super::heartbeat::Heartbeat;
use super::pooled;
use crate::cli::output::{
    Verbosity, announce, announce_wrapped, exit_after, failed, print, print_json, print_summary, print_verbatim,
    report_usage_error, verbosity, verbosity_flag, warn,
};
use crate::cli::platform;

/// The result of several campaigns or configurations, as `--json` prints it.
#[derive(Debug, Serialize)]
struct Summary<'a> {
    outcome: Outcome,
    exit_code: u8,
    interrupted: bool,
    /// The JSON output of each campaign or configuration.
    campaigns: Vec<Value>,
    #[serde(skip_serializing_if = "Matrix::is_empty")]
    matrix: &'a Matrix,
    /// The HTML page of the matrix.
    #[serde(skip_serializing_if = "Option::is_none")]
    page: Option<String>,
}

/// Whether the command needs the batch runner, because it has several campaigns or report files.
pub(super) fn is_needed(args: &RunArgs) -> bool {
    // A child process leaves the reports to its parent.
    !args.is_child() && (is_several(args) || args.batch.results.is_some() || args.batch.outputs.paths().are_wanted())
}

/// Whether the command names several campaigns or configurations. A directory, `:all` and a matrix
/// always count as several, so that the shape of the JSON does not depend on their content.
pub(super) fn is_several(args: &RunArgs) -> bool {
    !args.more.is_empty() || !args.matrix.is_empty() || args.campaign.as_deref().is_some_and(is_collection)
}

/// Whether the runs of all campaigns share one pool. The simulated seeds of one campaign already
/// use every job.
fn is_pooled(args: &RunArgs) -> bool {
    let has_idle_jobs =
        args.jobs.is_some_and(|jobs| jobs != Jobs::Fixed(1)) && !(args.sim && args.runs_max().is_some());
    !args.matrix.is_empty() || (is_several(args) && has_idle_jobs)
}

/// Runs all campaigns, or the plan.
pub(super) fn run(args: &RunArgs) -> ExitCode {
    let several = is_several(args);
    if several && (args.events.is_some() || args.twice) {
        return report_usage_error(&"--events and --twice apply to a single run\nhelp: name only one campaign");
    }
    if args.require_marks && is_pooled(args) {
        return report_usage_error(
            &"--require-coverage cannot be combined with single runs in parallel\nhelp: add --seeds, or remove --jobs",
        );
    }

    let mut paths = args.batch.outputs.paths();
    let page = (!args.matrix.is_empty())
        .then(|| paths.html.get_or_insert_with(|| pooled::default_page(args)).display().to_string());
    let prepared = choose(args).and_then(|chosen| {
        super::check_outputs(args)?;
        let outputs = open_outputs(args, &paths, &chosen).map_err(|error| error.to_string())?;
        Ok((chosen, outputs))
    });
    let (chosen, mut outputs) = match prepared {
        Ok(prepared) => prepared,
        Err(error) => return report_usage_error(&error),
    };

    let width = chosen.iter().map(|chosen| chosen.name.chars().count()).max().unwrap_or(0);
    let finished = match is_pooled(args) {
        true => pooled::run(args, &chosen, &mut outputs),
        false => run_in_sequence(
            &chosen,
            &args.store,
            args.time,
            &mut outputs,
            &CommandLine { args, several, width, heartbeat: OnceCell::new() },
        ),
    };
    let Finished { batch, matrix, interrupted, bad_usage, printed, .. } = match finished {
        Ok(finished) => finished,
        Err(error) => return failed(&error),
    };

    let outcome = batch.outcome();
    match (args.json, several) {
        (true, true) => {
            let exit_code = outcome.exit_code();
            print_json(&Summary { outcome, exit_code, interrupted, campaigns: printed, matrix: &matrix, page })
        }
        (true, false) => {}
        (false, _) if args.batch.outputs.known.is_some() || is_pooled(args) => {
            let were_listed = if is_pooled(args) { pooled::lists_passes(args) } else { several };
            print_batch(&batch, &matrix, page.as_deref(), !were_listed || verbosity() == Verbosity::Verbose)
        }
        (false, true) if verbosity() == Verbosity::Verbose => print_summary(&campaigns_text(&batch, true)),
        (false, true) => {
            announce_wrapped(&batch.coverage_text(false));
            print_summary(&campaigns_text(&batch, false));
        }
        (false, false) => {}
    }

    match outputs.complete(&batch, &matrix, show) {
        Ok(()) if bad_usage && outcome != Outcome::Violation => ExitCode::from(EXIT_USAGE),
        written => exit_after(written, outcome),
    }
}

/// Loads and validates every campaign and configuration, so that no error appears mid-batch.
fn choose(args: &RunArgs) -> Result<Vec<Chosen>, String> {
    let variation = Variation::new(&args.set, &args.matrix, args.swarm);
    let chosen = match &args.plan {
        Some(path) => of_plan(path).map(|chosen| vec![chosen]),
        None => choose_all(args.campaign.iter().chain(&args.more), variation),
    };
    let chosen = chosen.map_err(|error| error.to_string())?;
    let mut warnings = BTreeSet::new();
    for (name, campaign) in chosen.iter().filter_map(|chosen| Some((&chosen.name, chosen.campaign.as_ref()?))) {
        for warning in campaign.warnings.iter().filter(|warning| warnings.insert((*warning).clone())) {
            warn(warning);
        }
        let plan = || args.plan_of(campaign, args.seed.unwrap_or_default());
        // A campaign that has its own process fails without affecting the others.
        let checked = match (is_pooled(args), args.sim) {
            (true, true) => super::check_simulated(&plan()),
            (true, false) => super::real::check_plan(&plan()),
            (false, true) => Ok(()),
            (false, false) => check_process_count(&plan()).map_err(|error| error.to_string()),
        };
        checked.map_err(|error| if is_pooled(args) { format!("{name}: {error}") } else { error })?;
    }
    Ok(chosen)
}

/// Opens every report file, so that no error in them appears mid-batch.
fn open_outputs(args: &RunArgs, paths: &OutputPaths, chosen: &[Chosen]) -> Result<Outputs, BatchError> {
    let shard = args.batch.shard;
    let outputs = Outputs::open(paths, args.json, shard.is_some())?;
    let seeds = if args.runs_max().is_some() { args.seed.map(|first| args.describe_all_seeds(first)) } else { None };
    let create = |directory| ResultsFile::begin(directory, shard, seeds, chosen, args.plan.as_deref());
    Ok(outputs.with_results(args.batch.results.as_deref().map(create).transpose()?))
}

/// Supplies the batch runner with child processes, and prints its progress.
struct CommandLine<'a> {
    args: &'a RunArgs,
    several: bool,
    /// The length of the longest name of a campaign.
    width: usize,
    /// Its thread starts with the first child, after the signals have been blocked.
    heartbeat: OnceCell<Heartbeat>,
}

impl CommandLine<'_> {
    /// Returns whether the output of a campaign is shown only if it does not pass.
    fn is_brief(&self) -> bool {
        self.several && !self.args.json && verbosity() == Verbosity::Normal
    }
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
        self.heartbeat.get_or_init(|| Heartbeat::new("the batch")).set(format!(
            "campaign {}, {}",
            index + 1,
            campaign.name
        ));
        if self.collects_json() || self.is_brief() {
            command.stdout(Stdio::piped());
        } else if prints_summary && verbosity() == Verbosity::Quiet {
            // The summary's verdict is the only line.
            command.stdout(Stdio::null());
        } else if index > 0 {
            print("\n");
        }
        command
    }

    fn ended(&self, tally: &CampaignTally, printed: &[u8]) {
        match tally.outcome {
            _ if !self.is_brief() => {}
            Outcome::AsExpected => print(&campaign_line(tally, self.width)),
            _ => print(&format!("\n{}\n", String::from_utf8_lossy(printed))),
        }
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
    }
}

/// Prints the findings, new ones first, followed by the table of the matrix or by the campaigns.
/// `page` is the path of the matrix's HTML page. Without `lists_passes`, the campaigns that passed are only counted.
pub(super) fn print_batch(batch: &BatchTally, matrix: &Matrix, page: Option<&str>, lists_passes: bool) {
    let notes: String = batch.notes.iter().map(|note| format!("{note}\n")).collect();
    announce_wrapped(
        &(notes + &findings_text(&batch.rows()) + &batch.coverage_text(verbosity() == Verbosity::Verbose)),
    );
    if !matrix.is_empty() {
        // In a file or a pipe, each configuration stays on one line.
        let width = std::io::stdout().is_terminal().then(|| Layout::terminal().width());
        announce(&format!("\n{}", matrix.text(width)));
    }
    if let Some(page) = page {
        announce(&format!("page with the counterexamples: {page}\n"));
    }
    // Merged results can have both a matrix and other campaigns.
    let is_all_shown = !matrix.is_empty() && matrix.configurations.len() == batch.campaigns.len();
    print_summary(&if is_all_shown { verdict_text(batch) } else { campaigns_text(batch, lists_passes) });
}

/// Renders the findings. The new findings that have the same run as their example share its commands.
fn findings_text(rows: &[Row<'_>]) -> String {
    let mut groups: Vec<Vec<&Row<'_>>> = Vec::new();
    for row in rows {
        let is_together = |other: &Row<'_>| {
            let are_new = row.known_since().or(other.known_since()).is_none();
            are_new && !row.replay().is_empty() && (row.campaign, row.replay()) == (other.campaign, other.replay())
        };
        match groups.iter_mut().find(|group| is_together(group[0])) {
            Some(group) => group.push(row),
            None => groups.push(vec![row]),
        }
    }
    groups.iter().map(|group| group_text(group)).collect()
}

fn group_text(rows: &[&Row<'_>]) -> String {
    let first = rows[0];
    if let Some(date) = first.known_since()
        && let Some(finding) = first.finding
    {
        return format!("\nknown since {date}: {}; {}\n", first.title(), counted(finding.runs, "run"));
    }
    let finding = |row: &&Row<'_>| {
        let seeds =
            Some(row.seeds()).filter(|seeds| !seeds.is_empty()).map_or(String::new(), |seeds| format!("; {seeds}"));
        format!("{}: {}{seeds}\n    {}\n", row.outcome.words(), row.title(), row.gist())
    };
    let replay = if first.replay().is_empty() { String::new() } else { format!("    replay: {}\n", first.replay()) };
    // Merged results can name runs that are on other machines.
    let stored = first.finding.map(|finding| &finding.example.directory).filter(|run| Path::new(run).is_dir());
    let evidence = stored.map_or(String::new(), |run| format!("    evidence: {run}\n"));
    format!("\n{}{evidence}{replay}", rows.iter().map(finding).collect::<String>())
}

/// Renders one line per campaign, followed by the verdict. Without `lists_passes`, the campaigns that passed share a line.
fn campaigns_text(batch: &BatchTally, lists_passes: bool) -> String {
    let (listed, passed): (Vec<_>, Vec<_>) =
        batch.campaigns.iter().partition(|tally| lists_passes || tally.outcome != Outcome::AsExpected);
    let width = listed.iter().map(|tally| tally.campaign.chars().count()).max().unwrap_or_default();
    let mut text = if listed.is_empty() { "\n" } else { "\nCampaigns\n" }.to_owned();
    text.extend(listed.iter().map(|tally| campaign_line(tally, width)));
    if !passed.is_empty() {
        text += &format!("{} of {} as expected\n", passed.len(), counted(batch.campaigns.len() as u64, "campaign"));
    }
    text + &verdict_text(batch)
}

fn campaign_line(tally: &CampaignTally, width: usize) -> String {
    let noun = if tally.runs() == 1 { "run" } else { "runs" };
    format!("  {:width$}  {:>6} {noun:4}  {}\n", tally.campaign, tally.runs(), tally.outcome.words())
}

fn verdict_text(batch: &BatchTally) -> String {
    let outcome = batch.outcome();
    format!(
        "verdict: {} (exit code {}){}\n",
        outcome.words(),
        outcome.exit_code(),
        unavailable_clause(&batch.campaigns)
    )
}
