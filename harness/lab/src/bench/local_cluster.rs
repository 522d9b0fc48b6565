//! Runs nodes and echo servers as processes on loopback, for measurements that need no sandbox.
//! Dropping the cluster kills the processes and deletes their files.

use std::collections::BTreeMap;
use std::io::BufRead;
use std::net::{SocketAddr, UdpSocket};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::Args;
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, NodeId};
use hearsay_node::certificates::{Authority, Identity};
use hearsay_node::client::{ClientConnection, ClientEndpoint};
use hearsay_node::config::{Address, CertificatePaths, JoinConfig, Member, NodeConfig};

/// How long the processes may take to serve.
const READY_WITHIN: Duration = Duration::from_secs(30);
/// Name of the cluster.
const CLUSTER: &str = "bench";

/// Arguments of the hidden command that serves the echo.
#[derive(Args, Debug)]
pub struct EchoServerArgs {
    /// The directory that contains `ca.pem`, `echo.pem` and `echo.key`.
    certificates: PathBuf,
    /// The maximum number of concurrent streams per client.
    #[arg(default_value_t = super::echo::STREAMS_DEFAULT)]
    streams: u32,
}

/// Runs the echo server until the process is killed.
///
/// # Errors
/// Returns an error if the certificates cannot be read or the transport fails.
pub fn serve_echo(arguments: &EchoServerArgs) -> Result<()> {
    let directory = &arguments.certificates;
    let authority = std::fs::read_to_string(directory.join("ca.pem")).context("could not read ca.pem")?;
    let identity = Identity::read(&directory.join("echo.pem"), &directory.join("echo.key"))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(super::echo::serve(&authority, &identity, arguments.streams))
}

/// A child process that is killed on drop.
pub(super) struct Process(pub(super) Child);

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Real nodes on loopback.
pub(crate) struct LocalCluster {
    processes: Vec<Process>,
    members: BTreeMap<Member, SocketAddr>,
    log: &'static str,
    settings: ClusterConfig,
    authority: Authority,
    client: Identity,
    endpoint: ClientEndpoint,
    directory: tempfile::TempDir,
}

impl LocalCluster {
    /// Starts `nodes` nodes with the given replication factor and waits until all are ready.
    ///
    /// # Errors
    /// Returns an error if a process does not start or is not ready in time.
    pub(super) async fn start(nodes: u16, replication: u8) -> Result<LocalCluster> {
        LocalCluster::start_with(nodes, ClusterConfig { replication, ..ClusterConfig::default() }).await
    }

    /// Starts `nodes` nodes with these settings, ignoring `settings.members`, and waits until all
    /// are ready.
    ///
    /// # Errors
    /// Returns an error if a process does not start or is not ready in time.
    pub(crate) async fn start_with(nodes: u16, settings: ClusterConfig) -> Result<LocalCluster> {
        LocalCluster::start_logging(nodes, settings, "warn").await
    }

    /// Works like [`LocalCluster::start_with`], and sets the log level of the nodes.
    pub(super) async fn start_logging(nodes: u16, settings: ClusterConfig, log: &'static str) -> Result<LocalCluster> {
        let settings = ClusterConfig { members: Vec::new(), ..settings };
        let directory = tempfile::tempdir()?;
        let authority = Authority::generate(CLUSTER)?;
        let client = authority.client("bench")?;
        let members: BTreeMap<Member, SocketAddr> =
            free_ports(nodes)?.into_iter().zip(1..).map(|(address, id)| (Member(NodeId(id)), address)).collect();
        std::fs::write(directory.path().join("ca.pem"), authority.certificate_pem())?;

        let socket = UdpSocket::bind(("127.0.0.1", 0))?;
        let endpoint = ClientEndpoint::new(socket, &client, authority.certificate_pem(), CLUSTER)?;
        let mut cluster =
            LocalCluster { processes: Vec::new(), members, log, settings, authority, client, endpoint, directory };
        (1..=nodes).try_for_each(|id| cluster.start_node(NodeId(id), None))?;
        cluster.wait_until_ready().await?;
        Ok(cluster)
    }

    /// Configures and starts the next node.
    fn start_node(&mut self, node: NodeId, join: Option<JoinConfig>) -> Result<()> {
        let directory = self.directory.path();
        self.authority.node(node)?.write(directory, &node.to_string())?;
        let config = NodeConfig {
            zones: Vec::new(),
            zone: None,
            near_neighbors: None,
            join,
            clock_correction: None,
            cluster: CLUSTER.to_string(),
            node: Member(node),
            listen: None,
            data: self.data_directory(node),
            certificates: CertificatePaths {
                authority: directory.join("ca.pem"),
                certificate: directory.join(format!("{node}.pem")),
                key: directory.join(format!("{node}.key")),
            },
            members: self.members.iter().map(|(member, address)| (*member, Address::Ip(*address))).collect(),
            settings: self.settings.clone(),
            log: self.log.to_owned(),
        };
        std::fs::write(config_path(&self.directory, node), config.to_yaml()?)?;
        self.processes.insert(usize::from(node.0) - 1, spawn(&self.directory, node)?);
        Ok(())
    }

    /// Starts one more node, which joins the ring. Does not wait for it.
    pub(super) fn join(&mut self) -> Result<NodeId> {
        let node = NodeId(u16::try_from(self.members.len() + 1)?);
        let address = free_ports(1)?[0];
        self.start_node(node, Some(JoinConfig { address: Address::Ip(address), replaces: None }))?;
        self.members.insert(Member(node), address);
        Ok(node)
    }

    /// Returns the directory of a node's store.
    pub(super) fn data_directory(&self, node: NodeId) -> PathBuf {
        self.directory.path().join(format!("{node}-data"))
    }

    /// Kills a node. Its disk stays.
    pub(crate) fn kill(&mut self, node: NodeId) {
        let Process(child) = &mut self.processes[usize::from(node.0) - 1];
        // The process may have exited already.
        let _ = child.kill();
        let _ = child.wait();
    }

    /// Restarts a killed node with its data, without waiting for it.
    ///
    /// # Errors
    /// Returns an error if the process does not start.
    pub(crate) fn restart(&mut self, node: NodeId) -> Result<()> {
        self.processes[usize::from(node.0) - 1] = spawn(&self.directory, node)?;
        Ok(())
    }

    /// Polls each node until it reports that it is ready.
    async fn wait_until_ready(&self) -> Result<()> {
        let deadline = Instant::now() + READY_WITHIN;
        for &member in self.members.keys() {
            loop {
                let status = match self.connect(member.0).await {
                    Ok(connection) => connection.request(&ClientRequest::Status, Duration::from_secs(1)).await,
                    Err(_) if Instant::now() < deadline => {
                        tokio::time::sleep(Duration::from_millis(20)).await;
                        continue;
                    }
                    Err(error) => return Err(error.context(format!("{} does not respond", member.0))),
                };
                match status {
                    Ok(ClientResponse::Status(status)) if status.ready => break,
                    other if Instant::now() >= deadline => bail!("{} is not ready: {other:?}", member.0),
                    _ => tokio::time::sleep(Duration::from_millis(20)).await,
                }
            }
        }
        Ok(())
    }

    /// Connects to a node.
    ///
    /// # Errors
    /// Returns an error if the node is unreachable.
    pub(crate) async fn connect(&self, node: NodeId) -> Result<ClientConnection> {
        let address =
            self.members.get(&Member(node)).with_context(|| format!("{node} is not a member of the cluster"))?;
        Ok(self.endpoint.connect(node, *address, Duration::from_secs(1)).await?)
    }

    /// Starts an echo server and returns its port and the name in its certificate.
    ///
    /// # Errors
    /// Returns an error if the process does not start.
    pub(super) async fn start_echo(&mut self, streams: u32) -> Result<(u16, String)> {
        // A server needs a node's certificate; no node of the cluster has this number.
        let node = NodeId(u16::MAX);
        // All echoes share it.
        if !self.directory.path().join("echo.pem").exists() {
            self.authority.node(node)?.write(self.directory.path(), "echo")?;
        }
        let mut child = Command::new(std::env::current_exe()?)
            .arg("bench-echo-server")
            .arg(self.directory.path())
            .arg(streams.to_string())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()?;
        let output = child.stdout.take().context("the echo server has no standard output")?;
        self.processes.push(Process(child));
        let mut line = String::new();
        std::io::BufReader::new(output).read_line(&mut line)?;
        Ok((
            line.trim().parse().context("the echo server did not print its port")?,
            format!("{node}.{CLUSTER}.node.hearsay"),
        ))
    }

    /// Returns the ID of process `number`, counted from 1. Echo servers come after the nodes.
    pub(super) fn process(&self, number: usize) -> u32 {
        self.processes[number - 1].0.id()
    }

    /// The certificate of the cluster's authority.
    pub(super) fn authority_pem(&self) -> &str {
        self.authority.certificate_pem()
    }

    /// The identity of the benchmark.
    pub(super) fn client_identity(&self) -> &Identity {
        &self.client
    }
}

fn config_path(directory: &tempfile::TempDir, node: NodeId) -> PathBuf {
    directory.path().join(format!("{node}.yaml"))
}

fn spawn(directory: &tempfile::TempDir, node: NodeId) -> Result<Process> {
    let path = config_path(directory, node);
    let program = std::env::current_exe()?;
    Ok(Process(Command::new(program).arg("node").arg("--config").arg(path).stdin(Stdio::null()).spawn()?))
}

/// Loopback addresses that were free a moment ago.
fn free_ports(count: u16) -> Result<Vec<SocketAddr>> {
    let sockets: Result<Vec<UdpSocket>, _> = (0..count).map(|_| UdpSocket::bind(("127.0.0.1", 0))).collect();
    Ok(sockets?.iter().map(UdpSocket::local_addr).collect::<Result<_, _>>()?)
}
