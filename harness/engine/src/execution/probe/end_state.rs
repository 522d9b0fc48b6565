//! Builds checker input from the nodes' status after convergence: pending hints, the size of the
//! dot logs, gossip counters and the result of a second anti-entropy exchange.
//!
//! The run collects this data only if the campaign uses a checker that needs it. Like
//! [`crate::convergence`], this module does no I/O.
//!
//! A *hint* is a write that a node stores for an unreachable replica. `dcc` (dotted causal
//! containers) is the conflict mode that keeps concurrent values. In that mode, a *dot* identifies
//! one write, and a node's *dot log* lists the writes that its peers may still lack.

use std::collections::BTreeMap;
use std::time::Duration;

use hearsay_checkers::{DotLog, FinalNode, Gossip, Needs, SecondExchange, find};
use hearsay_core::{ClientResponse, Conflict, NodeId, StatusReport};
use hearsay_plan::{Plan, members_at_end};

use super::Statuses;

/// Returns whether any of the plan's checkers needs the end state.
pub fn is_needed(plan: &Plan) -> bool {
    plan.expect.keys().filter_map(|model| find(model)).any(|checker| checker.properties.needs == Needs::NodeStatus)
}

/// Returns whether the nodes must run a second anti-entropy exchange.
pub fn needs_second_exchange(plan: &Plan) -> bool {
    plan.expect.contains_key("second-exchange-empty")
}

/// The maximum number of exchange rounds to wait for pruning, which normally takes one or two.
const PRUNING_ROUNDS_MAX: u32 = 20;

/// Waits for the nodes to prune their dot logs.
///
/// A node learns which dots it can drop by exchanging with each neighbor in turn, so pruning
/// continues for a short time after the replicas have converged.
#[derive(Debug)]
pub struct Pruning {
    /// The time in which each node exchanges with each of its neighbors.
    round: Duration,
    rounds_left: u32,
    /// The total size of all dot logs at the previous poll.
    logged: u64,
}

impl Pruning {
    /// Creates a waiter that does not wait unless the plan checks `dot-log-bounded`.
    pub fn from_plan(plan: &Plan) -> Pruning {
        let checks_dot_log = plan.expect.contains_key("dot-log-bounded");
        let nodes = u64::try_from(members_at_end(plan).len()).expect("the node count is in range");
        Pruning {
            round: Duration::from_millis(plan.cluster.exchange_interval_ms * nodes),
            rounds_left: if checks_dot_log { PRUNING_ROUNDS_MAX } else { 0 },
            logged: u64::MAX,
        }
    }

    /// Returns the time until the next poll. Returns `None` if the logs are empty, the last round
    /// did not shorten them, or no rounds are left.
    pub fn wait(&mut self, statuses: &Statuses) -> Option<Duration> {
        let logged = statuses.values().flatten().map(|status| read_counter(status, "causal_dots_logged")).sum();
        let keep_waiting = self.rounds_left > 0 && logged > 0 && logged < self.logged;
        self.rounds_left = self.rounds_left.saturating_sub(1);
        self.logged = logged;
        keep_waiting.then_some(self.round)
    }
}

/// Sums the results of a node's second on-demand repair. Returns `None` if the repair did not run.
pub fn second_exchange(answer: &ClientResponse) -> Option<SecondExchange> {
    let ClientResponse::Repaired { done, left_out } = answer else { return None };
    Some(SecondExchange {
        peers: done.len() as u64,
        left_out: left_out.len() as u64,
        ranges_compared: done.iter().map(|report| report.ranges_compared).sum(),
        ranges_differing: done.iter().map(|report| report.ranges_differing).sum(),
        keys_moved: done.iter().map(|report| report.keys_sent + report.keys_received).sum(),
    })
}

/// Returns the end state of each final member of the cluster.
pub fn final_nodes(plan: &Plan, statuses: &Statuses, second: &BTreeMap<NodeId, SecondExchange>) -> Vec<FinalNode> {
    let node = |node: &NodeId| {
        let status = statuses.get(node).and_then(|status| status.as_ref().ok());
        let hints_stored = |status| read_counter(status, "hints_stored") + read_counter(status, "stand_in_writes");
        FinalNode {
            node: node.to_string(),
            hints_pending: status.and_then(|status| status.counters.get("hints_pending").copied()),
            hints_kept: status.map(hints_stored),
            dot_log: match status {
                Some(status) if plan.cluster.conflict == Conflict::Dcc => Some(DotLog {
                    dots: read_counter(status, "causal_dots_logged"),
                    limit: plan.cluster.dot_log_max.into(),
                    seen: read_counter(status, "causal_dots_made") + read_counter(status, "causal_updates_applied"),
                    dropped: read_counter(status, "causal_dots_dropped"),
                }),
                _ => None,
            },
            second_exchange: second.get(node).copied(),
            gossip: if plan.cluster.dissemination.is_some() { status.map(extract_gossip_counters) } else { None },
        }
    };
    members_at_end(plan).iter().map(node).collect()
}

/// Extracts the broadcast counters from a node's status.
fn extract_gossip_counters(status: &StatusReport) -> Gossip {
    let count = |name| read_counter(status, &format!("dissemination_{name}"));
    Gossip {
        delivered: count("delivered"),
        duplicates: count("payloads_duplicate"),
        grafts: count("grafts_sent"),
        control: count("control_sent"),
        evictions: count("evictions"),
        incarnations: read_counter(status, "metadata_incarnations_raised"),
        left: count("entries"),
        flawed: count("flaws") > 0,
    }
}

fn read_counter(status: &StatusReport, name: &str) -> u64 {
    status.counters.get(name).copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use hearsay_core::{RepairReport, WallTime};

    use super::*;

    #[test]
    fn second_exchange_sums_all_peers() {
        let report = |peer, ranges_differing, keys_sent, keys_received| RepairReport {
            peer: NodeId(peer),
            ranges_compared: 8,
            ranges_differing,
            leaves_compared: 0,
            keys_sent,
            keys_received,
            rounds: 1,
        };
        let answer =
            ClientResponse::Repaired { done: vec![report(1, 0, 0, 0), report(2, 1, 3, 4)], left_out: vec![NodeId(3)] };
        let expected =
            SecondExchange { peers: 2, left_out: 1, ranges_compared: 16, ranges_differing: 1, keys_moved: 7 };
        assert_eq!(second_exchange(&answer), Some(expected));
        assert_eq!(second_exchange(&ClientResponse::Replicas(Vec::new())), None);
    }

    #[test]
    fn pruning_waits_while_the_logs_shrink() {
        let statuses = |logged: [u64; 2]| -> Statuses {
            let status = |logged| {
                Ok(StatusReport {
                    node: NodeId(1),
                    incarnation: 1,
                    wall: WallTime(0),
                    ready: true,
                    catching_up_from: Vec::new(),
                    peers: Vec::new(),
                    keys: 0,
                    state_digest: [0; 32],
                    zone: None,
                    merkle_roots: Vec::new(),
                    counters: [("causal_dots_logged".to_owned(), logged)].into_iter().collect(),
                    overlay: None,
                })
            };
            (1..).map(NodeId).zip(logged.map(status)).collect()
        };
        let round = Duration::from_secs(1);
        let polls = |rounds_left, polls: &[[u64; 2]]| {
            let mut pruning = Pruning { round, rounds_left, logged: u64::MAX };
            polls.iter().take_while(|logged| pruning.wait(&statuses(**logged)) == Some(round)).count()
        };
        assert_eq!(polls(9, &[[20, 9], [5, 9], [0, 1], [0, 0], [0, 0]]), 3, "polling stops when all logs are empty");
        assert_eq!(polls(9, &[[20, 9], [5, 9], [5, 9], [0, 0]]), 2, "polling stops when the logs stop shrinking");
        assert_eq!(polls(1, &[[20, 9], [5, 9], [0, 9]]), 1, "polling stops at the round limit");
        assert_eq!(polls(0, &[[20, 9]]), 0, "a limit of zero disables polling");
    }
}
