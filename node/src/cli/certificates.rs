//! `hearsay certificates`: generates the certificates of a cluster.

use std::path::PathBuf;
use std::process::ExitCode;

use hearsay_core::NodeId;

use super::{EXIT_USAGE, fail};
use crate::certificates::{Authority, CertificateError};
use crate::config::Member;

/// Generate the TLS certificates for a cluster.
///
/// Creates a certificate authority (CA), one certificate per node and one client certificate:
/// ca.pem, ca.key, n1.pem, n1.key, ..., client.pem and client.key. With --add, creates certificates
/// for nodes that join an existing cluster. Existing files are never overwritten.
///
/// Exit codes: 0 success, 1 the files could not be written, 64 bad usage.
#[derive(Clone, Debug, clap::Args)]
pub struct CertificatesArgs {
    /// Name of the cluster: a-z, 0-9 and '-'.
    #[arg(long, value_name = "NAME")]
    pub cluster: String,
    /// Number of nodes. They are named n1, n2 and so on.
    #[arg(long, value_name = "N", required_unless_present = "add", value_parser = clap::value_parser!(u16).range(1..=1000))]
    pub nodes: Option<u16>,
    /// Create certificates only for these nodes, such as n4 or n4,n5, signed by the CA that is
    /// already in the output directory.
    #[arg(long, value_name = "NODES", value_delimiter = ',', conflicts_with = "nodes")]
    pub add: Vec<Member>,
    /// Output directory. It is created if it does not exist.
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
}

impl CertificatesArgs {
    /// Generates and writes the certificates, and returns the exit code.
    pub fn run(self) -> ExitCode {
        match self.generate_files() {
            Ok(()) if !self.add.is_empty() => {
                let nodes: Vec<String> = self.add.iter().map(|node| node.0.to_string()).collect();
                println!("wrote certificates for {} to {}", nodes.join(", "), self.out.display());
                ExitCode::SUCCESS
            }
            Ok(()) => {
                println!(
                    "wrote certificates for {} nodes, one client and the CA to {}",
                    self.nodes.unwrap_or_default(),
                    self.out.display()
                );
                ExitCode::SUCCESS
            }
            Err(error @ CertificateError::Name(_)) => fail(EXIT_USAGE, &error),
            Err(error) => fail(1, &error),
        }
    }

    /// Writes the certificates of the added nodes, or else a new CA and all of its certificates.
    fn generate_files(&self) -> Result<(), CertificateError> {
        if !self.add.is_empty() {
            let authority = Authority::read(&self.out, &self.cluster)?;
            for Member(node) in &self.add {
                authority.node(*node)?.write(&self.out, &node.to_string())?;
            }
            return Ok(());
        }
        let authority = Authority::generate(&self.cluster)?;
        std::fs::create_dir_all(&self.out).map_err(|error| CertificateError::File(self.out.clone(), error))?;
        // Write the CA first, so that nothing is written if its files already exist.
        authority.write(&self.out)?;
        for id in 1..=self.nodes.unwrap_or_default() {
            authority.node(NodeId(id))?.write(&self.out, &NodeId(id).to_string())?;
        }
        authority.client("client")?.write(&self.out, "client")
    }
}
