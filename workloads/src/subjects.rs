//! The built-in subjects, which describe third-party systems and are embedded in the binary. To add
//! one, create a file in `subjects/` and list it here.

const SUBJECTS: &[(&str, &str)] = &[
    ("cassandra", include_str!("../subjects/cassandra.yaml")),
    ("couchdb", include_str!("../subjects/couchdb.yaml")),
    ("etcd", include_str!("../subjects/etcd.yaml")),
    ("garage", include_str!("../subjects/garage.yaml")),
    ("mongodb", include_str!("../subjects/mongodb.yaml")),
    ("nats", include_str!("../subjects/nats.yaml")),
    ("nats-cluster", include_str!("../subjects/nats-cluster.yaml")),
    ("nats-encrypted", include_str!("../subjects/nats-encrypted.yaml")),
    ("openldap", include_str!("../subjects/openldap.yaml")),
    ("postgres", include_str!("../subjects/postgres.yaml")),
    ("redis", include_str!("../subjects/redis.yaml")),
    ("redis-cluster", include_str!("../subjects/redis-cluster.yaml")),
    ("redis-sentinel", include_str!("../subjects/redis-sentinel.yaml")),
    ("redis-synced", include_str!("../subjects/redis-synced.yaml")),
    ("serf", include_str!("../subjects/serf.yaml")),
    ("swift", include_str!("../subjects/swift.yaml")),
    ("zookeeper", include_str!("../subjects/zookeeper.yaml")),
];

/// Returns the name and YAML text of every built-in subject, sorted by name.
pub fn subjects() -> &'static [(&'static str, &'static str)] {
    SUBJECTS
}

/// Returns the YAML text of the built-in subject called `name`.
pub fn subject(name: &str) -> Option<&'static str> {
    SUBJECTS.iter().find(|(candidate, _)| *candidate == name).map(|(_, text)| *text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_is_registered_under_its_name() {
        let directory =
            std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/subjects")).expect("the folder of subjects");
        let name = |entry: std::io::Result<std::fs::DirEntry>| entry.expect("an entry").file_name().into_string();
        let files = directory.map(|entry| name(entry).expect("UTF-8"));
        let mut files: Vec<String> = files.filter_map(|name| Some(name.strip_suffix(".yaml")?.to_string())).collect();
        files.sort();
        let registered: Vec<&str> = subjects().iter().map(|(name, _)| *name).collect();
        assert_eq!(files, registered, "register it in subjects.rs, in the order of the names");
        for (name, text) in subjects() {
            assert!(text.lines().any(|line| line == format!("subject: {name}")), "{name} declares a different name");
        }
        assert_eq!(subject("no-such"), None);
    }
}
