//! All numbers of a link, and of a client's connection where it is kept alike: times in milliseconds, and how much may wait.
//!
//! What drives a link takes them from here, so none stands anywhere else.

use crate::api::io::Lane;

/// Silence after which a connection is taken for dead.
pub const IDLE_TIMEOUT_MS: u64 = 3_000;
/// The dialling side of a link breaks its silence this often. Heartbeats go over it anyway, in a large cluster every 2.2 s unless the
/// configuration says otherwise: breaking the silence sooner would cost each of dozens of idle links two packets more a second.
pub const KEEP_ALIVE_MS: u64 = 2_300;
/// A client breaks the silence of its connection this often; the node need not.
pub const CLIENT_KEEP_ALIVE_MS: u64 = 1_000;
/// There and back between two nodes, as long as nothing was measured: a LAN. A first packet without an answer is sent again after three
/// times this.
pub const ROUND_TRIP_MS: u64 = 20;
/// How long a handshake may take before the dial is given up.
pub const HANDSHAKE_TIMEOUT_MS: u64 = 2_000;
/// How long the other side may take for its hello after the handshake.
pub const HELLO_TIMEOUT_MS: u64 = 5_000;
/// Between a failed dial and the next; doubles with each up to [`BACK_OFF_MAX_MS`].
pub const BACK_OFF_MIN_MS: u64 = 100;
/// Longest time between a failed dial and the next.
pub const BACK_OFF_MAX_MS: u64 = 1_000;
/// How long the other side's own connection is awaited after it refused ours as a duplicate.
pub const EXPECTATION_MS: u64 = 500;
/// Dials of one node under way at once: bounds the storm when a large cluster starts, or a partition has healed. Hundreds of nodes on one
/// machine that dial all their peers at once only make each other's dials time out.
pub const DIALS_MAX: usize = 8;

/// How long a linked process may take to answer before another one of the same identity, from another address, has its place.
pub const ANSWERS_WITHIN_MS: u64 = 1_000;
/// How often a contested connection is offered: a process that was silent may have a new link meanwhile.
pub const OFFERS_MAX: usize = 3;

/// The lanes of a link, in the order of their priority.
pub const LANES: [Lane; 3] = [Lane::Control, Lane::Data, Lane::Bulk];
/// Frames that may wait in each of the [`LANES`].
pub const LANE_FRAMES_MAX: [usize; 3] = [1_024, 8_192, 1_024];
/// Bytes that may wait in each of the [`LANES`].
pub const LANE_BYTES_MAX: [usize; 3] = [1 << 20, 8 << 20, 4 << 20];

/// A lane's place in [`LANES`], and the byte its stream begins with.
pub fn lane_index(lane: Lane) -> usize {
    match lane {
        Lane::Control => 0,
        Lane::Data => 1,
        Lane::Bulk => 2,
    }
}

/// Whether a lane in which so many frames of so many bytes wait takes another one.
pub fn has_room(lane: Lane, frames: usize, bytes: usize, frame_bytes: usize) -> bool {
    let at = lane_index(lane);
    frames < LANE_FRAMES_MAX[at] && bytes + frame_bytes <= LANE_BYTES_MAX[at]
}
