//! Tests the standard campaign on an eventually consistent store with one bug at a time.

mod store;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::{join, join_all};
use hearsay_checkers::{Case, FaultWindow, Phase};
use hearsay_engine::exit::Outcome;
use hearsay_engine::gossip::{Faults, Item, Observation};
use hearsay_engine::internal::RunReport;
use hearsay_engine::internal::judge::build_report;
use hearsay_engine::internal::load::{Load, operations_by_client};
use hearsay_engine::{Records, RunOutcome};
use hearsay_plan::campaign;
use hearsay_plan::internal::{Plan, PlannedFault, make_plan};
use hearsay_sandbox::LiveHistory;
use hearsay_sandbox::internal::read_final_state;
use hearsay_support::internal::NS_PER_MS;

use self::store::{Bug, Driver, Store};
use super::history::History;
use super::run::drive;
use crate::client::ClientFactory;

const SUBJECT: &str = "subject: replicated\nstart: [unused]\nclient: {program: [unused]}\nsurvives: [wipe]\n\
                       promises: {register: [convergence, monotonic-reads, read-your-writes]}\n";
const SEEDS: u64 = 3;
const TICK_MS: u64 = 50;
const POLL_MS: u64 = 250;
/// The time to converge, and the time for which the agreement must then last.
const WAIT_MS: u64 = 3_000;

async fn run(bug: Option<Bug>, seed: u64) -> RunReport {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("subject.yaml");
    std::fs::write(&path, SUBJECT).unwrap();
    let mut plan = make_plan(&campaign::internal::load(path.to_str().unwrap()).unwrap(), seed);
    plan.phases.converge_within_ms = WAIT_MS;

    let store = Arc::new(Mutex::new(Store::new(bug, &plan.cluster.members)));
    let (history, load, factory) =
        (Arc::new(History::new(directory.path())), Load::from_plan(&plan), ClientFactory::new(&plan));
    let connect =
        |slot, settings, operations| factory.client(slot, settings, operations, Box::new(Driver::new(store.clone())));
    let clients = operations_by_client(&plan).into_iter().map(|(slot, operations)| {
        let client = connect((u64::from(slot), load.slots()), load.settings(), operations);
        drive(client, history.clone(), load.timeout(), plan.phases.load_ms())
    });

    let mut records = Records::default();
    (records.observations, _) = join(observe(&plan, &store, &history), join_all(clients)).await;
    let polls_ended = history.now();
    read_final_state(&plan, &*history, connect).await.unwrap();

    let phase = |name: &str, from, to| Phase { name: name.to_owned(), from, to };
    let phases =
        vec![phase("faults", 0, plan.phases.load_ms() * NS_PER_MS), phase("final-reads", polls_ended, history.now())];
    let window = |planned: &PlannedFault| {
        let [from, to] = [planned.at_ms, planned.until_ms()].map(|ms| ms.next_multiple_of(TICK_MS) * NS_PER_MS);
        FaultWindow { id: planned.id.clone(), name: planned.fault.name(), from, to }
    };
    let case = Case { phases, faults: plan.faults.iter().map(window).collect(), ..history.case().await.unwrap() };
    let outcome = RunOutcome { phases: case.phases.clone(), ..RunOutcome::default() };
    build_report(&plan, Some(Ok(&case)), Default::default(), outcome, &[], &records)
}

/// Advances the store and polls its replicas.
async fn observe(plan: &Plan, store: &Mutex<Store>, history: &History) -> Vec<Observation> {
    let (mut observations, mut answers, mut known_faults) = (Vec::new(), BTreeMap::new(), Faults::default());
    let deadline_ms = plan.phases.load_ms() + WAIT_MS;
    // The last poll is between two rounds of anti-entropy, when even flapping replicas agree.
    for now_ms in (1..=(deadline_ms + WAIT_MS + 3 * POLL_MS) / TICK_MS).map(|tick| tick * TICK_MS) {
        tokio::time::sleep_until(history.start + Duration::from_millis(now_ms)).await;
        let (mut store, time) = (store.lock().unwrap(), history.now());
        store.advance(plan, now_ms - TICK_MS, now_ms);

        if known_faults.down != store.faults.down {
            known_faults.down.clone_from(&store.faults.down);
            observations.push(Observation::Faults { time, faults: known_faults.clone() });
        }
        for &node in plan.cluster.members.iter().filter(|node| now_ms.is_multiple_of(POLL_MS) && store.is_up(**node)) {
            let (new, old): (BTreeSet<Item>, &mut BTreeSet<Item>) =
                (store.items(node).collect(), answers.entry(node).or_default());
            let (added, removed) = (new.difference(old).cloned().collect(), old.difference(&new).cloned().collect());
            observations.push(Observation::Answer { time, asked: time, node, added, removed });
            *old = new;
        }
        observations.extend((now_ms == deadline_ms).then_some(Observation::Deadline { time }));
    }
    observations.push(Observation::End { time: history.now(), waited: 2 * WAIT_MS * NS_PER_MS });
    observations
}

#[tokio::test(start_paused = true)]
async fn the_standard_campaign_passes_the_correct_store() {
    for seed in 1..=SEEDS {
        let report = run(None, seed).await;
        assert_eq!(report.outcome, Outcome::AsExpected, "seed {seed}: {:?} {:?}", report.verdicts, report.problems);
    }
}

#[tokio::test(start_paused = true)]
async fn the_standard_campaign_catches_each_bug() {
    let mut missed = Vec::new();
    'bugs: for (bug, model) in [
        (Bug::NoAntiEntropy, "convergence"),
        (Bug::SyncSkipsTombstones, "convergence"),
        (Bug::PurgesTombstones, "convergence"),
        (Bug::ReplaysHint, "convergence"),
        (Bug::CursorSurvivesWipe, "convergence"),
        (Bug::NoFsync, "convergence"),
        (Bug::ServesWhileJoining, "read-your-writes"),
        (Bug::TokenPerNode, "monotonic-reads"),
        (Bug::TokenLostOnReconnect, "monotonic-reads"),
    ] {
        for seed in 1..=SEEDS {
            let mut verdicts = run(Some(bug), seed).await.verdicts.into_iter().map(|judged| judged.verdict);
            if verdicts
                .any(|verdict| verdict.checker == model && verdict.judgement == hearsay_checkers::Judgement::Violated)
            {
                continue 'bugs;
            }
        }
        missed.push(bug);
    }
    assert_eq!(missed, []);
}
