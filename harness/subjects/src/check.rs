//! Tries a subject out: starts it, writes and reads a value, and ends it.

use std::fmt;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::Plan;
use hearsay_sandbox::disk::DiskKind;
use hearsay_sandbox::process::log_tail;
use hearsay_sandbox::{NodeDied, Sandbox, System};
use serde_json::Value;
use tokio::sync::mpsc::Receiver;

use crate::{Answer, Cluster, Request};

const LOOK_INTERVAL: Duration = Duration::from_millis(50);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
const STOP_WITHIN: Duration = Duration::from_secs(5);
const VALUE: u64 = 41;

/// What does not work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trouble {
    /// The key of the subject's file that says it.
    pub key: &'static str,
    /// What is wrong.
    pub message: String,
    /// The end of a node's log.
    pub log: String,
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        if self.log.is_empty() { Ok(()) } else { write!(f, "\n  from the node's log:\n{}", self.log) }
    }
}

/// Starts the subject of a plan, writes a value through the first node, reads it through all, and ends it. How long it took until all
/// nodes served, which they have to `within` this time.
///
/// # Errors
/// The first thing that does not work.
pub async fn check(
    plan: &Plan,
    directory: &RunDirectory,
    sandbox: &Sandbox,
    within: Duration,
) -> Result<Duration, Trouble> {
    let result = start_and_try(plan, directory, sandbox, within).await;
    result.map_err(|trouble| crate::redaction::redacted_trouble(plan, trouble))
}

async fn start_and_try(
    plan: &Plan,
    directory: &RunDirectory,
    sandbox: &Sandbox,
    within: Duration,
) -> Result<Duration, Trouble> {
    let trouble = |key, message: String| Trouble { key, message, log: String::new() };
    let began = Instant::now();
    let started = Cluster::start(plan, directory, sandbox, DiskKind::Auto);
    let (cluster, mut died) = started.map_err(|error| trouble("start", format!("{error:#}")))?;
    let mut tried = wait_until_ready(&cluster, &mut died, within).await;
    let took = began.elapsed();
    if tried.is_ok() {
        tried = write_and_read(&cluster).await;
    }
    // A failed sidecar may be the reason why the node did not become ready.
    if let Some(failure) = cluster.nodes().sidecar_failures().first() {
        tried = match tried {
            Ok(()) => Err(trouble("sidecars", failure.to_string())),
            Err(other) => Err(Trouble { message: format!("{}\n  {failure}", other.message), ..other }),
        };
    }
    let stopped = cluster.nodes().end(STOP_WITHIN).await;
    tried.map_err(|mut trouble| {
        let said = log_tail(&cluster.operator.log);
        if trouble.key != "start" && !said.is_empty() {
            trouble.message.push_str(&format!("\n  the end of logs/clients.log:\n{said}"));
        }
        trouble
    })?;
    stopped.map_err(|error| trouble("start", format!("{error:#}")))?;
    Ok(took)
}

async fn wait_until_ready(cluster: &Cluster, died: &mut Receiver<NodeDied>, within: Duration) -> Result<(), Trouble> {
    let began = Instant::now();
    for node in cluster.nodes().all() {
        loop {
            let (key, reason) = match cluster.operator.is_ready(node).await {
                Err(reason) => ("ready", reason),
                Ok(()) => match cluster.operator.reads(node).await {
                    Err(reason) => ("client", reason),
                    Ok(()) => break,
                },
            };
            if let Ok(NodeDied { node, status, log_tail, .. }) = died.try_recv() {
                let message = format!("{node} exited unexpectedly ({status})");
                return Err(Trouble { key: "start", message, log: log_tail });
            }
            let waited = began.elapsed();
            if waited > within {
                let message = format!("{node} is not ready after {} s (see --wait): {reason}", waited.as_secs());
                return Err(Trouble { key, message, log: cluster.nodes().log_tail(node) });
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    }
    Ok(())
}

async fn write_and_read(cluster: &Cluster) -> Result<(), Trouble> {
    let mut session = (cluster.operator.clients)();
    let nodes = cluster.nodes().all();
    let request = |number| Request::probe(&cluster.operator.workload, "hearsay-check", number);
    let mut ask = async |node: NodeId, request: Request| {
        let said = |what: String| {
            let message = format!("the `{}` request to {node} {what}", request.f);
            Trouble { key: "client", message, log: cluster.nodes().log_tail(node) }
        };
        match tokio::time::timeout(ANSWER_WITHIN, session.ask(node, &request)).await {
            Ok(Answer::Ok(value)) => Ok(value),
            Ok(Answer::Fail(reason)) => Err(said(format!("failed: {reason}"))),
            Ok(Answer::Unknown(reason)) => Err(said(format!("had an indeterminate outcome: {reason}"))),
            Err(_) => Err(said(format!("got no response within {} s", ANSWER_WITHIN.as_secs()))),
        }
    };
    for (at, &node) in nodes.iter().enumerate() {
        // What is read from a queue is gone.
        if at == 0 || request(None).data == "queue" {
            ask(nodes[0], request(Some(VALUE))).await?;
        }
        // A system that promises no more than that its replicas become equal works, too.
        let written = Instant::now();
        let mut read = ask(node, request(None)).await?;
        while !holds(&read) && written.elapsed() < ANSWER_WITHIN {
            tokio::time::sleep(LOOK_INTERVAL).await;
            read = ask(node, request(None)).await?;
        }
        if !holds(&read) {
            let message =
                format!("{VALUE} was written through {}, but a read through {node} returned {read}", nodes[0]);
            return Err(Trouble { key: "client", message, log: String::new() });
        }
    }
    Ok(())
}

/// Whether the value is what was read, or in it.
fn holds(read: &Value) -> bool {
    match read {
        Value::Array(items) => items.iter().any(holds),
        Value::Object(accounts) => accounts.values().any(holds),
        read => *read == VALUE,
    }
}
