//! Compares the lock and election models with a brute-force search on small histories. Also tests
//! model selection, and that large histories need no search.

use std::collections::BTreeMap;

use crate::support::brute_force::{System, corrupt, has_order, lines, run, verdict};
use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::record::{Datum, RecordedOperation, Recording};
use hearsay_checkers::{Case, CheckOptions, DataOptions, Judgement, applicable, judge};
use proptest::prelude::*;

use crate::soak;

/// A correct lock, which tracks its holders and their hold counts.
struct Lock {
    held: BTreeMap<u64, i64>,
    is_reentrant: bool,
    permits: i64,
    /// How owners are named: in a map, by plain values, or not at all.
    naming: u8,
}

fn owner(client: u64) -> Datum {
    Datum::text(["ann", "bob", "cem", "dee"][client as usize % 4])
}

impl System for Lock {
    fn ask(&self, client: u64, choice: u8) -> (&'static str, Datum) {
        let holds = self.held.get(&client).is_some_and(|held| *held > 0);
        let acquires = if holds { choice.is_multiple_of(5) } else { !choice.is_multiple_of(8) };
        let value = match self.naming {
            0 => Datum::Map(vec![(Datum::keyword("owner"), owner(client))]),
            1 => owner(client),
            _ => Datum::Nil,
        };
        (if acquires { "acquire" } else { "release" }, value)
    }

    fn act(&mut self, client: u64, f: &str, argument: &Datum) -> Option<Datum> {
        let all: i64 = self.held.values().sum();
        let held = self.held.entry(client).or_default();
        let free = if self.is_reentrant { all == *held } else { all < self.permits };
        match f {
            "acquire" if free => *held += 1,
            "release" if *held > 0 => *held -= 1,
            _ => return None,
        }
        Some(argument.clone())
    }
}

fn owner_of(operation: &RecordedOperation<'_>) -> String {
    let value = operation.argument();
    let named = value.get("owner").unwrap_or(value);
    if named.is_nil() { operation.process().to_string() } else { named.to_string() }
}

/// Searches for a valid order, tracking what each owner holds after each operation.
fn has_valid_order(recording: &Recording, is_exclusive: bool, is_reentrant: bool, permits: i64) -> bool {
    let operations = recording.operations().unwrap().all;
    has_order(&operations, BTreeMap::new(), &|held: &BTreeMap<String, i64>, operation| {
        let owner = owner_of(operation);
        let mine = held.get(&owner).copied().unwrap_or(0);
        let all: i64 = held.values().sum();
        let allowed = match operation.f() {
            "acquire" if is_exclusive => all == 0 || (is_reentrant && all == mine),
            "acquire" => all < permits,
            _ => mine > 0,
        };
        let mut after = held.clone();
        after.insert(owner, mine + if operation.f() == "acquire" { 1 } else { -1 });
        if allowed { vec![after] } else { Vec::new() }
    })
}

/// Like `has_valid_order`, but any process may release any permit.
fn has_valid_order_without_owners(recording: &Recording, permits: i64) -> bool {
    has_order(&recording.operations().unwrap().all, 0, &|held: &i64, operation| {
        let after = if operation.f() == "acquire" { held + 1 } else { held - 1 };
        if (0..=permits).contains(&after) { vec![after] } else { Vec::new() }
    })
}

fn choices() -> impl Strategy<Value = Vec<u8>> {
    proptest::collection::vec(any::<u8>(), 0..46)
}

fn changes() -> impl Strategy<Value = Vec<(usize, u8)>> {
    prop_oneof![Just(Vec::new()), proptest::collection::vec((0_usize..64, any::<u8>()), 1..4)]
}

/// Compares a verdict with the definition. It may be unknown only for lack of evidence, or if a
/// release may come from a client that continued under a new process.
fn compare(recording: &Recording, model: &str, options: &CheckOptions, is_valid: bool) {
    let verdict = verdict(recording, model, options);
    let is_of_processes = verdict.explanation.iter().any(|reason| reason.contains("name the owner"));
    let acquires = verdict.evidence.get("acquires").copied().unwrap_or(0.0);
    let expected = match is_valid {
        false if is_of_processes => Judgement::Unknown,
        false => Judgement::Violated,
        true if acquires < 2.0 => Judgement::Unknown,
        true => Judgement::Holds,
    };
    assert_eq!(verdict.judgement, expected, "{model}: {:?}\n{}", verdict.explanation, lines(recording));
    assert!(!verdict.explanation.is_empty());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: soak::cases(3_000), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn locks_match_their_definition(
        choices in choices(), changes in changes(), clients in 2_u64..4, naming in 0_u8..3, renumbers: bool, kind in 0_usize..3,
    ) {
        let is_reentrant = kind == 1;
        let permits = if kind == 2 { 2 } else { 1 };
        let lock = Lock { held: BTreeMap::new(), is_reentrant, permits, naming };
        let mut recording = run(lock, clients, &choices, renumbers);
        corrupt(&mut recording, &changes, &|_| Datum::Nil);
        let data = DataOptions { semaphore_permits: Some(2), ..DataOptions::default() };
        let options = CheckOptions { data, ..CheckOptions::default() };
        compare(&recording, "mutex", &options, has_valid_order(&recording, true, false, 1));
        compare(&recording, "reentrant-mutex", &options, has_valid_order(&recording, true, true, 1));
        // Without names, permits have no owner.
        let is_valid = if naming < 2 { has_valid_order(&recording, false, true, 2) } else { has_valid_order_without_owners(&recording, 2) };
        compare(&recording, "semaphore", &options, is_valid);
    }
}

fn read(lines: &str) -> Recording {
    read_recording(lines.as_bytes(), &ImportOptions::default()).unwrap()
}

/// Returns the models that are selected for a history, and the result of the first.
fn by_default(lines: &str) -> (Vec<&'static str>, Judgement) {
    let recording = read(lines);
    let models = applicable(&recording);
    let case = Case { recording: Some(recording), ..Case::default() };
    let judgement = judge(&case, &models[..1], &CheckOptions::default()).unwrap()[0].judgement;
    (models, judgement)
}

/// Formats a successful operation as log lines.
fn ok(process: u64, f: &str, argument: &str, result: &str) -> String {
    let event = |kind: &str, value: &str| format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n");
    event("invoke", argument) + &event("ok", result)
}

#[test]
fn each_history_selects_the_right_model() {
    let cases: [(&str, String, &str, Judgement); 28] = [
        ("two hold it", ok(0, "acquire", "nil", "nil") + &ok(1, "acquire", "nil", "nil"), "mutex", Judgement::Violated),
        (
            "other words, and a try that gets nothing",
            ok(0, "lock", "nil", "true")
                + &ok(1, "try-lock", "nil", "false")
                + &ok(0, "unlock", "nil", "true")
                + &ok(1, "tryLock", "nil", "true"),
            "mutex",
            Judgement::Holds,
        ),
        (
            "owners by name",
            ok(0, "acquire", "\"ann\"", "\"ann\"") + &ok(1, "acquire", "\"bob\"", "\"bob\""),
            "mutex",
            Judgement::Violated,
        ),
        (
            "one process acts for all owners",
            ok(0, "acquire", "\"ann\"", "nil") + &ok(0, "acquire", "\"bob\"", "nil"),
            "mutex",
            Judgement::Violated,
        ),
        (
            "two locks by name",
            ok(0, "lock", "\"a\"", "nil")
                + &ok(1, "lock", "\"b\"", "nil")
                + &ok(0, "unlock", "\"a\"", "nil")
                + &ok(1, "lock", "\"a\"", "nil")
                + &ok(1, "unlock", "\"b\"", "nil")
                + &ok(0, "lock", "\"b\"", "nil"),
            "mutex",
            Judgement::Holds,
        ),
        (
            "the same lock by name",
            ok(0, "lock", "\"a\"", "nil") + &ok(1, "lock", "\"a\"", "nil"),
            "mutex",
            Judgement::Violated,
        ),
        (
            "Redlock: a random value for each hold",
            ok(0, "lock", "\"x1\"", "true")
                + &ok(0, "unlock", "\"x1\"", "true")
                + &ok(0, "lock", "\"x2\"", "true")
                + &ok(1, "lock", "\"x3\"", "true"),
            "mutex",
            Judgement::Violated,
        ),
        (
            "a try that is refused in words",
            ok(0, "lock", "nil", "nil")
                + &ok(1, "lock", "nil", ":busy")
                + &ok(0, "unlock", "nil", "nil")
                + &ok(1, "lock", "nil", "nil"),
            "mutex",
            Judgement::Holds,
        ),
        (
            "a node tells its role",
            ok(0, "status", "nil", "{:node \"n1\", :role :leader, :term 3}")
                + &ok(1, "status", "nil", "{:node \"n2\", :role :follower, :term 3}")
                + &ok(1, "status", "nil", "{:node \"n2\", :role :leader, :term 3}"),
            "leader-election",
            Judgement::Violated,
        ),
        (
            "locks by name, owners in the results",
            ok(0, "lock", "\"a\"", "{:owner \"x\"}")
                + &ok(1, "lock", "\"b\"", "{:owner \"y\"}")
                + &ok(0, "unlock", "\"a\"", "{:owner \"x\"}")
                + &ok(1, "lock", "\"a\"", "{:owner \"y\"}"),
            "mutex",
            Judgement::Holds,
        ),
        (
            "a lock for each process, owners in the results",
            ok(0, "lock", "\"a\"", "{:owner \"x\"}")
                + &ok(1, "lock", "\"b\"", "{:owner \"y\"}")
                + &ok(0, "unlock", "\"a\"", "{:owner \"x\"}")
                + &ok(0, "lock", "\"a\"", "{:owner \"x\"}"),
            "mutex",
            Judgement::Holds,
        ),
        (
            "etcd: a key for each holder in the results",
            ok(0, "lock", "nil", "{:key \"lock/1\"}") + &ok(1, "lock", "nil", "{:key \"lock/2\"}"),
            "mutex",
            Judgement::Violated,
        ),
        (
            "Redis: 1 for yes, 0 for no",
            ok(0, "acquire", "nil", "1")
                + &ok(1, "acquire", "nil", "0")
                + &ok(0, "release", "nil", "1")
                + &ok(1, "acquire", "nil", "1"),
            "mutex",
            Judgement::Holds,
        ),
        (
            "etcd: ids of leases, which neither rise nor fall",
            (0..20)
                .map(|turn| {
                    ok(turn % 3, "acquire", "nil", &(turn * 7 % 20 + 100).to_string())
                        + &ok(turn % 3, "release", "nil", "nil")
                })
                .collect(),
            "mutex",
            Judgement::Holds,
        ),
        (
            "Go: fields with capitals",
            ok(0, "leader", "nil", "{\"Term\" 3, \"LeaderID\" \"n1\"}")
                + &ok(1, "leader", "nil", "{\"Term\" 3, \"LeaderID\" \"n2\"}"),
            "leader-election",
            Judgement::Violated,
        ),
        (
            "leaders without terms",
            ok(0, "elect", "nil", "\"n1\"") + &ok(1, "elect", "nil", "\"n2\""),
            "leader-election",
            Judgement::Unknown,
        ),
        (
            "Hazelcast: ids of operations, owners in the results",
            ok(0, "acquire", "\"u1\"", "{:client \"c0\", :fence 0, :uid \"u1\"}")
                + &ok(0, "release", "\"u2\"", "{:client \"c0\", :fence 0, :uid \"u2\"}")
                + &ok(1, "acquire", "\"u1\"", "{:client \"c1\", :fence 0, :uid \"u1\"}"),
            "mutex",
            Judgement::Holds,
        ),
        (
            "Hazelcast: fences fall",
            ok(0, "acquire", "\"u1\"", "{:client \"c0\", :fence 5, :uid \"u1\"}")
                + &ok(0, "release", "\"u2\"", "{:client \"c0\", :fence 0, :uid \"u2\"}")
                + &ok(1, "acquire", "\"u1\"", "{:client \"c1\", :fence 4, :uid \"u1\"}"),
            "fenced-lock",
            Judgement::Violated,
        ),
        (
            "tokens rise though two hold it",
            ok(0, "acquire", "nil", "7") + &ok(1, "acquire", "nil", "8"),
            "fenced-lock",
            Judgement::Holds,
        ),
        (
            "the holder enters again",
            ok(0, "acquire", "nil", "nil")
                + &ok(0, "acquire", "nil", "nil")
                + &ok(0, "release", "nil", "nil")
                + &ok(1, "acquire", "nil", "nil"),
            "reentrant-mutex",
            Judgement::Violated,
        ),
        (
            "permits",
            ok(9, "init", "3", "3") + &ok(0, "acquire", "2", "2") + &ok(1, "acquire", "2", "2"),
            "semaphore",
            Judgement::Violated,
        ),
        (
            "nobody says how many permits there are",
            ok(0, "acquire", "2", "2") + &ok(1, "acquire", "2", "2"),
            "semaphore",
            Judgement::Unknown,
        ),
        (
            "leaders with their terms",
            ok(0, "elect", "nil", "{:term 3, :leader \"n1\"}") + &ok(1, "elect", "nil", "{:term 3, :leader \"n2\"}"),
            "leader-election",
            Judgement::Violated,
        ),
        (
            "JGroups: leader and term, and nobody yet",
            ok(0, "inspect", "[nil 0]", "[\"n1\" 3]")
                + &ok(1, "inspect", "[nil 0]", "[nil 3]")
                + &ok(1, "inspect", "[nil 0]", "[\"n1\" 3]"),
            "leader-election",
            Judgement::Holds,
        ),
        (
            "who leads says so",
            ok(0, "become-leader", "nil", "3") + &ok(1, "become-leader", "nil", "3"),
            "leader-election",
            Judgement::Violated,
        ),
        (
            "a leader without terms",
            ok(0, "campaign", "nil", "nil") + &ok(0, "resign", "nil", "nil") + &ok(1, "campaign", "nil", "nil"),
            "mutex",
            Judgement::Holds,
        ),
        (
            "a register",
            ok(0, "write", "1", "1") + &ok(0, "read", "nil", "1") + &ok(1, "read", "nil", "1"),
            "read-your-writes",
            Judgement::Holds,
        ),
        ("a queue", ok(0, "enqueue", "1", "1") + &ok(0, "dequeue", "nil", "1"), "queue", Judgement::Holds),
    ];

    for (name, lines, model, judgement) in cases {
        assert_eq!((by_default(&lines).0[0], by_default(&lines).1), (model, judgement), "{name}\n{lines}");
    }
}

/// Generates acquires and releases by ten clients in turn. Every hundredth release is
/// indeterminate.
fn large_recording(operations: usize, names: bool) -> Recording {
    let mut text = String::new();
    for turn in 0..operations / 2 {
        let client = turn % 10;
        let value = if names { format!("\"c{client}\"") } else { "nil".to_owned() };
        let ends = if names && turn % 100 == 99 { "info" } else { "ok" };
        for (f, end) in [("acquire", "ok"), ("release", ends)] {
            for kind in ["invoke", end] {
                text += &format!("{client} :{kind} :{f} {value}\n");
            }
        }
    }
    read(&text)
}

#[test]
fn a_hundred_thousand_operations_need_no_search() {
    // Any search would exhaust this budget.
    let budget = hearsay_checkers::Budget { steps_max: 1, ..Default::default() };
    let options = CheckOptions { budget, ..CheckOptions::default() };
    for names in [false, true] {
        let verdict = verdict(&large_recording(100_000, names), "mutex", &options);
        assert_eq!(verdict.judgement, Judgement::Holds, "{:?}", verdict.explanation);
    }
}

#[test]
fn a_search_passes_many_indeterminate_operations_and_hides_no_violation() {
    let event = |process: u64, kind: &str, f: &str, owner: u64| format!("{process} :{kind} :{f} {{:client {owner}}}\n");
    let call =
        |process: u64, end: &str, f: &str| event(process, "invoke", f, process) + &event(process, end, f, process);

    // An owner whose operations overlap needs the search.
    let mut text = event(0, "invoke", "acquire", 0) + &event(1, "invoke", "release", 0);
    text += &(event(0, "ok", "acquire", 0) + &event(1, "ok", "release", 0));
    for process in 2..300 {
        text += &(call(process, "ok", "acquire") + &call(process, "info", "release"));
    }
    let judgement = |text: &str| verdict(&read(text), "mutex", &CheckOptions::default()).judgement;
    assert_eq!(judgement(&text), Judgement::Holds);

    text += &(call(0, "ok", "acquire") + &call(1, "ok", "acquire"));
    assert_ne!(judgement(&text), Judgement::Holds);
}

/// Whether the acquires have an order that respects real time and in which tokens increase.
fn tokens_rise(recording: &Recording) -> bool {
    let operations = recording.operations().unwrap().all;
    let acquires: Vec<RecordedOperation<'_>> =
        operations.into_iter().filter(|operation| operation.f() == "acquire" && operation.is_ok()).collect();
    has_order(&acquires, i64::MIN, &|highest: &i64, operation| {
        let token = operation.value().as_int().unwrap();
        if token > *highest { vec![token] } else { Vec::new() }
    })
}

struct Tokens(i64);

impl System for Tokens {
    fn ask(&self, _: u64, _: u8) -> (&'static str, Datum) {
        ("acquire", Datum::Nil)
    }

    fn act(&mut self, _: u64, _: &str, _: &Datum) -> Option<Datum> {
        self.0 += 1;
        Some(Datum::Int(self.0))
    }
}

/// Generates leader reports from several clients, some of them wrong.
fn leader_reports() -> impl Strategy<Value = Vec<(u64, i64, Option<u8>)>> {
    proptest::collection::vec((0_u64..3, 1_i64..5, proptest::option::weighted(0.9, 0_u8..2)), 0..6)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: soak::cases(2_000), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn fencing_tokens_match_their_definition(choices in choices(), changes in changes()) {
        let mut recording = run(Tokens(10), 3, &choices, true);
        corrupt(&mut recording, &changes, &|number| Datum::Int(i64::from(number) % 8 + 11));
        let acquired = recording.operations().unwrap().all.iter().filter(|operation| operation.is_ok()).count();
        let expected = match tokens_rise(&recording) {
            false => Judgement::Violated,
            true if acquired < 2 => Judgement::Unknown,
            true => Judgement::Holds,
        };
        // There are no releases, so an owner may legally get its token again although tokens do not
        // rise.
        let verdict = verdict(&recording, "fenced-lock", &CheckOptions::default());
        let entered_again = expected == Judgement::Violated && verdict.judgement != expected && {
            let all = recording.operations().unwrap().all;
            let got: Vec<_> = all.iter().filter_map(|operation| Some((operation.process().clone(), operation.result()?.clone()))).collect();
            (1..got.len()).any(|at| got[..at].contains(&got[at]))
        };
        prop_assert!(verdict.judgement == expected || entered_again, "{:?}\n{}", verdict, lines(&recording));
    }

    #[test]
    fn elections_match_their_definition(reports in leader_reports()) {
        let mut text = String::new();
        for (process, term, leader) in &reports {
            let leader = leader.map_or_else(|| "nil".to_owned(), |leader| format!("\"n{leader}\""));
            text += &ok(*process, "elect", "nil", &format!("{{:term {term}, :leader {leader}}}"));
        }
        let leaders = |term: i64| (0..2).filter(|leader| reports.iter().any(|report| (report.1, report.2) == (term, Some(*leader)))).count();
        let expected = match (1..5).any(|term| leaders(term) > 1) {
            true => Judgement::Violated,
            false if reports.iter().filter(|report| report.2.is_some()).count() < 2 => Judgement::Unknown,
            false => Judgement::Holds,
        };
        prop_assert_eq!(verdict(&read(&text), "leader-election", &CheckOptions::default()).judgement, expected, "{}", text);
    }
}

#[test]
fn owners_tokens_and_terms_may_be_separate_fields() {
    let read = |text: &str| read_recording(text.as_bytes(), &ImportOptions::default()).unwrap();
    let check = |text: &str| {
        let recording = read(text);
        let models = applicable(&recording);
        let case = Case { recording: Some(recording), ..Case::default() };
        let judgement = judge(&case, &models, &CheckOptions::default()).unwrap()[0].judgement;
        (models, judgement)
    };
    let leased = |process: u64, token: u64| {
        format!(
            "{{\"process\":{process},\"type\":\"invoke\",\"f\":\"acquire\"}}\n\
             {{\"process\":{process},\"type\":\"ok\",\"f\":\"acquire\",\"owner\":\"c{process}\",\"token\":{token}}}\n"
        )
    };
    assert_eq!(check(&(leased(0, 7) + &leased(1, 8))), (vec!["fenced-lock"], Judgement::Holds));
    assert_eq!(check(&(leased(0, 7) + &leased(1, 7))), (vec!["fenced-lock"], Judgement::Violated));
    let elected = |process: u64, leader: &str| {
        format!(
            "{{:process {process}, :type :invoke, :f :elect}}\n\
             {{:process {process}, :type :ok, :f :elect, :term 3, :leader \"{leader}\"}}\n"
        )
    };
    assert_eq!(check(&(elected(0, "n1") + &elected(1, "n1"))), (vec!["leader-election"], Judgement::Holds));
    assert_eq!(check(&(elected(0, "n1") + &elected(1, "n2"))), (vec!["leader-election"], Judgement::Violated));
    // For other functions these fields are ignored, and the value stays unchanged.
    let text = "{:process 0, :type :ok, :f :read, :value 1}\n{:process 0, :type :ok, :f :read, :term 3, :value nil}\n";
    assert!(read(text).records[1].value.is_nil());
}

#[test]
fn a_duration_in_an_explanation_is_not_shifted_like_a_unix_timestamp() {
    let record = |process: u64, kind: &str, second: u64| {
        let time = (1_700_000_000 + second) * 1_000_000_000;
        format!("{{:process {process}, :type :{kind}, :f :acquire, :time {time}}}\n")
    };
    let text = [record(0, "invoke", 0), record(0, "ok", 1), record(1, "invoke", 2), record(1, "ok", 4)].concat();
    let case = hearsay_checkers::dsl::case(&text).unwrap();
    let verdict = judge(&case, &["mutex"], &CheckOptions::default()).unwrap().remove(0);
    let explanation = verdict.explanation.join(" ");
    assert!(explanation.contains("at 4.000 s (op 2), 3.000 seconds after the previous acquire"), "{explanation}");
}

#[test]
fn a_release_and_a_new_acquire_without_replies_need_no_search() {
    let lost = |process: u64, f: &str| ok(process, f, "{:client \"a\"}", "nil").replace(":ok", ":info");
    let done = |process: u64, f: &str, owner: &str| {
        let value = format!("{{:client {owner:?}}}");
        ok(process, f, &value, &value)
    };
    let lines = [
        done(0, "acquire", "a"),
        lost(0, "release"),
        done(1, "acquire", "b"),
        done(1, "release", "b"),
        lost(2, "acquire"),
        done(3, "release", "a"),
    ];
    let case = Case { recording: Some(read(&lines.concat())), ..Case::default() };
    let data = DataOptions { semaphore_permits: Some(1), ..DataOptions::default() };
    let mut options = CheckOptions { data, ..CheckOptions::default() };
    options.budget.steps_max = 0;
    assert_eq!(judge(&case, &["semaphore"], &options).unwrap()[0].judgement, Judgement::Holds);
}

#[test]
fn a_number_of_permits_selects_the_semaphore() {
    let lines = [ok(0, "acquire", "nil", "nil"), ok(1, "acquire", "nil", "nil")];
    let case = Case { recording: Some(read(&lines.concat())), ..Case::default() };
    let data = DataOptions { semaphore_permits: Some(2), ..DataOptions::default() };
    assert_eq!(hearsay_checkers::models_for(&case, &CheckOptions { data, ..CheckOptions::default() }), ["semaphore"]);
    assert_eq!(hearsay_checkers::models_of(&case), ["mutex"]);
}
