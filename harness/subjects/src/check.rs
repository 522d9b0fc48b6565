//! Smoke-tests a subject: starts its nodes, writes, reads and deletes a value, and stops the nodes.

use std::cell::Cell;
use std::fmt;
use std::io::{self, Write};
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_engine::store::RunDirectory;
use hearsay_engine::{Item, NodeRoles, ReplyError, Topic, is_unsupported};
use hearsay_plan::Plan;
use hearsay_plan::subject::Deletes;
use hearsay_sandbox::disk::DiskKind;
use hearsay_sandbox::process::log_tail;
use hearsay_sandbox::{NodeDied, Operator, Sandbox, Stage, System};
use hearsay_workloads::{Action, DataType, WorkloadSpec};
use serde_json::Value;
use tokio::sync::mpsc::Receiver;

use crate::replies::corruption;
use crate::request::Request;
use crate::{Answer, Cluster};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The time in which the exit of a node is noticed after its client has seen the connection break.
const EXIT_NOTICED_WITHIN: Duration = Duration::from_millis(500);
const TEST_VALUE: u64 = 41;
const KEY: &str = "hearsay-check";

/// A failure found by the smoke test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trouble {
    /// The key of the subject file that the failure relates to.
    pub key: &'static str,
    /// The error message.
    pub message: String,
    /// The last lines of the affected node's log.
    pub log: String,
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        if self.log.is_empty() { Ok(()) } else { write!(f, "\n  from the node's log:\n{}", self.log) }
    }
}

/// Starts the subject of a plan, writes a value through the first node that accepts it, reads it
/// through every node, and stops the subject. Returns how long the nodes took to become ready, which must be at
/// most `within`.
///
/// # Errors
/// Returns the first failure.
pub async fn check(
    plan: &Plan,
    directory: &RunDirectory,
    sandbox: &Sandbox,
    within: Duration,
) -> Result<Duration, Trouble> {
    check_workloads(plan, &[], directory, sandbox, within).await
}

/// Works like [`check`], and also sends the requests that the workloads of some other plans need.
///
/// # Errors
/// Returns the first failure.
pub async fn check_workloads(
    plan: &Plan,
    others: &[Plan],
    directory: &RunDirectory,
    sandbox: &Sandbox,
    within: Duration,
) -> Result<Duration, Trouble> {
    let result = start_and_probe(plan, others, directory, sandbox, within).await;
    let result = result.map_err(crate::redaction::redacted_check_error);
    result.map_err(|trouble| Trouble { message: NodeRoles::of(plan).label(&trouble.message), ..trouble })
}

async fn start_and_probe(
    plan: &Plan,
    others: &[Plan],
    directory: &RunDirectory,
    sandbox: &Sandbox,
    within: Duration,
) -> Result<Duration, Trouble> {
    let trouble = |key, message: String| Trouble { key, message, log: String::new() };
    let began = Instant::now();
    let started = Cluster::spawn(plan, directory, sandbox, DiskKind::Auto);
    let (cluster, mut died) = started.map_err(|error| trouble("start", format!("{error:#}")))?;

    let startup = async {
        cluster.operator.start_in_order(within).await.map_err(|error| trouble(error.key, error.message))?;
        cluster.run_setup(within).await.map_err(|message| trouble("setup", message.0))
    };
    let mut result = tokio::select! {
        result = startup => result,
        Some(node) = died.recv() => Err(exited(&cluster, node)),
    };
    if result.is_ok() {
        result = wait_until_ready(&cluster, &mut died, within).await;
    }
    let took = began.elapsed();

    if result.is_ok() {
        cluster.nodes().begin_stage(Stage::BeforeFaults);
        result = test_promises(plan, others, &cluster).await;
        // A node can exit after it has answered, or because of a request to another node.
        if let Ok(Some(node)) = tokio::time::timeout(EXIT_NOTICED_WITHIN, died.recv()).await {
            let mut exit = exited(&cluster, node);
            exit.message.extend(result.err().map(|trouble| format!("; {}", trouble.message)));
            result = Err(exit);
        }
    }

    // A failed sidecar may be the reason why the node did not become ready.
    if let Some(failure) = cluster.nodes().sidecar_failures().first() {
        result = match result {
            Ok(()) => Err(trouble("sidecars", failure.to_string())),
            Err(other) => Err(Trouble { message: format!("{}\n  {failure}", other.message), ..other }),
        };
    }

    for note in cluster.nodes().restart_notes() {
        let _ = writeln!(io::stderr(), "note: {}", cluster.operator.redact(&note));
    }

    let stopped = cluster.nodes().end(cluster.operator.places.subject.stop_timeout()).await;
    result.map_err(|mut trouble| {
        let client_log = log_tail(&cluster.operator.log);
        if trouble.key != "start" && !client_log.is_empty() {
            trouble.message.push_str(&format!("\n  the end of logs/clients.log:\n{client_log}"));
        }
        trouble
    })?;
    stopped.map_err(|error| trouble("start", format!("{error:#}")))?;
    Ok(took)
}

fn exited(cluster: &Cluster, died: NodeDied) -> Trouble {
    let unexpected = || format!("{} exited unexpectedly ({})", died.node, died.status);
    let message = cluster.nodes().launch_failure(&died).unwrap_or_else(unexpected);
    let key = ["prepare", "data_mount"].into_iter().find(|key| message.contains(&format!("`{key}`")));
    Trouble { key: key.unwrap_or("start"), message, log: died.log_tail }
}

async fn wait_until_ready(cluster: &Cluster, died: &mut Receiver<NodeDied>, within: Duration) -> Result<(), Trouble> {
    let began = Instant::now();
    let places = &cluster.operator.places;
    let is_started = |node: &NodeId| !places.subject.is_job(*node) && !places.members.is_spare(*node);
    for node in cluster.nodes().all().into_iter().filter(is_started) {
        loop {
            let (key, reason) = match cluster.operator.is_ready(node).await {
                Err(reason) => ("ready", reason),
                Ok(()) => match cluster.operator.reads(node).await {
                    Err(ref error) if let Some(reason) = ReplyError::Unsupported.decode(&error.0) => {
                        let message = format!("the client lacks the reads of the workload: {reason}");
                        return Err(Trouble { key: "client", message, log: String::new() });
                    }
                    Err(reason) => ("client", reason),
                    Ok(()) => break,
                },
            };
            if let Ok(node) = died.try_recv() {
                return Err(exited(cluster, node));
            }
            let waited = began.elapsed();
            if waited > within {
                let message = format!("{node} is not ready after {} s (see --wait): {reason}", waited.as_secs());
                return Err(Trouble { key, message, log: cluster.nodes().log_tail(node) });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

/// Sends the requests that the workload of the plan needs, and those of the other promised workloads.
async fn test_promises(first: &Plan, others: &[Plan], cluster: &Cluster) -> Result<(), Trouble> {
    let subject = &cluster.operator.places.subject;
    for plan in [first].into_iter().chain(others.iter().filter(|it| it.workload.name() != first.workload.name())) {
        let workload = &plan.workload;
        // A system may refuse to store another data type under the same key.
        let key = if *workload == first.workload { KEY.to_owned() } else { format!("{KEY}-{}", workload.name()) };
        let has_local_reads = plan.has_local_reads() && subject.client.is_user_defined();
        write_and_read(cluster, workload, &key, has_local_reads).await.map_err(|trouble| Trouble {
            message: format!("in the `{}` workload, {}", workload.name(), trouble.message),
            ..trouble
        })?;
    }
    if subject.leader.is_some() {
        let began = Instant::now();
        while cluster.operator.leader().await.is_none() {
            if began.elapsed() > RESPONSE_TIMEOUT {
                let message = format!("no node was named as the leader within {} s", RESPONSE_TIMEOUT.as_secs());
                return Err(Trouble { key: "leader", message, log: String::new() });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

async fn write_and_read(
    cluster: &Cluster,
    workload: &WorkloadSpec,
    key: &str,
    has_local_reads: bool,
) -> Result<(), Trouble> {
    let mut session = cluster.operator.prober.session();
    let nodes: Vec<NodeId> = cluster.operator.places.servers().collect();
    let request = |number| Request::probe(workload, key, number);

    let lacks_operation = Cell::new(false);
    let mut ask = async |node: NodeId, request: Request| {
        let client_error = |problem: String| {
            let message = format!("the `{}` request to {node} {problem}", request.f);
            Trouble { key: "client", message, log: cluster.nodes().log_tail(node) }
        };
        let answer = tokio::time::timeout(RESPONSE_TIMEOUT, session.ask(node, &request)).await;
        lacks_operation.set(matches!(&answer, Ok(Answer::Fail(reason)) if is_unsupported(reason)));
        match answer {
            Ok(Answer::Ok(value)) => Ok(value),
            Ok(answer) if let Some(error) = corruption(&answer) => Err(client_error(format!("returned {error}"))),
            Ok(Answer::Fail(reason)) => Err(client_error(format!("failed: {reason}"))),
            Ok(Answer::Unknown(reason)) => Err(client_error(format!("had an indeterminate outcome: {reason}"))),
            Err(_) => Err(client_error(format!("got no response within {} s", RESPONSE_TIMEOUT.as_secs()))),
        }
    };

    match *workload {
        // Only the model program knows what a custom operation must return.
        WorkloadSpec::Custom(_) | WorkloadSpec::Command(_) => return Ok(()),
        // The readiness check has already sent the only operation of this workload.
        ref workload if workload.data_type() == Some(DataType::UniqueIds) => return Ok(()),
        WorkloadSpec::Membership(_) => {
            for &node in &nodes {
                wait_for_complete_view(cluster, node, async || ask(node, request(None)).await).await?;
            }
            return Ok(());
        }
        _ => {}
    }

    // A standby refuses writes. If all nodes do, the error of the first node is reported.
    let mut writer = ask(nodes[0], request(Some(TEST_VALUE))).await.map(|_| nodes[0]);
    for &node in &nodes[1..] {
        if writer.is_err() && ask(node, request(Some(TEST_VALUE))).await.is_ok() {
            writer = Ok(node);
        }
    }
    let writer = writer?;

    for (index, &node) in nodes.iter().enumerate() {
        // Reading from a queue removes the value, so it must be written again for each node.
        if index > 0 && request(None).data == "queue" {
            ask(writer, request(Some(TEST_VALUE))).await?;
        }

        // Retry the read, because an eventually consistent system must pass too.
        let written = Instant::now();
        let mut read = ask(node, request(None)).await?;
        while !contains_test_value(&read) && written.elapsed() < RESPONSE_TIMEOUT {
            tokio::time::sleep(POLL_INTERVAL).await;
            read = ask(node, request(None)).await?;
        }

        if !contains_test_value(&read) {
            let message =
                format!("{TEST_VALUE} was written through {writer}, but a read through {node} returned {read}");
            return Err(Trouble { key: "client", message, log: String::new() });
        }
    }

    // A system may bring its other replicas up to date much later, so one replica with the value is enough.
    let mut replicas = Vec::new();
    if has_local_reads {
        for &node in nodes.iter() {
            let result = ask(node, Request { f: "read-local", ..request(None) }).await?;
            let invalid = |message| Trouble {
                key: "client",
                message: format!("`read-local` failed: {message}"),
                log: String::new(),
            };
            crate::inspect::parse(Topic::Replicas, key, &result, &[]).map_err(invalid)?;
            replicas.push(result);
        }
    }
    if has_local_reads && !replicas.iter().any(contains_test_value) {
        let message = format!("{TEST_VALUE} was written, but `read-local` returned {}", Value::from(replicas));
        return Err(Trouble { key: "client", message, log: String::new() });
    }

    let declared = cluster.operator.places.subject.deletes();
    if workload.name() != "register" || workload.load().mix.delete == 0 || declared == Some(Deletes::Unsupported) {
        return Ok(());
    }
    // With siblings, a delete must remove only the result of the read that directly precedes it.
    ask(writer, request(None)).await?;
    let deleted = ask(writer, Request::of(Action::Delete { key: key.to_owned() }, workload)).await;
    if lacks_operation.get() && declared.is_none() && workload.load().settings.has_optional_deletes() {
        return Ok(());
    }
    deleted?;
    wait_for_absence(writer, async || ask(writer, request(None)).await).await
}

/// Waits until a register that was deleted through a node has no value there.
async fn wait_for_absence(node: NodeId, mut read: impl AsyncFnMut() -> Result<Value, Trouble>) -> Result<(), Trouble> {
    let began = Instant::now();
    loop {
        let result = read().await?;
        if result.is_null() || result.as_array().is_some_and(Vec::is_empty) {
            return Ok(());
        }
        if began.elapsed() >= RESPONSE_TIMEOUT {
            let message = format!(
                "{node} acknowledged a delete, but a read then returned {result}; a client without deletes must answer \
                 them with {{\"fail\": \"unsupported\"}}"
            );
            return Err(Trouble { key: "client", message, log: String::new() });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Waits until a node's view contains every other node.
async fn wait_for_complete_view(
    cluster: &Cluster,
    node: NodeId,
    mut read_view: impl AsyncFnMut() -> Result<Value, Trouble>,
) -> Result<(), Trouble> {
    let members = cluster.operator.places.members.initial();
    let began = Instant::now();
    let trouble = |message| Trouble { key: "client", message, log: cluster.nodes().log_tail(node) };
    loop {
        let result = read_view().await?;
        let view = crate::inspect::parse(Topic::Views, "", &result, members).map_err(trouble)?;
        let is_missing = |peer: &NodeId| *peer != node && !view.contains(&Item::Number(peer.0.into()));
        let Some(peer) = members.iter().map(|(peer, _)| *peer).find(is_missing) else { return Ok(()) };
        if began.elapsed() >= RESPONSE_TIMEOUT {
            let waited = RESPONSE_TIMEOUT.as_secs();
            return Err(trouble(format!("after {waited} s, the view of {node} still lacks {peer}: {result}")));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns whether the result of a read is the test value or contains it.
fn contains_test_value(read: &Value) -> bool {
    match read {
        Value::Array(items) => items.iter().any(contains_test_value),
        Value::Object(accounts) => accounts.values().any(contains_test_value),
        read => *read == TEST_VALUE,
    }
}
