//! Takes snapshots of the overlay (the graph of connections between nodes) of a running cluster. A
//! `Round` is one snapshot.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_node::certificates::Identity;
use hearsay_node::client::ClientEndpoint;
use hearsay_node::config::NodeConfig;
use hearsay_sandbox::observer::Observer;

use super::snapshots::Round;

/// Asks every member for its overlay `count` times, `interval_s` seconds apart. `config` is the
/// configuration file of one member. Returns the snapshots and all members.
pub fn watch(config: &Path, count: u64, interval_s: f64) -> anyhow::Result<(Vec<Round>, Vec<NodeId>)> {
    use anyhow::{Context, anyhow, ensure};
    let config = NodeConfig::read(config).map_err(|error| anyhow!("{error}"))?;
    let certificate_dir = config.certificates.authority.parent().map(PathBuf::from).unwrap_or_default();
    let identity = Identity::read(&certificate_dir.join("client.pem"), &certificate_dir.join("client.key"))?;
    let authority = std::fs::read_to_string(&config.certificates.authority)
        .with_context(|| config.certificates.authority.display().to_string())?;
    let prefers_ipv6 = config.listen_address().is_ipv6();
    let bind_address: SocketAddr = match config.address().resolve(prefers_ipv6)? {
        SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
        SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
    };

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let endpoint = ClientEndpoint::new(UdpSocket::bind(bind_address)?, &identity, &authority, &config.cluster)?;
        let addresses = config
            .members
            .iter()
            .map(|(member, address)| Ok((member.0, address.resolve(prefers_ipv6)?)))
            .collect::<std::io::Result<_>>()?;
        let observer = Observer::new(Arc::new(endpoint), &addresses);

        let begun = Instant::now();
        let mut rounds = Vec::new();
        let mut last_error = None;
        for number in 0..count {
            // Schedule from the start time, so that an unresponsive node does not shift later
            // snapshots.
            let due = Duration::from_secs_f64(interval_s * number as f64);
            tokio::time::sleep(due.saturating_sub(begun.elapsed())).await;

            let requests = addresses.keys().map(|&node| {
                let observer = &observer;
                async move { (node, observer.overlay(node).await) }
            });
            let mut round = Round { time_ns: begun.elapsed().as_nanos() as u64, ..Round::default() };
            for (node, report) in futures::future::join_all(requests).await {
                match report {
                    Ok(report) => drop(round.reports.insert(node, report)),
                    Err(error) => last_error = Some(format!("{node}: {error}")),
                }
            }
            rounds.push(round);
        }

        let has_no_reports = rounds.iter().all(|round| round.reports.is_empty());
        ensure!(!has_no_reports, "no node reported an overlay; {}", last_error.unwrap_or_default());
        Ok((rounds, addresses.keys().copied().collect()))
    })
}
