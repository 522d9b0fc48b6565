//! Tests `hearsay show` and `hearsay logs` on real runs, including unfinished runs.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::logs::{find, logs, text, texts, time};
use hearsay_tests::repository::{read, top};
use hearsay_tests::{ProcessOutput, TestDirectory, require, small_campaign};

const SHORT_PHASES: &str = "{warmup: 1s, faults: 0s, healed: 1s}";

/// Creates a subject whose nodes run the shell code `on_start`, and then the server of `hearsay init`. The
/// server executes the Python statement `on_write` in every write.
pub(crate) fn subject(on_start: &str, on_write: &str, subject_keys: &str, campaign_keys: &str) -> TestDirectory {
    let place = TestDirectory::new();
    let examples = top().join("harness/src/cli/init");
    let write = "store.write(key, value)";
    place.file("server.py", &read(&examples.join("server.py")).replace(write, &format!("{write}; {on_write}")));
    place.file("client.py", &read(&examples.join("client.py")));
    place.file("start.sh", &format!("{on_start}\nexec python3 server.py \"$1\" \"$2\"\n"));

    place.file(
        "subject.yaml",
        &format!(
            "subject: server\nstart: [sh, start.sh, '{{address}}', '{{data}}', '{{number}}']\n\
             ready: {{tcp: '{{address}}:7000'}}\npromises: {{register: linearizable}}\n\
             client: {{program: [sh, -c, 'echo a client >&2; exec python3 client.py']}}\n{subject_keys}\n"
        ),
    );
    place.file(
        "campaign.yaml",
        &format!(
            "campaign: logs\nsubject: subject.yaml\n{campaign_keys}\n\
             workload: {{register: {{keys: 2, clients: 2, rate: 40, mix: {{read: 50, write: 50}}}}}}\n"
        ),
    );
    place
}

#[test]
fn lines_have_their_time_of_capture_although_the_clock_of_the_node_is_skewed() {
    require!(x86_64, python);

    let place = subject(
        "echo booting",
        r"import time; os.write(1, f'write {key} {value} at {time.time_ns()}\n'.encode())",
        "nodes: 1\nsidecars: [[sh, -c, 'echo a sidecar; exec tail -f /dev/null']]",
        "phases: {warmup: 1s, faults: 4s, healed: 1s}\n\
         faults: {between: 500ms, kinds: [clock: {nodes: one, offset: -30m, for: 2s}]}",
    );
    place.run_line("run campaign.yaml --seed 1").expect_output("verdict: ");
    let entries = logs(&place, "latest --operations");

    let mut node_times: Vec<i64> = Vec::new();
    for line in entries.iter().filter(|entry| text(entry).starts_with("write ")) {
        let (write, node_time) = text(line).split_once(" at ").unwrap();
        let invocation = entries.iter().find(|entry| text(entry).ends_with(&format!("invoke {write}"))).unwrap();
        // The times of log lines have a resolution of 1 ms.
        assert!(time(invocation) <= time(line) + 1_000_000, "{line} precedes {invocation}");
        node_times.push(node_time.parse().unwrap());
    }
    assert!(node_times.windows(2).any(|pair| pair[0] - pair[1] > 1_000_000_000_000), "the clock never went back");

    assert!(time(find(&entries, "started")) < 0 && time(find(&entries, "injected clock")) > 0);
    assert_eq!(find(&entries, "a sidecar")["source"], "n1");
    assert_eq!(find(&entries, "a client")["source"], "clients");
    let file = read(&place.latest().join("logs/n1.log"));
    assert_eq!(texts(&entries, |it| it["source"] == "n1" && it["kind"] == "log"), Vec::from_iter(file.lines()));
    assert_eq!(texts(&logs(&place, "latest --grep ^boot --no-faults"), |_| true), ["booting"]);
}

#[test]
fn restarts_appear_in_order_even_if_the_run_did_not_finish() {
    let place = TestDirectory::new();
    let faults = "  between: 500ms\n  kinds: [crash: {nodes: all, for: 500ms}]";
    place.file("small.yaml", &small_campaign(faults, "{warmup: 500ms, faults: 3s, healed: 500ms}"));
    place.run_line("run small.yaml --seed 1").expect_output("verdict: ");

    let lifecycle = "latest --node n2 --no-faults --grep ^started|^exited|serving";
    let entries = logs(&place, lifecycle);
    for (position, expected) in
        ["started", "serving n2", "exited (signal: 9", "started", "serving n2"].iter().enumerate()
    {
        assert!(text(&entries[position]).contains(expected), "{entries:?}");
    }
    let all = logs(&place, "latest");
    let crash = time(find(&all, "injected crash"))..time(find(&all, "healed crash"));
    assert!(time(&entries[2]) < crash.start && crash.contains(&time(&entries[3])), "{all:?}");

    // A killed harness leaves no verdict, and may leave half of a line.
    let times = place.latest().join("logs/n2.times");
    fs::write(&times, read(&times) + "{\"time\":1").unwrap();
    fs::remove_file(place.latest().join("logs/n3.log")).unwrap();
    place.run_line("logs latest").expect_output("? n2 |").expect_output("are missing: store/latest/logs/n3.log");
    fs::remove_file(place.latest().join("verdict.json")).unwrap();
    assert_eq!(logs(&place, lifecycle), entries);
    place.run_line("show latest").expect_code(0).expect_output("the run did not finish");

    fs::write(&times, "nonsense\n").unwrap();
    place.run_line("logs latest").expect_code(64).expect_output("n2.times is damaged: line 1");
}

#[test]
fn an_exit_after_the_size_limit_is_shown_with_the_last_output() {
    require!(python);
    reserve(Load::Medium);

    let place = subject(
        r#"yes "$(printf ' at %02000d' 0)" | head -n 20000; echo loaded"#,
        r"os.write(1, b'\x1b[31mlast\x1b[0m \xff\x08 words'); os.abort()",
        "nodes: 1",
        &format!("phases: {SHORT_PHASES}"),
    );
    place.run_line("run campaign.yaml --seed 1").expect_code(1).expect_output("exceeded 32 MiB");

    let entries = logs(&place, "latest --violation --window 1h --grep ^(#|loaded|last)");
    let [notice, loaded, last, exit] = &entries[..] else { panic!("{entries:?}") };
    assert!(
        text(notice).starts_with("# Hearsay omitted") && time(loaded) < time(last) && time(last) > 0,
        "{entries:?}"
    );
    assert!(text(exit).starts_with("exited unexpectedly (signal: 6") && exit["violation"] == true, "{exit}");
    place.run_line("logs latest --since 0").expect_output("| last \u{fffd}\\x08 words");
    assert!(read(&place.latest().join("report.html")).contains("| last \u{fffd}\\x08 words"));

    place.run_line("show latest").expect_output("logs: hearsay logs store/logs/");
    fs::remove_file(place.latest().join("verdict.json")).unwrap();
    place.run_line("show latest").expect_output("n1 exited unexpectedly").expect_output("verdict: unknown");

    // A reader that stops early is not an error.
    let mut child = place.hearsay(&["logs", "latest"]).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
    assert_eq!(ProcessOutput::from(child.wait_with_output().unwrap()).expect_code(0).stderr, "");
}

#[test]
fn a_cluster_that_never_became_ready_has_logs() {
    require!(python);

    let place = subject("echo bad option; exit 3", "pass", "nodes: 1", &format!("phases: {SHORT_PHASES}"));
    place.run_line("run campaign.yaml").expect_output("verdict: ");
    place.run_line("logs latest").expect_code(0).expect_output("n1 | bad option").expect_output("workload never began");
}

#[test]
fn the_standard_error_of_maelstrom_nodes_is_merged() {
    require!(python);

    let place = TestDirectory::new();
    let node = top().join("harness/subjects/examples/maelstrom/primary.py");
    let mut arguments =
        Vec::from_iter("maelstrom test -w echo --time-limit 1 --node-count 2 --bin /bin/sh -- -c".split(' '));
    arguments.extend(["echo hello >&2; exec python3 \"$0\"", node.to_str().unwrap()]);
    place.run(&arguments).expect_output("verdict: ");

    let entries = logs(&place, "latest --grep ^hello --until 1h");
    assert!(entries.len() == 2 && entries[0]["source"] != entries[1]["source"], "{entries:?}");
    find(&logs(&place, "latest --operations"), "ok echo");
}
