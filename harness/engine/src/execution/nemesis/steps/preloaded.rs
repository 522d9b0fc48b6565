//! Writes the preloaded keys that the steps use. The history needs these writes, so the preload omits the keys.

use hearsay_faults::HarnessResult;
use hearsay_plan::Preload;
use hearsay_plan::steps::{IntendedOutcome, NodeChoice, Operation, PRELOAD_CLIENT, Step, Task, action};
use hearsay_support::NS_PER_MS;
use serde_json::json;

use super::{Effect, Script};
use crate::execution::Nemesis;
use crate::execution::preload::preloaded_value;

impl<'a> Nemesis<'a> {
    /// Writes the keys, and waits until the replicas and their disks have them.
    pub(super) async fn write_preloaded_keys(&mut self, script: &Script<'a>) -> HarnessResult<Effect> {
        let plan = self.plan;
        let indexes = plan.preloaded_step_keys();
        if indexes.is_empty() {
            return Ok(Effect::Done(String::new()));
        }
        let leader = self.environment.primitives().leader().await;
        let mut servers = leader.into_iter().chain(self.probe.members()).filter(|node| plan.serves_clients(*node));
        let via = NodeChoice::Node(servers.next().expect("an operation of a step has a server"));
        for key in indexes.into_iter().map(Preload::key) {
            let value = preloaded_value(plan, &key);
            let (verb, value) = match plan.workload.name() {
                "list-append" => ("txn", json!([["append", key, value]])),
                "rw-register" => ("txn", json!([["w", key, value]])),
                "set" => ("add", json!(value)),
                _ => ("write", json!(value)),
            };
            let step = Step::new(Task::Operation(Operation {
                client: PRELOAD_CLIENT.to_owned(),
                via: via.clone(),
                verb: verb.to_owned(),
                action: action(plan.workload.name(), verb, &key, &value).expect("a valid plan can write the key"),
                level: plan.subject.is_none().then(|| "all".to_owned()),
                outcome: IntendedOutcome::Ok,
                returns: None,
            }));
            if let Some(operation) = step.operation() {
                script.agreement.borrow_mut().expect_change(self.context(), operation);
            }
            let written = script.requests.complete(&step, via.clone(), self.limit_of(&step));
            if let Some(Effect::Missed(reason) | Effect::Violated(reason)) =
                self.wait_for(self.begin_wait(0), written).await.transpose()?
            {
                return Ok(Effect::Missed(format!("the preloaded key {key} could not be written: {reason}")));
            }
        }

        if plan.subject.is_some() && (plan.has_local_reads() || plan.uses_model("eventual")) {
            let mut agreement = script.agreement.take();
            let awaited = agreement.await_next(self.context(), &[], 0, plan.phases.converge_within_ms * NS_PER_MS);
            // The models report replicas that never get the values.
            self.wait_for(self.begin_wait(0), awaited).await;
            script.agreement.replace(agreement);
        }
        self.environment.end_preload().map(|()| Effect::Done(String::new()))
    }
}
