//! The network as a state machine: messages go in with the time, and come out at nodes, services and waiting clients.
//!
//! A cut link drops what arrives while it is cut, whenever that was sent. Messages of clients take no time. Invariant: messages that are
//! under way equally long arrive in the order in which they were sent.

use std::collections::{BTreeMap, BTreeSet};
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

use super::message::{Message, address, is_client};
use super::services::Services;
use super::tally::Tally;

/// Messages under way at most. More are lost, as in any network.
const UNDER_WAY_MAX: usize = 100_000;

/// Who the harness itself is among the clients.
pub(super) const HARNESS: &str = "c0";

/// The network.
pub(super) struct Net {
    latency: MaelstromNetwork,
    random: Box<dyn Rng + Send>,
    /// All nodes by name, with those that run.
    nodes: BTreeMap<String, Option<Running>>,
    services: Services,
    /// Requests that wait for an answer, by their `msg_id`.
    calls: BTreeMap<u64, Call>,
    under_way: BTreeMap<(Instant, u64), Message>,
    /// Messages and requests so far.
    numbered: u64,
    blocked: BTreeSet<AddressPair>,
    drops: BTreeMap<AddressPair, u64>,
    /// What the report says of it.
    pub(super) tally: Tally,
}

struct Running {
    /// What it is to read.
    lines: mpsc::Sender<String>,
    start: u64,
    is_ready: bool,
}

struct Call {
    node: String,
    answer: oneshot::Sender<Value>,
}

impl Net {
    /// One between these nodes, of which none runs yet.
    pub(super) fn new(latency: MaelstromNetwork, nodes: &[NodeId], seed: u64) -> Net {
        Net {
            latency,
            random: Box::new(stream(seed, "maelstrom", 0)),
            nodes: nodes.iter().map(|node| (node.to_string(), None)).collect(),
            services: Services::default(),
            calls: BTreeMap::new(),
            under_way: BTreeMap::new(),
            numbered: 0,
            blocked: BTreeSet::new(),
            drops: BTreeMap::new(),
            tally: Tally::default(),
        }
    }

    /// The names of all nodes, ascending by number.
    pub(super) fn names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.nodes.keys().map(String::as_str).collect();
        names.sort_by_key(|name| (name.len(), *name));
        names
    }

    // Nodes come and go.

    /// A node runs, and reads these lines; which start it is.
    pub(super) fn connect(&mut self, node: &str, lines: mpsc::Sender<String>) -> u64 {
        self.numbered += 1;
        let running = Running { lines, start: self.numbered, is_ready: false };
        self.nodes.insert(node.to_owned(), Some(running));
        self.numbered
    }

    /// A node has answered what it has to answer before it serves.
    pub(super) fn ready(&mut self, node: &str, start: u64) {
        if let Some(running) = self.running(node, start) {
            running.is_ready = true;
        }
    }

    /// A node has ended. Nobody will answer what it was asked.
    pub(super) fn disconnect(&mut self, node: &str, start: u64) {
        if self.running(node, start).is_some() {
            self.nodes.insert(node.to_owned(), None);
            self.calls.retain(|_, call| call.node != node);
        }
    }

    fn running(&mut self, node: &str, start: u64) -> Option<&mut Running> {
        self.nodes.get_mut(node)?.as_mut().filter(|running| running.start == start)
    }

    /// Why a node does not serve.
    pub(super) fn serves(&self, node: &str) -> Result<(), String> {
        match self.nodes.get(node).and_then(Option::as_ref) {
            None => Err(format!("{node} is not running")),
            Some(running) if !running.is_ready => Err(format!("{node} has not replied to `init` yet")),
            Some(_) => Ok(()),
        }
    }

    // Messages.

    /// Asks a node something. The answer never comes if the node ends before.
    pub(super) fn ask(&mut self, client: &str, node: &str, mut body: Value, now: Instant) -> oneshot::Receiver<Value> {
        let (answer, answered) = oneshot::channel();
        self.numbered += 1;
        body["msg_id"] = json!(self.numbered);
        self.calls.insert(self.numbered, Call { node: node.to_owned(), answer });
        self.send(Message { src: client.to_owned(), dest: node.to_owned(), body }, now);
        answered
    }

    /// Takes what a node has printed.
    pub(super) fn hear(&mut self, node: &str, line: &str, now: Instant) {
        let problem = match Message::parse(line) {
            Err(problem) => problem,
            Ok(message) if message.src != node => format!("a message with the wrong source `{}`", message.src),
            Ok(message) if !self.knows(&message.dest) => {
                format!("a message to the unknown destination `{}`", message.dest)
            }
            Ok(message) => return self.send(message, now),
        };
        self.tally.complain(node, &problem, line);
    }

    fn knows(&self, name: &str) -> bool {
        self.nodes.contains_key(name) || is_client(name) || Services::NAMES.contains(&name)
    }

    fn send(&mut self, message: Message, now: Instant) {
        if message.src != HARNESS && message.dest != HARNESS {
            self.tally.count(&message);
        }
        let takes = if message.involves_client() { Duration::ZERO } else { self.draw_latency() };
        if takes.is_zero() {
            return self.deliver(message, now);
        }
        if self.under_way.len() >= UNDER_WAY_MAX {
            self.tally.overflowed += 1;
            return;
        }
        self.numbered += 1;
        self.under_way.insert((now + takes, self.numbered), message);
    }

    fn draw_latency(&mut self) -> Duration {
        let mean = f64::from(self.latency.latency_ms) / 1e3;
        let share = match self.latency.latency_dist {
            LatencyDistribution::Constant => 1.0,
            LatencyDistribution::Uniform => self.random.random_range(0.0..2.0),
            LatencyDistribution::Exponential => -self.random.random_range(f64::MIN_POSITIVE..1.0).ln(),
        };
        Duration::from_secs_f64(mean * share)
    }

    /// Delivers what is due. When the next message is.
    pub(super) fn deliver_due(&mut self, now: Instant) -> Option<Instant> {
        loop {
            let first = self.under_way.first_entry()?;
            let due = first.key().0;
            if due > now {
                return Some(due);
            }
            let message = first.remove();
            self.deliver(message, now);
        }
    }

    fn deliver(&mut self, message: Message, now: Instant) {
        let pair = address(&message.src).zip(address(&message.dest));
        if let Some(pair) = pair.filter(|pair| self.blocked.contains(pair)) {
            *self.drops.entry(pair).or_default() += 1;
            return;
        }
        if let Some(node) = self.nodes.get(&message.dest) {
            // Who does not run gets nothing, and is told nothing later.
            let sent = node.as_ref().map_or(Ok(()), |running| running.lines.try_send(message.line()));
            self.tally.overflowed += u64::from(matches!(sent, Err(mpsc::error::TrySendError::Full(_))));
        } else if is_client(&message.dest) {
            let call = message.body["in_reply_to"].as_u64().and_then(|id| self.calls.remove(&id));
            // Nobody waits any more for an answer that comes late, or twice.
            let _ = call.map(|call| call.answer.send(message.body));
        } else if let Some(answer) = self.services.answer(&message, &mut *self.random) {
            self.send(answer, now);
        }
    }

    // Cut links.

    /// Cuts exactly these links. A message is tried on each new one, so that it is known to be cut even where its ends have nothing to say.
    pub(super) fn block(&mut self, blocked: &BTreeSet<AddressPair>, now: Instant) {
        let new: Vec<AddressPair> = blocked.difference(&self.blocked).copied().collect();
        self.blocked.clone_from(blocked);
        let name = |address| match addresses::owner(address) {
            Some(Endpoint::Node(node)) => node.to_string(),
            Some(Endpoint::Clients) | None => HARNESS.to_owned(),
        };
        for (from, to) in new {
            self.deliver(Message { src: name(from), dest: name(to), body: json!({ "type": "probe" }) }, now);
        }
    }

    /// The links that are cut.
    pub(super) fn blocked(&self) -> &BTreeSet<AddressPair> {
        &self.blocked
    }

    /// Messages that each cut link dropped so far.
    pub(super) fn drops(&self) -> &BTreeMap<AddressPair, u64> {
        &self.drops
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEAN_MS: u32 = 10;

    /// Two nodes that run and serve, and what they are given to read.
    fn net() -> (Net, [mpsc::Receiver<String>; 2]) {
        let latency = MaelstromNetwork { latency_ms: MEAN_MS, ..MaelstromNetwork::default() };
        let mut net = Net::new(latency, &[NodeId(1), NodeId(2)], 7);
        let read = ["n1", "n2"].map(|node| {
            let (lines, read) = mpsc::channel(8);
            let start = net.connect(node, lines);
            net.ready(node, start);
            read
        });
        (net, read)
    }

    fn said(to: &str, number: u64) -> String {
        Message { src: "n1".to_owned(), dest: to.to_owned(), body: json!({ "type": "x", "number": number }) }.line()
    }

    fn ms(number: u32) -> Duration {
        Duration::from_millis(number.into())
    }

    #[test]
    fn messages_between_nodes_take_their_time_and_stay_in_order() {
        let ((mut net, [_, mut second]), now) = (net(), Instant::now());
        for number in 0..3 {
            net.hear("n1", &said("n2", number), now);
        }
        assert_eq!(net.deliver_due(now), Some(now + ms(MEAN_MS)));
        assert!(second.try_recv().is_err());
        assert_eq!(net.deliver_due(now + ms(MEAN_MS)), None);
        let read: Vec<String> = std::iter::from_fn(|| second.try_recv().ok()).collect();
        assert_eq!(read, [0, 1, 2].map(|number| said("n2", number)));
    }

    #[test]
    fn a_cut_link_drops_what_arrives_and_has_been_tried() {
        let ((mut net, [_, mut second]), now) = (net(), Instant::now());
        let there = (addresses::node(NodeId(1)), addresses::node(NodeId(2)));
        net.hear("n1", &said("n2", 1), now);
        net.block(&BTreeSet::from([there]), now);
        assert_eq!(net.drops()[&there], 1);
        net.deliver_due(now + ms(MEAN_MS));
        assert_eq!((net.drops()[&there], second.try_recv().ok()), (2, None));
        net.block(&BTreeSet::new(), now);
        net.hear("n1", &said("n2", 2), now);
        net.deliver_due(now + ms(MEAN_MS));
        assert_eq!(second.try_recv(), Ok(said("n2", 2)));
    }

    #[test]
    fn clients_get_their_answer_once_and_hear_of_nodes_that_end() {
        let ((mut net, [mut first, _]), now) = (net(), Instant::now());
        let mut answered = net.ask("c1", "n1", json!({ "type": "read" }), now);
        let id = Message::parse(&first.try_recv().unwrap()).unwrap().body["msg_id"].clone();
        let answer = json!({ "src": "n1", "dest": "c1", "body": { "type": "read_ok", "in_reply_to": id } }).to_string();
        net.hear("n1", &answer, now);
        net.hear("n1", &answer, now);
        assert_eq!(answered.try_recv().unwrap()["type"], "read_ok");
        let mut lost = net.ask("c1", "n1", json!({ "type": "read" }), now);
        let start = net.nodes["n1"].as_ref().unwrap().start;
        net.disconnect("n1", start - 1);
        assert_eq!((net.serves("n1"), lost.try_recv()), (Ok(()), Err(oneshot::error::TryRecvError::Empty)));
        net.disconnect("n1", start);
        assert_eq!(lost.try_recv(), Err(oneshot::error::TryRecvError::Closed));
        assert_eq!(net.serves("n1"), Err("n1 is not running".to_owned()));
    }

    #[test]
    fn what_is_no_message_is_told_with_its_line() {
        let ((mut net, _read), now) = (net(), Instant::now());
        for line in ["hello", &said("n9", 1), &said("n2", 1).replace(r#""src":"n1""#, r#""src":"n2""#)] {
            net.hear("n1", line, now);
        }
        let notes = net.tally.notes();
        for (note, expected) in
            notes.iter().zip(["not a valid message", "unknown destination `n9`", "wrong source `n2`"])
        {
            assert!(note.starts_with("n1 sent") && note.contains(expected), "{note}");
        }
        assert_eq!(notes.len(), 3, "{notes:?}");
    }

    #[test]
    fn services_answer_after_the_latency_of_both_ways() {
        let ((mut net, [mut first, _]), now) = (net(), Instant::now());
        let ask = json!({ "src": "n1", "dest": "lin-tso", "body": { "type": "ts", "msg_id": 5 } });
        net.hear("n1", &ask.to_string(), now);
        assert_eq!(net.deliver_due(now + ms(MEAN_MS)), Some(now + ms(2 * MEAN_MS)));
        net.deliver_due(now + ms(2 * MEAN_MS));
        assert!(first.try_recv().unwrap().contains(r#""ts":0"#));
    }
}
