//! A client's driver and its unreliable connection to a store.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use serde_json::Value;

use super::node::Node;
use super::streams::Consumer;
use super::{Flaw, NODES, Store, delay, objects, streams, transactions};
use crate::Answer;
use crate::clients::Session;
use crate::request::Request;

const RETRY_DELAY_MS: u64 = 20;
/// One in this many lost messages ends in a timeout. The others end in a connection reset.
const LOSSES_PER_TIMEOUT: u64 = 10;

/// A connection on which 2% of the requests are rejected, 2% are lost, and 2% lose their response.
pub(crate) struct Connection {
    store: Arc<Store>,
    consumer: Consumer,
}

impl Connection {
    pub(crate) fn new(store: Arc<Store>) -> Connection {
        Connection { store, consumer: Consumer::default() }
    }

    async fn send(&mut self, node: NodeId, request: &Request) -> Answer {
        match self.store.random_below(100) {
            0 | 1 => Answer::Fail("the node is overloaded".to_owned()),
            2 | 3 => self.lose_request(request).await,
            4 | 5 => self.lose_response(node, request).await,
            _ => self.round_trip(node, request).await,
        }
    }

    async fn lose_request(&mut self, request: &Request) -> Answer {
        if self.store.flaw == Some(Flaw::AcknowledgesLostRequest) && !is_delivery(request) {
            return Answer::Ok(Value::Null);
        }

        self.disconnect().await
    }

    async fn lose_response(&mut self, node: NodeId, request: &Request) -> Answer {
        // The store delivers elements and events again unless the client acknowledges them.
        if is_delivery(request) {
            return self.disconnect().await;
        }

        self.round_trip(node, request).await;

        match self.store.flaw {
            Some(Flaw::FailsLostResponse) => Answer::Fail("connection reset".to_owned()),
            Some(Flaw::RetriesLostResponse) => {
                delay(RETRY_DELAY_MS).await;
                self.round_trip(node, request).await
            }
            _ => self.disconnect().await,
        }
    }

    async fn disconnect(&mut self) -> Answer {
        if self.store.random_below(LOSSES_PER_TIMEOUT) == 0 {
            return std::future::pending().await;
        }

        self.consumer.disconnect();
        Answer::Unknown("connection reset".to_owned())
    }

    async fn round_trip(&mut self, node: NodeId, request: &Request) -> Answer {
        let node = Node { store: &self.store, index: u64::from(node.0) % NODES };
        self.store.step().await;

        let reply = match (request.data, request.f) {
            (_, "txn") => transactions::txn(node, request).await,
            (_, "final-watch") => self.consumer.watch(node, &request.key).await,
            (_, "revision") => Ok(streams::revision(node)),
            ("log", "send") => streams::send(node, request).await,
            ("log", "poll") => Ok(self.consumer.poll(node, &request.value)),
            ("bank", _) => transactions::bank(node, request).await,
            _ => objects::execute(node, request).await,
        };

        self.store.step().await;
        reply.map_or_else(|reason| Answer::Fail(reason.to_owned()), Answer::Ok)
    }
}

impl Session for Connection {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        self.send(node, request).boxed()
    }

    fn forget(&mut self, _node: NodeId) {
        self.consumer.disconnect();
    }
}

/// Returns whether a request only delivers data to the client.
fn is_delivery(request: &Request) -> bool {
    request.is_read() || matches!(request.f, "dequeue" | "drain" | "poll")
}
