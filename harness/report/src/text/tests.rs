//! Golden texts of reports.

use std::collections::BTreeMap;

use hearsay_checkers::{OpIndex, Phase, Verdict};

use super::*;
use hearsay_engine::report::{PhaseOperations, Problem, ProblemKind};

fn verdict(checker: &str, judgement: Judgement, explanation: &[&str], evidence: &[(&str, f64)]) -> Verdict {
    Verdict {
        checker: checker.to_owned(),
        judgement,
        liveness: false,
        explanation: explanation.iter().map(|&sentence| sentence.to_owned()).collect(),
        operations: vec![OpIndex(912)],
        violations: u64::from(judgement == Judgement::Violated) * 3,
        evidence: evidence.iter().map(|&(name, count)| (name.to_owned(), count)).collect::<BTreeMap<_, _>>(),
        kinds: Vec::new(),
        assumptions: Vec::new(),
    }
}

fn example() -> RunReport {
    let second = 1_000_000_000;
    RunReport {
        outcome: Outcome::Violation,
        exit_code: 1,
        campaign: "quickstart".to_owned(),
        seed: 42,
        commit: "0123456789ab".to_owned(),
        planted: None,
        about: "5 nodes, 3 replicas".to_owned(),
        directory: "store/quickstart/20260102T030405-42".to_owned(),
        replay: "hearsay run --plan store/quickstart/20260102T030405-42/plan.yaml".to_owned(),
        interrupted: true,
        notes: Vec::new(),
        marks: Default::default(),
        simulation: None,
        phases: vec![Phase { name: "warmup".to_owned(), from: 0, to: 5 * second }],
        faults: vec![
            FaultReport {
                id: "f1".to_owned(),
                name: "partition halves".to_owned(),
                nodes: "n1 n2 | n3 n4 n5".to_owned(),
                from: Some(5 * second),
                to: Some(8 * second + 200_000_000),
                left_out: false,
                bit: true,
                bit_evidence: "1203 packets dropped".to_owned(),
                healed: true,
                heal_evidence: "all links up 1.2 s later".to_owned(),
            },
            FaultReport {
                id: "f2".to_owned(),
                name: "wipe".to_owned(),
                nodes: "n3".to_owned(),
                from: None,
                to: None,
                left_out: false,
                bit: false,
                bit_evidence: "n4 was still catching up".to_owned(),
                healed: false,
                heal_evidence: String::new(),
            },
        ],
        operations: vec![PhaseOperations {
            phase: "warmup".to_owned(),
            ok: 2500,
            fail: 0,
            info: 3,
            ok_per_s: 500.0,
            p50_ms: 0.9,
            p99_ms: 12.345,
        }],
        versions: Vec::new(),
        operations_skipped: 7,
        operations_remaining: 9,
        operations_prevented: Default::default(),
        roles: Default::default(),
        steps: Vec::new(),
        recoveries: Vec::new(),
        onsets: Vec::new(),
        coverage: Default::default(),
        verdicts: vec![
            JudgedVerdict {
                expectation: Expectation::Holds,
                outcome: Outcome::AsExpected,
                verdict: verdict(
                    "convergence",
                    Judgement::Holds,
                    &["All equal."],
                    &[("keys", 30.0), ("after_s", 0.25)],
                ),
            },
            JudgedVerdict {
                expectation: Expectation::Holds,
                outcome: Outcome::Violation,
                verdict: verdict("monotonic-reads", Judgement::Violated, &["process 3 read 7", "then 5"], &[]),
            },
        ],
        unavailable: Default::default(),
        staleness: None,
        pending: Vec::new(),
        rules: Vec::new(),
        overloaded: false,
        problems: vec![Problem::new(ProblemKind::NodeDied, "n3 exited unexpectedly:\nline 1\nline 2\n")],
    }
}

#[test]
fn the_whole_report() {
    let expected = "\
hearsay run quickstart, seed 42, commit 0123456789ab
5 nodes, 3 replicas

Faults
      fault             nodes             time (s)  evidence
  f1  partition halves  n1 n2 | n3 n4 n5  5.0-8.2   effect: 1203 packets dropped
                                                    healed: all links up 1.2 s later
  f2  wipe              n3                never     effect: NOT VERIFIED: n4 was still catching up

Operations
  phase     ok  fail  info  ok/s     p50      p99
  warmup  2500     0     3   500  0.9 ms  12.3 ms
  planned operations skipped because they were overdue: 7
  planned operations not started before the load ended: 9

Verdicts
  model            expected  found     evidence
  convergence      holds     holds     All equal.
  monotonic-reads  holds     violated  NOT AS EXPECTED: 3 violations, see below

monotonic-reads: violated
  process 3 read 7
  then 5
  (This is the clearest of 3 violations.)

Problems
  n3 exited unexpectedly:
    line 1
    line 2

note: the run was interrupted, so only the operations recorded until then were checked

page: store/quickstart/20260102T030405-42/report.html
logs: hearsay logs store/quickstart/20260102T030405-42 --violation
shrink: hearsay shrink store/quickstart/20260102T030405-42
evidence: store/quickstart/20260102T030405-42
replay: hearsay run --plan store/quickstart/20260102T030405-42/plan.yaml
verdict: VIOLATION (exit code 1)
";
    assert_eq!(render(&example()), expected);
}

#[test]
fn the_data_survives_json() {
    let report = example();
    let text = serde_json::to_string(&report).unwrap();
    assert_eq!(serde_json::from_str::<RunReport>(&text).unwrap(), report);
}

/// Returns a report in which every free text is longer than a line.
fn wordy_example() -> RunReport {
    let long = "Each of these words must survive wrapping at any width. ".repeat(5).trim_end().to_owned();
    let mut report = example();
    report.about = long.clone();
    report.faults[0].nodes = "n1 n2 n3 > n4 n5 n6, n4 n5 n6 > n7 n8 n9, n7 n8 n9 > n1".to_owned();
    report.faults[0].bit_evidence = long.clone();
    report.faults[0].heal_evidence = long.clone();
    report.problems[0].message = format!("{long}\n{long}");
    for judged in &mut report.verdicts {
        judged.verdict.explanation = vec![long.clone()];
        judged.verdict.assumptions = vec![long.clone()];
    }
    report.notes = vec![long.clone()];
    report.pending = vec![long];
    report
}

#[test]
fn every_report_fits_every_width_and_loses_no_word() {
    let report = wordy_example();
    let verdicts: Vec<Verdict> = report.verdicts.iter().map(|judged| judged.verdict.clone()).collect();
    let reports = |width| {
        let layout = Layout::with_width(width);
        [
            layout.run(&report, true),
            layout.judgement(&report.about, &report.notes, &report.results(), None, &report.problems, report.outcome),
            layout.verdicts(&report.about, &report.notes, &verdicts, Judgement::Violated, 1),
        ]
    };
    // The heading `evidence` is omitted when that column moves below the rows.
    let words = |text: &str| text.split_whitespace().filter(|word| *word != "evidence").collect::<Vec<_>>().join(" ");
    for width in 40..=160 {
        for (text, unwrapped) in reports(width).iter().zip(reports(10_000)) {
            let is_copyable = |line: &str| {
                ["page: ", "logs: ", "shrink: ", "replay: ", "evidence: "].iter().any(|it| line.starts_with(it))
            };
            assert!(text.lines().all(|line| line.len() <= width || is_copyable(line)), "{width}:\n{text}");
            assert_eq!(words(text), words(&unwrapped), "{width}");
            assert!(text.lines().last().is_some_and(|line| line.starts_with("verdict: ")), "{text}");
        }
    }
}

#[test]
fn evidence_moves_below_its_row_in_a_narrow_terminal() {
    let expected = "
Faults
      fault             nodes             time (s)
  f1  partition halves  n1 n2 | n3 n4 n5  5.0-8.2
      effect: 1203 packets dropped
      healed: all links up 1.2 s later
  f2  wipe              n3                never
      effect: NOT VERIFIED: n4 was still catching up
";
    let text = Layout::with_width(80).details(&example(), false);
    assert!(text.starts_with(expected), "{text}");
}

#[test]
fn the_replay_command_and_the_directory_stay_on_one_line() {
    let mut report = example();
    report.directory = "a long directory name/".repeat(8);
    report.replay = format!("hearsay run --plan '{}plan.yaml' --sim", report.directory);
    let directory = &report.directory;
    let replay = &report.replay;
    let text = Layout::with_width(80).run(&report, false);
    assert!(text.contains(&format!("\nevidence: {directory}\nreplay: {replay}\n")), "{text}");
    let quiet = format!("verdict: VIOLATION (exit code 1); evidence: {directory}; replay: {replay}\n");
    assert_eq!(verdict_line(&report), quiet);
}
