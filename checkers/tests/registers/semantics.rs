//! Tests the session models with the semantics of a run: sessions that outlive their processes, clock
//! faults, logical clocks, reported versions and siblings.

use hearsay_checkers::gossip::{Facts, check_acknowledged_writes};
use hearsay_checkers::{
    Case, CheckOptions, ClockFault, Judgement, ProcessId, Semantics, Verdict, dsl, judge_with_semantics,
};

const MS: u64 = 1_000_000;
const READS: &str = "monotonic-reads";
const OWN_WRITES: &str = "read-your-writes";

/// A history in which processes with the same last digit are one client.
struct Run {
    case: Case,
    semantics: Semantics,
    options: CheckOptions,
}

impl Run {
    /// Each step is an operation without its times, and step `n` starts at `100 * n` ms. The suffix ` ?` makes it
    /// indeterminate, ` !` makes it fail, ` v7` gives it a version, and ` +3` adds a sibling.
    fn new(steps: &str) -> Run {
        let steps: Vec<Vec<&str>> = steps.split("; ").map(|step| step.split(' ').collect()).collect();
        let line = |(at, words): (u64, &Vec<&str>)| match words.get(3) {
            Some(&"?") => format!("{} [{}..] info\n", words[..3].join(" "), 100 * at),
            Some(&"!") => format!("{} [{}..{}] fail\n", words[..3].join(" "), 100 * at, 100 * at + 10),
            _ => format!("{} [{}..{}]\n", words[..3].join(" "), 100 * at, 100 * at + 10),
        };
        let mut case = dsl::case(&(0..).zip(&steps).map(line).collect::<String>()).unwrap();
        let mut semantics = Semantics::default();
        let mut versions = Vec::new();
        for (operation, words) in case.history.operations.iter_mut().zip(&steps) {
            let suffix = |prefix| words.get(3)?.strip_prefix(prefix)?.parse::<u64>().ok();
            semantics.sessions.insert(operation.index, ProcessId(operation.process.0 % 10));
            versions.extend(suffix('v').map(|version| (operation.index, version)));
            if let Some(other) = suffix('+') {
                operation.siblings = [other.to_string().parse().unwrap(), operation.value.unwrap()].into();
            }
        }
        semantics.versions = versions.into_iter().collect();
        Run { case, semantics, options: CheckOptions::default() }
    }

    fn in_real_time(steps: &str) -> Run {
        Run::new(steps).with(|semantics| semantics.real_time_writes = true)
    }

    fn causal(steps: &str) -> Run {
        Run::new(steps).with(|semantics| semantics.causal_writes = true)
    }

    fn with(mut self, change: impl FnOnce(&mut Semantics)) -> Run {
        change(&mut self.semantics);
        self
    }

    fn verdict(&self, model: &str) -> Verdict {
        judge_with_semantics(&self.case, model, &self.options, &self.semantics).unwrap()
    }

    fn violates(&self, model: &str) -> bool {
        let verdict = self.verdict(model);
        assert!(
            verdict.judgement != Judgement::Unknown || hearsay_checkers::has_nothing_to_judge(&verdict),
            "{verdict:?}"
        );
        verdict.judgement == Judgement::Violated
    }
}

const ORDERED_MODELS: [&str; 6] =
    ["monotonic-writes", "pram", "causal", "causal-memory", "causal-convergence", "sequential"];

#[test]
fn a_session_survives_a_timeout() {
    for timeout in ["r y", "w y=9", "w x=9", "d y"] {
        let steps = format!("p0 w x=1; p0 w x=2; p1 r x=2; p1 {timeout} ?; p11 r x=1");
        for model in [READS, "writes-follow-reads"].into_iter().chain(ORDERED_MODELS) {
            assert!(Run::in_real_time(&steps).violates(model), "{model}: {steps}");
            assert!(!Run::in_real_time(&steps.replace("p11", "p12")).violates(model), "{model}: {steps}");
        }
    }
    let verdict = Run::in_real_time("p0 w x=1; p1 w x=2; p1 r y ?; p11 r x=1").verdict(OWN_WRITES);
    assert!(verdict.explanation[0].contains("the same client, now process 11, later read 1"), "{verdict:?}");
}

#[test]
fn an_indeterminate_write_follows_its_session_but_binds_nothing() {
    let late =
        Run::in_real_time("p1 w x=1; p1 w x=2 ?; p11 r x=1; p11 w x=3; p11 r x=3; p11 r x=2; p2 r x=3; p2 r x=2");
    let early = Run::new("p1 w x=1; p1 r y ?; p11 w x=2 ?; p21 w y=3; p2 r x=2; p2 r x=1");
    for model in ORDERED_MODELS {
        assert!(!late.violates(model) && early.violates(model), "{model}");
    }
    assert!(!late.violates(OWN_WRITES));
}

#[test]
fn a_session_of_transactions_survives_a_timeout() {
    let steps = [
        (0, "ok", "[[:append 1 5]]"),
        (0, "info", "[[:append 2 6]]"),
        (10, "ok", "[[:r 1 []]]"),
        (1, "ok", "[[:r 1 [5]]]"),
    ];
    let lines = steps.map(|(process, end, value)| {
        ["invoke", end].map(|kind| format!("{{:process {process}, :type :{kind}, :f :txn, :value {value}}}\n")).concat()
    });
    let run = Run { case: dsl::case(&lines.concat()).unwrap(), ..Run::new("p0 w x=1").with(|it| it.sessions.clear()) };
    assert!(!run.violates("strong-session-serializable"));
    let run = run.with(|semantics| semantics.sessions = [(hearsay_checkers::OpIndex(4), ProcessId(0))].into());
    assert!(run.violates("strong-session-serializable") && !run.violates("serializable"));
}

#[test]
fn a_clock_fault_counts_only_by_its_size_and_duration() {
    // The writes begin at 200 ms and 300 ms.
    let steps = "p3 w y=8; p3 w y=9; p0 w x=1; p2 w x=2; p1 r x=2; p1 r x=1";
    for (times_ms, is_violated) in [
        ([0, 900, 10, 10], true),
        ([150, 250, 100, 0], false),
        ([250, 350, 0, 100], false),
        ([250, 350, 900, 0], true),
        ([0, 250, 0, 900], true),
        ([350, 900, 900, 900], true),
        // The timestamps of a fast clock stay ahead after the fault.
        ([0, 100, 250, 0], false),
        ([0, 100, 150, 0], true),
    ] {
        let mut fault = ClockFault::default();
        [fault.from, fault.to, fault.ahead, fault.behind] = times_ms.map(|ms| ms * MS);
        let run = Run::in_real_time(steps).with(|semantics| semantics.clock_faults.push(fault));
        assert_eq!(run.violates(READS), is_violated, "{times_ms:?}");
    }
}

#[test]
fn without_real_time_an_observation_must_confirm_the_order() {
    let backward = "p0 w x=1; p2 w x=2; p1 r x=2; p1 r x=1";
    let replaced =
        |pair| move |semantics: &mut Semantics| semantics.replacements = [("x".to_owned(), vec![pair])].into();
    let ends_with = |value| move |semantics: &mut Semantics| semantics.final_values = [("x".to_owned(), value)].into();
    assert!(!Run::causal(backward).violates(READS));
    assert!(Run::causal(backward).with(replaced((1, 2))).violates(READS));
    assert!(Run::causal(backward).with(ends_with(2)).violates(READS));
    // A replica that goes back is no fault of a session that went forward.
    assert!(
        !Run::causal("p0 w x=1; p2 w x=2; p1 r x=1; p1 r x=2")
            .with(replaced((2, 1)))
            .with(ends_with(1))
            .violates(READS)
    );

    let one_writer = || Run::causal("p0 w x=1; p0 w x=2; p1 r x=2; p1 r x=1");
    assert!(!one_writer().violates(READS));
    assert!(one_writer().with(|semantics| semantics.promised.push(OWN_WRITES.to_owned())).violates(READS));
    assert!(!Run::causal("p0 w x=1; p1 w x=2; p1 r x=1").violates(OWN_WRITES));
    assert!(Run::causal("p0 w x=1; p1 r x=1; p1 w x=2; p1 r x=1").violates(OWN_WRITES));
}

#[test]
fn a_null_that_no_delete_explains_is_a_violation() {
    assert!(Run::causal("p1 d x; p1 w x=1; p1 d x; p1 w x=2; p1 r x=null").violates(OWN_WRITES));
    assert!(!Run::causal("p2 d x; p1 w x=1; p1 d x; p1 w x=2; p1 r x=null").violates(OWN_WRITES));
    for model in ["causal", "monotonic-writes"] {
        assert!(Run::new("p0 w x=1; p0 w y=2; p1 r y=2; p1 r x=null; p2 d x").violates(model), "{model}");
        assert!(!Run::new("p0 w x=1; p0 w y=2; p1 r y=2; p2 d x; p1 r x=null").violates(model), "{model}");
    }
}

#[test]
fn reported_versions_decide_the_order() {
    // The version `vN` is 3 in the broken run and 9 in the correct run.
    for (model, steps) in [
        (READS, "p0 w x=1 v5; p2 w x=2 ?; p1 r x=1; p1 r x=2 vN"),
        (READS, "p0 w x=1 v5; p2 d x v3; p3 d x v9; p1 r x=1; p1 r x=null vN"),
        (READS, "p0 w x=1 v5; p2 d x vN; p1 r x=1; p1 r x=null v0"),
        ("monotonic-quorum-reads", "p0 w x=1 v5; p2 w x=2 vN; p1 r x=1; p3 r x=2"),
        (OWN_WRITES, "p1 d x v5; p2 w x=2 vN; p1 r x=2"),
        ("monotonic-writes", "p0 w x=1 v5; p0 w x=2 vN"),
        ("monotonic-writes", "p2 w x=2 vN; p0 w x=1 v5; p0 d y v6; p1 r y=null v6; p1 r x=2"),
        ("monotonic-writes", "p0 w x=1 v5; p0 w y=2 v1; p1 w y=3 v2; p1 w x=4 vN"),
        ("writes-follow-reads", "p0 w x=1 v5; p1 r x=1; p1 w x=2 vN"),
    ] {
        let violates = |version| Run::new(&steps.replace("vN", version)).violates(model);
        assert_eq!([violates("v3"), violates("v5"), violates("v9")], [true, false, false], "{model}: {steps}");
    }
    assert!(!Run::new("p0 d x v3; p0 w x=1 v4; p0 d x v5; p1 r x=1; p1 r x=null v5; p1 r x=null v3").violates(READS));
    for (lifetime_ms, is_violated) in [(200, false), (300, true)] {
        let absent = Run::new("p0 w x=1 v5; p2 d x v9; p1 r x=1; p1 r x=null");
        assert_eq!(absent.with(|it| it.tombstone_lifetime = lifetime_ms * MS).violates(READS), is_violated);
    }
    for (reads, is_violated) in [("p1 r x=2; p1 r x=1", true), ("p1 r x=1; p1 r x=2", false)] {
        let run = Run::new(&format!("p0 w x=1 v5; p2 w x=2 v5; {reads}"));
        assert_eq!(run.with(|it| it.deletes_lose_ties = true).violates(READS), is_violated);
    }
    let tie = Run::new("p0 w x=1 v5; p0 d x v5");
    assert!(
        !tie.violates("monotonic-writes") && tie.with(|it| it.deletes_lose_ties = true).violates("monotonic-writes")
    );
}

#[test]
fn only_a_clock_fault_before_the_read_can_expire_a_tombstone_early() {
    for (times_ms, is_violated) in [
        ([50, 150, 0, 900], false),
        ([200, 250, 900, 0], false),
        ([150, 900, 0, 900], true),
        ([350, 900, 900, 0], true),
    ] {
        let mut fault = ClockFault::default();
        [fault.from, fault.to, fault.ahead, fault.behind] = times_ms.map(|ms| ms * MS);
        let run = Run::new("p0 w x=1 v5; p2 d x v9; p1 r x=1; p1 r x=null")
            .with(|it| (it.clock_faults, it.tombstone_lifetime) = (vec![fault], 1_000 * MS));
        assert_eq!(run.violates(READS), is_violated, "{times_ms:?}");
    }
}

#[test]
fn an_exhausted_search_for_deletes_is_not_a_pass() {
    // Each of the 12 reads of null needs a delete of its own.
    let run = |deletes: usize| {
        let rounds = (1..=12).map(|n| format!("p0 w x={n} v{n}; p1 r x={n} v{n}; p1 r x=null"));
        let deletes = (0..deletes).map(|n| format!("p{}2 d x ?", n + 1));
        Run::new(&deletes.chain(rounds).collect::<Vec<_>>().join("; "))
    };
    for model in [READS, "monotonic-writes"] {
        assert_ne!(run(11).verdict(model).judgement, Judgement::Holds, "{model}");
        assert_eq!(run(12).verdict(model).judgement, Judgement::Holds, "{model}");
    }
}

#[test]
fn too_few_deletes_for_the_missing_siblings_are_never_a_pass() {
    let judgement = |deletes: u64, rounds: u64| {
        let rounds = (1..=rounds).map(|n| format!("p0 w x={n}; p0 r x=null"));
        let steps: Vec<_> = (1..=deletes).map(|n| format!("p{n}2 d x ?")).chain(rounds).collect();
        let mut run = Run::new(&steps.join("; "));
        run.options.siblings = true;
        run.options.budget.steps_max = 100_000_000;
        run.verdict(OWN_WRITES).judgement
    };
    assert_eq!(judgement(8, 9), Judgement::Violated);
    assert_eq!(judgement(200, 200), Judgement::Holds);
    assert_eq!(judgement(200, 201), Judgement::Unknown);
}

#[test]
fn a_null_without_a_version_is_as_new_as_the_oldest_delete_that_explains_it() {
    for (other_delete, is_violated) in [("v3", true), ("v6", false), ("v8", true), ("?", false)] {
        let changes = format!("p0 w x=1 v5; p2 w x=2 v7; p3 d x v9; p4 d x {other_delete}");
        let run = Run::new(&format!("{changes}; p1 r x=1; p1 r x=null; p1 r x=2"));
        for model in [READS, "monotonic-quorum-reads", "monotonic-writes", "writes-follow-reads"] {
            assert_eq!(run.violates(model), is_violated, "{model}: {changes}");
        }
        assert!(!run.violates(OWN_WRITES));
        assert!(!Run::new(&format!("{changes}; p1 r x=null; p1 r x=2")).violates(READS));
    }
}

#[test]
fn siblings_are_compared_by_their_contexts() {
    for (model, is_violated, steps) in [
        (READS, true, "p0 w x=5; p2 w x=9; p1 r x=9 +5; p1 r x=9"),
        (READS, false, "p0 w x=5; p1 r x=5; p2 w x=9; p1 r x=9 +5; p2 r x=9; p2 d x; p1 r x=5"),
        (READS, true, "p0 w x=5; p0 r x=5; p0 w x=9; p1 r x=9; p1 r x=5"),
        (READS, true, "p0 w x=5; p1 r x=5; p0 d x; p1 r x=null; p1 r x=5"),
        (READS, true, "p0 w x=5; p2 w x=9; p1 r x=9 +5; p1 d x ?; p11 r x=9"),
        (READS, false, "p0 w x=5; p2 w x=9; p3 r x=5; p1 r x=9"),
        ("monotonic-quorum-reads", true, "p0 w x=5; p2 w x=9; p3 r x=5; p1 r x=9"),
        (OWN_WRITES, true, "p1 w x=5; p2 w x=9; p1 r x=9"),
        (OWN_WRITES, false, "p1 w x=5; p2 r x=5; p2 w x=9; p1 r x=9"),
        ("monotonic-writes", true, "p0 w x=5; p0 w y=9; p1 r y=9; p1 r x=null"),
        // A delete without a context removes the same values for every reader.
        (READS, true, "p0 w x=5; p2 w x=9; p1 r x=9; p3 d x; p1 r x=5; p4 r x=5; p4 r x=null"),
        (READS, false, "p0 w x=5; p2 w x=9; p1 r x=9; p3 d x; p1 r x=5; p4 r x=5; p3 d x; p4 r x=null"),
        (OWN_WRITES, true, "p0 w x=5; p1 d x; p0 r x=null; p1 r x=5"),
        (OWN_WRITES, false, "p0 w x=5; p1 d x; p0 r x=null; p2 r x=5"),
        (OWN_WRITES, true, "p0 w x=5; p1 d x; p2 d x; p0 r x=null; p0 w x=9; p0 r x=9 +5"),
        (OWN_WRITES, false, "p0 w x=5; p1 d x; p2 d x; p0 r x=null; p0 r x=5"),
        (OWN_WRITES, true, "p1 d x ?; p0 w x=5; p0 r x=null; p0 w x=9; p0 r x=null"),
        (OWN_WRITES, false, "p1 d x ?; p0 w x=5; p0 w x=9; p0 r x=null; p0 r x=null"),
        (READS, true, "p0 w x=5; p1 r x=5; p2 d x; p1 r x=null; p1 w x=9; p3 r x=9; p3 r x=9 +5"),
        (OWN_WRITES, true, "p1 d x ?; p2 d x ?; p0 w x=5; p0 r x=null; p0 w x=7; p0 r x=null; p0 w x=9; p0 r x=null"),
        (OWN_WRITES, false, "p1 d x ?; p2 d x ?; p0 w x=5; p0 r x=null; p0 w x=7; p0 r x=null"),
        // The reader of a delete must reflect the earlier writes of its session.
        ("monotonic-writes", true, "p1 w y=9; p1 r y=9; p0 w x=5; p0 d y; p1 r y=null; p1 r x=null"),
        ("monotonic-writes", false, "p1 w y=9; p1 r y=9; p0 w x=5; p2 d y; p0 d y; p1 r y=null; p1 r x=null"),
        ("writes-follow-reads", false, "p0 w x=5; p0 w y=9; p1 r y=9; p1 r x=null"),
        ("writes-follow-reads", true, "p0 w x=5; p2 r x=5; p2 w y=9; p1 r y=9; p1 r x=null"),
    ] {
        let run = Run { options: CheckOptions { siblings: true, ..CheckOptions::default() }, ..Run::new(steps) };
        assert_eq!(run.violates(model), is_violated, "{model}: {steps}");
    }
}

#[test]
fn an_indeterminate_delete_that_was_read_earlier_does_not_explain_a_lost_write() {
    for (version_read, expected) in [(2, Judgement::Violated), (7, Judgement::Holds), (9, Judgement::Holds)] {
        let mut run = Run::new(&format!("p0 d x ?; p1 d x v9; p2 r x=null v{version_read}; p3 w x=1 v5"));
        let state = "p0 w x=1 [0..1]\nfinal replication=1 converged=1 deadline=9\nfinal n1 x=1";
        run.case.final_state = dsl::case(state).unwrap().final_state;
        let tombstone = &mut run.case.final_state.as_mut().unwrap().entries[0];
        tombstone.value = None;
        tombstone.stamp = 9;

        let verdict = check_acknowledged_writes(&run.case, &run.options, &Facts::new(&run.semantics));
        assert_eq!(verdict.judgement, expected, "{version_read}");
    }
}

#[test]
fn a_replaced_sibling_may_not_stay_next_to_the_only_copy_of_its_replacement() {
    let history = "p0 w x=1 [0..1]\np0 r x=1 [2..3]\np0 w x=2 [4..5]";
    for (siblings, expected) in [("2 siblings: [1, 2]", Judgement::Violated), ("1 siblings: [2]", Judgement::Holds)] {
        let mut case =
            dsl::case(&format!("{history}\nfinal replication=3 converged=1 deadline=9\nfinal n1 x=2")).unwrap();
        case.final_state.as_mut().unwrap().entries[0].content = Some(siblings.to_owned());
        let verdict = check_acknowledged_writes(&case, &CheckOptions::default(), &Facts::new(&Semantics::default()));
        assert_eq!(verdict.judgement, expected, "{siblings}");
    }
}

#[test]
fn a_tombstone_of_a_failed_delete_is_a_violation() {
    for (other, is_violated) in [("v3", true), ("v7", false), ("?", false)] {
        let run = Run::new(&format!("p0 w x=1 v1; p2 d x {other}; p3 d x !; p1 r x=null v7"));
        assert_eq!(run.with(|it| it.start_version = Some(0)).violates(READS), is_violated, "{other}");
    }
}

#[test]
fn an_indeterminate_delete_with_a_known_version_explains_no_later_null() {
    for (other, is_violated) in [("r y", true), ("d x", false)] {
        let run = Run::new(&format!("p2 d x ?; p4 {other} ?; p3 r x=null v3; p0 w x=1 v5; p1 r x=1; p1 r x=null"));
        assert_eq!(run.with(|it| it.start_version = Some(0)).violates(READS), is_violated, "{other}");
    }
}

#[test]
fn an_expired_tombstone_cannot_be_newer_than_a_recent_write() {
    let steps = format!("p2 d x ?; p3 w y=8; p3 w y=9; p1 w x=1 v{}; p1 r x=null", 305 * MS);
    for (lifetime_ms, is_violated) in [(100, false), (200, true)] {
        let run = Run::new(&steps).with(|it| (it.start_version, it.tombstone_lifetime) = (Some(0), lifetime_ms * MS));
        assert_eq!(run.violates(OWN_WRITES), is_violated, "{lifetime_ms}");
    }
}

#[test]
fn a_delete_may_lose_a_tie_only_with_a_timestamp_from_a_fast_clock() {
    let fault = ClockFault { to: 900 * MS, ahead: 900 * MS, ..ClockFault::default() };
    let lowest = [(hearsay_checkers::OpIndex(0), 0), (hearsay_checkers::OpIndex(2), 100 * MS)];
    for (stamp, is_violated) in [(5 * MS, true), (500 * MS, false)] {
        let run = Run::in_real_time(&format!("p0 w x=1 v{stamp}; p1 d x v{stamp}; p1 r x=1"))
            .with(|it| (it.clock_faults, it.lowest_versions) = (vec![fault], lowest.into()));
        assert_eq!(run.violates(OWN_WRITES), is_violated);
    }
}

#[test]
fn an_imported_process_keeps_its_session_after_a_timeout() {
    let start = "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :write 2\n0 :ok :write 2\n\
        1 :invoke :read nil\n1 :ok :read 2\n1 :invoke :write 3\n1 :info :write 3\n";
    for (process, value, is_violated) in [(1, 1, true), (1, 2, false), (2, 1, false)] {
        let case = dsl::case(&format!("{start}{process} :invoke :read nil\n{process} :ok :read {value}")).unwrap();
        for verdict in
            hearsay_checkers::judge(&case, &[READS, "causal", "sequential"], &CheckOptions::default()).unwrap()
        {
            assert_eq!(verdict.judgement == Judgement::Violated, is_violated, "{verdict:?}");
        }
    }
}
