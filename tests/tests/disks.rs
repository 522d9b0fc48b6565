//! Disks that lose power, in whole runs of real processes.

use std::fs::OpenOptions;

use hearsay_tests::{Ended, Workplace, small_campaign};

const PHASES: &str = "{warmup: 1s, faults: 6s, healed: 1s, converge_within: 30s}";
const POWER_CUTS: &str = "  between: [300ms, 500ms]\n  kinds:\n    - power-cut: {nodes: [one, all], for: 1s}";
const SYNCS: &str = "  between: [300ms, 500ms]\n  kinds:\n    - slow-disk: {nodes: one, sync: 20ms, for: 1s}\n    \
                     - failing-disk: {nodes: one, for: 1s}";

/// Returns true if this user can use FUSE disks. Otherwise, the tests check only the fallback to plain disks.
fn can_serve() -> bool {
    let Err(error) = OpenOptions::new().read(true).write(true).open("/dev/fuse") else { return true };
    let reason = format!("cannot open /dev/fuse ({error}), so only the fallback to plain disks is tested");
    assert!(std::env::var_os("CI").is_none() || !nix::unistd::geteuid().is_root(), "{reason}");
    hearsay_tests::report_skipped(&reason);
    false
}

fn run(faults: &str, arguments: &[&str]) -> Ended {
    let place = Workplace::new();
    place.file("small.yaml", &small_campaign(faults, PHASES));
    place.run(&[&["run", "small.yaml", "--seed", "7"], arguments].concat())
}

#[test]
fn power_cuts_lose_what_was_not_synced_and_nothing_that_was_acknowledged() {
    let ended = run(POWER_CUTS, &[]);
    ended.expect_code(0).expect_words("power-cut");
    match can_serve() {
        true => ended.expect_words("unsynced bytes lost"),
        false => ended.expect_words("note: weaker evidence").expect_words("/dev/fuse"),
    };
}

#[test]
fn on_plain_disks_a_power_cut_is_only_a_kill_and_that_is_said() {
    let ended = run(POWER_CUTS, &["--disks", "plain"]);
    ended
        .expect_code(0)
        .expect_words("killed only: the disks are plain directories")
        .expect_words("note: weaker evidence");
}

#[test]
fn slow_and_failing_disks_take_effect_on_served_disks() {
    let ended = run(SYNCS, &[]);
    match can_serve() {
        true => {
            ended.expect_code(0).expect_words("syncs took").expect_words("1 of 1 nodes exited");
        }
        false => {
            ended.expect_code(2).expect_words("disk faults cannot be injected");
        }
    }
}

#[test]
fn served_disks_either_work_or_fail_with_a_fix() {
    let ended = run(POWER_CUTS, &["--disks", "served"]);
    match can_serve() {
        true => ended.expect_code(0),
        false => ended.expect_code(70).expect_words("disks that lose power").expect_words("help: "),
    };
}
