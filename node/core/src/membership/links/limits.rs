//! The timeouts and queue limits of peer links and client connections. Times are in milliseconds.
//!
//! A *link* is the connection between two nodes, and to *dial* is to open one. After the handshake,
//! both sides identify themselves with a *hello*. A *lane* is one of the prioritized streams of a
//! link. The real node and the simulator both take their values from this module.

use crate::api::io::Lane;
use crate::config::ClusterConfig;

/// The silence after which a connection is considered dead.
pub const IDLE_TIMEOUT_MS: u64 = 3_000;
/// The longest silence that a link in a large cluster survives.
const IDLE_TIMEOUT_MAX_MS: u64 = 10_000;
/// The interval at which the dialing side of an idle link sends a keep-alive. In a large cluster,
/// heartbeats cross the link every 2.2 s by default. A shorter interval would add two packets per
/// second on each of dozens of idle links.
pub const KEEP_ALIVE_MS: u64 = 2_300;
/// The interval at which a client sends a keep-alive. The node sends none.
pub const CLIENT_KEEP_ALIVE_MS: u64 = 1_000;
/// The initial estimate of the round-trip time, which assumes a LAN. An unanswered first packet is
/// retransmitted after three times this value.
pub const ROUND_TRIP_MS: u64 = 20;
/// How long a handshake may take before the dial is given up.
pub const HANDSHAKE_TIMEOUT_MS: u64 = 2_000;
/// How long the other side may take for its hello after the handshake.
pub const HELLO_TIMEOUT_MS: u64 = 5_000;
/// The initial delay after a failed dial. It doubles with each failure, up to [`BACK_OFF_MAX_MS`].
pub const BACK_OFF_MIN_MS: u64 = 100;
/// Longest time between a failed dial and the next.
pub const BACK_OFF_MAX_MS: u64 = 1_000;
/// The time that a node waits for a peer's connection after the peer has refused the node's own
/// connection as a duplicate.
pub const EXPECTATION_MS: u64 = 500;
/// The maximum number of concurrent dials per node. It bounds the burst when a large cluster starts
/// or a partition heals. Without it, hundreds of nodes on one machine make each other's dials time
/// out.
pub const DIALS_MAX: usize = 8;

/// The time that a linked process has to respond before a process with the same identity at another
/// address replaces it.
pub const ANSWERS_WITHIN_MS: u64 = 1_000;
/// The maximum number of times that a node decides on a connection whose identity is already linked
/// to another process. The decision is repeated because that process may have made a new link while
/// it was being probed.
pub const OFFERS_MAX: usize = 3;

/// The lanes of a link, in the order of their priority.
pub const LANES: [Lane; 3] = [Lane::Control, Lane::Data, Lane::Bulk];
/// Frames that may wait in each of the [`LANES`].
pub const LANE_FRAMES_MAX: [usize; 3] = [1_024, 8_192, 1_024];
/// Bytes that may wait in each of the [`LANES`].
pub const LANE_BYTES_MAX: [usize; 3] = [1 << 20, 8 << 20, 4 << 20];

/// Returns the silence after which a link between two nodes is considered dead.
///
/// Heartbeats are rare in a large cluster, so its links last for the heartbeat timeout. Otherwise a short
/// stall would end thousands of links, and their handshakes would cause the next stall. With rotating probes,
/// a link can be quiet for longer, and the failure detector closes it instead.
pub fn idle_timeout_ms(config: &ClusterConfig) -> u64 {
    if config.rotates_probes() {
        return IDLE_TIMEOUT_MAX_MS;
    }
    if config.is_full_mesh(config.members.len()) {
        return IDLE_TIMEOUT_MS;
    }
    config.heartbeats_ms().1.clamp(IDLE_TIMEOUT_MS, IDLE_TIMEOUT_MAX_MS)
}

/// Returns the silence after which the dialing side of a link sends a keep-alive.
pub fn keep_alive_ms(config: &ClusterConfig) -> u64 {
    if config.rotates_probes() { IDLE_TIMEOUT_MAX_MS - IDLE_TIMEOUT_MS } else { KEEP_ALIVE_MS }
}

/// Returns the index of `lane` in [`LANES`], which is also the first byte of its stream.
pub fn lane_index(lane: Lane) -> usize {
    match lane {
        Lane::Control => 0,
        Lane::Data => 1,
        Lane::Bulk => 2,
    }
}

/// Returns whether a lane with `frames` queued frames totaling `bytes` can accept a frame of
/// `frame_bytes`.
pub fn has_room(lane: Lane, frames: usize, bytes: usize, frame_bytes: usize) -> bool {
    let index = lane_index(lane);
    frames < LANE_FRAMES_MAX[index] && bytes + frame_bytes <= LANE_BYTES_MAX[index]
}
