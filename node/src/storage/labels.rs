//! The *labels* of a store, with which a starting node notices that an operator has exchanged its
//! store or changed its settings.
//!
//! | Label | Identifies | If it differs |
//! |---|---|---|
//! | `cluster` | The name of the cluster | The node refuses to start |
//! | `placement` | The settings that assign keys to nodes | [`Cluster::adapt_store`] decides |

use hearsay_core::{Cluster, ConfigError, NodeId, RecoveredState, WriteBatch};

use crate::storage::store::{Store, StoreError};

const NAMES: [&str; 2] = ["cluster", "placement"];

/// The stored and the current labels, and the changes to the store that their difference requires.
pub(crate) struct Relabeling {
    stored: [Option<u64>; 2],
    current: [u64; 2],
    changes: WriteBatch,
}

impl Relabeling {
    /// Reads the labels of a store that should belong to the cluster `name`.
    pub(crate) fn read(store: &Store, name: &str, cluster: &Cluster) -> Result<Relabeling, StoreError> {
        let [name_hash, placement] = NAMES.map(|label| store.label(label));
        Ok(Relabeling {
            stored: [name_hash?, placement?],
            current: [hash(name), cluster.placement()],
            changes: WriteBatch::default(),
        })
    }

    /// Refuses the store, or adapts its contents in memory.
    pub(crate) fn adapt(
        &mut self,
        cluster: &Cluster,
        node: NodeId,
        contents: &mut RecoveredState,
    ) -> Result<(), ConfigError> {
        let [stored_name, placement] = self.stored;
        let [name, _] = self.current;
        if stored_name.is_some_and(|stored| stored != name) {
            let message = "the store belongs to a cluster with another name\n\
                help: set `data` to this node's own directory or to an empty one";
            return Err(ConfigError(message.to_owned()));
        }
        self.changes = cluster.adapt_store(node, contents, placement)?;
        contents.apply(&self.changes);
        Ok(())
    }

    /// Stores the labels and the changes, once nothing else can prevent the start.
    pub(crate) fn commit(self, store: &Store) -> Result<(), StoreError> {
        if self.stored == self.current.map(Some) {
            return Ok(());
        }
        store.relabel(&Vec::from_iter(NAMES.into_iter().zip(self.current)), &self.changes)
    }
}

fn hash(text: &str) -> u64 {
    u64::from_le_bytes(*blake3::hash(text.as_bytes()).as_bytes().first_chunk().expect("a hash has 32 bytes"))
}
