//! Tests the measurement of staleness and its bounds against stores with a known lag.

use std::fmt::Write;

use hearsay_checkers::{
    Case, CheckOptions, Judgement, Reason, Staleness, Verdict, check_staleness, dsl, judge, measure_staleness,
};
use proptest::prelude::*;

/// Parses a history whose lines may be separated by semicolons.
fn case(text: &str) -> Case {
    dsl::case(&text.replace("; ", "\n")).unwrap()
}

fn figures(case: &Case) -> Staleness {
    Staleness::of(&measure_staleness(case, &CheckOptions::default())).unwrap_or_default()
}

/// Returns the numbers of fresh, stale and unclassified reads.
fn classes(case: &Case) -> [u64; 3] {
    let reads = figures(case).reads();
    [reads.fresh, reads.stale, reads.unclassified]
}

fn bounded(history: &str, staleness_ms_max: Option<f64>, per_million: Option<u32>) -> Verdict {
    check_staleness(&case(history), &CheckOptions { staleness_ms_max, ..CheckOptions::default() }, per_million)
}

/// Returns the history of a store that shows each write after `lag` ms. Reads start 1 to 100 ms after it.
fn lagging(lag: u64, writes: u64) -> String {
    let mut text = "p0 w x=0 [0..1]\n".to_owned();
    for value in 1..=writes {
        let acknowledged = value * 200;
        writeln!(text, "p0 w x={value} [{}..{acknowledged}]", acknowledged - 5).unwrap();
        for t in 1..=100 {
            let start = acknowledged + t;
            writeln!(text, "p{t} r x={} [{start}..{}]", value - u64::from(t < lag), start + 3).unwrap();
        }
    }
    text
}

#[test]
fn the_curve_of_a_lagging_store_steps_at_its_lag() {
    let figures = figures(&case(&(lagging(20, 20) + "fault f1 [350..596]")));
    assert_eq!([figures.without_faults.reads().total(), figures.with_faults.reads().total()], [800, 1_200]);
    for (interval, reads) in figures.without_faults.intervals().chain(figures.with_faults.intervals()) {
        assert_eq!(reads.stale_share(), Some(if interval.end <= 20_000 { 1.0 } else { 0.0 }), "{interval:?}");
    }
    assert_eq!(figures.reads().stale_share(), Some(0.19));
    assert_eq!([50, 99, 100].map(|percentile| figures.age_ms(percentile)), [10.0, 19.0, 19.0].map(Some));
}

#[test]
fn bounds_are_exact_and_need_enough_reads() {
    use Judgement::{Holds, Unknown, Violated};
    for (lag, writes, age_ms, per_million, expected) in [
        (0, 1, Some(0.0), Some(0), Holds),
        (20, 3, Some(19.0), Some(190_000), Holds),
        (20, 3, Some(18.9), None, Violated),
        (20, 3, None, Some(189_999), Violated),
        (0, 0, Some(5.0), None, Unknown),
        (0, 3, Some(1_000.0), None, Unknown),
        (0, 2, None, Some(10_000), Unknown),
        (0, 3, None, Some(10_000), Holds),
        (3, 1, None, Some(10_000), Unknown),
        (5, 1, None, Some(10_000), Violated),
    ] {
        let verdict = bounded(&lagging(lag, writes), age_ms, per_million);
        assert_eq!(verdict.judgement, expected, "lag {lag}, {writes} writes: {:?}", verdict.explanation);
        assert_eq!(verdict.reason(), (expected == Unknown).then_some(Reason::TooLittle));
    }
}

#[test]
fn each_read_gets_the_class_that_the_history_proves() {
    for (rest, expected) in [
        ("p1 r x=null [10..12]", [0, 0, 0]),
        ("p1 r x=null [11..12]", [0, 1, 0]),
        ("p1 r x=9 [11..12]", [0, 0, 1]),
        ("p1 w x=2 [5..15]; p2 r x=1 [20..21]", [1, 0, 0]),
        ("p1 w x=2 [11..30]; p2 r x=2 [20..21]; p2 r x=1 [22..40]", [2, 0, 0]),
        ("p1 w x=2 [11..12] fail; p2 r x=1 [20..21]; p2 r x=2 [22..23]", [1, 0, 1]),
        ("p1 w x=2 [11..] info; p2 r x=1 [20..21]", [1, 0, 0]),
        ("p1 w x=2 [11..] info; p2 r x=2 [20..21]; p2 w x=3 [22..23]; p2 r x=2 [24..25]", [1, 1, 0]),
        ("p1 d x [11..12]; p2 r x=1 [20..21]; p2 r x=null [22..23]", [1, 1, 0]),
        ("p1 d x [11..] info; p2 r x=null [20..21]; p2 w x=3 [22..23]; p2 r x=null [24..25]", [1, 0, 1]),
        ("p1 w x=2 [11..12]; p1 r x=1 [13..14]; p1 w x=1 [15..16]; p1 r x=1 [17..18]", [1, 1, 0]),
        ("p1 r x=1 [20..21]; phase final-reads [15..30]", [0, 0, 0]),
    ] {
        assert_eq!(classes(&case(&format!("p0 w x=1 [0..10]; {rest}"))), expected, "{rest}");
    }
}

#[test]
fn siblings_are_as_fresh_as_the_newest_and_may_survive_a_delete() {
    let mut case =
        case("p0 w x=2 [0..1]; p1 w x=1 [2..3]; p2 r x=2 [4..5]; p2 r x=2 [6..7]; p1 d x [8..9]; p2 r x=2 [10..11]");
    case.history.operations[2].siblings = [1, 2].into();
    assert_eq!(classes(&case), [1, 1, 1]);
}

#[test]
fn unclassified_reads_pass_a_bound_only_in_a_linearizable_history() {
    let history = lagging(0, 1) + "p200 d y [0..] info; p201 w y=1 [5..6]; p201 r y=null [50..51]";
    for (age_ms, per_million) in [(Some(10.0), None), (None, Some(0))] {
        assert_eq!(bounded(&history, age_ms, per_million).judgement, Judgement::Holds);
        let verdict = bounded(&format!("{history}; p201 r y=1 [60..61]"), age_ms, per_million);
        assert_eq!(verdict.reason(), Some(Reason::Ambiguous));
    }
}

#[test]
fn a_stale_final_read_of_a_deleted_key_exceeds_the_bound() {
    let history = "p0 d x [0..1]; p0 w x=1 [2..3]; p0 r x=null [90..91]; phase final-reads [80..99]";
    assert_eq!(bounded(history, Some(10.0), None).judgement, Judgement::Violated);
}

#[test]
fn an_imported_history_is_measured_by_its_timestamps() {
    let steps = [(1, "write", "1", "1"), (20, "cas", "[1 2]", "[1 2]"), (51, "read", "nil", "1")];
    let mut text = String::new();
    for (start, f, argument, result) in steps {
        for (time, kind, value) in [(start, "invoke", argument), (start + 1, "ok", result)] {
            writeln!(text, "{{:process {start}, :time {time}000000, :type :{kind}, :f :{f}, :value {value}}}").unwrap();
        }
    }
    let check = |case: &Case, clock_error| {
        let options = CheckOptions { clock_error, ..CheckOptions::default() };
        judge(case, &["staleness"], &options).unwrap().remove(0)
    };

    let mut case = case(&text);
    assert_eq!(Staleness::of(&check(&case, 0)).unwrap().age_ms(100), Some(30.0));
    assert_eq!(Staleness::of(&check(&case, 5_000_000)).unwrap().age_ms(100), Some(25.0));

    // The read now overlaps the compare-and-set in the recording, although its timestamp is later.
    case.recording.as_mut().unwrap().records.swap(3, 4);
    assert_eq!(classes(&case), [1, 0, 0]);

    for record in &mut case.recording.as_mut().unwrap().records {
        record.time = None;
    }
    let verdict = check(&case, 0);
    assert_eq!((verdict.judgement, Staleness::of(&verdict)), (Judgement::Unknown, None));
}

proptest! {
    /// The operations take effect in order, each at one instant within its interval.
    #[test]
    fn a_linearizable_history_has_no_stale_read(
        steps in prop::collection::vec((0..5u8, 0..12u64, 0..8u8, 0..9u64, 1..9u64), 1..40),
    ) {
        let mut text = String::new();
        let mut state = "null".to_owned();
        for (at, (function, value, outcome, before, after)) in (10u64..).zip(steps) {
            let (operation, stored) = match function {
                0 => ("d x".to_owned(), "null".to_owned()),
                1 | 2 => (format!("w x={value}"), value.to_string()),
                _ => (format!("r x={state}"), state.clone()),
            };
            let start = at * 3 - before;
            let end = at * 3 + after;
            match (function, outcome) {
                (0..3, 0) => writeln!(text, "p{at} {operation} [{start}..{end}] fail"),
                (0..3, 1 | 2) => writeln!(text, "p{at} {operation} [{}..] info", start / 2),
                _ => writeln!(text, "p{at} {operation} [{start}..{end}]"),
            }.unwrap();
            if outcome >= 2 {
                state = stored;
            }
        }
        prop_assert_eq!(figures(&case(&text)).reads().stale, 0, "{}", text);
        prop_assert_ne!(bounded(&text, Some(0.0), Some(0)).judgement, Judgement::Violated, "{}", text);
    }
}
