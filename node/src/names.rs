//! The DNS names in certificates, which identify a node or client and its cluster.

use hearsay_core::NodeId;
use rustls_pki_types::{CertificateDer, ServerName};
use webpki::EndEntityCert;

pub use crate::config::{NameError, check_label};

/// The holder of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// A node of the cluster.
    Node(NodeId),
    /// A client of the cluster, with its name.
    Client(String),
}

/// Returns the DNS name of a node.
pub fn node_name(cluster: &str, node: NodeId) -> String {
    format!("{node}.{cluster}.node.hearsay")
}

/// Returns the DNS name of a client.
pub fn client_name(cluster: &str, client: &str) -> String {
    format!("{client}.{cluster}.client.hearsay")
}

/// Returns the holder of a certificate of `cluster`. The caller must have verified the chain.
///
/// # Errors
/// Returns an error unless the certificate has exactly one DNS name, and it belongs to `cluster`.
pub(crate) fn subject(certificate: &CertificateDer<'_>, cluster: &str) -> Result<Subject, String> {
    let parsed = EndEntityCert::try_from(certificate).map_err(|error| format!("unreadable certificate: {error}"))?;
    let names: Vec<&str> = parsed.valid_dns_names().collect();
    let [name] = names[..] else {
        return Err(format!("the certificate has {} DNS names, expected exactly one", names.len()));
    };
    let subject =
        parse(name, cluster).ok_or_else(|| format!("{name:?} is not a node or client of cluster {cluster:?}"))?;
    // The name was parsed as text, so confirm that webpki accepts the certificate for it.
    let expected = match &subject {
        Subject::Node(node) => node_name(cluster, *node),
        Subject::Client(client) => client_name(cluster, client),
    };
    let server_name = ServerName::try_from(expected).map_err(|error| error.to_string())?;
    parsed.verify_is_valid_for_subject_name(&server_name).map_err(|error| error.to_string())?;
    Ok(subject)
}

fn parse(name: &str, cluster: &str) -> Option<Subject> {
    let labels: Vec<&str> = name.split('.').collect();
    let [first, cluster_label, kind, "hearsay"] = labels[..] else { return None };
    if cluster_label != cluster {
        return None;
    }
    match kind {
        "node" => {
            let id = first.strip_prefix('n')?.parse::<u16>().ok()?;
            // "n01" and "n+1" also parse as numbers, but are different names.
            (NodeId(id).to_string() == first).then_some(Subject::Node(NodeId(id)))
        }
        "client" => check_label("client", first).ok().map(|()| Subject::Client(first.to_owned())),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exact_names_of_the_cluster_are_members() {
        let node = Some(Subject::Node(NodeId(7)));
        let client = Some(Subject::Client("kv".into()));
        for (name, expected) in [
            ("n7.demo.node.hearsay", node),
            ("kv.demo.client.hearsay", client),
            ("n07.demo.node.hearsay", None),
            ("n+7.demo.node.hearsay", None),
            ("n70000.demo.node.hearsay", None),
            ("*.demo.node.hearsay", None),
            ("*.demo.client.hearsay", None),
            ("n7.other.node.hearsay", None),
            ("n7.demo.node.hearsay.example", None),
            ("n7.node.hearsay", None),
            ("n7.demo.client.node.hearsay", None),
        ] {
            assert_eq!(parse(name, "demo"), expected, "{name}");
        }
    }
}
