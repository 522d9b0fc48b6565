//! Tests `hearsay show` and `hearsay logs` on simulated and released runs.

use std::fs;
use std::path::Path;

use hearsay_tests::TestDirectory;
use hearsay_tests::logs::{find, logs, text, texts, time};
use hearsay_tests::repository::read;
use serde_json::Value;

#[test]
fn a_simulated_run_can_be_shown_and_filtered() {
    hearsay_tests::run_as_computation();
    let place = TestDirectory::new();
    let original = place.run_line("run stale-reads --sim --seed 4");
    original.expect_printed("violated, as expected").expect_printed("Fault at that time: f");
    place.run_line("show latest").expect_code(0).expect_printed("packets dropped");
    assert_eq!(place.run_line("show latest -v").stdout, read(&place.latest().join("report.txt")));
    assert_eq!(place.run_line("show latest -q").expect_output("verdict: as expected").stdout.lines().count(), 1);
    let report: Value = serde_json::from_str(&place.run_line("show latest --json").stdout).unwrap();

    let all = logs(&place, "latest --operations");
    assert!(time(find(&all, "catching up")) < 0 && all.iter().all(|entry| entry["time"].is_i64()));
    let is_selected = |it: &Value| {
        (2_500_000_000..6_001_000_000).contains(&time(it)) && (it["source"] == "n1" || it["kind"] == "fault")
    };
    let selected = logs(&place, "latest --operations --node n1 --since 2.5 --until 6s");
    assert_eq!(texts(&selected, |_| true), texts(&all, is_selected));

    // Without a window, only the counterexample, its onset and the faults that are active at its time remain.
    let around = logs(&place, "latest --violation --model monotonic-reads --window 0s");
    let mut verdicts = report["verdicts"].as_array().unwrap().iter().map(|judged| &judged["verdict"]);
    let operations = verdicts.find(|it| it["checker"] == "monotonic-reads").unwrap()["operations"].as_array().unwrap();
    let named = texts(&all, |it| operations.iter().any(|index| text(it).starts_with(&format!("op {index},"))));
    let is_onset = |it: &Value| text(it).starts_with("k0 was ");
    assert_eq!(texts(&around, is_onset), ["k0 was last right", "k0 was first wrong"]);
    let marked = texts(&around, |it| it["violation"] == true && !is_onset(it));
    assert_eq!((marked, named.len()), (named, 2 * operations.len()));
    let fault = ["injected", "healed"].map(|step| text(find(&around, step)));
    assert_eq!(texts(&around, |it| it["violation"] != true), fault);

    for (arguments, message) in [
        ("latest --node n9", "choose from n1, n2, n3"),
        ("latest --grep (", "unclosed group"),
        ("latest --since 2s --until -1s", "later than"),
        ("latest --violation --model bank", "monotonic-reads"),
        ("latest --window 1s", "--violation"),
        ("latest --store elsewhere", "not a stored run"),
    ] {
        place.run_line(&format!("logs {arguments}")).expect_code(64).expect_output(message);
    }

    fs::rename(place.path().join("store"), place.path().join("other store")).unwrap();
    for command in ["show", "logs", "report"] {
        place.run(&[command, "latest", "--store", "other store"]).expect_code(0);
    }
    place.run(&["show", "other store/latest"]).expect_output("evidence: other store/stale-reads/");
}

#[test]
fn a_released_run_opens_and_says_that_its_logs_have_no_times() {
    let place = TestDirectory::new();
    fs::create_dir_all(place.path().join("old/logs")).unwrap();
    for file in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("released/run")).unwrap().flatten() {
        fs::copy(file.path(), place.path().join("old").join(file.file_name())).unwrap();
    }
    place.file("old/logs/n2.log", "0.053387848 catching up\n");
    place.file("old/logs/n10.log", &"x".repeat((1 << 20) + 3));

    place.run_line("show old").expect_code(0).expect_output("verdict: as expected");
    let entries = logs(&place, "old --operations");
    assert!(time(find(&entries, "invoke write")) < time(find(&entries, "healed")));
    assert!(texts(&entries, |it| it["time"].is_null()) == ["0.053387848 catching up", &"x".repeat(1 << 20), "xxx"]);

    place
        .run_line("logs old --node n2")
        .expect_output("stored no times")
        .expect_output("? n2 | 0.053387848 catching up");
    assert_eq!(place.run_line("logs old --since 1s --no-faults").expect_output("their lines are omitted").stdout, "");
}
