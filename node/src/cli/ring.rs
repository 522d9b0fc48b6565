//! `hearsay ring`: shows the ring's members and the progress of changes, or starts a change.

use std::process::ExitCode;

use hearsay_core::{RingReport, StatusReport};

use super::{AskedNode, KvArgs, KvCommand};
use crate::config::Member;

/// Show a node's view of the ring, or change the ring's membership.
///
/// Exit codes: 0 success, 2 the request failed or its outcome is unknown, 64 bad usage.
#[derive(Clone, Debug, clap::Args)]
pub struct RingArgs {
    /// The node to contact.
    #[command(flatten)]
    pub asked: AskedNode,
    /// The change to make. If omitted, the ring is printed.
    #[command(subcommand)]
    pub command: Option<RingCommand>,
}

/// The change to make.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum RingCommand {
    /// Decommission the contacted node: it hands over its ranges, leaves the cluster and exits.
    Leave,
    /// Remove a dead node permanently. The other nodes take over its ranges.
    Remove {
        /// The node to remove.
        id: Member,
    },
}

impl RingArgs {
    /// Sends the request, prints the response and returns the exit code.
    pub fn run(self) -> ExitCode {
        let command = match self.command {
            None => KvCommand::Ring,
            Some(RingCommand::Leave) => KvCommand::Leave,
            Some(RingCommand::Remove { id }) => KvCommand::Remove { node: id },
        };
        KvArgs { asked: self.asked, command }.run()
    }
}

/// Formats a report with one line for each member, followed by the changes in progress.
pub(super) fn text(report: &RingReport) -> String {
    let mut text = String::from("member    phase     ranges  share    address\n");
    for member in &report.members {
        let replaces = member.replaces.map_or(String::new(), |node| format!(", replaces {node}"));
        let address = match member.address.as_slice() {
            [] => "as configured".into(),
            address => String::from_utf8_lossy(address),
        };
        text += &format!(
            "{:<9} {:<9} {:>6}  {:>3}.{:02} %  {address}{replaces}\n",
            member.node.to_string(),
            member.phase.name(),
            member.ranges,
            member.share / 100,
            member.share % 100
        );
    }

    text += &format!(
        "view {:016x} as seen by {}; {} ranges are changing owners\n",
        report.view, report.node, report.ranges_pending
    );

    let (done, all) = report.compared;
    if !report.comparing_with.is_empty() {
        let peers: Vec<String> = report.comparing_with.iter().map(ToString::to_string).collect();
        text += &format!(
            "{} is synchronizing with {}: {} % done, {} ranges not served yet\n",
            report.node,
            peers.join(" "),
            percent(done, all),
            report.ranges_unsure
        );
    }

    let (done, all) = report.taken_over;
    if all > 0 {
        text += &format!(
            "{} is handing over its ranges: {} % done, {done} of {all} nodes have received all their data\n",
            report.node,
            percent(done, all)
        );
    }

    if !report.kept_for.is_empty() {
        let peers: Vec<String> = report.kept_for.iter().map(ToString::to_string).collect();
        text += &format!(
            "{} holds hints for {}, and stays until it has delivered them or passed them to another node\n",
            report.node,
            peers.join(" ")
        );
    }
    text
}

/// Returns a message that names the nodes that block this node from leaving, because they must take
/// over its ranges but are down. Returns an empty string if there are none.
pub(super) fn describe_blocked_handover(status: &StatusReport) -> String {
    // A leaving node reports one such counter for each peer that it waits for.
    let is_awaited = |node| status.counters.contains_key(&format!("ring_awaits_{node}"));
    let down = status.peers.iter().filter(|peer| !peer.alive && is_awaited(peer.peer));
    let down: Vec<String> = down.map(|peer| peer.peer.to_string()).collect();
    if down.is_empty() {
        return String::new();
    }
    format!(
        "{} is waiting for {} (marked down) to take over ranges\nhelp: restart, replace or remove the nodes that are down\n",
        status.node,
        down.join(" ")
    )
}

fn percent(done: u64, all: u64) -> u64 {
    (done * 100).checked_div(all).unwrap_or(100)
}

#[cfg(test)]
mod tests {
    use hearsay_core::ring::topology::Phase;
    use hearsay_core::{MemberReport, NodeId, PeerStatus, WallTime};

    use super::*;

    #[test]
    fn a_report_lists_the_members_and_the_progress_of_a_change() {
        let member = |node, phase, replaces: Option<u16>, address: &[u8]| MemberReport {
            node: NodeId(node),
            phase,
            replaces: replaces.map(NodeId),
            address: address.to_vec(),
            ranges: 12,
            share: 7_503,
        };
        let report = RingReport {
            node: NodeId(4),
            view: 7,
            members: vec![member(1, Phase::Normal, None, b""), member(4, Phase::Entering, Some(2), b"127.0.0.1:7104")],
            ranges_pending: 3,
            ranges_unsure: 5,
            comparing_with: vec![NodeId(1)],
            compared: (3, 4),
            taken_over: (0, 0),
            kept_for: vec![NodeId(3), NodeId(5)],
        };

        let lines: Vec<String> = text(&report).lines().map(str::to_owned).collect();
        assert_eq!(lines[1], "n1        normal        12   75.03 %  as configured");
        assert_eq!(lines[2], "n4        entering      12   75.03 %  127.0.0.1:7104, replaces n2");
        assert_eq!(lines[3], "view 0000000000000007 as seen by n4; 3 ranges are changing owners");
        assert_eq!(lines[4], "n4 is synchronizing with n1: 75 % done, 5 ranges not served yet");
        assert!(
            lines[5].starts_with("n4 holds hints for n3 n5, and stays until it has delivered them"),
            "{}",
            lines[5]
        );
        assert_eq!(lines.len(), 6);
    }

    #[test]
    fn down_nodes_that_block_a_handover_are_named() {
        let peer = |node, alive| PeerStatus { peer: NodeId(node), linked: alive, alive };
        let mut status = StatusReport {
            node: NodeId(1),
            incarnation: 1,
            wall: WallTime(0),
            ready: true,
            catching_up_from: Vec::new(),
            peers: vec![peer(2, true), peer(3, false), peer(4, false)],
            keys: 0,
            state_digest: [0; 32],
            zone: None,
            merkle_roots: Vec::new(),
            counters: [("ring_awaits_n2".to_owned(), 1)].into(),
            overlay: None,
        };
        assert_eq!(describe_blocked_handover(&status), "", "n2 is up, and the other nodes are not awaited");
        status.counters.insert("ring_awaits_n3".to_owned(), 1);
        assert_eq!(
            describe_blocked_handover(&status),
            "n1 is waiting for n3 (marked down) to take over ranges\nhelp: restart, replace or remove the nodes that are down\n"
        );
    }
}
