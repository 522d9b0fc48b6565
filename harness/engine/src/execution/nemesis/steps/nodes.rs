//! Finds the nodes that steps name by their current parts, such as the leader.

use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use hearsay_plan::internal::steps::NodeChoice;

use crate::execution::{ClusterProbe, Context, Deadline, Nemesis, Pauses};
use crate::record::seconds;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Nemesis<'_> {
    /// Replaces the name of a fault with its target, which is known since its injection.
    pub(super) fn with_known_target(&self, choice: &NodeChoice) -> NodeChoice {
        let NodeChoice::Fault(id) = choice else { return choice.clone() };
        let target = self.fault(self.index_of(id)).aimed_nodes().first().copied();
        NodeChoice::Node(target.expect("a valid step names only a fault on one node"))
    }
}

/// Returns the chosen node. It waits for a leader for at most `limit` nanoseconds, and the error describes that wait.
pub(super) async fn find(choice: &NodeChoice, context: Context<'_>, limit: u64) -> Result<NodeId, String> {
    let Context { plan, environment, probe } = context;
    if let NodeChoice::Node(node) = choice {
        return Ok(*node);
    }
    let deadline = Deadline::after(environment, limit);
    let round = async |_| {
        let leader = environment.primitives().leader().await.filter(|leader| is_unaffected(probe, *leader));
        (leader.is_some() || deadline.has_passed()).then_some(leader)
    };
    let Some(leader) = deadline.poll(Pauses::Every(POLL_INTERVAL), round).await else {
        return Err(format!("no node that the faults leave in service became the leader within {}", seconds(limit)));
    };
    if *choice == NodeChoice::Leader {
        return Ok(leader);
    }

    let role = |node: NodeId| plan.subject.as_ref().and_then(|subject| subject.role_of(node)).map(|(name, _)| name);
    let is_follower = |node: &NodeId| *node != leader && role(*node) == role(leader) && is_unaffected(probe, *node);
    probe.members().into_iter().find(is_follower).ok_or_else(|| "a fault affects every follower".to_owned())
}

/// Returns whether a node is in service and reaches a majority of the members.
fn is_unaffected(probe: &ClusterProbe<'_>, node: NodeId) -> bool {
    let active = probe.active();
    let members = probe.members();
    let cut = members.iter().filter(|other| active.cuts(Endpoint::Node(node), Endpoint::Node(**other))).count();
    !active.absent.contains(&node) && 2 * cut < members.len()
}
