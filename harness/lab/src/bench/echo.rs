//! A bare quinn echo server, which is the reference for the key-value benchmarks.
//!
//! Like the node, it uses one bidirectional stream per request, mutual TLS, and its own process
//! with a current-thread runtime. It does nothing else, so it measures the limit of the transport
//! on this machine.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context, Result};
use hearsay_node::certificates::Identity;
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;

/// The ALPN name of the echo protocol, which differs from the client and peer protocols.
const PROTOCOL: &[u8] = b"hearsay-echo/1";
/// Longest echoed message, bytes.
const MESSAGE_LENGTH_MAX: usize = 1 << 20;
/// The default limit of quinn on a client's concurrent streams.
pub(super) const STREAMS_DEFAULT: u32 = 100;

/// Returns a stream limit that does not throttle `in_flight` requests. The default is used if it
/// suffices, because a higher limit makes the echo 10% slower and would flatter the node.
pub(super) fn streams_for(in_flight: usize) -> u32 {
    // Far more than a node's client has in flight.
    let in_flight = in_flight.min(1_024) as u32;
    if in_flight < STREAMS_DEFAULT { STREAMS_DEFAULT } else { 2 * in_flight }
}

fn load_root_store(authority_pem: &str) -> Result<RootCertStore> {
    let mut load_root_store = RootCertStore::empty();
    load_root_store
        .add(CertificateDer::from_pem_slice(authority_pem.as_bytes()).context("could not parse the CA certificate")?)?;
    Ok(load_root_store)
}

fn load_certificate_and_key(identity: &Identity) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>)> {
    let certificate = CertificateDer::from_pem_slice(identity.certificate_pem.as_bytes())
        .context("could not parse the certificate")?;
    let key = PrivateKeyDer::from_pem_slice(identity.key_pem.as_bytes()).context("could not parse the private key")?;
    Ok((vec![certificate], key))
}

/// Prints the server's port to standard output, then serves until the process exits.
///
/// # Errors
/// Returns an error if TLS or the socket cannot be set up.
pub(super) async fn serve(authority_pem: &str, identity: &Identity, streams: u32) -> Result<()> {
    let provider = hearsay_node::tls::provider();
    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::new(load_root_store(authority_pem)?), provider.clone())
            .build()?;
    let (certificates, key) = load_certificate_and_key(identity)?;
    let mut tls = rustls::ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(verifier)
        .with_single_cert(certificates, key)?;
    tls.alpn_protocols = vec![PROTOCOL.to_vec()];

    let mut config = quinn::ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(tls)?));
    let mut transport = quinn::TransportConfig::default();
    transport.max_concurrent_bidi_streams(streams.into());
    config.transport_config(Arc::new(transport));
    let endpoint = quinn::Endpoint::server(config, SocketAddr::from(([127, 0, 0, 1], 0)))?;
    println!("{}", endpoint.local_addr()?.port());

    while let Some(incoming) = endpoint.accept().await {
        tokio::spawn(async move {
            let Ok(connection) = incoming.await else { return };
            while let Ok((mut send, mut receive)) = connection.accept_bi().await {
                tokio::spawn(async move {
                    if let Ok(message) = receive.read_to_end(MESSAGE_LENGTH_MAX).await
                        && send.write_all(&message).await.is_ok()
                    {
                        // This fails only if the client has disconnected.
                        let _ = send.finish();
                    }
                });
            }
        });
    }
    Ok(())
}

/// A client of the echo.
pub(super) struct EchoClient {
    connection: quinn::Connection,
    // Dropping the endpoint would end the connection.
    _endpoint: quinn::Endpoint,
}

impl EchoClient {
    /// Connects to the echo server `server_name` on a loopback port.
    ///
    /// # Errors
    /// Returns an error if the TLS setup or the connection fails.
    pub(super) async fn connect(
        port: u16,
        server_name: &str,
        authority_pem: &str,
        identity: &Identity,
    ) -> Result<EchoClient> {
        let provider = hearsay_node::tls::provider();
        let (certificates, key) = load_certificate_and_key(identity)?;
        let mut tls = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_root_certificates(load_root_store(authority_pem)?)
            .with_client_auth_cert(certificates, key)?;
        tls.alpn_protocols = vec![PROTOCOL.to_vec()];
        let mut endpoint = quinn::Endpoint::client(SocketAddr::from(([127, 0, 0, 1], 0)))?;
        endpoint.set_default_client_config(quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls)?)));
        let connection = endpoint.connect(SocketAddr::from(([127, 0, 0, 1], port)), server_name)?.await?;
        Ok(EchoClient { connection, _endpoint: endpoint })
    }

    /// Sends `message` and waits for the complete echo.
    ///
    /// # Errors
    /// Returns an error if the connection fails or the response differs.
    pub(super) async fn echo(&self, message: &[u8]) -> Result<()> {
        let (mut send, mut receive) = self.connection.open_bi().await?;
        send.write_all(message).await?;
        send.finish()?;
        let response = receive.read_to_end(MESSAGE_LENGTH_MAX).await?;
        anyhow::ensure!(response == message, "the echo server returned a different message");
        Ok(())
    }
}
