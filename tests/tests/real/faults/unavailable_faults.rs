//! Tests the reports of a kind of fault that cannot be injected. Plain disks cannot lose power on any
//! machine. `.ci/faults` tests the missing devices.

use hearsay_tests::{ProcessOutput, TestDirectory, small_campaign};

const POWER_CUT: &str = "  between: 500ms\n  kinds:\n    - power-cut: {nodes: one, for: 500ms}";
const OPTIONAL: &str = "faults.optional=[power-cut]";
const PASSED: &str = "verdict: as expected (exit code 0); could not inject: power-cut";
const UNKNOWN: &str = "verdict: unknown (exit code 2); could not inject: power-cut";

fn run(place: &TestDirectory, faults: &str, options: &[&str]) -> ProcessOutput {
    place.file("small.yaml", &small_campaign(faults, "{warmup: 1s, faults: 2s, healed: 2s}"));
    place.run(&[&["run", "small.yaml", "--seed", "7", "--disks", "plain", "--junit", "junit.xml"], options].concat())
}

#[track_caller]
fn expect_junit(place: &TestDirectory, element: &str) {
    let xml = std::fs::read_to_string(place.path().join("junit.xml")).unwrap();
    assert!(xml.contains(&format!("<{element} message=\"could not inject power-cut")), "{xml}");
    assert!(xml.contains("`power-cut` could not be injected: the disks are plain directories"), "{xml}");
}

#[test]
fn a_passing_run_names_the_optional_fault_in_every_report() {
    let place = TestDirectory::new();
    run(&place, POWER_CUT, &["--set", OPTIONAL, "--results", "results"]).expect_code(0).expect_output(PASSED);
    expect_junit(&place, "skipped");

    place.run(&["check", "latest"]).expect_code(0).expect_output(PASSED);
    place.run(&["merge", "results", "--junit", "junit.xml"]).expect_code(0).expect_output(PASSED);
    expect_junit(&place, "skipped");
}

#[test]
fn a_fault_is_required_by_default() {
    let place = TestDirectory::new();
    run(&place, POWER_CUT, &[]).expect_code(2).expect_output(UNKNOWN).expect_output("faults.optional");
    expect_junit(&place, "error");
    place.run(&["check", "latest"]).expect_code(2).expect_output(UNKNOWN);
}

#[test]
fn a_required_fault_makes_a_batch_and_its_stored_runs_unknown() {
    let place = TestDirectory::new();
    run(&place, POWER_CUT, &["--set", OPTIONAL, "--require-faults", "--seeds", "1"])
        .expect_code(2)
        .expect_output(UNKNOWN)
        .expect_output("--require-faults");
    expect_junit(&place, "error");

    place.run(&["check", "latest"]).expect_code(2).expect_output(UNKNOWN).expect_output("omit --require-faults");
}

#[test]
fn only_the_faults_of_the_campaign_are_required() {
    let output = run(&TestDirectory::new(), &POWER_CUT.replace("power-cut", "crash"), &["--require-faults"]);
    assert!(!output.expect_code(0).stdout.contains("could not inject"), "{output:?}");
    assert!(!output.stdout.contains("cannot pass"), "{output:?}");
}
