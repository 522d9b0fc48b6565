//! `hearsay explore`: searches for bugs that need a precisely timed fault.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;

use clap::{Args, ValueEnum};
use hearsay_batch::explore::{Coverage, Explorer, Options, ReportedFinding, Search};
use hearsay_batch::reports::{Outputs, ResultsFile};
use hearsay_batch::{
    BatchError, Chosen, Job, Processes, SearchProgress, SearchSummary, Shard, Variation, choose_all, is_collection,
};
use hearsay_engine::shell_word;
use hearsay_machine::Jobs;
use hearsay_plan::campaign::overrides::Override;
use hearsay_plan::make_plan;
use hearsay_report::batch::Retries;
use hearsay_report::batch::matrix::Matrix;
use hearsay_report::{counted, unavailable_clause};
use hearsay_support::durations::parse_time;
use serde::Serialize;

use super::args::{OUTPUT, OutputArgs, STORE, describe_jobs, set_options};
use super::heartbeat::Heartbeat;
use crate::cli::output::{
    announce_wrapped, exit_after, failed, print_json, print_summary, progress_bar, report_usage_error, warn,
};
use crate::cli::platform::{self, FirewallKind};

/// The number of lines of a counterexample or a log that the summary shows.
const DETAIL_LINES: usize = 6;

/// The arguments of `hearsay explore`.
#[derive(Debug, Args)]
#[command(mut_arg("html", |html| html.help("Write the page with the findings and the table of sites to this file. The default is next to the state")))]
pub(crate) struct ExploreArgs {
    /// A built-in campaign (see `hearsay list`) or a campaign file. Its faults limit the search
    #[arg(value_name = "CAMPAIGN")]
    pub(super) campaign: String,
    /// Try no new site after this time. Replays of a failure may start for another 90 seconds
    #[arg(long = "for", value_name = "TIME", value_parser = parse_time, default_value = "10m")]
    time: Duration,
    /// The number of runs to execute in parallel, or `auto` for as many as their CPU time and memory allow
    #[arg(long, value_name = "J", default_value = "1")]
    jobs: Jobs,
    /// The seed of the search's choices. By default, a random seed is chosen and printed
    #[arg(long, value_name = "S")]
    pub(super) seed: Option<u64>,
    /// Override a key of the campaign or a parameter of its subject, as in `hearsay run`. Can be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    pub(super) set: Vec<Override>,
    /// Try no new site after K findings
    #[arg(long, value_name = "K", value_parser = clap::value_parser!(u16).range(1..))]
    stop_after: Option<u16>,
    /// Search only shard K of N. Each pair of a site and a fault belongs to exactly one shard
    #[arg(long, value_name = "K/N")]
    shard: Option<Shard>,
    /// The file in which the search saves its state, and from which it continues. The default is a
    /// file in the store, whose name depends on the campaign, --set and --shard
    #[arg(long, value_name = "FILE")]
    state: Option<PathBuf>,
    /// The firewall that creates network partitions
    #[arg(long, value_enum, default_value_t)]
    firewall: FirewallKind,
    /// Report `unknown` even if this machine lacks only optional faults, or the sites on disks
    #[arg(long)]
    require_faults: bool,
    /// The directory in which runs are stored
    #[arg(long, value_name = "DIR", default_value = STORE, help_heading = OUTPUT)]
    pub(super) store: PathBuf,
    /// Print the result as one JSON object
    #[arg(long, help_heading = OUTPUT)]
    pub(super) json: bool,
    /// Write the results to a new file in this directory, for `hearsay merge`
    #[arg(long, value_name = "DIR", help_heading = OUTPUT)]
    pub(super) results: Option<PathBuf>,
    #[command(flatten)]
    pub(super) outputs: OutputArgs,
}

/// The result with the paths of its files, as `--json` prints it.
#[derive(Serialize)]
struct Printed<'a> {
    #[serde(flatten)]
    summary: &'a SearchSummary,
    page: String,
    state: String,
}

/// Runs `hearsay explore`.
pub(crate) fn run(args: &ExploreArgs) -> ExitCode {
    if let Err(error) = platform::require_sandbox("an exploration") {
        return failed(&error);
    }
    let (options, search, mut outputs) = match args.prepare() {
        Ok(prepared) => prepared,
        Err(error) => return report_usage_error(&error),
    };
    let processes = match Processes::new(|job: &Job| args.job_command(job, &options), false) {
        Ok(processes) => processes,
        Err(error) => return failed(&error),
    };

    let Options { command, seed, .. } = &options;
    let commit = hearsay_engine::commit();
    let jobs = describe_jobs(options.jobs, options.is_throttled);
    let seconds = args.time.as_secs();
    let shard = args.shard.map_or(String::new(), |shard| format!(", shard {shard}"));
    announce_wrapped(&format!("{command}, seed {seed} for {seconds} s{shard}, {jobs}, commit {commit}\n\n"));

    let bar = progress_bar(None);
    let heartbeat = Heartbeat::new(&args.campaign);
    bar.enable_steady_tick(Duration::from_millis(200));
    let show = |SearchProgress { summary, elapsed, announcements, .. }: SearchProgress<'_>| {
        for line in announcements {
            bar.suspend(|| announce_wrapped(&format!("after {} s, {line}\n", elapsed.as_secs())));
        }

        let status = format!("{}, {}", coverage_text(summary), counted(summary.findings.len() as u64, "finding"));
        heartbeat.set(format!("{}, {status}", counted(summary.runs, "run")));
        bar.set_position(summary.runs);
        bar.set_message(status);
    };
    let summary = Explorer::explore(search, &processes, &mut outputs, &show);
    bar.finish_and_clear();

    let [page, state] = [&args.page(&options), &options.state].map(|path| path.display().to_string());
    let printed = Printed { summary: &summary, page, state };
    if args.json {
        print_json(&printed);
    } else {
        print_summary(&summary_text(&printed));
    }
    exit_after(outputs.complete(&summary.batch, &Matrix::default(), super::batch::show), summary.outcome)
}

impl ExploreArgs {
    /// Loads the campaign and the state and opens the reports, so that no error appears mid-search.
    fn prepare(&self) -> Result<(Options, Search, Outputs), String> {
        let describe = |error: BatchError| error.to_string();
        if is_collection(&self.campaign) {
            return Err(format!("{} stands for several campaigns\nhelp: name one campaign", self.campaign));
        }
        hearsay_batch::freeze_inputs().map_err(describe)?;
        let chosen = choose_all([&self.campaign], Variation::new(&self.set, &[], false)).map_err(describe)?;
        let campaign = chosen[0].campaign.clone().expect("the argument is a campaign");
        if campaign.script.is_some() {
            return Err(format!(
                "{} is a scenario, so it has no faults to search\nhelp: repeat it with `hearsay run --seeds`",
                self.campaign
            ));
        }
        for warning in &campaign.warnings {
            warn(warning);
        }
        super::real::check_plan(&make_plan(&campaign, 0))?;

        let mut options = Options::from_campaign(&campaign, &self.set, self.shard, &self.store, self.time);
        options.seed = self.seed.unwrap_or_else(super::random_seed);
        options.jobs = self.jobs.clusters_max();
        options.is_throttled = self.jobs == Jobs::Auto;
        options.stop_after = self.stop_after.map(usize::from);
        options.disk_problem = platform::disk_problem();
        options.require_faults = self.require_faults;
        options.link_problem = platform::link_problem();
        options.state = self.state.clone().unwrap_or(options.state);
        options.command =
            format!("hearsay explore {}{}", shell_word(Path::new(&self.campaign)), set_options(&self.set));

        super::explore_outputs::check(self, &options.state, &self.page(&options))?;
        let search = Search::from_campaign(campaign, options.clone()).map_err(describe)?;
        let outputs = self.open_outputs(&options, &chosen).map_err(describe)?;
        Ok((options, search, outputs))
    }

    fn page(&self, options: &Options) -> PathBuf {
        self.outputs.html.clone().unwrap_or_else(|| options.state.with_extension("html"))
    }

    fn open_outputs(&self, options: &Options, chosen: &[Chosen]) -> Result<Outputs, BatchError> {
        let mut paths = self.outputs.paths();
        paths.html = Some(self.page(options));
        let outputs = Outputs::open(&paths, self.json, self.shard.is_some())?;

        let create =
            |directory| ResultsFile::begin(directory, self.shard, Some("an exploration".to_owned()), chosen, None);
        Ok(outputs.with_results(self.results.as_deref().map(create).transpose()?))
    }

    /// Returns the child process that runs the plan of a job.
    fn job_command(&self, job: &Job, options: &Options) -> Command {
        let firewall = self.firewall.to_possible_value().expect("every kind of firewall has a name");
        let mut command = platform::own_command();
        command.args(["run", "--json", "--quiet", "--firewall", firewall.get_name(), "--plan"]).args(&job.plan);
        command.arg("--store").arg(&self.store).envs(options.secrets.iter().map(|(name, it)| (name, it.expose())));
        command
    }
}

fn coverage_text(summary: &SearchSummary) -> String {
    let Coverage { sites, pairs, tried, .. } = summary.coverage;
    format!("{}, {tried} of {pairs} pairs tried", counted(sites as u64, "site"))
}

fn summary_text(Printed { summary, page, state }: &Printed<'_>) -> String {
    let mut text: String = summary.findings.iter().map(finding_text).collect();
    text += "\n";
    text.extend(summary.problems.iter().map(|problem| format!("problem: {problem}\n")));
    text.extend(summary.notes.iter().map(|note| format!("{note}\n")));

    let faults = counted(summary.coverage.injected, "fault");
    let runs = counted(summary.runs, "run");
    text += &format!("this search: {runs}, {faults} at sites\n");
    text += &format!("all searches: {}, {} failed\n", coverage_text(summary), summary.coverage.failed);
    text + &format!(
        "state: {state}\nevidence: {page}\nverdict: {} (exit code {}){}; {} of {} pairs tried\n",
        summary.outcome.words(),
        summary.exit_code,
        unavailable_clause(&summary.batch.campaigns),
        summary.coverage.tried,
        summary.coverage.pairs
    )
}

fn finding_text(finding: &ReportedFinding) -> String {
    let ReportedFinding { sentence, replay, .. } = finding;
    if let Some(date) = &finding.known_since {
        return format!("\nknown since {date}: {sentence}\n    replay: {replay}\n");
    }

    let details: String =
        finding.details.lines().take(DETAIL_LINES).map(|line| format!("    {}\n", line.trim())).collect();
    let replays = match finding.replays {
        Retries { times: 0, .. } => "the search ended before it was confirmed".to_owned(),
        Retries { times, found } => format!("reproduced in {found} of {}", counted(times, "replay")),
    };
    let outcome = finding.outcome.words();
    let runs = counted(finding.runs, "run");
    format!("\n{outcome}: {sentence}\n{details}    seen in {runs}; {replays}\n    replay: {replay}\n")
}
