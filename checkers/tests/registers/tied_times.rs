//! Compares staleness and the counts of opportunities with their definitions, on small logs with equal
//! timestamps, deletes and timeouts.

use hearsay_checkers::import::Settings;
use hearsay_checkers::{Case, CheckOptions, Judgement, Verdict, judge};
use proptest::prelude::*;

#[derive(Clone, Copy, Debug)]
struct Op {
    position: usize,
    client: usize,
    is_read: bool,
    value: Option<usize>,
    start: u64,
    /// `None` if the operation timed out.
    end: Option<u64>,
}

impl Op {
    fn precedes(&self, other: &Op) -> bool {
        self.end.is_some_and(|end| end < other.start || (self.client == other.client && self.position < other.position))
    }
}

/// Generates operations on one key. A read returns nil or the value of an earlier write.
fn history(timeouts: f64) -> impl Strategy<Value = Vec<Op>> {
    let step = (0..3_usize, 0..5_u8, 0..2_u64, 0..4_u64, 0..8_usize, prop::bool::weighted(timeouts));
    prop::collection::vec(step, 2..8).prop_map(|steps| {
        let mut free = [0; 3];
        let mut start = 1;
        let mut values = vec![None];
        let mut ops = Vec::new();
        for (position, (client, function, pause, duration, choice, times_out)) in steps.into_iter().enumerate() {
            start = free[client].max(start + pause * duration);
            free[client] = start + duration;
            let is_read = function > 2;
            let value = if is_read { values[choice % values.len()] } else { (function > 0).then_some(position + 1) };
            values.push(value);
            ops.push(Op { position, client, is_read, value, start, end: (!times_out).then_some(free[client]) });
        }
        ops
    })
}

fn log(ops: &[Op]) -> String {
    let row = |op: &Op| {
        let f = if op.is_read { "read" } else { op.value.map_or("delete", |_| "write") };
        let value = op.value.map(|value| value.to_string()).unwrap_or_default();
        let status = op.end.map_or("timeout", |_| "ok");
        format!("{},{f},k,{value},{status},{},{}\n", op.client, op.start, op.end.unwrap_or(op.start))
    };
    format!("client,op,key,value,status,start_ms,end_ms\n{}", ops.iter().map(row).collect::<String>())
}

fn check(ops: &[Op], model: &str, staleness_ms_max: Option<f64>) -> Verdict {
    let recording = Settings::default().read(&mut [("", &mut log(ops).as_bytes())]).recording.unwrap();
    let case = Case { recording: Some(recording), ..Case::default() };
    judge(&case, &[model], &CheckOptions { staleness_ms_max, ..CheckOptions::default() }).unwrap().remove(0)
}

/// Returns the time for which all sources of a read had been overwritten when it began.
fn age(ops: &[Op], read: &Op) -> u64 {
    let changes = || ops.iter().filter(|op| !op.is_read);
    let age_of = |source: Option<&Op>| {
        let overwrites = changes().filter(|change| source.is_none_or(|source| source.precedes(change)));
        overwrites.filter_map(|change| read.start.checked_sub(change.end?)).max().unwrap_or(0)
    };
    let sources = changes().filter(|change| change.value == read.value && !read.precedes(change));
    sources.map(Some).chain(read.value.is_none().then_some(None)).map(age_of).min().unwrap()
}

/// Tries every order of the operations, with reads that begin `delta` earlier.
fn is_linearizable(ops: &[Op], state: Option<usize>, delta: u64) -> bool {
    let may_be_first = |op: &&Op| match op.is_read {
        true => op.value == state && ops.iter().all(|other| other.end.is_none_or(|end| end + delta >= op.start)),
        false => !ops.iter().any(|other| other.precedes(op)),
    };
    let explains_rest = |first: &Op| {
        let rest: Vec<Op> = ops.iter().copied().filter(|op| op.position != first.position).collect();
        is_linearizable(&rest, first.value, delta)
    };
    ops.iter().all(|op| op.end.is_none()) || ops.iter().filter(may_be_first).any(explains_rest)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn ages_match_their_definition(ops in history(0.0)) {
        let ages: Vec<u64> = ops.iter().filter(|op| op.is_read).map(|read| age(&ops, read)).collect();
        let expected = [ages.iter().filter(|age| **age > 0).count() as u64, ages.iter().max().unwrap_or(&0) * 1_000];
        let evidence = check(&ops, "staleness", None).evidence;
        prop_assert_eq!(["reads_stale", "age_us_max"].map(|name| evidence[name] as u64), expected, "{}", log(&ops));
    }

    #[test]
    fn delta_and_its_bound_match_their_definition(ops in history(0.1), bound in 0..4_u64) {
        let delta = (0..100).find(|delta| is_linearizable(&ops, None, *delta)).unwrap();
        let verdict = check(&ops, "staleness", Some(bound as f64));
        let context = format!("{}Delta is {delta}: {:?}", log(&ops), verdict.explanation);
        prop_assert!(verdict.evidence.get("delta_ms").is_none_or(|found| *found == delta as f64), "{}", context);
        prop_assert_eq!(verdict.judgement == Judgement::Violated, delta > bound, "{}", context);
    }

    /// A read counts if an earlier operation that the model takes into account rules out some result.
    #[test]
    fn opportunities_match_their_definition(ops in history(0.2)) {
        for (model, follows_reads) in [("monotonic-reads", true), ("read-your-writes", false)] {
            // A delete may or may not follow an operation of another client that it touches.
            let [least, most] = [false, true].map(|counts_ties| {
                let rules_out_a_result = |op: &Op| {
                    let is_earlier = |other: &Op| other.precedes(op) || (counts_ties && other.end == Some(op.start));
                    let removes_value = ops.iter().any(|other| other.value.is_some() && is_earlier(other));
                    op.is_read == follows_reads && (op.value.is_some() || (!op.is_read && removes_value))
                };
                let is_at_risk = |read: &&Op| {
                    ops.iter().any(|op| op.client == read.client && op.precedes(read) && rules_out_a_result(op))
                };
                ops.iter().filter(|op| op.is_read && op.end.is_some()).filter(is_at_risk).count()
            });

            let verdict = check(&ops, model, None);
            if verdict.judgement == Judgement::Holds || hearsay_checkers::has_nothing_to_judge(&verdict) {
                let found = verdict.evidence["reads_possibly_stale"] as usize;
                prop_assert!((least..=most).contains(&found), "{} counts {}: {}", model, found, log(&ops));
            }
        }
    }
}

#[test]
fn a_process_orders_its_writes_across_a_timeout() {
    let op = |position, client, value, start, end| Op { position, client, is_read: client == 1, value, start, end };
    let ops = [
        op(0, 0, Some(1), 1, Some(3)),
        op(1, 0, None, 3, None),
        op(2, 0, None, 3, Some(3)),
        op(3, 1, Some(1), 5, Some(5)),
    ];
    assert_eq!(check(&ops, "staleness", None).evidence["delta_ms"], 2.0);
}
