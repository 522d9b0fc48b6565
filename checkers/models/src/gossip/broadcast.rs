//! Checks the messages that the nodes of a subject have delivered.
//!
//! `broadcast` is reliable broadcast (Cachin, Guerraoui and Rodrigues, 2011, chapter 3), whose
//! guarantees cover only processes that do not crash. A restarted node counts as a new process. It
//! has *rejoined* once it delivers a message that another node published after the restart, and it
//! *owes* only the messages that are published from then on. It has `converge_within` to rejoin, and
//! owes the later messages in any case. A node that never restarted owes every message.
//!
//! `convergence` is stronger: all nodes, restarted or not, must end with the same messages.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::{Change, Changes};
use super::conclusion::{Conclusion, Findings, seconds};
use super::state::{NodeState, State};
use super::update::{Item, Node};
use super::{BROADCAST, CONVERGENCE};
use crate::verdict::Verdict;
use crate::verdict::kind::Kind;
use hearsay_history::event::Outcome;
use hearsay_history::util::text::counted;

/// The publishes of a history, by message.
type Publishes<'a> = BTreeMap<u64, &'a Change>;

fn publishes(changes: &Changes) -> Publishes<'_> {
    changes.all.iter().filter_map(|change| Some((change.value?, change))).collect()
}

/// Returns each message that a node has ever reported, with the time of the first report.
fn deliveries(node: &NodeState) -> impl Iterator<Item = (u64, u64)> {
    node.first_seen.iter().filter_map(|(item, time)| match item {
        Item::Number(message) => Some((*message, *time)),
        _ => None,
    })
}

/// A node that owes the messages that are published at or after `since`.
struct Process<'a> {
    node: Node,
    name: String,
    state: &'a NodeState,
    since: u64,
}

impl Process<'_> {
    fn delivered_at(&self, message: u64) -> Option<u64> {
        self.state.first_seen.get(&Item::Number(message)).copied()
    }
}

/// Returns the messages that other nodes published after the latest restart of a node.
fn published_after_restart<'a>(
    member: (Node, &NodeState),
    publishes: &Publishes<'a>,
) -> impl Iterator<Item = (u64, &'a Change)> {
    let (node, state) = member;
    let name = node.to_string();
    let restarted = state.restarted.unwrap_or(u64::MAX);
    let all = publishes.iter().map(|(message, publish)| (*message, *publish));
    all.filter(move |(_, publish)| publish.invoked > restarted && publish.node != name)
}

/// Returns the time at which a restarted node was seen to have rejoined.
fn rejoined_at(member: (Node, &NodeState), publishes: &Publishes<'_>) -> Option<u64> {
    let messages = published_after_restart(member, publishes);
    messages.filter_map(|(message, _)| member.1.first_seen.get(&Item::Number(message)).copied()).min()
}

/// Returns a restarted node that has not rejoined, although another node has a message for it.
fn deaf_node(state: &State, publishes: &Publishes<'_>) -> Option<Node> {
    let is_available = |(message, _): (u64, &Change)| state.members().any(|(_, node)| node.has(message));
    let mut absent = state.members().filter(|member| rejoined_at(*member, publishes).is_none());
    absent.find(|member| published_after_restart(*member, publishes).any(is_available)).map(|(node, _)| node)
}

/// Returns the reason why the run does not show that restarted nodes rejoin, if there is one.
fn untested_restart(state: &State, publishes: &Publishes<'_>) -> Option<String> {
    if let Some(node) = deaf_node(state, publishes) {
        return Some(format!(
            "{node} delivered no new message of another node after its latest start, but the workload ended before it had \
             to rejoin. Make `phases.healed` longer than `phases.converge_within`."
        ));
    }

    let (node, _) = state.members().find(|(_, node)| node.restarted.is_some())?;
    state.members().all(|member| rejoined_at(member, publishes).is_none()).then(|| {
        format!(
            "The restart of {node} was not tested, because no other node published afterward. Raise `phases.healed`."
        )
    })
}

/// Returns the nodes that never restarted, have rejoined or should have rejoined.
fn processes<'a>(state: &'a State, publishes: &Publishes<'_>) -> Vec<Process<'a>> {
    let process = |(node, known): (Node, &'a NodeState)| {
        let since = match known.restarted {
            None => 0,
            Some(_) => {
                let is_due = |time: &u64| known.serving_since.is_some_and(|since| state.could_converge(since, *time));
                let due = publishes.values().map(|publish| publish.invoked).filter(is_due);
                due.chain(rejoined_at((node, known), publishes)).min()?
            }
        };
        Some(Process { node, name: node.to_string(), state: known, since })
    };
    state.members().filter_map(process).collect()
}

/// Finds the deliveries of messages that were not published.
fn find_created(state: &State, publishes: &Publishes<'_>, findings: &mut Findings) {
    for (node, node_state) in state.members() {
        for (message, time) in deliveries(node_state) {
            let publish = publishes.get(&message);
            let problem = match publish {
                None => "which was never published",
                Some(publish) if publish.outcome == Outcome::Fail => "although its publish failed",
                Some(publish) if publish.invoked > time => "before it was published",
                Some(_) => continue,
            };
            findings.add(Kind::Created, publish.map(|publish| publish.index), || {
                format!("At {}, {node} had delivered message {message}, {problem}.", seconds(time))
            });
        }
    }
}

/// Evaluates `broadcast` on the answers so far.
fn delivery(state: &State, changes: &Changes) -> Conclusion {
    let mut conclusion = Conclusion::default();
    let publishes = publishes(changes);
    find_created(state, &publishes, &mut conclusion.definite);
    for (node, node_state) in state.members() {
        for item in &node_state.repeated {
            let Item::Number(message) = item else { continue };
            let index = publishes.get(message).map(|publish| publish.index);
            conclusion.definite.add(Kind::Duplicate, index, || format!("{node} delivered message {message} twice."));
        }
    }

    let processes = processes(state, &publishes);
    let mut required = 0;
    let mut missing = 0;
    let mut latencies = Vec::new();
    for (&message, publish) in publishes.iter().filter(|(_, publish)| publish.outcome != Outcome::Fail) {
        let owing: Vec<&Process<'_>> = processes.iter().filter(|process| process.since <= publish.invoked).collect();
        let deliverer = owing.iter().find(|process| process.delivered_at(message).is_some());
        let origin = owing.iter().find(|process| process.name == publish.node && publish.outcome == Outcome::Ok);
        let (witness, reason) = match (deliverer, origin) {
            (Some(process), _) => (process.node, "delivered it"),
            (None, Some(process)) => (process.node, "acknowledged it"),
            (None, None) => continue,
        };

        required += usize::from(owing.len() > 1);
        for process in owing.iter().filter(|process| process.delivered_at(message).is_none()) {
            missing += 1;
            conclusion.pending.add(Kind::Missing, Some(publish.index), || {
                format!(
                    "{} never delivered message {message}, which was published through {} at {} ({}), although \
                     {witness} {reason}. No node involved restarted afterward.",
                    process.node,
                    publish.node,
                    seconds(publish.invoked),
                    publish.index
                )
            });
        }

        let times: Option<Vec<u64>> = owing.iter().map(|process| process.delivered_at(message)).collect();
        let last = times.filter(|times| times.len() > 1).and_then(|times| times.into_iter().max());
        latencies.extend(last.map(|last| last.saturating_sub(publish.invoked)));
    }

    conclusion.count("messages", publishes.len());
    conclusion.count("messages_checked", required);
    conclusion.count("missing", missing);
    conclusion.durations("latency", latencies);

    let vacuous = "There is nothing to check: no message was published while two nodes were running that did not \
         restart later. Make `phases.healed` longer than `phases.converge_within`.";
    conclusion.untested = if required == 0 { Some(vacuous.to_owned()) } else { untested_restart(state, &publishes) };
    conclusion.summary = format!(
        "{required} of {} reached every node that was running from the publish to the end. No delivery was \
         duplicated or unpublished.",
        counted(publishes.len() as u64, "message")
    );
    conclusion
}

/// Evaluates `convergence` on the answers so far.
fn convergence(state: &State, changes: &Changes) -> Conclusion {
    let mut conclusion = Conclusion::default();
    let publishes = publishes(changes);
    find_created(state, &publishes, &mut conclusion.definite);

    let mut messages = BTreeSet::new();
    for (&message, publish) in &publishes {
        let has_not_restarted = |node: &NodeState| node.restarted.is_none_or(|time| time < publish.invoked);
        let is_origin = |node: Node| publish.outcome == Outcome::Ok && node.to_string() == publish.node;
        let holder = state.members().find(|(_, node)| node.has(message));
        let origin = || state.members().find(|(node, state)| is_origin(*node) && has_not_restarted(state));
        let Some((witness, _)) = holder.or_else(origin) else { continue };

        messages.insert(message);
        for (node, _) in state.members().filter(|(_, node)| !node.has(message)) {
            conclusion.pending.add(Kind::Missing, Some(publish.index), || {
                format!(
                    "{node} lacks message {message}, which was published through {} at {} ({}), although {witness} {}.",
                    publish.node,
                    seconds(publish.invoked),
                    publish.index,
                    if holder.is_some() { "has it" } else { "acknowledged it" }
                )
            });
        }
    }

    let nodes = state.members().count();
    conclusion.untested = (messages.is_empty() || nodes < 2)
        .then(|| "There is nothing to compare: fewer than two nodes were polled, or no node has a message.".to_owned());
    let after = conclusion.measure_convergence(state, changes);
    conclusion.summary = format!(
        "All {nodes} nodes had the same {}, {after} after the last publish or fault.",
        counted(messages.len() as u64, "message")
    );
    conclusion
}

/// Returns the verdict of `broadcast`.
pub fn check_delivery(state: &State, changes: &Changes) -> Verdict {
    delivery(state, changes).verdict(BROADCAST, state)
}

/// Returns the verdict of `convergence`.
pub fn check_convergence(state: &State, changes: &Changes) -> Verdict {
    convergence(state, changes).verdict(CONVERGENCE, state)
}

/// Returns whether every owed message is delivered, and no restarted node may still show that it has rejoined.
pub fn is_delivered(state: &State, changes: &Changes) -> bool {
    delivery(state, changes).pending.is_empty() && deaf_node(state, &publishes(changes)).is_none()
}

/// Returns whether the latest answers satisfy `convergence`.
pub fn has_converged(state: &State, changes: &Changes) -> bool {
    convergence(state, changes).pending.is_empty()
}

/// Counts the messages that a running node lacks although another has them, over all nodes.
pub fn messages_missing(state: &State) -> usize {
    let messages: BTreeSet<_> = state.running().flat_map(|(_, node)| node.contents.keys()).collect();
    state.running().map(|(_, node)| messages.len() - node.contents.len()).sum()
}
