//! Nights of many runs: what a team and its continuous integration get of them, above all when something went wrong.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use hearsay_tests::{Workplace, processes_naming, small_campaign, wait_for};
use serde_json::Value;

const CALM: &str = "{warmup: 1s, converge_within: 30s}";
/// Reads go backward now and then, where nobody expects it.
const STALE: &str = "{warmup: 1s, faults: 11s, healed: 1s, converge_within: 30s}";

fn calm(place: &Workplace, name: &str) {
    place.file(
        &format!("{name}.yaml"),
        &small_campaign("", CALM).replace("campaign: small", &format!("campaign: {name}")),
    );
}

/// A campaign whose expectations its faults break with every seed.
fn red(place: &Workplace) {
    let text = hearsay_workloads::campaign("stale-reads").expect("it ships");
    let (text, _) = text.split_once("\nexpect:").expect("it expects something");
    let text = text.replace("campaign: stale-reads", "campaign: red");
    let (before, after) = text.split_once("\nphases:").expect("it has phases");
    let (_, after) = after.split_once("\nfaults:").expect("it has faults");
    let text =
        format!("{before}\nphases: {STALE}\nfaults:{after}\nexpect:\n  monotonic-reads: holds\n  convergence: holds\n");
    place.file("red.yaml", &text);
}

fn read(place: &Workplace, name: &str) -> String {
    fs::read_to_string(place.path().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

#[test]
fn a_red_night_of_three_shards_with_one_missing() {
    let place = Workplace::new();
    calm(&place, "calm");
    red(&place);
    // Seeds 1 to 6 are for three machines; the third never reports.
    for shard in ["1/3", "2/3"] {
        let folder = format!("results/{}", &shard[..1]);
        let run = ["run", "calm.yaml", "red.yaml", "--sim", "--seed", "1", "--seeds", "6"];
        let ended = place.run(&[&run[..], &["--shard", shard, "--results", &folder]].concat());
        ended.expect_code(1).expect_words("shard").expect_words("red");
    }
    let merge = ["merge", "results", "--shards", "3", "--junit", "out/junit.xml", "--summary", "out/summary.md"];
    let ended = place.run(&merge);
    ended.expect_code(1).expect_words("shard 3/3 is missing").expect_words("red: monotonic-reads: stale-read");
    let junit = read(&place, "out/junit.xml");
    for expected in [
        r#"<testcase name="monotonic-reads" classname="calm""#,
        r#"<testcase name="monotonic-reads" classname="red""#,
        r#"type="stale-read""#,
        "of 4 runs: seeds ",
        "replay: hearsay run red.yaml --sim --seed ",
        r#"<testcase name="shard 3/3 is missing" classname="night""#,
    ] {
        assert!(junit.contains(expected), "{expected} is not in\n{junit}");
    }
    let summary = read(&place, "out/summary.md");
    let place_of = |words: &str| summary.find(words).unwrap_or_else(|| panic!("{words} is not in\n{summary}"));
    assert!(summary.starts_with("## Hearsay: VIOLATION\n\n2 campaigns (1 not as expected), 8 runs\n"), "{summary}");
    assert!(place_of("red: monotonic-reads: stale-read") < place_of("shard 3/3 is missing"), "the worst comes first");

    // The first night that is remembered has nothing but news; the next one puts what it knows behind what is new.
    let merge = [&merge[..], &["--known", "known.json"]].concat();
    place
        .run(&merge)
        .expect_code(1)
        .expect_words("Findings: 1 new, 0 known")
        .expect_words("\nVIOLATION: red: monotonic");
    let ended = place.run(&merge);
    ended.expect_code(1).expect_words("Findings: 0 new, 1 known").expect_words("\nknown since 20");
    let summary = read(&place, "out/summary.md");
    assert_eq!(summary.matches("| 4 | red: monotonic-reads: stale-read | 20").count(), 1, "{summary}");

    // Without the violation the night is still not green.
    for shard in ["1", "2"] {
        for entry in fs::read_dir(place.path().join("results").join(shard)).expect("a folder").flatten() {
            fs::remove_file(entry.path()).expect("it is removed");
        }
        let number = format!("{shard}/3");
        let folder = format!("results/{shard}");
        let run =
            ["run", "calm.yaml", "--sim", "--seed", "1", "--seeds", "6", "--shard", &number, "--results", &folder];
        place.run(&run).expect_code(0);
    }
    place.run(&["merge", "results", "--shards", "3"]).expect_code(2).expect_words("shard 3/3 is missing");
    place.run(&["merge", "results/1", "results/2", "no-such"]).expect_code(2).expect_words("no-such is missing");
    place.file("results/hearsay-damaged.json", "{\"format\":\"hearsay-results\",\"vers");
    place
        .run(&["merge", "results"])
        .expect_code(2)
        .expect_words("hearsay-damaged.json cannot be used")
        .expect_words("the file is damaged");
    place.run(&["merge", "no-such"]).expect_code(4).expect_words("nothing ran");
}

#[test]
fn one_campaign_prints_the_same_with_reports_and_without() {
    let place = Workplace::new();
    calm(&place, "calm");
    let run = ["run", "calm.yaml", "--sim", "--seed", "1", "--seeds", "2", "--json"];
    let object = |arguments: &[&str]| {
        let ended = place.run(arguments);
        ended.expect_code(0);
        let mut value: Value = serde_json::from_str(&ended.stdout).expect("one object");
        value["real_s"].take();
        value
    };
    let alone = object(&run);
    assert_eq!(object(&[&run[..], &["--junit", "junit.xml", "--known", "known.json"]].concat()), alone);
    assert!(read(&place, "junit.xml").contains(r#"<testcase name="runs" classname="calm""#));
    calm(&place, "other");
    let mut several = object(&[&["run", "other.yaml"], &run[1..]].concat());
    assert_eq!(several["outcome"], "as-expected");
    let second = &mut several["campaigns"][1];
    second["real_s"].take();
    assert_eq!(*second, alone);
    let left: Vec<_> = fs::read_dir(place.path().join("store")).into_iter().flatten().flatten().collect();
    assert!(left.iter().all(|entry| !entry.file_name().to_string_lossy().starts_with('.')), "{left:?}");
}

#[test]
fn github_gets_a_summary_and_annotations_unless_a_program_reads_the_output() {
    let place = Workplace::new();
    red(&place);
    let run = |json: &[&str]| {
        let known = ["--known", "known.json"];
        let arguments = [&["run", "red.yaml", "--sim", "--seed", "1", "--seeds", "2"], &known[..], json].concat();
        let mut command = place.hearsay(&arguments);
        command.env("GITHUB_ACTIONS", "true").env("GITHUB_STEP_SUMMARY", "step.md");
        hearsay_tests::Ended::from(command.output().expect("the program starts"))
    };
    let ended = run(&[]);
    ended.expect_code(1).expect_words("\n::error title=red%3A monotonic-reads%3A stale-read::");
    ended.expect_words(
        "Findings: 1 new, 0 known from earlier batches.\n\nVIOLATION: red: monotonic-reads: stale-read; ",
    );
    let ended = run(&["--json"]);
    assert!(!ended.stdout.contains("::error"), "{}", ended.stdout);
    let summary = read(&place, "step.md");
    assert_eq!(summary.matches("## Hearsay: VIOLATION").count(), 2, "each run appends");
    assert!(
        summary.contains("later read") && !summary.contains("So "),
        "it says what was seen, not its conclusion\n{summary}"
    );
    assert_eq!(summary.matches("| known finding | since |").count(), 1, "the second night knows it\n{summary}");
}

#[test]
fn the_reports_of_a_night_say_how_often_a_real_failure_came_again() {
    let place = Workplace::new();
    let calm = small_campaign("", CALM);
    let (calm, _) = calm.split_once("\nexpect:").expect("it expects something");
    place.file("wrong.yaml", &format!("{calm}\nexpect: {{convergence: violated}}\n"));
    let reports = ["--junit", "junit.xml", "--summary", "summary.md", "--html", "night.html"];
    place.run(&[&["run", "wrong.yaml", "--seeds", "1", "--retry", "2"], &reports[..]].concat()).expect_code(1);
    for file in ["junit.xml", "summary.md", "night.html"] {
        let text = read(&place, file);
        assert!(text.contains("reproduced in 2 of 2 retries"), "{file}:\n{text}");
    }
}

/// The words between two others.
fn between<'a>(text: &'a str, begin: &str, end: &str) -> &'a str {
    let (_, rest) = text.split_once(begin).unwrap_or_else(|| panic!("{begin} is not in\n{text}"));
    rest.split_once(end).unwrap_or_else(|| panic!("{end} is not in\n{rest}")).0
}

/// The commands of the manifest, as the pods of a cluster run them; only the runs are fewer.
#[test]
fn the_pods_of_the_kubernetes_job_print_the_parts_of_one_night() {
    let manifest = Path::new(env!("CARGO_MANIFEST_DIR")).join("../.github/actions/hearsay/nightly.kubernetes.yaml");
    let manifest = fs::read_to_string(&manifest).unwrap_or_else(|error| panic!("{}: {error}", manifest.display()));
    let run = between(&manifest, "            - |\n", "          resources:");
    let asked = "quickstart stale-reads --sim --seed $((0x${JOB%%-*})) --seeds 3000 --for 1h --at-least 100";
    assert!(run.contains(asked), "the case is out of date:\n{run}");
    let run = run.replace(asked, "../calm.yaml --sim --seed $((0x${JOB%%-*})) --seeds 3");
    let print = between(&manifest, "args: [\"", "\"]");
    let place = Workplace::new();
    calm(&place, "calm");
    std::os::unix::fs::symlink(hearsay_tests::program(), place.path().join("hearsay")).expect("it is linked");
    fs::create_dir(place.path().join("results")).expect("a folder can be made");
    let path = format!("{}:{}", place.path().display(), std::env::var("PATH").expect("there is a path"));
    for index in ["0", "1", "2"] {
        let folder = place.path().join(format!("pod-{index}"));
        fs::create_dir(&folder).expect("a folder can be made");
        let shell = |script: &str| {
            let mut shell = std::process::Command::new("sh");
            shell.args(["-c", script]).current_dir(&folder).env("PATH", &path);
            shell.env_remove("GITHUB_ACTIONS").env_remove("GITHUB_STEP_SUMMARY");
            shell
                .env("JOB_COMPLETION_INDEX", index)
                .env("SHARDS", "3")
                .env("JOB", "9f0c3a52-7d1e-4a4e-8f3b-0d9b8e6c1a77");
            hearsay_tests::Ended::from(shell.output().expect("there is a shell"))
        };
        shell(&run).expect_code(0);
        let printed = shell(print);
        place.file(&format!("results/hearsay-{index}-x7k2p.json"), &printed.expect_code(0).stdout);
    }
    place.run(&["merge", "results", "--shards", "3"]).expect_code(0).expect_words("3 runs  as expected");
}

#[test]
fn a_report_that_can_not_be_written_loses_no_result() {
    let place = Workplace::new();
    calm(&place, "calm");
    let run = ["run", "calm.yaml", "--sim", "--seed", "1", "--junit"];
    let ended = place.run(&[&run[..], &["/dev/full", "--results", "results"]].concat());
    ended.expect_code(70).expect_words("verdict: as expected").expect_words("cannot write /dev/full");
    place.run(&["merge", "results"]).expect_code(0);
    let ended = place.run(&[&run[..], &["/dev/stdout"]].concat());
    ended.expect_code(0).expect_words("verdict: as expected");
    assert_eq!(ended.stdout.matches("<?xml").count(), 1, "{}", ended.stdout);
}

#[test]
fn what_did_not_run_is_not_green() {
    let place = Workplace::new();
    calm(&place, "calm");
    let run = ["run", "calm.yaml", "--sim", "--seeds", "2", "--at-least"];
    place.run(&[&run[..], &["2"]].concat()).expect_code(0);
    let ended = place.run(&[&run[..], &["3", "--junit", "junit.xml"]].concat());
    ended.expect_code(4).expect_words("too few runs: 2 reached a verdict, but --at-least requires 3");
    assert!(read(&place, "junit.xml").contains("too few runs"));
    // A mistake is known before anything has run.
    place.run(&["run", "calm.yaml", "no-such.yaml", "--sim"]).expect_code(64).expect_words("no-such.yaml");
    place.run(&["run", "calm.yaml", "--sim", "--junit", "calm.yaml/j.xml"]).expect_code(64).expect_words("--junit");
    place.run(&["run", "calm.yaml", "calm.yaml", "--sim"]).expect_code(64).expect_words("both named `calm`");
}

#[test]
fn a_night_that_is_killed_is_not_green_and_leaves_nothing_running() {
    let place = Workplace::new();
    calm(&place, "calm");
    let arguments = ["run", "calm.yaml", "--sim", "--seeds", "90000", "--junit", "junit.xml", "--results", "results"];
    let mut night = place.hearsay(&arguments);
    let mut night = night.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts");
    wait_for("the process with the runs", || (processes_naming(place.path()).len() > 1).then_some(()));
    night.kill().and_then(|()| night.wait()).expect("it can be killed");
    wait_for("the end of the runs", || processes_naming(place.path()).is_empty().then_some(()));
    assert!(read(&place, "junit.xml").contains("type=\"did not end\""));
    place.run(&["merge", "results"]).expect_code(2).expect_words("calm: runs: did not finish");
}
