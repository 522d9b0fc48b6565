//! Counters of dissemination. They only grow; nothing in the protocols reads them.

use alloc::collections::BTreeMap;
use alloc::string::String;

use crate::common::counters::counters;

impl DisseminationCounters {
    /// Returns every counter by name.
    pub fn by_name(&self) -> BTreeMap<String, u64> {
        self.named().map(|(name, count)| (name.into(), count)).into()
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
    /// Broadcasts abandoned because their origin is too far ahead or there are too many origins.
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
    /// NEIGHBORs refused.
    neighbors_refused,
    /// Shuffles begun.
    shuffles_sent,
    /// Attempts to reconnect to a lost peer or a contact.
    probes_sent,
    /// Messages ignored because they were malformed or belong to another protocol.
    messages_invalid,
}
