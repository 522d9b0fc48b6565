//! The certificates of a cluster: one certificate authority (CA), and identities for nodes and
//! clients.
//!
//! A certificate's single DNS name identifies its holder: `n<ID>.<cluster>.node.hearsay` or
//! `<name>.<cluster>.client.hearsay`. Keys are ECDSA P-256. Certificates effectively never expire,
//! because a node under test may have a skewed clock. To revoke them, create a new CA.
//!
//! Not implemented: revocation lists, intermediate CAs and encrypted keys.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use hearsay_core::NodeId;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};

use crate::names::{self, NameError};

/// An error in generating, writing or reading certificates.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// A cluster or client name is not a valid DNS label.
    #[error(transparent)]
    Name(#[from] NameError),
    /// A key or certificate could not be generated or parsed.
    #[error("could not generate the certificate: {0}")]
    Make(#[from] rcgen::Error),
    /// A file already exists. Keys are never overwritten.
    #[error("{0} already exists\nhelp: choose another directory, or remove the old certificates first")]
    Exists(PathBuf),
    /// A file could not be written or read.
    #[error("{0}: {1}")]
    File(PathBuf, std::io::Error),
}

/// A certificate and its private key, both as PEM text.
#[derive(Clone)]
pub struct Identity {
    /// The certificate chain.
    pub certificate_pem: String,
    /// The private key.
    pub key_pem: String,
}

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Identity { certificate and key not shown }")
    }
}

impl Identity {
    /// Writes `<name>.pem` and `<name>.key` into `directory`. Only the owner can read the key.
    ///
    /// # Errors
    /// Returns an error if a file already exists or cannot be written.
    pub fn write(&self, directory: &Path, name: &str) -> Result<(), CertificateError> {
        write_new(&directory.join(format!("{name}.pem")), &self.certificate_pem, 0o644)?;
        write_new(&directory.join(format!("{name}.key")), &self.key_pem, 0o600)
    }

    /// Reads a certificate and its key.
    ///
    /// # Errors
    /// Returns an error if a file cannot be read. The contents are validated when they are used.
    pub fn read(certificate: &Path, key: &Path) -> Result<Identity, CertificateError> {
        Ok(Identity { certificate_pem: read(certificate)?, key_pem: read(key)? })
    }
}

/// The certificate authority of one cluster. Its key controls who can connect to the cluster.
pub struct Authority {
    cluster: String,
    certificate_pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Authority {{ cluster: {:?}, key not shown }}", self.cluster)
    }
}

impl Authority {
    /// Generates a CA with a new key.
    ///
    /// # Errors
    /// Returns an error if `cluster` is not a DNS label.
    pub fn generate(cluster: &str) -> Result<Authority, CertificateError> {
        names::check_label("cluster", cluster)?;
        let key = KeyPair::generate()?;
        let params = authority_params();
        let certificate_pem = params.self_signed(&key)?.pem();
        Ok(Authority { cluster: cluster.to_owned(), certificate_pem, issuer: Issuer::new(params, key) })
    }

    /// Reads the CA that [`Authority::write`] stored in `directory`, for example to add members.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read, or the key or the cluster name is invalid.
    pub fn read(directory: &Path, cluster: &str) -> Result<Authority, CertificateError> {
        names::check_label("cluster", cluster)?;
        let certificate_pem = read(&directory.join("ca.pem"))?;
        let key = KeyPair::from_pem(&read(&directory.join("ca.key"))?)?;
        let issuer = Issuer::new(authority_params(), key);
        Ok(Authority { cluster: cluster.to_owned(), certificate_pem, issuer })
    }

    /// Returns the CA certificate, which all members trust, as PEM.
    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    /// Returns the name of the cluster.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Issues a new identity for a node.
    ///
    /// # Errors
    /// Returns an error if key generation or signing fails.
    pub fn node(&self, node: NodeId) -> Result<Identity, CertificateError> {
        // A node acts as both a TLS client and a TLS server.
        let usages = [ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        self.sign(names::node_name(&self.cluster, node), &usages)
    }

    /// Issues a new identity for a client.
    ///
    /// # Errors
    /// Returns an error if `name` is not a DNS label.
    pub fn client(&self, name: &str) -> Result<Identity, CertificateError> {
        names::check_label("client", name)?;
        self.sign(names::client_name(&self.cluster, name), &[ExtendedKeyUsagePurpose::ClientAuth])
    }

    /// Generates a key and a certificate for the DNS name `name`, signed by this CA.
    fn sign(&self, name: String, usages: &[ExtendedKeyUsagePurpose]) -> Result<Identity, CertificateError> {
        let key = KeyPair::generate()?;
        let mut params = CertificateParams::new(vec![name.clone()])?;
        params.distinguished_name = common_name(&name);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = usages.to_vec();
        params.use_authority_key_identifier_extension = true;
        let certificate = params.signed_by(&key, &self.issuer)?;
        Ok(Identity { certificate_pem: certificate.pem(), key_pem: key.serialize_pem() })
    }

    /// Writes `ca.pem` and `ca.key` into `directory`. Only the owner can read the key.
    ///
    /// # Errors
    /// Returns an error if a file already exists or cannot be written.
    pub fn write(&self, directory: &Path) -> Result<(), CertificateError> {
        write_new(&directory.join("ca.pem"), &self.certificate_pem, 0o644)?;
        write_new(&directory.join("ca.key"), &self.issuer.key().serialize_pem(), 0o600)
    }
}

/// Returns the parameters that all CAs share. A CA is identified by its key, and the cluster is
/// named in each issued certificate.
fn authority_params() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name("hearsay authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn common_name(name: &str) -> DistinguishedName {
    let mut distinguished = DistinguishedName::new();
    distinguished.push(DnType::CommonName, name);
    distinguished
}

/// Creates a file with the permissions `mode`. Fails if the file already exists.
fn write_new(path: &Path, text: &str, mode: u32) -> Result<(), CertificateError> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path).map_err(|error| {
        if error.kind() == std::io::ErrorKind::AlreadyExists {
            CertificateError::Exists(path.to_owned())
        } else {
            CertificateError::File(path.to_owned(), error)
        }
    })?;
    file.write_all(text.as_bytes()).map_err(|error| CertificateError::File(path.to_owned(), error))
}

fn read(path: &Path) -> Result<String, CertificateError> {
    std::fs::read_to_string(path).map_err(|error| CertificateError::File(path.to_owned(), error))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn keys_are_private_and_never_overwritten() {
        let directory = tempfile::tempdir().unwrap();
        let authority = Authority::generate("demo").unwrap();
        authority.write(directory.path()).unwrap();
        authority.node(NodeId(1)).unwrap().write(directory.path(), "n1").unwrap();
        for key in ["ca.key", "n1.key"] {
            let mode = std::fs::metadata(directory.path().join(key)).unwrap().permissions().mode();
            assert_eq!(mode & 0o777, 0o600, "{key}");
        }
        let before = std::fs::read_to_string(directory.path().join("ca.key")).unwrap();
        let error = Authority::generate("demo").unwrap().write(directory.path()).unwrap_err();
        assert!(matches!(error, CertificateError::Exists(_)), "{error}");
        assert_eq!(std::fs::read_to_string(directory.path().join("ca.key")).unwrap(), before);
    }

    #[test]
    fn names_that_are_no_dns_labels_are_refused() {
        for name in ["", "a.b", "Demo", "-x", "x-", "a b", &"x".repeat(64)] {
            assert!(matches!(Authority::generate(name), Err(CertificateError::Name(_))), "{name:?}");
        }
    }
}
