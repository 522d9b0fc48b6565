//! The driver of the model store, which stands in the place of a client program.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_subjects::{Answer, Request, Session};
use tokio::time::Instant;

use crate::bug::Bug;
use crate::case::{Case, Timing};
use crate::design::Coordination;
use crate::mishandling::Mishandling;
use crate::store::{Key, Reception, SharedStore, Store, TICK, Token, Write, is_write};

/// The time after which the driver gives up on a node that does not respond.
const TIMEOUT: Duration = Duration::from_millis(500);
/// The resolution of Tokio's timers. Shorter latencies accumulate until they reach it.
const WAIT_MIN: Duration = Duration::from_millis(1);
/// The least wait between local reads. A poll sends many of them, and each wait wakes the entire engine.
const POLL_WAIT_MIN: Duration = Duration::from_millis(20);

/// The session of one client.
pub(crate) struct Driver {
    store: SharedStore,
    timing: Timing,
    mishandling: Option<Mishandling>,
    has_tokens: bool,
    /// The versions of each key that the session has read or written.
    tokens: BTreeMap<(Key, Option<NodeId>), Token>,
    /// The newest version of each key that the session has seen. Unlike the tokens, no bug affects it.
    newest: BTreeMap<Key, Write>,
    /// The latency for which the driver has not waited yet.
    owed: Duration,
}

impl Driver {
    pub(crate) fn new(case: &Case, store: SharedStore) -> Driver {
        Driver {
            store,
            timing: case.timing,
            mishandling: case.mishandling,
            has_tokens: case.design.coordination == Coordination::Leaderless && !case.design.needs_operator,
            tokens: BTreeMap::new(),
            newest: BTreeMap::new(),
            owed: Duration::ZERO,
        }
    }

    async fn send(&mut self, node: NodeId, request: &Request) -> Answer {
        let wait_min = if request.f == "read-local" { POLL_WAIT_MIN } else { WAIT_MIN };
        self.wait(self.timing.latency / 2, wait_min).await;
        if let Err(answer) = self.connect(node, request).await {
            if self.store.lock().has(Bug::TokenLostOnReconnect) {
                self.tokens.clear();
            }
            return answer;
        }

        let answer = self.execute(&mut self.store.clone().lock(), node, request);
        let commit = if is_write(request) { self.timing.commit } else { Duration::ZERO };
        self.wait(self.timing.latency / 2 + commit, wait_min).await;
        answer
    }

    async fn wait(&mut self, latency: Duration, wait_min: Duration) {
        self.owed += latency;
        if self.owed >= wait_min {
            let whole = Duration::from_millis(self.owed.as_millis() as u64);
            self.owed -= whole;
            tokio::time::sleep(whole).await;
        }
    }

    /// Waits until a node takes a request. The error is the answer for the client.
    async fn connect(&mut self, node: NodeId, request: &Request) -> Result<(), Answer> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let reception = self.store.lock().receive(node);
            match reception {
                Reception::Accepted => return Ok(()),
                Reception::Refused => return Err(Answer::Fail("connection refused".to_owned())),
                Reception::Silent if Instant::now() < deadline => tokio::time::sleep(2 * TICK).await,
                Reception::Silent => {
                    let mut store = self.store.lock();
                    let token = is_write(request).then(|| self.tokens.get(&(store.key(&request.key), None))).flatten();
                    store.leave_in_socket(node, request, token.cloned().unwrap_or_default());
                    return Err(Answer::Unknown("timed out".to_owned()));
                }
            }
        }
    }

    fn execute(&mut self, store: &mut Store, node: NodeId, request: &Request) -> Answer {
        if !self.has_tokens || request.f == "read-local" {
            return store
                .execute(node, request, &Token::default())
                .map_or_else(Answer::from, |response| Answer::Ok(response.result));
        }
        let key = store.key(&request.key);
        let token = self.tokens.entry((key, store.has(Bug::TokenPerNode).then_some(node))).or_default();
        let response = match store.execute(node, request, token) {
            Ok(response) => response,
            Err(failure) => return failure.into(),
        };

        let stamp = response.version.as_ref().map_or(0, |version| version.stamp);
        token.stamp = stamp.max(token.stamp);
        token.context.extend(response.context);
        match self.newest.get(&key).filter(|newest| newest.stamp > stamp) {
            Some(newest) if newest.value != response.result => {
                store.note_effect(format!("a read of {} through {node} went back in time", request.key));
            }
            Some(_) => {}
            None => self.newest.extend(response.version.map(|version| (key, version))),
        }
        Answer::Ok(response.result)
    }
}

impl Session for Driver {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        let Some(mishandling) = self.mishandling else { return self.send(node, request).boxed() };
        Box::pin(async move {
            match mishandling.apply(request).await {
                Ok(request) => self.send(node, &request).await,
                Err(answer) => answer,
            }
        })
    }

    /// Hearsay kills a client program that it abandons, which ends the session.
    fn forget(&mut self, _node: NodeId) {
        self.tokens.clear();
        self.newest.clear();
    }
}
