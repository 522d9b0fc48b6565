//! Tests how record order, processes and clocks affect the verdicts of concatenated files.

use hearsay_checkers::export::{ExportFormat, write_recording};
use hearsay_checkers::import::{Format, ImportOptions, read_recording};
use hearsay_checkers::record::{Datum, Known, Process, Record, Recording};
use hearsay_checkers::{Case, CheckOptions, EventType, Judgement, Verdict, dsl, judge, read_jsonl, timeline_svg};
use proptest::prelude::*;

fn recording(text: &str) -> Recording {
    read_recording(text.as_bytes(), &ImportOptions::default()).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

fn check_with(recording: &Recording, model: &str, options: &CheckOptions) -> Verdict {
    let case = Case { recording: Some(recording.clone()), ..Case::default() };
    judge(&case, &[model], options).unwrap().remove(0)
}

fn check(text: &str, model: &str) -> Verdict {
    check_with(&recording(text), model, &CheckOptions::default())
}

fn explanation_of(verdict: &Verdict) -> String {
    verdict.explanation.join(" ")
}

/// Converts lines of `process type f value`, with optional extra fields, to EDN.
fn edn(lines: &str) -> String {
    let line = |line: &str| {
        let (tokens, more) = line.split_once('|').unwrap_or((line, ""));
        let tokens: Vec<&str> = tokens.split_whitespace().collect();
        let [process, kind, f, value @ ..] = tokens.as_slice() else { panic!("{line}") };
        let process = if *process == "-" { String::new() } else { format!(":process {process}, ") };
        format!("{{{process}:type :{kind}, :f :{f}, :value {}{more}}}\n", value.join(" "))
    };
    lines.lines().map(str::trim).filter(|line| !line.is_empty()).map(line).collect()
}

const WRITER: &str = "0 invoke write 1 |, :time 1000000
    0 ok write 1 |, :time 2000000
    0 invoke write 2 |, :time 5000000
    0 ok write 2 |, :time 6000000\n";
const GOOD_READER: &str = "1 invoke read nil |, :time 3000000
    1 ok read 1 |, :time 4000000
    1 invoke read nil |, :time 7000000
    1 ok read 2 |, :time 8000000\n";
const STALE_READER: &str = "1 invoke read nil |, :time 7000000
    1 ok read 1 |, :time 8000000\n";

#[test]
fn logs_of_clients_put_together_are_ordered_by_time() {
    for (parts, judgement) in [
        ([WRITER, GOOD_READER], Judgement::Holds),
        ([GOOD_READER, WRITER], Judgement::Holds),
        ([WRITER, STALE_READER], Judgement::Violated),
        ([STALE_READER, WRITER], Judgement::Violated),
    ] {
        let text = edn(&parts.concat());
        let verdict = check(&text, "linearizable");
        assert_eq!(verdict.judgement, judgement, "{text}{verdict:#?}");
        let notes = recording(&text).notes.join(" ");
        let is_reordered = parts != [WRITER, STALE_READER];
        assert_eq!(notes.contains("sorted by their time"), is_reordered, "{notes}");
    }
}

#[test]
fn an_index_that_restarts_does_not_order_records() {
    let numbered = |part: &str| -> String {
        (0..).zip(part.lines()).map(|(index, line)| format!("{line}, :index {index}\n")).collect()
    };
    let text = edn(&(numbered(GOOD_READER) + &numbered(WRITER)));
    assert_eq!(check(&text, "linearizable").judgement, Judgement::Holds);
    let records = recording(&text).records;
    assert!((0..).zip(&records).all(|(at, record)| record.index == at), "{records:?}");
    // Without times, the order between processes is unknown.
    let untimed = text.replace(", :time", ", :at");
    let verdict = check(&untimed, "linearizable");
    assert_eq!(verdict.judgement, Judgement::Unknown, "{verdict:#?}");
    assert!(
        recording(&untimed).notes.join(" ").contains("Line 5: the index restarts"),
        "{:?}",
        recording(&untimed).notes
    );
}

#[test]
fn an_index_per_operation_preserves_overlap() {
    let text = edn("0 invoke write 1 |, :index 0
        1 invoke read nil |, :index 1
        0 ok write 1 |, :index 0
        1 ok read nil |, :index 1
        1 invoke read nil |, :index 2
        1 ok read 1 |, :index 2");
    assert_eq!(check(&text, "linearizable").judgement, Judgement::Holds);
}

#[test]
fn an_index_outweighs_times_and_the_first_contradiction_has_a_line() {
    let text = edn("0 invoke write 1 |, :index 0, :time 10
        0 ok write 1 |, :index 1, :time 20
        1 invoke read nil |, :index 2, :time 2
        1 ok read 1 |, :index 3, :time 4");
    let notes = recording(&text).notes.join(" ");
    assert!(notes.starts_with("Line 4: this record follows line 2 by its index"), "{notes}");
    // Each client takes its timestamp before the event reaches the recorder.
    let jitter = text.replace(":time 2}", ":time 18}").replace(":time 4}", ":time 24}");
    assert_eq!(recording(&jitter).notes, Vec::<String>::new());
}

#[test]
fn an_invocation_stays_before_its_completion_when_times_are_equal() {
    let text = edn("1 invoke read nil |, :time 5
        1 ok read 1 |, :time 5
        0 invoke write 1 |, :time 3
        0 ok write 1 |, :time 3
        0 invoke write 2 |, :time 5
        0 ok write 2 |, :time 5");
    let verdict = check(&text, "linearizable");
    assert_eq!(verdict.judgement, Judgement::Holds, "{verdict:#?}");
    // Some log viewers save the newest record first.
    let lines: Vec<&str> = text.lines().rev().collect();
    assert_eq!(check(&lines.join("\n"), "linearizable").judgement, Judgement::Holds);
}

#[test]
fn a_backward_clock_is_noted_and_causes_no_violation() {
    let alone = "0 invoke write 1 |, :time 10
        0 ok write 1 |, :time 20
        0 invoke write 2 |, :time 5
        0 ok write 2 |, :time 6
        0 invoke read nil |, :time 7
        0 ok read 2 |, :time 8\n";
    assert_eq!(check(&edn(alone), "linearizable").judgement, Judgement::Holds);
    let notes = recording(&edn(alone)).notes.join(" ");
    assert!(notes.contains("Line 3: the clock went back") && notes.contains("checked in file order"), "{notes}");
    let with_another = format!("{alone}1 invoke read nil |, :time 1\n1 ok read nil |, :time 2\n");
    let verdict = check(&edn(&with_another), "linearizable");
    assert_eq!(verdict.judgement, Judgement::Unknown, "{verdict:#?}");
    let stale = with_another.replace("0 ok read 2", "0 ok read 1");
    assert_eq!(check(&edn(&stale), "sequential").judgement, Judgement::Violated, "sessions have their order");
}

#[test]
fn times_may_be_seconds_or_dates() {
    let dates = |text: &str| {
        (1..9).fold(text.to_owned(), |text, at| {
            text.replace(&format!(":time {at}000000"), &format!(":time \"2024-05-06T07:08:09.00{at}+02:00\""))
        })
    };
    let seconds = |text: &str| {
        (1..9).fold(text.to_owned(), |text, at| text.replace(&format!(":time {at}000000"), &format!(":time 0.00{at}")))
    };
    for (parts, judgement) in [([GOOD_READER, WRITER], Judgement::Holds), ([STALE_READER, WRITER], Judgement::Violated)]
    {
        let text = edn(&parts.concat());
        for text in [dates(&text), seconds(&text)] {
            assert_eq!(check(&text, "linearizable").judgement, judgement, "{text}");
        }
    }
    let text = dates(&edn(&(STALE_READER.to_owned() + WRITER)));
    let explanation = explanation_of(&check(&text, "linearizable"));
    assert!(explanation.contains("acknowledged at 0.006 s") || explanation.contains("by 0.006 s"), "{explanation}");
    assert!(recording(&text).notes.join(" ").contains("relative to 2024-05-06T05:08:09Z"));
}

#[test]
fn a_process_may_have_a_name() {
    let text = edn(&(WRITER.to_owned() + STALE_READER)).replace(":process 0", ":process :writer");
    let text = text.replace(":process 1", ":process \"client-a\"") + &edn(":nemesis info kill nil");
    for model in ["linearizable", "regular", "monotonic-quorum-reads"] {
        let verdict = check(&text, model);
        if model != "monotonic-quorum-reads" {
            assert_eq!(verdict.judgement, Judgement::Violated, "{verdict:#?}");
            assert!(
                explanation_of(&verdict).contains("client-a") && !explanation_of(&verdict).contains("rocess"),
                "{}",
                explanation_of(&verdict)
            );
            let case = Case { recording: Some(recording(&text)), ..Case::default() };
            let svg = timeline_svg(&case, &verdict).unwrap();
            assert!(svg.contains(">client-a<") && !svg.contains("process 2"), "{svg}");
        }
    }
    let own =
        edn(":a invoke write 1\n:a ok write 1\n:a invoke write 2\n:a info write 2\n:a invoke write 3\n:a ok write 3
        :a invoke read nil\n:a ok read 1\n");
    let verdict = check(&own, "linearizable");
    assert_eq!(verdict.judgement, Judgement::Violated);
    assert!(
        explanation_of(&verdict).contains("a wrote 3") && explanation_of(&verdict).contains("line 6"),
        "{}",
        explanation_of(&verdict)
    );
}

#[test]
fn completions_without_a_process_find_their_invocations() {
    let good = edn("- invoke write 1\n- invoke write 2\n- ok write 2\n- ok write 1\n- invoke read nil\n- ok read 1");
    assert_eq!(check(&good, "linearizable").judgement, Judgement::Holds, "{:?}", check(&good, "linearizable"));
    for model in ["read-your-writes", "causal", "sequential", "pram"] {
        let verdict = check(&good, model);
        assert_eq!(verdict.judgement, Judgement::Unknown);
        assert!(explanation_of(&verdict).contains("no operation has a `process`"), "{verdict:?}");
    }
    let stale = edn("- invoke write 1\n- ok write 1\n- invoke write 2\n- ok write 2\n- invoke read nil\n- ok read 1");
    let verdict = check(&stale, "linearizable");
    assert_eq!(verdict.judgement, Judgement::Violated);
    assert!(
        explanation_of(&verdict).contains("a client wrote 2") && !explanation_of(&verdict).contains("rocess"),
        "{}",
        explanation_of(&verdict)
    );
    let transactions = edn("- invoke txn [[:append :x 1]]\n- invoke txn [[:r :x nil]]\n- invoke txn [[:r :y nil]]
        - ok txn [[:append :x 1]]\n- ok txn [[:r :y []]]\n- ok txn [[:r :x []]]");
    assert_eq!(check(&transactions, "strict-serializable").judgement, Judgement::Holds);
}

#[test]
fn an_ambiguous_completion_is_refused_if_it_matters() {
    let several = edn("- invoke write 1\n- invoke write 2\n- ok write nil");
    let error = recording(&several).operations().unwrap_err().to_string();
    assert!(
        error.starts_with("line 3: this record could complete any of 2 write operations")
            && error.contains("a process"),
        "{error}"
    );
    // Either read may be the one that began before 2 was written.
    let reads = |first: u64, second: u64| {
        edn(&format!(
            "- invoke write 1\n- ok write 1\n- invoke read nil\n- invoke write 2\n- ok write 2\n- invoke read nil
            - ok read {first}\n- ok read {second}"
        ))
    };
    assert_eq!(check(&reads(1, 2), "linearizable").judgement, Judgement::Holds);
    let unsure = check(&reads(2, 1), "linearizable");
    assert_eq!(unsure.judgement, Judgement::Unknown, "{unsure:#?}");
    assert!(explanation_of(&unsure).contains("Line 7 could be the completion of any of several"), "{unsure:#?}");
    assert_eq!(check(&reads(2, 7), "linearizable").judgement, Judgement::Violated);
}

#[test]
fn clock_error_allows_only_reads_within_the_error() {
    let late = |gap: u64| {
        edn(&format!(
            "0 invoke write 1 |, :time 1000000\n0 ok write 1 |, :time 2000000
            0 invoke write 2 |, :time 3000000\n0 ok write 2 |, :time 4000000
            1 invoke read nil |, :time {}\n1 ok read 1 |, :time 90000000",
            4_000_000 + gap
        ))
    };
    let options = CheckOptions { clock_error: 5_000_000, ..CheckOptions::default() };
    for (gap, judgement) in [(5_000_001, Judgement::Violated), (5_000_000, Judgement::Holds), (1, Judgement::Holds)] {
        assert_eq!(check(&late(gap), "linearizable").judgement, Judgement::Violated);
        let verdict = check_with(&recording(&late(gap)), "linearizable", &options);
        assert_eq!(verdict.judgement, judgement, "{gap} {verdict:#?}");
        assert!(verdict.assumptions.contains(&"Client clocks differ by at most 5 ms.".to_owned()), "{verdict:?}");
    }
    // A violation within one client's session stands regardless of the clock error.
    let own = edn(
        "0 invoke write 1 |, :time 1\n0 ok write 1 |, :time 2\n0 invoke write 2 |, :time 3\n0 ok write 2 |, :time 4
        0 invoke read nil |, :time 5\n0 ok read 1 |, :time 6",
    );
    assert_eq!(check_with(&recording(&own), "linearizable", &options).judgement, Judgement::Violated);
    let untimed = check_with(&recording(&own.replace(":time", ":at")), "regular", &options);
    assert!(
        untimed.judgement == Judgement::Unknown && explanation_of(&untimed).contains("without timestamps"),
        "{untimed:?}"
    );
}

#[test]
fn clock_error_applies_to_native_histories() {
    let history = |begin: u64| format!("p0 w x=1 [0..10]\np0 w x=2 [20..30]\np1 r x=1 [{begin}..90]");
    let options = CheckOptions { clock_error: 5_000_000, ..CheckOptions::default() };
    for model in ["linearizable", "regular", "two-atomic"] {
        let check = |begin: u64| judge(&dsl::case(&history(begin)).unwrap(), &[model], &options).unwrap().remove(0);
        let expected = if model == "two-atomic" { Judgement::Holds } else { Judgement::Violated };
        assert_eq!(check(36).judgement, expected, "{model} {:#?}", check(36));
        assert_ne!(check(35).judgement, Judgement::Violated, "{model}");
    }
    let verdict = judge(&dsl::case(&history(40)).unwrap(), &["linearizable"], &options).unwrap().remove(0);
    assert!(
        explanation_of(&verdict).contains("at 0.030 s") && !explanation_of(&verdict).contains("process 2"),
        "{}",
        explanation_of(&verdict)
    );
}

#[test]
fn known_outcomes_decide_the_verdict() {
    let text =
        edn("0 invoke write 1\n0 ok write 1\n0 invoke write 2\n0 info write :timeout\n0 invoke read nil\n0 ok read 1
        1 invoke write 3\n1 fail write 3\n1 invoke read nil\n1 ok read 1\n2 invoke read nil");
    let known = |known: &str| {
        let mut recording = recording(&text);
        recording.know(&Known::parse(known).unwrap()).map(|()| recording)
    };
    let judgement = |text: &str| check_with(&known(text).unwrap(), "linearizable", &CheckOptions::default()).judgement;

    assert_eq!(judgement(""), Judgement::Holds);
    assert_eq!(judgement("op 2 took effect"), Judgement::Holds, "the write may have taken effect after the reads");
    assert_eq!(judgement("op 2 did not take effect\nop 10 took effect"), Judgement::Holds);
    assert_eq!(judgement("# from the log\nop 6 took effect"), Judgement::Violated);

    for (line, problem) in [
        ("op 77 took effect", "the history has no op 77"),
        ("op 1 took effect", "1 is the completion of op 0"),
        ("op 0 did not take effect", "line 2 of the history acknowledges it"),
    ] {
        let error = known(&format!("\n{line}")).unwrap_err();
        assert!(error.line == 2 && error.problem.contains(problem), "{error}");
    }
    assert!(
        Known::parse("op 2 took effect\nop 2 did not take effect")
            .unwrap_err()
            .to_string()
            .starts_with("line 2: line 1 says")
    );

    let read_of_two = text.replace("1 ok read 1", "").replacen(":ok, :f :read, :value 1", ":ok, :f :read, :value 2", 1);
    let mut recording = recording(&read_of_two);
    recording.know(&Known::parse("op 2 did not take effect").unwrap()).unwrap();
    assert_eq!(check_with(&recording, "linearizable", &CheckOptions::default()).judgement, Judgement::Violated);
}

#[test]
fn streaming_an_unordered_file_is_unknown() {
    let stale = edn(&(STALE_READER.to_owned() + WRITER));
    let named = edn(&(WRITER.to_owned() + STALE_READER)).replace(":process 0", ":process :a");
    for (text, why) in [(&stale, "Line 3: the records are out of order"), (&named, "Line 1: the process is the name")] {
        let checked = crate::support::files::stream(
            text.as_bytes(),
            ImportOptions::default(),
            &["linearizable"],
            &CheckOptions::default(),
        )
        .unwrap();
        assert!(checked.needs_whole && explanation_of(&checked.judged.verdicts[0]).contains(why), "{checked:#?}");
    }
}

#[test]
fn an_unordered_native_history_is_detected_and_can_be_imported() {
    let line = |index: u64, kind: &str, process: u64, value: &str| {
        let f = if process == 0 { "write" } else { "read" };
        format!(
            "{{\"index\":{index},\"time\":{index},\"type\":\"{kind}\",\"process\":{process},\"f\":\"{f}\",\"key\":\"x\",\"value\":{value}}}\n"
        )
    };
    let text =
        line(2, "invoke", 1, "null") + &line(3, "ok", 1, "1") + &line(0, "invoke", 0, "1") + &line(1, "ok", 0, "1");
    assert!(read_jsonl(text.as_bytes()).unwrap_err().is_out_of_order());
    assert!(!read_jsonl(text.replace("read", "stare").as_bytes()).unwrap_err().is_out_of_order());
    assert_eq!(check(&text, "linearizable").judgement, Judgement::Holds);
}

/// A step of one of three clients: the client, a choice of function or outcome, and a read's
/// result.
type Step = (u64, u8, u8);

/// Builds a timestamped register history from the steps.
fn history(steps: &[Step]) -> Vec<Record> {
    let mut open: [Option<(&str, Datum)>; 3] = [const { None }; 3];
    let mut written = 0_i64;
    let mut records = Vec::new();
    for (at, (client, choice, back)) in (0_u64..).zip(steps) {
        let (kind, f, value) = match open[*client as usize].take() {
            None => {
                written += i64::from(choice % 2 == 0);
                let begun = if choice % 2 == 0 { ("write", Datum::Int(written)) } else { ("read", Datum::Nil) };
                open[*client as usize] = Some(begun.clone());
                (EventType::Invoke, begun.0, begun.1)
            }
            Some((f, value)) => {
                let kind = match choice {
                    0 => EventType::Info,
                    1 => EventType::Fail,
                    _ => EventType::Ok,
                };
                let read = written - i64::from(*back);
                let read = if read > 0 { Datum::Int(read) } else { Datum::Nil };
                (kind, f, if f == "read" && kind == EventType::Ok { read } else { value })
            }
        };
        let mut record = Record::new(kind, Process::Client(*client), f, value);
        record.index = at;
        record.time = Some(1_000 + at * 1_000);
        records.push(record);
    }
    records
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 120, failure_persistence: None, ..ProptestConfig::default() })]

    /// Splits a history into one file per process, concatenates them in any order, and tries each
    /// format.
    #[test]
    fn parts_in_any_order_get_the_original_verdict(
        steps in proptest::collection::vec((0..3_u64, 0..12_u8, 0..3_u8), 1..40),
        order in Just(vec![0_u64, 1, 2]).prop_shuffle(),
        names in any::<bool>(),
    ) {
        let mut records = history(&steps);
        if names {
            for record in &mut records {
                let Process::Client(number) = record.process else { unreachable!("all are numbers") };
                record.process = Process::Named(format!("client-{number}").into());
            }
        }
        let complete = Recording { records, ..Recording::default() };

        let mut parts = complete.clone();
        let place = |record: &Record| {
            let client = record.process.to_string().chars().last().and_then(|last| last.to_digit(10));
            order.iter().position(|process| Some(*process as u32) == client)
        };
        parts.records.sort_by_key(place);

        for format in ExportFormat::ALL {
            let mut bytes = Vec::new();
            write_recording(&parts, format, &mut bytes).unwrap();
            let text = String::from_utf8(bytes).unwrap();
            // Log lines have neither indices nor times, so they cannot be reordered.
            let texts = match format {
                ExportFormat::Text => Vec::new(),
                ExportFormat::Jsonl => vec![text.replace("\"index\":", "\"trace\":"), text],
                ExportFormat::Edn => vec![text.replace(":index ", ":trace "), text],
            };
            for text in texts {
                let import = ImportOptions { format: Some(if format == ExportFormat::Edn { Format::Edn } else { Format::Json }), keyed: Some(false) };
                let again = read_recording(text.as_bytes(), &import).unwrap();
                for model in ["linearizable", "regular", "monotonic-reads", "read-your-writes", "causal"] {
                    let expected = check_with(&complete, model, &CheckOptions::default());
                    let found = check_with(&again, model, &CheckOptions::default());
                    prop_assert_eq!(found.judgement, expected.judgement, "{}\n{:#?}\n{:#?}", text, found, expected);
                    prop_assert_eq!(&found.operations, &expected.operations, "{}", text);
                }
            }
        }
    }

    /// A clock error never creates a violation, and a smaller error never removes one.
    #[test]
    fn a_clock_error_never_creates_a_violation(steps in proptest::collection::vec((0..3_u64, 0..12_u8, 0..3_u8), 1..30), error in 1..9_u64) {
        let complete = Recording { records: history(&steps), ..Recording::default() };
        for model in ["linearizable", "regular", "monotonic-quorum-reads"] {
            let judgement = |clock_error: u64| {
                check_with(&complete, model, &CheckOptions { clock_error, ..CheckOptions::default() }).judgement
            };
            let none = judgement(0);
            let some = judgement(error * 700);
            let more = judgement(error * 1_400);
            if some == Judgement::Violated {
                prop_assert_eq!(none, Judgement::Violated);
            }
            if more == Judgement::Violated {
                prop_assert_eq!(some, Judgement::Violated);
            }
        }
    }
}
