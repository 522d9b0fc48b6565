//! A sample of the scorecard.

use std::fs;

use clap::ValueEnum;
use hearsay_engine::exit::Outcome;
use hearsay_engine::store::RunDirectory;
use hearsay_simulated_subject::{Bug, BugChoice, Case, Coordination, DataType, Score, Scorecard, Storage, Timing};
use hearsay_support::parallel;

use crate::cases::milliseconds;

/// The number of standard campaigns with an effect of a bug within which it must be caught.
const ATTEMPTS: usize = 3;
/// The number of seeds within which a bug must have an effect.
const SEEDS_MAX: u64 = 10;

fn threads() -> u64 {
    std::thread::available_parallelism().map_or(1, |count| count.get() as u64)
}

/// Returns a generated design with timings that keep its run short. A higher latency means fewer polls.
fn brief_case(seed: u64, choice: BugChoice) -> Case {
    let Case { design, bug, .. } = Case::generate(seed, choice);
    Case { seed, design, bug, timing: Timing { latency: milliseconds(30), ..Timing::default() }, ..Case::default() }
}

#[test]
fn the_standard_campaign_passes_correct_stores() {
    let seeds = Vec::from_iter(1..=hearsay_soak::seeds(30));
    let scores = parallel::map(&seeds, threads(), |seed| Score::of(Case::generate(*seed, BugChoice::None)).unwrap());
    let scorecard = Scorecard { scores };
    assert!(scorecard.failures().is_empty(), "{scorecard}{:?}", scorecard.failures());
}

#[test]
fn the_standard_campaign_catches_each_bug() {
    // Each campaign takes several seconds, so only the nightly run has every bug.
    let step = if hearsay_soak::is_quick() { 4 } else { 1 };
    let bugs = Vec::from_iter(Bug::value_variants().iter().copied().step_by(step));
    let is_caught = |bug: &Bug| {
        let scores = (1..=SEEDS_MAX).map(|seed| Score::of(brief_case(seed, BugChoice::Only(*bug))).unwrap());
        scores.filter(|score| score.had_effect).take(ATTEMPTS).any(|score| score.is_violation())
    };
    let results = bugs.iter().zip(parallel::map(&bugs, threads(), is_caught));
    assert_eq!(Vec::from_iter(results.filter(|(_, is_caught)| !is_caught)), []);
}

#[test]
fn a_seed_replays_its_run() {
    let mut cases = (1..100).map(|seed| Case::generate(seed, BugChoice::None));
    let case = cases.find(|case| case.machine.stalls.is_some() && case.design.has_local_reads).unwrap();
    let files = || {
        let temporary = tempfile::tempdir().unwrap();
        let directory = RunDirectory::open(temporary.path());
        let settings = [
            "phases.faults=10s",
            "faults.kinds=[partition: {shapes: halves, for: 2s}, \
                         crash: {nodes: one, for: 1s}, links: {loss: 40%, for: 1s}]",
        ];
        case.run_in(&case.standard_plan(&settings).unwrap(), &directory).unwrap();
        [directory.history(), directory.observations(), directory.faults()].map(|path| fs::read(path).unwrap())
    };
    let first = files();
    assert!(first.iter().all(|file| !file.is_empty()) && first == files());
}

#[test]
fn the_seeds_cover_every_design_and_wide_ranges_of_timings() {
    let cases = Vec::from_iter((1..=1_000).map(|seed| Case::generate(seed, BugChoice::BySeed)));
    let combination = |Case { design, .. }: &Case| {
        let has_leader = design.coordination == Coordination::Leader;
        (has_leader, design.replicas < design.nodes, design.storage == Storage::Memory, design.has_local_reads)
    };
    let correct = cases.iter().filter(|case| case.bug.is_none() && case.design.data_type == DataType::Register);
    assert_eq!(std::collections::BTreeSet::from_iter(correct.map(combination)).len(), 16);

    let quantities: [fn(&Case) -> Option<u128>; 5] = [
        |case| Some(case.timing.start.as_micros()),
        |case| Some(case.timing.latency.as_micros()),
        |case| Some(case.timing.repair_interval.as_micros()),
        |case| Some(case.keys.into()),
        |case| Some(case.machine.stalls?.length.as_micros()),
    ];
    for quantity in quantities {
        let values = || cases.iter().filter_map(quantity);
        assert!(values().max().unwrap() > 500 * values().min().unwrap());
    }
}

#[test]
fn the_scorecard_fails_on_a_false_violation_and_on_frequent_unknowns() {
    let score = |seed, bug, outcome, had_effect| Score {
        case: Case { seed, bug, ..Case::default() },
        outcome,
        had_effect,
        named_fault: had_effect,
    };
    let with = |extra: &[Score]| {
        let passes = (100..199).map(|seed| score(seed, None, Outcome::AsExpected, false));
        Scorecard { scores: passes.chain(extra.iter().copied()).collect() }
    };
    let unknown = score(1, None, Outcome::Unknown, false);
    let caught = score(2, Some(Bug::NoFsync), Outcome::Violation, true);
    let missed = score(3, Some(Bug::NoFsync), Outcome::AsExpected, true);

    let good = with(&[unknown, caught, missed]);
    assert_eq!(good.failures(), [""; 0]);
    let text = Vec::from_iter(good.to_string().split_whitespace()).join(" ");
    for part in ["without stalls 100 0 1 99", "no-fsync 2 2 1 0 1 1", "no-fsync had an effect and passed: seed 3"] {
        assert!(text.contains(part), "{text}");
    }

    assert!(with(&[unknown, unknown]).failures()[0].starts_with("2 of 101 runs"));
    let wrong = [score(4, None, Outcome::NotConverged, false), Score { had_effect: false, ..caught }];
    assert_eq!(with(&wrong).failures(), ["false violations: seeds 4, 2"]);
}
