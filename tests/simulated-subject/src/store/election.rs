//! Chooses the leader. Majorities keep the data safe, so an election only decides when the store is available.

use std::time::Duration;

use hearsay_core::NodeId;

use super::Store;
use crate::bug::Bug;
use crate::design::Coordination;

/// The time for which a leader may lack a majority before another node replaces it.
const TIMEOUT: Duration = Duration::from_millis(500);

/// A leader that lacks a majority for longer than this is lost for good.
const LONGEST_FAULT: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Election {
    leader: Option<NodeId>,
    /// The latest time at which the leader had a majority.
    confirmed_at: Duration,
}

impl Store {
    /// Returns the leader, if it can answer.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.election.leader.filter(|leader| self.is_serving(*leader))
    }

    /// Confirms the leader, or replaces it by the highest node that has a majority.
    pub(super) fn elect(&mut self) {
        if self.case.design.coordination != Coordination::Leader {
            return;
        }
        if self.election.leader.is_some_and(|leader| self.has_majority(leader)) {
            self.election.confirmed_at = self.now;
        } else if self.has(Bug::NeverFailsOver) && self.election.leader.is_some() {
            if self.now >= self.election.confirmed_at + LONGEST_FAULT && self.ids().any(|it| self.has_majority(it)) {
                self.note_effect("no node took over from a lost leader".to_owned());
            }
        } else if self.now >= self.election.confirmed_at + TIMEOUT {
            let leader = self.ids().filter(|node| self.has_majority(*node)).last();
            self.election = Election { leader, confirmed_at: self.now };
        }
    }

    fn has_majority(&self, node: NodeId) -> bool {
        let voters = self.ids().filter(|voter| self.is_available_to(node, *voter)).count();
        self.is_serving(node) && 2 * voters > self.nodes.len()
    }
}
