//! Runs test runners in the `command` workload, and compares their results.

use serde_json::{Value, json};

use crate::TestDirectory;
use crate::repository::read;

/// Hearsay stops the drivers when one of them has reached the node after the faults. This driver delays that until
/// the runner has created the file `waiting`.
const GATE: &str = ": </dev/tcp/n1/80; until [ -e waiting ]; do sleep 0.1; done; sleep 2; \
    for _ in $(seq 9999); do : </dev/tcp/n1/80; sleep 0.1; done";

/// Returns a directory with these files and a subject that is one web server.
pub fn workspace(files: &[(&str, &str)]) -> TestDirectory {
    let place = TestDirectory::new();
    place.file(
        "subject.yaml",
        "subject: web\nnodes: 1\nstart: [python3, -m, http.server, '80']\nready: {tcp: 'n1:80'}\n",
    );
    for (name, text) in files {
        std::fs::create_dir_all(place.path().join(name).parent().unwrap()).unwrap();
        place.file(name, text);
    }
    place
}

/// Writes `campaign.yaml` with this `command` workload.
pub fn write_campaign(place: &TestDirectory, mut command: Value) {
    command["timeout"] = json!("10m");
    let rest = match command.get("run") {
        Some(_) => {
            "phases: {warmup: 1s, faults: 2s}\nfaults: {between: 100ms, kinds: [pause: {nodes: one, for: 300ms, weight: 0}]}"
        }
        None => "phases: {warmup: 100ms}",
    };
    place.file(
        "campaign.yaml",
        &format!("campaign: web\nsubject: subject.yaml\nworkload: {{command: {command}}}\n{rest}\n"),
    );
}

/// Runs an optional driver until SIGTERM, and then some checks. Each is a line of shell code, with the expected
/// start of its result.
#[track_caller]
pub fn expect_results(files: &[(&str, &str)], driver: Option<(&str, &str)>, checks: &[(&str, &str)]) {
    let place = workspace(files);
    let mut command = json!({"check": Vec::from_iter(checks.iter().map(|(line, _)| ["sh", "-c", line]))});
    if let Some((line, _)) = driver {
        command["run"] = json!([["sh", "-c", line], ["bash", "-c", GATE]]);
    }
    write_campaign(&place, command);
    let output = place.run(&["run", "campaign.yaml", "--seed", "1"]);
    assert!(output.stdout.contains("command"), "{}", output.stderr);

    let facts: Value = serde_json::from_str(&read(&place.latest().join("facts.json"))).unwrap();
    let programs = Vec::from_iter(facts["programs"].as_array().unwrap().iter().filter(|it| it["name"] != "driver-2"));
    assert_eq!(programs.len(), driver.iter().len() + checks.len(), "{}", output.stdout);
    let wrong = programs
        .iter()
        .zip(driver.iter().chain(checks))
        .filter(|(it, (_, expected))| !result(it).starts_with(expected));
    let wrong = String::from_iter(wrong.map(|(it, case)| format!("{case:?}: {}\n{}\n", result(it), it["output"])));
    assert!(wrong.is_empty(), "{wrong}");
}

fn result(program: &Value) -> String {
    let tests = &program["tests"];
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    match (tests["failed"].as_array().map(Vec::as_slice), &program["ending"]) {
        (Some([test]), _) => format!("{} failed: {}", text(&test["name"]), text(&test["message"])),
        (Some([_, ..]), _) => tests.to_string(),
        (_, ending) if ending.get("error").is_some() => format!("error: {}", text(&ending["error"])),
        (Some([]), ending) if ending["exited"] == 0 => format!("{} passed", tests["passed"]),
        (_, ending) => ending.to_string().replace(['{', '}', '"'], ""),
    }
}
