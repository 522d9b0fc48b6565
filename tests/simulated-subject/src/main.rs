//! Prints the scorecard of the simulated subject, or replays one of its cases.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::anyhow;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Parser, ValueEnum, value_parser};
use hearsay_engine::store::{RunDirectory, write_json};
use hearsay_plan::Plan;
use hearsay_simulated_subject::{Bug, BugChoice, Case, Score, Scorecard};
use hearsay_support::parallel;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The number of seeds after which the progress is printed.
const BATCH: usize = 100;
const SEEDS_MAX: u64 = 1_000_000;
/// The exit code if a run has no report. Hearsay uses the same code for its own failures.
const EXIT_ERROR: u8 = 70;

/// Runs standard campaigns on a model store in virtual time, and scores Hearsay's verdicts
#[derive(Parser)]
#[command(name = "scorecard")]
struct Arguments {
    /// The first seed
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u64).range(..=u64::MAX - SEEDS_MAX), conflicts_with = "replay")]
    first: u64,
    /// The number of seeds
    #[arg(long, default_value_t = 1_000, value_parser = value_parser!(u64).range(1..=SEEDS_MAX), conflicts_with = "replay")]
    seeds: u64,
    /// Give every store this bug. By default, only the seeds that are multiples of 3 have a bug
    #[arg(long, value_parser = bug_parser())]
    bug: Option<BugChoice>,
    /// Run the scenario SEED.yaml in this directory on the correct store, instead of the standard campaign
    #[arg(long, value_name = "DIRECTORY", conflicts_with = "bug")]
    scenarios: Option<PathBuf>,
    /// Run one seed, print its case and its report, and keep its files
    #[arg(long, value_name = "SEED")]
    replay: Option<u64>,
    /// With --replay: the directory for the run's files
    #[arg(long, value_name = "DIRECTORY", default_value = "store", requires = "replay", conflicts_with_all = ["first", "seeds"])]
    store: PathBuf,
}

/// The origin of the plans.
enum Source {
    Standard(BugChoice),
    Scenarios(PathBuf),
}

impl Source {
    fn load(&self, seed: u64) -> anyhow::Result<(Case, Plan)> {
        match self {
            Source::Standard(choice) => {
                let case = Case::generate(seed, *choice);
                Ok((case, case.standard_plan(&[])?))
            }
            Source::Scenarios(directory) => {
                let path = directory.join(format!("{seed}.yaml"));
                let keys = std::fs::read_to_string(&path).map_err(|error| anyhow!("{}: {error}", path.display()))?;
                let mut case = Case::for_scenario(seed);
                case.design.outlives_node = case.plan(&keys)?.lasting_index().is_some();
                Ok((case, case.plan(&keys)?))
            }
        }
    }

    /// Returns the options that select this source.
    fn options(&self) -> String {
        match self {
            Source::Standard(BugChoice::BySeed) => String::new(),
            Source::Standard(BugChoice::None) => " --bug none".to_owned(),
            Source::Standard(BugChoice::Only(bug)) => format!(" --bug {bug}"),
            Source::Scenarios(directory) => format!(" --scenarios {}", directory.display()),
        }
    }
}

fn bug_parser() -> impl TypedValueParser<Value = BugChoice> {
    let bugs = Bug::value_variants().iter().filter_map(Bug::to_possible_value);
    let names = [PossibleValue::new("none").help("The store is correct")].into_iter().chain(bugs);
    PossibleValuesParser::new(names).map(|name| Bug::from_str(&name, false).map_or(BugChoice::None, BugChoice::Only))
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let source =
        arguments.scenarios.map_or(Source::Standard(arguments.bug.unwrap_or(BugChoice::BySeed)), Source::Scenarios);
    let result = match arguments.replay {
        Some(seed) => replay(&source, seed, &arguments.store),
        None => print_scorecard(&source, &Vec::from_iter(arguments.first..arguments.first + arguments.seeds)),
    };
    result.unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::from(EXIT_ERROR)
    })
}

fn print_scorecard(source: &Source, seeds: &[u64]) -> anyhow::Result<ExitCode> {
    let threads = std::thread::available_parallelism().map_or(1, |count| count.get() as u64);
    let score = |seed: &u64| {
        let score = source.load(*seed).and_then(|(case, plan)| Ok(Score::of_plan(case, &plan)?));
        score.map_err(|error| anyhow!("seed {seed}: {error}"))
    };
    let mut scorecard = Scorecard::default();
    for batch in seeds.chunks(BATCH) {
        for result in parallel::map(batch, threads, score) {
            scorecard.scores.push(result?);
        }
        eprintln!("{} of {} runs", scorecard.scores.len(), seeds.len());
    }

    print!("{scorecard}");
    let failures = scorecard.failures();
    for failure in &failures {
        println!("error: {failure}");
    }
    println!("help: `--replay SEED{}` shows a run", source.options());
    Ok(if failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Runs one case, and returns the exit code that `hearsay run` would have.
fn replay(source: &Source, seed: u64, store: &Path) -> anyhow::Result<ExitCode> {
    let (case, plan) = source.load(seed)?;
    let time = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs().to_string();
    let directory = RunDirectory::create(store, &plan.campaign, &time, case.seed)?;
    plan.save(&directory.plan())?;

    let mut run = case.run_in(&plan, &directory)?;
    run.report.replay =
        format!("cargo run --release -p hearsay-simulated-subject -- --replay {seed}{}", source.options());
    write_json(&directory.verdict(), &run.report)?;

    println!("{case}effect:  {}\n", run.effect.as_deref().unwrap_or("none"));
    print!("{}", hearsay_report::render(&run.report));
    Ok(run.report.exit_code.into())
}
