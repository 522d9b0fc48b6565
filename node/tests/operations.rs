//! Tests that real nodes survive or refuse the changes and mistakes of an operator.

use std::fs;
use std::path::Path;

use hearsay_core::causal::CausalContext;
use hearsay_core::{ClientRequest, ClientResponse, Key, Level, NodeId, StatusReport};
use hearsay_node::certificates::Authority;
use hearsay_node::client::ClientConnection;

use crate::support::{Cluster, TIMEOUT, get, is_healthy, put};

async fn write(connection: &ClientConnection, key: &str, level: Level) {
    let response = connection.request(&put(key, "v", level), TIMEOUT).await.unwrap();
    assert!(matches!(response, ClientResponse::Written { .. }), "{response:?}");
}

/// Returns the number of a key's siblings, and of the actors in its context.
async fn read(connection: &ClientConnection, key: &str) -> (usize, usize) {
    let key = Key(key.into());
    match connection.request(&ClientRequest::Get { key: key.clone(), level: Level::All }, TIMEOUT).await.unwrap() {
        ClientResponse::Siblings { values, context } => {
            (values.len(), CausalContext::decode(&context, &key).unwrap().vector.len())
        }
        other => panic!("{other:?}"),
    }
}

fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for file in fs::read_dir(from).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
}

fn edit(cluster: &Cluster, id: u16, from: &str, to: &str) {
    let path = cluster.path(&format!("n{id}.yaml"));
    let text = fs::read_to_string(&path).unwrap();
    assert!(text.contains(from), "{text}");
    fs::write(path, text.replace(from, to)).unwrap();
}

/// Starts a node with an edited configuration, expects it to exit with `message`, and undoes the edit.
fn expect_refusal(cluster: &mut Cluster, id: u16, from: &str, to: &str, message: &str) {
    edit(cluster, id, from, to);
    let logged = cluster.log(id).len();
    cluster.start(id);
    assert!(!cluster.wait(id).success());
    let log = &cluster.log(id)[logged..];
    assert!(log.contains(message) && log.contains("help: "), "{log}");
    edit(cluster, id, to, from);
}

#[tokio::test]
async fn a_restored_backup_reuses_no_dot_while_its_peers_are_down() {
    let mut cluster = Cluster::new(2, "{ replication: 2, conflict: dcc }");
    write(&cluster.serve().await.1[0], "before", Level::All).await;
    for id in 1..=2 {
        cluster.kill(id);
    }
    copy_directory(&cluster.path("data-n1"), &cluster.path("backup"));

    let (endpoint, connections) = cluster.serve().await;
    write(&connections[0], "missed", Level::All).await;
    assert_eq!(read(&connections[0], "missed").await, (1, 2), "each start creates an actor");
    for id in 1..=2 {
        cluster.kill(id);
    }

    edit(&cluster, 1, "data-n1", "backup");
    cluster.start(1);
    write(&cluster.connect(&endpoint, 1).await, "alone", Level::One).await;
    cluster.kill(1);
    let (_endpoint, connections) = cluster.serve().await;
    for key in ["before", "missed", "alone"] {
        assert_eq!(read(&connections[1], key).await.0, 1, "{key}");
    }
    assert_eq!(read(&connections[1], "alone").await.1, 3, "the copy has a new actor");
}

#[tokio::test]
async fn a_refused_start_leaves_the_store_usable() {
    let mut cluster = Cluster::new(2, "{ replication: 2, vnodes: 4 }");
    write(&cluster.serve().await.1[0], "k", Level::All).await;
    for id in 1..=2 {
        cluster.kill(id);
    }

    expect_refusal(&mut cluster, 1, "vnodes: 4", "vnodes: 9", "set `vnodes: 4`");
    expect_refusal(&mut cluster, 1, "replication: 2", "replication: 1", "set `replication: 2`");
    expect_refusal(&mut cluster, 1, "  n2:", "  n3:", "other initial members");
    expect_refusal(&mut cluster, 1, "data-n1", "data-n2", "the store belongs to n2");
    for file in ["store.redb", "store.journal-1"] {
        let directory = format!("without-{file}");
        copy_directory(&cluster.path("data-n1"), &cluster.path(&directory));
        fs::remove_file(cluster.path(&directory).join(file)).unwrap();
        expect_refusal(&mut cluster, 1, "data-n1", &directory, "is missing");
    }

    let directory = cluster.path("");
    let other = Authority::generate("other").unwrap();
    other.node(NodeId(1)).unwrap().write(&directory, "other").unwrap();
    edit(&cluster, 1, "n1.pem, key: n1.key", "other.pem, key: other.key");
    expect_refusal(&mut cluster, 1, "cluster: demo", "cluster: other", "a cluster with another name");
    edit(&cluster, 1, "other.pem, key: other.key", "n1.pem, key: n1.key");

    assert_eq!(get(&cluster.serve().await.1[0], "k", Level::All).await.as_deref(), Some("v"));
}

#[tokio::test]
async fn a_member_refuses_another_join_section() {
    let mut cluster = Cluster::new(1, "{ replication: 1 }");
    let joined = cluster.add("");
    cluster.serve().await;
    cluster.kill(joined);
    expect_refusal(&mut cluster, joined, "join: {", "join: { replaces: n1,", "already has another place");
}

#[tokio::test]
async fn members_that_joined_later_find_each_other_at_new_addresses() {
    let mut cluster = Cluster::new(2, "{ replication: 2 }");
    let joined = [cluster.add(""), cluster.add("")];
    let (endpoint, connections) = cluster.serve().await;
    let is_linked = |report: &StatusReport| report.peers.len() == 3 && is_healthy(report);
    cluster.until(&connections[2], "linked to all peers", is_linked).await;

    for id in joined {
        cluster.kill(id);
    }
    for id in joined {
        edit(&cluster, id, &format!(":710{id}"), &format!(":700{id}"));
        cluster.start(id);
    }
    let moved = cluster.connect_at(&endpoint, 3, (cluster.address(3).ip(), 7003).into()).await;
    cluster.until(&moved, "linked to all peers again", is_linked).await;
}

#[tokio::test]
async fn a_node_that_outlives_a_tombstone_exits_until_it_is_rebuilt() {
    let mut cluster = Cluster::new(3, "{ tombstone_grace_ms: 2000 }");
    let (endpoint, connections) = cluster.serve().await;
    write(&connections[0], "deleted", Level::All).await;
    write(&connections[0], "kept", Level::All).await;
    cluster.kill(3);
    let delete = ClientRequest::Delete { key: Key("deleted".into()), level: Level::Quorum };
    assert!(matches!(connections[0].request(&delete, TIMEOUT).await.unwrap(), ClientResponse::Written { .. }));
    for connection in &connections[..2] {
        cluster.until(connection, "the tombstone is removed", |report| report.keys == 1).await;
    }

    cluster.start(3);
    assert_eq!(cluster.wait_async(3).await.code(), Some(1));
    assert!(cluster.log(3).contains("move its data directory away"), "{}", cluster.log(3));
    assert_eq!(get(&connections[0], "deleted", Level::Quorum).await, None);

    fs::rename(cluster.path("data-n3"), cluster.path("outdated")).unwrap();
    cluster.start(3);
    let rebuilt = cluster.connect(&endpoint, 3).await;
    assert_eq!(cluster.until(&rebuilt, "ready with all links", is_healthy).await.keys, 1);
}
