//! No output of a run contains a secret, although its nodes and programs print every one.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use hearsay_tests::{ProcessOutput, TestDirectory, require, wait_for};

use super::clients::read_text;

/// Prints its secrets, leaves them in its data, and starts only if it has received them.
const SERVER: &str = r#"
import contextlib, os, socket, sys
secrets = " ".join([sys.argv[2], *(os.environ[name] for name in ["DB_PASSWORD", "JOIN_CODE", "CI_TOKEN"])])
print("starting with", secrets, flush=True)
assert secrets == "made-up-option made-up-subject made-up-declared made-up-inherited"
for name, end in [("text", ""), ("binary", "\0")]:
    open(f"{sys.argv[1]}/{name}", "w").write(secrets + end)
listener = socket.create_server(("", 7000))
listener.settimeout(0.1)
while True:
    print("tick", flush=True)
    with contextlib.suppress(TimeoutError):
        listener.accept()[0].close()
"#;

const CHECK: &str = r#"
echo "$1" >"$HEARSAY_OUTPUT/notes"
echo '{"process":0,"type":"invoke","f":"read","value":null}' >"$HEARSAY_HISTORY"
echo '{"process":0,"type":"fail","f":"read","value":null,"error":"'$DB_PASSWORD'"}' >>"$HEARSAY_HISTORY"
echo "rejected $1"
exit 1
"#;

const SUBJECT: &str = "
subject: leaky
nodes: 1
parameters: {api_token: none}
secrets: [JOIN_CODE]
environment: {DB_PASSWORD: made-up-subject, JOIN_CODE: made-up-declared}
start: [python3, server.py, '{data}', '{api_token}']
ready: {tcp: '{address}:7000'}
";

/// A run with a trigger on log lines opens its logs before it starts the cluster.
const CAMPAIGN: &str = "
campaign: leaky
subject: subject.yaml
workload: {command: {check: [sh, check.sh, '{api_token}']}}
phases: {warmup: 500ms, faults: 2s, healed: 500ms}
faults: {between: 500ms, kinds: [crash: {nodes: one, for: 500ms, when: {log: tick}}]}
";

fn assert_no_secret(directory: &Path) {
    for entry in fs::read_dir(directory).unwrap().map(Result::unwrap) {
        let path = entry.path();
        if entry.file_type().unwrap().is_dir() {
            assert_no_secret(&path);
        } else if entry.file_type().unwrap().is_file() {
            assert!(!read_text(&path).contains("made-up"), "{} has a secret", path.display());
        }
    }
}

#[test]
fn a_failed_run_reveals_no_secret_and_its_replay_asks_for_the_missing_one() {
    require!(python);
    let place = TestDirectory::new();
    for (name, text) in [("server.py", SERVER), ("check.sh", CHECK), ("subject.yaml", SUBJECT), ("test.yaml", CAMPAIGN)]
    {
        place.file(name, text);
    }
    let run = |line: &str, variables: &[(&str, &str)]| {
        let mut command = place.hearsay(&Vec::from_iter(line.split(' ')));
        command.env("CI_TOKEN", "made-up-inherited").envs(variables.iter().copied());
        let output = ProcessOutput::from(command.output().unwrap());
        assert!(!format!("{output:?}").contains("made-up"), "{output:?}");
        output
    };

    let reports = "--junit store/junit.xml --html store/findings.html --summary store/summary.md";
    run(&format!("run test.yaml --set api_token=made-up-option {reports}"), &[])
        .expect_code(1)
        .expect_output("rejected [redacted]");
    assert!(place.latest().join("data/n1/binary").exists());

    let replay = "run --plan store/latest/plan.yaml";
    run(replay, &[]).expect_code(64).expect_output("export HEARSAY_SECRET_API_TOKEN");
    run(replay, &[("HEARSAY_SECRET_API_TOKEN", "made-up-option")]).expect_code(1).expect_output("rejected [redacted]");
    assert_no_secret(&place.path().join("store"));
}

#[test]
fn the_store_has_no_secret_while_a_run_could_be_killed() {
    require!(python);
    let place = TestDirectory::new();
    // The check waits for the test, so the run has written all its files and has not redacted them.
    let wait = "touch written; for _ in $(seq 600); do [ -e examined ] && break; sleep 0.1; done\nexit 1";
    let check = CHECK.replace("exit 1", wait);
    let campaign = CAMPAIGN.replace(", when: {log: tick}", "");
    for (name, text) in
        [("server.py", SERVER), ("check.sh", &check), ("subject.yaml", SUBJECT), ("test.yaml", &campaign)]
    {
        place.file(name, text);
    }
    let mut command = place.hearsay(&["run", "test.yaml", "--disks", "plain", "--set", "api_token=made-up-option"]);
    command.env("CI_TOKEN", "made-up-inherited").stdout(Stdio::piped()).stderr(Stdio::piped());
    let run = command.spawn().unwrap();

    wait_for("the check to write its files", || place.path().join("written").exists().then_some(()));
    assert_no_secret(&place.path().join("store"));
    place.file("examined", "");
    ProcessOutput::from(run.wait_with_output().unwrap()).expect_code(1);

    assert_eq!(read_text(&place.latest().join("output/notes")).trim(), "[redacted]");
    assert!(place.latest().join("data/n1/binary").exists());
    assert_no_secret(&place.path().join("store"));
}
