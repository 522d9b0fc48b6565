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
use hearsay_core::internal::ClusterConfig;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use hearsay_node::certificates::{Authority, Identity};
use hearsay_node::client::{ClientConnection, ClientEndpoint};
use hearsay_node::config::internal::{Address, NodeConfig};
use hearsay_node::config::{CertificatePaths, Member};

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
struct Process(Child);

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
        let settings = ClusterConfig { members: Vec::new(), ..settings };
        let directory = tempfile::tempdir()?;
        let authority = Authority::generate(CLUSTER)?;
        let client = authority.client("bench")?;
        let members: BTreeMap<Member, SocketAddr> =
            free_ports(nodes)?.into_iter().zip(1..).map(|(address, id)| (Member(NodeId(id)), address)).collect();
        std::fs::write(directory.path().join("ca.pem"), authority.certificate_pem())?;

        let mut processes = Vec::new();
        for &member in members.keys() {
            let name = member.0.to_string();
            authority.node(member.0)?.write(directory.path(), &name)?;
            let config = NodeConfig {
                zones: Vec::new(),
                zone: None,
                near_neighbors: None,
                join: None,
                clock_correction: None,
                cluster: CLUSTER.to_string(),
                node: member,
                listen: None,
                data: directory.path().join(format!("{name}-data")),
                certificates: CertificatePaths {
                    authority: directory.path().join("ca.pem"),
                    certificate: directory.path().join(format!("{name}.pem")),
                    key: directory.path().join(format!("{name}.key")),
                },
                members: members.iter().map(|(member, address)| (*member, Address::Ip(*address))).collect(),
                settings: settings.clone(),
                log: "warn".to_string(),
            };
            std::fs::write(config_path(&directory, member.0), config.to_yaml().map_err(anyhow::Error::msg)?)?;
            processes.push(spawn(&directory, member.0)?);
        }

        let socket = UdpSocket::bind(("127.0.0.1", 0))?;
        let endpoint = ClientEndpoint::new(socket, &client, authority.certificate_pem(), CLUSTER)?;
        let cluster = LocalCluster { processes, members, authority, client, endpoint, directory };
        cluster.wait_until_ready().await?;
        Ok(cluster)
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
