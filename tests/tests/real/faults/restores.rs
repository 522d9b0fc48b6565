//! Tests the `restore` fault on Hearsay's own processes and on subjects.

use std::fs;
use std::path::Path;

use hearsay::{campaign, plan};
use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::reports::faults_of;
use hearsay_tests::{TestDirectory, require, small_campaign};

/// A process that counts in a mapped file without syncing it. It logs the count that it finds and every new count.
const COUNTER: &str = r#"
import mmap, os, sys, time
file = os.open(sys.argv[1] + "/count", os.O_RDWR | os.O_CREAT)
os.ftruncate(file, 8)
count = memoryview(mmap.mmap(file, 8)).cast("Q")
print("found", count[0], flush=True)
for _ in range(60_000):
    count[0] += 1
    print("counted", count[0], flush=True)
    time.sleep(0.01)  # // the case itself
"#;

/// Restores the counter once it has reached 5, and prints its log after the restart.
const RESTORE_COUNTER: &str = r#"
set -e; log=$HEARSAY_LOGS/n1.log
await() { timeout 60 sh -c "until [ \$(grep -c '$1' $log) -ge $2 ]; do sleep 0.05; done"; }
await counted 5
hearsay fault restore n1 age=2s >&2
hearsay fault heal >&2
await found 2
cat "$log"
"#;

#[test]
fn a_backup_from_before_an_upgrade_is_converted_again() {
    require!(python);
    let place = TestDirectory::new();
    place.run(&["init", "."]).expect_code(0);
    let subject = fs::read_to_string(place.path().join("subject.yaml")).unwrap();
    let upgrade = "upgrade:\n  before: [[touch, '{data}/converted']]\n  \
                   start: [sh, -c, 'test -f {data}/converted && exec python3 server.py {address} {data}']\n";
    place.file("subject.yaml", &(subject + upgrade));
    place.file(
        "c.yaml",
        "campaign: c\nsubject: subject.yaml\nworkload: {register: {keys: 1, clients: 1, rate: 10}}\n\
         phases: {warmup: 1s, faults: 12s, healed: 2s}\nexpect: {linearizable: any, restarts: holds}\n\
         faults: {between: 2s, kinds: [upgrade: {for: 2s}, restore: {age: 1m, for: 500ms, quiet: 0s, weight: 0}]}\n",
    );
    let campaign = campaign::load(place.path().join("c.yaml").to_str().unwrap()).unwrap();
    let seed = (1..50).find(|seed| plan::make_plan(&campaign, *seed).faults[0].fault.kind() == "upgrade").unwrap();
    place
        .run(&["run", "c.yaml", "--seed", &seed.to_string()])
        .expect_code(0)
        .expect_output("restarted from the backup");
}

#[test]
fn real_nodes_restart_from_backups_on_both_kinds_of_disk() {
    for disks in ["auto", "plain"] {
        let place = TestDirectory::new();
        let faults =
            "  between: 500ms\n  kinds:\n    - restore: {age: 2s, for: 500ms, quiet: 0s, at_least: 2, weight: 0}";
        place.file("c.yaml", &small_campaign(faults, "{warmup: 2s, faults: 6s, healed: 1s, converge_within: 30s}"));
        let run = ["run", "c.yaml", "--seed", "1", "--disks", disks, "--set", "expect=all-guarantees"];
        place.run(&run).expect_code(0).expect_output("disk set back by");
        assert!(faults_of(&place).iter().all(|fault| fault["name"] == "restore" && fault["healed"] == true));
    }
}

#[test]
fn a_backup_holds_the_unsynced_mapped_pages_of_its_moment() {
    require!(python);
    for disks in ["auto", "plain"] {
        let place = TestDirectory::new();
        place.run(&["init", "."]).expect_code(0);
        place.file("counter.py", COUNTER);
        let subject = fs::read_to_string(place.path().join("subject.yaml")).unwrap();
        place.file("subject.yaml", &(subject + "sidecars: [[python3, counter.py, '{data}']]\n"));
        let output = place.run(&["shell", "subject.yaml", "--disks", disks, "--", "sh", "-c", RESTORE_COUNTER]);

        let log = &output.expect_code(0).stdout;
        let (before, after) = log.rsplit_once("found ").unwrap();
        let number = |text: &str| text.lines().next().unwrap().parse::<u64>().unwrap();
        let reached = number(before.rsplit_once("counted ").unwrap().1);
        let found = number(after);
        assert!((5..reached - 1).contains(&found), "{disks}: found {found} after counting to {reached}");
    }
}

#[test]
fn a_subject_converges_after_restores_only_if_its_peers_repeat_changes() {
    // Slow polls miss the repairs after the short partitions.
    reserve(Load::Heavy);
    require!(python);
    let campaign = Path::new(env!("CARGO_MANIFEST_DIR")).join("eventual/restore.yaml");
    let run = ["run", campaign.to_str().unwrap(), "--seed", "1", "--set", "sync=feed"];
    let place = TestDirectory::new();
    place.run(&run).expect_code(0);
    place.run(&[&run[..], &["--set", "bug=cursor-never-rewinds"]].concat()).expect_code(3);
}
