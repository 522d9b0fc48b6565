//! Graceful shutdown, as in the real node: the process rejects new requests, answers the accepted
//! ones, syncs its disk, closes its connections and exits.
//!
//! A stopping process is first *draining*: it still handles input until it has answered all
//! accepted requests or a timeout expires. It then ignores input and waits for its last responses
//! to arrive and its disk to sync. Finally it is `Down`. A crash can end the process at any point.

use hearsay_core::{ClientError, ClientErrorKind, ClientResponse, Lane, NodeId};

use crate::connection::{ConnectionId, Frame, Party, Side};
use crate::settings::MILLISECOND;
use crate::world::node::Process;
use crate::world::{Event, World, node_index};

/// The interval between two checks of whether all requests are answered.
const POLL_INTERVAL: u64 = MILLISECOND;
/// The time allowed for draining beyond the request timeout, as in the node's driver.
const DRAIN_MARGIN: u64 = 1_000 * MILLISECOND;
/// The time allowed for the last responses to arrive, as in the real node.
const ACKNOWLEDGED_WITHIN: u64 = 30 * MILLISECOND;

/// The state of a graceful shutdown in progress.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Leaving {
    /// The time at which the shutdown was requested.
    since: u64,
    /// The time at which unanswered requests are abandoned.
    until: u64,
    /// The time by which the last responses have arrived. Once it is set, the process ignores
    /// input.
    exit_at: Option<u64>,
}

/// The result of a graceful shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ShutdownResult {
    /// The time from the request to the exit, in nanoseconds.
    pub(crate) took: u64,
    /// The number of accepted requests that were not answered. Zero corresponds to exit code 0.
    pub(crate) unanswered: u64,
}

impl World {
    /// Starts a graceful shutdown. Returns false if the process is not running or already stopping.
    pub(crate) fn leave(&mut self, id: NodeId) -> bool {
        let now = self.now();
        let until = now + self.request_timeout() + DRAIN_MARGIN;
        let node = &mut self.nodes[node_index(id)];
        if node.process != Process::Running || node.leaving.is_some() {
            return false;
        }
        node.leaving = Some(Leaving { since: now, until, exit_at: None });
        node.last_shutdown = None;
        let starts = node.starts;
        self.queue.push(now, Event::Leaving { node: id, starts });
        true
    }

    /// Finishes the shutdown if the process has drained, and otherwise schedules another check.
    /// `starts` is the node's start count, so a check for an earlier process is ignored.
    pub(crate) fn poll_shutdown(&mut self, id: NodeId, starts: u64) {
        let now = self.now();
        let node = &mut *self.nodes[node_index(id)];
        let Some(leaving) = node.leaving.as_mut() else { return };
        if node.starts != starts {
            return;
        }
        let synced = node.unreleased.is_empty() && node.disk.is_durable(node.disk.last());
        if leaving.exit_at.is_none() && (node.open_requests.is_empty() || leaving.until <= now) {
            leaving.exit_at = Some(now + ACKNOWLEDGED_WITHIN);
        }
        let next = match leaving.exit_at {
            Some(at) if at <= now && synced => return self.finish_shutdown(id),
            Some(at) => at.max(now + POLL_INTERVAL),
            None => now + POLL_INTERVAL,
        };
        self.queue.push(next, Event::Leaving { node: id, starts });
    }

    /// Closes all connections and ends the process.
    fn finish_shutdown(&mut self, id: NodeId) {
        let now = self.now();
        for connection in self.connections.of_node(id) {
            for side in [Side::Dialler, Side::Acceptor] {
                let state = self.connections.get_mut(connection);
                if state.is_some_and(|state| state.is_open(side) && state.party(side) == Party::Node(id)) {
                    self.close(connection, side, false);
                }
            }
        }
        let node = &mut self.nodes[node_index(id)];
        let leaving = node.leaving.expect("the node is shutting down");
        let unanswered = node.open_requests.len() as u64;
        if let Some(replica) = &node.replica {
            // Save the coverage counts (`marks`) before the replica is discarded.
            self.marks.add(&replica.marks());
        }
        node.reset_process();
        node.last_shutdown = Some(ShutdownResult { took: now - leaving.since, unanswered });
    }

    /// Returns whether a stopping process ignores input and only waits for its disk.
    pub(crate) fn ignores_input(&self, id: NodeId) -> bool {
        self.nodes[node_index(id)].leaving.is_some_and(|leaving| leaving.exit_at.is_some())
    }

    /// Responds to a client that the node is stopping and did not accept the request.
    pub(crate) fn refuse_request(&mut self, connection: ConnectionId, id: NodeId, call: u64) {
        let message = format!("{id} is stopping and takes no further requests: ask another node");
        let response = ClientResponse::Failed(ClientError { kind: ClientErrorKind::Unavailable, message });
        let bytes = self.hash.reply(call, &response);
        self.send_frame(connection, Side::Acceptor, Lane::Data, Frame::Response(call, Box::new(response)), bytes);
    }
}
