//! A simulated cluster under direct control, for scenarios that a plan cannot express.
//!
//! The caller sends requests as a single client, kills and starts processes, and advances time. The
//! nodes, links and disks are the same as in a simulated run.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::ConfigError;
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, NodeId, Planted};
use hearsay_faults::ActionError;

use crate::connection::{ConnectionId, Party, Side};
use crate::observe::run_hash::Watch;
use crate::settings::{MILLISECOND, SECOND, Settings};
use crate::world::{ClientEvent, Step, World};

/// The connection timeout, equal to that of real clients.
const CONNECT_TIMEOUT: u64 = SECOND;
/// The maximum number of requests in flight.
const IN_FLIGHT_MAX: usize = 256;

/// A simulated cluster that the caller drives step by step, with a single client.
#[derive(Debug)]
pub struct SimulatedCluster {
    world: World,
    connections: BTreeMap<NodeId, ConnectionId>,
    calls: u64,
}

impl SimulatedCluster {
    /// Creates a cluster and starts every node, without waiting for the nodes to become ready.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid.
    pub fn from_config(config: &ClusterConfig, seed: u64, planted: Planted) -> Result<SimulatedCluster, ConfigError> {
        let world = World::new(config, seed, Settings::default(), Watch::default());
        let mut world = world?.with(planted);
        for &node in &config.members {
            let started = world.start(node);
            assert!(started, "nothing runs in a new world");
        }
        Ok(SimulatedCluster { world, connections: BTreeMap::new(), calls: 0 })
    }

    /// Kills a node's process. Its disk is preserved.
    pub fn kill(&mut self, node: NodeId) {
        self.hang_up(node);
        self.world.kill(node);
    }

    /// Restarts a node that was killed.
    pub fn start(&mut self, node: NodeId) {
        self.world.start(node);
    }

    /// Drops all packets between two nodes, and restores a link that was broken before.
    pub fn break_link(&mut self, one: NodeId, other: NodeId) {
        let [one, other] = [one, other].map(hearsay_faults::Endpoint::Node);
        self.world.wire.block([(one, other), (other, one)].into());
    }

    /// Advances virtual time by `milliseconds`.
    pub fn pass(&mut self, milliseconds: u64) {
        let until = self.world.now() + milliseconds * MILLISECOND;
        while self.world.queue.next_time().is_some_and(|next| next < until) {
            for event in self.step() {
                self.forget_lost(&event);
            }
        }
        self.world.queue.wait_until(until);
    }

    /// Sends requests concurrently, waits at most `timeout_ms` in total, and returns the results in
    /// request order.
    ///
    /// # Errors
    /// A result is an error if its request was not sent or not answered.
    pub fn requests(
        &mut self,
        requests: Vec<(NodeId, ClientRequest)>,
        timeout_ms: u64,
    ) -> Vec<Result<ClientResponse, ActionError>> {
        let nodes: BTreeSet<NodeId> = requests.iter().map(|(node, _)| *node).collect();
        let unreachable: BTreeMap<NodeId, String> =
            nodes.into_iter().filter_map(|node| Some((node, self.connect(node).err()?.0))).collect();

        let mut answers = Vec::with_capacity(requests.len());
        let mut in_flight: BTreeMap<u64, (usize, NodeId)> = BTreeMap::new();
        let mut waiting = requests.into_iter().enumerate();
        let deadline = self.world.now() + timeout_ms * MILLISECOND;
        loop {
            while in_flight.len() < IN_FLIGHT_MAX
                && let Some((index, (node, request))) = waiting.next()
            {
                answers.push(Err(ActionError(format!("{node} did not answer within {timeout_ms} ms"))));
                match (unreachable.get(&node), self.connections.get(&node)) {
                    (None, Some(&connection)) => {
                        self.calls += 1;
                        in_flight.insert(self.calls, (index, node));
                        self.world.send_request(connection, self.calls, request);
                    }
                    (reason, _) => {
                        let reason = reason.map_or("the connection was lost", String::as_str);
                        answers[index] = Err(ActionError(format!("not sent to {node}: {reason}")));
                    }
                }
            }

            if in_flight.is_empty() {
                return answers;
            }
            if self.world.now() >= deadline || self.world.died().is_some() {
                let rest = waiting.map(|(_, (node, _))| Err(ActionError(format!("not sent to {node}: timed out"))));
                answers.extend(rest);
                return answers;
            }

            for event in self.step() {
                self.forget_lost(&event);
                match event {
                    ClientEvent::Response { call, response, .. } => {
                        if let Some((index, _)) = in_flight.remove(&call) {
                            answers[index] = Ok(response);
                        }
                    }
                    ClientEvent::Lost { slot, reason, .. } => in_flight.retain(|_, (index, node)| {
                        let lost = u32::from(node.0) == slot;
                        if lost {
                            answers[*index] = Err(ActionError(format!("unknown: connection lost: {reason}")));
                        }
                        !lost
                    }),
                    ClientEvent::Connected { .. } => {}
                }
            }
        }
    }

    /// Returns a message about the first replica that panicked, if any did.
    pub fn died(&self) -> Option<String> {
        self.world.died().map(|(node, message)| format!("{node} exited unexpectedly: {message}"))
    }

    fn connect(&mut self, node: NodeId) -> Result<(), ActionError> {
        if self.connections.contains_key(&node) {
            return Ok(());
        }
        let connection = self.world.dial(Party::Client(u32::from(node.0)), node);
        let deadline = self.world.now() + CONNECT_TIMEOUT;
        while self.world.now() < deadline && self.world.queue.next_time().is_some() {
            for event in self.step() {
                match event {
                    ClientEvent::Connected { connection: established, .. } if established == connection => {
                        self.connections.insert(node, connection);
                        return Ok(());
                    }
                    ClientEvent::Lost { connection: lost, reason, .. } if lost == connection => {
                        return Err(ActionError(reason.to_owned()));
                    }
                    event => self.forget_lost(&event),
                }
            }
        }
        self.world.close(connection, Side::Dialler, false);
        Err("no answer to the handshake".into())
    }

    fn hang_up(&mut self, node: NodeId) {
        if let Some(connection) = self.connections.remove(&node) {
            self.world.close(connection, Side::Dialler, false);
        }
    }

    fn forget_lost(&mut self, event: &ClientEvent) {
        if let ClientEvent::Lost { connection, .. } = event {
            self.connections.retain(|_, other| other != connection);
        }
    }

    /// Processes one event and returns the resulting client events.
    fn step(&mut self) -> Vec<ClientEvent> {
        match self.world.step() {
            Step::Nothing | Step::World => {}
            Step::Wake(wake) => unreachable!("unexpected wake-up: {wake:?}"),
        }
        std::iter::from_fn(|| self.world.next_client_event()).collect()
    }
}

#[cfg(test)]
mod tests {
    use hearsay_core::{Key, Level, Value};

    use super::*;

    #[test]
    fn running_nodes_answer_requests_and_a_killed_node_does_not() {
        let config = ClusterConfig { members: (1..=3).map(NodeId).collect(), ..ClusterConfig::default() };
        let mut cluster = SimulatedCluster::from_config(&config, 1, Planted::NONE).expect("a cluster");
        cluster.pass(5_000);
        let put = |n: u8| ClientRequest::Put { key: Key(vec![n]), value: Value(vec![n]), level: Level::Quorum };
        // This exceeds `IN_FLIGHT_MAX`.
        let many = (0..600_u16).map(|n| (NodeId(n % 3 + 1), put(n as u8))).collect();
        let answers = cluster.requests(many, 10_000);
        assert_eq!(answers.len(), 600);
        assert!(answers.iter().all(|answer| matches!(answer, Ok(ClientResponse::Written { .. }))), "{answers:?}");
        cluster.kill(NodeId(3));
        let answers = cluster.requests(vec![(NodeId(3), put(1)), (NodeId(1), put(2))], 10_000);
        assert!(answers[0].is_err(), "{answers:?}");
        assert!(matches!(answers[1], Ok(ClientResponse::Written { .. })), "{answers:?}");
        cluster.start(NodeId(3));
        cluster.pass(5_000);
        let answers = cluster.requests(vec![(NodeId(3), ClientRequest::Status)], 10_000);
        assert!(matches!(&answers[0], Ok(ClientResponse::Status(status)) if status.ready), "{answers:?}");
    }
}
