//! Prepares the example subjects.

use std::fs;
use std::path::Path;

use crate::repository::top;
use crate::{ProcessOutput, TestDirectory};

/// Returns a temporary directory with the example files and a campaign for the server that syncs.
pub fn examples() -> TestDirectory {
    let workdir = TestDirectory::new();
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../harness/subjects/examples");
    let files = fs::read_dir(&examples).expect("the examples can be read").flatten();
    for file in files.filter(|file| file.path().is_file()) {
        let text = fs::read_to_string(file.path()).expect("an example is text");
        workdir.file(&file.file_name().to_string_lossy(), &text);
    }
    let unsynced = fs::read_to_string(examples.join("unsynced.yaml")).expect("the path exists");
    let synced = unsynced
        .replace("unsynced-subject.yaml", "python.yaml")
        .replace("at_least: 3, torn: false", "at_least: 2")
        .replace("linearizable: violated", "linearizable: holds");
    assert_ne!(synced, unsynced);
    workdir.file("synced.yaml", &synced);
    workdir
}

/// Runs a workload on the example gossip system. A broken system gets a short deadline.
pub fn run_gossip_example(workload: &str, expect: &str, is_correct: bool) -> (TestDirectory, ProcessOutput) {
    let place = TestDirectory::new();
    let subject = top().join("harness/subjects/examples/gossip/subject.yaml");
    let deadline = if is_correct { "60s" } else { "500ms" };
    let campaign = format!(
        "campaign: gossip\nsubject: {subject:?}\nparameters: {{repair: {is_correct}}}\nworkload: {{{workload}}}\n\
         phases: {{warmup: 700ms, faults: 2900ms, converge_within: {deadline}}}\n{PARTITION}\n{expect}\n"
    );
    place.file("campaign.yaml", &campaign);
    let output = place.run(&["run", "campaign.yaml", "--seed", "1"]);
    (place, output)
}

/// One partition, which lasts longer than the example's failure detector needs.
pub const PARTITION: &str = "faults: {between: 300ms, kinds: [partition: {shapes: [isolate-one], for: 2s}]}";
