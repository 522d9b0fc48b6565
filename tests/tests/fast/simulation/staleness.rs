//! Tests the measurement of staleness and its bounds in the simulator.

use hearsay_tests::TestDirectory;
use hearsay_tests::reports::staleness_evidence;

const LEVELS: &str = "campaign: levels\n\
    cluster: {nodes: 3, request_timeout: 300ms}\n\
    workload: {register: {keys: 2, clients: 6, rate: 200, read_level: one, write_level: one}}\n\
    phases: {warmup: 1s, faults: 3s}\n\
    faults: {between: 500ms, kinds: [partition: {shapes: isolate-one, for: 1s}]}\n";

#[test]
fn a_run_without_a_bound_is_measured_but_not_checked() {
    let workdir = TestDirectory::new();
    workdir.file("levels.yaml", LEVELS);
    let measured = staleness_evidence(workdir.run_line("run levels.yaml --sim --seed 1 --json").expect_code(0));
    assert!(measured["stale_share"].as_f64() > Some(0.01), "{measured}");

    let read = |name: &str| std::fs::read_to_string(workdir.path().join("store/latest").join(name)).expect(name);
    let text = read("report.txt");
    let page = read("report.html");
    assert!(text.contains("fresh with faults") && !text.contains("  staleness "), "{text}");
    assert!(page.contains("reads without faults") && page.contains("reads with faults"));

    let checked = staleness_evidence(workdir.run_line("check store/latest --model staleness --json").expect_code(0));
    assert_eq!(checked["age_p99_ms"], measured["age_p99_ms"]);
    for models in ["", "--model staleness"] {
        workdir.run_line(&format!(r#"check store/latest {models} --options {{"staleness_ms_max":1}}"#)).expect_code(1);
    }
    workdir
        .run_line("check store/latest/history.jsonl --model staleness")
        .expect_code(0)
        .expect_output("fresh overall");
}

#[test]
fn a_bound_decides_the_outcome_or_is_refused() {
    let workdir = TestDirectory::new();
    workdir.file("levels.yaml", LEVELS);
    for (options, code, text) in [
        ("max_staleness=0s", 1, "limit of 0 ms"),
        ("max_stale_reads=0.5%", 1, "limit of 0.5%"),
        ("max_staleness=0s --set max_stale_reads=0% --set read_level=two --set write_level=two", 0, "staleness"),
        ("max_staleness=1m --swarm", 2, "phases"),
        ("max_stale_reads=0.001% --set read_level=all", 2, "needs 300000"),
        ("max_stale_reads=100%", 64, "cannot be `100%`"),
        ("max_staleness=1s --set mix.read=0 --set mix.write=1", 64, "both reads and writes"),
    ] {
        workdir
            .run_line(&format!("run levels.yaml --sim --seed 1 --set {options}"))
            .expect_code(code)
            .expect_output(text);
    }

    workdir.file("sets.yaml", &LEVELS.replace("register: {", "set: {max_staleness: 1s, "));
    workdir.run_line("run sets.yaml --sim").expect_code(64).expect_output("max_staleness");
}
