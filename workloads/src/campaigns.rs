//! The built-in campaigns, which are embedded so that the binary can run them on its own.
//!
//! To add one, create a file in `campaigns/` and list it here. The campaign in the subdirectory
//! file `claims/NAME` is named `claims-NAME`.

const CAMPAIGNS: &[(&str, &str)] = &[
    ("absent-siblings", include_str!("../campaigns/absent-siblings.yaml")),
    ("any-level", include_str!("../campaigns/any-level.yaml")),
    ("any-sets", include_str!("../campaigns/any-sets.yaml")),
    ("bit-rot", include_str!("../campaigns/bit-rot.yaml")),
    ("broadcast-trees", include_str!("../campaigns/broadcast-trees.yaml")),
    ("broadcasts", include_str!("../campaigns/broadcasts.yaml")),
    ("busy-joins", include_str!("../campaigns/busy-joins.yaml")),
    ("cassandra-members", include_str!("../campaigns/cassandra-members.yaml")),
    ("cassandra-monotonic-reads", include_str!("../campaigns/cassandra-monotonic-reads.yaml")),
    ("cassandra-scans", include_str!("../campaigns/cassandra-scans.yaml")),
    ("cassandra-transactions", include_str!("../campaigns/cassandra-transactions.yaml")),
    ("churn", include_str!("../campaigns/churn.yaml")),
    ("claims/01-lanes", include_str!("../campaigns/claims/01-lanes.yaml")),
    ("claims/02-notification", include_str!("../campaigns/claims/02-notification.yaml")),
    ("claims/03-three-ways", include_str!("../campaigns/claims/03-three-ways.yaml")),
    ("claims/04-convergence", include_str!("../campaigns/claims/04-convergence.yaml")),
    ("claims/05-read-repair", include_str!("../campaigns/claims/05-read-repair.yaml")),
    ("claims/06-monotonic-reads", include_str!("../campaigns/claims/06-monotonic-reads.yaml")),
    ("claims/07-merge-listener", include_str!("../campaigns/claims/07-merge-listener.yaml")),
    ("claims/08-digest-reads", include_str!("../campaigns/claims/08-digest-reads.yaml")),
    ("claims/09-hinted-handoff", include_str!("../campaigns/claims/09-hinted-handoff.yaml")),
    ("claims/10-any", include_str!("../campaigns/claims/10-any.yaml")),
    ("claims/11-sloppy-quorum", include_str!("../campaigns/claims/11-sloppy-quorum.yaml")),
    ("claims/12-merkle", include_str!("../campaigns/claims/12-merkle.yaml")),
    ("claims/13-version-vectors", include_str!("../campaigns/claims/13-version-vectors.yaml")),
    ("claims/14-rumors", include_str!("../campaigns/claims/14-rumors.yaml")),
    ("claims/15-quiet", include_str!("../campaigns/claims/15-quiet.yaml")),
    ("claims/16-spanning-tree", include_str!("../campaigns/claims/16-spanning-tree.yaml")),
    ("claims/17-plumtree", include_str!("../campaigns/claims/17-plumtree.yaml")),
    ("claims/18-hyparview", include_str!("../campaigns/claims/18-hyparview.yaml")),
    ("clock-skew", include_str!("../campaigns/clock-skew.yaml")),
    ("couchdb-conflicts", include_str!("../campaigns/couchdb-conflicts.yaml")),
    ("couchdb-convergence", include_str!("../campaigns/couchdb-convergence.yaml")),
    ("couchdb", include_str!("../campaigns/couchdb.yaml")),
    ("counters", include_str!("../campaigns/counters.yaml")),
    ("crossing-prunes", include_str!("../campaigns/crossing-prunes.yaml")),
    ("crowded-joins", include_str!("../campaigns/crowded-joins.yaml")),
    ("departures", include_str!("../campaigns/departures.yaml")),
    ("direct-mail", include_str!("../campaigns/direct-mail.yaml")),
    ("disk-loss", include_str!("../campaigns/disk-loss.yaml")),
    ("dot-log", include_str!("../campaigns/dot-log.yaml")),
    ("dot-pages", include_str!("../campaigns/dot-pages.yaml")),
    ("each-quorum", include_str!("../campaigns/each-quorum.yaml")),
    ("etcd-bank", include_str!("../campaigns/etcd-bank.yaml")),
    ("etcd-ids", include_str!("../campaigns/etcd-ids.yaml")),
    ("etcd-local-reads", include_str!("../campaigns/etcd-local-reads.yaml")),
    ("etcd-lock-leases", include_str!("../campaigns/etcd-lock-leases.yaml")),
    ("etcd-locks", include_str!("../campaigns/etcd-locks.yaml")),
    ("etcd-members", include_str!("../campaigns/etcd-members.yaml")),
    ("etcd-partitions", include_str!("../campaigns/etcd-partitions.yaml")),
    ("etcd-power", include_str!("../campaigns/etcd-power.yaml")),
    ("etcd-revisions", include_str!("../campaigns/etcd-revisions.yaml")),
    ("etcd-snapshots", include_str!("../campaigns/etcd-snapshots.yaml")),
    ("etcd-stale-reads", include_str!("../campaigns/etcd-stale-reads.yaml")),
    ("etcd-transactions", include_str!("../campaigns/etcd-transactions.yaml")),
    ("etcd-watch-snapshots", include_str!("../campaigns/etcd-watch-snapshots.yaml")),
    ("etcd-watches", include_str!("../campaigns/etcd-watches.yaml")),
    ("etcd-zones", include_str!("../campaigns/etcd-zones.yaml")),
    ("every-shape", include_str!("../campaigns/every-shape.yaml")),
    ("every-size", include_str!("../campaigns/every-size.yaml")),
    ("expired-tombstones", include_str!("../campaigns/expired-tombstones.yaml")),
    ("failure-marks", include_str!("../campaigns/failure-marks.yaml")),
    ("full-disks", include_str!("../campaigns/full-disks.yaml")),
    ("full-queues", include_str!("../campaigns/full-queues.yaml")),
    ("garage-power", include_str!("../campaigns/garage-power.yaml")),
    ("garage", include_str!("../campaigns/garage.yaml")),
    ("hand-overs", include_str!("../campaigns/hand-overs.yaml")),
    ("hint-grace", include_str!("../campaigns/hint-grace.yaml")),
    ("hints", include_str!("../campaigns/hints.yaml")),
    ("hot-keys", include_str!("../campaigns/hot-keys.yaml")),
    ("kept-containers", include_str!("../campaigns/kept-containers.yaml")),
    ("large-transfers", include_str!("../campaigns/large-transfers.yaml")),
    ("large-values", include_str!("../campaigns/large-values.yaml")),
    ("leaving-keepers", include_str!("../campaigns/leaving-keepers.yaml")),
    ("local-quorum", include_str!("../campaigns/local-quorum.yaml")),
    ("lost-updates", include_str!("../campaigns/lost-updates.yaml")),
    ("many-nodes", include_str!("../campaigns/many-nodes.yaml")),
    ("merkle-pages", include_str!("../campaigns/merkle-pages.yaml")),
    ("metadata", include_str!("../campaigns/metadata.yaml")),
    ("million-keys", include_str!("../campaigns/million-keys.yaml")),
    ("mongodb-rollbacks", include_str!("../campaigns/mongodb-rollbacks.yaml")),
    ("mongodb", include_str!("../campaigns/mongodb.yaml")),
    ("moved-hints", include_str!("../campaigns/moved-hints.yaml")),
    ("moved-siblings", include_str!("../campaigns/moved-siblings.yaml")),
    ("nats-lost-key", include_str!("../campaigns/nats-lost-key.yaml")),
    ("nats-power", include_str!("../campaigns/nats-power.yaml")),
    ("nats-replicas", include_str!("../campaigns/nats-replicas.yaml")),
    ("new-addresses", include_str!("../campaigns/new-addresses.yaml")),
    ("one-sender", include_str!("../campaigns/one-sender.yaml")),
    ("one-way", include_str!("../campaigns/one-way.yaml")),
    ("openldap-concurrent-writes", include_str!("../campaigns/openldap-concurrent-writes.yaml")),
    ("openldap-crossed-clear", include_str!("../campaigns/openldap-crossed-clear.yaml")),
    ("openldap-crossed-delete", include_str!("../campaigns/openldap-crossed-delete.yaml")),
    ("openldap-one-writer", include_str!("../campaigns/openldap-one-writer.yaml")),
    ("openldap-racing-add", include_str!("../campaigns/openldap-racing-add.yaml")),
    ("openldap-racing-modify", include_str!("../campaigns/openldap-racing-modify.yaml")),
    ("option-ties", include_str!("../campaigns/option-ties.yaml")),
    ("postgres-bank", include_str!("../campaigns/postgres-bank.yaml")),
    ("postgres-isolation", include_str!("../campaigns/postgres-isolation.yaml")),
    ("postgres-power", include_str!("../campaigns/postgres-power.yaml")),
    ("power-cuts", include_str!("../campaigns/power-cuts.yaml")),
    ("primaries", include_str!("../campaigns/primaries.yaml")),
    ("quickstart", include_str!("../campaigns/quickstart.yaml")),
    ("rateless-ring", include_str!("../campaigns/rateless-ring.yaml")),
    ("rateless-shapes", include_str!("../campaigns/rateless-shapes.yaml")),
    ("rateless-siblings", include_str!("../campaigns/rateless-siblings.yaml")),
    ("rateless", include_str!("../campaigns/rateless.yaml")),
    ("re-creates", include_str!("../campaigns/re-creates.yaml")),
    ("read-goes-back", include_str!("../campaigns/read-goes-back.yaml")),
    ("redis-always", include_str!("../campaigns/redis-always.yaml")),
    ("redis-cluster-addresses", include_str!("../campaigns/redis-cluster-addresses.yaml")),
    ("redis-cluster-failover", include_str!("../campaigns/redis-cluster-failover.yaml")),
    ("redis-cluster-no-failover", include_str!("../campaigns/redis-cluster-no-failover.yaml")),
    ("redis-everysec", include_str!("../campaigns/redis-everysec.yaml")),
    ("redis-failover", include_str!("../campaigns/redis-failover.yaml")),
    ("redis-locks", include_str!("../campaigns/redis-locks.yaml")),
    ("redis-log", include_str!("../campaigns/redis-log.yaml")),
    ("redis-queue", include_str!("../campaigns/redis-queue.yaml")),
    ("redis-removals", include_str!("../campaigns/redis-removals.yaml")),
    ("removals", include_str!("../campaigns/removals.yaml")),
    ("removed", include_str!("../campaigns/removed.yaml")),
    ("restores", include_str!("../campaigns/restores.yaml")),
    ("returning-nodes", include_str!("../campaigns/returning-nodes.yaml")),
    ("ring-changes", include_str!("../campaigns/ring-changes.yaml")),
    ("ring-scans", include_str!("../campaigns/ring-scans.yaml")),
    ("ring-siblings", include_str!("../campaigns/ring-siblings.yaml")),
    ("rumors", include_str!("../campaigns/rumors.yaml")),
    ("scans", include_str!("../campaigns/scans.yaml")),
    ("seen-writes", include_str!("../campaigns/seen-writes.yaml")),
    ("serf-churn", include_str!("../campaigns/serf-churn.yaml")),
    ("serf-partitions", include_str!("../campaigns/serf-partitions.yaml")),
    ("serf-restarts", include_str!("../campaigns/serf-restarts.yaml")),
    ("serf-without-udp", include_str!("../campaigns/serf-without-udp.yaml")),
    ("sets", include_str!("../campaigns/sets.yaml")),
    ("sibling-scans", include_str!("../campaigns/sibling-scans.yaml")),
    ("sibling-shapes", include_str!("../campaigns/sibling-shapes.yaml")),
    ("siblings", include_str!("../campaigns/siblings.yaml")),
    ("single-copies", include_str!("../campaigns/single-copies.yaml")),
    ("sloppy-sets", include_str!("../campaigns/sloppy-sets.yaml")),
    ("sloppy-stale-read", include_str!("../campaigns/sloppy-stale-read.yaml")),
    ("sloppy", include_str!("../campaigns/sloppy.yaml")),
    ("slow-deletes", include_str!("../campaigns/slow-deletes.yaml")),
    ("slow-handoffs", include_str!("../campaigns/slow-handoffs.yaml")),
    ("slow-joins", include_str!("../campaigns/slow-joins.yaml")),
    ("slow-links", include_str!("../campaigns/slow-links.yaml")),
    ("small-shapes", include_str!("../campaigns/small-shapes.yaml")),
    ("speculative", include_str!("../campaigns/speculative.yaml")),
    ("stale-options", include_str!("../campaigns/stale-options.yaml")),
    ("stale-reads", include_str!("../campaigns/stale-reads.yaml")),
    ("stale-views", include_str!("../campaigns/stale-views.yaml")),
    ("stand-ins", include_str!("../campaigns/stand-ins.yaml")),
    ("steady-trees", include_str!("../campaigns/steady-trees.yaml")),
    ("strict-hints", include_str!("../campaigns/strict-hints.yaml")),
    ("swift-empty-body", include_str!("../campaigns/swift-empty-body.yaml")),
    ("swift-repaired-delete", include_str!("../campaigns/swift-repaired-delete.yaml")),
    ("swim", include_str!("../campaigns/swim.yaml")),
    ("ten-thousand", include_str!("../campaigns/ten-thousand.yaml")),
    ("time-jumps", include_str!("../campaigns/time-jumps.yaml")),
    ("tombstones", include_str!("../campaigns/tombstones.yaml")),
    ("tree-costs", include_str!("../campaigns/tree-costs.yaml")),
    ("unreadable-hint", include_str!("../campaigns/unreadable-hint.yaml")),
    ("zombie-value", include_str!("../campaigns/zombie-value.yaml")),
    ("zone-failover", include_str!("../campaigns/zone-failover.yaml")),
    ("zones", include_str!("../campaigns/zones.yaml")),
    ("zookeeper-empty-log", include_str!("../campaigns/zookeeper-empty-log.yaml")),
    ("zookeeper-power", include_str!("../campaigns/zookeeper-power.yaml")),
    ("zookeeper-unsynced-log", include_str!("../campaigns/zookeeper-unsynced-log.yaml")),
];

/// Returns the name and YAML text of every built-in campaign, sorted by name.
pub fn all_campaigns() -> &'static [(&'static str, &'static str)] {
    CAMPAIGNS
}

/// Returns the YAML text of the built-in campaign called `name`.
pub fn campaign(name: &str) -> Option<&'static str> {
    CAMPAIGNS.iter().find(|(candidate, _)| *candidate == name).map(|(_, text)| *text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_is_registered_under_its_name() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/campaigns");
        let listed = |directory: &str| -> Vec<String> {
            std::fs::read_dir(directory)
                .expect("the folder of campaigns")
                .map(|entry| entry.expect("an entry").file_name().into_string().expect("UTF-8"))
                .collect()
        };
        let mut files = listed(directory);
        files.retain(|name| name != "claims");
        files.extend(listed(&format!("{directory}/claims")).into_iter().map(|name| format!("claims/{name}")));
        files.sort();
        let registered: Vec<String> = all_campaigns().iter().map(|(name, _)| format!("{name}.yaml")).collect();
        assert_eq!(files, registered, "register it in campaigns.rs, in the order of the names");
        for (name, text) in all_campaigns() {
            let name_line = format!("campaign: {}", name.replace('/', "-"));
            assert!(text.lines().any(|line| line == name_line), "{name} declares a different name");
        }
        assert_eq!(campaign(CAMPAIGNS[0].0), Some(CAMPAIGNS[0].1));
        assert_eq!(campaign("no-such"), None);
    }
}
