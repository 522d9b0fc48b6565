//! Detects that another process is using this node's identity. Peers report this when they refuse
//! its connection: see [`super::Verdict::Contested`].
//!
//! A peer that sees two processes with one identity probes the process to which it is already
//! connected, and treats the next acknowledgment as proof that this process is alive. However, an
//! acknowledgment can still be in flight from a process that has just died. The refused node
//! therefore accepts the report only after [`BELIEVED`] consecutive refusals from one peer, and
//! backs off between its attempts.

use crate::common::types::{NodeId, NodeMap};

/// The number of consecutive reports from one peer that confirm a duplicate.
pub const BELIEVED: u32 = 3;

/// Counts each peer's reports of a duplicate since that peer was last linked.
#[derive(Debug, Default)]
pub struct Contest {
    reports: NodeMap<u32>,
}

impl Contest {
    /// Records a report from `peer` that another process has this identity. Returns whether the
    /// duplicate is confirmed.
    pub fn said_by(&mut self, peer: NodeId) -> bool {
        let times = self.reports.entry(peer).or_default();
        *times += 1;
        *times >= BELIEVED
    }

    /// Resets the count for `peer`, which has accepted a link from this process.
    pub fn linked(&mut self, peer: NodeId) {
        self.reports.remove(&peer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_is_confirmed_by_repeated_reports_without_a_link() {
        let mut contest = Contest::default();
        let [first, second] = [1, 2].map(NodeId);
        assert_eq!([first, second, first, second].map(|peer| contest.said_by(peer)), [false; 4], "twice each");
        contest.linked(first);
        assert_eq!(
            [first, first].map(|peer| contest.said_by(peer)),
            [false; 2],
            "a link invalidates the peer's earlier reports"
        );
        assert!(contest.said_by(second), "the third time, and never linked");
        assert!(contest.said_by(first));
    }
}
