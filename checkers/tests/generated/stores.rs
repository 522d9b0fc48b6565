//! Checks the histories of correct and broken stores of each data type.

use hearsay_checkers::History;
use hearsay_checkers::transactions::{Level, TransactionHistory, analyse};
use hearsay_checkers::{CheckOptions, Judgement, StopFn, dsl, judge, linearizations, lost_writes, models_of};

use super::edits::pick;
use super::simulation::{Flaw, Simulation, System};
use super::snapshot::Snapshot;
use super::{prefixes, systems};

/// The limit on the search for an order of transactions, which would otherwise take most of the time.
const TRANSACTION_STEPS_MAX: u64 = 1_000;
/// The limit on all other searches.
const STEPS_MAX: u64 = 200_000;
/// A suite with more models checks each history against only some of them.
const MODELS_PER_HISTORY_MAX: usize = 6;

/// A system, and the models that it satisfies if it has no flaw.
struct Suite<'a> {
    system: System,
    models: &'a [&'a str],
    /// The options in JSON. Each history is checked with one of the entries.
    options: &'a [&'a str],
    format: fn(Simulation) -> String,
    histories: u64,
}

impl<'a> Suite<'a> {
    fn new(system: System, models: &'a [&'a str]) -> Suite<'a> {
        Suite { system, models, options: &["{}"], format: Simulation::edn, histories: 200 }
    }

    fn check(&self, name: &str) {
        let mut snapshot = Snapshot::new();
        for seed in 0..self.histories {
            self.check_history(seed, &mut snapshot);
        }

        for model in self.models {
            let tally = &snapshot.models[*model];
            assert!(tally.holds > 0, "{model} passed no history");
            assert!(tally.violated > 0, "{model} caught no broken store");
        }
        snapshot.assert_unchanged(name);
    }

    fn check_history(&self, seed: u64, snapshot: &mut Snapshot) {
        let mut choices = seed << 32;
        let flaws = match seed % 5 {
            0 => Vec::new(),
            1 => vec![Flaw::Stale, Flaw::Gap],
            2 => Flaw::ALL.to_vec(),
            _ => vec![pick(&mut choices, &Flaw::ALL)],
        };
        let settings = pick(&mut choices, self.options);
        let mut options: CheckOptions = serde_json::from_str(settings).unwrap();
        options.transactions.search_steps_max = options.transactions.search_steps_max.min(TRANSACTION_STEPS_MAX);
        options.budget.steps_max = options.budget.steps_max.min(STEPS_MAX);
        options.budget.stop = (seed % 37 == 36).then(|| StopFn::new(|| true));

        let text = (self.format)(Simulation::run(self.system, seed, &flaws));
        let input = format!("seed {seed}, flaws {flaws:?}, options {settings}\n{text}");
        let case = match dsl::case(&text) {
            Ok(case) => case,
            Err(_) if flaws.contains(&Flaw::CorruptResult) => return,
            Err(error) => panic!("{error}\n{input}"),
        };
        snapshot.note("histories", &input);

        let stride = self.models.len().div_ceil(MODELS_PER_HISTORY_MAX);
        let models: Vec<_> = self.models.iter().skip(seed as usize % stride).step_by(stride).collect();
        for verdict in judge(&case, &models, &options).unwrap().into_iter().chain(lost_writes(&case)) {
            let is_false_alarm = flaws.is_empty() && verdict.judgement == Judgement::Violated;
            assert!(!is_false_alarm, "a correct store is reported as broken: {input}{verdict:?}");
            snapshot.add(&verdict);
        }

        // A read that is part of an allowed anomaly is exempt from the other checks.
        if !flaws.is_empty() && options.budget.stop.is_none() && options.transactions.allow.iter().next().is_none() {
            // The events of Hearsay's own format are not sorted by time.
            let events = Simulation::run(self.system, seed, &flaws).edn();
            prefixes::check(&events, &Vec::from_iter(models.iter().map(|model| **model)), &options);
        }

        if seed.is_multiple_of(3) {
            let witnesses = linearizations(&case, pick(&mut choices, self.models), &options);
            snapshot.note("witnesses", &serde_json::to_string(&witnesses).unwrap());
            snapshot.note("default models", &models_of(&case).join(" "));
        }

        if seed.is_multiple_of(16)
            && let Some(Ok(Some(history))) =
                case.recording.as_ref().map(|recording| TransactionHistory::of(&History::of(recording)))
        {
            snapshot.add_analysis(&analyse(&history, &options));
        }
    }
}

/// Options under which some searches run out of steps or memory.
const BUDGETS: &[&str] = &[
    "{}",
    "{}",
    "{}",
    "{}",
    "{}",
    r#"{"budget": {"steps_max": 30}}"#,
    r#"{"budget": {"steps_max": 1000}}"#,
    r#"{"budget": {"memory_bytes_max": 1}}"#,
];

const REGISTER_OPTIONS: &[&str] = &[
    "{}",
    r#"{"staleness_ms_max": 2, "fault_aftermath": 4000000}"#,
    r#"{"staleness_ms_max": 0, "tombstones_collected": true}"#,
    r#"{"real_time_writes": false}"#,
    r#"{"real_time_writes": false, "siblings": true}"#,
    r#"{"clock_error": 1000000}"#,
    r#"{"budget": {"steps_max": 100}}"#,
];

fn check_native_registers(name: &str, models: &[&str]) {
    Suite { format: Simulation::native, options: REGISTER_OPTIONS, ..Suite::new(systems::register, models) }
        .check(name);
}

fn check_transactions(name: &str, system: System) {
    let options = &[
        "{}",
        "{}",
        "{}",
        r#"{"transactions": {"search_steps_max": 20}}"#,
        r#"{"transactions": {"allow": ["internal", "G-single", "G1a"]}}"#,
        r#"{"transactions": {"allow": ["lost-update", "G2-item", "G0"]}}"#,
        r#"{"transactions": {"allow": ["G-single-realtime"]}}"#,
        r#"{"clock_error": 1000000}"#,
    ];
    Suite { options, histories: 300, ..Suite::new(system, &Level::ALL.map(Level::name)) }.check(name);
}

#[test]
fn allowed_stale_reads() {
    let options = &[r#"{"transactions": {"allow": ["G-single-realtime"]}}"#];
    for (name, system) in [("stale-lists", systems::list_append as System), ("stale-registers", systems::rw_register)] {
        Suite { options, histories: 100, ..Suite::new(system, &["strict-serializable"]) }.check(name);
    }
}

#[test]
fn allowed_incompatible_orders() {
    let options = &[r#"{"transactions": {"allow": ["incompatible-order"]}}"#];
    Suite { options, histories: 40, ..Suite::new(systems::list_append, &["serializable"]) }
        .check("incompatible-orders");
}

#[test]
fn atomicity() {
    check_native_registers("atomicity", &["linearizable", "sequential", "regular", "safe", "two-atomic", "staleness"]);
}

#[test]
fn causality() {
    check_native_registers("causality", &["causal", "causal-convergence", "causal-memory", "pram"]);
}

#[test]
fn session_guarantees() {
    let models =
        ["read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads", "monotonic-quorum-reads"];
    check_native_registers("session-guarantees", &models);
    Suite { histories: 100, ..Suite::new(systems::register, &models) }.check("imported-session-guarantees");
}

#[test]
fn often_deleted_register() {
    let suite = Suite::new(systems::often_deleted_register, &["monotonic-reads", "monotonic-quorum-reads"]);
    let options = &["{}", r#"{"real_time_writes": false}"#];
    Suite { format: Simulation::native, options, histories: 400, ..suite }.check("often-deleted-register");
}

#[test]
fn final_states() {
    check_native_registers("final-states", &["convergence", "acknowledged-writes"]);
}

#[test]
fn cas_register() {
    let models = ["linearizable", "sequential", "two-atomic"];
    Suite { options: BUDGETS, ..Suite::new(systems::cas_register, &models) }.check("cas-register");
}

#[test]
fn bank() {
    let options = &[
        r#"{"data": {"bank_negative_balances": true}}"#,
        r#"{"data": {"bank_negative_balances": true, "bank_total": 0}}"#,
    ];
    Suite { options, ..Suite::new(systems::bank, &["bank", "bank-transfers"]) }.check("bank");
}

#[test]
fn grow_only_set() {
    let options = &["{}", r#"{"data": {"set_linearizable": true, "set_full_unexpected": true}}"#];
    Suite { options, ..Suite::new(systems::grow_only_set, &["set", "set-full", "eventual", "comments"]) }
        .check("grow-only-set");
}

#[test]
fn semaphore() {
    let options = &["{}", r#"{"data": {"semaphore_permits": 3}}"#, r#"{"data": {"semaphore_permits": 3}}"#];
    Suite { options, ..Suite::new(systems::semaphore, &["semaphore"]) }.check("semaphore");
}

#[test]
fn scans() {
    let options = &["{}", "{}", r#"{"siblings": true, "real_time_writes": false}"#];
    Suite { options, ..Suite::new(systems::scans, &["scans"]) }.check("scans");
}

#[test]
fn list_append() {
    check_transactions("list-append", systems::list_append);
}

#[test]
fn rw_register() {
    check_transactions("rw-register", systems::rw_register);
}

#[test]
fn versioned_register() {
    Suite { options: BUDGETS, ..Suite::new(systems::versioned_register, &["linearizable"]) }
        .check("versioned-register");
}

#[test]
fn appendable() {
    Suite { options: BUDGETS, ..Suite::new(systems::appendable, &["linearizable"]) }.check("appendable");
}

#[test]
fn stack() {
    Suite { options: BUDGETS, ..Suite::new(systems::stack, &["stack"]) }.check("stack");
}

#[test]
fn priority_queue() {
    Suite { options: BUDGETS, ..Suite::new(systems::priority_queue, &["priority-queue"]) }.check("priority-queue");
}

#[test]
fn mutex() {
    Suite { options: BUDGETS, ..Suite::new(systems::mutex, &["mutex"]) }.check("mutex");
}

#[test]
fn reentrant_mutex() {
    Suite { options: BUDGETS, ..Suite::new(systems::reentrant_mutex, &["reentrant-mutex"]) }.check("reentrant-mutex");
}

#[test]
fn fetch_and_add() {
    Suite { options: BUDGETS, ..Suite::new(systems::fetch_and_add, &["counter"]) }.check("fetch-and-add");
}

#[test]
fn fenced_lock() {
    Suite::new(systems::fenced_lock, &["fenced-lock"]).check("fenced-lock");
}

#[test]
fn long_fork() {
    Suite { histories: 100, ..Suite::new(systems::long_fork, &["long-fork"]) }.check("long-fork");
}

#[test]
fn set_with_removals() {
    Suite::new(systems::set_with_removals, &["removals", "eventual"]).check("set-with-removals");
}

#[test]
fn counter() {
    Suite::new(systems::counter, &["counter", "eventual"]).check("counter");
}

#[test]
fn queue() {
    Suite::new(systems::queue, &["queue", "total-queue"]).check("queue");
}

#[test]
fn election() {
    Suite { histories: 60, ..Suite::new(systems::election, &["leader-election"]) }.check("election");
}

#[test]
fn watch() {
    Suite::new(systems::watch, &["watch"]).check("watch");
}

#[test]
fn kafka() {
    Suite::new(systems::kafka, &["log"]).check("kafka");
}

#[test]
fn simple_log() {
    Suite::new(systems::simple_log, &["log"]).check("simple-log");
}

#[test]
fn revisions() {
    Suite::new(systems::revisions, &["monotonic-revisions"]).check("revisions");
}
