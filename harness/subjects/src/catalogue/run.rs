//! Runs a campaign against an in-process store, from the YAML files to the report.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use hearsay_checkers::{Case, Phase};
use hearsay_engine::client::Next;
use hearsay_engine::load::{Load, operations_by_client};
use hearsay_engine::{Request, RunOutcome, RunRecord, RunReport, judge};
use hearsay_plan::campaign::Campaign;
use hearsay_plan::{Plan, campaign, make_plan};
use hearsay_sandbox::{Client, LiveHistory, read_final_state};
use tokio::task::JoinSet;

use super::history::History;
use super::store::{Connection, Flaw, NODES, Store};
use crate::client::ClientFactory;
use crate::clients::Session;

/// The number of seeds that each store runs with in a soak run.
pub(super) const SEEDS: u64 = 10;
/// The duration of a run.
const SHORT_MS: u64 = 5_000;
/// The duration for a bug that short runs miss. It is that of a subject's standard campaign.
pub(super) const LONG_MS: u64 = 48_000;

/// Parses a campaign that expects `model` to hold. `workload` and `subject_keys` are YAML.
pub(super) fn campaign(workload: &str, model: &str, subject_keys: &str) -> Campaign {
    let subject = format!(
        "subject: in-process\n\
         nodes: {NODES}\n\
         start: [unused]\n\
         ready: {{tcp: '{{address}}:1'}}\n\
         client: {{program: [unused], shared: true}}\n\
         {subject_keys}\n"
    );
    let campaign = format!(
        "campaign: catalogue\n\
         subject: subject.yaml\n\
         workload: {{{workload}}}\n\
         phases: {{warmup: {SHORT_MS}ms, converge_within: 250ms}}\n\
         expect: {{{model}: holds}}\n"
    );

    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("campaign.yaml");
    fs::write(directory.path().join("subject.yaml"), subject).unwrap();
    fs::write(&path, campaign).unwrap();

    campaign::load(path.to_str().unwrap()).unwrap_or_else(|error| panic!("{error}"))
}

/// Runs a campaign with the seeds from 1 to `count`.
pub(super) fn run_seeds(campaign: &Campaign, flaw: Option<Flaw>, count: u64) -> Vec<RunReport> {
    std::thread::scope(|scope| {
        let runs: Vec<_> = (1..=count).map(|seed| scope.spawn(move || run(campaign, flaw, seed))).collect();
        runs.into_iter().map(|run| run.join().unwrap()).collect()
    })
}

/// Runs a campaign against a new store.
pub(super) fn run(campaign: &Campaign, flaw: Option<Flaw>, seed: u64) -> RunReport {
    run_through(campaign, flaw, seed, &|connection, _| Box::new(connection))
}

/// Turns a connection into a session. The flag is true for a final reader.
type Proxy<'a> = &'a dyn Fn(Connection, bool) -> Box<dyn Session>;

/// Runs a campaign whose clients reach the store through a proxy.
pub(super) fn run_through(campaign: &Campaign, flaw: Option<Flaw>, seed: u64, proxy: Proxy<'_>) -> RunReport {
    let plan = make_plan(campaign, seed);
    let directory = tempfile::tempdir().unwrap();

    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    let case = runtime.block_on(execute(&plan, flaw, directory.path(), proxy));

    let outcome = RunOutcome { phases: case.phases.clone(), ..RunOutcome::default() };
    judge(Some(&plan), RunRecord::new(Some(Ok(&case)), &Default::default(), outcome), Request::default())
}

/// Runs the workload and the final reads.
async fn execute(plan: &Plan, flaw: Option<Flaw>, directory: &Path, proxy: Proxy<'_>) -> Case {
    let store = Arc::new(Store::new(flaw, plan.seed, plan.phases.load_ms()));
    let history = Arc::new(History::new(directory));
    let load = Load::from_plan(plan);
    let factory = ClientFactory::new(plan);
    let connect = |slot: (u64, u64), settings, operations| {
        let is_final_reader = slot.0 >= u64::from(plan.workload.clients());
        factory.client(slot, settings, operations, proxy(Connection::new(store.clone()), is_final_reader))
    };

    let mut clients = JoinSet::new();
    for (slot, operations) in operations_by_client(plan) {
        let client = connect((u64::from(slot), load.slots()), load.settings(), operations);
        clients.spawn(drive(client, history.clone(), load.timeout(), plan.phases.load_ms()));
    }
    store.run_incident().await;
    clients.join_all().await;

    store.restart();
    let load_ended = history.now();
    read_final_state(plan, &*history, connect).await.unwrap();

    let phase = |name: &str, from, to| Phase { name: name.to_owned(), from, to };
    let phases = vec![phase("warmup", 0, load_ended), phase("final-reads", load_ended, history.now())];
    Case { phases, ..history.case().await.unwrap() }
}

/// Runs one client until the workload ends.
async fn drive(mut client: impl Client, history: Arc<History>, timeout: Duration, load_ms: u64) {
    while history.start.elapsed() < Duration::from_millis(load_ms) {
        match client.next(history.now()) {
            Next::Done => return,
            Next::Wait { until } => tokio::time::sleep_until(history.start + Duration::from_nanos(until)).await,
            Next::Start((invocation, call)) => {
                history.record(invocation).unwrap();
                history.record(client.call(call, timeout).await).unwrap();
            }
        }
    }
}
