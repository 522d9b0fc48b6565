//! The released settings and methods of the causal store.

use alloc::sync::Arc;

use super::planted::Planted;
use crate::common::types::NodeId;
use crate::ring::Ring;
use crate::storage::batch::WriteBatch;
use crate::storage::causal::{self as current, CausalContent, CausalStore};

/// The settings of a causal store.
#[derive(Clone, Copy, Debug)]
pub struct CausalConfig {
    /// Depth of the Merkle trees.
    pub merkle_depth: u8,
    /// The maximum number of dots in the log.
    pub log_max: usize,
    /// A planted bug.
    pub planted: Planted,
}

impl CausalStore {
    /// Opens the store of `node` from its disk content. If the disk is empty, this creates an actor
    /// from the incarnation number `life`, which must not have been used before.
    #[inline]
    pub fn open(
        node: NodeId,
        life: u64,
        ring: Arc<Ring>,
        config: CausalConfig,
        content: CausalContent,
        durable: &mut WriteBatch,
    ) -> CausalStore {
        let CausalConfig { merkle_depth, log_max, planted } = config;
        let config = current::CausalConfig { merkle_depth, log_max, planted: planted.into() };
        CausalStore::load(node, life, ring, config, content, durable)
    }

    /// Handles a hint that contained new data. If hints are still awaited, this discards the
    /// comparisons and returns `true`, because an already compared peer may know that the value was
    /// deleted.
    #[deprecated(note = "use `on_nothing_kept`, which restarts the comparisons")]
    #[inline]
    pub fn on_kept_news(&mut self, durable: &mut WriteBatch) -> bool {
        let waits = !self.keepers().is_empty();
        if waits {
            self.forget_comparisons(durable);
        }
        waits
    }
}
