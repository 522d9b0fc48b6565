//! What trips people up on an ordinary day: places that a sandbox covers, stores made with sudo, machines that lack something, flags.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use hearsay_tests::{Workplace, report_skipped, small_campaign};
use nix::unistd::Uid;
use serde_json::Value;

const CALM: &str = "{warmup: 1s, converge_within: 30s}";
const FAULTS: &str = "{warmup: 1s, faults: 5s, converge_within: 30s}";

/// The sandbox has its own memory over `/run`, where desktops mount disks and CI keeps folders of its jobs.
#[test]
fn a_store_below_run_is_kept() {
    let Ok(folder) = tempfile::tempdir_in("/run") else {
        return report_skipped("only root can create a directory in /run");
    };
    std::fs::write(folder.path().join("small.yaml"), small_campaign("", CALM)).expect("a campaign can be written");
    let place = Workplace::new();
    let mut here = place.hearsay(&["run", "small.yaml", "--seed", "1"]);
    let status = here.current_dir(folder.path()).status().expect("the program starts");
    assert!(status.success(), "as the working directory");
    let path = |name: &str| folder.path().join(name).display().to_string();
    place.run(&["run", &path("small.yaml"), "--seed", "2", "--store", &path("other")]).expect_code(0);
    for store in ["store", "other"] {
        assert!(folder.path().join(store).join("latest/verdict.json").exists(), "{store} is gone");
    }
    let mut temporary = place.hearsay(&["run", &path("small.yaml"), "--seed", "3"]);
    assert!(temporary.env("TMPDIR", folder.path()).status().expect("the program starts").success(), "as TMPDIR");
    let lost = "/run/made-inside-the-sandbox";
    place
        .run(&["run", &path("small.yaml"), "--store", lost])
        .expect_code(70)
        .expect_words("would be deleted together with the sandbox");
    assert!(!Path::new(lost).exists());
}

#[test]
fn a_store_made_with_sudo_belongs_to_who_called_it() {
    if !Uid::effective().is_root() {
        return report_skipped("only root can change the owner of a file");
    }
    let place = Workplace::new();
    place.file("small.yaml", &small_campaign("", CALM));
    let mut with_sudo = place.hearsay(&["run", "small.yaml", "--sim", "--seed", "1"]);
    with_sudo.env("SUDO_UID", "65534").env("SUDO_GID", "65534");
    assert!(with_sudo.status().expect("the program starts").success());
    let latest = place.latest();
    for path in [place.path().join("store"), place.path().join("store/small"), latest.clone(), latest.join("logs")] {
        let metadata = path.metadata().expect("it was made");
        assert_eq!((metadata.uid(), metadata.gid()), (65_534, 65_534), "{}", path.display());
    }
    assert_eq!(place.path().metadata().expect("it is there").uid(), 0, "what was there before stays whose it was");
}

#[test]
fn a_fault_that_can_not_be_made_is_refused_before_the_start() {
    let place = Workplace::new();
    for fault in ["slow-disk", "failing-disk", "full-disk"] {
        let faults = format!("  between: [500ms, 1s]\n  kinds: [{{{fault}: {{nodes: one, for: 1s}}}}]");
        place.file("disks.yaml", &small_campaign(&faults, FAULTS));
        let ended = place.run(&["run", "disks.yaml", "--disks", "plain"]);
        ended.expect_code(70).expect_words("nothing was started").expect_words("help: ");
        assert!(!place.path().join("store").exists(), "{fault}");
    }
}

#[test]
fn as_much_is_said_as_was_asked_for() {
    let place = Workplace::new();
    place.file("small.yaml", &small_campaign("", CALM));
    let run = |flags: &[&str]| {
        let ended = place.run(&[&["run", "small.yaml", "--sim", "--seed", "1"], flags].concat());
        ended.expect_code(0);
        ended.stdout
    };
    let (quiet, normal, verbose) = (run(&["-q"]), run(&[]), run(&["-v"]));
    assert!(quiet.lines().count() == 1 && quiet.starts_with("verdict: as expected"), "{quiet}");
    assert!(normal.lines().all(|line| line.len() < 300), "{normal}");
    assert!(normal.contains("\ncoverage probes: ") && !normal.contains("not hit: "), "{normal}");
    assert!(verbose.contains("; not hit: "), "{verbose}");
}

#[test]
fn everything_with_a_name_is_there_for_programs_shells_and_manuals() {
    let place = Workplace::new();
    let listed = place.run(&["list", "--json"]);
    let listed: Value = serde_json::from_str(&listed.expect_code(0).stdout).expect("one JSON object");
    assert!(listed["faults"].as_array().is_some_and(|faults| faults.iter().any(|fault| fault["name"] == "bit-rot")));
    for shell in ["bash", "zsh", "fish"] {
        place.run(&["completions", shell]).expect_code(0).expect_words("shrink");
    }
    std::fs::create_dir(place.path().join("man")).expect("a folder can be made");
    place.run(&["manual", "man"]).expect_code(0);
    let page = std::fs::read_to_string(place.path().join("man/hearsay-run.1")).expect("a page for each command");
    assert!(page.contains("seeds"), "{page}");
    place.run(&["manual", "no-such-folder"]).expect_code(70).expect_words("no-such-folder");
}

#[test]
fn stored_runs_are_listed_named_and_pruned() {
    let place = Workplace::new();
    place.file("small.yaml", &small_campaign("", CALM));
    place.file("strict.yaml", &small_campaign("", CALM).replace("convergence: holds", "convergence: violated"));
    for (campaign, code) in [("small.yaml", 0), ("strict.yaml", 1), ("small.yaml", 0), ("small.yaml", 0)] {
        place.run(&["run", campaign, "--sim", "--seed", "1"]).expect_code(code);
    }
    for arguments in
        [&["check", "latest"][..], &["check", "store/latest/plan.yaml"], &["run", "--sim", "--plan", "latest"]]
    {
        place.run(arguments).expect_code(0);
    }
    let runs = |flags: &[&str]| -> Value {
        let ended = place.run(&[&["runs", "--json"], flags].concat());
        serde_json::from_str(&ended.expect_code(0).stdout).expect("one JSON object")
    };
    let count = |told: &Value, what: &str| told[what].as_array().map_or(0, Vec::len);
    assert_eq!((count(&runs(&[]), "runs"), count(&runs(&["--failures"]), "runs")), (5, 1));
    std::fs::create_dir_all(place.path().join("store/small/notes-1")).expect("a folder can be made");
    let pruned = runs(&["--keep", "1", "--keep-failures"]);
    assert_eq!((count(&pruned, "runs"), count(&pruned, "removed")), (2, 3), "{pruned}");
    assert!(place.path().join("store/small/notes-1").exists(), "what is no run stays");
    place.run(&["runs", "--store", "elsewhere"]).expect_code(64).expect_words("cannot read the store elsewhere");
    place.run(&["runs", "--store", "store"]).expect_code(0).expect_words("2 runs");
    place.run(&["runs"]).expect_code(0).expect_words("2 runs").expect_words("VIOLATION");
    runs(&["--keep", "0"]);
    assert!(!place.path().join("store/latest").is_symlink(), "it would point nowhere");
}

#[test]
fn what_was_not_as_expected_is_tried_again_with_the_same_plan() {
    let place = Workplace::new();
    place.file("strict.yaml", &small_campaign("", CALM).replace("convergence: holds", "convergence: violated"));
    let ended = place.run(&["run", "strict.yaml", "--seeds", "1", "--retry", "2", "--json"]);
    let told: Value = serde_json::from_str(&ended.expect_code(1).stdout).expect("one JSON object");
    assert_eq!(told["runs"][0]["again"], serde_json::json!({"times": 2, "found": 2}), "{told}");
}

#[test]
fn many_seeds_are_told_in_one_shape_in_both_worlds() {
    let place = Workplace::new();
    place.file("strict.yaml", &small_campaign("", CALM).replace("convergence: holds", "convergence: violated"));
    let told = |world: &[&str]| -> Value {
        let ended = place.run(&[&["run", "strict.yaml", "--seed", "5", "--seeds", "2", "--json"], world].concat());
        serde_json::from_str(&ended.expect_code(1).stdout).expect("one JSON object")
    };
    let (real, simulated) = (told(&[]), told(&["--sim"]));
    for field in ["outcome", "exit_code", "finished", "by_outcome"] {
        assert!(!real[field].is_null() && real[field] == simulated[field], "{field}: {real} and {simulated}");
    }
    let keys = |of: &Value| of.as_object().expect("an object").keys().cloned().collect::<Vec<_>>();
    assert_eq!(keys(&real["findings"]), keys(&simulated["findings"]));
    assert_eq!(keys(&real["failing"][0]), keys(&simulated["failing"][0]));
}

#[test]
fn a_benchmark_prints_each_figure_and_says_what_it_measures() {
    let ended = Workplace::new().run(&["bench", "recorder", "--time", "100ms", "--rounds", "1", "--json"]);
    let figures = ended.expect_code(0).expect_words("measuring the recorder").stdout.lines();
    let figures: Vec<Value> = figures.map(|line| serde_json::from_str(line).expect("JSON lines")).collect();
    assert!(!figures.is_empty() && figures.iter().all(|figure| figure["reference"].is_string()), "{figures:?}");
}

#[test]
fn reads_and_writes_are_measured_beside_an_echo_for_each_number_in_flight() {
    let flags = ["bench", "key-value", "--in-flight", "1,128", "--time", "50ms", "--rounds", "1", "--json"];
    let ended = Workplace::new().run(&flags);
    let figures = ended.stdout.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON lines"));
    let measured = figures.filter(|figure| figure["ratio"].as_f64().is_some_and(|ratio| ratio > 0.0));
    assert_eq!(measured.count(), 4, "{ended:?}");
}

#[test]
fn limits_on_counters_are_judged_in_both_worlds_and_again_later() {
    let place = Workplace::new();
    let run = |limits: &str, world: &[&str]| {
        let campaign = small_campaign("", "{warmup: 2500ms}");
        place.file("small.yaml", &format!("{campaign}\nlimits: {{{limits}}}\n"));
        place.run(&[&["run", "small.yaml", "--seed", "1"], world].concat())
    };
    run("hints_dropped: 0, writes_applied: [1, 1000000]", &["--sim"]).expect_code(0);
    run("writes_aplied: 5", &["--sim"]).expect_code(2).expect_words("No node reported a counter named writes_aplied");
    run("writes_applied: many", &["--sim"]).expect_code(64);
    for world in [&[][..], &["--sim"]] {
        run("writes_applied: 0", world)
            .expect_code(1)
            .expect_words("The counter writes_applied totals ")
            .expect_words("; the campaign allows 0 to 0");
        place.run(&["check", "latest"]).expect_code(1);
    }
    place.run(&["shrink", "latest"]).expect_code(0).expect_words("too-many-writes-applied");
}

#[test]
fn a_stored_run_is_run_and_reported_by_each_of_its_names() {
    let place = Workplace::new();
    place.file("small.yaml", &small_campaign("", "{warmup: 2s}"));
    place.run(&["run", "small.yaml", "--sim", "--seed", "77"]).expect_code(0);
    for name in ["latest", "store/latest", "store/latest/plan.yaml"] {
        place.run(&["run", name, "--sim", "--junit", "junit.xml"]).expect_code(0).expect_words("seed 77");
        place.run(&["report", name]).expect_code(0).expect_words("report.html");
    }
    place.run(&["run", "latest"]).expect_code(0).expect_words("seed 77");
    place.run(&["run", "latest", "--sim", "--seeds", "2"]).expect_code(64).expect_words("the plan of a single run");
}
