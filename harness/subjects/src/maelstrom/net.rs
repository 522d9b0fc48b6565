//! The network as a state machine. It accepts messages together with the current time, and
//! delivers them to nodes, services and waiting clients.
//!
//! A partitioned link drops the messages that arrive during the partition, regardless of when they
//! were sent. Messages from and to clients have no latency. As in Maelstrom, latency and partitions
//! depend on the `src` of a message, even if another node forwarded it.
//!
//! Invariant: messages with equal latency arrive in the order in which they were sent.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use hearsay_plan::subject::{LatencyDistribution, MaelstromNetwork};
use hearsay_sandbox::addresses;
use hearsay_sandbox::firewall::AddressPair;
use hearsay_workloads::stream;
use rand::{Rng, RngExt};
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::message::{Message, is_client};
use super::names::NodeNames;
use super::services::Services;
use super::statistics::Statistics;

/// The maximum number of messages in flight. Further messages are lost.
const IN_FLIGHT_MAX: usize = 100_000;

/// The client name that the harness uses for its own requests.
pub(super) const HARNESS: &str = "c0";

/// The state of the network.
pub(super) struct Net {
    settings: MaelstromNetwork,
    random: Box<dyn Rng + Send>,
    pub(super) names: NodeNames,
    running: BTreeMap<NodeId, RunningNode>,
    services: Services,
    /// The last `msg_id` of each client. Every client counts from 1, as in Maelstrom, so a node
    /// cannot rely on a `msg_id` being globally unique.
    last_msg_ids: BTreeMap<String, u64>,
    /// The requests that await a reply, by client and `msg_id`.
    pending: BTreeMap<(String, u64), PendingRequest>,
    /// The delayed messages, by arrival time and sequence number.
    in_flight: BTreeMap<(Instant, u64), Message>,
    /// The last sequence number that was given to a message or an incarnation.
    sequence: u64,
    blocked: BTreeSet<AddressPair>,
    drops: BTreeMap<AddressPair, u64>,
    pub(super) statistics: Statistics,
}

struct RunningNode {
    /// The queue of lines for the node's standard input.
    input: mpsc::Sender<String>,
    /// Distinguishes this process from earlier and later processes of the same node.
    incarnation: u64,
    is_ready: bool,
    /// The messages from other nodes that wait until this process sends its first message. A node
    /// that handles messages concurrently could otherwise reply before it knows its own name.
    held: Option<Vec<Message>>,
}

struct PendingRequest {
    node: NodeId,
    reply: oneshot::Sender<Value>,
}

impl Net {
    /// Creates a network in which no node is running yet.
    pub(super) fn new(settings: MaelstromNetwork, names: NodeNames, seed: u64) -> Net {
        Net {
            settings,
            random: Box::new(stream(seed, "maelstrom", 0)),
            names,
            running: BTreeMap::new(),
            services: Services::default(),
            last_msg_ids: BTreeMap::new(),
            pending: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            sequence: 0,
            blocked: BTreeSet::new(),
            drops: BTreeMap::new(),
            statistics: Statistics::default(),
        }
    }

    /// Registers a new process of a node, and returns its incarnation.
    pub(super) fn connect(&mut self, node: NodeId, input: mpsc::Sender<String>) -> u64 {
        self.sequence += 1;
        self.running
            .insert(node, RunningNode { input, incarnation: self.sequence, is_ready: false, held: Some(Vec::new()) });
        self.sequence
    }

    /// Records that a process has replied to `init` and, if required, to `topology`.
    pub(super) fn mark_ready(&mut self, node: NodeId, incarnation: u64) {
        if let Some(process) = self.process(node, incarnation) {
            process.is_ready = true;
        }
    }

    /// Delivers the messages that were held for a starting node, and stops holding messages for it.
    pub(super) fn release_held_messages(&mut self, node: NodeId, now: Instant) {
        let held = self.running.get_mut(&node).and_then(|process| process.held.take());
        for message in held.into_iter().flatten() {
            self.deliver(message, now);
        }
    }

    /// Records that a process has exited, and cancels the requests that were sent to it.
    pub(super) fn disconnect(&mut self, node: NodeId, incarnation: u64) {
        if self.process(node, incarnation).is_some() {
            self.running.remove(&node);
            self.pending.retain(|_, request| request.node != node);
        }
    }

    fn process(&mut self, node: NodeId, incarnation: u64) -> Option<&mut RunningNode> {
        self.running.get_mut(&node).filter(|process| process.incarnation == incarnation)
    }

    /// Checks that a node can accept client requests.
    ///
    /// # Errors
    /// Returns the reason why it cannot.
    pub(super) fn check_ready(&self, node: NodeId) -> Result<(), String> {
        match self.running.get(&node) {
            None => Err(format!("{node} is not running")),
            Some(process) if !process.is_ready => Err(format!("{node} has not replied to `init` yet")),
            Some(_) => Ok(()),
        }
    }

    /// Sends a request to a node. The returned channel closes if the node exits before it replies.
    pub(super) fn request(
        &mut self,
        client: &str,
        node: NodeId,
        mut body: Value,
        now: Instant,
    ) -> oneshot::Receiver<Value> {
        let (reply, receiver) = oneshot::channel();
        let msg_id = self.last_msg_ids.entry(client.to_owned()).or_default();
        *msg_id += 1;
        body["msg_id"] = json!(*msg_id);
        self.pending.insert((client.to_owned(), *msg_id), PendingRequest { node, reply });
        self.send(Message::new(client, self.names.name(node), body), now);
        receiver
    }

    /// Routes a line that a node printed, or records a protocol error.
    pub(super) fn handle_output(&mut self, node: NodeId, line: &str, now: Instant) {
        let description = match Message::parse(line) {
            Err(description) => description,
            // The source may be any endpoint, because nodes can forward messages unchanged.
            Ok(message) if !self.exists(&message.src) => self.unknown_endpoint("from the unknown source", &message.src),
            Ok(message) if !self.exists(&message.dest) => {
                self.unknown_endpoint("to the unknown destination", &message.dest)
            }
            Ok(message) => {
                if is_client(&message.dest) && !message.body["in_reply_to"].is_u64() {
                    let description = "a message without an integer `in_reply_to` to a client, which ignored it";
                    self.statistics.warn(&node.to_string(), description, line);
                }
                self.release_held_messages(node, now);
                return self.send(message, now);
            }
        };
        self.statistics.protocol_error(&node.to_string(), &description, line);
    }

    fn exists(&self, name: &str) -> bool {
        self.names.id(name).is_some() || is_client(name) || Services::NAMES.contains(&name)
    }

    /// Describes a message with an endpoint that does not exist, and prepares advice for `n0`.
    fn unknown_endpoint(&mut self, role: &str, name: &str) -> String {
        if name == "n0" {
            self.statistics.help.get_or_insert_with(|| self.names.n0_help());
        }
        format!("a message {role} `{name}`")
    }

    fn send(&mut self, message: Message, now: Instant) {
        if message.src != HARNESS && message.dest != HARNESS {
            self.statistics.count(&message);
        }
        let latency = if message.involves_client() { Duration::ZERO } else { self.sample_latency() };
        if latency.is_zero() {
            return self.deliver(message, now);
        }
        if self.in_flight.len() >= IN_FLIGHT_MAX {
            self.statistics.overflowed += 1;
            return;
        }
        self.sequence += 1;
        self.in_flight.insert((now + latency, self.sequence), message);
    }

    fn sample_latency(&mut self) -> Duration {
        let mean = f64::from(self.settings.latency_ms) / 1e3;
        let factor = match self.settings.latency_dist {
            LatencyDistribution::Constant => 1.0,
            LatencyDistribution::Uniform => self.random.random_range(0.0..2.0),
            LatencyDistribution::Exponential => -self.random.random_range(f64::MIN_POSITIVE..1.0).ln(),
        };
        Duration::from_secs_f64(mean * factor)
    }

    /// Delivers the messages that are due, and returns the arrival time of the next message.
    pub(super) fn deliver_due(&mut self, now: Instant) -> Option<Instant> {
        loop {
            let first = self.in_flight.first_entry()?;
            let due = first.key().0;
            if due > now {
                return Some(due);
            }
            let message = first.remove();
            self.deliver(message, now);
        }
    }

    /// Returns the address that firewall rules use for an endpoint. Services have no address,
    /// because partitions do not affect them.
    fn address(&self, name: &str) -> Option<Ipv4Addr> {
        self.names.id(name).map(addresses::node).or_else(|| is_client(name).then_some(addresses::CLIENTS))
    }

    fn deliver(&mut self, message: Message, now: Instant) {
        let link = self.address(&message.src).zip(self.address(&message.dest));
        if let Some(link) = link.filter(|link| self.blocked.contains(link)) {
            *self.drops.entry(link).or_default() += 1;
        } else if let Some(node) = self.names.id(&message.dest) {
            // A message to a node that is not running is lost.
            let Some(process) = self.running.get_mut(&node) else { return };
            if let Some(held) = process.held.as_mut().filter(|held| held.len() < IN_FLIGHT_MAX)
                && self.names.id(&message.src).is_some()
            {
                return held.push(message);
            }
            self.sequence += 1;
            let result = process.input.try_send(message.line(self.sequence));
            self.statistics.overflowed += u64::from(matches!(result, Err(mpsc::error::TrySendError::Full(_))));
        } else if is_client(&message.dest) {
            let msg_id = message.body["in_reply_to"].as_u64();
            // Late and repeated replies are ignored.
            if let Some(request) = msg_id.and_then(|msg_id| self.pending.remove(&(message.dest.clone(), msg_id))) {
                let _ = request.reply.send(message.into_reply());
            }
        } else if let Some(reply) = self.services.handle(&message, &mut *self.random) {
            self.send(reply, now);
        }
    }

    /// Blocks exactly these links.
    ///
    /// A probe message is sent over each newly blocked link. Its loss shows that the partition took
    /// effect, even if the nodes send nothing.
    pub(super) fn block(&mut self, blocked: &BTreeSet<AddressPair>, now: Instant) {
        let new_links: Vec<AddressPair> = blocked.difference(&self.blocked).copied().collect();
        self.blocked.clone_from(blocked);
        for (from, to) in new_links {
            let name = |address| match addresses::owner(address) {
                Some(Endpoint::Node(node)) => self.names.name(node),
                Some(Endpoint::Clients) | None => HARNESS,
            };
            self.deliver(Message::new(name(from), name(to), json!({ "type": "probe" })), now);
        }
    }

    /// Returns the blocked links.
    pub(super) fn blocked(&self) -> &BTreeSet<AddressPair> {
        &self.blocked
    }

    /// Returns the number of messages that each link has dropped.
    pub(super) fn drops(&self) -> &BTreeMap<AddressPair, u64> {
        &self.drops
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LATENCY: Duration = Duration::from_millis(10);
    const N1: NodeId = NodeId(1);
    const N2: NodeId = NodeId(2);

    /// Returns a network of two ready nodes, and the input queue of each node.
    fn net_with_names(names: &[String]) -> (Net, [mpsc::Receiver<String>; 2]) {
        let settings = MaelstromNetwork { latency_ms: 10, ..MaelstromNetwork::default() };
        let mut net = Net::new(settings, NodeNames::new(&[N1, N2], names), 7);
        let inputs = [N1, N2].map(|node| {
            let (sender, input) = mpsc::channel(8);
            let incarnation = net.connect(node, sender);
            net.mark_ready(node, incarnation);
            net.release_held_messages(node, Instant::now());
            input
        });
        (net, inputs)
    }

    fn net() -> (Net, [mpsc::Receiver<String>; 2]) {
        net_with_names(&[])
    }

    fn line(src: &str, dest: &str, number: u64) -> String {
        json!({ "src": src, "dest": dest, "body": { "type": "x", "in_reply_to": number } }).to_string()
    }

    /// Returns the numbers in the messages that a node has received.
    fn received(input: &mut mpsc::Receiver<String>) -> Vec<Value> {
        let lines = std::iter::from_fn(|| input.try_recv().ok());
        lines.map(|line| Message::parse(&line).unwrap().body["in_reply_to"].clone()).collect()
    }

    #[test]
    fn messages_between_nodes_are_delayed_and_stay_in_order() {
        let (mut net, [_, mut second]) = net();
        let now = Instant::now();
        for number in 0..3 {
            net.handle_output(N1, &line("n1", "n2", number), now);
        }
        assert_eq!(net.deliver_due(now), Some(now + LATENCY));
        assert!(second.try_recv().is_err());
        assert_eq!(net.deliver_due(now + LATENCY), None);
        assert_eq!(received(&mut second), [0, 1, 2]);
    }

    #[test]
    fn a_blocked_link_drops_its_probe_and_the_messages_that_arrive() {
        let names = ["n0".to_owned(), "n1".to_owned()];
        let (mut net, [_, mut second]) = net_with_names(&names);
        let now = Instant::now();
        let link = (addresses::node(N1), addresses::node(N2));
        net.handle_output(N1, &line("n0", "n1", 1), now);
        net.block(&BTreeSet::from([link]), now);
        assert_eq!(net.drops()[&link], 1);
        net.deliver_due(now + LATENCY);
        assert_eq!((net.drops()[&link], second.try_recv().ok()), (2, None));
        net.block(&BTreeSet::new(), now);
        net.handle_output(N1, &line("n0", "n1", 2), now);
        net.deliver_due(now + LATENCY);
        assert_eq!(received(&mut second), [2]);
    }

    #[test]
    fn each_client_counts_from_one_and_receives_only_its_own_reply() {
        let (mut net, _inputs) = net();
        let now = Instant::now();
        let [mut first, mut second] = ["c1", "c2"].map(|client| net.request(client, N1, json!({}), now));
        net.handle_output(N1, &line("n1", "c2", 1), now);
        net.handle_output(N1, &line("n1", "c2", 1), now);
        assert_eq!(second.try_recv().unwrap()["type"], "x");
        assert_eq!(first.try_recv(), Err(oneshot::error::TryRecvError::Empty));
    }

    #[test]
    fn a_starting_node_receives_messages_from_peers_after_its_first_message() {
        let (mut net, _inputs) = net();
        let now = Instant::now();
        let (sender, mut input) = mpsc::channel(8);
        net.connect(N2, sender);
        net.handle_output(N1, &line("n1", "n2", 7), now);
        net.deliver_due(now + LATENCY);
        assert!(input.try_recv().is_err());
        net.handle_output(N2, &line("n2", HARNESS, 1), now + LATENCY);
        assert_eq!(received(&mut input), [7]);
    }

    #[test]
    fn the_exit_of_a_node_cancels_its_requests() {
        let (mut net, _inputs) = net();
        let now = Instant::now();
        let mut reply = net.request("c1", N1, json!({ "type": "read" }), now);
        let incarnation = net.running[&N1].incarnation;
        net.disconnect(N1, incarnation - 1);
        assert_eq!((net.check_ready(N1), reply.try_recv()), (Ok(()), Err(oneshot::error::TryRecvError::Empty)));
        net.disconnect(N1, incarnation);
        assert_eq!(reply.try_recv(), Err(oneshot::error::TryRecvError::Closed));
        assert_eq!(net.check_ready(N1), Err("n1 is not running".to_owned()));
    }

    #[test]
    fn invalid_output_is_a_protocol_error() {
        for (output, description) in [
            ("hello".to_owned(), "not a valid message"),
            (line("n1", "n9", 1), "unknown destination `n9`"),
            (line("n9", "n2", 1), "unknown source `n9`"),
            (line("n1", "n0", 1), "--nodes n0,n1`"),
        ] {
            let (mut net, _inputs) = net();
            net.handle_output(N1, &output, Instant::now());
            let problem = net.statistics.protocol_problem().unwrap();
            assert!(problem.contains("n1 sent") && problem.contains(description), "{problem}");
        }
    }

    #[test]
    fn service_replies_have_the_latency_of_a_round_trip() {
        let (mut net, [mut first, _]) = net();
        let now = Instant::now();
        let request = json!({ "src": "n1", "dest": "lin-tso", "body": { "type": "ts", "msg_id": 5 } });
        net.handle_output(N1, &request.to_string(), now);
        assert_eq!(net.deliver_due(now + LATENCY), Some(now + 2 * LATENCY));
        net.deliver_due(now + 2 * LATENCY);
        assert!(first.try_recv().unwrap().contains(r#""ts":0"#));
    }
}
