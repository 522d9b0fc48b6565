//! Measures the throughput of a sandboxed cluster and the cost of one operation.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use hearsay_core::{ClientRequest, ClientResponse, Key, Level};
use hearsay_engine::client::encode_value;
use hearsay_plan::{Plan, campaign, make_plan};
use hearsay_sandbox::Connections;
use hearsay_sandbox::cluster::Cluster;
use hearsay_workloads::Action;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::measure::{load, median};
use super::usage::Usage;
use super::{Figure, Options};

const CLIENTS: usize = 64;
/// The load before the measurement, during which the clients connect.
const WARM_UP: Duration = Duration::from_secs(3);
/// The target for the throughput of 100 nodes, relative to the reference.
const RELATIVE_GOAL: f64 = 0.5;

/// The costs of a cluster of one size.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Costs {
    nodes: usize,
    /// The successful operations per second.
    throughput: f64,
    failures: u64,
    per_operation: Usage,
    /// The work of one idle node in one second.
    per_idle_second: Usage,
}

/// Returns a plan with default cluster settings. Every size has the routing of a large cluster.
pub(super) fn plan(nodes: u16) -> Result<Plan> {
    let text = format!(
        "campaign: bench\ncluster: {{nodes: {nodes}}}\nphases: {{warmup: 10s}}\n\
         workload: {{register: {{keys: 100, clients: {CLIENTS}, rate: 10000, routing: replicas}}}}\n"
    );
    Ok(make_plan(&campaign::parse("bench", &text).map_err(|mistakes| anyhow!("{mistakes}"))?, 1))
}

/// Repeats the plan's quorum reads and writes as fast as the cluster responds.
pub(super) async fn measure(
    cluster: &Cluster,
    plan: &Plan,
    per_idle_second: Usage,
    options: &Options,
) -> Result<Costs> {
    let connect = |_| Mutex::new(Connections::new(Arc::clone(&cluster.clients), Arc::clone(&cluster.addresses)));
    let clients: Vec<_> = (0..CLIENTS).map(connect).collect();
    let started = Cell::new(0);
    let failed = Cell::new(0);
    let timeout = Duration::from_millis(plan.workload.client_timeout_ms());
    let request = async |number: u64| {
        let operation = &plan.operations[started.replace(started.get() + 1) % plan.operations.len()];
        let key = Key(operation.action.key().as_bytes().to_vec());
        let level = Level::Quorum;
        let request = match operation.action {
            Action::Write { value, .. } => ClientRequest::Put { key, value: encode_value(value), level },
            _ => ClientRequest::Get { key, level },
        };
        let response = clients[number as usize % CLIENTS].lock().await.call(operation.node, &request, timeout).await;
        failed.set(failed.get() + u64::from(matches!(response, Err(_) | Ok(ClientResponse::Failed(_)))));
        Ok(())
    };
    let run = |duration| load(std::process::id(), CLIENTS, duration, &request);

    run(WARM_UP).await?;
    let before = Usage::read(cluster).await?;
    let mut rates = Vec::new();
    let mut requests = 0;
    let mut failures = 0;
    for _ in 0..options.rounds {
        failed.set(0);
        let round = run(options.duration).await?;
        rates.push((round.requests - failed.get()) as f64 / round.elapsed.as_secs_f64());
        requests += round.requests;
        failures += failed.get();
    }
    ensure!(failures < requests, "no operation succeeded");

    let per_operation = Usage::read(cluster).await?.per(before, requests as f64);
    Ok(Costs { nodes: plan.cluster.members.len(), throughput: median(rates), failures, per_operation, per_idle_second })
}

impl Costs {
    /// Compares each cost with that of the smallest cluster.
    pub(super) fn figures(&self, reference: &Costs) -> Vec<Figure> {
        let figure = |what: &str, decimals: usize, of: fn(&Costs) -> f64| Figure {
            what: format!("{what}, {} nodes", self.nodes),
            measured: format!("{:.decimals$}", of(self)),
            reference: format!("{} nodes: {:.decimals$}", reference.nodes, of(reference)),
            ratio: (of(reference) > 0.0).then(|| of(self) / of(reference)),
            goal: None,
            met: None,
        };

        let throughput = Figure {
            measured: format!("{:.0} per second, {} failed", self.throughput, self.failures),
            goal: (self.nodes == 100).then(|| format!("at least {RELATIVE_GOAL}")),
            met: (self.nodes == 100).then_some(self.throughput >= RELATIVE_GOAL * reference.throughput),
            ..figure("throughput of quorum operations", 0, |costs| costs.throughput)
        };
        vec![
            figure("links of an idle node", 1, |costs| costs.per_idle_second.links),
            figure("handshakes of an idle node per second", 2, |costs| costs.per_idle_second.handshakes),
            figure("packets of an idle node per second", 1, |costs| costs.per_idle_second.packets),
            figure("wake-ups of an idle node per second", 1, |costs| costs.per_idle_second.wake_ups),
            throughput,
            figure("links of a node under load", 1, |costs| costs.per_operation.links),
            figure("handshakes per operation", 3, |costs| costs.per_operation.handshakes),
            figure("heartbeats per operation", 2, |costs| costs.per_operation.heartbeats),
            figure("packets per operation", 1, |costs| costs.per_operation.packets),
            figure("wake-ups of the nodes per operation", 1, |costs| costs.per_operation.wake_ups),
            figure("CPU time of the nodes per operation (ms)", 2, |costs| costs.per_operation.cpu_ms),
        ]
    }
}
