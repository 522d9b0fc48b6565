//! The released interface of the dissemination layer.

use alloc::sync::Arc;

use super::planted::Planted;
use crate::common::types::{NodeId, Time};
use crate::config::dissemination::DisseminationConfig;
use crate::gossip::dissemination::{Dissemination, Effects};

impl Dissemination {
    /// Starts the layer. `members` must be sorted and include this node, `incarnation` must be
    /// unique among this node's starts, and `config` must be valid.
    #[inline]
    pub fn new(
        config: &DisseminationConfig,
        planted: Planted,
        identity: NodeId,
        incarnation: u64,
        members: Arc<[NodeId]>,
        seed: &[u8; 32],
        now: Time,
    ) -> (Dissemination, Effects) {
        Dissemination::boot(config, planted.into(), identity, incarnation, members, seed, now)
    }
}
