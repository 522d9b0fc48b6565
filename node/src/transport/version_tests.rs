//! Tests of the protocol versions on real connections.
//!
//! The transport of n1 talks to a plain QUIC endpoint, n2, that reads and writes pinned bytes.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use hearsay_core::dissemination::DisseminationMessage;
use hearsay_core::links::limits::LANES;
use hearsay_core::{ProximityMessage, RetirementReport, codec};
use quinn::{ClientConfig, Endpoint, ServerConfig};
use tokio::sync::{Semaphore, watch};

use super::lane_queue::LaneQueue;
use super::links::DialOrder;
use super::*;
use crate::certificates::Authority;
use crate::{names, tls};

const PING: &[u8] = &[6, 13, 5, 0, 9];
const REPORT: &[u8] = &[6, 17, 0, 9, 0];
const PROBE: &[u8] = &[];
const HEARTBEAT: &[u8] = &[6, 0];

/// Returns the contents of the control and bulk lanes that `sender` writes.
fn lanes(sender: u8) -> [Vec<u8>; 2] {
    let hello = [b"\x06\x04demo", &[sender, 1][..], &[7; 32]].concat();
    let mut control = vec![0];
    for frame in [&hello, PING, PROBE, HEARTBEAT] {
        frames::append(frame, &mut control);
    }
    let mut bulk = vec![2];
    frames::append(REPORT, &mut bulk);
    [control, bulk]
}

fn endpoint(authority: &Authority, node: NodeId, versions: &[&[u8]]) -> (Endpoint, ClientConfig) {
    let identity = authority.node(node).unwrap();
    let accepting = tls::accepting(&identity, authority.certificate_pem(), versions).unwrap();
    let dialling = tls::dialling(&identity, authority.certificate_pem(), versions, None).unwrap();
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    (Endpoint::server(ServerConfig::with_crypto(accepting), address).unwrap(), ClientConfig::new(dialling))
}

fn transport(authority: &Authority, inbox: mpsc::Sender<Arrival>) -> Arc<Context> {
    let (endpoint, dialling) = endpoint(authority, NodeId(1), &tls::PEER_OFFERS);
    Arc::new(Context {
        hello: Hello { cluster: "demo".into(), node: NodeId(1), incarnation: 1, config_digest: [7; 32] },
        endpoint,
        dialling,
        inbox,
        counters: Arc::default(),
        log_limiter: LogRateLimiter::new(1),
        requests: Arc::new(Semaphore::new(settings::REQUESTS_MAX)),
        clients: Arc::new(Semaphore::new(settings::CLIENTS_MAX)),
        handshakes: Arc::new(Semaphore::new(settings::HANDSHAKES_MAX)),
        stopping: false.into(),
        go_away: watch::Sender::new(false),
    })
}

/// Connects n1 to an n2 that offers `versions`. Returns the connection of n2, and the inbox of n1.
async fn connect(versions: &[&[u8]], dialer: NodeId) -> (quinn::Connection, mpsc::Receiver<Arrival>) {
    let authority = Authority::generate("demo").unwrap();
    let (inbox, arrivals) = mpsc::channel(8);
    let context = transport(&authority, inbox);
    let (endpoint, dialling) = endpoint(&authority, NodeId(2), versions);
    let link = LinkId::for_test(1);
    let connection = if dialer == NodeId(1) {
        let order = DialOrder {
            peer: NodeId(2),
            address: crate::config::Address::Ip(endpoint.local_addr().unwrap()),
            dial: link,
        };
        tokio::spawn(link::dial(context, order));
        endpoint.accept().await.unwrap().await.unwrap()
    } else {
        let address = context.endpoint.local_addr().unwrap();
        tokio::spawn(accept::accept(context));
        endpoint.connect_with(dialling, address, &names::node_name("demo", NodeId(1))).unwrap().await.unwrap()
    };
    (connection, arrivals)
}

/// Connects the two nodes and sends the same messages in both directions.
async fn exchange(dialer: NodeId, versions: &[&[u8]]) {
    let ping = PeerMessage::Dissemination(DisseminationMessage::Proximity(ProximityMessage::Ping(9)));
    let report = PeerMessage::Retirement(RetirementReport { progress: Vec::new(), now: 9, is_reply: false });
    let queues = Arc::new(LANES.map(LaneQueue::new));
    for frame in [&codec::encode(&ping), PROBE, HEARTBEAT] {
        queues[0].push(frame).unwrap();
    }
    queues[2].push(&codec::encode(&report)).unwrap();

    let link = LinkId::for_test(1);
    let (connection, mut arrivals) = connect(versions, dialer).await;
    assert_eq!(tls::remote_identity(&connection).unwrap().1, versions[0]);

    // Dropping a stream would end the link.
    let mut writers = Vec::new();
    for bytes in lanes(2) {
        let mut writer = connection.open_uni().await.unwrap();
        writer.write_all(&bytes).await.unwrap();
        writers.push(writer);
    }
    let mut received = Vec::new();
    while received.len() < 3 {
        match arrivals.recv().await.unwrap() {
            Arrival::Offer { verdict, .. } => verdict.send(Verdict::Link(link, Arc::clone(&queues))).unwrap(),
            Arrival::Message { message, .. } => received.push(message),
            other => panic!("{other:?}"),
        }
    }
    assert!([ping, PeerMessage::Heartbeat, report].iter().all(|message| received.contains(message)), "{received:?}");

    let mut readers = Vec::new();
    for expected in lanes(1) {
        let mut reader = connection.accept_uni().await.unwrap();
        let mut bytes = vec![0; expected.len()];
        reader.read_exact(&mut bytes).await.unwrap();
        assert_eq!(bytes, expected);
        readers.push(reader);
    }
}

#[tokio::test]
async fn a_link_keeps_its_bytes() {
    for dialer in [NodeId(1), NodeId(2)] {
        for versions in [&tls::PEER_OFFERS[..], &tls::PEER_OFFERS[1..]] {
            tokio::time::timeout(Duration::from_secs(60), exchange(dialer, versions)).await.expect("all frames arrive");
        }
    }
}

#[tokio::test]
async fn a_peer_that_is_too_old_learns_why_it_is_refused() {
    for dialer in [NodeId(1), NodeId(2)] {
        let (connection, mut arrivals) = connect(&[b"hearsay-peer/1"], dialer).await;
        let closed = tokio::time::timeout(Duration::from_secs(60), connection.closed()).await.expect("n1 closes");
        assert!(closed.to_string().contains("n2 runs a release that is too old"), "{closed}");
        assert!(!matches!(arrivals.try_recv(), Ok(Arrival::Offer { .. })));
    }
}
