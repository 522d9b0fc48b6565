//! Opens the stores of earlier releases.
//!
//! - A store up to `71eee71` may lack the labels and the watermark. Its placement is inferred from a fingerprint.
//! - The clocks of a store of 0.1.0 contain proxy actors that belong to a view and have no epoch. Such an actor has
//!   stopped before the first floor, and stays in the clocks until a retirement removes it.

use super::cluster::ring_fingerprint;
use super::placement::Placement;
use crate::config::ClusterConfig;
use crate::config::zones::ZoneReplication;
use crate::membership::view_change::view_fingerprint;
use crate::ring::topology::View;
use crate::storage::causal::ActorId;

/// The bit of `life` that marks the proxy actor of a view.
const VIEW_PROXY: u64 = 1 << 63;
/// The number of low bits of `life` that identify such an actor. The bits above them identify its view.
const PROXY_BITS: u32 = 48;

/// Finds the placement of a store that recorded only the fingerprint of the ring in which the node had caught up.
pub(super) fn infer_placement(fingerprint: [u8; 32], config: &ClusterConfig, view: View) -> Option<Placement> {
    let mut candidate = config.clone();
    let no_zones = ZoneReplication::default();
    for vnodes in [config.vnodes].into_iter().chain(1..=ClusterConfig::VNODES_MAX) {
        for replication in 1..=ClusterConfig::REPLICATION_MAX {
            candidate.vnodes = vnodes;
            candidate.replication = replication;
            if view_fingerprint(&ring_fingerprint(&candidate), view) == fingerprint {
                return Some(Placement::of(&candidate, &no_zones));
            }
        }
    }
    // After a ring change, the fingerprint may belong to an earlier view instead of other members.
    let current = Placement::of(config, &no_zones);
    (view == View::INITIAL).then_some(Placement { founders: !current.founders, ..current })
}

impl ActorId {
    /// Returns whether the actor has no epoch, so that every floor covers it.
    pub(crate) fn predates_epochs(self) -> bool {
        self.life & VIEW_PROXY != 0
    }

    /// Returns whether this is the proxy actor of another view, which creates no more dots. One in 32,768 such actors
    /// goes undetected.
    pub(crate) fn is_proxy_of_the_past(self, view: View) -> bool {
        self.predates_epochs() && view_bits(self.life) != view_bits(view.0)
    }

    /// Returns the proxy actor that wrote on behalf of the unreachable `node` in `view`.
    #[cfg(test)]
    pub(crate) fn proxy(node: crate::NodeId, view: View, drawn: u64) -> ActorId {
        ActorId { node, life: VIEW_PROXY | view_bits(view.0) | (drawn & ((1 << PROXY_BITS) - 1)) }
    }
}

fn view_bits(number: u64) -> u64 {
    (number & !VIEW_PROXY) >> PROXY_BITS << PROXY_BITS
}
