//! Tests of the HTML reports that need no browser.

use std::fs;
use std::path::Path;

use hearsay_tests::TestDirectory;

#[test]
fn runs_of_earlier_releases_and_crashed_ones_have_a_page() {
    let workdir = TestDirectory::new();
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("released/run");
    workdir.run(&["report", &released.display().to_string(), "--out", "released.html"]).expect_code(0);
    let page = fs::read_to_string(workdir.path().join("released.html")).expect("the file was written");
    assert!(page.contains("every-fault") && page.contains("id=\"lanes\""), "{page}");

    let crashed = workdir.path().join("crashed");
    fs::create_dir(&crashed).expect("the directory can be created");
    fs::copy(released.join("history.jsonl"), crashed.join("history.jsonl")).expect("the file can be copied");
    workdir.run(&["report", "crashed"]).expect_code(0).expect_output("crashed/report.html");
    let page = fs::read_to_string(crashed.join("report.html")).expect("the file was written");
    assert!(page.contains("the run did not finish") && page.contains("id=\"lanes\""), "{page}");

    workdir.run(&["report", "."]).expect_code(64).expect_output("history");
}

#[test]
fn the_history_of_another_system_has_a_page() {
    let workdir = TestDirectory::new();
    let history = "{:type :invoke, :f :write, :value 1, :process 0}\n{:type :ok, :f :write, :value 1, :process 0}\n\
                   {:type :invoke, :f :read, :value nil, :process 1}\n{:type :ok, :f :read, :value 2, :process 1}\n";
    workdir.file("history.edn", history);
    let check = ["check", "history.edn", "--model", "linearizable", "--html", "page.html"];
    workdir.run(&check).expect_code(1);
    let page = fs::read_to_string(workdir.path().join("page.html")).expect("the file was written");
    assert!(
        page.contains("linearizable is violated.") && page.contains(&format!("hearsay {}", check.join(" "))),
        "{page}"
    );
    let run = Path::new(env!("CARGO_MANIFEST_DIR")).join("released/run").display().to_string();
    workdir.run(&["check", &run, "--html", "page.html"]).expect_code(64).expect_output("hearsay report");
}

#[test]
fn an_unwritable_page_does_not_affect_the_verdict() {
    hearsay_tests::run_as_computation();
    let workdir = TestDirectory::new();
    workdir.run(&["run", "stale-reads", "--sim", "--seed", "4"]).expect_code(0);
    // A directory at the path of the page's next version makes the write fail, as a full disk would.
    let shrink = ["shrink", "store/latest", "--checker", "monotonic-reads", "--budget", "2s"];
    workdir.run(&[&shrink[..], &["--out", "small"]].concat()).expect_code(0);
    let page = fs::read_to_string(workdir.latest().join("report.html")).expect("the run has an HTML report");
    assert!(!page.contains("Shrunk plan that reproduces"), "the report omits a shrunk plan that is stored elsewhere");
    let files = fs::read_dir(workdir.path().join("small")).unwrap().map(|entry| entry.unwrap().file_name());
    let mut files = Vec::from_iter(files.filter(|name| !name.to_string_lossy().starts_with('.')));
    files.sort();
    assert_eq!(files, ["plan.yaml", "replay.sh", "scenario.yaml", "shrink.json", "shrink.txt"]);

    fs::create_dir_all(workdir.latest().join("shrunk/report.html.hearsay-partial"))
        .expect("the directory can be created");
    workdir.run(&shrink).expect_code(0);
    let report = fs::read_to_string(workdir.latest().join("shrunk/report.txt")).expect("a run has a report");
    assert!(report.contains("note: report.html is missing: ") && report.contains("verdict: "), "{report}");
}
