//! Tests `--set` and `--matrix` in the simulator.

use hearsay_tests::TestDirectory;
use serde_json::Value;

/// A campaign without `expect`, in which reads at level `one` are stale.
const LEVELS: &str = "campaign: levels\n\
    cluster: {nodes: 3, read_repair: none, request_timeout: 300ms}\n\
    workload: {register: {keys: 2, clients: 6, rate: 100, write_level: one}}\n\
    phases: {faults: 4s}\n\
    faults: {between: 500ms, kinds: [partition: {shapes: isolate-one, for: 2s}]}\n";

#[test]
fn a_simulated_matrix_is_the_same_when_merged_from_shards_and_its_cells_replay() {
    let workdir = TestDirectory::new();
    workdir.file("levels.yaml", LEVELS);
    let line = "run levels.yaml --sim --seed 1 --seeds 2 --set rate=120 --matrix read_level=one,all";
    let output = workdir.run_line(&format!("{line} --json --junit junit.xml"));
    let whole = output.expect_code(0).json();
    let [weak, strong] = [0, 1].map(|row| &whole["matrix"]["configurations"][row]);
    let cell = &weak["models"]["linearizable"];
    assert_eq!((&cell["violated"], &cell["promised"]), (&2.into(), &0.into()), "{cell}");
    assert_eq!(strong["models"]["linearizable"]["promised"], 2);
    assert!(weak["operations"]["availability"].as_f64() > strong["operations"]["availability"].as_f64());
    assert!(workdir.read("junit.xml").contains(r#"<testsuite name="levels [read_level=all]""#));
    let page = workdir.read(whole["page"].as_str().expect("the HTML report exists"));
    assert!(page.contains("href=\"#counterexample-0-") && page.contains("-1/report.html\""), "{page}");

    let replay = cell["counterexample"]["replay"].as_str().expect("a violation has a replay command");
    assert_eq!(replay, "hearsay run levels.yaml --set rate=120 --set read_level=one --sim --seed 1");
    let replayed = workdir.run_line(&format!("{} --json", &replay["hearsay ".len()..])).json();
    let directory = cell["counterexample"]["directory"].as_str().expect("the run is stored");
    let stored: Value = serde_json::from_str(&workdir.read(&format!("{directory}/verdict.json"))).expect("JSON");
    assert_eq!(replayed["simulation"]["run_hash"], stored["simulation"]["run_hash"]);

    for shard in ["1/2", "2/2"] {
        workdir.run_line(&format!("{line} --shard {shard} --results results")).expect_code(0);
    }
    let merged = workdir.run_line("merge results --json").expect_code(0).json();
    for row in [0, 1] {
        let operations = |result: &Value| result["matrix"]["configurations"][row]["operations"].clone();
        assert_eq!(operations(&merged), operations(&whole));
        let staleness = |result: &Value| result["matrix"]["configurations"][row]["staleness"].clone();
        assert_eq!(staleness(&merged), staleness(&whole));
        assert_eq!(staleness(&merged)["share"] == 0.0, row == 1);
    }
    workdir.run_line("merge results").expect_code(0).expect_output("(violated 2/2)").expect_output("age-p99");
}

#[test]
fn invalid_settings_are_refused_before_anything_starts() {
    let workdir = TestDirectory::new();
    workdir.file("levels.yaml", LEVELS);
    for (options, error) in [
        ("--set write_levl=one", "--set write_levl=one: the campaign has no key"),
        ("--matrix read_level=one,many", "--matrix read_level=many: `read_level` cannot be `many`"),
        ("--matrix nodes=3,251", "has 251 nodes"),
        ("--matrix request_timeout=1s,1000ms", "gives the same campaign as --matrix request_timeout=1s"),
        ("--matrix rate=1,2 --set rate=3", "is already set by --set rate=3"),
        ("--jobs 2", "--jobs has no effect on a single run"),
    ] {
        workdir.run_line(&format!("run levels.yaml {options}")).expect_code(64).expect_output(error);
    }
    assert!(!workdir.path().join("store").exists());
    workdir
        .run_line("run levels.yaml --sim --seeds 1 --stop-on stale-raed")
        .expect_code(64)
        .expect_output("did you mean `stale-read`?");
}
