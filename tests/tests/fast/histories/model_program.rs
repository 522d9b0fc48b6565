//! Tests external model programs that work, crash, hang or return invalid responses. No process may
//! outlive its check.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use hearsay::model_program::{ProgramLimits, judge_by_program};
use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::record::{Datum, Process, Record, Recording};
use hearsay_checkers::{Budget, Case, CheckOptions, EventType, Judgement, StopFn, Verdict};
use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::require;

fn models() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../harness/models")
}

fn case(edn: &str) -> Case {
    let recording = read_recording(edn.as_bytes(), &ImportOptions::default()).expect("the history can be read");
    Case { recording: Some(recording), ..Case::default() }
}

/// Returns a valid stack history with two operations.
fn small_case() -> Case {
    case("0 :invoke :push 1\n0 :ok :push 1\n0 :invoke :pop nil\n0 :ok :pop 1\n")
}

/// Checks a small history with a shell script as the model, and asserts that its processes end. The
/// script writes its PID to a file in its directory.
fn check_with_script(script: &str, options: &CheckOptions) -> Verdict {
    check_with_limits(script, options, ProgramLimits::default())
}

fn check_with_limits(script: &str, options: &CheckOptions, limits: ProgramLimits) -> Verdict {
    reserve(Load::Light);
    let directory = tempfile::tempdir().expect("the directory can be created");
    let file = directory.path().join("model.sh");
    let pid_file = directory.path().join("number");
    std::fs::write(&file, format!("echo $$ > {}\n{script}", pid_file.display())).expect("the script can be written");
    let verdict = judge_by_program(&format!("sh '{}'", file.display()), &small_case(), options, limits);
    let group = std::fs::read_to_string(&pid_file).expect("the script has started");
    assert_ended(group.trim());
    verdict.expect("the program starts")
}

/// Waits until the process group has no live process.
fn assert_ended(group: &str) {
    let deadline = Instant::now() + Duration::from_secs(20);
    loop {
        let is_left = |entry: std::fs::DirEntry| {
            let stat = std::fs::read_to_string(entry.path().join("stat")).unwrap_or_default();
            let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or("").split_whitespace().collect();
            // The fields are the state, the parent PID and the process group.
            fields.get(2) == Some(&group) && fields[0] != "Z"
        };
        let left = std::fs::read_dir("/proc").expect("processes can be listed").flatten().any(is_left);
        if !left {
            return;
        }
        assert!(Instant::now() < deadline, "a process of group {group} is still running");
        std::thread::sleep(Duration::from_millis(10)); // poll
    }
}

fn assert_unknown(verdict: &Verdict, fragments: &[&str]) {
    assert_eq!(verdict.judgement, Judgement::Unknown, "{:?}", verdict.explanation);
    let text = verdict.explanation.join(" ");
    for fragment in fragments {
        assert!(text.contains(fragment), "`{fragment}` is missing in: {text}");
    }
}

#[test]
fn the_python_example_checks_its_history() {
    require!(python);

    let command = format!("python3 '{}'", models().join("stack.py").display());
    let history = std::fs::read_to_string(models().join("stack.edn")).expect("the history exists");
    let check = |history: &str| {
        judge_by_program(&command, &case(history), &CheckOptions::default(), ProgramLimits::default())
            .expect("the program starts")
    };
    let verdict = check(&history);
    assert_eq!(verdict.judgement, Judgement::Holds, "{:?}", verdict.explanation);
    let stale = history.replace(":f :pop, :value 3}", ":f :pop, :value 1}");
    let verdict = check(&stale);
    assert_eq!(verdict.judgement, Judgement::Violated, "{:?}", verdict.explanation);
    assert!(verdict.explanation.concat().contains("called pop, which returned 1"), "{:?}", verdict.explanation);
}

#[test]
fn thousands_of_operations_can_be_checked() {
    require!(python);
    hearsay_tests::run_as_computation();

    let mut rng_state = 1_u64;
    let mut random_below = |below: u64| {
        rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (rng_state >> 33) % below
    };

    let mut stack = Vec::new();
    let mut records = Vec::new();
    // Each client's pending operation: whether it is a push, its value, and its result once it has
    // taken effect.
    let mut pending: BTreeMap<u64, (bool, i64, Option<Datum>)> = BTreeMap::new();
    let mut begun = 0;
    while begun < 2_000 || !pending.is_empty() {
        let client = random_below(5);
        let name = |is_push: bool| if is_push { "push" } else { "pop" };
        match pending.get_mut(&client) {
            None if begun < 2_000 => {
                begun += 1;
                let is_push = random_below(100) < 40;
                let value = if is_push { Datum::Int(begun) } else { Datum::Nil };
                records.push(Record::new(EventType::Invoke, Process::Client(client), name(is_push), value));
                pending.insert(client, (is_push, begun, None));
            }
            None => {}
            Some((is_push, value, result @ None)) => {
                if *is_push {
                    stack.push(*value);
                }
                *result = Some(if *is_push { Datum::Int(*value) } else { stack.pop().map_or(Datum::Nil, Datum::Int) });
            }
            Some((is_push, _, Some(result))) => {
                records.push(Record::new(EventType::Ok, Process::Client(client), name(*is_push), result.clone()));
                pending.remove(&client);
            }
        }
    }

    for (index, record) in (0..).zip(&mut records) {
        record.index = index;
    }
    let case = Case { recording: Some(Recording { records, ..Recording::default() }), ..Case::default() };

    let command = format!("python3 '{}'", models().join("stack.py").display());
    // At this test's low priority, Python can take longer to start than the default limit allows.
    let limits = ProgramLimits { answer_ms_max: 120_000 };
    let verdict = judge_by_program(&command, &case, &CheckOptions::default(), limits);
    let verdict = verdict.expect("the program starts");
    assert_eq!(verdict.judgement, Judgement::Holds, "{:?}", verdict.explanation);
}

#[test]
fn a_crashed_program_is_reported_with_its_error_output() {
    let verdict = check_with_script("echo 'no such table' >&2\nexit 3", &CheckOptions::default());
    assert_unknown(&verdict, &["model.sh", "exit code 3", "no such table", "request 1", "To debug it"]);
    let verdict = check_with_script("read a\necho '{\"initial\":0}'\nread b\nkill -9 $$", &CheckOptions::default());
    assert_unknown(&verdict, &["by SIGKILL", "request 2", "push"]);
}

#[test]
fn a_hung_program_is_reported_and_killed_with_its_children() {
    let limits = ProgramLimits { answer_ms_max: 1_500 };
    let verdict = check_with_limits("sleep 1000 &\nsleep 1000", &CheckOptions::default(), limits); // the case itself
    assert_unknown(&verdict, &["did not respond within 1.5 s", "request 1", "flush"]);
}

#[test]
fn the_check_time_limit_stops_the_program() {
    let directory = tempfile::tempdir().expect("the directory can be created");
    let started = directory.path().join("started");
    let script = format!("touch '{}'; sleep 1000", started.display());

    let stop = StopFn::new(move || started.exists());
    let options = CheckOptions { budget: Budget { stop: Some(stop), ..Budget::default() }, ..CheckOptions::default() };
    let verdict = check_with_script(&script, &options);
    assert_unknown(&verdict, &["The check exceeded its time limit"]);
}

#[test]
fn invalid_responses_are_quoted() {
    let verdict = check_with_script("echo hello\nread a\ncat > /dev/null", &CheckOptions::default());
    assert_unknown(&verdict, &["`hello`", "request 1", "{\"initial\":[]}"]);
    let verdict =
        check_with_script("read a\necho '{\"initial\":0}'\nread b\necho '[]'\nread c", &CheckOptions::default());
    assert_unknown(&verdict, &["`[]`", "request 2", "a list of 1 list"]);
    let verdict = check_with_script("yes", &CheckOptions::default());
    assert_unknown(&verdict, &["`y`"]);
}

#[test]
fn a_nondeterministic_program_gives_an_unknown_verdict() {
    let counts = "read a\necho '{\"initial\":0}'\nat=0\nwhile read b; do case $b in\n\
                  *operations*) at=$((at + 1)); echo \"[[$at]]\";;\n*) echo '{\"initial\":0}';;\nesac; done";
    let verdict = check_with_script(counts, &CheckOptions::default());
    assert_unknown(&verdict, &["two different responses to the same request", "operations"]);
}

#[test]
fn an_invalid_command_is_rejected() {
    let refuse = |command: &str| {
        judge_by_program(command, &small_case(), &CheckOptions::default(), ProgramLimits::default())
            .expect_err("the command is invalid")
    };
    assert!(refuse("python3 'stack.py").to_string().contains("unclosed quote"));
    assert!(refuse("  ").to_string().contains("command is empty"));
    assert!(refuse("no-such-program-anywhere x").to_string().contains("cannot start the model program"));
}
