//! Tests how the clients of a run record late and malformed results.

use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_checkers::{Case, Outcome};
use hearsay_core::NodeId;
use hearsay_engine::client::Next;
use hearsay_engine::load::{Load, operations_by_client};
use hearsay_plan::{Plan, make_plan, subject};
use hearsay_sandbox::{Client, LiveHistory};
use serde_json::{Value, json};

use super::history::History;
use super::run::campaign;
use crate::Answer;
use crate::client::ClientFactory;
use crate::clients::Session;
use crate::request::Request;

/// A system that returns the same result for every request, after a delay.
struct Constant(Value, Duration);

impl Session for Constant {
    fn ask<'a>(&'a mut self, _: NodeId, _: &'a Request) -> BoxFuture<'a, Answer> {
        tokio::time::sleep_until(tokio::time::Instant::now() + self.1).map(|()| Answer::Ok(self.0.clone())).boxed()
    }

    fn forget(&mut self, _: NodeId) {}
}

fn plan(workload: &str, model: &str) -> Plan {
    make_plan(&campaign(workload, model, ""), 1)
}

/// Runs two operations with a timeout of one second.
async fn run_twice(plan: &Plan, system: Constant) -> Case {
    let directory = tempfile::tempdir().unwrap();
    let load = Load::from_plan(plan);
    let history = History::new(directory.path());
    let (_, mut operations) = operations_by_client(plan).into_iter().next().unwrap();
    for operation in &mut operations {
        operation.at_ms = 0;
    }
    let mut client = ClientFactory::new(plan).client((0, load.slots()), load.settings(), operations, Box::new(system));

    for _ in 0..2 {
        let Next::Start((invocation, call)) = client.next(0) else { panic!("an operation is due") };
        history.record(invocation).unwrap();
        history.record(client.call(call, Duration::from_secs(1)).await).unwrap();
    }

    history.case().await.unwrap()
}

async fn successes(plan: &Plan, system: Constant) -> Vec<bool> {
    let recording = run_twice(plan, system).await.recording.unwrap();
    recording.operations().unwrap().all.iter().map(|operation| operation.is_ok()).collect()
}

#[tokio::test(start_paused = true)]
async fn only_the_first_operation_of_a_client_process_gets_time_to_start() {
    let mut plan = plan("unique-ids: {}", "unique-ids");
    let slow = || Constant(json!(1), Duration::from_secs(3));
    assert_eq!(successes(&plan, slow()).await, [false, false]);

    let subject::Client::Program { shared, .. } = &mut plan.subject.as_mut().unwrap().client else { unreachable!() };
    *shared = false;
    assert_eq!(successes(&plan, slow()).await, [true, false]);
}

#[tokio::test(start_paused = true)]
async fn an_id_that_parsing_has_rounded_is_not_recorded() {
    let plan = plan("unique-ids: {}", "unique-ids");
    for (id, is_exact) in [("18446744073709551615", true), ("18446744073709551617", false), ("[1, 1e30]", false)] {
        let system = Constant(serde_json::from_str(id).unwrap(), Duration::ZERO);
        assert_eq!(successes(&plan, system).await, [is_exact; 2], "{id}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_register_transaction_whose_result_lacks_steps_is_not_successful() {
    let system = Constant(json!([]), Duration::ZERO);
    assert_eq!(successes(&plan("rw-register: {}", "serializable"), system).await, [false; 2]);
}

#[test]
fn locks_with_a_lease_retire_only_on_request() {
    for (settings, retires) in [("", true), ("lease: 2s", false), ("lease: 2s, writes_per_key: 50", true)] {
        let plan = plan(&format!("lock: {{keys: 1, {settings}}}"), "mutex");
        assert_eq!(plan.operations.iter().any(|operation| operation.action.key() != "k0"), retires, "{settings}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_process_that_may_hold_a_session_gets_time_for_a_late_response() {
    for (model, keys, seconds, error) in [
        ("monotonic-reads", "", 3, "the response took more than 1000 ms"),
        ("monotonic-reads", "", 60, "[no-response] no response within 6000 ms"),
        ("monotonic-reads", "session: client", 3, "[no-response] no response within 1000 ms"),
        ("linearizable", "", 3, "[no-response] no response within 1000 ms"),
    ] {
        let mut plan = make_plan(&campaign("register: {}", model, keys), 1);
        plan.subject.as_mut().unwrap().client = subject::Client::Program { command: Vec::new(), shared: false };
        let case = run_twice(&plan, Constant(Value::Null, Duration::from_secs(seconds))).await;
        let second = &case.history.operations[1];
        assert_eq!((second.outcome, second.error.as_deref()), (Outcome::Info, Some(error)), "{model} {keys}");
    }
}
