//! Tests of real node processes: quorum reads and writes, the command line, restarts and shutdowns.

use std::time::Duration;

use crate::support::{Cluster, TIMEOUT, get, is_healthy, put, run, status};
use hearsay_core::{ClientRequest, ClientResponse, Key, Level};
use hearsay_node::client::RequestError;
use hearsay_soak::cores::{Load, reserve};
use nix::sys::signal::Signal;

#[tokio::test]
async fn any_node_coordinates_at_quorum() {
    let mut cluster = Cluster::new(3, "{}");
    let (_endpoint, connections) = cluster.serve().await;
    for (at, writer) in connections.iter().enumerate() {
        let key = format!("key-{at}");
        let value = format!("value-{at}");
        let response = writer.request(&put(&key, &value, Level::Quorum), TIMEOUT).await.unwrap();
        assert!(matches!(response, ClientResponse::Written { .. }), "{response:?}");
        for reader in &connections {
            assert_eq!(get(reader, &key, Level::Quorum).await, Some(value.clone()));
        }
        let delete = ClientRequest::Delete { key: Key(key.clone().into()), level: Level::Quorum };
        let response = writer.request(&delete, TIMEOUT).await.unwrap();
        assert!(matches!(response, ClientResponse::Written { .. }), "{response:?}");
        for reader in &connections {
            assert_eq!(get(reader, &key, Level::Quorum).await, None);
        }
    }
}

/// A client that used all of its streams would wait for a delayed acknowledgment after each round.
#[tokio::test]
async fn a_client_keeps_half_of_its_streams_free_and_further_requests_wait_for_their_turn() {
    reserve(Load::Heavy);
    let mut cluster = Cluster::new(1, "{ replication: 1 }");
    let (_endpoint, connections) = cluster.serve().await;
    let write = |number: usize, timeout| {
        let connection = connections[0].clone();
        tokio::spawn(async move { connection.request(&put(&format!("k{number}"), "v", Level::One), timeout).await })
    };
    cluster.signal(1, Signal::SIGSTOP);
    let mut long_running: Vec<_> = (0..255).map(|number| write(number, TIMEOUT)).collect();
    let short = Duration::from_millis(100);
    let last = write(255, short).await.unwrap();
    assert!(matches!(last, Err(RequestError::Unknown(_))), "the 256th is sent: {last:?}");
    long_running.extend((256..400).map(|number| write(number, TIMEOUT)));
    let beyond = write(400, short).await.unwrap();
    assert!(matches!(beyond, Err(RequestError::NotSent(_))), "{beyond:?}");

    cluster.signal(1, Signal::SIGCONT);
    for answer in long_running {
        let answer = answer.await.unwrap();
        assert!(matches!(answer, Ok(ClientResponse::Written { .. })), "{answer:?}");
    }
    assert_eq!(get(&connections[0], "k400", Level::One).await, None);
}

#[tokio::test]
async fn the_command_line_works_against_a_cluster() {
    let mut cluster = Cluster::new(3, "{}");
    let _serving = cluster.serve().await;
    let directory = cluster.directory.path();
    let by_config = |arguments: &[&str]| run(&[&["kv", "--config", "n1.yaml"], arguments].concat(), directory);
    let address = cluster.address(2).to_string();
    let options = ["kv", "--node", &address, "--certificates", ".", "--cluster", "demo"];
    let by_address = |arguments: &[&str]| run(&[&options, arguments].concat(), directory);

    assert_eq!(by_config(&["put", "greeting", "hello"]), (Some(0), String::new(), String::new()));
    assert_eq!(by_address(&["get", "greeting", "--level", "all"]).1, "hello\n");
    // Flags may also follow the subcommand.
    for time in ["--timeout=5s", "--timeout=5000"] {
        assert_eq!(run(&["kv", "get", "greeting", "--config", "n1.yaml", time], directory).1, "hello\n");
    }
    let both = ["kv", "get", "greeting", "--config", "n1.yaml", "--cluster", "demo"];
    assert_eq!(run(&both, directory).0, Some(64), "one of the two would be ignored");
    let (code, scanned, _) = by_address(&["scan"]);
    let columns: Vec<&str> = scanned.trim_end().split('\t').collect();
    assert!(code == Some(0) && columns.len() == 3 && columns[0] == "greeting" && columns[2] == "hello", "{scanned}");
    // Scans at a consistency level.
    for key in ["list/a", "list/b", "list/c"] {
        assert_eq!(by_config(&["put", key, "row", "--level", "any"]).0, Some(0));
        assert_eq!(by_config(&["put", key, "row", "--level", "one", "--primaries", "all"]).0, Some(0));
    }
    let keys = |rows: &str| rows.lines().filter_map(|row| Some(row.split('\t').next()?.to_owned())).collect::<Vec<_>>();
    let (code, rows, _) = by_address(&["scan", "--level", "quorum", "--prefix", "list/"]);
    assert_eq!((code, keys(&rows)), (Some(0), vec!["list/a".to_owned(), "list/b".to_owned(), "list/c".to_owned()]));
    let (_, rows, _) = by_address(&["scan", "--level", "all", "--from", "list/b", "--limit", "1"]);
    assert_eq!(keys(&rows), ["list/b"]);
    let (code, _, error) = by_address(&["get", "greeting", "--level", "any"]);
    assert!(code == Some(2) && error.contains("level any is for the acknowledgement of writes alone"), "{error}");
    for key in ["list/a", "list/b", "list/c"] {
        assert_eq!(by_config(&["delete", key, "--level", "all"]).0, Some(0));
    }
    let (code, report, _) = by_address(&["status"]);
    assert!(code == Some(0) && report.contains("n1       linked, alive"), "{report}");
    assert_eq!(by_address(&["delete", "greeting", "--level", "quorum"]).0, Some(0));
    assert_eq!(by_config(&["get", "greeting"]), (Some(1), String::new(), String::new()));

    let (code, _, error) = by_config(&["put", "k", "v", "--level", "9"]);
    assert!(code == Some(2) && error.contains("level 9") && error.contains("was not applied"), "{error}");
    let (code, _, error) = by_config(&["put", "k", &"v".repeat(65_537)]);
    assert!(code == Some(2) && error.contains("65537 bytes, but the limit is 65536"), "{error}");
    assert_eq!(by_config(&["get", "k", "--level", "some"]).0, Some(64));
    assert_eq!(run(&["kv", "get", "k"], directory).0, Some(64));
    let wrong = ["kv", "--node", &address, "--certificates", ".", "--cluster", "other", "get", "k"];
    let (code, _, error) = run(&wrong, directory);
    assert!(code == Some(2) && error.contains("n2.demo.node.hearsay"), "{error}");
}

#[test]
fn certificates_of_a_cluster_are_made_once() {
    let directory = tempfile::tempdir().unwrap();
    let make = ["certificates", "--cluster", "demo", "--nodes", "2", "--out", "c"];
    assert_eq!(run(&make, directory.path()).0, Some(0));
    for name in ["ca.pem", "ca.key", "n1.pem", "n1.key", "n2.pem", "n2.key", "client.pem", "client.key"] {
        assert!(directory.path().join("c").join(name).exists(), "{name}");
    }
    let (code, _, error) = run(&make, directory.path());
    assert!(code == Some(1) && error.contains("already exists"), "{error}");
    assert_eq!(run(&["certificates", "--cluster", "a b", "--nodes", "1", "--out", "d"], directory.path()).0, Some(64));
    assert_eq!(run(&["certificates", "--cluster", "demo", "--nodes", "0", "--out", "d"], directory.path()).0, Some(64));
}

#[test]
fn an_invalid_configuration_is_rejected_with_its_location_before_startup() {
    let cluster = Cluster::new(1, "{ replication: 3 }");
    let directory = cluster.directory.path();
    let (code, _, error) = run(&["--config", "n1.yaml"], directory);
    assert!(code == Some(64) && error.contains("replication"), "{error}");
    let text = std::fs::read_to_string(cluster.path("n1.yaml")).unwrap();
    std::fs::write(cluster.path("typo.yaml"), text.replace("cluster:", "clutser:")).unwrap();
    let (code, _, error) = run(&["--config", "typo.yaml"], directory);
    assert!(code == Some(64) && error.contains("typo.yaml") && error.contains("line 1 column 1"), "{error}");
    assert!(!cluster.path("data-n1").exists(), "no file was created");
    assert_eq!(run(&["--config", "absent.yaml"], directory).0, Some(64));
    assert_eq!(run(&["--confg", "n1.yaml"], directory).0, Some(64));
}

#[test]
fn another_nodes_certificate_is_rejected_at_startup() {
    let cluster = Cluster::new(2, "{ replication: 2 }");
    let text = std::fs::read_to_string(cluster.path("n1.yaml")).unwrap();
    std::fs::write(cluster.path("n1.yaml"), text.replace("n1.pem", "n2.pem").replace("n1.key", "n2.key")).unwrap();
    let (code, _, error) = run(&["--config", "n1.yaml"], cluster.directory.path());
    assert!(code == Some(1) && error.contains("n2.pem does not match this node"), "{error}");
}

#[tokio::test]
async fn a_second_process_on_the_same_data_is_refused() {
    let mut cluster = Cluster::new(1, "{ replication: 1 }");
    let (_endpoint, connections) = cluster.serve().await;
    let (code, _, error) = run(&["--config", "n1.yaml", "--listen", "127.0.0.1:0"], cluster.directory.path());
    assert!(code == Some(1) && error.contains("another process has") && error.contains("store.redb"), "{error}");
    let response = connections[0].request(&put("k", "v", Level::One), TIMEOUT).await.unwrap();
    assert!(matches!(response, ClientResponse::Written { .. }), "the first process keeps running: {response:?}");
}

/// A node exits with an error if it misses its own deadline for answering the requests in flight.
#[tokio::test]
async fn sigterm_stops_a_cluster_under_load() {
    reserve(Load::Heavy);
    let mut cluster = Cluster::new(3, "{ request_timeout_ms: 500 }");
    let (_endpoint, connections) = cluster.serve().await;
    let load = tokio::spawn({
        let connection = connections[0].clone();
        async move {
            for n in 0_u64.. {
                match connection.request(&put(&format!("k{}", n % 50), "v", Level::Quorum), TIMEOUT).await {
                    Ok(_) => {}
                    Err(RequestError::Unknown(_) | RequestError::NotSent(_)) => return n,
                }
            }
            0
        }
    });
    cluster.until(&connections[0], "100 writes", |report| report.counters["transport_requests"] > 100).await;
    for id in 1..=3 {
        cluster.signal(id, Signal::SIGTERM);
    }
    for id in 1..=3 {
        let status = cluster.wait_async(id).await;
        assert_eq!(status.code(), Some(0), "{}", cluster.log(id));
    }
    assert!(load.await.unwrap() > 0);
}

#[tokio::test]
async fn a_killed_and_restarted_node_is_linked_again_as_another_incarnation() {
    let mut cluster = Cluster::new(3, "{}");
    let (endpoint, connections) = cluster.serve().await;
    let before = status(&connections[1]).await;
    cluster.kill(2);
    cluster.until(&connections[0], "n2 not linked", |report| !is_healthy(report)).await;
    assert!(matches!(
        connections[0].request(&put("k", "v", Level::All), TIMEOUT).await.unwrap(),
        ClientResponse::Failed(_)
    ));
    cluster.start(2);
    let again = cluster.connect(&endpoint, 2).await;
    let after = cluster.until(&again, "ready with all links", is_healthy).await;
    assert_ne!(before.incarnation, after.incarnation);
    for other in [&connections[0], &connections[2]] {
        let report = cluster.until(other, "n2 linked again", is_healthy).await;
        assert!(report.counters["transport_links_down"] >= 1);
    }
    let response = connections[0].request(&put("k", "v", Level::All), TIMEOUT).await.unwrap();
    assert!(matches!(response, ClientResponse::Written { .. }), "{response:?}");
}

/// Peers notice the new process's connection, and clients receive its stateless reset. Both happen
/// well before the idle timeout of 3 s.
#[tokio::test]
async fn a_quick_restart_is_noticed_at_once() {
    let mut cluster = Cluster::new(3, "{}");
    let (endpoint, connections) = cluster.serve().await;
    cluster.kill(3);
    cluster.start(3);
    let again = cluster.connect(&endpoint, 3).await;
    let error = connections[2].request(&ClientRequest::Status, TIMEOUT).await.unwrap_err();
    assert!(error.to_string().contains("reset by peer"), "{error}");
    cluster.until(&again, "ready with all links", is_healthy).await;
    for other in &connections[..2] {
        cluster
            .until(other, "new link", |report| report.counters["transport_links_down"] >= 1 && is_healthy(report))
            .await;
    }
}
