//! Tracks which nodes accept the clients' writes. Many systems serve reads long before they accept writes.

use hearsay_core::NodeId;
use hearsay_support::internal::SortedMap;

/// The results of the writes through each node.
#[derive(Debug, Default)]
pub(crate) struct WriteService {
    nodes: SortedMap<NodeId, Results>,
}

/// The times at which writes started, in nanoseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Results {
    first_success: Option<u64>,
    last_success: Option<u64>,
    last_failure: Option<u64>,
}

impl WriteService {
    pub(crate) fn record(&mut self, node: NodeId, started: u64, has_succeeded: bool) {
        let results = self.nodes.entry(node).or_default();
        if has_succeeded {
            results.first_success.get_or_insert(started);
            results.last_success = results.last_success.max(Some(started));
        } else {
            results.last_failure = results.last_failure.max(Some(started));
        }
    }

    /// Returns the nodes of a cluster in which every node accepts every write. The result is empty if some
    /// node refuses writes, because the right to write may then move between the nodes.
    pub(crate) fn equal_writers(&self) -> Vec<NodeId> {
        let are_equal = self.nodes.len() > 1 && self.nodes.values().all(|it| it.last_failure < it.first_success);
        self.nodes.keys().copied().filter(|_| are_equal).collect()
    }

    /// If writes have stopped succeeding, and none has succeeded after `since`, returns the time of the latest
    /// failure. Without a `node`, a success at any node counts.
    pub(crate) fn refusal(&self, node: Option<NodeId>, since: u64) -> Option<u64> {
        let selected = || self.nodes.iter().filter(|(other, _)| node.is_none_or(|node| node == **other));
        let success = selected().filter_map(|(_, results)| results.last_success).max()?;
        let failure = selected().filter_map(|(_, results)| results.last_failure).max()?;
        (success < since.min(failure)).then_some(failure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn service(writes: &[(u16, bool)]) -> WriteService {
        let mut service = WriteService::default();
        (0..).zip(writes).for_each(|(time, (node, is_ok))| service.record(NodeId(*node), time, *is_ok));
        service
    }

    #[test]
    fn nodes_are_equal_only_if_each_accepts_every_write_once_it_has_started() {
        assert_eq!(service(&[(1, false), (1, true), (2, true)]).equal_writers(), [NodeId(1), NodeId(2)]);
        assert_eq!(service(&[(1, true), (2, false)]).equal_writers(), [], "a standby");
        assert_eq!(service(&[(1, true), (2, true), (2, false)]).equal_writers(), [], "the leader of some shards");
        assert_eq!(service(&[(1, true)]).equal_writers(), [], "only the primary was used");
    }

    #[test]
    fn a_new_leader_ends_the_refusal_of_the_cluster_but_not_that_of_the_old_leader() {
        assert_eq!(service(&[(1, true), (1, false), (2, false)]).refusal(None, 2), Some(2));

        let replaced = service(&[(1, true), (1, false), (2, true), (1, false)]);
        assert_eq!(replaced.refusal(None, 2), None);
        assert_eq!(replaced.refusal(Some(NodeId(1)), 2), Some(3));
    }
}
