//! The built-in campaigns that the released loaders accept. A new campaign is not added here.

use std::sync::LazyLock;

const NAMES: &str = "\
    absent-siblings any-level any-sets bit-rot broadcast-trees broadcasts busy-joins churn claims/01-lanes \
    claims/02-notification claims/03-three-ways claims/04-convergence claims/05-read-repair \
    claims/06-monotonic-reads claims/07-merge-listener claims/08-digest-reads claims/09-hinted-handoff \
    claims/10-any claims/11-sloppy-quorum claims/12-merkle claims/13-version-vectors claims/14-rumors \
    claims/15-quiet claims/16-spanning-tree claims/17-plumtree claims/18-hyparview clock-skew couchdb \
    couchdb-conflicts couchdb-convergence counters crossing-prunes crowded-joins departures direct-mail disk-loss \
    dot-log dot-pages etcd-bank etcd-ids etcd-local-reads etcd-lock-leases etcd-locks etcd-members etcd-partitions \
    etcd-power etcd-revisions etcd-stale-reads etcd-transactions etcd-watch-snapshots etcd-watches every-shape \
    every-size expired-tombstones failure-marks full-disks full-queues garage garage-power hand-overs hint-grace \
    hints hot-keys kept-containers large-values leaving-keepers lost-updates many-nodes merkle-pages metadata \
    mongodb mongodb-rollbacks moved-hints moved-siblings nats-lost-key nats-power nats-replicas one-sender one-way \
    option-ties postgres-bank postgres-isolation postgres-power power-cuts primaries quickstart rateless \
    rateless-ring rateless-shapes rateless-siblings re-creates redis-always redis-cluster-failover \
    redis-cluster-no-failover redis-everysec redis-failover redis-locks redis-log redis-queue redis-removals \
    removals removed returning-nodes ring-changes ring-scans ring-siblings rumors scans seen-writes serf-churn \
    serf-partitions serf-restarts sets sibling-scans sibling-shapes siblings single-copies sloppy sloppy-sets \
    slow-deletes slow-handoffs slow-joins slow-links small-shapes speculative stale-options stale-reads \
    stale-views stand-ins steady-trees strict-hints ten-thousand time-jumps tombstones tree-costs \
    zookeeper-empty-log zookeeper-power zookeeper-unsynced-log";

/// The campaigns that need `campaign::v2::load`.
const V2_NAMES: &str = "\
    each-quorum etcd-zones local-quorum new-addresses redis-cluster-addresses restores serf-without-udp \
    zone-failover zones";

/// Returns the name and YAML text of the built-in campaigns that `campaign::v2::load` accepts, sorted
/// by name. [`campaign`](crate::campaign) also finds the later campaigns.
#[inline]
pub fn all_campaigns() -> &'static [(&'static str, &'static str)] {
    static CAMPAIGNS: LazyLock<Vec<(&str, &str)>> = LazyLock::new(|| {
        let is_released = |name| NAMES.split(' ').chain(V2_NAMES.split(' ')).any(|released| released == name);
        crate::internal::all_campaigns().iter().copied().filter(|(name, _)| is_released(*name)).collect()
    });
    &CAMPAIGNS
}

/// Returns the entries of [`all_campaigns`] that the released `campaign::load` accepts.
#[inline]
pub fn campaigns() -> &'static [(&'static str, &'static str)] {
    static CAMPAIGNS: LazyLock<Vec<(&str, &str)>> = LazyLock::new(|| {
        NAMES
            .split(' ')
            .map(|name| (name, crate::campaign(name).expect("a released campaign is never removed")))
            .collect()
    });
    &CAMPAIGNS
}
