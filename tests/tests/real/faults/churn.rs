//! Membership changes and silent partitions on real processes.

use hearsay_tests::{TestDirectory, require};

#[test]
fn every_initial_member_can_be_replaced_and_one_of_them_returns() {
    let place = TestDirectory::new();
    let campaign = "campaign: turnover\ncluster: {nodes: 2}\nworkload: {register: {clients: 2, rate: 20}}\n\
        phases: {warmup: 2s, faults: 16s, healed: 2s}\n\
        faults: {between: 500ms, spares: 2, kinds: [replace: {for: 7s}, replace-and-return: {for: 7s}]}";
    place.file("campaign.yaml", campaign);
    place.run(&["run", "campaign.yaml", "--seed", "1"]).expect_code(0);
}

#[test]
fn probes_confirm_a_partition_between_nodes_that_never_communicate() {
    require!(python);

    let place = TestDirectory::new();
    place.file("client.py", include_str!("../subjects/list_store.py"));
    let client = "client: {program: [python3, client.py, correct], shared: true}";
    place.file(
        "subject.yaml",
        &format!("subject: silent\nstart: [sleep, 600]\n{client}\npromises: {{list-append: serializable}}"),
    );
    let campaign = "campaign: silent\nsubject: subject.yaml\nworkload: {list-append: {}}\nphases: {warmup: 1s, faults: 2s}\n\
        faults: {between: 500ms, kinds: [partition: {shapes: bridge, for: 1s}]}";
    place.file("campaign.yaml", campaign);
    place.run(&["run", "campaign.yaml", "--seed", "1"]).expect_code(0).expect_output("dropped only probes");
}
