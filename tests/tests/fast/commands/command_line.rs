//! Tests of commands that need no sandbox: rejected input, text and JSON output, replay commands
//! and history checks.

use std::path::Path;
use std::process::Stdio;

use hearsay_tests::{ProcessOutput, TestDirectory, small_campaign, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

const NO_FAULT_PHASES: &str = "{warmup: 2s, converge_within: 30s}";

fn json_object(output: &ProcessOutput) -> Value {
    let value: Value = serde_json::from_str(&output.stdout)
        .unwrap_or_else(|error| panic!("not one JSON object ({error}):\n{}\n{}", output.stdout, output.stderr));
    assert!(value.is_object(), "{value}");
    value
}

#[test]
fn usage_errors_are_json_objects_with_the_json_flag() {
    let workdir = TestDirectory::new();
    for arguments in [
        &["run", "no-such-campaign", "--json"][..],
        &["run", "quickstart", "--seed", "minus", "--json"],
        &["run", "--plan", "no-such-plan.yaml", "--json"],
        &["check", "no-such-history", "--json"],
    ] {
        let output = workdir.run(arguments);
        output.expect_code(64);
        let result = json_object(&output);
        assert_eq!((&result["outcome"], &result["exit_code"]), (&"bad-usage".into(), &64.into()), "{arguments:?}");
        assert!(result["error"].as_str().is_some_and(|error| !error.is_empty()), "{result}");
        assert!(!output.stderr.is_empty(), "the error is also printed to stderr");
    }
    let output = workdir.run(&["run", "no-such-campaign"]);
    assert_eq!(output.stdout, "", "stdout is empty without --json");
}

#[test]
fn doctor_prints_one_json_object() {
    let output = TestDirectory::new().run(&["doctor", "--json"]);
    output.expect_code(0);
    let result = json_object(&output);
    assert_eq!((&result["fit"], &result["nodes"]), (&true.into(), &5.into()));
    let checks = result["checks"].as_array().expect("the checks are an array");
    assert!(!checks.is_empty() && checks.iter().all(|check| check["name"].is_string()), "{result}");
}

#[test]
fn devices_and_pipes_are_rejected_as_campaigns_and_plans() {
    let workdir = TestDirectory::new();
    nix::unistd::mkfifo(&workdir.path().join("pipe.yaml"), nix::sys::stat::Mode::S_IRWXU)
        .expect("a pipe can be created");
    for path in ["/dev/zero", "pipe.yaml"] {
        for arguments in [&["run", path, "--sim"][..], &["run", "--sim", "--plan", path]] {
            workdir.run(arguments).expect_code(64).expect_output("not a regular file");
        }
    }
}

#[test]
fn long_source_lines_are_truncated_in_errors() {
    let workdir = TestDirectory::new();
    let long = "x".repeat(100_000);
    let campaign =
        small_campaign("", NO_FAULT_PHASES).replace("about: a short run for tests", &format!("about: {{{long}: 1}}"));
    let output =
        workdir.run(&["run", workdir.file("long.yaml", &campaign).to_str().expect("the path is UTF-8"), "--sim"]);
    output.expect_code(64);
    assert!(output.stderr.len() < 3_000, "{} bytes", output.stderr.len());
}

#[test]
fn an_explicitly_requested_model_must_hold() {
    let workdir = TestDirectory::new();
    let text = hearsay_workloads::campaign("stale-reads").expect("the campaign is built in");
    let text = text.replace("campaign: stale-reads", "campaign: lenient").replace(": violated", ": any");
    workdir.file("lenient.yaml", &text);
    workdir.run(&["run", "lenient.yaml", "--sim", "--seed", "1"]).expect_code(0);
    let run = workdir.latest().display().to_string();
    workdir.run(&["check", &run]).expect_code(0).expect_output("monotonic-reads");
    workdir.run(&["check", &run, "--model", "monotonic-reads"]).expect_code(1).expect_output("violated");
    workdir.run(&["check", &run, "--model", "convergence"]).expect_code(0);
}

#[test]
fn the_replay_line_finds_the_same_store() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", NO_FAULT_PHASES));
    let output = workdir.run(&["run", "small.yaml", "--sim", "--seed", "7", "--store", "my store"]);
    output.expect_code(0).expect_output(" --store 'my store'");
    let replay = output
        .stdout
        .lines()
        .find_map(|line| line.strip_prefix("replay: hearsay "))
        .expect("the output has a replay line");
    let runs = || std::fs::read_dir(workdir.path().join("my store/small")).expect("the store is readable").count();
    assert_eq!(runs(), 1);
    let shell = format!("\"$0\" {replay}");
    let status = std::process::Command::new("sh")
        .args(["-c", &shell])
        .arg(hearsay_tests::program())
        .current_dir(workdir.path())
        .stdout(Stdio::null())
        .status()
        .expect("the shell starts");
    assert!(status.success(), "{replay}");
    assert_eq!(runs(), 2, "{replay}");
    assert!(!workdir.path().join("store").exists());
}

#[test]
fn an_interrupted_simulation_is_reported() {
    let workdir = TestDirectory::new();
    let campaign = small_campaign("", "{warmup: 10m, converge_within: 30s}");
    workdir.file("long.yaml", &campaign);
    for json in [false, true] {
        let mut arguments = vec!["run", "long.yaml", "--sim", "--seed", "7"];
        arguments.extend(json.then_some("--json"));
        let child = workdir
            .hearsay(&arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the process starts");
        let status = format!("/proc/{}/status", child.id());
        // A second thread indicates that the signal handler is running.
        wait_for("the simulation", || {
            let text = std::fs::read_to_string(Path::new(&status)).ok()?;
            let threads = text.lines().find_map(|line| line.strip_prefix("Threads:"))?.trim().parse::<u32>().ok()?;
            (threads >= 2).then_some(())
        });
        kill(Pid::from_raw(child.id() as i32), Signal::SIGINT).expect("the signal can be sent");
        let output = ProcessOutput::from(child.wait_with_output().expect("the process exits"));
        output.expect_code(2).expect_output("interrupted");
        if json {
            assert_eq!(json_object(&output)["interrupted"], Value::Bool(true));
        }
    }
}

#[test]
fn imported_histories_are_checked_and_converted() {
    let workdir = TestDirectory::new();
    let lines = "0\t:invoke\t:add\t1\n0\t:ok\t:add\t1\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\t#{1}\n";
    workdir.file("good.log", lines);
    let valid = workdir.run(&["check", "good.log"]);
    valid
        .expect_code(0)
        .expect_output("Format: log (detected)")
        .expect_output("set-full")
        .expect_output("verdict: holds");

    let edn = workdir.run(&["convert", "good.log", "--to", "edn"]);
    edn.expect_code(0);
    assert!(edn.stdout.starts_with("{:index 0, :type :invoke, :process 0, :f :add, :value 1}\n"), "{}", edn.stdout);

    workdir.file("bad.edn", &edn.stdout.replace("#{1}", "#{2}"));
    let broken = workdir.run(&["check", "bad.edn", "--model", "set", "--json"]);
    broken.expect_code(1);
    let result = json_object(&broken);
    assert_eq!((&result["format"], &result["found"]), (&"edn".into(), &"violated".into()));
    assert_eq!(result["verdicts"][0]["checker"], "set");

    // Converting back gives the original text.
    workdir.file("again.edn", &edn.stdout);
    let text = workdir.run(&["convert", "again.edn", "--to", "text"]);
    assert_eq!(text.stdout, lines);

    workdir.run(&["check", "good.log", "--format", "edn"]).expect_code(64).expect_output("line 1, column 1");
    workdir.file("other.edn", "{:type :ok :f :juggle :process 1}\n");
    workdir.run(&["check", "other.edn"]).expect_code(64).expect_output("no model fits");
    workdir.run(&["check", "good.log", "--memory", "lots"]).expect_code(64).expect_output("`lots` is not a size");

    workdir
        .file("register.log", "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\tnil\n");
    workdir
        .run(&["check", "register.log", "--strongest", "--svg", "models.svg"])
        .expect_code(0)
        .expect_output("linearizable");
    workdir.run(&["check", "register.log", "--model", "linearizable", "--svg", "line.svg"]).expect_code(1);
    for name in ["models.svg", "line.svg"] {
        let svg = std::fs::read_to_string(workdir.path().join(name)).expect("the diagram exists");
        assert!(svg.starts_with("<svg"), "{name}");
    }
}

#[test]
fn a_history_is_streamed_under_a_memory_limit() {
    let workdir = TestDirectory::new();
    let mut lines = String::new();
    for operation in 0..400_u64 {
        let (f, value) = if operation % 2 == 0 { ("write", operation + 2) } else { ("read", operation + 1) };
        for (at, kind) in ["invoke", "ok"].into_iter().enumerate() {
            let index = operation * 2 + at as u64;
            let value = if f == "read" && kind == "invoke" { "null".to_owned() } else { value.to_string() };
            lines += &format!(
                "{{\"index\":{index},\"time\":{},\"type\":\"{kind}\",\"process\":{},\"f\":\"{f}\",\"key\":\"x\",\"value\":{value}}}\n",
                index * 10,
                operation % 3
            );
        }
    }
    workdir.file("good.jsonl", &lines);
    let check = |name: &str| workdir.run(&["check", name, "--model", "linearizable,regular", "--memory", "100kB"]);
    // If a model needs all operations of a key and they exceed the memory limit, the verdict is unknown
    // and states the required memory.
    check("good.jsonl")
        .expect_code(2)
        .expect_output("Checked 400 operations while reading, in 2 passes over the file.")
        .expect_output("needs 280.0 kB for 400 operations, but the limit is 100.0 kB");
    workdir.file(
        "bad.jsonl",
        &lines.replace("\"read\",\"key\":\"x\",\"value\":400", "\"read\",\"key\":\"x\",\"value\":4"),
    );
    check("bad.jsonl").expect_code(1).expect_output("the first violation in the history");
}

#[test]
fn imported_histories_are_streamed_under_a_memory_limit() {
    let workdir = TestDirectory::new();
    let mut lines = String::new();
    let mut lists = String::new();
    for operation in 0..400_u64 {
        let (f, invoked, value) = match operation % 2 {
            0 => ("write", (operation + 1).to_string(), operation + 1),
            _ => ("read", "nil".to_owned(), operation),
        };
        let process = operation % 3;
        for (kind, value) in [("invoke", invoked), ("ok", value.to_string())] {
            lines += &format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n");
        }
        lists += &format!("{{:process 0, :type :invoke, :f :txn, :value [[:append 1 {operation}]]}}\n");
        lists += &format!("{{:process 0, :type :ok, :f :txn, :value [[:append 1 {operation}]]}}\n");
    }

    workdir.file("good.edn", &lines);
    workdir.file("vector.edn", &format!("[{lines}]"));
    workdir.file("bad.edn", &lines.replace(":read, :value 399", ":read, :value 5"));
    workdir.file("lists.edn", &lists);

    let check = |name: &str, models: &str| workdir.run(&["check", name, "--model", models, "--memory", "100kB"]);
    for name in ["good.edn", "vector.edn"] {
        check(name, "linearizable").expect_code(0).expect_output("Checked 400 operations while reading, in 2 passes");
        check(name, "regular")
            .expect_code(2)
            .expect_output("needs 280.0 kB for 400 operations, but the limit is 100.0 kB");
    }
    check("bad.edn", "linearizable").expect_code(1).expect_output("the first violation in the history");
    check("lists.edn", "serializable").expect_code(2).expect_output("`txn` is not a register operation");
    check("lists.edn", "serializable").expect_output("but the limit is 100.0 kB. Raise --memory.");
    workdir.run(&["check", "lists.edn", "--memory", "100kB"]).expect_code(2).expect_output("strict-serializable");
    workdir.run(&["check", "good.edn", "--memory", "100kB", "--strongest"]).expect_code(64).expect_output("--memory");

    // Without `--memory`, the entire history is loaded.
    workdir
        .run(&["check", "lists.edn", "--model", "serializable"])
        .expect_output("No committed transaction read a key");
}

#[test]
fn a_file_that_is_not_a_history_is_rejected_with_the_reason() {
    let workdir = TestDirectory::new();
    for (name, content, expected) in [
        ("empty.edn", "", "the file is empty\nhelp: give a history"),
        ("blank.log", "\n\n; nothing\n", "the file has only blank lines and comments"),
        ("packed.edn.gz", "\u{1f}\u{0}", "the file is not text: it has the byte 0x1f at offset 0"),
        (
            "nemesis.edn",
            "{:process :nemesis, :type :info, :f :start, :value nil}\n",
            "no client operations, only records of other processes, such as nemesis on line 1",
        ),
    ] {
        workdir.file(name, content);
        for command in [&["check", name][..], &["check", name, "--memory", "1kB"]] {
            workdir.run(command).expect_code(64).expect_output(name).expect_output(expected);
        }
    }
    std::fs::write(workdir.path().join("cut.jsonl.gz"), b"\x1f\x8b\x08\x00\x00").expect("the file can be written");
    workdir.run(&["check", "cut.jsonl.gz"]).expect_code(64).expect_output("is empty");
    workdir
        .run(&["check", "."])
        .expect_code(64)
        .expect_output("no history.jsonl")
        .expect_output("help: name one of its files: blank.log");
}

#[test]
fn an_isolation_anomaly_is_rendered_as_svg() {
    let workdir = TestDirectory::new();
    workdir.file(
        "skew.txt",
        "w(1,1,0,0)\nr(2,0,0,0)\nw(2,1,1,1)\nr(1,0,1,1)\nr(1,1,2,2)\nr(2,0,2,2)\nr(2,1,3,3)\nr(1,0,3,3)\n",
    );
    let render = workdir.run(&["check", "skew.txt", "--model", "serializable", "--svg", "skew.svg"]);
    render.expect_code(1).expect_output("Format: plume (detected), 4 events.");
    let svg = std::fs::read_to_string(workdir.path().join("skew.svg")).expect("the diagram exists");
    assert!(svg.contains("rw: ") && svg.matches("<polygon").count() >= 2, "{svg}");
}
