//! The client programs of the built-in subjects, which are embedded in the binary. A subject refers
//! to their directory as `{scripts}`. To add one, create a file in `subjects/scripts/` and list it
//! here.

const SCRIPTS: &[(&str, &str)] = &[
    ("cassandra_client.py", include_str!("../subjects/scripts/cassandra_client.py")),
    ("cassandra_node.py", include_str!("../subjects/scripts/cassandra_node.py")),
    ("cassandra_schema.py", include_str!("../subjects/scripts/cassandra_schema.py")),
    ("cassandra_sessions.py", include_str!("../subjects/scripts/cassandra_sessions.py")),
    ("cassandra_tables.py", include_str!("../subjects/scripts/cassandra_tables.py")),
    ("couchdb.py", include_str!("../subjects/scripts/couchdb.py")),
    ("garage.py", include_str!("../subjects/scripts/garage.py")),
    ("hearsay.py", crate::libraries::PYTHON[0].1),
    ("http_request.py", include_str!("../subjects/scripts/http_request.py")),
    ("mongodb.py", include_str!("../subjects/scripts/mongodb.py")),
    ("openldap.py", include_str!("../subjects/scripts/openldap.py")),
    ("openldap_node.py", include_str!("../subjects/scripts/openldap_node.py")),
    ("redis_cluster.py", include_str!("../subjects/scripts/redis_cluster.py")),
    ("serf.py", include_str!("../subjects/scripts/serf.py")),
    ("stored_values.py", include_str!("../subjects/scripts/stored_values.py")),
    ("swift_client.py", include_str!("../subjects/scripts/swift_client.py")),
    ("swift_node.py", include_str!("../subjects/scripts/swift_node.py")),
    ("swift_ring.py", include_str!("../subjects/scripts/swift_ring.py")),
];

/// Returns the file name and the text of every embedded program, sorted by name.
pub fn scripts() -> &'static [(&'static str, &'static str)] {
    SCRIPTS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_is_registered() {
        let directory = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/subjects/scripts")).unwrap();
        let files = directory.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut files: Vec<String> = files.filter(|name| name.ends_with(".py")).collect();
        files.push("hearsay.py".to_owned());
        files.sort();
        assert_eq!(files, scripts().iter().map(|(name, _)| *name).collect::<Vec<_>>());
    }
}
