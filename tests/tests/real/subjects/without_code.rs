//! Tests a service through `client.http`, and checks what the reports say about its losses.

use hearsay_tests::{ProcessOutput, TestDirectory};
use serde_json::json;

const SUBJECT: &str = r#"subject: store
nodes: 1
parameters: {bug: none}
start: [python3, http_store.py, "{address}", "{data}", "{bug}"]
ready: {tcp: "{address}:8080"}
client:
  http:
    operations:
      register:
        read: {url: "http://{address}:8080/register/{key}", result: /value, statuses: {404: absent}}
        write: {url: "http://{address}:8080/register/{key}", body: {value: "{value}"}}
      set:
        read: {url: "http://{address}:8080/set/{key}", result: /value/*/id, statuses: {404: absent}}
        add: {url: "http://{address}:8080/set/{key}", body: {value: "{value}"}}
      counter:
        read: {url: "http://{address}:8080/counter/{key}", result: /value, statuses: {404: absent}}
        add: {url: "http://{address}:8080/counter/{key}", body: {value: "{value}"}}
promises: {register: [linearizable, acknowledged-writes], set: [set, set-full], counter: counter}
"#;
const BROKEN: &str = "subject: broken\nextends: subject.yaml\nparameters: {bug: forgets}\n";

fn project() -> TestDirectory {
    let place = TestDirectory::new();
    place.file("http_store.py", include_str!("http_store.py"));
    place.file("subject.yaml", SUBJECT);
    place.file("broken.yaml", BROKEN);
    place
}

/// Runs two changes, a crash that may lose the second, and a harmless pause.
fn run(place: &TestDirectory, subject: &str, workload: &str) -> ProcessOutput {
    let change = if workload == "register" { "write" } else { "add" };
    let steps = format!(
        "[{change}: {{key: x, value: 1}}, {change}: {{key: x, value: 2}}, read: x, crash: {{target: n1, for: 200ms}}, \
         read: x, wait: 1s, pause: {{target: n1, for: 200ms}}, read: x]"
    );
    let keys = format!("workload: {{{workload}: {{}}}}\nphases: {{converge_within: 5s}}\nsteps: {steps}");
    place.file("campaign.yaml", &format!("campaign: loss\nsubject: {subject}\n{keys}\n"));
    place.run(&["run", "campaign.yaml", "--json"])
}

#[test]
fn each_model_blames_the_fault_that_lost_a_change() {
    let place = project();
    for (workload, models) in [("register", 2), ("set", 2), ("counter", 1)] {
        run(&place, "subject.yaml", workload).expect_code(0);
        let report = run(&place, "broken.yaml", workload).expect_code(1).json();
        let faults = Vec::from_iter(report["onsets"].as_array().unwrap().iter().map(|onset| onset["faults"].clone()));
        assert_eq!(faults, vec![json!(["f1"]); models], "{report}");
        assert_eq!(report.to_string().contains("The write of 2 stayed lost"), workload == "register", "{report}");
        assert!(!report["about"].to_string().contains("level"), "{report}");
    }
}

#[test]
fn a_shrunk_scenario_passes_once_the_subject_is_fixed() {
    let place = project();
    run(&place, "broken.yaml", "register").expect_code(1);
    let shrink = "shrink store/latest --model linearizable --budget 15s --jobs 1 --out regression";
    place.run_line(shrink).expect_code(0);
    assert!(!place.path().join("regression/scenario-runs").exists() && !place.path().join("regression/runs").exists());
    place.run(&["run", "regression/scenario.yaml"]).expect_code(1);
    place.file("broken.yaml", &BROKEN.replace("forgets", "none"));
    place.run(&["run", "regression/scenario.yaml"]).expect_code(0);
}

#[test]
fn a_client_that_keeps_exiting_gets_a_note() {
    let place = project();
    let client =
        r#"[sh, -c, 'for n in 1 2 3 4 5 6 7 8 9; do read -r line; echo "{\"ok\": null}"; done; read -r line']"#;
    place.file("dying.yaml", &format!("subject: dying\nextends: subject.yaml\nclient: {{program: {client}}}\n"));
    let keys = "workload: {register: {clients: 1, rate: 50}}\nphases: {warmup: 3s, converge_within: 1s}";
    place.file("campaign.yaml", &format!("campaign: dying\nsubject: dying.yaml\n{keys}\n"));
    let report = place.run(&["run", "campaign.yaml", "--json"]).json();
    assert!(report["notes"].to_string().contains("indeterminate because of the client program"), "{report}");
}

#[test]
fn later_writes_hide_no_loss_from_acknowledged_writes() {
    let place = project();
    place.file("volatile.yaml", &BROKEN.replace("forgets", "volatile"));
    let keys = "workload: {register: {keys: 2, rate: 50}}\nphases: {warmup: 2s, faults: 2s, healed: 3s, converge_within: 2s}\n\
                faults: {between: 500ms, kinds: [crash: {nodes: one, for: 200ms, weight: 0}]}\nexpect: {linearizable: any}";
    place.file("campaign.yaml", &format!("campaign: hidden\nsubject: volatile.yaml\n{keys}\n"));
    place.run(&["run", "campaign.yaml"]).expect_code(1).expect_output("acknowledged-writes: violated");
}
