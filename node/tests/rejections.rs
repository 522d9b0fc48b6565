//! Tests that a node rejects and counts invalid certificates and malformed input, without affecting
//! other connections.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::support::{Cluster, DEADLINE, TIMEOUT, get, is_healthy, put, socket, status};
use hearsay_core::codec::{self, FRAME_LENGTH_MAX};
use hearsay_core::{ClientRequest, ClientResponse, Level, NodeId, StatusReport};
use hearsay_node::certificates::{Authority, Identity};
use hearsay_node::client::{ClientConnection, ClientEndpoint, RequestError};
use hearsay_node::tls::{ALPN_CLIENT, ALPN_PEER};
use quinn::crypto::rustls::QuicClientConfig;
use quinn::{Connection, ConnectionError, ReadError, ReadToEndError, VarInt};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use serde::Serialize;

/// A copy of the hello message's wire format.
#[derive(Clone, Serialize)]
struct Hello {
    cluster: String,
    node: NodeId,
    incarnation: u64,
    config_digest: [u8; 32],
}

/// A cluster of three nodes with one valid client.
struct Fixture {
    cluster: Cluster,
    _endpoint: ClientEndpoint,
    good: ClientConnection,
}

impl Fixture {
    async fn new() -> Fixture {
        let mut cluster = Cluster::new(3, "{}");
        let (endpoint, mut connections) = cluster.serve().await;
        Fixture { cluster, _endpoint: endpoint, good: connections.swap_remove(0) }
    }

    /// Opens a plain QUIC connection to n1 with any identity and ALPN, bypassing the client
    /// library.
    async fn raw(&self, identity: &Identity, alpn: &[u8]) -> Result<Connection, ConnectionError> {
        let certificates = CertificateDer::pem_slice_iter(identity.certificate_pem.as_bytes()).map(Result::unwrap);
        let key = PrivateKeyDer::from_pem_slice(identity.key_pem.as_bytes()).unwrap();
        let builder = self.builder();
        self.dial(builder.with_client_auth_cert(certificates.collect(), key).unwrap(), alpn).await
    }

    async fn without_certificate(&self) -> Result<Connection, ConnectionError> {
        self.dial(self.builder().with_no_client_auth(), ALPN_CLIENT).await
    }

    fn builder(&self) -> rustls::ConfigBuilder<rustls::ClientConfig, rustls::client::WantsClientCert> {
        let mut roots = rustls::RootCertStore::empty();
        roots
            .add(CertificateDer::from_pem_slice(self.cluster.authority.certificate_pem().as_bytes()).unwrap())
            .unwrap();
        rustls::ClientConfig::builder_with_provider(hearsay_node::tls::provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .with_root_certificates(roots)
    }

    async fn dial(&self, mut config: rustls::ClientConfig, alpn: &[u8]) -> Result<Connection, ConnectionError> {
        config.alpn_protocols = vec![alpn.to_vec()];
        let mut config = quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(config).unwrap()));
        let mut transport = quinn::TransportConfig::default();
        transport.keep_alive_interval(Some(Duration::from_millis(500)));
        config.transport_config(Arc::new(transport));
        let runtime = Arc::new(quinn::TokioRuntime);
        let endpoint = quinn::Endpoint::new(quinn::EndpointConfig::default(), None, socket(), runtime).unwrap();
        endpoint.connect_with(config, self.cluster.address(1), "n1.demo.node.hearsay").unwrap().await
    }

    async fn raw_client(&self) -> Connection {
        self.raw(&self.cluster.client, ALPN_CLIENT).await.unwrap()
    }

    async fn raw_peer(&self, certificate_of: u16) -> Connection {
        let identity = self.cluster.authority.node(NodeId(certificate_of)).unwrap();
        self.raw(&identity, ALPN_PEER).await.unwrap()
    }

    fn hello(&self, node: u16) -> Hello {
        Hello { cluster: "demo".into(), node: NodeId(node), incarnation: 1, config_digest: [0; 32] }
    }

    /// Waits for a counter to reach `count`, and asserts that the cluster is still healthy.
    async fn counted(&self, name: &str, count: u64) -> StatusReport {
        let condition = format!("{name} at {count}");
        self.cluster.until(&self.good, &condition, |report| report.counters[name] >= count).await;
        let report = status(&self.good).await;
        assert_eq!(report.counters[name], count, "{name}");
        assert!(is_healthy(&report), "{report:?}");
        assert_eq!(report.counters["transport_links_down"], 0, "no link was disturbed");
        let response = self.good.request(&put("still", "serving", Level::All), TIMEOUT).await.unwrap();
        assert!(matches!(response, ClientResponse::Written { .. }), "{response:?}");
        assert_eq!(get(&self.good, "still", Level::All).await.as_deref(), Some("serving"));
        report
    }
}

/// Waits for the node to close a connection and returns the reason.
async fn closed(connection: &Connection) -> String {
    match tokio::time::timeout(DEADLINE, connection.closed()).await.expect("the node closes the connection") {
        ConnectionError::ApplicationClosed(close) => String::from_utf8(close.reason.to_vec()).unwrap(),
        other => panic!("{other}"),
    }
}

fn frame(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

/// Sends bytes as the control stream of a peer.
async fn control(connection: &Connection, bytes: &[u8]) -> quinn::SendStream {
    let mut stream = connection.open_uni().await.unwrap();
    stream.write_all(&[&[0], bytes].concat()).await.unwrap();
    stream
}

/// Sends bytes as a client request and returns the code with which the node rejects it.
async fn refused_request(connection: &Connection, bytes: &[u8]) -> VarInt {
    let (mut send, mut receive) = connection.open_bi().await.unwrap();
    // The node may stop the stream before it has read everything.
    let _ = send.write_all(bytes).await;
    let _ = send.finish();
    match receive.read_to_end(FRAME_LENGTH_MAX).await {
        Err(ReadToEndError::Read(ReadError::Reset(code))) => code,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn untrusted_certificates_are_rejected_in_the_handshake() {
    let fixture = Fixture::new().await;
    let other_authority = Authority::generate("demo").unwrap();
    let untrusted = other_authority.client("client").unwrap();

    // The certificate has the right name but another CA. The client sees the rejection by its first
    // request.
    let endpoint =
        ClientEndpoint::new(socket(), &untrusted, fixture.cluster.authority.certificate_pem(), "demo").unwrap();
    let outcome = async {
        let connection = endpoint.connect(NodeId(1), fixture.cluster.address(1), TIMEOUT).await?;
        connection.request(&ClientRequest::Status, TIMEOUT).await
    };
    assert!(matches!(outcome.await, Err(RequestError::NotSent(_))));
    fixture.counted("transport_handshakes_failed", 1).await;
    for node in [other_authority.node(NodeId(2)).unwrap(), other_authority.client("x").unwrap()] {
        if let Ok(connection) = fixture.raw(&node, ALPN_PEER).await {
            connection.closed().await;
        }
    }
    if let Ok(connection) = fixture.without_certificate().await {
        connection.closed().await;
    }
    assert!(fixture.raw(&fixture.cluster.client, b"http/0.9").await.is_err());
    fixture.counted("transport_handshakes_failed", 5).await;

    // A client that trusts another CA rejects the node.
    let other =
        ClientEndpoint::new(socket(), &fixture.cluster.client, other_authority.certificate_pem(), "demo").unwrap();
    let error = other.connect(NodeId(1), fixture.cluster.address(1), TIMEOUT).await.unwrap_err();
    assert!(matches!(error, RequestError::NotSent(_)), "{error}");
}

#[tokio::test]
async fn the_same_authority_does_not_open_another_cluster() {
    let fixture = Fixture::new().await;
    // The same key signs for a cluster of another name.
    let other = Authority::read(fixture.cluster.directory.path(), "other").unwrap();
    let connection = fixture.raw(&other.client("client").unwrap(), ALPN_CLIENT).await.unwrap();
    assert!(closed(&connection).await.contains("not a node or client of cluster \"demo\""));
    let connection = fixture.raw(&other.node(NodeId(2)).unwrap(), ALPN_PEER).await.unwrap();
    assert!(closed(&connection).await.contains("not a node or client of cluster \"demo\""));
    fixture.counted("transport_refused_identity", 2).await;

    let endpoint =
        ClientEndpoint::new(socket(), &fixture.cluster.client, fixture.cluster.authority.certificate_pem(), "other")
            .unwrap();
    for error in [
        endpoint.connect(NodeId(1), fixture.cluster.address(1), TIMEOUT).await.unwrap_err(),
        endpoint.connect_any(fixture.cluster.address(1), TIMEOUT).await.unwrap_err(),
    ] {
        assert!(matches!(error, RequestError::NotSent(_)), "{error}");
    }
    // A node cannot impersonate another node of the same cluster.
    let endpoint = fixture.cluster.endpoint();
    assert!(endpoint.connect(NodeId(2), fixture.cluster.address(1), TIMEOUT).await.is_err());
    assert_eq!(endpoint.connect_any(fixture.cluster.address(2), TIMEOUT).await.unwrap().node(), NodeId(2));
}

#[tokio::test]
async fn roles_are_kept_apart() {
    let fixture = Fixture::new().await;
    let client_as_peer = fixture.raw(&fixture.cluster.client, ALPN_PEER).await.unwrap();
    assert!(closed(&client_as_peer).await.contains("may not use the peer protocol"));
    let node_as_client = fixture.raw(&fixture.cluster.authority.node(NodeId(2)).unwrap(), ALPN_CLIENT).await.unwrap();
    assert!(closed(&node_as_client).await.contains("may not connect as a client"));
    assert!(closed(&fixture.raw_peer(1).await).await.contains("n1 is this node itself"));
    fixture.counted("transport_refused_identity", 3).await;
    // The client is rejected before it can open a stream, so the failure is definite.
    let endpoint = ClientEndpoint::new(
        socket(),
        &fixture.cluster.authority.node(NodeId(2)).unwrap(),
        fixture.cluster.authority.certificate_pem(),
        "demo",
    );
    let connection = endpoint.unwrap().connect(NodeId(1), fixture.cluster.address(1), TIMEOUT).await.unwrap();
    let error = connection.request(&put("k", "v", Level::One), TIMEOUT).await.unwrap_err();
    assert!(matches!(&error, RequestError::NotSent(reason) if reason.contains("as a client")), "{error}");
}

#[tokio::test]
async fn a_lying_or_broken_hello_is_refused() {
    let fixture = Fixture::new().await;

    let cases = [
        ("certificate was issued to n3", 3, codec::encode(&fixture.hello(2))),
        ("belongs to cluster \"demo2\"", 2, codec::encode(&Hello { cluster: "demo2".into(), ..fixture.hello(2) })),
        ("cluster configurations differ", 2, codec::encode(&fixture.hello(2))),
        ("not a message of this protocol", 2, vec![codec::FRAME_VERSION, 200, 200, 200]),
        ("version 99", 2, [&[99], &codec::encode(&fixture.hello(2))[1..]].concat()),
    ];
    for (at, (reason, certificate, hello)) in cases.into_iter().enumerate() {
        let connection = fixture.raw_peer(certificate).await;
        let _stream = control(&connection, &frame(&hello)).await;
        let close_reason = closed(&connection).await;
        assert!(close_reason.contains(reason), "{close_reason:?} instead of {reason:?}");
        fixture.counted("transport_refused_hello", at as u64 + 1).await;
    }

    let connection = fixture.raw_peer(2).await;
    let _stream = control(&connection, &(FRAME_LENGTH_MAX as u32 + 1).to_be_bytes()).await;
    assert!(closed(&connection).await.contains("the limit is"));

    let connection = fixture.raw_peer(2).await;
    let mut stream = control(&connection, &[0, 0, 0, 9, codec::FRAME_VERSION]).await;
    stream.finish().unwrap();
    assert!(closed(&connection).await.contains("ended in the middle of a frame"));

    let connection = fixture.raw_peer(2).await;
    let mut stream = connection.open_uni().await.unwrap();
    stream.write_all(&[7]).await.unwrap();
    assert!(closed(&connection).await.contains("not a message"));

    let report = fixture.counted("transport_refused_hello", 8).await;
    let count = |name: &str| report.counters[name];
    assert_eq!(count("transport_frames_oversized"), 1);
    assert_eq!(count("transport_frames_truncated"), 1);
    assert_eq!(count("transport_frames_version"), 1);
    assert_eq!(count("transport_frames_malformed"), 2);
}

#[tokio::test]
async fn broken_requests_end_their_stream_alone() {
    let fixture = Fixture::new().await;
    let connection = fixture.raw_client().await;
    let good = codec::encode(&put("key", "value", Level::Quorum));
    let protocol = VarInt::from_u32(3);

    assert_eq!(refused_request(&connection, &[codec::FRAME_VERSION, 250, 1, 2, 3]).await, protocol);
    assert_eq!(refused_request(&connection, &good[..good.len() - 1]).await, protocol);
    assert_eq!(refused_request(&connection, &[&good[..], &[0]].concat()).await, protocol);
    fixture.counted("transport_frames_malformed", 3).await;
    assert_eq!(refused_request(&connection, &[]).await, protocol);
    fixture.counted("transport_frames_truncated", 1).await;
    assert_eq!(refused_request(&connection, &vec![codec::FRAME_VERSION; FRAME_LENGTH_MAX + 1]).await, protocol);
    fixture.counted("transport_frames_oversized", 1).await;
    assert_eq!(refused_request(&connection, &[&[codec::FRAME_VERSION + 1], &good[1..]].concat()).await, protocol);
    fixture.counted("transport_frames_version", 1).await;

    // The same connection still carries good requests.
    let (mut send, mut receive) = connection.open_bi().await.unwrap();
    send.write_all(&good).await.unwrap();
    send.finish().unwrap();
    let answer = receive.read_to_end(FRAME_LENGTH_MAX).await.unwrap();
    assert!(matches!(codec::decode(&answer), Ok(ClientResponse::Written { .. })));
    let report = fixture.counted("transport_requests_abandoned", 0).await;
    assert_eq!(report.counters["transport_frames_malformed"], 3);
}

#[tokio::test]
async fn abandoned_requests_free_their_stream() {
    let fixture = Fixture::new().await;
    let connection = fixture.raw_client().await;
    let half = codec::encode(&put("key", "value", Level::Quorum));
    // Each abandoned request must release its stream.
    for number in 1..=300_u32 {
        let opened = tokio::time::timeout(DEADLINE, connection.open_bi()).await;
        let (mut send, mut receive) = opened.expect("a stream is free again").unwrap();
        send.write_all(&half[..half.len() / 2]).await.unwrap();
        send.reset(VarInt::from_u32(number)).unwrap();
        receive.stop(VarInt::from_u32(number)).unwrap();
    }
    fixture.counted("transport_requests_abandoned", 300).await;
}

#[tokio::test]
async fn the_open_streams_of_a_client_are_limited() {
    let fixture = Fixture::new().await;
    let connection = fixture.raw_client().await;
    let mut open = Vec::new();
    for _ in 0..512 {
        let (mut send, receive) = connection.open_bi().await.unwrap();
        send.write_all(&[codec::FRAME_VERSION]).await.unwrap();
        open.push((send, receive));
    }
    let began = Instant::now();
    let another = tokio::time::timeout(Duration::from_millis(300), connection.open_bi()).await;
    assert!(another.is_err(), "stream 513 after {:?}", began.elapsed());
    // Slow requests time out and do not block other clients.
    fixture.counted("transport_requests_abandoned", 512).await;
}

#[tokio::test]
async fn random_packets_do_not_affect_the_node() {
    let fixture = Fixture::new().await;
    let noise = socket();
    let mut random = 1_u64;
    for length in (1..1_400).step_by(7) {
        let bytes: Vec<u8> = (0..length)
            .map(|_| {
                random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                (random >> 56) as u8
            })
            .collect();
        noise.send_to(&bytes, fixture.cluster.address(1)).unwrap();
    }
    fixture.counted("transport_handshakes_failed", 0).await;
}

/// A child process that is killed when dropped.
struct Process(std::process::Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns the value that a node stores locally for `key`.
async fn local_value(connection: &ClientConnection, key: &str) -> Option<String> {
    let scan = ClientRequest::LocalScan { after: None, limit: 1_000 };
    match connection.request(&scan, TIMEOUT).await.unwrap() {
        ClientResponse::Entries { entries, more: false } => {
            let entry = entries.into_iter().find(|entry| entry.key.0 == key.as_bytes())?;
            entry.value.map(|value| String::from_utf8(value.0).unwrap())
        }
        other => panic!("{other:?}"),
    }
}

/// A second process with the certificate of n2.
struct Second {
    process: Process,
    address: std::net::SocketAddr,
    log: std::path::PathBuf,
}

impl Second {
    fn start(fixture: &Fixture, log: &str) -> Second {
        let address = std::net::SocketAddr::new(fixture.cluster.address(2).ip(), 7999);
        let log = fixture.cluster.path(log);
        let mut command = fixture.cluster.command(2);
        command.args(["--listen", &address.to_string(), "--data", "second-data"]);
        command.current_dir(fixture.cluster.directory.path()).stderr(std::fs::File::create(&log).unwrap());
        Second { process: Process(command.spawn().unwrap()), address, log }
    }

    fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    /// Waits for the process to exit with a message that names both addresses and the fix.
    async fn expect_exit(mut self, first: std::net::SocketAddr) {
        let end = Instant::now() + DEADLINE;
        let status = loop {
            if let Some(status) = self.process.0.try_wait().unwrap() {
                break status;
            }
            assert!(Instant::now() < end, "the node keeps serving:\n{}", self.log());
            tokio::time::sleep(Duration::from_millis(10)).await; // poll
        };
        assert_eq!(status.code(), Some(1), "{}", self.log());
        let log = self.log();
        let last = log.lines().last().unwrap_or_default();
        let first_text = format!("the process at {first}");
        let second_text = format!("the other is at {}", self.address);
        for fragment in ["n2 is exiting", "two processes claim to be n2", &first_text, &second_text, "stop one of them"]
        {
            assert!(last.contains(fragment), "{fragment:?}: {last}");
        }
    }
}

#[tokio::test]
async fn a_duplicate_process_exits_while_the_first_runs_and_takes_over_once_it_is_dead() {
    let mut fixture = Fixture::new().await;
    let endpoint = fixture.cluster.endpoint();
    let observer = fixture.cluster.connect(&endpoint, 3).await;
    let first_at = fixture.cluster.address(2);
    let second = Second::start(&fixture, "second.log");
    let elsewhere = second.address;
    // The second process starts, is rejected by its peers and exits.
    second.expect_exit(first_at).await;
    assert!(endpoint.connect(NodeId(2), elsewhere, Duration::from_millis(300)).await.is_err());

    let contested = |report: &StatusReport| report.counters["transport_identity_contested"] > 0;
    let reports = [status(&fixture.good).await, status(&observer).await];
    assert!(reports.iter().any(contested), "{reports:?}");
    for report in reports {
        assert!(is_healthy(&report), "{report:?}");
        assert_eq!(report.counters["transport_links_down"], 0, "no link was disturbed");
    }
    let refused = format!("the other is at {elsewhere}");
    assert!([1, 3].iter().any(|id| fixture.cluster.log(*id).contains(&refused)), "{}", fixture.cluster.log(1));
    let response = fixture.good.request(&put("for", "the first", Level::All), TIMEOUT).await.unwrap();
    assert!(matches!(response, ClientResponse::Written { .. }), "{response:?}");
    let first = fixture.cluster.connect(&endpoint, 2).await;
    assert_eq!(local_value(&first, "for").await.as_deref(), Some("the first"));

    // Once the first process is dead, the second takes its place and catches up.
    fixture.cluster.kill(2);
    let again = Second::start(&fixture, "second-again.log");
    let second = fixture.cluster.connect_at(&endpoint, 2, elsewhere).await;
    fixture.cluster.until(&second, "the second n2 ready with all links", is_healthy).await;
    fixture.cluster.until(&fixture.good, "all links", is_healthy).await;
    let response = fixture.good.request(&put("for", "the second", Level::All), TIMEOUT).await.unwrap();
    assert!(matches!(response, ClientResponse::Written { .. }), "{response:?}");
    assert_eq!(local_value(&second, "for").await.as_deref(), Some("the second"));

    // A process at n2's configured address wins without a probe, and the second process exits.
    fixture.cluster.start(2);
    let first = fixture.cluster.connect(&endpoint, 2).await;
    fixture.cluster.until(&first, "the first n2 ready with all links", is_healthy).await;
    fixture.cluster.until(&fixture.good, "all links", is_healthy).await;
    again.expect_exit(first_at).await;
}
