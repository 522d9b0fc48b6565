//! Runs Maelstrom nodes as real processes: the example nodes with and without their bugs, and
//! `maelstrom_node.py`, which exercises details of the protocol.

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{ProcessOutput, TestDirectory, require};

/// Runs `hearsay maelstrom test` on a program, given relative to this crate.
fn run_node(workload: &str, program: &str, flags: &str) -> ProcessOutput {
    let bin = format!("{}/{program}", env!("CARGO_MANIFEST_DIR"));
    let workdir = TestDirectory::new();
    let mut arguments = vec!["maelstrom", "test", "-w", workload, "--bin", &bin, "--seed", "7"];
    arguments.extend(flags.split_whitespace());
    workdir.run(&arguments)
}

fn run_example(workload: &str, example: &str, flags: &str) -> ProcessOutput {
    reserve(Load::Medium);
    let program = format!("../harness/subjects/examples/maelstrom/{example}");
    run_node(workload, &program, &format!("--converge-within 3 {flags}"))
}

/// Runs `maelstrom_node.py` for one second.
fn run_mode(workload: &str, mode: &str, flags: &str) -> ProcessOutput {
    run_node(
        workload,
        "tests/real/applications/maelstrom_node.py",
        &format!("--time-limit 1 --rate 200 {flags} -- {mode}"),
    )
}

#[test]
fn broadcasts_survive_partitions_only_with_retries() {
    require!(python);

    let flags = "--time-limit 4 --rate 50 --latency 5 --nemesis partition --nemesis-interval 1";
    let ended = run_example("broadcast", "broadcast.py", flags);
    ended.expect_code(0).expect_output("messages per operation").expect_output("eventual");
    let flags = format!("{flags} -- forgetful");
    run_example("broadcast", "broadcast.py", &flags)
        .expect_code(3)
        .expect_output("In the final reads, that element is present at");
}

#[test]
fn ids_without_the_node_name_are_duplicates() {
    require!(perl);

    let flags = "--time-limit 2 --rate 200 --nemesis partition --nemesis-interval 1 --availability total";
    run_example("unique-ids", "unique_ids.pl", flags).expect_code(0);
    let flags = format!("{flags} -- nameless");
    run_example("unique-ids", "unique_ids.pl", &flags).expect_code(1).expect_output("IDs generated more than once");
}

#[test]
fn a_counter_without_compare_and_set_loses_adds() {
    require!(python);

    let flags = "--time-limit 2 --rate 100 --concurrency 2n --latency 5";
    run_example("pn-counter", "counter.py", flags).expect_code(0);
    let flags = format!("{flags} -- overwriting");
    run_example("g-counter", "counter.py", &flags).expect_code(1).expect_output("adds were lost");
}

/// The flags of the runs of `primary.py`.
const THREE_NODES: &str = "--time-limit 1 --rate 200 --node-count 3";

#[test]
fn a_single_primary_passes() {
    require!(python);
    for workload in ["echo", "g-set", "lin-kv", "kafka", "txn-list-append", "txn-rw-register"] {
        run_example(workload, "primary.py", THREE_NODES).expect_code(0);
    }
}

#[test]
fn independent_nodes_fail() {
    require!(python);
    for workload in ["lin-kv", "kafka", "txn-list-append"] {
        run_example(workload, "primary.py", &format!("{THREE_NODES} -- alone")).expect_code(1);
    }
}

#[test]
fn invalid_output_and_an_unexpected_exit_are_reported() {
    require!(python);

    let workdir = TestDirectory::new();
    let script = "#!/usr/bin/env python3\nprint('hello')\ninput()\nraise SystemExit('no more')\n";
    let bin = workdir.file("broken.py", script);
    let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&bin, executable).expect("the script can be made executable");
    let ended = workdir.run(&["maelstrom", "test", "-w", "echo", "--bin", "./broken.py", "--time-limit", "1"]);
    ended.expect_code(1).expect_output("no more").expect_output("hello");
}

#[test]
fn kafka_uses_decimal_keys_and_polls_from_offset_zero() {
    require!(python);

    run_mode("kafka", "correct", "--node-count 1 --concurrency 2n").expect_code(0);
}

#[test]
fn acknowledged_kafka_messages_that_are_never_polled_are_unseen() {
    require!(python);

    for mode in ["stores-three", "stores-none"] {
        run_mode("kafka", mode, "--node-count 1 --key-count 1 --converge-within 0")
            .expect_code(3)
            .expect_output("unseen");
    }
}

#[test]
fn a_compare_and_set_may_be_refused_only_if_the_value_differs() {
    require!(python);

    run_mode("lin-kv", "correct", "--node-count 1").expect_code(0);
    run_mode("lin-kv", "refuses-cas", "--node-count 1").expect_code(1).expect_output("could not write");
}

#[test]
fn forwarded_requests_reach_a_node_named_n0() {
    require!(python);

    run_mode("g-counter", "needs-n0", "--nodes n0,n1,n2").expect_code(0).expect_output("n1 is `n0`");
}

#[test]
fn a_message_to_a_missing_n0_suggests_the_nodes_flag() {
    require!(python);

    run_mode("echo", "needs-n0", "--node-count 2").expect_code(0);
    run_mode("echo", "needs-n0", "--nodes n1,n2").expect_code(2).expect_output("--nodes n0,n1");
}

#[test]
fn one_reply_of_the_wrong_type_prevents_a_pass() {
    require!(python);

    run_mode("echo", "wrong-type", "--node-count 1").expect_code(1).expect_output("wrong_ok");
    run_mode("g-counter", "wrong-type", "--node-count 1").expect_code(2).expect_output("wrong_ok");
}

#[test]
fn one_failed_echo_prevents_a_pass() {
    require!(python);

    run_mode("echo", "one-error", "--node-count 1").expect_code(2).expect_output("1 of the echo requests");
}

#[test]
fn a_register_that_rejects_every_cas_does_not_pass() {
    require!(python);

    run_mode("lin-kv", "no-cas", "--node-count 1").expect_code(2).expect_output("`cas`");
}

#[test]
fn final_reads_wait_for_delayed_adds() {
    require!(python);

    run_mode("g-counter", "delayed", "--node-count 2").expect_code(0);
}
