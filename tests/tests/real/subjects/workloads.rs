//! Client programs get the strongest transactions that they support, and enough time to drain a queue.

use hearsay_tests::{ProcessOutput, TestDirectory, require};

fn run(mode: &str, subject_keys: &str, workload: &str) -> ProcessOutput {
    let directory = TestDirectory::new();
    directory.file("client.py", include_str!("list_store.py"));
    let client = format!("client: {{program: [python3, client.py, {mode}], shared: true}}\n{subject_keys}");
    let promises = "promises: {list-append: serializable, queue: total-queue}";
    directory.file("subject.yaml", &format!("subject: lists\nnodes: 1\nstart: [sleep, 600]\n{client}\n{promises}\n"));
    let rest = format!("workload: {{{workload}}}\nphases: {{warmup: 3s, converge_within: 500ms}}");
    directory.file("campaign.yaml", &format!("campaign: lists\nsubject: subject.yaml\n{rest}\n"));
    let mut output = directory.run(&["run", "campaign.yaml", "--seed", "1"]);
    // The report wraps its sentences.
    output.stdout = output.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    output
}

#[test]
fn a_client_without_a_declaration_gets_every_shape() {
    require!(python);

    let correct = run("correct", "", "list-append: {}");
    assert!(!correct.expect_code(0).details.contains("at most one append"), "{}", correct.stdout);
    run("drops", "", "list-append: {}").expect_code(1).expect_output("transactions: single-append");
}

#[test]
fn a_limited_client_gets_single_appends_and_the_report_says_so() {
    require!(python);

    for (mode, keys) in [("refuses", ""), ("drops", "transactions: single-append")] {
        let output = run(mode, keys, "list-append: {}");
        output.expect_code(0).expect_output("at most one append").expect_output("Not tested: ");
    }
}

#[test]
fn a_shape_that_always_fails_prevents_a_pass() {
    require!(python);

    run("fails", "", "list-append: {}").expect_code(2).expect_output("no transaction that has several writes");
}

#[test]
fn a_drain_may_outlast_the_client_timeout_and_the_convergence_deadline() {
    require!(python);

    run("correct", "", "queue: {keys: 1, rate: 15, mix: {enqueue: 1}, writes_per_key: 0}").expect_code(0);
}
