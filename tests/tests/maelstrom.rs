//! Nodes that speak Maelstrom's protocol, on real processes: the examples of the crate, as they should be and with a mistake each.

use hearsay_tests::{Ended, Workplace};

/// Runs an example under a workload, with further flags.
fn test(workload: &str, example: &str, flags: &str) -> Ended {
    let bin = format!("{}/../harness/subjects/examples/maelstrom/{example}", env!("CARGO_MANIFEST_DIR"));
    let here = Workplace::new();
    let mut words = vec!["maelstrom", "test", "-w", workload, "--bin", &bin, "--seed", "7", "--converge-within", "3"];
    words.extend(flags.split_whitespace());
    here.run(&words)
}

#[test]
fn a_broadcast_that_is_tried_again_reaches_all_after_partitions() {
    let flags = "--time-limit 4 --rate 50 --latency 5 --nemesis partition --nemesis-interval 1";
    let ended = test("broadcast", "broadcast.py", flags);
    ended.expect_code(0).expect_words("messages per operation").expect_words("eventual");
    let flags = format!("{flags} -- forgetful");
    test("broadcast", "broadcast.py", &flags)
        .expect_code(3)
        .expect_words("In the final reads, that element is present at");
}

#[test]
fn ids_need_more_than_a_number() {
    let flags = "--time-limit 2 --rate 200 --nemesis partition --nemesis-interval 1 --availability total";
    test("unique-ids", "unique_ids.pl", flags).expect_code(0);
    let flags = format!("{flags} -- nameless");
    test("unique-ids", "unique_ids.pl", &flags).expect_code(1).expect_words("IDs generated more than once");
}

#[test]
fn a_counter_that_writes_what_it_has_read_loses_adds() {
    let flags = "--time-limit 2 --rate 100 --concurrency 2n --latency 5";
    test("pn-counter", "counter.py", flags).expect_code(0);
    let flags = format!("{flags} -- overwriting");
    test("g-counter", "counter.py", &flags).expect_code(1).expect_words("adds were lost");
}

#[test]
fn one_node_that_keeps_all_is_right_and_many_that_keep_their_own_are_not() {
    let flags = "--time-limit 1 --rate 200 --node-count 3";
    // Side by side: each spends most of its time waiting.
    std::thread::scope(|scope| {
        for workload in ["echo", "g-set", "lin-kv", "kafka", "txn-list-append", "txn-rw-register"] {
            scope.spawn(move || {
                test(workload, "primary.py", flags).expect_code(0);
            });
        }
        for workload in ["lin-kv", "kafka", "txn-list-append"] {
            let flags = format!("{flags} -- alone");
            scope.spawn(move || {
                test(workload, "primary.py", &flags).expect_code(1);
            });
        }
    });
}

#[test]
fn what_is_no_message_and_a_node_that_ends_are_told() {
    let here = Workplace::new();
    let bin = here.file("broken.py", "#!/usr/bin/env python3\nprint('hello')\ninput()\nraise SystemExit('no more')\n");
    let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&bin, executable).expect("a file of ours");
    let ended = here.run(&["maelstrom", "test", "-w", "echo", "--bin", "./broken.py", "--time-limit", "1"]);
    ended.expect_code(1).expect_words("no more").expect_words("hello");
}
