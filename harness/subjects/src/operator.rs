//! Administers a running third-party system over the clients' network path: checks readiness, finds
//! the leader and removes members.

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_engine::CANNOT_CONNECT;
use hearsay_faults::ActionError;
use hearsay_faults::Step;
use hearsay_plan::subject::{IN_IMAGE, LeaderQuery, Ready};
use hearsay_sandbox::{Nodes, Operator};
use hearsay_workloads::Level;
use serde_json::Value;
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;

use crate::client::START_WITHIN;
use crate::group::Group;
use crate::http::Http;
use crate::node_command::helper_command;
use crate::places::Places;
use crate::prober::{ANSWER_WITHIN, Prober, within};
use crate::request::Request;
use crate::shared_check::SharedCheck;
use crate::versions::KnownVersions;
use crate::{Answer, Endpoints, leader};

/// The pause after a failed readiness check.
pub(crate) const READY_INTERVAL: Duration = Duration::from_millis(100);
/// The timeout for asking a node whether it is the leader. It is short because a fault is waiting.
const LEADER_WITHIN: Duration = Duration::from_millis(200);
/// The timeout of a subject's `leader` query, which may have to start a process.
const LEADER_QUERY_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of bytes of a `leader` command's output that are read.
const LEADER_OUTPUT_MAX: usize = 4_096;
/// The timeout of each command that removes a node from its cluster.
const LEAVE_WITHIN: Duration = Duration::from_secs(60);
/// The time for which such a command is repeated. It outlasts an interruption and the election after it.
const LEAVE_RETRIES_FOR: Duration = Duration::from_secs(10);
const LEAVE_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Checks readiness, finds the leader and removes members for a third-party system.
pub(crate) struct SubjectOperator {
    pub(crate) places: Arc<Places>,
    pub(crate) endpoints: Endpoints,
    pub(crate) prober: Arc<Prober>,
    /// The file that receives the standard error of commands run in the clients' namespace.
    pub(crate) log: PathBuf,
    pub(crate) nodes: Nodes,
    pub(crate) known_versions: KnownVersions,
    pub(crate) has_found_leader: AtomicBool,
    pub(crate) health: BTreeMap<NodeId, SharedCheck>,
}

impl Operator for SubjectOperator {
    fn serves(&self, node: NodeId) -> BoxFuture<'_, Result<(), ActionError>> {
        let check = async move {
            self.is_ready(node).await?;
            self.reads(node).await
        };
        self.health[&node].run(check).boxed()
    }

    fn leader(&self) -> BoxFuture<'_, Option<NodeId>> {
        if self.places.subject.leader.is_some() {
            return leader::elect(self.places.members.current(), move |node| self.leader_seen_by(node)).boxed();
        }
        let asked = self.places.servers().map(move |node| async move {
            let term = self.prober.session().leads(node).await?;
            Some((term, node))
        });

        // Until a leader has answered once, silence more likely means a slow server than an election.
        let timeout = if self.has_found_leader.load(Ordering::Relaxed) { LEADER_WITHIN } else { LEADER_QUERY_TIMEOUT };
        let found = leader::highest_term(asked.collect(), LEADER_WITHIN, timeout);
        found.map(|leader| leader.inspect(|_| self.has_found_leader.store(true, Ordering::Relaxed))).boxed()
    }

    fn decommission(&self, node: NodeId) -> Option<BoxFuture<'_, Result<(), ActionError>>> {
        let commands = &self.places.subject_of(node).leave;
        let all = async move {
            let mut removal = Ok(());
            for arguments in commands {
                removal = self.run_leave_command(node, arguments).await;
                if removal.is_err() {
                    break;
                }
            }
            self.places.members.advance(node, false);
            removal
        };
        (!commands.is_empty()).then(|| all.boxed())
    }

    fn run_fault_command(
        &self,
        node: NodeId,
        name: &str,
        step: Step,
    ) -> Option<BoxFuture<'_, Result<String, ActionError>>> {
        let Some((name, fault)) = self.places.subject_of(node).faults.get_key_value(name) else {
            return Some(
                std::future::ready(Err(ActionError(format!("the subject has no fault `{name}` for this node."))))
                    .boxed(),
            );
        };
        let arguments = if step == Step::Inject { &fault.inject } else { fault.heal.as_ref()? };
        Some(self.run_custom(node, name, fault, step, arguments).boxed())
    }

    fn use_upgrade(&self, node: NodeId) -> Result<(), ActionError> {
        self.switch_to_upgrade(node).map_err(ActionError)
    }

    fn follow_addresses(&self) -> anyhow::Result<()> {
        self.places.set_addresses(|node| self.endpoints.address(node).to_string())
    }

    fn repeat_upgrade(&self, node: NodeId) {
        self.places.versions_of(node).has_old_data.store(true, Ordering::Relaxed);
    }

    fn version(&self, node: NodeId, upgraded: bool) -> BoxFuture<'_, Option<String>> {
        self.describe_version(node, upgraded).boxed()
    }
}

impl SubjectOperator {
    /// Runs a command of `leave`, and repeats it if it fails soon. A cluster may refuse while it elects a leader.
    async fn run_leave_command(&self, node: NodeId, arguments: &[String]) -> Result<(), ActionError> {
        let began = tokio::time::Instant::now();
        loop {
            let log = hearsay_sandbox::logs::writer(&self.log).map_or_else(|_| Stdio::null(), Into::into);
            let result = self.run(node, arguments, LEAVE_WITHIN, log).await;
            if result.is_ok() || began.elapsed() >= LEAVE_RETRIES_FOR {
                return result;
            }
            tokio::time::sleep(LEAVE_RETRY_INTERVAL).await;
        }
    }

    /// Runs the checks in `health_check` and `ready`. The error describes the first one that failed.
    pub(crate) async fn is_ready(&self, node: NodeId) -> Result<(), ActionError> {
        self.is_healthy(node).await.map_err(ActionError)?;
        self.passes(node, &self.places.subject_of(node).ready).await
    }

    /// Runs some checks for a node. The error describes the first one that failed.
    pub(crate) async fn passes(&self, node: NodeId, ready: &Ready) -> Result<(), ActionError> {
        let place = self.places.of(node);
        let _request = self.endpoints.network.harness_request();
        if let Some(address) = &ready.tcp {
            self.connect(node, &place.fill(address)).await?;
        }
        if let Some(url) = &ready.http {
            within(ANSWER_WITHIN, self.get(node, &place.fill(url), ready.status)).await??;
        }
        if let Some(arguments) = &ready.run {
            self.run(node, arguments, START_WITHIN + ANSWER_WITHIN, Stdio::null()).await?;
        }
        Ok(())
    }

    /// Checks that a node responds to a client's read, if its role serves clients and the workload
    /// has reads. The error describes the failure.
    pub(crate) async fn reads(&self, node: NodeId) -> Result<(), ActionError> {
        if !self.prober.can_read(node) {
            return Ok(());
        }
        let _request = self.endpoints.network.harness_request();
        self.prober.reads(node).await
    }

    /// Asks one node which node is the leader, and returns the text of its answer.
    async fn leader_seen_by(&self, node: NodeId) -> Option<String> {
        if let Some(LeaderQuery::Command(command)) = &self.places.subject_of(node).leader {
            let (reader, writer) = std::io::pipe().ok()?;
            let mut reader = pipe::Receiver::from_owned_fd(reader.into()).ok()?;
            self.run(node, command, LEADER_QUERY_TIMEOUT, writer.into()).await.ok()?;
            let mut output = Vec::with_capacity(LEADER_OUTPUT_MAX);
            within(LEADER_WITHIN, reader.read_buf(&mut output)).await.ok()?.ok()?;
            return Some(String::from_utf8_lossy(&output).into_owned());
        }
        if !self.places.subject.serves_clients(node) {
            return None;
        }
        let request = Request::new("leader", "cluster", String::new(), Value::Null, Level::One);
        let _request = self.endpoints.network.harness_request();
        match within(LEADER_QUERY_TIMEOUT, self.prober.session().ask(node, &request)).await {
            Ok(Answer::Ok(leader)) => Some(leader.to_string()),
            _ => None,
        }
    }

    async fn get(&self, node: NodeId, url: &str, expected_status: Option<u16>) -> Result<(), ActionError> {
        let rest = url.trim_start_matches("http://");
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        let mut http = Http::new(self.connect(node, host).await?, host.to_owned()).await.map_err(ActionError)?;
        let (status, body) = http.ask(&format!("/{path}"), None).await.map_err(ActionError)?;
        if expected_status.map_or(status.is_success(), |expected_status| status == expected_status) {
            return Ok(());
        }
        let excerpt: String = String::from_utf8_lossy(&body).chars().take(100).collect();
        Err(ActionError(format!("{url} returned {status}: {}", excerpt.trim()).trim_end_matches([':', ' ']).to_owned()))
    }

    async fn connect(&self, node: NodeId, address: &str) -> Result<tokio::net::TcpStream, ActionError> {
        // Only a URL may omit the port.
        let port = address.rsplit_once(':').map_or(Ok(80), |(_, port)| port.parse());
        let port = port.map_err(|_| ActionError(format!("`{address}` has no port")))?;

        // Any other host, such as `localhost`, stands for the node that is being checked.
        let node = leader::named_member(&self.places.members.all, address).unwrap_or(node);
        self.endpoints
            .connect(node, port)
            .await
            .map_err(|error| ActionError(format!("{CANNOT_CONNECT}{address}: {error}")))
    }

    /// Removes all secrets from a text.
    pub(crate) fn redact(&self, text: &str) -> String {
        hearsay_plan::subject::Secret::redact_all(text)
    }

    /// Builds a command for the clients' network, with the placeholders of a node.
    pub(crate) fn clients_command(&self, node: NodeId, arguments: &[String]) -> std::io::Result<Command> {
        self.prepared_command(node, arguments, |_, _| {})
    }

    /// Builds such a command, after `prepare` has changed its words and its variables.
    pub(crate) fn prepared_command(
        &self,
        node: NodeId,
        arguments: &[String],
        prepare: impl FnOnce(&mut Vec<String>, &mut BTreeMap<String, String>),
    ) -> std::io::Result<Command> {
        let version = self.places.versions_of(node).current();
        let place = self.places.of(node);
        let (image, arguments) = match arguments {
            [first, rest @ ..] if first == IN_IMAGE => (version.mounted_clients_image()?, rest),
            _ => (None, arguments),
        };
        let mut subject = version.subject.clone();
        let mut words = place.command(arguments);
        prepare(&mut words, &mut subject.environment);
        Ok(helper_command(&subject, image, &place, &words))
    }

    /// Runs a command for a node and waits until it exits or `within` has passed.
    pub(crate) async fn run(
        &self,
        node: NodeId,
        arguments: &[String],
        within: Duration,
        stdout: Stdio,
    ) -> Result<(), ActionError> {
        let program = arguments.iter().find(|word| *word != IN_IMAGE).unwrap_or(&arguments[0]);
        let failed = |error: std::io::Error| format!("cannot run `{program}`: {error}");
        let log = hearsay_sandbox::logs::writer(&self.log).map_err(failed).map_err(ActionError)?;
        let mut command = self.clients_command(node, arguments).map_err(failed).map_err(ActionError)?;
        command.stdin(Stdio::null()).stdout(stdout).stderr(log).process_group(0);
        let _request = self.endpoints.network.harness_request();
        let mut process = Group::of(self.endpoints.spawn(command).map_err(failed).map_err(ActionError)?);
        match process.wait(within).await.map_err(failed).map_err(ActionError)? {
            Some(status) if status.success() => Ok(()),
            Some(status) => Err(ActionError(format!("`{program}` failed with {status}; see logs/clients.log"))),
            None => Err(ActionError(format!(
                "`{program}` did not finish within {} s; see logs/clients.log",
                within.as_secs()
            ))),
        }
    }
}
