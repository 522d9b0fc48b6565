//! Tests disk faults and disk settings in complete runs of real processes.

use hearsay_tests::{ProcessOutput, TestDirectory, require, skip, small_campaign};

const PHASES: &str = "{warmup: 1s, faults: 6s, healed: 1s, converge_within: 30s}";
const POWER_CUTS: &str = "  between: [300ms, 500ms]\n  kinds:\n    - power-cut: {nodes: [one, all], for: 1s}";
const SYNCS: &str = "  between: [300ms, 500ms]\n  kinds:\n    - slow-disk: {nodes: one, sync: 20ms, for: 1s}\n    \
                     - failing-disk: {nodes: one, for: 1s}";

/// Returns true if this user can use FUSE disks. Otherwise, the tests check only the fallback to plain disks.
fn can_serve() -> bool {
    skip::has(skip::fuse)
}

fn run(faults: &str, arguments: &[&str]) -> ProcessOutput {
    let place = TestDirectory::new();
    place.file("small.yaml", &small_campaign(faults, PHASES));
    place.run(&[&["run", "small.yaml", "--seed", "7"], arguments].concat())
}

#[test]
fn power_cuts_lose_what_was_not_synced_and_nothing_that_was_acknowledged() {
    let ended = run(POWER_CUTS, &[]);
    match can_serve() {
        true => ended.expect_code(0).expect_output("unsynced bytes lost"),
        false => ended.expect_code(2).expect_output("could not inject: power-cut").expect_output("/dev/fuse"),
    };
}

#[test]
fn on_plain_disks_a_power_cut_is_only_a_kill_and_the_report_says_so() {
    let ended = run(&format!("{POWER_CUTS}\ndisk: {{size: 1GiB}}"), &["--disks", "plain"]);
    ended
        .expect_code(2)
        .expect_output("the `disk` settings had no effect")
        .expect_output("killed only: the disks are plain directories")
        .expect_output("could not inject: power-cut");
}

#[test]
fn slow_and_failing_disks_take_effect_on_served_disks() {
    let ended = run(SYNCS, &[]);
    match can_serve() {
        true => {
            ended.expect_code(0).expect_output("syncs took").expect_output("1 of 1 nodes exited");
        }
        false => {
            ended.expect_code(70).expect_output("nothing was started").expect_output("/dev/fuse");
        }
    }
}

#[test]
fn served_disks_either_work_or_fail_with_a_fix() {
    let ended = run(POWER_CUTS, &["--disks", "served"]);
    match can_serve() {
        true => ended.expect_code(0),
        false => ended.expect_code(70).expect_output("disks that lose power").expect_output("help: "),
    };
}

#[test]
fn the_simulator_rejects_disk_settings() {
    run(&format!("{POWER_CUTS}\ndisk: {{size: 1GiB}}"), &["--sim"]).expect_code(64).expect_output("`disk` settings");
    run(&SYNCS.replace("failing-disk: {", "failing-disk: {mode: transient, "), &["--sim"])
        .expect_code(64)
        .expect_output("`mode: permanent`");
}

/// Runs the example server under one fault. `on_error` is the Python statement that handles a
/// failed `fsync`, and `settings` are additional lines of the campaign.
fn run_example_server(on_error: &str, fault: &str, settings: &str) -> ProcessOutput {
    let sync =
        format!("def sync_log() -> None:\n    try: os.fsync(log)\n    except OSError: {on_error}\n\n\nclass Client");
    let server = include_str!("../../../../harness/subjects/examples/node.py");
    let place = TestDirectory::new();
    place.file("node.py", &server.replace("os.fsync(log)", "sync_log()").replace("class Client", &sync));
    place.file("client.py", include_str!("../../../../harness/subjects/examples/client.py"));
    place.file("python.yaml", include_str!("../../../../harness/subjects/examples/python.yaml"));
    let campaign = format!(
        "campaign: disk\nsubject: python.yaml\nphases: {{warmup: 1s, faults: 3s, healed: 1s}}\n{settings}\n\
         workload:\n  register: {{keys: 20, clients: 2, rate: 100, mix: {{read: 70, write: 30}}, read_level: one, \
         write_level: one}}\nfaults: {{between: 500ms, kinds: [{fault}]}}\n"
    );
    place.file("disk.yaml", &campaign);
    place.run(&["run", "disk.yaml", "--seed", "1"])
}

#[test]
fn a_server_that_retries_a_failed_sync_loses_writes() {
    require!(python, fuse);

    let ended = run_example_server("os.fsync(log)", "failing-disk: {nodes: one, for: 1s}", "");
    ended.expect_code(1).expect_output("0 of 1 nodes exited");
}

#[test]
fn a_server_that_exits_after_a_failed_sync_loses_nothing() {
    require!(python, fuse);

    let fault = "failing-disk: {nodes: one, for: 1s, mode: transient}";
    let ended = run_example_server("os._exit(1)", fault, "");
    ended.expect_code(0).expect_output("1 of 1 nodes exited");
}

#[test]
fn a_server_keeps_running_through_a_transient_failure() {
    require!(python, fuse);

    let fault = "failing-disk: {nodes: one, for: 1s, mode: transient}";
    let ended = run_example_server("pass", fault, "");
    ended.expect_code(0).expect_output("1 of 1 nodes kept running");
}

#[test]
fn posix_semantics_expose_a_missing_directory_sync() {
    require!(python, fuse);

    let fault = "power-cut: {nodes: one, for: 300ms, torn: false}";
    let ended = run_example_server("raise", fault, "disk: {semantics: posix}");
    ended.expect_code(1);
}
