//! The counters of the dissemination layer, which spreads broadcasts. They only increase, and the
//! protocols never read them.
//!
//! The *origin* of a broadcast is the node that published it, and the *archive* holds recent
//! broadcasts for forwarding. Names in capitals are protocol messages. In Plumtree, GRAFT requests
//! a missing broadcast and adds a link to the broadcast tree, and PRUNE removes a link from it. In
//! HyParView, JOIN and NEIGHBOR ask a peer to add the sender to its *active view*, which is its set
//! of neighbors.

use alloc::collections::BTreeMap;
use alloc::string::String;

use crate::common::collect::by_insertion;
use crate::common::counters::counters;

impl DisseminationCounters {
    /// Returns every counter by name.
    pub fn by_name(&self) -> BTreeMap<String, u64> {
        by_insertion(self.named().map(|(name, count)| (name.into(), count)))
    }
}

counters! {
    /// Every counter of the layer.
    pub struct DisseminationCounters as "";
    /// Broadcasts published here.
    published,
    /// Broadcasts delivered here, own ones included.
    delivered,
    /// Payloads received, including duplicates.
    payloads_received,
    /// Duplicate payloads received.
    payloads_duplicate,
    /// Payloads sent. Each broadcast in a message counts.
    payloads_sent,
    /// Bytes of the messages that carry payloads.
    payload_bytes_sent,
    /// Messages sent that carry no payload.
    control_sent,
    /// Bytes of the messages that carry no payload.
    control_bytes_sent,
    /// Broadcasts that first arrived through the digest exchange.
    delivered_by_exchange,
    /// Broadcasts abandoned because many later ones from their origin arrived first, plus origins
    /// that were forgotten because there were too many.
    given_up,
    /// Broadcasts evicted early from the full archive.
    archive_overflows,
    /// Rumors that this node lost interest in.
    rumors_removed,
    /// GRAFTs sent.
    grafts_sent,
    /// GRAFTs received for broadcasts that are no longer in the archive.
    grafts_in_vain,
    /// PRUNEs sent.
    prunes_sent,
    /// Tree links replaced by a shorter path.
    optimised,
    /// Announced broadcasts that never came.
    missing_expired,
    /// Announcements dropped because too many broadcasts are missing or waiting.
    announcements_dropped,
    /// JOINs received.
    joins_received,
    /// JOINs sent.
    joins_sent,
    /// Neighbors evicted from the active view to admit other peers.
    evictions,
    /// Neighbor swaps that this node started to randomize the overlay.
    swaps,
    /// Neighbors lost because their link broke.
    neighbours_lost,
    /// NEIGHBOR requests that this node refused.
    neighbors_refused,
    /// Exchanges of peer samples (shuffles) that this node started.
    shuffles_sent,
    /// Attempts to reconnect to a lost peer or a contact.
    probes_sent,
    /// Messages ignored because they were malformed or belong to another protocol.
    messages_invalid,
}
