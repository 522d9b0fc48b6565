//! Validates the command after `--`, and divides its options between this process and the shards.

use std::path::PathBuf;
use std::time::Duration;

use clap::parser::ValueSource;
use clap::{ArgMatches, CommandFactory, FromArgMatches};
use hearsay_batch::reports::OutputPaths;
use hearsay_batch::{Variation, check_process_count, choose_all, is_collection};
use hearsay_kubernetes::Batch;
use hearsay_plan::campaign::Campaign;
use hearsay_plan::{Plan, make_plan};

use super::KubernetesArgs;
use crate::cli::output::warn;
use crate::cli::run::explore::ExploreArgs;
use crate::cli::run::{RunArgs, check_simulated, pooled, random_seed, warn_about_unchecked_guarantees};
use crate::cli::{Cli, Command, paths};

/// The options that this process applies. The shards get all others.
const LOCAL_OPTIONS: [&str; 9] = ["seed", "store", "json", "junit", "summary", "html", "known", "results", "at-least"];
/// A shorter deadline could expire between two extensions.
const ABANDON_AFTER_MIN: Duration = Duration::from_secs(10);

/// Returns why an option cannot be used, and what to do instead.
fn refusal(option: &str) -> Option<(&'static str, &'static str)> {
    Some(match option {
        "plan" | "twice" | "events" => ("it applies to a single run", "run that command locally"),
        "shard" => ("each pod gets its own shard", "remove it, and use --shards"),
        "require-coverage" => ("the coverage of shards is not merged", "run that command locally"),
        "stop-on" => ("merged results omit expected findings", "expect the model to hold, and use --stop-after"),
        "state" => ("each shard has its own state in the store", "choose the directory of the states with --store"),
        "quiet" | "verbose" => ("the output of the shards is not shown", "put it before `--`"),
        "hand-over" | "end-with" => ("it is internal", "remove it"),
        _ => return None,
    })
}

/// A batch with the options for its reports.
#[derive(Default)]
pub(super) struct Task {
    pub(super) batch: Batch,
    pub(super) outputs: OutputPaths,
    pub(super) results: Option<PathBuf>,
    pub(super) json: bool,
    /// A description of the seeds, for the heading.
    pub(super) seeds: String,
}

pub(super) fn parse(command: &[String]) -> Result<ArgMatches, clap::Error> {
    let command = command.strip_prefix(&["hearsay".to_owned()]).unwrap_or(command);
    Cli::command().try_get_matches_from(["hearsay"].into_iter().chain(command.iter().map(String::as_str)))
}

impl Task {
    pub(super) fn new(args: &KubernetesArgs, matches: &ArgMatches) -> Result<Task, String> {
        if args.abandon_after < ABANDON_AFTER_MIN {
            return Err(format!("--abandon-after is too short\nhelp: give at least {ABANDON_AFTER_MIN:?}"));
        }
        let mut task = Task::default();
        task.batch.arguments = shard_arguments(matches)?;
        task.batch.shards = args.shards.expect("clap requires the shards");
        task.batch.files = args.file.clone();
        task.batch.variables = args.env.clone();
        task.batch.ignored_variables.clone_from(&args.ignore_env);

        match Cli::from_arg_matches(matches).map_err(|error| error.to_string())?.command {
            Command::Run(run) => task.prepare_run(&run, args.millicores.div_ceil(1_000))?,
            Command::Explore(explore) => task.prepare_exploration(&explore)?,
            _ => return Err("this command cannot run in shards\nhelp: put `run` or `explore` after `--`".to_owned()),
        }
        Ok(task)
    }

    fn prepare_run(&mut self, run: &RunArgs, cores: u32) -> Result<(), String> {
        let batch = &mut self.batch;
        let seed = run.seed.unwrap_or_else(random_seed);
        batch.campaigns = run.campaign.iter().chain(&run.more).cloned().collect();
        if let Some(stored) = batch.campaigns.iter().find(|name| paths::plan_of_stored_run(name).is_some()) {
            return Err(format!("{stored} is a stored run, which cannot be split into shards\nhelp: name a campaign"));
        }
        match run.runs_max() {
            None => return Err("a single run cannot be split into shards\nhelp: add --seeds or --for".to_owned()),
            Some(seeds) if seeds < batch.shards => {
                return Err("there are more shards than seeds\nhelp: raise --seeds, or lower --shards".to_owned());
            }
            Some(_) => {}
        }

        batch.arguments.push(format!("--seed={seed}"));
        // A pod sees all cores of its node, but should use only those that it requested.
        batch.arguments.extend((run.sim && run.jobs.is_none()).then(|| format!("--jobs={cores}")));
        batch.store = run.store.clone();
        batch.at_least = run.batch.at_least;
        batch.is_simulated = run.sim;
        batch.retrieves_all = run.store_all || run.keep_data;

        self.outputs = run.batch.outputs.paths();
        self.results = run.batch.results.clone();
        self.json = run.json;
        if !run.matrix.is_empty() {
            self.outputs.html.get_or_insert_with(|| pooled::default_page(run));
        }
        self.seeds = run.describe_seeds(seed);
        self.load(Variation::new(&run.set, &run.matrix, run.swarm), |campaign| run.plan_of(campaign, seed))?;

        if let [name] = &self.batch.campaigns[..]
            && let [chosen] = &self.batch.chosen[..]
            && let Some(campaign) = chosen.campaign.as_ref()
            && hearsay_workloads::campaign(name).is_none()
        {
            warn_about_unchecked_guarantees(name, campaign);
        }
        Ok(())
    }

    fn prepare_exploration(&mut self, explore: &ExploreArgs) -> Result<(), String> {
        if is_collection(&explore.campaign) {
            return Err(format!("{} stands for several campaigns\nhelp: name one campaign", explore.campaign));
        }
        let seed = explore.seed.unwrap_or_else(random_seed);
        self.batch.arguments.push(format!("--seed={seed}"));
        self.batch.campaigns = vec![explore.campaign.clone()];
        self.batch.store = explore.store.clone();

        self.outputs = explore.outputs.paths();
        self.results = explore.results.clone();
        self.json = explore.json;
        self.seeds = format!("an exploration with seed {seed}");
        self.load(Variation::new(&explore.set, &[], false), |campaign| make_plan(campaign, seed))?;
        self.batch.continue_exploration().map_err(|error| error.to_string())
    }

    /// Loads the campaigns, and checks everything that does not depend on the image.
    fn load(&mut self, variation: Variation<'_>, plan_of: impl Fn(&Campaign) -> Plan) -> Result<(), String> {
        self.batch.chosen = choose_all(&self.batch.campaigns, variation).map_err(|error| error.to_string())?;
        let mut warnings = std::collections::BTreeSet::new();
        for campaign in self.batch.chosen.iter().filter_map(|chosen| chosen.campaign.as_ref()) {
            for warning in campaign.warnings.iter().filter(|warning| warnings.insert((*warning).clone())) {
                warn(warning);
            }
            match self.batch.is_simulated {
                true => check_simulated(&plan_of(campaign))?,
                false => check_process_count(&plan_of(campaign)).map_err(|error| error.to_string())?,
            }
        }
        Ok(())
    }
}

/// Returns the name of the command, and those of the given options that the shards apply.
fn shard_arguments(matches: &ArgMatches) -> Result<Vec<String>, String> {
    let (name, matches) = matches.subcommand().expect("clap requires a command");
    let cli = Cli::command();
    let command = cli.find_subcommand(name).expect("clap has parsed the command");

    let mut arguments = vec![name.to_owned()];
    for option in command.get_arguments().chain(cli.get_arguments()) {
        let id = option.get_id().as_str();
        let is_given = matches.value_source(id) == Some(ValueSource::CommandLine);
        let Some(long) = option.get_long().filter(|long| is_given && !LOCAL_OPTIONS.contains(long)) else { continue };
        if let Some((reason, help)) = refusal(long) {
            return Err(format!("--{long} cannot be passed to the shards, because {reason}\nhelp: {help}"));
        }

        if option.get_action().takes_values() {
            let values = matches.get_raw(id).into_iter().flatten();
            arguments.extend(values.map(|value| format!("--{long}={}", value.display())));
        } else {
            arguments.push(format!("--{long}"));
        }
    }
    Ok(arguments)
}
