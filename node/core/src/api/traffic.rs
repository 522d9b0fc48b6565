//! Counts the messages and framed bytes that a node sends, by message kind.
//!
//! A *driver* is the code that performs a node's I/O, either in a real process or in the simulator.
//! The drivers maintain the counts, because only they know the frame lengths. Both drivers use this
//! module, so their counters agree. A *fallback replica* (`StandIn`) substitutes for an unreachable
//! replica, and a *hint* is a write that is stored for an unreachable replica.

use alloc::format;
use alloc::string::String;

use super::peer::causal::{CausalAnswer, CausalMessage};
use super::peer::{PeerMessage, RatelessReply, RatelessRequest, ReadAnswer, SyncMessage};
use crate::common::types::NodeId;

/// Declares [`MessageKind`] from a list of variants, each with its doc comment and counter name.
macro_rules! message_kinds {
    ($(#[$meaning:meta] $kind:ident = $name:literal,)+) => {
        /// The purpose of a peer message.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum MessageKind {
            $(#[$meaning] $kind,)+
        }

        impl MessageKind {
            /// Every message kind.
            pub const ALL: [MessageKind; [$($name),+].len()] = [$(MessageKind::$kind,)+];

            /// Returns the `NAME` in the counters `sent_NAME_messages` and `sent_NAME_bytes`.
            pub fn name(self) -> &'static str {
                match self { $(MessageKind::$kind => $name,)+ }
            }
        }
    };
}

message_kinds! {
    /// A heartbeat.
    Heartbeat = "heartbeat",
    /// A write or read repair for a replica or fallback replica.
    Write = "write",
    /// Acknowledgement of a write.
    WriteAck = "write_ack",
    /// A request for a version.
    Read = "read",
    /// A request for the digest of a version.
    DigestRead = "digest_read",
    /// A read response with a full version, no version, or a notice of catching up.
    ReadReply = "read_reply",
    /// The digest of a version.
    DigestReply = "digest_reply",
    /// Hints and fallback copies sent to their owner, and scan repairs.
    Merge = "merge",
    /// Acknowledgement of a merge.
    MergeAck = "merge_ack",
    /// A scan, or a page of its answer.
    Scan = "scan",
    /// Merkle exchange: hashes of tree nodes.
    SyncHashes = "sync_hashes",
    /// Merkle exchange: the contents of leaves, and the responses to them.
    SyncLeaves = "sync_leaves",
    /// Merkle exchange: the versions that the responder requested.
    SyncValues = "sync_values",
    /// Exchange of bitmap version vectors.
    Exchange = "exchange",
    /// Writes and deletes handed to a replica that coordinates them.
    Forward = "forward",
    /// Broadcasts and their overlay.
    Dissemination = "dissemination",
    /// Cluster metadata.
    Metadata = "metadata",
    /// The members of the ring, and their recovery from lost disks.
    Ring = "ring",
    /// Rateless reconciliation: coded symbols, and the requests for them.
    SyncSymbols = "sync_symbols",
    /// Rateless reconciliation: the differing buckets and their records.
    SyncBuckets = "sync_buckets",
}

impl PeerMessage {
    /// Returns the kind under which the message is counted.
    pub fn kind(&self) -> MessageKind {
        let read = |digest_only| if digest_only { MessageKind::DigestRead } else { MessageKind::Read };
        match self {
            PeerMessage::Heartbeat | PeerMessage::Swim(_) => MessageKind::Heartbeat,
            PeerMessage::Write { .. } | PeerMessage::StandInWrite { .. } => MessageKind::Write,
            PeerMessage::WriteAck { .. } | PeerMessage::WriteSuperseded { .. } => MessageKind::WriteAck,
            PeerMessage::Read { digest_only, .. } | PeerMessage::StandInRead { digest_only, .. } => read(*digest_only),
            PeerMessage::ReadReply { answer: ReadAnswer::Digest(_), .. } => MessageKind::DigestReply,
            PeerMessage::ReadReply { .. } => MessageKind::ReadReply,
            PeerMessage::Merge { .. } => MessageKind::Merge,
            PeerMessage::MergeAck { .. } => MessageKind::MergeAck,
            PeerMessage::Scan { .. } | PeerMessage::ScanReply { .. } => MessageKind::Scan,
            PeerMessage::Sync(sync) => MessageKind::of_sync(sync),
            PeerMessage::Causal(causal) => match causal {
                CausalMessage::Write { .. } | CausalMessage::StandInWrite { .. } => MessageKind::Write,
                CausalMessage::WriteAck { .. } => MessageKind::WriteAck,
                CausalMessage::Read { digest_only, .. } | CausalMessage::StandInRead { digest_only, .. } => {
                    read(*digest_only)
                }
                CausalMessage::ReadReply { answer: CausalAnswer::Digest(_), .. } => MessageKind::DigestReply,
                CausalMessage::ReadReply { .. } => MessageKind::ReadReply,
                CausalMessage::Forward { .. } | CausalMessage::Forwarded { .. } => MessageKind::Forward,
                CausalMessage::HandOver { .. } => MessageKind::Merge,
                CausalMessage::HandedOver { .. } => MessageKind::MergeAck,
                CausalMessage::Scan { .. } | CausalMessage::ScanReply { .. } => MessageKind::Scan,
                CausalMessage::Exchange(_) => MessageKind::Exchange,
                CausalMessage::Sync(sync) => MessageKind::of_sync(sync),
            },
            PeerMessage::Dissemination(_) => MessageKind::Dissemination,
            PeerMessage::Metadata(_) => MessageKind::Metadata,
            PeerMessage::Ring(_) | PeerMessage::Recovery(_) | PeerMessage::Expiry(_) => MessageKind::Ring,
            PeerMessage::InView { message, .. } | PeerMessage::Answer { message, .. } => message.kind(),
            PeerMessage::Retirement(_) => MessageKind::Exchange,
        }
    }
}

impl MessageKind {
    fn of_sync<V>(message: &SyncMessage<V>) -> MessageKind {
        match message {
            SyncMessage::Nodes { .. } | SyncMessage::NodesDiffer { .. } => MessageKind::SyncHashes,
            SyncMessage::Leaves { .. } | SyncMessage::LeavesReply { .. } => MessageKind::SyncLeaves,
            SyncMessage::Values { .. } | SyncMessage::ValuesAck { .. } => MessageKind::SyncValues,
            SyncMessage::RatelessRequest { request: RatelessRequest::Repair { .. }, .. }
            | SyncMessage::RatelessReply { reply: RatelessReply::Repaired { .. }, .. } => MessageKind::SyncBuckets,
            SyncMessage::RatelessRequest { .. } | SyncMessage::RatelessReply { .. } => MessageKind::SyncSymbols,
        }
    }
}

/// The messages and bytes sent by kind, and the bytes sent to each peer. Lost messages are
/// included.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SentTraffic {
    /// The numbers of messages and of bytes, indexed by message kind.
    kinds: [(u64, u64); MessageKind::ALL.len()],
    /// The bytes sent to each of the first peers. The extra slot detects that there are too many
    /// peers to report.
    links: [(Option<NodeId>, u64); SentTraffic::REPORTED_LINKS_MAX + 1],
}

impl SentTraffic {
    /// A node with more peers than this reports no per-link counters, because their total across
    /// the cluster would grow quadratically.
    const REPORTED_LINKS_MAX: usize = 15;

    /// Counts a message like [`SentTraffic::note`], and adds its bytes to the link to `peer`.
    pub fn note_to(&mut self, peer: NodeId, kind: MessageKind, bytes: u64) {
        self.note(kind, bytes);
        if let Some(link) = self.links.iter_mut().find(|(to, _)| to.is_none_or(|to| to == peer)) {
            *link = (Some(peer), link.1 + bytes);
        }
    }

    /// Counts a message and the size of its frame, including the length prefix and version byte.
    pub fn note(&mut self, kind: MessageKind, bytes: u64) {
        let (messages, sum) = &mut self.kinds[kind as usize];
        *messages += 1;
        *sum += bytes;
    }

    /// Returns the named counters for every kind that was sent, and for each link if there are few
    /// links.
    pub fn by_name(&self) -> impl Iterator<Item = (String, u64)> + '_ {
        let sent = MessageKind::ALL.into_iter().zip(self.kinds).filter(|(_, (messages, _))| *messages > 0);
        let kinds = sent.flat_map(|(kind, (messages, bytes))| {
            let name = kind.name();
            [(format!("sent_{name}_messages"), messages), (format!("sent_{name}_bytes"), bytes)]
        });
        // If the extra slot is in use, there are too many peers, and no link is reported.
        let links = if self.links[SentTraffic::REPORTED_LINKS_MAX].0.is_none() { &self.links[..] } else { &[] };
        kinds.chain(links.iter().filter_map(|(peer, bytes)| Some((format!("link_bytes_to_{}", (*peer)?), *bytes))))
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn every_kind_has_a_unique_index_and_name() {
        let mut sent = SentTraffic::default();
        for (index, kind) in MessageKind::ALL.into_iter().enumerate() {
            assert_eq!(kind as usize, index, "{}", kind.name());
            sent.note(kind, 10 + index as u64);
        }
        let counters: Vec<_> = sent.by_name().collect();
        let names: BTreeSet<_> = counters.iter().map(|(name, _)| name).collect();
        assert_eq!((counters.len(), names.len()), (40, 40));
        assert!(counters.contains(&("sent_exchange_bytes".into(), 23)));
    }

    #[test]
    fn link_counters_are_reported_only_for_few_links() {
        let mut sent = SentTraffic::default();
        let links = |sent: &SentTraffic| sent.by_name().filter(|(name, _)| name.starts_with("link_")).count();
        for peer in 2..=16 {
            sent.note_to(NodeId(peer), MessageKind::Write, 7);
            sent.note_to(NodeId(peer), MessageKind::Heartbeat, 3);
        }
        assert!(sent.by_name().any(|counter| counter == ("link_bytes_to_n2".into(), 10)));
        assert_eq!(links(&sent), 15);
        sent.note_to(NodeId(17), MessageKind::Write, 7);
        assert_eq!(links(&sent), 0);
    }

    #[test]
    fn unsent_kinds_are_omitted() {
        let mut sent = SentTraffic::default();
        let operation = crate::api::peer::OperationId(1);
        for answer in [ReadAnswer::Digest([0; 16]), ReadAnswer::Full(None)] {
            sent.note(PeerMessage::ReadReply { operation, answer }.kind(), 20);
        }
        let names: Vec<_> = sent.by_name().map(|(name, _)| name).collect();
        let expected = [
            "sent_read_reply_messages",
            "sent_read_reply_bytes",
            "sent_digest_reply_messages",
            "sent_digest_reply_bytes",
        ];
        assert_eq!(names, expected);
    }
}
