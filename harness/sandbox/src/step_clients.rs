//! Sends the operations of the steps of a scenario. Each client keeps its session between its steps.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};

use anyhow::Context;
use hearsay_engine::client::Next;
use hearsay_engine::load::Load;
use hearsay_engine::{StepRequest, StepResponse};
use hearsay_plan::Plan;

use crate::recorder::{Line, Recorder};
use crate::system::Client;
use crate::testbed::Testbed;

/// The clients of the steps.
pub(crate) struct StepClients<T: Testbed> {
    load: Load,
    /// The clients that have no open operation, by slot.
    idle: RefCell<BTreeMap<u64, T::Client>>,
}

impl<T: Testbed> StepClients<T> {
    pub(crate) fn new(plan: &Plan) -> StepClients<T> {
        StepClients { load: Load::from_plan(plan), idle: RefCell::new(BTreeMap::new()) }
    }

    /// Sends one operation, and records its invocation and its completion.
    pub(crate) async fn perform(
        &self,
        testbed: &T,
        recorder: &Recorder,
        request: StepRequest,
    ) -> anyhow::Result<StepResponse> {
        let slot = request.slot;
        let load = &self.load;
        let known = self.idle.borrow_mut().remove(&slot);
        let mut client =
            known.unwrap_or_else(|| testbed.client((slot, load.slots()), load.settings(), VecDeque::new()));
        client.schedule().context("the clients of this system cannot run steps")?.give(request);
        let Next::Start((invocation, call)) = client.next(recorder.now()) else {
            anyhow::bail!("the client did not start the operation of a step");
        };

        recorder.record(invocation)?;
        let completion = client.call(call, load.timeout()).await;
        let response = match &completion {
            Line::Event(event) => event.into(),
            Line::Record(record) => record.as_ref().into(),
        };
        recorder.record(completion)?;
        self.idle.borrow_mut().insert(slot, client);
        Ok(response)
    }
}
