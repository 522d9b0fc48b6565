//! No command replaces a file of the user, or deletes a run that is in use.

use std::fs;
use std::path::Path;

use hearsay_tests::background::start;
use hearsay_tests::repository::files;
use hearsay_tests::{TestDirectory, wait_for};

const STALE: &str = "\
campaign: stale
cluster: {nodes: 3, read_repair: none}
workload: {register: {keys: 2, clients: 3, rate: 50, read_level: one, write_level: one}}
phases: {warmup: 1s, faults: 3s, healed: 1s}
faults: {between: 300ms, kinds: [{partition: {shapes: isolate-one, for: 1s}}]}
expect: {linearizable: holds}
";
const MINE: &str = "# written by hand\n";

fn with_failed_run() -> TestDirectory {
    hearsay_tests::run_as_computation();
    let place = TestDirectory::new();
    place.file("stale.yaml", STALE);
    place.run_line("run stale.yaml --sim --seed 1").expect_code(1);
    place
}

fn copy_history(place: &TestDirectory, name: &str) {
    fs::copy(place.latest().join("history.jsonl.gz"), place.path().join(name)).expect("the history is compressed");
}

/// Asserts that the command refuses to start, and leaves the file as it is.
fn expect_refusal(place: &TestDirectory, command: &str, file: &str) {
    let read = || fs::read(place.path().join(file)).expect("the file exists");
    let before = read();
    let name = Path::new(file).file_name().unwrap().to_str().unwrap();
    place.run_line(command).expect_code(64).expect_output(name).expect_output("help: ");
    assert!(read() == before, "`{command}` changed {file}");
}

#[test]
fn shrink_replaces_only_its_own_unchanged_files() {
    let place = with_failed_run();
    let shrink = "shrink latest --jobs 1 --budget 1s --out tests";
    place.run_line(shrink).expect_code(0);
    let written = files(&place.path().join("tests"), "");
    assert!(written.len() > 5, "{written:?}");

    for path in written.iter().filter(|path| !path.ends_with(".hearsay-outputs")) {
        let output = fs::read(path).unwrap();
        fs::write(path, MINE).unwrap();
        expect_refusal(&place, shrink, path.to_str().unwrap());
        fs::write(path, output).unwrap();
    }

    place.file("tests/notes.md", MINE);
    place.run_line(shrink).expect_code(0);
    assert_eq!(place.read("tests/notes.md"), MINE);

    expect_refusal(&place, "shrink tests/plan.yaml --out tests", "tests/plan.yaml");
    expect_refusal(&place, "shrink latest --out store/latest", "store/latest/plan.yaml");
    place.file("scenario.yaml", MINE);
    expect_refusal(&place, "shrink latest --out .", "scenario.yaml");
    expect_refusal(&place, "shrink latest --real --out .", "scenario.yaml");
}

#[test]
fn shrinking_a_plan_file_leaves_the_page_next_to_it() {
    let place = with_failed_run();
    place.file("plan.yaml", &place.read("store/latest/plan.yaml"));
    place.file("report.html", MINE);
    place.run_line("shrink plan.yaml --jobs 1 --budget 1s").expect_code(0);
    assert_eq!(place.read("report.html"), MINE);
}

#[test]
fn an_output_option_cannot_name_an_input() {
    let place = with_failed_run();
    copy_history(&place, "h.gz");
    place.run_line("run stale.yaml --sim --seed 1 --results results").expect_code(1);
    let results = files(&place.path().join("results"), ".json").remove(0).display().to_string();
    let plan = "store/latest/plan.yaml";

    for (command, file) in [
        ("run stale.yaml --sim --junit ./stale.yaml", "stale.yaml"),
        ("run stale.yaml --sim --summary stale.yaml", "stale.yaml"),
        ("run stale.yaml --sim --events stale.yaml", "stale.yaml"),
        ("run --sim --plan latest --html store/latest/plan.yaml", plan),
        ("kubernetes --image none --shards 2 -- run stale.yaml --sim --seeds 2 --junit stale.yaml", "stale.yaml"),
        ("check h.gz --html h.gz", "h.gz"),
        ("check h.gz --svg h.gz", "h.gz"),
        ("check latest --svg store/latest/plan.yaml", plan),
        ("trace latest --svg store/latest/plan.yaml", plan),
        ("report latest --out store/latest/verdict.json", "store/latest/verdict.json"),
        ("overlay latest --svg store/latest/plan.yaml", plan),
        (&format!("merge results --junit {results}"), &results),
    ] {
        expect_refusal(&place, command, file);
    }
    place.run_line("report latest --out store/latest/history.jsonl").expect_code(64);
    place.run_line("merge results --known k.json --junit ./k.json").expect_code(64).expect_output("the same file");

    // The user can name any other file.
    for _ in 0..2 {
        place.run_line("merge results --junit results/junit.xml --known results/known.json").expect_code(1);
        place.run_line("report latest --out store/latest/report.html").expect_code(0);
    }
}

#[test]
fn a_file_whose_name_the_command_chooses_is_replaced_only_if_unchanged() {
    let place = with_failed_run();
    fs::create_dir(place.path().join("mine")).unwrap();
    copy_history(&place, "mine/history.jsonl.gz");

    for (command, file) in [
        ("overlay --nodes 10", "overlay.svg"),
        ("manual .", "hearsay-subject-check.1"),
        ("report mine", "mine/report.html"),
    ] {
        place.run_line(command).expect_code(0);
        place.run_line(command).expect_code(0);
        place.file(file, MINE);
        expect_refusal(&place, command, file);
    }
    place.run_line("overlay --nodes 10 --svg overlay.svg").expect_code(0);

    place.file("latest", MINE);
    expect_refusal(&place, "run stale.yaml --sim --seeds 2 --store .", "latest");
}

#[test]
fn a_run_is_running_until_its_process_is_killed() {
    hearsay_tests::run_as_computation();
    let place = TestDirectory::new();
    place.file("stale.yaml", STALE);
    // The run waits for a reader of the pipe.
    nix::unistd::mkfifo(&place.path().join("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    let mut child = start(&place, &["run", "stale.yaml", "--sim", "--events", "pipe"]);
    wait_for("the plan", || place.path().join("store/latest/plan.yaml").exists().then_some(()));

    let [listed, failures, shrunk, reported] =
        ["runs --keep 0 --json", "runs --failures", "shrink latest", "report latest"].map(|line| place.run_line(line));
    child.kill().unwrap();
    child.wait().unwrap();
    assert_eq!(listed.json()["runs"][0]["running"], true, "{listed:?}");
    failures.expect_output("0 runs");
    shrunk.expect_code(64).expect_output("is still running");
    reported.expect_code(64).expect_output("is still running");

    place.run_line("runs --failures").expect_output("did not finish");
    place.run_line("runs --keep 0").expect_output("deleted 1");
}
