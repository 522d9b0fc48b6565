//! A campaign can define its own operations, which the user's model program checks.

use std::fs;

use hearsay_tests::repository::{read, top};
use hearsay_tests::{TestDirectory, require};

/// A shared client that holds the stacks itself, so the nodes only need to stay alive. With the
/// argument 0, it pops the oldest element.
const CLIENT: &str = r#"
import json, sys
stacks = {}
for line in sys.stdin:
    request = json.loads(line)
    assert request["data"] == "custom", request
    stack, result = stacks.setdefault(request["key"], []), None
    if request["op"] == "push":
        stack.append(request["value"])
    elif request["op"] == "size":
        result = len(stack)
    elif stack:
        result = stack.pop(int(sys.argv[1]))
    print(json.dumps({"id": request["id"], "ok": result}), flush=True)
"#;

/// Writes a campaign to a subdirectory, so that its paths are not relative to the current directory.
fn prepare_directory(popped: i32, model: &str) -> TestDirectory {
    let place = TestDirectory::new();
    fs::create_dir(place.path().join("stack")).unwrap();
    let stack = read(&top().join("harness/models/stack.py"));
    let size = r#"    if operation["f"] == "size":
        return [state] if operation.get("result", len(state)) == len(state) else []
    raise ValueError"#;
    place.file("stack/model.py", &stack.replace("    raise ValueError", size));
    place.file("stack/incomplete.py", &stack);
    place.file("stack/client.py", CLIENT);
    let client = format!("client: {{program: [python3, client.py, '{popped}'], shared: true}}");
    place.file("stack/subject.yaml", &format!("subject: stack\nnodes: 1\nstart: [sleep, 600]\n{client}\n"));
    let operations = "{push: {weight: 2, value: [unique, {choice: [a, b]}]}, pop: {}, size: {read_only: true}}";
    let workload =
        format!("keys: 2, clients: 2, rate: 60, client_timeout: 20s, model: [{model}], operations: {operations}");
    let rest = format!("workload: {{custom: {{{workload}}}}}\nphases: {{warmup: 4s}}");
    place.file("stack/campaign.yaml", &format!("campaign: stack\nsubject: subject.yaml\n{rest}\n"));
    place
}

const RUN: [&str; 4] = ["run", "stack/campaign.yaml", "--seed", "1"];

#[test]
fn the_model_program_checks_the_run_and_its_replay() {
    require!(python);

    prepare_directory(-1, "python3, model.py").run(&RUN).expect_code(0).expect_output("model-program");
    let broken = prepare_directory(0, "python3, model.py");
    broken.run(&RUN).expect_code(1).expect_output("model-program: violated");
    assert!(read(&broken.latest().join("plan.yaml")).contains("call push k1=["));
    broken.run(&["check", "store/latest"]).expect_code(1).expect_output("model-program: violated");
    broken.run(&["run", "--plan", "store/latest/plan.yaml"]).expect_code(1);
}

#[test]
fn a_missing_or_broken_model_program_is_found_before_the_cluster_starts() {
    require!(python);

    for (model, expected) in [
        ("./absent", "cannot start the model program `./absent`"),
        ("python3, absent.py", "absent.py"),
        ("python3, incomplete.py", "does not support the operation size"),
        ("sed, -u, 's/.*/no/'", "invalid response"),
    ] {
        let place = prepare_directory(-1, model);
        let output = place.run(&RUN);
        assert!(hearsay_tests::unwrapped(&output.expect_code(64).stderr).contains(expected), "{}", output.stderr);
        assert!(!place.path().join("store").exists());
    }
}
