//! Tests the checks of a run that lack its plan or its records.

#![expect(deprecated, reason = "these tests cover the deprecated functions")]

use std::fs;

use hearsay::engine::Records;
use hearsay::engine::report::JudgedVerdict;
use hearsay::engine::store::{RunDirectory, plain_or_compressed};
use hearsay::engine::v2::judge::{build_report, judge_case, judge_run, judged_report, options_of};
use hearsay::{campaign, plan, sim};
use hearsay_checkers::{Judgement, Verdict, judge};
use hearsay_tests::TestDirectory;
use serde_json::Value;

const MODEL: &str = "monotonic-reads";

/// Returns a campaign with many concurrent writes, whose order only their versions show.
fn campaign_text(level: &str) -> String {
    format!(
        "campaign: concurrent\n\
         cluster: {{nodes: 3, read_repair: blocking}}\n\
         workload: {{register: {{keys: 1, clients: 4, rate: 40, mix: {{read: 50, write: 30, delete: 20}}, \
         read_level: {level}, write_level: {level}}}}}\n\
         phases: {{warmup: 500ms, faults: 2s, healed: 500ms}}\n\
         faults: {{between: 300ms, kinds: [partition: {{shapes: [halves], for: 300ms, weight: 0}}]}}\n\
         expect: {{{MODEL}: holds}}\n"
    )
}

/// The verdicts on one simulated run.
struct Verdicts {
    complete: Judgement,
    history_alone: Judgement,
    released: [Verdict; 4],
}

fn check(level: &str, seed: u64) -> Verdicts {
    let plan = plan::v2::make_plan(&campaign::v2::parse("c", &campaign_text(level)).unwrap(), seed);
    let run = sim::v2::simulate(&plan, sim::Settings::default());
    let case = run.case.as_ref().unwrap().as_ref().unwrap();
    let options = |checker: &str| options_of(&plan, 0, checker);
    let find = |all: Vec<JudgedVerdict>| all.into_iter().find(|it| it.verdict.checker == MODEL).unwrap().verdict;
    let none = Records::default();

    Verdicts {
        complete: find(run.to_report(&plan, String::new(), String::new()).verdicts).judgement,
        history_alone: judge(case, &[MODEL], &options(MODEL)).unwrap()[0].judgement,
        released: [
            find(judge_case(case, &plan.expect, options).unwrap()),
            find(judged_report(&plan, Some(Ok(case)), Default::default(), run.ran.clone()).verdicts),
            find(judge_run((&plan, case, &none), &plan.expect, &options, &[]).unwrap()),
            find(build_report(&plan, Some(Ok(case)), Default::default(), run.ran.clone(), &[], &none).verdicts),
        ],
    }
}

#[test]
fn a_violation_that_only_the_records_show_is_not_a_pass() {
    hearsay_tests::run_as_computation();
    let is_hidden = |run: &Verdicts| run.complete == Judgement::Violated && run.history_alone == Judgement::Holds;
    let hidden: Vec<Verdicts> = (1..=300).map(|seed| check("one", seed)).filter(is_hidden).take(3).collect();

    assert!(!hidden.is_empty());
    for verdict in hidden.iter().flat_map(|run| &run.released) {
        assert_ne!(verdict.judgement, Judgement::Holds, "{verdict:?}");
    }
}

#[test]
fn a_linearizable_run_passes_and_names_the_missing_records() {
    for verdict in check("quorum", 1).released {
        assert_eq!(verdict.judgement, Judgement::Holds, "{verdict:?}");
        assert!(verdict.explanation[0].contains("The check lacks the run's"), "{verdict:?}");
    }
}

#[test]
fn the_check_of_a_run_names_its_missing_plan() {
    let place = TestDirectory::new();
    place.file("c.yaml", &campaign_text("quorum"));
    place.run(&["run", "c.yaml", "--sim", "--seed", "1"]).expect_code(0);
    fs::remove_file(place.latest().join("plan.yaml")).unwrap();

    place.run(&["check", "store/latest", "--model", MODEL]).expect_code(0).expect_output("has no plan.yaml");
}

#[test]
fn every_check_of_a_stored_run_finds_a_violation_that_only_its_records_show() {
    hearsay_tests::run_as_computation();
    let is_hidden = |run: Verdicts| run.complete == Judgement::Violated && run.history_alone == Judgement::Holds;
    let seed = (1..=300).find(|seed| is_hidden(check("one", *seed))).unwrap();
    let place = TestDirectory::new();
    place.file("c.yaml", &campaign_text("one"));
    place.run(&["run", "c.yaml", "--sim", "--seed", &seed.to_string()]).expect_code(1);
    let history = plain_or_compressed(&RunDirectory::open(&place.latest()).history()).display().to_string();
    let json = |arguments: &[&str]| serde_json::from_str::<Value>(&place.run(arguments).stdout).unwrap();

    place.run(&["check", &history, "--model", MODEL]).expect_code(1);
    place.run(&["check", "store/latest/history.jsonl", "--model", MODEL, "--html", "page.html"]).expect_code(1);
    let all = json(&["check", &history, "--json"]);
    let entry = all["verdicts"].as_array().unwrap().iter().find(|entry| entry["verdict"]["checker"] == MODEL);
    assert_eq!(entry.unwrap()["outcome"], "violation");
    for path in ["store/latest", &history] {
        let models = &json(&["check", path, "--strongest", "--json"])["models"];
        assert_eq!([&models[MODEL], &models["monotonic-quorum-reads"]], ["violated"; 2], "{path}");
    }

    fs::copy(&history, place.path().join("copy.jsonl.gz")).unwrap();
    let is_unknown = |path: &str, options: &[&str], reason: &str| {
        place.run(&[&["check", path, "--model", MODEL], options].concat()).expect_code(2).expect_output(reason);
    };
    is_unknown("copy.jsonl.gz", &[], "directory");
    is_unknown("copy.jsonl.gz", &["--format", "json"], "directory");
    assert_ne!(json(&["check", "store/latest", "--model", MODEL, "--clock-error", "1us", "--json"])["exit_code"], 0);
    is_unknown(&history, &["--memory", "1GB"], "--memory");
    is_unknown(&history, &["--format", "json"], "options");
    assert_ne!(json(&["check", "copy.jsonl.gz", "--strongest", "--json"])["models"][MODEL], "holds");

    fs::remove_file(place.latest().join("plan.yaml")).unwrap();
    is_unknown(&history, &[], "plan.yaml");
}

#[test]
fn no_check_of_a_history_with_siblings_contradicts_its_run() {
    hearsay_tests::run_as_computation();
    let mut found = Vec::new();
    for (level, seed) in [("one", "1"), ("one", "2"), ("one", "3"), ("quorum", "1")] {
        let place = TestDirectory::new();
        let text = campaign_text(level).replace("read_repair: blocking", "conflict: dcc").replace("holds}", "any}");
        place.file("c.yaml", &text.replace("delete: 20", "delete: 0"));
        place.run(&["run", "c.yaml", "--sim", "--seed", seed]).expect_code(0);
        let history = plain_or_compressed(&RunDirectory::open(&place.latest()).history()).display().to_string();
        fs::copy(&history, place.path().join("copy.jsonl.gz")).unwrap();

        for model in [MODEL, "read-your-writes", "monotonic-writes"] {
            let code = |path: &str| {
                let output = place.run(&["check", path, "--model", model, "--json"]).stdout;
                serde_json::from_str::<Value>(&output).unwrap()["exit_code"].as_u64().unwrap()
            };
            let of_run = code("store/latest");
            assert_eq!(code(&history), of_run, "{level} {model}");
            assert!([of_run, 2].contains(&code("copy.jsonl.gz")), "{level} {model}");
            found.push(of_run);
        }
    }
    assert!(found.contains(&0) && found.contains(&1), "{found:?}");
}

#[test]
fn a_copy_of_a_linearizable_history_passes() {
    let place = TestDirectory::new();
    place.file("c.yaml", &campaign_text("quorum"));
    place.run(&["run", "c.yaml", "--sim", "--seed", "1"]).expect_code(0);
    let history = plain_or_compressed(&RunDirectory::open(&place.latest()).history());
    fs::copy(history, place.path().join("copy.jsonl.gz")).unwrap();

    place.run(&["check", "copy.jsonl.gz", "--model", MODEL]).expect_code(0);
}

#[test]
fn a_history_does_not_pass_because_a_client_continued_as_another_process() {
    let place = TestDirectory::new();
    let history = |last_value: u64| {
        let operations = [
            (1, "write", "ok", 1),
            (1, "write", "ok", 2),
            (1, "read", "ok", 2),
            (0, "read", "ok", 2),
            (0, "write", "info", 3),
            (2, "read", "ok", last_value),
            (1, "read", "ok", 2),
            (9, "read", "ok", 1),
        ];
        let events = operations.iter().flat_map(|&(process, f, outcome, value)| {
            [(process, f, "invoke", (f == "write").then_some(value)), (process, f, outcome, Some(value))]
        });
        let line = |(index, (process, f, kind, value))| {
            let event = serde_json::json!({
                "index": index, "time": index, "type": kind, "process": process, "f": f, "key": "k", "value": value,
            });
            format!("{event}\n")
        };
        events.enumerate().map(line).collect::<String>()
    };

    for (last_value, code) in [(1, 2), (2, 0)] {
        place.file("history.jsonl", &history(last_value));
        place.run(&["check", "history.jsonl", "--model", MODEL]).expect_code(code);
    }
}
