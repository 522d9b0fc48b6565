//! The arguments of `hearsay run`, and the plans, seeds and replay commands derived from them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{ArgGroup, Args, ValueEnum};
use hearsay_batch::reports::OutputPaths;
use hearsay_batch::seeds::SeedLoop;
use hearsay_batch::seeds::pool::Pool;
use hearsay_batch::{Chosen, Recorder, Seeds, Shard};
use hearsay_engine::shell_word;
use hearsay_machine::Jobs;
use hearsay_plan::campaign::overrides::{Axis, Override, OverrideError};
use hearsay_plan::campaign::{Campaign, load_with};
use hearsay_plan::{Plan, SwarmMode, make_plan, make_swarm_plan};
use hearsay_report::counted;
use hearsay_support::durations::parse_time;

use crate::cli::paths;
use crate::cli::platform::{DiskKind, FirewallKind};

/// The default store.
pub(super) const STORE: &str = "store";
/// The maximum number of runs per campaign.
const SEEDS_MAX: u64 = 100_000;

// These are the headings of the options in `--help`.
const PLAN: &str = "Plan";
const BATCH: &str = "Many runs";
const REAL: &str = "Real processes";
const SIMULATOR: &str = "Simulator";
pub(super) const OUTPUT: &str = "Output";

/// The arguments of `hearsay run`.
#[derive(Clone, Debug, Args)]
#[group(skip)]
#[command(group = ArgGroup::new("many").args(["seeds", "time"]).multiple(true))]
pub(crate) struct RunArgs {
    /// A built-in campaign (see `hearsay list`), a campaign file, or a stored run such as `latest`.
    /// SUBJECT:WORKLOAD runs a promised workload of a subject, and SUBJECT:all runs each of them
    #[arg(value_name = "CAMPAIGN", required_unless_present = "plan", conflicts_with = "plan")]
    pub(crate) campaign: Option<String>,
    /// More campaigns. A directory selects all campaign files in it
    #[arg(value_name = "CAMPAIGN", conflicts_with = "plan")]
    pub(crate) more: Vec<String>,
    /// The seed that generates the faults and operations. By default, a random seed is chosen and
    /// printed
    #[arg(long, value_name = "S", conflicts_with = "plan", help_heading = PLAN)]
    pub(crate) seed: Option<u64>,
    /// Run N consecutive seeds and print one summary
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=SEEDS_MAX), conflicts_with = "plan")]
    #[arg(help_heading = BATCH)]
    pub(crate) seeds: Option<u64>,
    /// For each seed, use a random subset of the campaign's faults and operations, and vary the
    /// settings in its `swarm` section
    #[arg(long, conflicts_with = "plan", help_heading = PLAN)]
    pub(crate) swarm: bool,
    /// Give every seed of a subject's standard campaign the plain shape, instead of varying its
    /// settings, load and faults
    #[arg(long, conflicts_with_all = ["plan", "swarm"], help_heading = PLAN)]
    pub(crate) no_swarm: bool,
    /// Override a key of the campaign or a parameter of its subject, such as write_level=one. KEY is
    /// a dotted path or its last components, and VALUE is YAML. Can be repeated
    #[arg(long, value_name = "KEY=VALUE", conflicts_with = "plan", help_heading = PLAN)]
    pub(crate) set: Vec<Override>,
    /// Run the campaign with each of these values, and print a table that compares the verdicts. If
    /// repeated, every combination runs
    #[arg(long, value_name = "KEY=A,B", conflicts_with_all = ["plan", "twice", "events", "require_marks"])]
    #[arg(help_heading = BATCH)]
    pub(crate) matrix: Vec<Axis>,
    /// Start no new run after this time. Without --seeds, run as many seeds as fit
    #[arg(long = "for", value_name = "TIME", value_parser = parse_time, conflicts_with = "plan")]
    #[arg(help_heading = BATCH)]
    pub(crate) time: Option<Duration>,
    /// Replay a saved plan, or the plan of a stored run such as `latest`
    #[arg(long, value_name = "FILE", value_parser = paths::resolve_plan, help_heading = PLAN)]
    pub(crate) plan: Option<PathBuf>,
    /// The firewall that creates network partitions
    #[arg(long, value_enum, default_value_t, help_heading = REAL)]
    pub(crate) firewall: FirewallKind,
    /// The kind of disk that holds the nodes' data
    #[arg(long, value_enum, default_value_t, help_heading = REAL)]
    pub(crate) disks: DiskKind,
    /// Report `unknown` even if a kind of fault that this machine cannot inject is listed under `faults.optional`
    #[arg(long, help_heading = REAL)]
    pub(crate) require_faults: bool,
    /// The directory in which runs are stored
    #[arg(long, value_name = "DIR", default_value = STORE, help_heading = OUTPUT)]
    pub(crate) store: PathBuf,
    /// Print the verdict as one JSON object
    #[arg(long, help_heading = OUTPUT)]
    pub(crate) json: bool,
    /// Keep the nodes' data directories even if the result is as expected
    #[arg(long, help_heading = REAL)]
    pub(crate) keep_data: bool,
    /// Run in the deterministic simulator, in virtual time, instead of on real processes
    #[arg(long, conflicts_with_all = ["firewall", "disks", "keep_data"], help_heading = SIMULATOR)]
    pub(crate) sim: bool,
    /// The number of runs to execute in parallel, or `auto` for as many as their CPU time and memory
    /// allow. The default is 1 on real processes, and one per CPU core with --sim
    #[arg(long, value_name = "J", conflicts_with = "plan", help_heading = BATCH)]
    pub(crate) jobs: Option<Jobs>,
    /// Start no new run after K runs had an unexpected result
    #[arg(long, value_name = "K", value_parser = clap::value_parser!(u64).range(1..), requires = "many")]
    #[arg(help_heading = BATCH)]
    pub(crate) stop_after: Option<u64>,
    /// Start no new run after a run shows this finding, even if the campaign expects it. Give a
    /// kind such as stale-read, a model, or "model: kind" as in the summary
    #[arg(long, value_name = "FINDING", requires = "many", help_heading = BATCH)]
    pub(crate) stop_on: Option<String>,
    /// Replay each failed run on real processes N times, and report how often the failure recurs
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000), requires = "many", conflicts_with = "sim")]
    #[arg(help_heading = BATCH)]
    pub(crate) retry: Option<u64>,
    /// Also store the simulated runs whose result is as expected
    #[arg(long, requires_all = ["sim", "many"], help_heading = SIMULATOR)]
    pub(crate) store_all: bool,
    /// Enable this planted bug in every node (see `hearsay planted`)
    #[cfg(feature = "planted-bugs")]
    #[arg(long, value_name = "BUG", value_parser = hearsay_node::cli::bug_name, help_heading = PLAN)]
    pub(crate) plant: Option<String>,
    /// Check determinism: simulate the plan twice, and show the first event that differs
    #[arg(long, requires = "sim", conflicts_with_all = ["seeds", "events"], help_heading = SIMULATOR)]
    pub(crate) twice: bool,
    /// Write every event of the run to this file, for `hearsay trace --compare`
    #[arg(long, value_name = "FILE", requires = "sim", conflicts_with = "seeds", help_heading = SIMULATOR)]
    pub(crate) events: Option<PathBuf>,
    /// Report `unknown` unless the runs hit every coverage probe. The probes mark rarely taken
    /// branches in the node's code
    #[arg(long = "require-coverage", visible_alias = "require-marks", requires = "sim", help_heading = SIMULATOR)]
    pub(crate) require_marks: bool,
    #[command(flatten)]
    pub(crate) batch: BatchArgs,
    /// Exit when this parent process exits
    #[arg(long, value_name = "PID", hide = true)]
    pub(crate) end_with: Option<i32>,
}

/// The options for batches.
#[derive(Clone, Debug, Default, Args)]
#[group(skip)]
pub(crate) struct BatchArgs {
    #[command(flatten)]
    pub(crate) outputs: OutputArgs,
    /// Write the results to a new file in this directory, for `hearsay merge`
    #[arg(long, value_name = "DIR", help_heading = OUTPUT)]
    pub(crate) results: Option<PathBuf>,
    /// Run only shard K of N. Each seed belongs to exactly one shard. All shards need the same
    /// --seed
    #[arg(long, value_name = "K/N", requires_all = ["seed", "many"], help_heading = BATCH)]
    pub(crate) shard: Option<Shard>,
    /// Exit with code 4 (nothing ran) if fewer than N runs of a campaign reach a verdict
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..), requires = "many")]
    #[arg(help_heading = BATCH)]
    pub(crate) at_least: Option<u64>,
    /// Write the tally of the runs to this file, or with `-` to the socket of the parent process
    #[arg(long, value_name = "FILE", hide = true)]
    pub(crate) hand_over: Option<PathBuf>,
}

/// Reports for continuous integration.
#[derive(Clone, Debug, Default, Args)]
#[group(skip)]
pub(crate) struct OutputArgs {
    /// Write a JUnit report with one test case per campaign and model
    #[arg(long, value_name = "FILE", help_heading = OUTPUT)]
    pub(crate) junit: Option<PathBuf>,
    /// Append a Markdown summary to this file, worst findings first. The default is
    /// $GITHUB_STEP_SUMMARY, if it is set
    #[arg(long, value_name = "FILE", help_heading = OUTPUT)]
    pub(crate) summary: Option<PathBuf>,
    /// Write an HTML page with all findings and the table of --matrix. It links to the reports of the
    /// runs that are available locally
    #[arg(long, value_name = "FILE", help_heading = OUTPUT)]
    pub(crate) html: Option<PathBuf>,
    /// Track known findings in this file across batches, and report new findings first. A shard
    /// only reads the file; `hearsay merge` updates it
    #[arg(long, value_name = "FILE", help_heading = OUTPUT)]
    pub(crate) known: Option<PathBuf>,
}

impl OutputArgs {
    pub(crate) fn paths(&self) -> OutputPaths {
        let mut paths = OutputPaths::default();
        OutputArgs { junit: paths.junit, summary: paths.summary, html: paths.html, known: paths.known } = self.clone();
        paths
    }
}

impl RunArgs {
    /// Whether a batch started this process.
    pub(crate) fn is_child(&self) -> bool {
        self.batch.hand_over.is_some()
    }

    /// Returns the options that a replay needs in addition to the plan, each with a leading space.
    pub(crate) fn replay_options(&self) -> String {
        let mut options = String::new();
        if self.firewall != FirewallKind::default() {
            let value = self.firewall.to_possible_value().expect("every kind of firewall has a name");
            options.push_str(&format!(" --firewall {}", value.get_name()));
        }
        options.push_str(&self.disks_option());
        options.push_str(self.require_faults_option());
        if self.store != Path::new(STORE) {
            options.push_str(&format!(" --store {}", shell_word(&self.store)));
        }
        options
    }

    /// Returns the `--disks` option with a leading space, unless it has its default value.
    fn disks_option(&self) -> String {
        let value = self.disks.to_possible_value().expect("every kind of disk has a name");
        if self.disks == DiskKind::default() { String::new() } else { format!(" --disks {}", value.get_name()) }
    }

    /// Returns the `--require-faults` option with a leading space, if it can affect a replay.
    fn require_faults_option(&self) -> &'static str {
        if self.require_faults && !self.sim { " --require-faults" } else { "" }
    }

    /// Returns the name of the planted bug. It is always `None` without the feature `planted-bugs`.
    pub(crate) fn planted(&self) -> Option<String> {
        #[cfg(feature = "planted-bugs")]
        return self.plant.clone();
        #[cfg(not(feature = "planted-bugs"))]
        None
    }

    /// Returns the `--plant` option with a leading space, or an empty string.
    pub(crate) fn plant_option(&self) -> String {
        self.planted().map_or_else(String::new, |bug| format!(" --plant {bug}"))
    }

    /// Returns the `--set` options without passwords, each with a leading space.
    pub(crate) fn set_options(&self) -> String {
        set_options(&self.set)
    }

    /// Appends the `--set` options to the one-line description of a run.
    pub(crate) fn with_settings(&self, about: String) -> String {
        if self.set.is_empty() { about } else { format!("{about}; with{}", self.set_options()) }
    }

    /// Loads a campaign and applies the `--set` options.
    pub(crate) fn load(&self, campaign: &str) -> Result<Campaign, OverrideError> {
        load_with(campaign, &self.set, self.swarm)
    }

    /// Returns the options that run only this campaign or configuration.
    pub(crate) fn of_configuration(&self, chosen: &Chosen) -> RunArgs {
        let campaign = Some(chosen.typed.clone());
        let set = chosen.overrides.clone();
        RunArgs { campaign, more: Vec::new(), set, matrix: Vec::new(), ..self.clone() }
    }

    /// Returns how many of `total` runs execute at the same time.
    pub(crate) fn parallel_runs(&self, total: u64) -> usize {
        let jobs = if self.sim {
            self.jobs.unwrap_or(Jobs::Auto).simulations()
        } else {
            self.jobs.map_or(1, Jobs::clusters_max)
        };
        jobs.min(usize::try_from(total).unwrap_or(usize::MAX))
    }

    /// Returns the pool for `total` runs.
    pub(crate) fn pool(&self, total: u64) -> Pool {
        let mut pool = Pool::new(self.parallel_runs(total));
        pool.is_throttled = !self.sim && self.jobs == Some(Jobs::Auto);
        pool.retries = self.retry.unwrap_or(0);
        pool
    }

    /// Adds the planted bug to the plan.
    pub(crate) fn plant(&self, mut plan: Plan) -> Plan {
        plan.planted = self.planted().or(plan.planted);
        plan
    }

    pub(crate) fn swarm_mode(&self) -> SwarmMode {
        match (self.swarm, self.no_swarm) {
            (true, _) => SwarmMode::Subsets,
            (_, true) => SwarmMode::Off,
            _ => SwarmMode::Shapes,
        }
    }

    /// Returns the option that selects the [`SwarmMode`], unless that is the default.
    pub(crate) fn swarm_option(&self) -> Option<&'static str> {
        self.swarm.then_some("--swarm").or(self.no_swarm.then_some("--no-swarm"))
    }

    /// Returns the plan of a seed. A standard campaign keeps its plain shape.
    pub(crate) fn plan_of(&self, campaign: &Campaign, seed: u64) -> Plan {
        self.plant(if self.swarm { make_swarm_plan(campaign, seed) } else { make_plan(campaign, seed) })
    }

    /// Returns the maximum number of runs, or `None` for a single run without a summary.
    pub(crate) fn runs_max(&self) -> Option<u64> {
        self.seeds.or(self.time.map(|_| SEEDS_MAX))
    }

    /// Describes the seeds, time limit and shard, for the heading.
    pub(crate) fn describe_seeds(&self, first: u64) -> String {
        let swarm = self.swarm_option().map(|option| format!(", with {option}")).unwrap_or_default();
        let time = self.time.map_or(String::new(), |time| format!(" for {:.0} s", time.as_secs_f64()));
        let seeds = self.seeds.map_or("seeds".to_owned(), |count| counted(count, "seed"));
        format!("{seeds} from {first}{time}{swarm}{}", self.describe_shard())
    }

    /// Returns the replay command of the campaign, to which a seed is appended.
    pub(crate) fn replay_prefix(&self, campaign: &str) -> String {
        let word = shell_word(Path::new(campaign));
        let sim = if self.sim { " --sim" } else { "" };
        let swarm = self.swarm_option().map(|option| format!(" {option}")).unwrap_or_default();
        format!(
            "hearsay run {word}{}{sim}{swarm}{}{}{} --seed",
            self.set_options(),
            self.disks_option(),
            self.require_faults_option(),
            self.plant_option()
        )
    }

    /// Returns the seeds of this command from `first` on.
    pub(crate) fn seed_range(&self, first: u64) -> Seeds {
        Seeds::new(first, self.runs_max().unwrap_or(1), self.batch.shard)
    }

    /// The loop over this command's seeds of the campaign, from `first` on.
    pub(crate) fn seed_loop(&self, campaign: &str, first: u64) -> SeedLoop {
        let mut seed_loop = SeedLoop::new(campaign, self.seed_range(first), self.replay_prefix(campaign));
        seed_loop.time = self.time;
        seed_loop.stop_after = self.stop_after;
        seed_loop.stop_on.clone_from(&self.stop_on);
        seed_loop
    }

    /// An empty tally for this command's runs.
    pub(crate) fn recorder(&self) -> Recorder {
        let campaign = self.campaign.as_deref().unwrap_or_default();
        let replay_prefix = self.campaign.as_ref().map(|campaign| self.replay_prefix(campaign));
        Recorder::new(campaign, &self.command(campaign), replay_prefix, self.batch.at_least)
    }

    /// Checks that the requested shard contains at least one seed.
    pub(crate) fn check_shard(&self) -> Result<(), String> {
        match (self.batch.shard, self.seed) {
            (Some(shard), Some(first)) if self.seed_range(first).count() == 0 => Err(format!(
                "shard {shard} contains none of the {}\nhelp: raise --seeds, or use fewer shards",
                self.describe_all_seeds(first)
            )),
            _ => Ok(()),
        }
    }

    /// Describes the seeds of all shards together.
    pub(crate) fn describe_all_seeds(&self, first: u64) -> String {
        let swarm = match self.swarm_mode() {
            SwarmMode::Off => ", plain shapes",
            SwarmMode::Shapes => "",
            SwarmMode::Subsets => ", a swarm",
        };
        let count = self.seeds.map_or(String::new(), |count| format!("{count} "));
        format!("{count}seeds from {first}{swarm}")
    }

    /// Describes the shard, or returns an empty string if there is none.
    pub(crate) fn describe_shard(&self) -> String {
        self.batch.shard.map_or_else(String::new, |shard| format!(", shard {shard}"))
    }
}

/// Describes the number of parallel runs, for a heading.
pub(super) fn describe_jobs(jobs: usize, is_throttled: bool) -> String {
    format!("{}{jobs} in parallel", if is_throttled { "up to " } else { "" })
}

/// Returns `--set` options without passwords, each with a leading space.
pub(super) fn set_options(overrides: &[Override]) -> String {
    let settings = overrides.iter().map(|setting| setting.concealed().to_string());
    settings.map(|setting| format!(" --set {}", shell_word(Path::new(&setting)))).collect()
}
