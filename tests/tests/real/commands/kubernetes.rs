//! Tests `hearsay kubernetes` without a cluster. `kubectl.py` runs the pods' commands as local
//! processes. `.ci/kubernetes` tests the behavior that depends on Kubernetes.

use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::{Command, Stdio};

use hearsay_tests::repository::{files, read, top};
use hearsay_tests::{ProcessOutput, TestDirectory, processes_using_path, program, require, small_campaign, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use super::signals::Terminal;

/// Makes every run of `calm.yaml` fail.
const FAILING: &str = "--set expect.convergence=violated";
const WITHOUT_FAULTS: &str = "system/campaign.yaml --set faults=null --set phases.faults=null";

/// A user's directory with the campaign `calm.yaml`, and the directory of the pods.
struct Fixture {
    user: TestDirectory,
    cluster: TestDirectory,
}

impl Fixture {
    fn new() -> Fixture {
        let user = TestDirectory::new();
        let cluster = TestDirectory::new();
        user.file("calm.yaml", &small_campaign("", "{warmup: 1s, converge_within: 30s}"));
        symlink(program(), cluster.path().join("hearsay")).unwrap();
        symlink(top().join("tests/tests/real/commands/kubectl.py"), cluster.path().join("kubectl")).unwrap();
        Fixture { user, cluster }
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = self.user.hearsay(&["kubernetes", "--image", "hearsay:1"]);
        command.args(arguments.split(' ')).env("KUBECONFIG", self.cluster.file("kubeconfig", ""));
        command.env("PATH", format!("{}:/usr/bin:/usr/sbin", self.cluster.path().display()));
        command
    }

    fn run(&self, arguments: &str) -> ProcessOutput {
        output(&mut self.command(arguments))
    }

    fn read(&self, name: &str) -> String {
        read(&self.user.path().join(name))
    }

    fn remove_first_pod(&self) {
        let pod = self.cluster.path().join("pod-0");
        wait_for("the pod ends", || processes_using_path(&pod).is_empty().then_some(()));
        fs::remove_dir_all(pod).unwrap();
    }

    /// Creates a correct subject whose server first executes a line of Python.
    fn create_subject(&self, line: &str) {
        self.user.run(&["init", "system"]).expect_code(0);
        let server = self.read("system/server.py").replace("import json", &format!("import json, os\n{line}"));
        self.user.file("system/server.py", &server);
    }

    fn assert_no_path_of_a_pod_remains(&self) {
        for file in files(self.user.path(), "").iter() {
            let text = String::from_utf8_lossy(&fs::read(file).unwrap()).into_owned();
            assert!(!text.contains(self.cluster.path().to_str().unwrap()), "{}", file.display());
        }
    }
}

impl Drop for Fixture {
    /// A released pod needs its directory until it has noticed the release.
    fn drop(&mut self) {
        if !std::thread::panicking() {
            wait_for("the pods end", || processes_using_path(self.cluster.path()).is_empty().then_some(()));
        }
    }
}

fn output(command: &mut Command) -> ProcessOutput {
    command.output().expect("the program starts").into()
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

#[test]
fn failed_runs_are_retrieved_and_replay_locally() {
    require!(python);
    let test = Fixture::new();
    let store = "Bob's \"<runs>\"";
    let options = "--sim --seeds 3 --at-least 3 --json --junit junit.xml --html all.html --known known.json";
    let mut command = test.command(&format!("--shards 2 -- run {options} {FAILING}"));
    command.env("OCCUPIED_STORE", store);
    let ran = output(command.arg(test.user.path().join("calm.yaml")).args(["--store", store]));
    let merged = parse(&ran.expect_code(1).stdout);
    assert!(merged["problems"].is_null() && !ran.stdout.contains("too few runs"), "{merged}");

    let finding = &merged["campaigns"][0]["checkers"]["convergence"]["findings"]["not violated, though expected"];
    let first = finding["seeds"][0].as_u64().unwrap();
    assert_eq!(finding["seeds"], serde_json::json!([first, first + 1, first + 2]));
    assert_eq!(files(&test.user.path().join(store).join("small"), "verdict.json").len(), 3);
    assert!(test.read("junit.xml").contains("<failure") && test.read("known.json").contains("convergence"));
    assert!(test.read("all.html").contains("Open the report of this run"));
    test.assert_no_path_of_a_pod_remains();

    let run = finding["example"]["directory"].as_str().unwrap();
    assert!(run.ends_with(&format!("-{first}-2")), "{run}");
    assert!(!test.read(&format!("{run}/report.html")).contains("<runs>"));
    for replay in [&finding["example"]["replay"], &parse(&test.read(&format!("{run}/verdict.json")))["replay"]] {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", replay.as_str().unwrap()]).current_dir(test.user.path());
        output(shell.env_clear().env("PATH", test.cluster.path())).expect_code(1).expect_output("VIOLATION");
    }
}

#[test]
fn a_subject_travels_with_its_programs_and_variables() {
    require!(python);
    let test = Fixture::new();
    test.user.run(&["init", "system"]).expect_code(0);
    fs::create_dir(test.user.path().join("bin")).unwrap();
    let script =
        test.user.file("bin/my server", "#!/bin/sh\nHERE=${0%/*}\n. \"$HERE/env.sh\"\ncat *.ini conf/$MODE.ini && exec \"$INTERPRETER\" -m server \"$@\"\n");
    fs::set_permissions(script, fs::Permissions::from_mode(0o755)).unwrap();
    let subject = test.read("system/subject.yaml").replace("python3, server.py", "../bin/my server");
    test.user.file("system/subject.yaml", &subject);
    fs::create_dir_all(test.user.path().join("system/package/inner")).unwrap();
    let imports = "import json, common\nfrom package.inner import part";
    test.user.file("system/server.py", &test.read("system/server.py").replace("import json", imports));
    for name in ["common", "unrelated", "package/__init__", "package/inner/__init__", "package/inner/part"] {
        test.user.file(&format!("system/{name}.py"), "import common");
    }
    fs::create_dir(test.user.path().join("system/conf")).unwrap();
    for name in ["system/settings.ini", "system/conf/fast.ini", "bin/env.sh"] {
        test.user.file(name, "MODE=fast");
    }

    let mut incomplete = test.command("--shards 1 --ignore-env MODE -- run system/campaign.yaml --seeds 1");
    output(incomplete.env("INTERPRETER", "python3").env("MODE", "slow"))
        .expect_code(64)
        .expect_output("not in the pods: INTERPRETER\n");

    let ran = test.run("--shards 1 --file system/settings.ini -- run system/campaign.yaml --seeds 1");
    ran.expect_output("files are not sent: system/unrelated.py");
    ran.expect_code(70).expect_output("send it with --file").expect_output("evidence: store/my-campaign/");

    test.remove_first_pod();
    let mut command = test.command(
        "--shards 1 --file system/settings.ini --env INTERPRETER -- run system/campaign.yaml --seeds 1 --keep-data \
         --store runs --set faults=null --set phases.faults=null",
    );
    output(command.env("INTERPRETER", "python3")).expect_code(0).expect_output("sending 12 files");
    test.assert_no_path_of_a_pod_remains();
    output(test.user.hearsay(&["run", "runs/latest"]).env("INTERPRETER", "python3")).expect_code(0);
}

#[test]
fn reading_an_unsent_file_is_an_error_unless_the_program_wrote_it() {
    require!(python);
    let test = Fixture::new();
    test.create_subject(
        "open('out' + '.log', 'w').close(); [open(n).read() for n in ['out' + '.log', '.e' + 'nv'] if os.path.isfile(n)]",
    );
    for name in ["system/.env", "system/out.log"] {
        test.user.file(name, "SYNC=no");
    }

    let ran = test.run(&format!("--shards 1 -- run {WITHOUT_FAULTS} --seeds 1"));
    ran.expect_code(64).expect_output("system/.env, which was not sent");
    test.remove_first_pod();
    test.run(&format!("--shards 1 --file system/.env -- run {WITHOUT_FAULTS} --seeds 1")).expect_code(0);
}

#[test]
fn a_hidden_or_ignored_file_is_not_sent_because_a_script_mentions_it() {
    require!(python);
    if !hearsay_tests::require_tool("git", "git") {
        return;
    }
    let test = Fixture::new();
    test.create_subject("# Never commit .env, .keys/id or secret.txt to Git, unlike notes.txt");
    fs::create_dir(test.user.path().join("system/.keys")).unwrap();
    for name in [".env", ".keys/id", "secret.txt", "notes.txt"] {
        test.user.file(&format!("system/{name}"), "PASSWORD=1");
    }
    test.user.file(".gitignore", "secret.txt");
    assert!(Command::new("git").args(["init", "--quiet"]).current_dir(test.user.path()).status().unwrap().success());

    let ran = test.run(&format!("--shards 1 -- run {WITHOUT_FAULTS} --seeds 1"));
    ran.expect_code(0).expect_output("not sent: system/.env, system/secret.txt, system/.keys/id help:");
    ran.expect_output("system/notes.txt");
}

#[test]
fn only_variables_that_a_program_inherits_need_an_option() {
    require!(python);
    let test = Fixture::new();
    let subject = "subject: s\nstart: [sh, -c, 'server WORD $OWN ${INHERITED:-1} $HOME']\nenvironment: {OWN: a}\n\
                   client: redis\npromises: {register: linearizable}\n";
    test.user.file("s.yaml", subject);
    for (option, code) in [("--cpu 1", 64), ("--env INHERITED", 0), ("--ignore-env INHERITED", 0)] {
        let mut command = test.command(&format!("--shards 1 --print {option} -- run s.yaml --seeds 1"));
        output(command.envs(["WORD", "OWN", "INHERITED", "HOME"].map(|name| (name, "1")))).expect_code(code);
    }
}

#[test]
fn an_evicted_pod_delivers_a_violation_that_its_replacement_does_not_find() {
    require!(python);
    let test = Fixture::new();
    // In the first pod, the first run fails and the second run hangs.
    test.create_subject(
        "import glob, signal\n\
         pod = os.getcwd().split('/files/')[0]\n\
         if pod.endswith('evicted'): print('broken invariant', flush=True)\n\
         if pod.endswith('evicted') and glob.glob(pod + '/store/*/*/verdict.json'): signal.pause()",
    );
    let mut command = test.command(&format!("--shards 1 -- run {WITHOUT_FAULTS} --seeds 2 --jobs 1"));

    let ran = output(command.args(["--set", "forbidden_logs=[broken invariant]"]).env("EVICT", "1"));
    ran.expect_code(1).expect_output("shard 1/1: as expected; 2 runs").expect_output("although it was evicted");
    ran.expect_output("evidence: store/my-campaign/");
    test.assert_no_path_of_a_pod_remains();
}

#[test]
fn an_eviction_does_not_turn_a_failed_start_into_a_violation() {
    require!(python);
    let test = Fixture::new();
    test.create_subject(
        "import glob, signal\n\
         pod = os.getcwd().split('/files/')[0]\n\
         if pod.endswith('evicted') and glob.glob(pod + '/store/*/*/verdict.json'): signal.pause()\n\
         import absent_library",
    );
    let mut command = test.command(&format!("--shards 1 -- run {WITHOUT_FAULTS} --seeds 2 --jobs 1"));
    output(command.env("EVICT", "1")).expect_code(70).expect_output("did not start in any pod");
}

#[test]
fn a_failed_start_is_unknown_if_no_shard_delivers_results() {
    require!(python);
    let test = Fixture::new();
    test.create_subject("import absent_library");
    let mut command = test.command(&format!("--shards 1 -- run {WITHOUT_FAULTS} --seeds 1"));
    output(command.env("MISHAP", "truncated")).expect_code(2).expect_output("no shard delivered its results");
}

#[test]
fn unsent_files_are_watched_for_an_installed_program() {
    require!(python);
    let test = Fixture::new();
    test.user.file("a.ini", "SYNC=no");
    let subject = "subject: s\nstart: [sh, -c, 'cat *.ini']\nclient: redis\npromises: {register: linearizable}\n";
    test.user.file("s.yaml", subject);
    test.run("--shards 1 -- run s.yaml --seeds 1").expect_code(64).expect_output("a.ini, which was not sent");
}

#[test]
fn a_matrix_is_merged_and_at_least_counts_all_shards() {
    require!(python);
    let ran = Fixture::new().run("--shards 2 -- run calm.yaml --sim --seeds 2 --matrix rate=50,100 --at-least 3");
    ran.expect_code(4).expect_output("small [rate=50]").expect_output("2 reached a verdict, but --at-least requires 3");
    ran.expect_output("page with the counterexamples: store/matrix-");
}

#[test]
fn a_damaged_download_is_never_a_pass() {
    require!(python);
    for (mishap, reason) in [("truncated", "end of file"), ("parent", "forbidden entry"), ("link", "forbidden entry")] {
        let test = Fixture::new();
        let mut command = test.command("--shards 2 -- run calm.yaml --sim --seeds 2 --results results");
        output(command.env("MISHAP", mishap))
            .expect_code(2)
            .expect_output("shard 1/2 is missing")
            .expect_output(reason);
        assert!(!test.user.path().join("outside").exists());
        test.user.run(&["merge", "results"]).expect_code(2);
    }
}

#[test]
fn a_violation_counts_even_if_its_run_is_lost() {
    require!(python);
    let test = Fixture::new();
    let mut command = test.command(&format!("--shards 1 -- run calm.yaml --sim --seeds 1 {FAILING}"));
    output(command.env("MISHAP", "truncated")).expect_code(1).expect_output("its runs were not retrieved");
}

#[test]
fn a_signal_removes_the_job_which_owns_the_secret() {
    require!(python);
    let test = Fixture::new();
    let cluster = test.cluster.path();
    let client = test.command("--shards 1 -- run calm.yaml --sim --for 1h").stdout(Stdio::piped()).spawn().unwrap();
    wait_for("the shard starts", || cluster.join("pod-0/output.log").exists().then_some(()));

    kill(Pid::from_raw(client.id() as i32), Signal::SIGINT).unwrap();
    ProcessOutput::from(client.wait_with_output().unwrap()).expect_code(2).expect_output("interrupted");
    assert!(!cluster.join("Job").exists());
    assert_eq!(parse(&read(&cluster.join("Secret")))["metadata"]["ownerReferences"][0]["uid"], "the-uid");
    let mut stored = fs::read_dir(test.user.path().join("store")).unwrap().flatten();
    assert!(stored.all(|entry| !entry.file_name().to_string_lossy().starts_with(".kubernetes")));
}

#[test]
fn a_signal_retrieves_the_runs_that_have_failed_so_far() {
    require!(python);
    let test = Fixture::new();
    let mut command = test.command(&format!("--shards 1 -- run calm.yaml --sim --for 1h {FAILING}"));
    let client = command.stdout(Stdio::piped()).spawn().unwrap();
    // The second response shows that the command has received the first.
    let responses = || fs::read_to_string(test.cluster.path().join("responses")).unwrap_or_default();
    wait_for("a failure is reported", || responses().lines().filter(|it| it.contains("not violated")).nth(1).map(drop));

    kill(Pid::from_raw(client.id() as i32), Signal::SIGINT).unwrap();
    ProcessOutput::from(client.wait_with_output().unwrap()).expect_code(1).expect_output("evidence: store/small/");
    test.user.run(&["show", "latest"]).expect_output("VIOLATION");
    assert!(!test.cluster.path().join("Job").exists());
}

#[test]
fn a_second_signal_still_removes_the_job_and_writes_the_reports() {
    require!(python);
    let test = Fixture::new();
    let cluster = test.cluster.path();
    let mut command = test.command(&format!("--shards 1 -- run calm.yaml --sim --for 1h --junit junit.xml {FAILING}"));
    let client = command.env("HANG", "stop").stdout(Stdio::piped()).spawn().unwrap();
    let responses = || fs::read_to_string(cluster.join("responses")).unwrap_or_default();
    wait_for("a failure is reported", || responses().lines().filter(|it| it.contains("not violated")).nth(1).map(drop));

    let pid = Pid::from_raw(client.id() as i32);
    kill(pid, Signal::SIGINT).unwrap();
    wait_for("kubectl hangs", || cluster.join("hanging").exists().then_some(()));
    kill(pid, Signal::SIGTERM).unwrap();
    ProcessOutput::from(client.wait_with_output().unwrap()).expect_code(1);
    assert!(test.read("junit.xml").contains("<failure") && !cluster.join("Job").exists());
    assert_eq!(processes_using_path(test.user.path()), []);
}

#[test]
fn ctrl_c_during_the_submission_removes_the_job() {
    require!(python);
    let test = Fixture::new();
    let mut command = test.command("--shards 1 -- run calm.yaml --sim --seeds 1");
    let Some(mut terminal) = Terminal::start(&test.user, command.env("HANG", "create")) else { return };
    wait_for("kubectl hangs", || test.cluster.path().join("hanging").exists().then_some(()));

    terminal.press("\x03");
    let screen = terminal.finish();
    assert!(screen.contains("interrupted") && !screen.contains("continued with"), "{screen}");
    assert!(!test.cluster.path().join("Job").exists());
}

#[test]
fn the_user_can_answer_login_prompts() {
    require!(python);
    let test = Fixture::new();
    let mut command = test.command("--shards 1 -- run calm.yaml --sim --seeds 1");
    let Some(mut terminal) = Terminal::start(&test.user, command.env("LOGIN", "")) else { return };
    for call in 0..3 {
        for (prompt, answer) in [("user? ", "alice\n"), ("code? ", "1234\n")] {
            wait_for(prompt, || terminal.screen().matches(prompt).nth(call).map(drop));
            terminal.press(answer);
        }
    }
    let screen = terminal.finish();
    assert!(screen.contains("continued with 0"), "{screen}");
}

#[test]
fn the_printed_job_has_no_settings_and_only_the_privileges_that_it_needs() {
    let test = Fixture::new();
    for (command, is_privileged) in [("run --sim --seeds 2", false), ("run --seeds 2", true), ("explore", true)] {
        let ran = test.run(&format!("--shards 2 --print -- {command} quickstart --set about=s3cret --junit junit.xml"));
        ran.expect_code(0).expect_output("completions: 2").expect_output("kind: Secret");
        assert_eq!(ran.stdout.contains("privileged: true"), is_privileged);
        assert!(!ran.stdout.contains("s3cret"));
    }
    assert_eq!(fs::read_dir(test.user.path()).unwrap().count(), 1);
    assert!(!test.cluster.path().join("Secret").exists());
}

#[test]
fn bad_input_is_refused_before_anything_is_submitted() {
    require!(python);
    let test = Fixture::new();
    let random = RandomState::new();
    let noise: Vec<u8> = (0..140_000).flat_map(|number| random.hash_one(number).to_le_bytes()).collect();
    fs::write(test.user.path().join("noise"), noise).unwrap();
    test.user.file("explore-quickstart-2-of-2.json", "{");
    test.user.file("locked.yaml", "subject: s\nstart: [s]\nclient: {name: redis, password_env: UNSET_PASSWORD}\n");

    for (arguments, expected) in [
        ("-- list", "put `run` or `explore`"),
        ("-- run calm.yaml", "add --seeds or --for"),
        ("-- run calm.yaml --seeds 1", "more shards than seeds"),
        ("-- run calm.yaml --sead 2", "--sead"),
        ("-- run calm.yaml --seeds 2 --set rait=1", "rait"),
        ("-- run calm.yaml --seeds 2 --seed 1 --shard 1/2", "use --shards"),
        ("-- run calm.yaml --seeds 2 --sim --require-marks", "coverage of shards"),
        ("-- run calm.yaml --json", "bad-usage"),
        ("-- run calm.yaml --seeds 2 -q", "before `--`"),
        ("-- run calm.yaml --seeds 2 --junit calm.yaml/x", "--junit"),
        ("-- run etcd --seeds 2 --sim", "remove --sim"),
        ("-- run locked.yaml --seeds 2", "UNSET_PASSWORD"),
        ("-- explore calm.yaml", "has no fault"),
        ("-- explore quickstart --state s.json", "its own state"),
        ("-- explore quickstart --store .", "./explore-quickstart-2-of-2.json"),
        ("--file noise -- run calm.yaml --seeds 2", "noise (1094 KiB)"),
        ("--file absent -- run calm.yaml --seeds 2", "cannot send absent"),
        ("--env A=b -- run calm.yaml --seeds 2", "takes no value"),
        ("--env PATH --ignore-env PATH -- run calm.yaml --seeds 2", "remove either option"),
        ("--memory 2GB -- run calm.yaml --seeds 2", "such as 512Mi"),
        ("--context other -- run calm.yaml --seeds 2", "no context `other`"),
    ] {
        test.run(&format!("--shards 2 {arguments}")).expect_code(64).expect_output(expected);
    }
    assert!(!test.cluster.path().join("Secret").exists());

    let mut command = test.command("--shards 1 -- run calm.yaml --seeds 1");
    output(command.env("PATH", test.user.path())).expect_code(70).expect_output("install kubectl");
}

#[test]
fn the_programs_of_a_command_workload_reach_the_pods() {
    require!(python);
    let test = Fixture::new();
    test.create_subject("");
    test.user.file("check.py", "import invariant\n");
    test.user.file("invariant.py", "assert False, 'charged twice'\n");
    let workload = "workload: {command: {check: [python3, check.py]}}\nphases: {warmup: 100ms}\n";
    test.user.file("own.yaml", &format!("campaign: own\nsubject: system/subject.yaml\n{workload}"));

    let merged = parse(&test.run("--shards 1 -- run own.yaml --seeds 1 --json").expect_code(1).stdout);
    let run =
        merged["campaigns"][0]["checkers"]["command"]["findings"]["check-failed"]["example"]["directory"].as_str();
    test.user
        .run(&["run", "--plan", &format!("{}/plan.yaml", run.unwrap())])
        .expect_code(1)
        .expect_output("charged twice");
}
