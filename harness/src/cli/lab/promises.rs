//! `hearsay promises`: lists a configuration's guarantees with their reasons. With `--measure`, it
//! tests them in the simulator.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use hearsay_analysis::shrink::Budget;
use hearsay_analysis::trace;
use hearsay_checkers::Judgement;
use hearsay_core::{ClusterConfig, Conflict, Hints, NodeId, ReadRepair, TombstoneExpiry};
use hearsay_engine::exit::Outcome;
use hearsay_engine::shell_word;
use hearsay_lab::promises::{Measured, Measurement, Tally, all_cells, measure_scenario, page, shrink};
use hearsay_plan::Plan;
use hearsay_plan::promises::{ClientZones, Configuration, Promise, Scenario, Standing};
use hearsay_runs::make_directory;
use hearsay_sim::{Settings, simulate};
use hearsay_support::durations::parse_time;
use hearsay_workloads::{LEVELS_ALLOWED, Level};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::cli::output::{announce, failed, print, print_json, print_result, progress_bar, report_usage_error};
use crate::cli::store::report::write_reports;

/// The arguments of `hearsay promises`. They mirror the keys of a campaign.
#[derive(Clone, Debug, Args)]
pub(crate) struct PromisesArgs {
    /// The number of replicas of each key
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=ClusterConfig::REPLICATION_MAX as i64))]
    replication: u8,
    /// The number of replicas in each zone, such as 3,3,3
    #[arg(long, value_name = "N,N", value_delimiter = ',', conflicts_with_all = ["replication", "all"])]
    zones: Vec<u8>,
    /// With --zones: whether all clients use the first zone, each client stays in its own zone, or
    /// clients move to other zones
    #[arg(long, default_value = "stay", requires = "zones", conflicts_with_all = ["replication", "all"], value_parser = ["one-zone", "stay", "move"])]
    clients: String,
    /// The consistency level of reads: one, two, three, quorum, all, local-one, local-quorum,
    /// each-quorum, or a number of replicas
    #[arg(long, value_name = "LEVEL", default_value = "quorum", value_parser = read_level)]
    read: Level,
    /// The consistency level of writes: any, or a level of --read
    #[arg(long, value_name = "LEVEL", default_value = "quorum")]
    write: Level,
    /// The number of nodes. The default is one more than the number of replicas
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=50))]
    nodes: Option<u16>,
    /// How a read repairs replicas that disagree
    #[arg(long, default_value = "blocking", value_parser = setting_parser::<ReadRepair>(&["blocking", "async", "none"]))]
    read_repair: ReadRepair,
    /// How concurrent writes are resolved: lww (last write wins) or dcc (dotted causal containers,
    /// which keep them as siblings)
    #[arg(long, default_value = "lww", value_parser = setting_parser::<Conflict>(&["lww", "dcc"]))]
    conflict: Conflict,
    /// Use sloppy quorums: the next nodes on the ring act as fallbacks for unreachable replicas
    #[arg(long)]
    sloppy: bool,
    /// With --sloppy: how many of the replicas in a read must be primary replicas of the key
    #[arg(long, value_name = "LEVEL", requires = "sloppy", value_parser = read_level)]
    read_primaries: Option<Level>,
    /// With --sloppy: how many of the replicas that acknowledge a write must be primary replicas
    #[arg(long, value_name = "LEVEL", requires = "sloppy", value_parser = read_level)]
    write_primaries: Option<Level>,
    /// Which node stores a hint for an unreachable replica (hinted handoff)
    #[arg(long, default_value = "none", value_parser = setting_parser::<Hints>(&["none", "coordinator"]))]
    hints: Hints,
    /// The interval between anti-entropy exchanges. 0s disables them
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = parse_time)]
    merkle_interval: Duration,
    /// Assume that each client always uses the same node
    #[arg(long)]
    sticky: bool,
    /// Assume that nodes can also lose their disks, one node at a time
    #[arg(long)]
    lost_disks: bool,
    /// Assume that nodes can join and leave the ring
    #[arg(long)]
    ring_changes: bool,
    /// Assume that a replaced node can restart with its old disk. Implies --lost-disks and
    /// --ring-changes
    #[arg(long)]
    returning_nodes: bool,
    /// Assume that a node can restart from a backup of up to this age, such as 24h. Implies
    /// --lost-disks
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = parse_time)]
    backup_age: Duration,
    /// Assume that clients never delete keys
    #[arg(long)]
    no_deletes: bool,
    /// The largest difference between the wall clocks of two nodes, such as 500ms
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = parse_time)]
    skew: Duration,
    /// The longest time for which a replica can be unreachable, such as 3h
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = parse_time)]
    outage: Duration,
    /// The age at which the tombstone of a deleted key expires
    #[arg(long, value_name = "TIME", default_value = "10d", value_parser = parse_time)]
    tombstone_grace: Duration,
    /// When an expired tombstone is removed. Only `timed` does not wait for absent replicas
    #[arg(long, value_name = "MODE", default_value = "guarded", value_parser = setting_parser::<TombstoneExpiry>(&["guarded", "repaired", "timed"]))]
    tombstone_expiry: TombstoneExpiry,
    /// Assume that the nodes run with `skew_protection: false`
    #[arg(long)]
    no_skew_protection: bool,
    /// Test the configuration in the simulator. Every guarantee must hold. For other models, search
    /// for a counterexample, shrink it and write a diagram
    #[arg(long)]
    measure: bool,
    /// With --measure: the number of seeds per campaign
    #[arg(long, value_name = "N", default_value_t = 10, requires = "measure", value_parser = clap::value_parser!(u64).range(1..=10_000))]
    seeds: u64,
    /// With --measure: the first seed
    #[arg(long, value_name = "S", default_value_t = 1, requires = "measure")]
    seed: u64,
    /// With --measure: the time limit for shrinking each counterexample
    #[arg(long, value_name = "TIME", default_value = "10s", requires = "measure", value_parser = parse_time)]
    budget: Duration,
    /// With --measure: the directory in which counterexamples are stored
    #[arg(long, value_name = "DIR", default_value = "store", requires = "measure")]
    store: PathBuf,
    /// Print a Markdown page that covers every pair of read and write levels
    #[arg(long, conflicts_with_all = ["replication", "read", "write", "nodes", "read_repair", "conflict", "sloppy", "hints", "merkle_interval", "sticky", "lost_disks", "ring_changes", "returning_nodes", "backup_age", "no_deletes", "skew", "outage", "tombstone_grace", "tombstone_expiry", "no_skew_protection", "budget", "store", "json"])]
    all: bool,
    /// Print the result as one JSON object
    #[arg(long)]
    json: bool,
}

/// Returns a parser that accepts one of these values of a node setting.
fn setting_parser<T: DeserializeOwned + Clone + Send + Sync + 'static>(
    values: &'static [&'static str],
) -> impl TypedValueParser<Value = T> {
    PossibleValuesParser::new(values).map(|setting_parser| {
        serde_json::from_value(setting_parser.into()).expect("every possible value is a valid node setting")
    })
}

fn read_level(text: &str) -> Result<Level, String> {
    let level = text.parse().ok().filter(|level| *level != Level::Any);
    level.ok_or_else(|| format!("expected {LEVELS_ALLOWED}"))
}

impl PromisesArgs {
    fn scenario(&self) -> Scenario {
        let ms = |time: Duration| u64::try_from(time.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX);
        let replication = self.zones.iter().copied().reduce(u8::saturating_add).unwrap_or(self.replication);
        let nodes = self.nodes.unwrap_or(u16::from(replication) + 1);
        let cluster = ClusterConfig {
            members: (1..=nodes).map(NodeId).collect(),
            replication,
            read_repair: self.read_repair,
            conflict: self.conflict,
            sloppy: self.sloppy,
            hints: self.hints,
            merkle_interval_ms: ms(self.merkle_interval),
            exchange_interval_ms: ms(self.merkle_interval),
            tombstone_grace_ms: ms(self.tombstone_grace),
            tombstone_expiry: self.tombstone_expiry,
            skew_protection: !self.no_skew_protection,
            ..ClusterConfig::default()
        };
        let configuration = Configuration {
            read_primaries: self.read_primaries,
            write_primaries: self.write_primaries,
            sticky: self.sticky,
            lost_disks: self.lost_disks || self.returning_nodes || !self.backup_age.is_zero(),
            outage_ms: ms(self.outage),
            ..Configuration::new(&cluster, self.read, self.write)
        };

        let mut scenario = Scenario::new(&cluster, configuration);
        scenario.zones.clone_from(&self.zones);
        scenario.clients = match self.clients.as_str() {
            "one-zone" => ClientZones::One(0),
            "move" => ClientZones::Move,
            _ => ClientZones::Stay,
        };
        scenario.skew_ms = ms(self.skew);
        scenario.is_skew_evident = scenario.skew_ms > cluster.request_timeout_ms;
        scenario.backup_age_ms = ms(self.backup_age);
        scenario.deletes = !self.no_deletes;
        scenario.ring_changes = self.ring_changes || self.returning_nodes;
        scenario.returning_nodes = self.returning_nodes;
        scenario
    }
}

/// The result, as `--json` prints it.
#[derive(Serialize)]
struct JsonOutput<'a, M: Serialize> {
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<Outcome>,
    promises: &'a [M],
    assumptions: Vec<String>,
}

pub(crate) fn run(args: &PromisesArgs) -> ExitCode {
    if args.all {
        return run_all(args);
    }
    let scenario = args.scenario();
    if let Some(problem) = scenario.problem() {
        return report_usage_error(&problem);
    }
    announce(&describe_configuration(&scenario));
    if args.measure {
        return match run_measured(args, &scenario) {
            Ok(outcome) => ExitCode::from(outcome.exit_code()),
            Err(error) => failed(&error),
        };
    }
    let promises = scenario.promises();
    if args.json {
        print_json(&JsonOutput { outcome: None, promises: &promises, assumptions: scenario.assumptions() });
    } else {
        print(&promises.iter().map(|promise| format_row(promise, &promise.reason)).collect::<String>());
        announce(&format!("\nThe guarantees assume that:\n- {}\n", scenario.assumptions().join("\n- ")));
    }
    ExitCode::SUCCESS
}

fn describe_configuration(Scenario { configuration, zones, .. }: &Scenario) -> String {
    let zones = if zones.is_empty() { String::new() } else { format!(" in {} zones", zones.len()) };
    let Configuration { nodes, replication, read, write, .. } = configuration;
    let repair = format!("{:?}", configuration.read_repair).to_lowercase();
    format!(
        "{nodes} nodes{zones}, {replication} replicas of each key, reads at {read}, writes at {write}, \
         read repair {repair}\n\n"
    )
}

fn format_row(promise: &Promise, text: &str) -> String {
    format!("  {:<22}  {:<21}  {text}\n", promise.model, promise.standing)
}

/// A model's measurements, as `--json` prints them.
#[derive(Serialize)]
struct ModelJson<'a> {
    #[serde(flatten)]
    measured: &'a Measured,
    /// The directory of a stored run that violates the model.
    counterexample: Option<String>,
}

/// Tests the guarantees ("promises") in the simulator, and prints the verdicts and counterexamples.
fn run_measured(args: &PromisesArgs, scenario: &Scenario) -> Result<Outcome, String> {
    let bar = progress_bar(None);
    let measurement =
        measure_scenario(scenario, None, args.seed, args.seeds, &|| bar.inc(1)).map_err(|error| error.to_string())?;
    bar.set_message("shrinking counterexamples");
    let counterexamples = counterexamples(args, &measurement.models)?;
    bar.finish_and_clear();
    let outcome = measurement.outcome();
    let Measurement { models, problems, .. } = &measurement;
    let run_dir = |model: &Measured| counterexamples.get(model.promise.model).cloned();
    if args.json {
        let to_json = |measured| ModelJson { measured, counterexample: run_dir(measured) };
        let promises: Vec<ModelJson<'_>> = models.iter().map(to_json).collect();
        print_json(&JsonOutput { outcome: Some(outcome), promises: &promises, assumptions: scenario.assumptions() });
        return Ok(outcome);
    }
    // Models that no run checked belong to another conflict policy.
    for model in models.iter().filter(|model| model.is_judged()) {
        announce(&format_row(&model.promise, &describe_evidence(model)));
    }
    let run_dirs: BTreeSet<&String> = counterexamples.values().collect();
    for run_dir in run_dirs {
        let shown = counterexamples.iter().filter(|(_, known)| *known == run_dir).map(|(model, _)| *model);
        announce(&format!("\n{}: {run_dir}/messages.svg", shown.collect::<Vec<_>>().join(", ")));
    }
    if let Some(first) = problems.first() {
        announce(&format!("\nthe runs had {} problems; the first is: {}", problems.len(), first.message));
    }
    print_result(&format!("\n\nverdict: {} (exit code {})\n", outcome.words(), outcome.exit_code()));
    Ok(outcome)
}

/// Summarizes a model's verdicts over all runs.
fn describe_evidence(model: &Measured) -> String {
    let describe = |Tally { held, violated, unknown }: Tally| {
        let runs = held + violated + unknown;
        let unknown = if unknown > 0 { format!(", unknown in {unknown}") } else { String::new() };
        match violated {
            0 => format!("held in {held} of {runs} runs{unknown}"),
            violated => format!("violated in {violated} of {runs} runs{unknown}"),
        }
    };
    let synchronized = model.clocks_agree;
    let skewed = model.clocks_off;
    if model.promise.standing == Standing::NotPromised && synchronized.violated + skewed.violated == 0 {
        return format!(
            "no counterexample in {} runs",
            synchronized.held + skewed.held + synchronized.unknown + skewed.unknown
        );
    }
    let broken = if model.is_broken() { "GUARANTEE VIOLATED: " } else { "" };
    if model.promise.standing == Standing::NotPromised || skewed == Tally::default() {
        return format!("{broken}{}", describe(synchronized + skewed));
    }
    format!("{broken}{}; with clock skew, {}", describe(synchronized), describe(skewed))
}

/// Shrinks, stores and draws a counterexample for each violated model, and returns its directory by
/// model. Most models share one, because a violation of a weak model also violates stronger ones.
fn counterexamples<'m>(args: &PromisesArgs, models: &'m [Measured]) -> Result<BTreeMap<&'m str, String>, String> {
    let mut directories: BTreeMap<&str, String> = BTreeMap::new();
    for model in models.iter().rev() {
        let Some(example) = model.example.as_ref() else {
            continue;
        };
        if directories.contains_key(model.promise.model) {
            continue;
        }
        let jobs = crate::cli::cores();
        let until = Instant::now().checked_add(args.budget);
        let plan = shrink(example, jobs, Budget { until, processor: None, trials_max: u64::MAX });
        let (run_dir, broken) = store(&args.store, &plan)?;
        trace::draw(&run_dir, &run_dir.join("messages.svg")).map_err(|error| error.to_string())?;
        for other in models.iter().filter(|other| broken.iter().any(|name| name == other.promise.model)) {
            directories.entry(other.promise.model).or_insert_with(|| run_dir.display().to_string());
        }
    }
    Ok(directories)
}

/// Simulates a plan and stores the run. Returns its directory and the violated models.
fn store(store: &Path, plan: &Plan) -> Result<(PathBuf, Vec<String>), String> {
    let directory = make_directory(store, plan).map_err(|error| error.to_string())?;
    plan.save(&directory.plan()).map_err(|error| error.to_string())?;
    let simulated = simulate(plan, Settings::default());
    let replay = format!("hearsay run --sim --plan {}", shell_word(&directory.plan()));
    let mut report = simulated.build_report(plan, directory.path().display().to_string(), replay);
    let written = simulated.write(&directory).and_then(|()| write_reports(&directory, plan, &mut report));
    written.and_then(|()| directory.remove_data()).map_err(|error| error.to_string())?;
    let broken = report.verdicts.into_iter().map(|judged| judged.verdict);
    let broken = broken.filter(|verdict| verdict.judgement == Judgement::Violated).map(|verdict| verdict.checker);
    Ok((directory.path().to_owned(), broken.collect()))
}

/// Prints the page for all pairs of levels, with measurements if `--measure` is given.
fn run_all(args: &PromisesArgs) -> ExitCode {
    if !args.measure {
        print(&page(&[], 0));
        return ExitCode::SUCCESS;
    }
    let configurations = all_cells();
    let bar = progress_bar(None);
    let mut measured = Vec::new();
    for configuration in configurations {
        match measure_scenario(&configuration.clone().into(), Some("register"), args.seed, args.seeds, &|| bar.inc(1)) {
            Ok(measurement) => measured.push((configuration, measurement)),
            Err(error) => return failed(&error),
        }
    }
    bar.finish_and_clear();
    print(&page(&measured, args.seeds));
    let outcome = measured.iter().map(|(_, measurement)| measurement.outcome()).max().unwrap_or(Outcome::NothingRan);
    ExitCode::from(outcome.exit_code())
}
