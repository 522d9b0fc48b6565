//! The built-in campaigns, which are embedded so that the binary can run them on its own.
//!
//! To add one, create a file in `campaigns/` and list it here. The campaign in the file `claims/NAME` is named
//! `claims-NAME`.

/// Pairs each name with the text of its file in a directory.
macro_rules! embed {
    ($directory:literal: $($name:literal,)+) => {
        &[$(($name, include_str!(concat!($directory, $name, ".yaml"))),)+]
    };
}

const CAMPAIGNS: &[(&str, &str)] = embed! { "../campaigns/":
    "bit-rot",
    "broadcast-trees",
    "broadcasts",
    "cassandra-members",
    "cassandra-monotonic-reads",
    "cassandra-scans",
    "cassandra-transactions",
    "churn",
    "claims/01-lanes",
    "claims/02-notification",
    "claims/03-three-ways",
    "claims/04-convergence",
    "claims/05-read-repair",
    "claims/06-monotonic-reads",
    "claims/07-merge-listener",
    "claims/08-digest-reads",
    "claims/09-hinted-handoff",
    "claims/10-any",
    "claims/11-sloppy-quorum",
    "claims/12-merkle",
    "claims/13-version-vectors",
    "claims/14-rumors",
    "claims/15-quiet",
    "claims/16-spanning-tree",
    "claims/17-plumtree",
    "claims/18-hyparview",
    "couchdb-conflicts",
    "couchdb-convergence",
    "couchdb",
    "counters",
    "direct-mail",
    "disk-loss",
    "each-quorum",
    "etcd-bank",
    "etcd-ids",
    "etcd-local-reads",
    "etcd-lock-leases",
    "etcd-locks",
    "etcd-members",
    "etcd-partitions",
    "etcd-power",
    "etcd-revisions",
    "etcd-snapshots",
    "etcd-stale-reads",
    "etcd-transactions",
    "etcd-watch-snapshots",
    "etcd-watches",
    "etcd-zones",
    "garage-power",
    "garage",
    "hints",
    "large-transfers",
    "large-values",
    "local-quorum",
    "lost-updates",
    "many-nodes",
    "metadata",
    "million-keys",
    "mongodb-rollbacks",
    "mongodb",
    "nats-lost-key",
    "nats-power",
    "nats-replicas",
    "one-way",
    "openldap-concurrent-writes",
    "openldap-crossed-clear",
    "openldap-crossed-delete",
    "openldap-one-writer",
    "openldap-racing-add",
    "openldap-racing-modify",
    "postgres-bank",
    "postgres-isolation",
    "postgres-power",
    "power-cuts",
    "primaries",
    "quickstart",
    "rateless",
    "read-goes-back",
    "redis-always",
    "redis-cluster-addresses",
    "redis-cluster-failover",
    "redis-cluster-no-failover",
    "redis-everysec",
    "redis-failover",
    "redis-locks",
    "redis-log",
    "redis-queue",
    "redis-removals",
    "removals",
    "removed",
    "restores",
    "ring-changes",
    "rumors",
    "scans",
    "serf-churn",
    "serf-partitions",
    "serf-restarts",
    "serf-without-udp",
    "sets",
    "siblings",
    "sloppy-stale-read",
    "sloppy",
    "slow-links",
    "speculative",
    "stale-reads",
    "swift-empty-body",
    "swift-repaired-delete",
    "swim",
    "ten-thousand",
    "tombstones",
    "unreadable-hint",
    "zombie-value",
    "zone-failover",
    "zones",
    "zookeeper-empty-log",
    "zookeeper-log-gap",
    "zookeeper-power",
    "zookeeper-unsynced-log",
};

/// The campaigns that only tests and planted bugs use. [`campaign`] finds them, but no list shows them.
#[cfg(feature = "test-campaigns")]
pub const TEST_CAMPAIGNS: &[(&str, &str)] = embed! { "../campaigns/tests/":
    "absent-siblings",
    "any-level",
    "any-sets",
    "busy-joins",
    "clock-skew",
    "crossing-prunes",
    "crowded-joins",
    "departures",
    "dot-log",
    "dot-pages",
    "every-shape",
    "every-size",
    "expired-tombstones",
    "failure-marks",
    "full-disks",
    "full-queues",
    "hand-overs",
    "hint-grace",
    "hot-keys",
    "kept-containers",
    "leaving-keepers",
    "merkle-pages",
    "moved-hints",
    "moved-siblings",
    "new-addresses",
    "one-sender",
    "option-ties",
    "rateless-ring",
    "rateless-shapes",
    "rateless-siblings",
    "re-creates",
    "returning-nodes",
    "ring-scans",
    "ring-siblings",
    "seen-writes",
    "sibling-scans",
    "sibling-shapes",
    "single-copies",
    "sloppy-sets",
    "slow-deletes",
    "slow-handoffs",
    "slow-joins",
    "small-shapes",
    "stale-options",
    "stale-views",
    "stand-ins",
    "steady-trees",
    "strict-hints",
    "time-jumps",
    "tree-costs",
};
/// Only a build with the feature `test-campaigns` has the campaigns of tests and planted bugs.
#[cfg(not(feature = "test-campaigns"))]
pub const TEST_CAMPAIGNS: &[(&str, &str)] = &[];

/// Returns the name and YAML text of every built-in campaign, sorted by name.
pub fn all_campaigns() -> &'static [(&'static str, &'static str)] {
    CAMPAIGNS
}

/// Returns the YAML text of the built-in campaign called `name`.
pub fn campaign(name: &str) -> Option<&'static str> {
    CAMPAIGNS.iter().chain(TEST_CAMPAIGNS).find(|(candidate, _)| *candidate == name).map(|(_, text)| *text)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use super::*;

    fn assert_registered(campaigns: &[(&str, &str)], directory: &str, prefixes: &[&str]) {
        let mut files = BTreeSet::new();
        for prefix in prefixes {
            for entry in Path::new(env!("CARGO_MANIFEST_DIR")).join(directory).join(prefix).read_dir().unwrap() {
                let entry = entry.unwrap();
                if entry.path().is_file() {
                    files.insert(format!("{prefix}{}", entry.file_name().display()));
                }
            }
        }
        let registered = Vec::from_iter(campaigns.iter().map(|(name, _)| format!("{name}.yaml")));
        assert_eq!(Vec::from_iter(files), registered, "register it in campaigns.rs, in the order of the names");

        for (name, text) in campaigns {
            let name_line = format!("campaign: {}", name.replace('/', "-"));
            assert!(text.lines().any(|line| line == name_line), "{name} declares a different name");
            assert_eq!(campaign(name), Some(*text));
        }
    }

    #[test]
    fn every_file_is_registered_under_its_name() {
        assert_registered(all_campaigns(), "campaigns", &["", "claims/"]);
        #[cfg(feature = "test-campaigns")]
        assert_registered(TEST_CAMPAIGNS, "campaigns/tests", &[""]);
        assert_eq!(campaign("no-such"), None);
    }
}
