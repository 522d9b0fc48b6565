//! Tests the measurement of staleness on a store with a known lag.

use hearsay_tests::reports::staleness_evidence;
use hearsay_tests::{TestDirectory, skip};

/// A store in which a write becomes visible after the given number of milliseconds.
const STORE: &str = r#"
import json, sys, time
writes = {}
for line in sys.stdin:
    request, now, answer = json.loads(line), time.monotonic(), None
    versions = writes.setdefault(request["key"], [])
    if request["op"] == "write":
        versions.append((now + int(sys.argv[1]) / 1000, request["value"]))
    else:
        answer = next((value for visible, value in reversed(versions) if visible <= now), None)
    print(json.dumps({"id": request["id"], "ok": answer}), flush=True)
"#;

const SUBJECT: &str = "subject: lagging\nabout: a store with a known lag\nnodes: 1\nparameters: {lag: 0}\n\
    start: [sleep, '600']\nready: {run: ['true']}\nclient: {program: [python3, store.py, '{lag}'], shared: true}\n";

const CAMPAIGN: &str = "campaign: lag\nsubject: lagging.yaml\nphases: {warmup: 3s}\n\
    workload: {register: {keys: 2, clients: 2, rate: 300, mix: {read: 90, write: 10}, max_staleness: 0s}}\n";

#[test]
fn a_real_store_shows_its_lag() {
    let Some(workdir) = skip::has(skip::python).then(TestDirectory::new) else { return };
    workdir.file("store.py", STORE);
    workdir.file("lagging.yaml", SUBJECT);
    workdir.file("lag.yaml", CAMPAIGN);

    assert_eq!(staleness_evidence(workdir.run_line("run lag.yaml --seed 1 --json").expect_code(0))["reads_stale"], 0.0);

    // Delays in the harness can only shorten the measured age.
    let lagging = staleness_evidence(workdir.run_line("run lag.yaml --seed 1 --json --set lag=200").expect_code(1));
    assert!(lagging["age_p99_ms"].as_f64().is_some_and(|age_ms| (100.0..=200.0).contains(&age_ms)), "{lagging}");
}
