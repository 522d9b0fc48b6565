//! Starts the nodes in the order of `depends_on`, waits for the jobs, and runs `health_check`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::{Duration, Instant};

use futures::future::join_all;
use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use hearsay_plan::subject::StartCondition;
use hearsay_sandbox::{Network, Nodes, ProcessError};

use crate::custom_faults::{FAILURE_CHARACTERS_MAX, quote};
use crate::group::Group;
use crate::node_command::node_command;
use crate::operator::SubjectOperator;
use crate::output::Output;
use crate::places::Places;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Docker's default timeout of a health check.
const HEALTH_CHECK_TIMEOUT: Duration = Duration::from_secs(30);
/// The time for which the `health_check` of an image must keep passing at the first start. Database images
/// first run a temporary server, which Docker's rare checks usually miss.
const HEALTHY_FOR: Duration = Duration::from_secs(2);

/// Configures the machines of all nodes, and starts the nodes that depend on no other.
pub(crate) fn start_independent(places: &Places, nodes: &Nodes, network: &Network) -> Result<(), ProcessError> {
    for &(node, _) in places.members.all.iter() {
        let version = places.versions_of(node).current();
        nodes.set_image(node, version.image.clone());
        for name in version.role.iter().flat_map(|role| &role.hostname) {
            nodes.set_host_name(node, name);
        }
        if version.image.is_some() {
            // As in Docker, any user may listen on port 80. If this fails, a server that needs it says so.
            let allow = || std::fs::write("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0");
            let _ = network.in_namespace(Endpoint::Node(node), allow);
        }

        if !places.members.is_spare(node) && places.subject.dependencies_of(node).is_empty() {
            nodes.start(node)?;
        }
    }
    Ok(())
}

/// The reason why the nodes could not be started in order.
pub(crate) struct StartError {
    /// The key of the subject file that the failure relates to.
    pub(crate) key: &'static str,
    pub(crate) message: String,
}

impl SubjectOperator {
    /// Starts the remaining nodes and waits for all jobs. Each step may take `within`.
    pub(crate) async fn start_in_order(&self, within: Duration) -> Result<(), StartError> {
        let subject = &self.places.subject;
        let all = || self.places.members.all.iter().map(|(node, _)| *node);
        let mut waiting: BTreeMap<_, _> = all().map(|node| (node, subject.dependencies_of(node))).collect();
        waiting.retain(|_, dependencies| !dependencies.is_empty());

        let needed = waiting.values().flatten().filter(|(_, condition)| *condition != StartCondition::Started);
        let mut awaited: BTreeSet<NodeId> = needed.map(|(node, _)| *node).chain(subject.job_nodes()).collect();
        // An image fills its volumes at its first start. With `setup`, it may become ready only later.
        let has_volumes = |node: &NodeId| subject.role_of(*node).is_some_and(|(_, role)| role.volumes.is_some());
        awaited.extend(all().filter(|node| subject.setup.is_empty() && has_volumes(node)));
        if waiting.is_empty() && awaited.is_empty() {
            return Ok(());
        }

        let mut deadline = Instant::now() + within;
        let mut passing_since = BTreeMap::new();
        while !waiting.is_empty() || !awaited.is_empty() {
            let is_met = |(node, condition): &(NodeId, StartCondition)| {
                self.nodes.starts(*node) > 0 && (*condition == StartCondition::Started || !awaited.contains(node))
            };
            let due = waiting.iter().filter(|(_, dependencies)| dependencies.iter().all(is_met));
            for node in Vec::from_iter(due.map(|(node, _)| *node)) {
                self.nodes.start(node).map_err(|error| StartError { key: "start", message: error.to_string() })?;
                waiting.remove(&node);
                deadline = Instant::now() + within;
            }

            let started = awaited.iter().copied().filter(|node| !waiting.contains_key(node));
            for (node, obstacle) in join_all(started.map(async |node| (node, self.obstacle(node).await))).await {
                if let Some(reason) = obstacle? {
                    if Instant::now() >= deadline {
                        return Err(self.timed_out(node, within, &reason));
                    }
                    passing_since.remove(&node);
                } else if passing_since.entry(node).or_insert_with(Instant::now).elapsed() >= self.must_pass_for(node) {
                    awaited.remove(&node);
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }

        // In production, a new database and its schema have reached the disk long before the first power cut.
        let failed = |error| StartError { key: "disk", message: format!("could not sync the disks: {error}") };
        self.nodes.sync_disks().map_err(failed)
    }

    /// Returns the reason why a started node is not yet ready or completed. The error is a failed job.
    async fn obstacle(&self, node: NodeId) -> Result<Option<String>, StartError> {
        if !self.places.subject.is_job(node) {
            return Ok(self.is_ready(node).await.err().map(|error| error.0));
        }
        if self.nodes.is_up(node) {
            return Ok(Some("it has not exited with status 0".to_owned()));
        }
        match self.nodes.last_end(node).filter(|status| !status.success()) {
            Some(status) => Err(self.start_error(node, &format!("failed ({status})"))),
            None => Ok(None),
        }
    }

    fn must_pass_for(&self, node: NodeId) -> Duration {
        let version = self.places.versions_of(node).current();
        if version.image.is_some() && version.health_check().is_some() { HEALTHY_FOR } else { Duration::ZERO }
    }

    fn timed_out(&self, node: NodeId, within: Duration, reason: &str) -> StartError {
        let subject = &self.places.subject;
        let state = if subject.is_job(node) { "had not completed" } else { "was not ready" };
        let hint =
            if subject.setup.is_empty() { "" } else { "; `setup` runs later, so move steps that it needs to a job" };
        self.start_error(node, &format!("{state} after {} s: {reason}{hint}", within.as_secs()))
    }

    fn start_error(&self, node: NodeId, problem: &str) -> StartError {
        let subject = &self.places.subject;
        let kind = if subject.is_job(node) { "job" } else { "role" };
        let name = subject.role_of(node).map_or("", |(name, _)| name);
        let log = self.nodes.log_tail(node);
        let log = if log.is_empty() { log } else { format!("; from its log:\n{log}") };
        StartError { key: "roles", message: format!("the {kind} `{name}` on {node} {problem}{log}") }
    }

    /// Checks that a node is not between two restarts, and that it passes its `health_check`.
    pub(crate) async fn is_healthy(&self, node: NodeId) -> Result<(), String> {
        self.nodes.restart_in_progress(node).map_or(Ok(()), Err)?;
        let version = self.places.versions_of(node).current();
        let place = self.places.of(node);
        let Some(arguments) = version.health_check() else { return Ok(()) };

        let cannot_run = |error: io::Error| format!("`health_check` could not be run: {error}");
        let log = self.log.with_file_name(format!("health-{node}.log"));
        let output = Output::append_to(&log, "health_check").map_err(cannot_run)?;
        let mut command = node_command(&version.subject, version.image.as_ref(), &place, &place.command(arguments));
        output.capture(&mut command).map_err(cannot_run)?;

        let mut process = Group::of(self.nodes.spawn_on(node, command).map_err(cannot_run)?);
        let failure = match process.wait(HEALTH_CHECK_TIMEOUT).await.map_err(cannot_run)? {
            Some(status) if status.success() => return Ok(()),
            Some(status) => format!("failed ({status})"),
            None => format!("did not finish within {} s", HEALTH_CHECK_TIMEOUT.as_secs()),
        };
        let text = self.redact(&output.text().unwrap_or_default());
        Err(format!("`health_check` {failure}{}", quote(&text, FAILURE_CHARACTERS_MAX)))
    }
}
