//! Searches for schedules under which the node breaks a guarantee of `hearsay promises`.
//!
//! The simulator models realistic timing. This program models none: it runs a few operations on three to five
//! nodes, and can hold back any link, disk sync or timer across crashes, lost disks and ring changes. A seed
//! determines the settings, the script and the schedule.

mod check;
mod history;
mod operator;
mod random;
mod run;
mod scheduler;
mod script;
mod setup;
#[cfg(test)]
mod tests;
mod world;

use std::process::ExitCode;

use clap::Parser;
use hearsay_core::Planted;
use hearsay_support::parallel;

use crate::run::Case;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The number of seeds after which the failures so far are printed.
const BATCH: usize = 500;

/// Searches for schedules under which the Hearsay node breaks a guarantee
#[derive(Parser)]
struct Arguments {
    /// The first seed
    #[arg(long, default_value_t = 1, conflicts_with = "replay")]
    first: u64,
    /// The number of seeds
    #[arg(long, default_value_t = 10_000, conflicts_with = "replay")]
    seeds: u64,
    /// Skip the seeds whose settings and script, as --replay prints them, lack this text
    #[arg(long, value_name = "TEXT", conflicts_with = "replay")]
    only: Vec<String>,
    /// Shrink the script of one seed, and print it
    #[arg(long, value_name = "SEED")]
    replay: Option<u64>,
    /// With --replay: also print every event
    #[arg(long, requires = "replay")]
    trace: bool,
    /// Plant a bug in every node
    #[arg(long, value_name = "BUG", value_parser = parse_bug)]
    plant: Option<Planted>,
}

fn parse_bug(name: &str) -> Result<Planted, &'static str> {
    Planted::named(name).ok_or("build with `--features planted-bugs`, and use a name from node/core/src/planted.rs")
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let planted = arguments.plant.unwrap_or_default();
    let has_passed = match arguments.replay {
        Some(seed) => replay(Case::generate(seed, planted), arguments.trace),
        None => search(arguments.first..arguments.first.saturating_add(arguments.seeds), &arguments.only, planted),
    };
    if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints the seeds that fail, and returns whether some seeds ran and all of them passed.
fn search(seeds: std::ops::Range<u64>, only: &[String], planted: Planted) -> bool {
    let threads = std::thread::available_parallelism().map_or(1, |count| count.get() as u64);
    let run = |seed: &u64| {
        let case = Case::generate(*seed, planted);
        let description = if only.is_empty() { String::new() } else { case.to_string() };
        only.iter().all(|text| description.contains(text)).then(|| (*seed, case.run(false)))
    };

    let mut runs = 0;
    let mut failures = 0;
    for first in seeds.clone().step_by(BATCH) {
        let batch = Vec::from_iter((first..seeds.end).take(BATCH));
        for (seed, result) in parallel::map(&batch, threads, run).into_iter().flatten() {
            runs += 1;
            if let Err(failure) = result {
                println!("seed {seed}: {failure}");
                failures += 1;
            }
        }
    }

    println!("{failures} of {runs} seeds failed");
    if failures > 0 {
        println!("help: `--replay SEED` shows the actions that a failure needs");
    }
    failures == 0 && runs > 0
}

/// Prints a case after shrinking it, and returns whether it passes.
fn replay(mut case: Case, is_traced: bool) -> bool {
    if let Err(failure) = case.run(false) {
        case.shrink(&failure);
    }
    let result = case.run(is_traced);
    print!("{case}");
    println!("{}", result.as_ref().map_or_else(ToString::to_string, |()| "every guarantee holds".to_owned()));
    result.is_ok()
}
