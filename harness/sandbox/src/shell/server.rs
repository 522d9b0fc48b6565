//! The harness of a shell. It waits until the cluster is ready, and then executes one request at a time.

use std::convert::Infallible;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context, anyhow, bail};
use hearsay_engine::ClusterProbe;
use hearsay_engine::store::{RunDirectory, write_json};
use hearsay_plan::Plan;
use hearsay_plan::subject::Secret;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::mpsc::Receiver;
use tokio::time::timeout;

use super::faults::Faults;
use super::protocol::{Failure, PROGRAMS, Reply, SESSION, SOCKET, Session};
use crate::environment::poll_interval;
use crate::execution::machine_for;
use crate::firewall::{FirewallKind, pairs_max};
use crate::links::BadLinks;
use crate::process::{NodeDied, Nodes, log_tail};
use crate::system::System;

/// The time that a client gets to send its request, and to accept the reply.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);
const REQUEST_BYTES_MAX: u64 = 1 << 20;
/// The number of logs that are quoted if the cluster does not become ready.
const QUOTED_LOGS_MAX: usize = 3;
/// The interval between checks for failed sidecars.
const SIDECAR_INTERVAL: Duration = Duration::from_millis(250);

/// Serves a started system until the sandbox ends. `wait` replaces the system's startup timeout.
/// `on_ready` runs before the user's command starts, and `warn` reports unexpected exits.
///
/// # Errors
/// Returns an error if the cluster does not become ready.
pub async fn serve(
    plan: &Plan,
    directory: &RunDirectory,
    started: (impl System, Receiver<NodeDied>),
    firewall: FirewallKind,
    wait: Option<Duration>,
    on_ready: impl FnOnce(),
    warn: impl Fn(&str),
) -> anyhow::Result<Infallible> {
    let (system, mut deaths) = started;
    let nodes = system.nodes();
    let network = system.network();
    let firewall = firewall.open(pairs_max(nodes.all().len())).context("cannot use the firewall")?;
    let machine = machine_for(plan, &system, firewall).with_links(BadLinks::for_plan(Arc::clone(network), plan)?);
    let probe = ClusterProbe::from_plan(plan, &machine, poll_interval(nodes.all().len()));

    tokio::select! {
        ready = await_ready(&system, &probe, wait) => {
            ready.map_err(|error| anyhow!("{error}{}", quote_logs(nodes, directory)))?;
        }
        Some(died) = deaths.recv() => bail!(describe_exit(nodes, &died)),
    }

    let listener = UnixListener::bind(SOCKET).with_context(|| format!("cannot listen on {SOCKET}"))?;
    // This path works even if the program's file has been replaced.
    let program = format!("/proc/{}/exe", std::process::id());
    let linked = fs::create_dir(PROGRAMS).and_then(|()| symlink(program, Path::new(PROGRAMS).join("hearsay")));
    linked.with_context(|| format!("cannot write to {PROGRAMS}"))?;

    on_ready();
    let members = plan.cluster.members.iter().map(ToString::to_string).collect();
    let session = Session { network_namespace: network.clients_namespace(), logs: directory.logs(), nodes: members };
    write_json(Path::new(SESSION), &session)?;

    let mut faults = Faults::new(plan, &machine, nodes, &probe);
    let requests = async {
        loop {
            let (stream, _) = listener.accept().await.context("cannot accept a request")?;
            // An error means that the client has gone, for example after Ctrl-C.
            let _ = respond(stream, &mut faults).await;
        }
    };
    tokio::select! {
        error = requests => error,
        never = report_exits(nodes, deaths, warn) => Ok(never),
    }
}

async fn await_ready(system: &impl System, probe: &ClusterProbe<'_>, wait: Option<Duration>) -> Result<(), String> {
    let setup = timeout(wait.unwrap_or(Duration::MAX), system.set_up()).await;
    setup
        .map_err(|_| "the subject's `depends_on`, jobs or `setup` did not finish in time (see --wait)")?
        .map_err(|error| error.to_string())?;

    let readiness = probe.wait_until_healthy(wait.unwrap_or(system.ready_within())).await;
    readiness.map(drop).map_err(|missing| format!("it was not ready {missing} (see --wait)"))
}

/// Returns the ends of some logs, which would otherwise disappear unseen with the sandbox.
fn quote_logs(nodes: &Nodes, directory: &RunDirectory) -> String {
    let names = nodes.all().into_iter().take(QUOTED_LOGS_MAX).map(|node| format!("{node}.log"));
    let tails = names.chain(["clients.log".to_owned()]).map(|name| (log_tail(&directory.logs().join(&name)), name));
    let quotes = tails.filter(|(tail, _)| !tail.is_empty()).map(|(tail, name)| format!("\nthe end of {name}:\n{tail}"));
    quotes.chain(nodes.sidecar_failures().iter().map(|failure| format!("\n{failure}"))).collect()
}

async fn respond(mut stream: UnixStream, faults: &mut Faults<'_>) -> io::Result<()> {
    let mut line = String::new();
    timeout(TRANSFER_TIMEOUT, BufReader::new((&mut stream).take(REQUEST_BYTES_MAX)).read_line(&mut line)).await??;

    let mut reply = Reply::default();
    let result = faults.execute(serde_json::from_str(&line)?, &mut reply, stream.read_u8()).await;
    reply.failure = result.err().map(|failure| Failure { error: Secret::redact_all(&failure.error), ..failure });
    timeout(TRANSFER_TIMEOUT, stream.write_all(&serde_json::to_vec(&reply)?)).await?
}

async fn report_exits(nodes: &Nodes, mut deaths: Receiver<NodeDied>, warn: impl Fn(&str)) -> Infallible {
    let mut reported = Vec::new();
    let mut reported_restarts = Vec::new();
    loop {
        tokio::select! {
            Some(died) = deaths.recv() => warn(&describe_exit(nodes, &died)),
            () = tokio::time::sleep(SIDECAR_INTERVAL) => {}
        }
        let failures = nodes.sidecar_failures();
        for failure in failures.iter().filter(|failure| !reported.contains(*failure)) {
            warn(&failure.to_string());
        }
        reported = failures;

        let notes = nodes.restart_notes();
        for note in notes.iter().filter(|note| !reported_restarts.contains(*note)) {
            warn(note);
        }
        reported_restarts = notes;
    }
}

fn describe_exit(nodes: &Nodes, died: &NodeDied) -> String {
    nodes.launch_failure(died).map_or_else(|| died.to_string(), |reason| format!("{reason}\n{died}"))
}
