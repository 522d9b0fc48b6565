//! Released forms that current code no longer uses.

use std::sync::Arc;

use hearsay_core::Planted;
use hearsay_core::dissemination::DisseminationConfig;

use crate::world::{self as current, World};

/// The parameters of a [`World`].
#[derive(Clone, Debug)]
pub struct WorldConfig {
    /// The number of nodes. They are numbered from 1.
    pub nodes: u16,
    /// The seed of all random choices.
    pub seed: u64,
    /// The configuration of the gossip layer.
    pub dissemination: Arc<DisseminationConfig>,
    /// The minimum one-way latency of a pair.
    pub latency_min_ms: u64,
    /// The maximum one-way latency of a pair.
    pub latency_max_ms: u64,
    /// The maximum delay until a broken link is detected. The minimum is half of this.
    pub noticed_ms: u64,
    /// The delay until a dial to an unreachable node fails.
    pub dial_failed_ms: u64,
    /// The microseconds that a node takes to send each message, or 0 for no delay. Messages are
    /// sent one at a time, and those not yet sent are lost if the node dies.
    pub sending_us: u64,
    /// The planted bug, if the build supports them.
    pub planted: Planted,
}

impl Default for WorldConfig {
    #[inline]
    fn default() -> WorldConfig {
        WorldConfig {
            nodes: 100,
            seed: 1,
            dissemination: Arc::default(),
            latency_min_ms: 10,
            latency_max_ms: 50,
            noticed_ms: 500,
            dial_failed_ms: 200,
            sending_us: 0,
            planted: Planted::NONE,
        }
    }
}

impl World {
    /// Creates a world in which no node is running.
    #[inline]
    pub fn new(config: WorldConfig) -> World {
        World::empty(current::WorldConfig {
            nodes: config.nodes,
            seed: config.seed,
            dissemination: config.dissemination,
            latency_min_ms: config.latency_min_ms,
            latency_max_ms: config.latency_max_ms,
            noticed_ms: config.noticed_ms,
            dial_failed_ms: config.dial_failed_ms,
            sending_us: config.sending_us,
            planted: config.planted.into(),
        })
    }
}
