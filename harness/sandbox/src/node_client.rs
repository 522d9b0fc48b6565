//! Connects the engine's client state machine to real Hearsay nodes.

use std::time::Duration;

use hearsay_core::{ClientRequest, NodeId};
use hearsay_engine::client::{ClientProcess, Next, Schedule};

use super::connections::Connections;
use super::system::Client;
use crate::recorder::Line;

/// A client of Hearsay's own nodes.
#[derive(Debug)]
pub struct NodeClient {
    process: ClientProcess,
    connections: Connections,
}

impl NodeClient {
    pub(super) fn new(process: ClientProcess, connections: Connections) -> NodeClient {
        NodeClient { process, connections }
    }
}

impl Client for NodeClient {
    type Call = (NodeId, ClientRequest);

    fn next(&mut self, now: u64) -> Next<(Line, Self::Call)> {
        match self.process.next(now) {
            Next::Wait { until } => Next::Wait { until },
            Next::Start(call) => Next::Start((call.invocation.into(), (call.node, call.request))),
            Next::Done => Next::Done,
        }
    }

    fn withdraw(&mut self) {
        self.process.withdraw();
    }

    async fn call(&mut self, call: Self::Call, timeout: Duration) -> Line {
        let (node, request) = call;
        if self.process.schedule().step().is_some_and(|step| step.renews_connection) {
            self.connections.discard(node);
        }
        let result = self.connections.call(node, &request, timeout).await;
        let event = self.process.complete(result);
        Line::with_version(event, self.process.version())
    }

    fn schedule(&mut self) -> Option<&mut Schedule> {
        Some(self.process.schedule())
    }

    fn skipped(&self) -> u64 {
        self.process.skipped()
    }

    fn remaining(&self) -> usize {
        self.process.remaining()
    }
}
