//! Compares the verdicts of generated campaigns with an oracle that knows what really happened in the
//! simulator. docs/results/detection.md has the method and the results.
//!
//! `HEARSAY_SURVEY=FIRST+COUNT` selects the campaigns. Each run whose verdict differs from the truth
//! is stored in `target/tmp/survey`, with the reasons in `oracle.txt`.

mod replicas;
mod sessions;
mod truth;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};

use hearsay::engine::{Request, RunRecord, judge};
use hearsay::plan::{Plan, campaign, make_plan};
use hearsay::sim::{Settings, Simulated, simulate, simulate_inspected};
use hearsay::store::RunDirectory;
use hearsay_checkers::{Judgement, ReportedVersions};
use hearsay_core::Bug;
use hearsay_tests::repository::{read, top};
use hearsay_tests::{TestDirectory, require};

use sessions::{Guarantee, in_true_order};
use truth::{Anomaly, Truth};

/// The campaigns of the ordinary test suite.
const SAMPLE: &str = "1+100";
/// The share of each model's runs with a visible anomaly that must be flagged, in percent.
const FLOOR: usize = 97;
/// The misses that are allowed in addition, because the share in a small sample varies more.
const SLACK: usize = 2;

/// The evidence that the checkers get.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    Complete,
    /// The history has no versions, as in the runs of earlier releases.
    NoVersions,
}

/// The verdict of one model on one run, and the number of true anomalies.
struct Comparison {
    has_siblings: bool,
    judgement: Judgement,
    anomalies: usize,
    /// Whether the run has anomalies, and all of them are hidden.
    is_hidden: bool,
}

type Survey = BTreeMap<(Evidence, String), Vec<Comparison>>;

#[test]
fn verdicts_agree_with_the_truth() {
    require!(python);
    let selection = std::env::var("HEARSAY_SURVEY").unwrap_or_else(|_| SAMPLE.to_owned());
    let store = Path::new(env!("CARGO_TARGET_TMPDIR")).join("survey").join(&selection);
    if store.exists() {
        fs::remove_dir_all(&store).expect("the earlier results can be removed");
    }

    let mut survey = Survey::new();
    for plan in plans(&selection) {
        compare(&plan, &store, &mut survey);
    }

    println!(
        "| Evidence | Model | Runs | Violating | Flagged | Missed | Unknown | Correct | Wrongly flagged | Unknown |"
    );
    let mut failures = Vec::new();
    for ((evidence, model), runs) in &survey {
        let print_row = |subset: &str, is_included: fn(&Comparison) -> bool| {
            let [[flagged, missed, unknown], [wrong, passed, doubted]] = [true, false].map(|is_violating| {
                let runs = || runs.iter().filter(|run| is_included(run) && (run.anomalies > 0) == is_violating);
                [Judgement::Violated, Judgement::Holds, Judgement::Unknown]
                    .map(|judgement| runs().filter(|run| run.judgement == judgement).count())
            });
            let violating = flagged + missed + unknown;
            let correct = wrong + passed + doubted;
            let share = 100.0 * flagged as f64 / violating as f64;
            println!(
                "| {evidence:?} | {model} | {subset} | {violating} | {flagged} ({share:.1}%) | {missed} | {unknown} | \
                 {correct} | {wrong} | {doubted} |"
            );
            (violating, flagged, wrong)
        };
        print_row("all", |_| true);
        let (violating, flagged, wrong) = print_row("not hidden", |run| !run.is_hidden);
        print_row("at most 2 anomalies", |run| run.anomalies <= 2);
        print_row("lww", |run| !run.has_siblings);
        print_row("dcc", |run| run.has_siblings);

        let is_too_weak = *evidence == Evidence::Complete && 100 * (flagged + SLACK) < FLOOR * violating;
        // A survey with few violating runs would pass without measuring anything.
        if wrong > 0 || is_too_weak || violating < runs.len() / 20 {
            failures.push(format!("{model} ({evidence:?}): {flagged} of {violating} flagged, and {wrong} wrongly"));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}\nThe runs are in {}.", store.display());
}

#[test]
fn a_tombstone_that_was_dropped_early_is_not_a_lost_write() {
    require!(python);
    let store = TestDirectory::new();
    let mut survey = Survey::new();
    for plan in plans("4802+1") {
        compare(&plan, store.path(), &mut survey);
    }
    let run = &survey[&(Evidence::Complete, "acknowledged-writes".to_owned())][0];
    assert_eq!((run.anomalies, run.judgement), (0, Judgement::Holds));
}

#[test]
fn rare_runs_with_ties_and_unacknowledged_writes_agree_with_the_truth() {
    require!(python);
    let store = TestDirectory::new();
    let mut survey = Survey::new();
    for plan in ["7676+1", "8298+1", "8909+1", "11439+1", "12217+1", "15382+1", "19170+1", "20872+1", "24698+1"]
        .into_iter()
        .flat_map(plans)
    {
        compare(&plan, store.path(), &mut survey);
    }
    for model in ["acknowledged-writes", "convergence", "monotonic-reads", "writes-follow-reads"] {
        for run in &survey[&(Evidence::Complete, model.to_owned())] {
            assert_eq!(run.judgement == Judgement::Violated, run.anomalies > 0, "{model}");
        }
    }
}

#[test]
fn collecting_the_truth_does_not_change_a_run() {
    require!(python);
    for plan in plans("1+5") {
        assert_eq!(inspect(&plan).0.run_hash(), simulate(&plan, Settings::default()).run_hash());
    }
}

fn plans(selection: &str) -> impl Iterator<Item = Plan> {
    hearsay_tests::run_as_computation();
    let parsed = selection.split_once('+').and_then(|(first, count)| first.parse().ok().zip(count.parse().ok()));
    let (first, count): (u64, u64) = parsed.expect("HEARSAY_SURVEY has the form FIRST+COUNT, such as 1+2000");
    let directory = TestDirectory::new();
    let mut generator = Command::new("python3");
    generator.arg(top().join("tests/campaigns/generate.py")).arg(directory.path());
    generator.args(["--profile=anomalies", &format!("--first={first}"), &format!("--count={count}")]);
    assert!(generator.status().expect("Python starts").success());

    (first..first + count).map(move |seed| {
        let path = directory.path().join(format!("{seed}.yaml"));
        let campaign = campaign::load(&path.to_string_lossy()).unwrap_or_else(|error| panic!("{error}"));
        let text = read(&path);
        let planted = text.split_once("--plant ").map(|(_, rest)| {
            let bug = Bug::ALL.iter().copied().find(|bug| rest.split('.').next() == Some(bug.name()));
            bug.expect("the campaign names a planted bug").name().to_owned()
        });
        // The survey needs the anomalies that the node's protections would prevent.
        make_plan(&campaign, seed).changed(|plan| {
            plan.planted = planted;
            plan.cluster.skew_protection = false;
            plan.cluster.tombstone_expiry = hearsay_core::TombstoneExpiry::Timed;
        })
    })
}

fn inspect(plan: &Plan) -> (Simulated, Truth) {
    let truth = Arc::new(Mutex::new(Truth::new(plan)));
    let run = simulate_inspected(plan, Settings::default(), truth.clone());
    (run, std::mem::take(&mut truth.lock().expect("the run has ended")))
}

fn anomalies(truth: &Truth, model: &str) -> Option<Vec<Anomaly>> {
    let guarantee = match model {
        "monotonic-reads" => Guarantee::MonotonicReads,
        "monotonic-quorum-reads" => Guarantee::MonotonicQuorumReads,
        "read-your-writes" => Guarantee::ReadYourWrites,
        "monotonic-writes" => Guarantee::MonotonicWrites,
        "writes-follow-reads" => Guarantee::WritesFollowReads,
        "convergence" => return Some(in_true_order(|order| replicas::convergence(truth, order))),
        "acknowledged-writes" => return Some(in_true_order(|order| replicas::acknowledged_writes(truth, order))),
        _ => return None,
    };
    Some(in_true_order(|order| sessions::anomalies(truth, guarantee, order)))
}

/// Adds a run to the survey, and stores it if a verdict differs from the truth.
fn compare(plan: &Plan, store: &Path, survey: &mut Survey) {
    let (run, truth) = inspect(plan);
    let complete = run.build_report(plan, String::new(), String::new());
    let mut records = run.records();
    records.versions = ReportedVersions::default();
    let case = run.case.as_ref().map(Result::as_ref);
    let reduced = judge(Some(plan), RunRecord::new(case, &records, run.ran.clone()), Request::default());

    let mut reasons = String::new();
    let mut differs = false;
    for (complete, reduced) in complete.verdicts.iter().zip(&reduced.verdicts) {
        let model = &complete.verdict.checker;
        let Some(mut anomalies) = anomalies(&truth, model) else { continue };
        anomalies.sort();
        let is_hidden = matches!(anomalies.first(), Some(Anomaly::Hidden(_)));

        for (evidence, verdict) in [(Evidence::Complete, &complete.verdict), (Evidence::NoVersions, &reduced.verdict)] {
            let judgement = verdict.judgement;
            let count = anomalies.len();
            let comparison = Comparison { has_siblings: truth.has_siblings, judgement, anomalies: count, is_hidden };
            survey.entry((evidence, model.clone())).or_default().push(comparison);

            differs |= judgement != if count == 0 { Judgement::Holds } else { Judgement::Violated };
            let checker = verdict.explanation.join(" ");
            let oracle = &anomalies[..count.min(3)];
            writeln!(
                reasons,
                "{model} {evidence:?} {judgement:?} anomalies={count}\n  checker: {checker}\n  oracle: {oracle:?}"
            )
            .expect("writing to a String cannot fail");
        }
    }

    if differs {
        let directory = RunDirectory::open(&store.join(plan.seed.to_string()));
        fs::create_dir_all(directory.logs()).expect("the store is writable");
        run.write(&directory).expect("the store is writable");
        plan.save(&directory.plan()).expect("the store is writable");
        fs::write(directory.path().join("oracle.txt"), reasons).expect("the store is writable");
    }
}
