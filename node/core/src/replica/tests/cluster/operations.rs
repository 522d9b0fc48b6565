//! The actions of an operator on the disks and the settings of a test cluster.

use super::*;

impl TestCluster {
    pub(in crate::replica::tests) fn backup(&self, node: NodeId) -> RecoveredState {
        RecoveredState { entries: self.nodes[&node].disk.entries.clone().into_iter().collect() }
    }

    /// Restarts a node from a backup.
    pub(in crate::replica::tests) fn restore(&mut self, node: NodeId, backup: RecoveredState) {
        self.crash(node);
        self.nodes.get_mut(&node).expect("member").disk.entries = backup.entries.into_iter().collect();
        self.start(node);
    }

    /// Restarts all nodes with other settings, or with the old settings if a node refuses the change.
    /// `is_recorded` is false for the stores of earlier releases.
    pub(in crate::replica::tests) fn reconfigure(
        &mut self,
        config: ClusterConfig,
        is_recorded: bool,
    ) -> Result<(), ConfigError> {
        let previous = Cluster::new(self.config.clone())?.placement();
        let new = Cluster::new(config.clone()).expect("the new settings are valid");
        for node in self.all() {
            self.crash(node);
        }
        let adapt = |node| {
            let mut stored = self.backup(node);
            stored.apply(&new.adapt_store(node, &stored, is_recorded.then_some(previous))?);
            Replica::start(&new, None, self.planted, node, 0, stored.clone(), [0; 32], self.now_of(node))?;
            Ok((node, stored))
        };
        let stores: Result<Vec<_>, ConfigError> = self.all().into_iter().map(adapt).collect();
        let stores = stores.inspect_err(|_| {
            for node in self.all() {
                self.start(node);
            }
        })?;
        self.config = config;
        for (node, stored) in stores {
            self.restore(node, stored);
        }
        Ok(())
    }

    pub(in crate::replica::tests) fn set_replaces(&mut self, node: NodeId, replaces: Option<NodeId>) {
        self.joining.get_mut(&node).expect("the node was added").replaces = replaces;
    }
}
