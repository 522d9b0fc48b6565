//! Tests that the intended checker finds every planted bug within its seed budget, and that the
//! same seeds pass without the bug. One bug is also tested on real processes.
//!
//! These tests use every core, so they run only when selected: `cargo test --workspace --test planted`.
//! That command checks a sample and lists the other tests as ignored. `HEARSAY_SOAK=1` runs them all.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};

use hearsay_tests::{TestDirectory, small_campaign};

use hearsay::planted::{FIRST_SEED, ShrunkBug, case, hunt, is_as_expected, seeds, shrink_planted};
use hearsay::shrink::Budget;
use hearsay_core::Bug;
use libtest_mimic::{Arguments, Trial};

// Use the same allocator as the binary, because simulated clusters allocate heavily.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Caches whether each campaign and seed passes without a bug, because several bugs share a
/// campaign.
static BASELINE_RESULTS: Mutex<BTreeMap<(&str, u64), bool>> = Mutex::new(BTreeMap::new());

/// One bug each in storage, coordination, hinted handoff, repair, causal containers and gossip.
const SAMPLE: [Bug; 6] = [
    Bug::AcknowledgeBeforeDurable,
    Bug::TimeoutReportedAsFailed,
    Bug::HintKeepsOldest,
    Bug::MerklePageEndSkipped,
    Bug::StripWithoutFill,
    Bug::BroadcastDeliveredTwice,
];

/// Bugs that shrink quickly. `hearsay planted --shrink` shrinks all bugs.
const SHRUNK: [Bug; 9] = [
    Bug::AcknowledgeBeforeDurable,
    Bug::TimeoutReportedAsFailed,
    Bug::RetryRestamped,
    Bug::DeleteKeepsStamp,
    Bug::DowngradedRead,
    Bug::MerkleMissesDeletes,
    Bug::MerkleLastChildSkipped,
    Bug::ExchangeMergesNothing,
    Bug::EmptyNodeAnswers,
];

fn main() -> ExitCode {
    let mut trials = vec![
        trial("a_simulated_failure_recurs_on_real_processes", true, a_simulated_failure_recurs_on_real_processes),
        trial("shrinking_needs_a_pass_without_the_bug", true, shrinking_needs_a_pass_without_the_bug),
        trial("a_replaced_node_hands_over_its_siblings", false, a_replaced_node_hands_over_its_siblings),
    ];
    trials.extend(SHRUNK.map(|bug| {
        let is_sampled = bug == Bug::TimeoutReportedAsFailed;
        trial(&format!("shrinks::{}", bug.name()), is_sampled, move || assert_shrinks_to_small_plan(bug))
    }));
    trials.extend(Bug::ALL.iter().map(|&bug| {
        trial(&format!("finds::{}", bug.name()), SAMPLE.contains(&bug), move || assert_found_only_with_bug(bug))
    }));

    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

fn trial(name: &str, is_sampled: bool, test: impl FnOnce() + Send + 'static) -> Trial {
    let run = || {
        test();
        Ok(())
    };
    Trial::test(name, run).with_ignored_flag(!is_sampled && hearsay_soak::is_quick())
}

fn passes_without_bug(campaign: &'static str, seed: u64) -> bool {
    let cache = || BASELINE_RESULTS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(&passes) = cache().get(&(campaign, seed)) {
        return passes;
    }
    let passes = is_as_expected(campaign, seed).expect("the campaign is built in");
    cache().insert((campaign, seed), passes);
    passes
}

fn assert_found_only_with_bug(bug: Bug) {
    let case = case(bug).expect("the bug has a campaign");
    let found = hunt(case).expect("the campaign is built in");
    let campaign = case.campaign;
    let within = case.within;
    let checker = case.checker;
    assert!(found.is_some(), "{}: {checker} did not find it in {within} seeds of {campaign}", bug.name());
    for seed in seeds(case) {
        assert!(passes_without_bug(campaign, seed), "{campaign} with seed {seed} and no bug is not as expected");
    }
}

fn a_replaced_node_hands_over_its_siblings() {
    let workdir = TestDirectory::new();
    // At level `one`, overwritten siblings may return, which does not harm a set.
    let workload =
        "workload={set: {keys: 20, key_life: 1s, clients: 12, rate: 200, read_level: one, write_level: one}}";
    let settings = ["conflict=dcc", workload, "expect={set: holds, convergence: holds}"].map(|value| ["--set", value]);
    let run = [&["run", "returning-nodes", "--sim", "--seed", "6"], settings.as_flattened()].concat();
    workdir.run(&run).expect_code(0);
    workdir.run(&[&run[..], &["--plant", "evicted-keeps-writes"]].concat()).expect_code(1);
}

fn shrinking_needs_a_pass_without_the_bug() {
    let mut elsewhere = *case(Bug::StaleDigest).expect("the bug has a campaign");
    elsewhere.campaign = "stale-reads";
    elsewhere.checker = "monotonic-reads";
    let budget = Budget { until: None, processor: None, trials_max: 10 };
    let refused =
        shrink_planted(&elsewhere, 4, 1, budget).expect_err("reads are non-monotonic without the bug").to_string();
    assert!(refused.starts_with("stale-reads with seed 4 fails in the same way without the planted bug"), "{refused}");
}

/// Asserts that the shrunk plan is small, reproduces the failure, and passes without the bug.
fn assert_shrinks_to_small_plan(bug: Bug) {
    let budget = Budget { until: None, processor: None, trials_max: 1_500 };
    let shrunk = shrink_planted(case(bug).expect("the bug has a campaign"), FIRST_SEED, 1, budget)
        .expect("the first seed finds the bug");
    let ShrunkBug { before, after, plan, replays, needs_bug, anomaly, .. } = shrunk;
    assert!(before.faults >= 10 && before.operations > 10_000, "{before:?}");
    assert!(after.faults <= 5 && after.operations <= 20, "{}: {anomaly} needs {after:?}", bug.name());
    assert!(replays, "{}: {anomaly} was not reproduced:\n{}", bug.name(), plan.to_yaml());
    assert!(needs_bug, "{anomaly} also occurs without {}:\n{}", bug.name(), plan.to_yaml());
}

/// This bug loses durability without a power cut: a killed node recovers older data than it
/// acknowledged.
fn a_simulated_failure_recurs_on_real_processes() {
    let workdir = TestDirectory::new();
    let faults = "  between: [300ms, 500ms]\n  kinds:\n    - crash: {nodes: all, for: 500ms}";
    let phases = "{warmup: 1s, faults: 4s, healed: 1s, converge_within: 30s}";
    workdir.file("small.yaml", &small_campaign(faults, phases));
    let planted = ["run", "small.yaml", "--sim", "--seed", "1", "--plant", "update-not-logged"];
    workdir.run(&planted).expect_code(1).expect_output("PLANTED BUG: update-not-logged");
    let plan = std::fs::read_to_string(workdir.latest().join("plan.yaml")).expect("the plan is stored");
    let with = workdir.file("with.yaml", &plan);
    let without = workdir.file("without.yaml", &plan.replace("planted: update-not-logged\n", ""));
    let run = |plan: &std::path::Path| workdir.run(&["run", "--json", "--plan", &plan.display().to_string()]);
    let output = run(&with);
    output.expect_code(1);
    let report: serde_json::Value = serde_json::from_str(&output.stdout).expect("the report is valid");
    assert_eq!(report["planted"], "update-not-logged");
    let verdicts = report["verdicts"].as_array().expect("the verdicts are an array");
    let violated = verdicts.iter().filter(|result| result["outcome"] == "violation");
    let violated: Vec<&str> = violated.filter_map(|result| result["verdict"]["checker"].as_str()).collect();
    assert!(violated.contains(&"monotonic-quorum-reads"), "{violated:?}");
    let output = run(&without);
    output.expect_code(0);
    assert!(!output.stdout.contains("planted"), "{}", output.stdout);
}
