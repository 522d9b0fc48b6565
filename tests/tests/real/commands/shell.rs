//! `hearsay shell` runs a command next to a cluster, and `hearsay fault` disturbs that cluster.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use hearsay_tests::{
    ProcessOutput, TestDirectory, processes_using_path, program, report_skipped, require, require_tool, small_campaign,
    wait_for,
};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, Uid};
use serde_json::Value;

/// The shell functions of all scripts. `ask` sends a request to the example server on n1, and `exits`
/// requires an exit code.
const PRELUDE: &str = r#"
set -eE; trap 'echo "failed: $BASH_COMMAND" >&2' ERR
ask() { timeout "${2:-60}" bash -c 'exec 3<>/dev/tcp/n1/7000 && echo "$0" >&3 && head -1 <&3' "$1"; }
put() { ask "[\"write\", \"k\", $1]"; }
get() { ask '["read", "k", null]' "$@"; }
exits() { code=0; "${@:2}" || code=$?; test $code = $1; }
kv() { hearsay kv --config /run/hearsay/nodes/$1.yaml "${@:2}"; }
"#;

/// Returns a directory with the example subject, which gets these additional `keys`.
fn example(keys: &str) -> TestDirectory {
    // The command of a shell inherits ignored signals, and the tests may run under `nohup`.
    hearsay_machine::signals::restore_defaults_for_children();
    let place = TestDirectory::new();
    place.run(&["init", "."]).expect_code(0);
    place.file("subject.yaml", &(read(&place, "subject.yaml") + keys));
    place
}

fn read(place: &TestDirectory, name: &str) -> String {
    fs::read_to_string(place.path().join(name)).unwrap_or_default()
}

/// Runs a Bash script that must succeed in the shell of a cluster.
#[track_caller]
fn run_script(place: &TestDirectory, cluster: &[&str], script: &str) -> ProcessOutput {
    let output = place.run(&[&["shell"], cluster, &["--", "bash", "-c", &format!("{PRELUDE}{script}")]].concat());
    output.expect_code(0);
    assert_eq!(processes_using_path(place.path()), []);
    output
}

#[test]
fn a_command_keeps_its_streams_directory_environment_and_arguments() {
    require!(python);
    let place = example("");
    let script = r#"cat - input; echo "$COLOR $HEARSAY_NODES $*"; echo problem >&2; exit 7"#;
    let mut command = place.hearsay(&["shell", "subject.yaml", "--set", "nodes=2", "--set", "rate=7", "--"]);
    command.args(["sh", "-c", script, "sh", "--keyed", "yes"]).env("COLOR", "red");
    command.stdin(File::open(place.file("input", "text\n")).unwrap());

    let output = ProcessOutput::from(command.output().unwrap());
    output.expect_code(7).expect_output("problem").expect_output("--set rate=7 does not change the cluster");
    assert_eq!(output.stdout, "text\ntext\nred n1 n2 --keyed yes\n");

    for (command, code) in [(&["./missing"][..], 127), (&["./input"], 126), (&["sh", "-c", "kill $$"], 143)] {
        place.run(&[&["shell", "subject.yaml", "--"], command].concat()).expect_code(code);
    }
}

#[test]
fn neither_the_nodes_nor_the_command_inherit_a_proxy() {
    require!(python);
    let place = example("");
    let server = read(&place, "server.py").replace("import os", "import os\nprint(dict(os.environ), flush=True)");
    place.file("server.py", &server);

    let mut command = place.hearsay(&["shell", "subject.yaml", "--", "sh", "-c", "env; cat $HEARSAY_LOGS/n1.log"]);
    command.envs(["http_proxy", "HTTPS_PROXY"].map(|name| (name, "http://proxy.invalid"))).env("COLOR", "red");
    let output = ProcessOutput::from(command.output().unwrap());
    assert!(!output.expect_output("COLOR=red").expect_output("'COLOR': 'red'").stdout.contains("proxy.invalid"));
}

#[test]
fn faults_take_effect_and_heal_before_the_command_returns() {
    require!(python);
    let place = example("faults: {mark: {inject: [touch, marked], heal: [rm, marked]}, broken: {inject: ['false']}}");
    let script = "
        put 1
        hearsay fault crash n1; exits 1 get; hearsay fault heal; test $(get) = 1
        hearsay fault pause n1; exits 124 get 0.5
        hearsay fault partition n1 shapes=clients; hearsay fault list --json >list.json
        hearsay fault heal f2; exits 124 get 0.5; hearsay fault heal f3; test $(get) = 1
        hearsay fault custom n1 name=mark; test -e marked; hearsay fault heal; test ! -e marked
        exits 2 hearsay fault custom n1 name=broken
        hearsay fault wipe n1; hearsay fault heal; test $(get) = null";
    run_script(&place, &["subject.yaml"], script).expect_output("f1 active: crash n1").expect_output("packets dropped");

    let list: Value = serde_json::from_str(&read(&place, "list.json")).unwrap();
    assert_eq!(
        [&list["nodes"][0]["state"], &list["faults"][0]["id"], &list["faults"][1]["id"]],
        ["paused", "f2", "f3"]
    );
}

#[test]
fn disk_link_and_clock_faults_reach_the_server() {
    require!(python, fuse, tun);
    let place = example("");
    let clock = "return __import__('time').time_ns() // 10**9 if key == 'time' else self.values";
    let server = read(&place, "server.py").replace("os.fsync(self.log)", "pass").replace("return self.values", clock);
    place.file("server.py", &server);

    let script = r#"
        put 1; hearsay fault power-cut n1 torn=false; hearsay fault heal; test $(get) = null
        hearsay fault full-disk n1; test -z "$(put 2)"; hearsay fault heal; test $(put 3) = 3
        hearsay fault links n1 between=clients latency=300ms; exits 124 get 0.5; hearsay fault heal
        skew() { echo $(( $(ask '["read", "time", null]') - $(date +%s) )); }
        hearsay fault clock n1 offset=30m; test $(skew) -gt 900; hearsay fault heal; test $(skew) -lt 900"#;
    run_script(&place, &["subject.yaml"], script);
}

#[test]
fn an_isolated_leader_of_etcd_rejects_writes_until_the_heal() {
    if !require_tool("etcd", "etcd-server") || !require_tool("etcdctl", "etcd-client") {
        return;
    }
    let script = r#"
        hearsay fault leader | grep -x 'n[123]'
        leader=$(hearsay -q fault pause leader | cut -d' ' -f4)
        test $(hearsay fault leader) != $leader
        hearsay fault partition $leader; hearsay fault heal f1
        export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=$leader:2379
        exits 1 etcdctl --command-timeout 2s put k 1
        hearsay fault heal; etcdctl --command-timeout 60s put k 2"#;
    run_script(&TestDirectory::new(), &["etcd"], script);
}

#[test]
fn our_own_nodes_lose_their_quorum_and_change_their_members() {
    let place = TestDirectory::new();
    place.file("ring.yaml", &small_campaign("  {between: 1s, spares: 1, kinds: [replace: {for: 1s}]}", "{faults: 9s}"));
    let script = "
        kv n1 put k red
        hearsay fault partition n1; if kv n1 get k; then false; fi; kv n2 get k | grep red
        hearsay fault clock n3 offset=5s; exits 64 hearsay fault replace
        hearsay fault heal; kv n1 get k | grep red
        hearsay fault replace; kv n4 get k | grep red; exits 64 hearsay fault replace
        hearsay fault crash nodes=all; test $(hearsay fault list | grep -c ' down') = 3";
    run_script(&place, &["ring.yaml"], script).expect_output("f2 active: clock n3");
}

#[test]
fn invalid_faults_are_explained_and_change_nothing() {
    require!(python);
    let cases = [
        ("crsh n1", "did you mean `crash`?"),
        ("crash", "needs a target"),
        ("crash n3", "unknown target `n3`"),
        ("crash leader", "cannot name a leader"),
        ("crash n1 for=2s", "applies only in a campaign"),
        ("crash n1 --no-wait", "only to `heal`"),
        ("crash nodes=[one,all]", "several faults"),
        ("crash n1 nodes=2", "only within the targets"),
        ("crash n2", "both affect n2"),
        ("wipe all", "only one node"),
        ("partition all", "no node on its other side"),
        ("partition n1 shapes=bridge", "cannot be combined"),
        ("slow-disk n1 snyc=5ms", "did you mean `sync`?"),
        ("clock n1", "missing key `offset`"),
        ("custom n1 name=compact", "has no fault `compact`"),
        ("heal f1 f2", "no active fault has the ID `f2`"),
    ];
    let attempts = cases.map(|(arguments, _)| format!("exits 64 hearsay fault {arguments} 2>'{arguments}'")).join("\n");
    let script = format!(
        "hearsay fault pause n2; hearsay fault list >before\n{attempts}\n\
         exits 2 hearsay fault full-disk n1; exits 64 hearsay shell subject.yaml; hearsay fault list | cmp before"
    );
    let place = example("");
    run_script(&place, &["subject.yaml", "--set", "nodes=2", "--disks", "plain"], &script);

    for (arguments, expected) in cases {
        let error = read(&place, arguments);
        assert!(error.contains(expected) && error.contains("help: "), "{arguments}: {error}");
    }
    place.run(&["fault", "list"]).expect_code(64).expect_output("only inside `hearsay shell`");
}

#[test]
fn an_exited_node_is_reported_and_can_be_restarted() {
    require!(python);
    let place = example("");
    let script = "
        hearsay fault crash n1; mv server.py saved.py; echo 'exit(\"bad state\")' >server.py
        exits 2 hearsay fault heal
        hearsay fault list | grep 'n1 exited'; grep -q 'bad state' $HEARSAY_LOGS/n1.log
        mv saved.py server.py; hearsay fault heal; test $(put 1) = 1";
    run_script(&place, &["subject.yaml"], script).expect_output("warning: n1 exited unexpectedly");
}

#[test]
fn the_command_does_not_run_if_the_cluster_does_not_start() {
    require!(python);
    for (server, wait, expected) in
        [("exit('bad flag')", "60s", "bad flag"), ("import signal; signal.pause()", "1s", "not ready")]
    {
        let place = example("");
        place.file("server.py", server);
        let output = place.run(&["shell", "subject.yaml", "--wait", wait, "--", "echo", "--json"]);
        assert_eq!(output.expect_code(70).expect_output(expected).stdout, "");
    }
}

#[test]
fn signals_leave_no_process_behind() {
    require!(python);
    for (signal, code) in [(Signal::SIGTERM, Some(9)), (Signal::SIGHUP, Some(129)), (Signal::SIGKILL, None)] {
        let place = example("");
        let script =
            "trap 'exit 9' TERM; setsid tail -f /dev/null & hearsay fault pause n1 >/dev/null && touch ready; wait";
        let mut shell = place.hearsay(&["-q", "shell", "subject.yaml", "--", "sh", "-c", script]).spawn().unwrap();
        wait_for("the fault", || place.path().join("ready").exists().then_some(()));

        kill(Pid::from_raw(shell.id() as i32), signal).unwrap();
        assert_eq!(shell.wait().unwrap().code(), code);
        wait_for("the end of all processes", || processes_using_path(place.path()).is_empty().then_some(()));
    }
}

#[test]
fn an_interactive_shell_has_job_control_and_returns_the_terminal() {
    require!(python);
    if !require_tool("script", "bsdutils") {
        return;
    }
    let place = example("");
    let session = r#""$PROGRAM" shell subject.yaml; echo "code $?"; read line; echo "read $line""#;
    let mut command = Command::new("script");
    command.args(["-qec", session, "/dev/null"]).env("SHELL", "/bin/sh").env("PROGRAM", program());
    command.current_dir(place.path()).stdin(Stdio::piped()).stdout(File::create(place.path().join("screen")).unwrap());
    let mut terminal = command.spawn().unwrap();

    place.file("job", "echo started; exec sed -u s/ping/pong/");
    for (keys, expected) in [
        ("PS1='last $? '; sh job\n", "started"),
        ("\x1a", "Stopped"),
        ("fg\nping\n", "pong"),
        ("\x03", "last 130"),
        ("hearsay fault list\n", "n1 running"),
        ("exit 5\n", "code 5"),
        ("again\n", "read again"),
    ] {
        terminal.stdin.as_mut().unwrap().write_all(keys.as_bytes()).unwrap();
        wait_for(expected, || read(&place, "screen").contains(expected).then_some(()));
    }
    assert!(terminal.wait().unwrap().success());
}

#[test]
fn an_unprivileged_user_can_inject_faults() {
    require!(python);
    const NOBODY: u32 = 65534;
    if !Uid::effective().is_root() {
        return report_skipped("only root can switch to another user");
    }
    // Another program decides this, so that a wrong refusal by Hearsay fails the test.
    let mut probe = Command::new("unshare");
    probe.args(["--map-root-user", "--net", "--pid", "--fork", "--mount-proc", "true"]).env("PATH", "/usr/bin:/bin");
    if !probe.uid(NOBODY).gid(NOBODY).status().expect("util-linux is installed").success() {
        return report_skipped("this machine does not allow unprivileged user namespaces");
    }

    let place = example("");
    std::os::unix::fs::chown(place.path(), Some(NOBODY), Some(NOBODY)).unwrap();
    // The build directory may be private. A copy by this process could fail to start with ETXTBSY.
    let copy = place.path().join("a program");
    assert!(Command::new("cp").arg(program()).arg(&copy).status().unwrap().success());

    let script = format!("{PRELUDE} put 1; hearsay fault crash n1; exits 1 get; hearsay fault heal; test $(get) = 1");
    let mut command = Command::new(copy);
    command.args(["shell", "subject.yaml", "--", "bash", "-c", &script]).env("PATH", "/usr/bin:/bin");
    let output = ProcessOutput::from(command.current_dir(place.path()).uid(NOBODY).gid(NOBODY).output().unwrap());
    output.expect_code(0);
}
