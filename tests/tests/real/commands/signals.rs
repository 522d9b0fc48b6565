//! Hearsay under `nohup`, in a shell loop at a terminal, and in a CI job that is cancelled.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use hearsay_tests::{
    ProcessOutput, TestDirectory, brief_campaign, processes_using_path, require, require_tool, wait_for,
};
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;

/// The arguments of a long run of the example subject.
const LONG_RUN: &str = "run campaign.yaml --set phases.warmup=10m --junit junit.xml --results results";

/// A Bash script on a pseudoterminal.
pub(crate) struct Terminal<'a> {
    place: &'a TestDirectory,
    process: Child,
}

impl<'a> Terminal<'a> {
    /// Runs `command` in a loop that prints its exit code. Returns `None` if the test is skipped.
    pub(crate) fn start(place: &'a TestDirectory, command: &Command) -> Option<Terminal<'a>> {
        if !require_tool("script", "bsdutils") {
            return None;
        }
        let script = r#"SHELL=$BASH exec script -qc "for i in 1; do ${*@Q}; echo continued with \$?; done" /dev/null"#;
        let screen = File::create(place.path().join("screen")).unwrap();
        let process = in_bash(script, command).stdin(Stdio::piped()).stdout(screen).spawn().unwrap();
        Some(Terminal { place, process })
    }

    pub(crate) fn press(&mut self, keys: &str) {
        self.process.stdin.as_mut().unwrap().write_all(keys.as_bytes()).unwrap();
    }

    pub(crate) fn screen(&self) -> String {
        read(self.place, "screen")
    }

    /// Waits for the end of the script, and returns its output.
    pub(crate) fn finish(mut self) -> String {
        wait_for("the end of the script", || self.process.try_wait().unwrap());
        self.screen()
    }
}

/// Returns a Bash script that gets `command` as its arguments, and ignores no signal at first.
fn in_bash(script: &str, command: &Command) -> Command {
    hearsay_machine::signals::restore_defaults_for_children();
    let mut bash = Command::new("/bin/bash");
    bash.args(["-c", script, "bash"]).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => bash.env(name, value),
            None => bash.env_remove(name),
        };
    }
    bash.current_dir(command.get_current_dir().unwrap()).stdin(Stdio::null());
    bash
}

/// Returns a directory with `small.yaml` and the example subject, whose server first runs a line of Python.
fn example(line: &str) -> TestDirectory {
    let place = TestDirectory::new();
    place.run(&["init", "."]).expect_code(0);
    place.file("server.py", &read(&place, "server.py").replace("import json", &format!("import json, signal\n{line}")));
    place.file("small.yaml", &brief_campaign("{warmup: 1s, converge_within: 30s}"));
    place
}

fn hearsay(place: &TestDirectory, line: &str) -> Command {
    place.hearsay(&line.split(' ').collect::<Vec<_>>())
}

fn read(place: &TestDirectory, name: &str) -> String {
    String::from_utf8_lossy(&fs::read(place.path().join(name)).unwrap_or_default()).into_owned()
}

fn start(command: &mut Command) -> (Child, Pid) {
    let child = command.process_group(0).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let pid = Pid::from_raw(child.id() as i32);
    (child, pid)
}

fn finish(place: &TestDirectory, mut child: Child) -> ProcessOutput {
    wait_for("the exit", || child.try_wait().unwrap());
    assert_eq!(processes_using_path(place.path()), []);
    child.wait_with_output().unwrap().into()
}

fn wait_for_load(place: &TestDirectory) {
    wait_for("the workload", || read(place, "store/latest/history.jsonl").lines().nth(100).map(drop));
}

/// Waits until a simulation has several threads. The first that it starts handles the signals.
fn wait_for_handler(place: &TestDirectory) {
    let has_threads =
        |(pid, _): &(i32, String)| fs::read_dir(format!("/proc/{pid}/task")).is_ok_and(|it| it.count() > 1);
    wait_for("the signal handler", || processes_using_path(place.path()).into_iter().find(has_threads));
}

#[test]
fn commands_under_nohup_survive_a_hangup_at_any_moment() {
    require!(python);
    let place = example("");
    for line in [
        "run small.yaml",
        "run small.yaml --seeds 1 --junit a.xml",
        "run small.yaml --sim --set phases.warmup=30s",
        "run small.yaml --sim --for 2s --jobs 1",
        "shell subject.yaml -- true",
    ] {
        let (mut child, group) = start(&mut in_bash(r#"exec nohup "$@""#, &hearsay(&place, line)));
        wait_for(line, || {
            if fs::read_to_string(format!("/proc/{group}/comm")).unwrap().starts_with("hearsay") {
                killpg(group, Signal::SIGHUP).unwrap();
            }
            child.try_wait().unwrap()
        });
        finish(&place, child).expect_code(0);
    }
}

#[test]
fn a_hangup_without_nohup_and_an_ignored_sigint_interrupt_a_batch() {
    for signal in [Signal::SIGHUP, Signal::SIGINT] {
        let place = example("");
        let command = hearsay(&place, "run small.yaml --sim --for 5m --jobs 1");
        let (child, group) = start(&mut in_bash(r#"trap "" INT; exec "$@""#, &command));
        wait_for_handler(&place);
        killpg(group, signal).unwrap();
        finish(&place, child).expect_code(2).expect_output("interrupted");
    }
}

#[test]
fn nodes_do_not_inherit_ignored_signals() {
    require!(python);
    let place = example("assert signal.SIG_IGN not in map(signal.getsignal, [1, 2, 3, 15])");
    let mut command = in_bash(r#"trap "" 1 2 3 15; exec "$@""#, &hearsay(&place, "subject check subject.yaml"));
    ProcessOutput::from(command.output().unwrap()).expect_code(0);
}

#[test]
fn ctrl_c_stops_a_shell_loop_after_the_report() {
    require!(python);
    for line in [
        LONG_RUN,
        "run campaign.yaml --set phases.warmup=10m",
        "run small.yaml --sim --set phases.warmup=10m",
        "run small.yaml --sim --for 5m --jobs 1",
    ] {
        let place = example("");
        let Some(mut terminal) = Terminal::start(&place, &hearsay(&place, line)) else { return };
        if line.contains("--sim") {
            wait_for_handler(&place);
        } else {
            wait_for_load(&place);
        }

        terminal.press("\x03");
        let screen = terminal.finish();
        assert!(screen.contains("interrupted") && !screen.contains("continued with"), "{line}: {screen}");
        assert_eq!(processes_using_path(place.path()), []);
    }
}

#[test]
fn ctrl_c_stops_a_loop_around_hearsay_shell_unless_its_command_handles_it() {
    require!(python);
    for (handler, continues) in [("signal.SIG_DFL", false), ("lambda *_: exit(7)", true)] {
        let place = example("");
        let code = format!("import signal; signal.signal(2, {handler}); print('waiting'); input()");
        let command = place.hearsay(&["-q", "shell", "subject.yaml", "--", "python3", "-c", &code]);
        let Some(mut terminal) = Terminal::start(&place, &command) else { return };
        wait_for("the command", || terminal.screen().find("waiting"));

        terminal.press("\x03\n");
        let screen = terminal.finish();
        assert_eq!(screen.contains("continued with"), continues, "{screen}");
    }
}

#[test]
fn a_cancelled_job_reports_its_violation_although_a_node_does_not_stop() {
    require!(python);
    let place = example("signal.signal(signal.SIGTERM, signal.SIG_IGN)");
    place.file("server.py", &read(&place, "server.py").replace("self.values.get(key)", "None"));
    place.file("subject.yaml", &(read(&place, "subject.yaml") + "stop_timeout: 5m\n"));
    let (child, pid) = start(&mut hearsay(&place, &format!("{LONG_RUN} --seed 1")));
    wait_for_load(&place);

    kill(pid, Signal::SIGINT).unwrap();
    finish(&place, child).expect_code(1);
    assert!(read(&place, "junit.xml").contains("<failure"));
    place.run(&["merge", "results"]).expect_code(1);
}

#[test]
fn a_cancelled_job_writes_its_reports_although_a_run_does_not_stop() {
    require!(python);
    for options in ["", " --seeds 2", " --seeds 1 --matrix rate=90,100"] {
        let place = example("");
        // Hearsay asks for the version after the nodes have stopped.
        let hanging = "[sh, -c, 'sleep 1; touch stuck; sleep 300']";
        place.file("subject.yaml", &read(&place, "subject.yaml").replace("[python3, --version]", hanging));
        let (child, pid) = start(&mut hearsay(&place, &format!("{LONG_RUN}{options}")));
        wait_for_load(&place);

        kill(pid, Signal::SIGINT).unwrap();
        wait_for("the version command", || place.path().join("stuck").exists().then_some(()));
        kill(pid, Signal::SIGTERM).unwrap();
        finish(&place, child).expect_code(2);
        assert!(read(&place, "junit.xml").contains("interrupted"), "{options}");
        place.run(&["merge", "results"]).expect_code(2);
    }
}
