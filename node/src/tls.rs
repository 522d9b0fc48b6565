//! The rustls configurations for QUIC, which decide who may connect.
//!
//! Invariants:
//! - Both sides present a certificate issued by the cluster's CA.
//! - Only TLS 1.3 is used, without session resumption or 0-RTT, so every connection is
//!   authenticated.
//! - ALPN distinguishes the peer protocol from the client protocol, and selects its version.

use std::sync::Arc;

use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{DigitallySignedStruct, RootCertStore, SignatureScheme};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};

use crate::certificates::Identity;
use crate::names::{self, Subject};

/// The ALPN identifier of the protocol between a client and a node.
pub const ALPN_CLIENT: &[u8] = b"hearsay-client/1";
/// The ALPN identifier of the protocol between nodes.
pub const ALPN_PEER: &[u8] = b"hearsay-peer/3";
/// The ALPN identifier of the previous version, which lacks the messages about clock skew and expired tombstones.
pub(crate) const ALPN_PEER_2: &[u8] = b"hearsay-peer/2";
/// The identifiers that a node offers to its peers, in order of preference. It negotiates the unsupported version only
/// to tell that peer why it is refused.
pub(crate) const PEER_OFFERS: [&[u8]; 3] = [ALPN_PEER, ALPN_PEER_2, b"hearsay-peer/1"];

/// An invalid certificate or key.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A PEM input is malformed or lacks the expected item.
    #[error("the {what} is not valid PEM: {reason}")]
    Pem {
        /// The input that is invalid.
        what: &'static str,
        /// The reason why it is invalid.
        reason: String,
    },
    /// The certificate, the key and the CA certificate do not match.
    #[error("the certificate, its private key and the CA certificate do not match: {0}")]
    Unfit(String),
}

/// Returns the cryptography of every connection.
#[expect(deprecated, reason = "ring lacks post-quantum key exchange, but AWS-LC would add a large C build")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Returns random bytes from the operating system.
pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    // There is no acceptable fallback, so a failure is fatal.
    provider().secure_random.fill(&mut bytes).expect("the operating system gives random bytes");
    bytes
}

/// Parses the certificates in `pem`. `what` names the input in errors.
pub(crate) fn chain(what: &'static str, pem: &str) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    match certificates {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        Ok(_) => Err(TlsError::Pem { what, reason: "it contains no certificate".into() }),
        Err(error) => Err(TlsError::Pem { what, reason: error.to_string() }),
    }
}

fn key(identity: &Identity) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_slice(identity.key_pem.as_bytes())
        .map_err(|error| TlsError::Pem { what: "private key", reason: error.to_string() })
}

/// Returns a trust store that contains only the cluster's CA.
fn roots(authority_pem: &str) -> Result<Arc<RootCertStore>, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in chain("CA certificate", authority_pem)? {
        roots.add(certificate).map_err(unfit)?;
    }
    Ok(Arc::new(roots))
}

/// Wraps a rustls error that shows that the certificates and the key do not match.
fn unfit(error: impl ToString) -> TlsError {
    TlsError::Unfit(error.to_string())
}

/// Returns the server configuration, which accepts clients and the given versions of the peer
/// protocol. It selects the first of those versions that a peer offers.
pub(crate) fn accepting(
    identity: &Identity,
    authority_pem: &str,
    versions: &[&[u8]],
) -> Result<Arc<QuicServerConfig>, TlsError> {
    let verifier =
        WebPkiClientVerifier::builder_with_provider(roots(authority_pem)?, provider()).build().map_err(unfit)?;
    let mut config = rustls::ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(unfit)?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain("certificate", &identity.certificate_pem)?, key(identity)?)
        .map_err(unfit)?;
    config.alpn_protocols = versions.iter().copied().chain([ALPN_CLIENT]).map(Vec::from).collect();
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    QuicServerConfig::try_from(config).map(Arc::new).map_err(unfit)
}

/// Returns the client configuration for the protocols `alpn`. The server's certificate must match
/// the name passed to `connect`, unless `any_node_of` is set, which accepts any node of that
/// cluster.
pub(crate) fn dialling(
    identity: &Identity,
    authority_pem: &str,
    alpn: &[&[u8]],
    any_node_of: Option<&str>,
) -> Result<Arc<QuicClientConfig>, TlsError> {
    let by_name: Arc<dyn ServerCertVerifier> =
        WebPkiServerVerifier::builder_with_provider(roots(authority_pem)?, provider()).build().map_err(unfit)?;
    let verifier = match any_node_of {
        Some(cluster) => Arc::new(AnyNode { cluster: cluster.to_owned(), by_name }),
        None => by_name,
    };
    let mut config = rustls::ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(unfit)?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_client_auth_cert(chain("certificate", &identity.certificate_pem)?, key(identity)?)
        .map_err(unfit)?;
    config.alpn_protocols = alpn.iter().copied().map(Vec::from).collect();
    config.resumption = rustls::client::Resumption::disabled();
    QuicClientConfig::try_from(config).map(Arc::new).map_err(unfit)
}

/// A verifier that accepts any node of one cluster, for users who know only an address. It reads
/// the node's name from the certificate, and then lets the standard verifier (`by_name`) check the
/// certificate against that name.
#[derive(Debug)]
struct AnyNode {
    cluster: String,
    by_name: Arc<dyn ServerCertVerifier>,
}

impl ServerCertVerifier for AnyNode {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let name = match names::subject(end_entity, &self.cluster) {
            Ok(Subject::Node(node)) => names::node_name(&self.cluster, node),
            Ok(Subject::Client(_)) => {
                return Err(rustls::Error::General("expected a node certificate, found a client certificate".into()));
            }
            Err(reason) => return Err(rustls::Error::General(reason)),
        };
        let name = ServerName::try_from(name).map_err(|error| rustls::Error::General(error.to_string()))?;
        self.by_name.verify_server_cert(end_entity, intermediates, &name, ocsp_response, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.by_name.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.by_name.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.by_name.supported_verify_schemes()
    }
}

/// Returns the remote side's certificate and the negotiated protocol.
pub(crate) fn remote_identity(connection: &quinn::Connection) -> Option<(CertificateDer<'static>, Vec<u8>)> {
    let chain = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    let data = connection.handshake_data()?.downcast::<quinn::crypto::rustls::HandshakeData>().ok()?;
    Some((chain.first()?.clone(), data.protocol?))
}
