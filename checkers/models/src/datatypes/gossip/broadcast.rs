//! Checks reliable broadcast: every node delivers every message exactly once (Hadzilacos and Toueg,
//! 1994; Cachin, Guerraoui and Rodrigues, *Introduction to Reliable and Secure Distributed
//! Programming*, 2011, chapter 3).
//!
//! The history has these records:
//!
//! - `publish`, `broadcast` or `add` submits a message to the node in `:node`.
//! - `deliver` reports that the node in `:node` delivered a message, a list of messages, or a map
//!   with `:message` and `:hops`.
//! - `read` lists every message that the node has delivered since it started. It does not
//!   contribute to latency.
//! - `crash` lists in `:value` the nodes that crashed. All other nodes are *correct*.
//! - `joined`, from the nemesis, lists in `:value` the nodes that have joined or rejoined the cluster.
//!   They need not deliver the messages that other nodes published earlier.
//!
//! A node name may include its process, as in `n3#2`. Each process then counts as a separate node,
//! and a publish to `n3` belongs to the process that acknowledged it. The properties are:
//!
//! - *No creation* (integrity): a message is delivered only after it was published.
//! - *No duplication*: no node delivers a message twice.
//! - *Validity*: a correct node delivers its own messages.
//! - *Agreement*: if any node delivers a message, every correct node does.
//!
//! The last two are liveness properties, so the history must continue until the messages have
//! spread. A message with an indeterminate publish must be delivered by all correct nodes or by
//! none. Latency runs from the start of the publish to each delivery. The verdict is unknown if
//! nothing was delivered or fewer than two nodes are known.

use std::collections::{BTreeMap, BTreeSet};

use crate::checker::context::Context;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::columns::EventView;
use hearsay_history::event::EventType;
use hearsay_history::recording::Process;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `broadcast` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "broadcast",
    meaning: "Reliable broadcast: every node that does not crash delivers its own acknowledged messages and \
        every message that any other node delivered. No node delivers a message twice, or one that was never \
        published.",
    source: "Hadzilacos and Toueg, 1994; Cachin, Guerraoui and Rodrigues, 2011, chapter 3",
    domain: Domain::Data(|workload| workload.has("deliver"), &OPERATIONS),
    order: TimeOrder::Needed,
    properties: Properties {
        counts: &[("delivered_everywhere", "lost-message"), ("messages_checked", "lost-message")],
        ..Properties::DEFAULT
    },
    check,
};

pub(super) static OPERATIONS: Vocabulary = Vocabulary {
    depends_on_end: true,
    ..Vocabulary::of(&[Signature::any(|op| {
        matches!(op.f(), "publish" | "broadcast" | "add" | "deliver" | "read" | "view" | "crash" | "kill")
    })])
};

fn check(history: &History<'_>, _: &Context<'_>) -> Verdict {
    Broadcast::of(history).check_properties(Verdict::new(CHECKER.name))
}

/// A published message.
struct Message<'r> {
    /// The position of its first publish.
    began: usize,
    publish: EventView<'r>,
    /// Whether some publish of the message succeeded.
    acknowledged: bool,
    /// The node that the message was submitted to, with its process if that is known.
    origin: String,
}

/// The publishes, deliveries and crashes of a history.
#[derive(Default)]
struct Broadcast<'r> {
    messages: BTreeMap<&'r Datum, Message<'r>>,
    /// The position and record of the first delivery, by message and node.
    deliveries: BTreeMap<&'r Datum, BTreeMap<String, (usize, EventView<'r>)>>,
    nodes: BTreeSet<String>,
    crashed: BTreeSet<String>,
    /// The position of the last `joined` record of each node.
    joined: BTreeMap<&'r str, usize>,
    /// Duplicate deliveries: the message, its first delivery and the repeated delivery.
    duplicates: Vec<(&'r Datum, EventView<'r>, EventView<'r>)>,
    /// The total number of deliveries.
    delivered: u64,
    /// The highest hop count with which each message was delivered.
    hops: BTreeMap<&'r Datum, i64>,
}

/// Returns the record's node, or its process if it has none.
fn node_of(record: EventView<'_>) -> String {
    match (record.node(), record.process()) {
        (Some(node), _) => node.to_string(),
        (None, Process::Named(name)) => name.to_string(),
        (None, process) => process.to_string(),
    }
}

/// Returns the nodes that the value of a record names.
fn listed_nodes(record: EventView<'_>) -> impl Iterator<Item = &str> {
    record.value().items().unwrap_or(std::slice::from_ref(record.value())).iter().filter_map(Datum::as_name)
}

/// Returns the messages in a delivery record. Each comes with the number of network hops that it
/// took, if the record has one.
fn parse_messages(value: &Datum) -> Vec<(&Datum, Option<i64>)> {
    match (value.get("message"), value.items()) {
        (Some(message), _) => vec![(message, value.get("hops").and_then(Datum::as_int))],
        (None, Some(items)) => items.iter().flat_map(parse_messages).collect(),
        (None, None) if value.is_nil() => Vec::new(),
        (None, None) => vec![(value, None)],
    }
}

impl<'r> Broadcast<'r> {
    /// Collects the events of a recording in one pass.
    fn of(history: &'r History<'r>) -> Broadcast<'r> {
        let mut all = Broadcast::default();
        for (position, record) in history.events().enumerate() {
            match (record.f(), record.kind()) {
                ("publish" | "broadcast" | "add", EventType::Invoke) => {
                    all.nodes.insert(node_of(record));
                    let origin = node_of(record);
                    let message = Message { began: position, publish: record, acknowledged: false, origin };
                    all.messages.entry(record.value()).or_insert(message);
                }
                ("publish" | "broadcast" | "add", EventType::Ok) => {
                    if let Some(message) = all.messages.get_mut(record.value()) {
                        message.acknowledged = true;
                        let process = node_of(record);
                        if process.contains('#') {
                            message.origin = process;
                        }
                    }
                }
                ("deliver", EventType::Ok) => all.record_deliveries(position, record),
                ("read", EventType::Ok) if record.value().items().is_some() => all.record_deliveries(position, record),
                ("crash" | "kill", _) => all.crashed.extend(listed_nodes(record).map(str::to_owned)),
                ("joined", _) => all.joined.extend(listed_nodes(record).map(|node| (node, position))),
                _ => {}
            }
        }

        // If deliveries name processes, count only those processes as nodes.
        if all.nodes.iter().any(|node| node.contains('#')) {
            all.nodes.retain(|node| node.contains('#'));
        }
        all
    }

    /// Records the delivery of every message that a `deliver` or `read` record lists.
    fn record_deliveries(&mut self, position: usize, record: EventView<'r>) {
        let node = node_of(record);
        for (message, hops) in parse_messages(record.value()) {
            self.delivered += 1;
            let deliverers = self.deliveries.entry(message).or_default();
            match deliverers.get(&node) {
                Some((_, before)) => self.duplicates.push((message, *before, record)),
                None => {
                    deliverers.insert(node.clone(), (position, record));
                }
            }
            if let Some(hops) = hops {
                let last = self.hops.entry(message).or_insert(hops);
                *last = hops.max(*last);
            }
        }
        self.nodes.insert(node);
    }

    /// Returns whether the node of a process joined the cluster after a message was published.
    fn joined_after(&self, process: &str, message: &Message<'_>) -> bool {
        let node = process.split_once('#').map_or(process, |(node, _)| node);
        self.joined.get(node).is_some_and(|&position| position > message.began)
    }

    /// Checks the four properties, and records counts and latencies as evidence.
    fn check_properties(&self, mut verdict: Verdict) -> Verdict {
        let correct: Vec<&String> = self.nodes.difference(&self.crashed).collect();
        // Deliveries without an earlier publish. The flag is true if the publish came later.
        let mut created: Vec<(&Datum, EventView<'_>, bool)> = Vec::new();
        let mut latencies = Vec::new();
        for (message, deliverers) in &self.deliveries {
            for (position, record) in deliverers.values() {
                match self.messages.get(message) {
                    Some(published) if published.began < *position && record.f() == "read" => {}
                    Some(published) if published.began < *position => {
                        latencies.extend(per_key::ms_between(published.publish.time(), record.time()));
                    }
                    published => created.push((message, *record, published.is_some())),
                }
            }
        }

        // A correct node must deliver its own acknowledged messages, and any that another node did.
        let mut validity_violations = Vec::new();
        let mut agreement_violations = Vec::new();
        let no_deliveries = BTreeMap::new();
        for (message, published) in &self.messages {
            let deliverers = self.deliveries.get(message).unwrap_or(&no_deliveries);
            for node in correct.iter().filter(|node| !deliverers.contains_key(node.as_str())) {
                if published.acknowledged && ***node == published.origin {
                    validity_violations.push((*message, *node));
                } else if !deliverers.is_empty() && !self.joined_after(node, published) {
                    agreement_violations.push((*message, *node));
                }
            }
        }

        let everywhere = self.messages.keys().filter(|message| {
            let deliverers = self.deliveries.get(*message).unwrap_or(&no_deliveries);
            correct.iter().all(|node| deliverers.contains_key(node.as_str()))
        });
        verdict.count("messages", self.messages.len() as u64);
        verdict.count("nodes", self.nodes.len() as u64);
        verdict.count("correct_nodes", correct.len() as u64);
        verdict.count("deliveries", self.delivered);
        verdict.count("delivered_everywhere", everywhere.count() as u64);
        verdict.count("duplicates", self.duplicates.len() as u64);
        verdict.count("created", created.len() as u64);
        verdict.count("missing_at_origin", validity_violations.len() as u64);
        verdict.count("missing", agreement_violations.len() as u64);
        per_key::record_distribution(&mut verdict, "latency", latencies);
        if let Some(last_hop) = self.hops.values().max() {
            verdict.measure("last_hop_mean", self.hops.values().sum::<i64>() as f64 / self.hops.len() as f64);
            verdict.measure("last_hop_max", *last_hop as f64);
        }

        if let Some((message, record, published)) = created.first() {
            verdict.found(Kind::Created, created.len() as u64);
            verdict.involve(record.op_index());
            let why =
                if *published { "but no client had begun to publish it yet" } else { "which was never published" };
            let index = record.op_index();
            verdict.explanation.push(format!("Node {} delivered {message} ({index}), {why}.", node_of(*record)));
        }

        if let Some((message, before, record)) = self.duplicates.first() {
            verdict.found(Kind::Duplicate, self.duplicates.len() as u64);
            verdict.involve(before.op_index());
            verdict.involve(record.op_index());
            let first = before.op_index();
            let second = record.op_index();
            verdict
                .explanation
                .push(format!("Node {} delivered {message} twice ({first} and {second}).", node_of(*record)));
        }

        let safety_holds = verdict.kinds.is_empty();
        for (kind, missing, origin) in
            [(Kind::MissingAtOrigin, &validity_violations, true), (Kind::Missing, &agreement_violations, false)]
        {
            let Some((message, node)) = missing.first() else { continue };
            verdict.found(kind, missing.len() as u64);
            verdict.involve(self.messages[message].publish.op_index());
            let delivered = self.deliveries.get(message).and_then(|deliverers| deliverers.first_key_value());
            let why = match (origin, delivered) {
                (false, Some((other, (_, record)))) => format!("node {other} delivered it ({})", record.op_index()),
                _ => "it acknowledged the publish request itself".to_owned(),
            };
            verdict.explanation.push(format!("Node {node} never delivered {message}, although {why}."));
        }

        verdict.violations = verdict.kinds.iter().map(|kind| kind.count).sum();
        if verdict.violations > 0 {
            verdict.liveness = safety_holds;
            verdict.judgement = Judgement::Violated;
            return verdict;
        }

        if self.delivered == 0 || self.nodes.len() < 2 {
            return verdict.unknown(
                Reason::NothingToJudge,
                "There is nothing to check: fewer than two nodes took part, or no message was delivered.",
            );
        }

        let deliveries = capitalized(&counted(self.delivered, "delivery").replace("deliverys", "deliveries"));
        let messages = counted(self.messages.len() as u64, "message");
        verdict.because(
            Judgement::Holds,
            format!(
                "{deliveries} of {messages} at {}; none was duplicated, missing or unpublished.",
                counted(self.nodes.len() as u64, "node")
            ),
        )
    }
}
