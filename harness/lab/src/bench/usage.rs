//! Counts the work that all nodes of a sandboxed cluster have done.

use std::time::Duration;

use anyhow::{Result, anyhow};
use futures::future::try_join_all;
use hearsay_sandbox::cluster::Cluster;
use procfs::process::Process;
use serde::{Deserialize, Serialize};

use super::measure::cpu_time;

/// Totals since the start of the cluster, or their rates.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Usage {
    /// The current number of links of an average node. It is never a rate.
    pub(super) links: f64,
    pub(super) handshakes: f64,
    pub(super) heartbeats: f64,
    /// The packets between the nodes, and between the nodes and the clients.
    pub(super) packets: f64,
    pub(super) wake_ups: f64,
    pub(super) cpu_ms: f64,
}

impl Usage {
    /// Reads the totals from the nodes and from the kernel.
    pub(super) async fn read(cluster: &Cluster) -> Result<Usage> {
        let nodes = cluster.addresses.keys();
        let statuses = try_join_all(nodes.clone().map(|&node| cluster.observer.status(node))).await;
        let statuses = statuses.map_err(|reason| anyhow!("a node did not report its status: {reason}"))?;
        let sum = |name: &str| statuses.iter().filter_map(|status| status.counters.get(name)).sum::<u64>() as f64;
        let pids = nodes.filter_map(|&node| cluster.nodes.pid(node));
        Ok(Usage {
            links: (sum("transport_links_up") - sum("transport_links_down")) / statuses.len() as f64,
            handshakes: sum("transport_dials") + sum("transport_clients_accepted"),
            heartbeats: sum("heartbeats_sent"),
            packets: forwarded_packets()?,
            wake_ups: pids.clone().map(wake_ups).sum::<Result<u64>>()? as f64,
            cpu_ms: pids.map(cpu_time).sum::<Result<Duration>>()?.as_secs_f64() * 1e3,
        })
    }

    /// Returns the work since `before`, divided by `units`.
    pub(super) fn per(self, before: Usage, units: f64) -> Usage {
        Usage {
            links: self.links,
            handshakes: (self.handshakes - before.handshakes) / units,
            heartbeats: (self.heartbeats - before.heartbeats) / units,
            packets: (self.packets - before.packets) / units,
            wake_ups: (self.wake_ups - before.wake_ups) / units,
            cpu_ms: (self.cpu_ms - before.cpu_ms) / units,
        }
    }
}

/// Returns the number of times that the threads of a process have gone to sleep.
fn wake_ups(pid: u32) -> Result<u64> {
    let threads = Process::new(pid.cast_signed())?.tasks()?.flatten();
    Ok(threads.filter_map(|thread| thread.status().ok()?.voluntary_ctxt_switches).sum())
}

/// Returns the number of packets that the sandbox's router has forwarded.
fn forwarded_packets() -> Result<f64> {
    Ok(Process::myself()?.snmp()?.ip_forw_datagrams as f64)
}
