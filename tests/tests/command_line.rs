//! The command line towards people and programs, where it needs no sandbox: what is refused, what is said, what is replayed.

use std::path::Path;
use std::process::Stdio;

use hearsay_tests::{Ended, Workplace, small_campaign, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

const CALM: &str = "{warmup: 2s, converge_within: 30s}";

fn object(ended: &Ended) -> Value {
    let value: Value = serde_json::from_str(&ended.stdout)
        .unwrap_or_else(|error| panic!("not one JSON object ({error}):\n{}\n{}", ended.stdout, ended.stderr));
    assert!(value.is_object(), "{value}");
    value
}

#[test]
fn what_ends_a_command_before_it_starts_is_an_object_for_programs() {
    let place = Workplace::new();
    for arguments in [
        &["run", "no-such-campaign", "--json"][..],
        &["run", "quickstart", "--seed", "minus", "--json"],
        &["run", "--plan", "no-such-plan.yaml", "--json"],
        &["check", "no-such-history", "--json"],
    ] {
        let ended = place.run(arguments);
        ended.expect_code(64);
        let told = object(&ended);
        assert_eq!((&told["outcome"], &told["exit_code"]), (&"bad-usage".into(), &64.into()), "{arguments:?}");
        assert!(told["error"].as_str().is_some_and(|error| !error.is_empty()), "{told}");
        assert!(!ended.stderr.is_empty(), "people are told as well");
    }
    let ended = place.run(&["run", "no-such-campaign"]);
    assert_eq!(ended.stdout, "", "nothing for programs unless asked");
}

#[test]
fn the_doctor_gives_programs_one_object() {
    let ended = Workplace::new().run(&["doctor", "--json"]);
    ended.expect_code(0);
    let told = object(&ended);
    assert_eq!((&told["fit"], &told["nodes"]), (&true.into(), &5.into()));
    let checks = told["checks"].as_array().expect("a list of checks");
    assert!(!checks.is_empty() && checks.iter().all(|check| check["name"].is_string()), "{told}");
}

#[test]
fn devices_and_pipes_are_no_campaigns_nor_plans() {
    let place = Workplace::new();
    nix::unistd::mkfifo(&place.path().join("pipe.yaml"), nix::sys::stat::Mode::S_IRWXU).expect("a pipe can be made");
    for path in ["/dev/zero", "pipe.yaml"] {
        for arguments in [&["run", path, "--sim"][..], &["run", "--sim", "--plan", path]] {
            place.run(arguments).expect_code(64).expect_words("not a regular file");
        }
    }
}

#[test]
fn a_long_line_is_not_printed_whole() {
    let place = Workplace::new();
    let long = "x".repeat(100_000);
    let campaign = small_campaign("", CALM).replace("about: a short run for tests", &format!("about: {{{long}: 1}}"));
    let ended = place.run(&["run", place.file("long.yaml", &campaign).to_str().expect("a plain path"), "--sim"]);
    ended.expect_code(64);
    assert!(ended.stderr.len() < 3_000, "{} bytes", ended.stderr.len());
}

#[test]
fn a_model_that_is_asked_for_has_to_hold() {
    let place = Workplace::new();
    let text = hearsay_workloads::campaign("stale-reads").expect("it ships");
    let text = text.replace("campaign: stale-reads", "campaign: lenient").replace(": violated", ": any");
    place.file("lenient.yaml", &text);
    place.run(&["run", "lenient.yaml", "--sim", "--seed", "1"]).expect_code(0);
    let run = place.latest().display().to_string();
    place.run(&["check", &run]).expect_code(0).expect_words("monotonic-reads");
    place.run(&["check", &run, "--model", "monotonic-reads"]).expect_code(1).expect_words("violated");
    place.run(&["check", &run, "--model", "convergence"]).expect_code(0);
}

#[test]
fn the_replay_line_finds_the_same_store() {
    let place = Workplace::new();
    place.file("small.yaml", &small_campaign("", CALM));
    let ended = place.run(&["run", "small.yaml", "--sim", "--seed", "7", "--store", "my store"]);
    ended.expect_code(0).expect_words(" --store 'my store'");
    let again = ended.stdout.lines().find_map(|line| line.strip_prefix("replay: hearsay ")).expect("the replay line");
    let runs = || std::fs::read_dir(place.path().join("my store/small")).expect("the store").count();
    assert_eq!(runs(), 1);
    let shell = format!("\"$0\" {again}");
    let status = std::process::Command::new("sh")
        .args(["-c", &shell])
        .arg(hearsay_tests::program())
        .current_dir(place.path())
        .stdout(Stdio::null())
        .status()
        .expect("a shell");
    assert!(status.success(), "{again}");
    assert_eq!(runs(), 2, "{again}");
    assert!(!place.path().join("store").exists());
}

#[test]
fn an_interrupted_simulation_says_so() {
    let place = Workplace::new();
    let campaign = small_campaign("", "{warmup: 10m, converge_within: 30s}");
    place.file("long.yaml", &campaign);
    for json in [false, true] {
        let mut arguments = vec!["run", "long.yaml", "--sim", "--seed", "7"];
        arguments.extend(json.then_some("--json"));
        let child = place.hearsay(&arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
        let status = format!("/proc/{}/status", child.id());
        // The thread that looks at the signals is there.
        wait_for("the simulation", || {
            let text = std::fs::read_to_string(Path::new(&status)).ok()?;
            let threads = text.lines().find_map(|line| line.strip_prefix("Threads:"))?.trim().parse::<u32>().ok()?;
            (threads >= 2).then_some(())
        });
        kill(Pid::from_raw(child.id() as i32), Signal::SIGINT).expect("it takes signals");
        let ended = Ended::from(child.wait_with_output().expect("it ends"));
        ended.expect_code(2).expect_words("interrupted");
        if json {
            assert_eq!(object(&ended)["interrupted"], Value::Bool(true));
        }
    }
}

/// Processes that end with the test.
struct Nodes(Vec<std::process::Child>);

impl Drop for Nodes {
    fn drop(&mut self) {
        for node in &mut self.0 {
            let _ = node.kill();
            let _ = node.wait();
        }
    }
}

#[test]
fn the_overlay_of_a_running_cluster_is_drawn_over_time() {
    const NODES: usize = 7;
    let place = Workplace::new();
    place.run(&["certificates", "--cluster", "demo", "--nodes", "7", "--out", "demo"]).expect_code(0);
    let sockets: Vec<std::net::UdpSocket> =
        (0..NODES).map(|_| std::net::UdpSocket::bind("127.0.0.1:0").expect("a free port")).collect();
    let members: Vec<String> = (1..)
        .zip(&sockets)
        .map(|(node, socket)| format!("n{node}: \"{}\"", socket.local_addr().expect("it has an address")))
        .collect();
    let members = members.join(", ");
    drop(sockets);
    let mut nodes = Nodes(Vec::new());
    for node in 1..=NODES {
        let text = format!(
            "cluster: demo\nnode: n{node}\ndata: n{node}-data\n\
             certificates: {{authority: ca.pem, certificate: n{node}.pem, key: n{node}.key}}\nmembers: {{{members}}}\n\
             settings: {{dissemination: {{protocol: plumtree, membership: hyparview, hyparview: {{active_max: 3}}}}}}\n"
        );
        let file = place.file(&format!("demo/n{node}.yaml"), &text);
        let mut command = place.hearsay(&["node", "--config", file.to_str().expect("a plain path")]);
        nodes.0.push(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts"));
    }
    let drawn = |moments: &str| {
        let (config, svg) = ("demo/n1.yaml", "overlay.svg");
        place.run(&["overlay", "--config", config, "--moments", moments, "--every", "0.5", "--svg", svg])
    };
    wait_for("one overlay of seven, and a broadcast at each", || {
        place.run(&["kv", "--config", "demo/n1.yaml", "publish", "hello"]);
        let ended = drawn("1");
        let is_one = ended.stdout.contains("7 nodes") && ended.stdout.contains(" 0 dead, 1 component");
        (is_one && hearsay_tests::unwrapped(&ended.stdout).contains(" reached 7 nodes,")).then_some(())
    });
    nodes.0.pop().expect("the last one").kill().expect("it can be killed");
    let ended = drawn("2");
    ended.expect_code(0).expect_words("after 0.0 s").expect_words("6 nodes");
    let svg = std::fs::read_to_string(place.path().join("overlay.svg")).expect("the picture is there");
    // Who does not answer is drawn all the same, as dead, in both moments.
    assert_eq!((svg.matches("<circle").count(), svg.matches("n7, dead</title>").count()), (12, 2), "{svg}");
}

#[test]
fn histories_of_other_systems_are_judged_and_converted() {
    let place = Workplace::new();
    let lines = "0\t:invoke\t:add\t1\n0\t:ok\t:add\t1\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\t#{1}\n";
    place.file("good.log", lines);
    let held = place.run(&["check", "good.log"]);
    held.expect_code(0).expect_words("Format: log (detected)").expect_words("set-full").expect_words("verdict: holds");
    let edn = place.run(&["convert", "good.log", "--to", "edn"]);
    edn.expect_code(0);
    assert!(edn.stdout.starts_with("{:index 0, :type :invoke, :process 0, :f :add, :value 1}\n"), "{}", edn.stdout);
    place.file("bad.edn", &edn.stdout.replace("#{1}", "#{2}"));
    let broken = place.run(&["check", "bad.edn", "--model", "set", "--json"]);
    broken.expect_code(1);
    let told = object(&broken);
    assert_eq!((&told["format"], &told["found"]), (&"edn".into(), &"violated".into()));
    assert_eq!(told["verdicts"][0]["checker"], "set");
    // The way back is the same text.
    place.file("again.edn", &edn.stdout);
    let text = place.run(&["convert", "again.edn", "--to", "text"]);
    assert_eq!(text.stdout, lines);
    place.run(&["check", "good.log", "--format", "edn"]).expect_code(64).expect_words("line 1, column 1");
    place.file("other.edn", "{:type :ok :f :juggle :process 1}\n");
    place.run(&["check", "other.edn"]).expect_code(64).expect_words("no model fits");
    place.run(&["check", "good.log", "--memory", "lots"]).expect_code(64).expect_words("`lots` is not a size");
    place
        .file("register.log", "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\tnil\n");
    place
        .run(&["check", "register.log", "--strongest", "--svg", "models.svg"])
        .expect_code(0)
        .expect_words("linearizable");
    place.run(&["check", "register.log", "--model", "linearizable", "--svg", "line.svg"]).expect_code(1);
    for name in ["models.svg", "line.svg"] {
        let svg = std::fs::read_to_string(place.path().join(name)).expect("the picture is there");
        assert!(svg.starts_with("<svg"), "{name}");
    }
}

#[test]
fn a_history_is_judged_as_it_is_read_where_memory_is_short() {
    let place = Workplace::new();
    let mut lines = String::new();
    for operation in 0..400_u64 {
        let (f, value) = if operation % 2 == 0 { ("write", operation) } else { ("read", operation - 1) };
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
    place.file("good.jsonl", &lines);
    let judge = |name: &str| place.run(&["check", name, "--model", "linearizable,regular", "--memory", "100kB"]);
    // What one pass can't decide and does not fit is unknown, with what it would take.
    judge("good.jsonl")
        .expect_code(2)
        .expect_words("Checked 400 operations while reading, in 1 pass over the file.")
        .expect_words("needs 280 kB for 400 operations, but the limit is 100 kB");
    place.file(
        "bad.jsonl",
        &lines.replace("\"read\",\"key\":\"x\",\"value\":398", "\"read\",\"key\":\"x\",\"value\":4"),
    );
    judge("bad.jsonl").expect_code(1).expect_words("the first violation in the history");
}

#[test]
fn histories_of_other_systems_are_judged_as_they_are_read_where_memory_is_short() {
    let place = Workplace::new();
    let (mut lines, mut lists) = (String::new(), String::new());
    for operation in 0..400_u64 {
        let (f, asked, value) = match operation % 2 {
            0 => ("write", (operation + 1).to_string(), operation + 1),
            _ => ("read", "nil".to_owned(), operation),
        };
        let process = operation % 3;
        for (kind, value) in [("invoke", asked), ("ok", value.to_string())] {
            lines += &format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n");
        }
        lists += &format!("{{:process 0, :type :invoke, :f :txn, :value [[:append 1 {operation}]]}}\n");
        lists += &format!("{{:process 0, :type :ok, :f :txn, :value [[:append 1 {operation}]]}}\n");
    }
    place.file("good.edn", &lines);
    place.file("vector.edn", &format!("[{lines}]"));
    place.file("bad.edn", &lines.replace(":read, :value 399", ":read, :value 5"));
    place.file("lists.edn", &lists);
    let judge = |name: &str, models: &str| place.run(&["check", name, "--model", models, "--memory", "100kB"]);
    for name in ["good.edn", "vector.edn"] {
        judge(name, "linearizable").expect_code(0).expect_words("Checked 400 operations while reading, in 2 passes");
        judge(name, "regular").expect_code(2).expect_words("needs 280 kB for 400 operations, but the limit is 100 kB");
    }
    judge("bad.edn", "linearizable").expect_code(1).expect_words("the first violation in the history");
    judge("lists.edn", "serializable").expect_code(2).expect_words("`txn` is not a register operation");
    judge("lists.edn", "serializable").expect_words("but the limit is 100 kB. Raise --memory.");
    place.run(&["check", "lists.edn", "--memory", "100kB"]).expect_code(2).expect_words("strict-serializable");
    place.run(&["check", "good.edn", "--memory", "100kB", "--strongest"]).expect_code(64).expect_words("--memory");
    // Without a limit of the user's, all is in memory.
    place.run(&["check", "lists.edn", "--model", "serializable"]).expect_words("No committed transaction read a key");
}

#[test]
fn a_file_that_is_not_a_history_is_rejected_with_the_reason() {
    let place = Workplace::new();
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
        place.file(name, content);
        for command in [&["check", name][..], &["check", name, "--memory", "1kB"]] {
            place.run(command).expect_code(64).expect_words(name).expect_words(expected);
        }
    }
    std::fs::write(place.path().join("cut.jsonl.gz"), b"\x1f\x8b\x08\x00\x00").expect("it is written");
    place.run(&["check", "cut.jsonl.gz"]).expect_code(64).expect_words("is empty");
    place
        .run(&["check", "."])
        .expect_code(64)
        .expect_words("no history.jsonl")
        .expect_words("help: name one of its files: blank.log");
}

#[test]
fn what_breaks_a_level_of_transactions_is_drawn() {
    let place = Workplace::new();
    place.file(
        "skew.txt",
        "w(1,1,0,0)\nr(2,0,0,0)\nw(2,1,1,1)\nr(1,0,1,1)\nr(1,1,2,2)\nr(2,0,2,2)\nr(2,1,3,3)\nr(1,0,3,3)\n",
    );
    let drawn = place.run(&["check", "skew.txt", "--model", "serializable", "--svg", "skew.svg"]);
    drawn.expect_code(1).expect_words("Format: plume (detected), 4 events.");
    let svg = std::fs::read_to_string(place.path().join("skew.svg")).expect("the picture is there");
    assert!(svg.contains("rw: ") && svg.matches("<polygon").count() >= 2, "{svg}");
}
