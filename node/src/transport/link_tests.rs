//! Tests of liveness probes, and of datagrams on connections with and without support for them.

use std::net::Ipv4Addr;

use super::*;
use crate::certificates::Authority;
use crate::transport::links::{Datagram, LinkConnection};
use crate::transport::settings;

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

/// The peer is a runtime on its own thread. Once that thread exits, nothing acknowledges packets.
#[test]
fn a_probe_distinguishes_a_live_process_from_a_dead_one() {
    let authority = Authority::generate("demo").unwrap();
    let [local, remote] = [1, 2].map(|id| authority.node(NodeId(id)).unwrap());
    let crypto = tls::accepting(&remote, authority.certificate_pem(), &tls::PEER_OFFERS).unwrap();
    let mut accepting = quinn::ServerConfig::with_crypto(crypto);
    accepting.transport_config(settings::transport(PEER_STREAMS_MAX, settings::IDLE_TIMEOUT, None));

    let (address, listens) = std::sync::mpsc::channel();
    let (silence, silenced) = oneshot::channel::<()>();
    let process = std::thread::spawn(move || {
        let runtime = runtime();
        let held = runtime.block_on(async {
            let endpoint = quinn::Endpoint::server(accepting, (Ipv4Addr::LOCALHOST, 0).into()).unwrap();
            address.send(endpoint.local_addr().unwrap()).unwrap();
            let connection = endpoint.accept().await.unwrap().await.unwrap();
            let stream = connection.accept_uni().await.unwrap();
            silenced.await.unwrap();
            (endpoint, connection, stream)
        });
        (runtime, held)
    });
    let from = listens.recv().unwrap();

    // The peer's runtime is returned because a runtime cannot be dropped inside another.
    let _held = runtime().block_on(async {
        let endpoint = quinn::Endpoint::client((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let crypto = tls::dialling(&local, authority.certificate_pem(), &tls::PEER_OFFERS, None).unwrap();
        let config = quinn::ClientConfig::new(crypto);
        let connecting = endpoint.connect_with(config, from, &names::node_name("demo", NodeId(2))).unwrap();
        let connection = connecting.await.unwrap();

        let queues = Arc::new(LANES.map(LaneQueue::new));
        let mut writer = connection.open_uni().await.unwrap();
        let incumbent = Incumbent { link: LinkId::for_test(1), from, connection, queues: Arc::clone(&queues) };
        tokio::spawn(async move { write_queue(&mut writer, &queues[0]).await });

        for _ in 0..3 {
            assert!(responds_to_probe(&incumbent).await);
        }

        silence.send(()).unwrap();
        let held = process.join().unwrap();
        // Acknowledgments of earlier probes may still arrive.
        let mut silent = false;
        for _ in 0..4 {
            silent |= !responds_to_probe(&incumbent).await;
        }
        assert!(silent);

        incumbent.connection.close(code::STOPPING, b"");
        assert!(!responds_to_probe(&incumbent).await, "a closed connection is not probed");
        held
    });
}

/// Connects to a server with the transport configuration `to`. Returns both sides and their
/// endpoints.
async fn connected(to: Arc<quinn::TransportConfig>) -> (Connection, Connection, [quinn::Endpoint; 2]) {
    let authority = Authority::generate("demo").unwrap();
    let [local, remote] = [1, 2].map(|id| authority.node(NodeId(id)).unwrap());
    let mut accepting = quinn::ServerConfig::with_crypto(
        tls::accepting(&remote, authority.certificate_pem(), &tls::PEER_OFFERS).unwrap(),
    );
    accepting.transport_config(to);
    let server = quinn::Endpoint::server(accepting, (Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    let client = quinn::Endpoint::client((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    let crypto = tls::dialling(&local, authority.certificate_pem(), &tls::PEER_OFFERS, None).unwrap();
    let mut config = quinn::ClientConfig::new(crypto);
    config.transport_config(settings::transport(
        PEER_STREAMS_MAX,
        settings::IDLE_TIMEOUT,
        Some(settings::CLIENT_KEEP_ALIVE),
    ));
    let address = server.local_addr().unwrap();
    let connecting = client.connect_with(config, address, &names::node_name("demo", NodeId(2))).unwrap();
    let (dialled, accepted) = tokio::join!(connecting, async { server.accept().await.unwrap().await });
    (dialled.unwrap(), accepted.unwrap(), [server, client])
}

#[test]
fn datagrams_are_sent_only_if_the_peer_supports_them_and_they_fit() {
    let heartbeat = codec::encode(&PeerMessage::Heartbeat);
    runtime().block_on(async {
        let (local, remote, _ends) =
            connected(settings::transport(PEER_STREAMS_MAX, settings::IDLE_TIMEOUT, None)).await;
        assert_eq!(LinkConnection::send_datagram(&local, &heartbeat), Datagram::Sent);
        let datagram = remote.read_datagram().await.unwrap();
        assert_eq!(decode_datagram(&datagram).unwrap(), PeerMessage::Heartbeat);
        assert_eq!(LinkConnection::send_datagram(&local, &[0; 2_000]), Datagram::Unfit, "longer than a packet");
        let sends_without_yielding = (0..100_000).map(|_| LinkConnection::send_datagram(&local, &[0; 1_000]));
        let waiting = sends_without_yielding.take_while(|sent| *sent == Datagram::Sent).count();
        assert!((8..100).contains(&waiting), "{waiting} wait");
        assert_eq!(LinkConnection::send_datagram(&local, &[0; 1_000]), Datagram::Full);
        local.close(code::STOPPING, b"");
        assert_eq!(LinkConnection::send_datagram(&local, &heartbeat), Datagram::Unfit, "the message counts as lost");

        let mut without = quinn::TransportConfig::default();
        without.datagram_receive_buffer_size(None);
        let (local, _remote, _ends) = connected(Arc::new(without)).await;
        assert_eq!(LinkConnection::send_datagram(&local, &heartbeat), Datagram::Unfit);
    });
}

#[test]
fn a_reliable_message_in_a_datagram_is_rejected() {
    let message = PeerMessage::WriteAck { operation: hearsay_core::message::OperationId(1) };
    assert!(matches!(decode_datagram(&codec::encode(&message)), Err(LinkEnd::Datagram)));
    assert!(matches!(decode_datagram(&[]), Err(LinkEnd::Frame(error)) if error.is_violation()));
}
