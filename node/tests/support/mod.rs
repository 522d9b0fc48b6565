//! Test helpers that run real node processes on unique loopback addresses and poll their state.
#![allow(dead_code, unreachable_pub)]

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use hearsay_core::{ClientRequest, ClientResponse, Key, Level, NodeId, StatusReport, Value};
use hearsay_node::certificates::{Authority, Identity};
use hearsay_node::client::{ClientConnection, ClientEndpoint};
use hearsay_soak::cores::{Load, reserve};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

pub const BINARY: &str = env!("CARGO_BIN_EXE_hearsay-node");
/// The timeout of every polling loop. It is long enough for a busy machine.
pub const DEADLINE: Duration = Duration::from_secs(30);
/// The timeout of a request or a handshake that is expected to finish.
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// A cluster's files, and the processes started so far.
pub struct Cluster {
    pub directory: tempfile::TempDir,
    pub authority: Authority,
    pub client: Identity,
    pub addresses: Vec<SocketAddr>,
    pub processes: Vec<Option<Child>>,
}

/// Returns addresses that no other test or test process uses. Clients use 127.0.0.1.
fn addresses(nodes: u16) -> Vec<SocketAddr> {
    static NEXT: AtomicU8 = AtomicU8::new(1);
    let test = NEXT.fetch_add(1, Ordering::Relaxed);
    let [_, _, high, low] = std::process::id().to_be_bytes();
    let host = Ipv4Addr::new(127, 1 + high % 250, low, test);
    (1..=nodes).map(|id| SocketAddr::from((host, 7100 + id))).collect()
}

impl Cluster {
    /// Writes the files of a cluster. `settings` is the YAML value of the `settings` key.
    pub fn new(nodes: u16, settings: &str) -> Cluster {
        reserve(Load::Medium);
        let directory = tempfile::tempdir().unwrap();
        let authority = Authority::generate("demo").unwrap();
        authority.write(directory.path()).unwrap();
        let client = authority.client("client").unwrap();
        client.write(directory.path(), "client").unwrap();
        let addresses = addresses(nodes);
        let members: String =
            addresses.iter().enumerate().map(|(at, address)| format!("  n{}: {address}\n", at + 1)).collect();
        for id in 1..=nodes {
            let node = NodeId(id);
            authority.node(node).unwrap().write(directory.path(), &node.to_string()).unwrap();
            let yaml = format!(
                "cluster: demo\nnode: {node}\ndata: data-{node}\ncertificates: {{ authority: ca.pem, certificate: \
                 {node}.pem, key: {node}.key }}\nmembers:\n{members}settings: {settings}\n"
            );
            std::fs::write(directory.path().join(format!("{node}.yaml")), yaml).unwrap();
        }
        let processes = addresses.iter().map(|_| None).collect();
        Cluster { directory, authority, client, addresses, processes }
    }

    /// Writes the files of a joining node and returns its ID. `replaces` is empty or names a dead
    /// node.
    pub fn add(&mut self, replaces: &str) -> u16 {
        let id = self.addresses.len() as u16 + 1;
        let mut address = self.addresses[0];
        address.set_port(7100 + id);
        let first = std::fs::read_to_string(self.path("n1.yaml")).unwrap();
        let replaces = if replaces.is_empty() { String::new() } else { format!(", replaces: {replaces}") };
        let members = first.split("members:").nth(1).unwrap();
        let yaml = format!(
            "cluster: demo\nnode: n{id}\ndata: data-n{id}\njoin: {{ address: \"{address}\"{replaces} }}\ncertificates: {{ \
             authority: ca.pem, certificate: n{id}.pem, key: n{id}.key }}\nmembers:{members}"
        );
        self.authority.node(NodeId(id)).unwrap().write(self.directory.path(), &NodeId(id).to_string()).unwrap();
        std::fs::write(self.path(&format!("n{id}.yaml")), yaml).unwrap();
        self.addresses.push(address);
        self.processes.push(None);
        id
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub fn command(&self, id: u16) -> Command {
        let mut command = Command::new(BINARY);
        command.arg("--config").arg(self.path(&format!("n{id}.yaml")));
        command
    }

    /// Starts a node with a custom command and appends its output to the node's log.
    pub fn spawn(&mut self, id: u16, mut command: Command) {
        let log = std::fs::File::options().create(true).append(true).open(self.path(&format!("n{id}.log"))).unwrap();
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn().unwrap();
        self.processes[usize::from(id) - 1] = Some(child);
    }

    pub fn start(&mut self, id: u16) {
        let command = self.command(id);
        self.spawn(id, command);
    }

    pub fn start_all(&mut self) {
        for id in 1..=self.addresses.len() as u16 {
            self.start(id);
        }
    }

    fn child(&mut self, id: u16) -> &mut Child {
        self.processes[usize::from(id) - 1].as_mut().expect("started")
    }

    pub fn pid(&mut self, id: u16) -> u32 {
        self.child(id).id()
    }

    pub fn signal(&mut self, id: u16, signal: Signal) {
        let pid = Pid::from_raw(self.child(id).id() as i32);
        kill(pid, signal).unwrap();
    }

    /// Sends SIGKILL to a node and waits for it to exit.
    pub fn kill(&mut self, id: u16) {
        let child = self.child(id);
        child.kill().unwrap();
        child.wait().unwrap();
    }

    /// Waits for a node's process to exit, without blocking the test's other tasks.
    pub async fn wait_async(&mut self, id: u16) -> ExitStatus {
        let end = Instant::now() + DEADLINE;
        loop {
            if let Some(status) = self.child(id).try_wait().unwrap() {
                return status;
            }
            assert!(Instant::now() < end, "n{id} still runs; its log:\n{}", self.log(id));
            tokio::time::sleep(Duration::from_millis(2)).await; // poll
        }
    }

    /// Waits for a node's process to exit.
    pub fn wait(&mut self, id: u16) -> ExitStatus {
        let end = Instant::now() + DEADLINE;
        loop {
            if let Some(status) = self.child(id).try_wait().unwrap() {
                return status;
            }
            assert!(Instant::now() < end, "n{id} still runs; its log:\n{}", self.log(id));
            std::thread::sleep(Duration::from_millis(2)); // poll
        }
    }

    pub fn log(&self, id: u16) -> String {
        std::fs::read_to_string(self.path(&format!("n{id}.log"))).unwrap_or_default()
    }

    pub fn address(&self, id: u16) -> SocketAddr {
        self.addresses[usize::from(id) - 1]
    }

    /// Returns an endpoint with a valid client certificate.
    pub fn endpoint(&self) -> ClientEndpoint {
        ClientEndpoint::new(socket(), &self.client, self.authority.certificate_pem(), "demo").unwrap()
    }

    /// Connects to a node, retrying until it is up.
    pub async fn connect(&self, endpoint: &ClientEndpoint, id: u16) -> ClientConnection {
        self.connect_at(endpoint, id, self.address(id)).await
    }

    /// Connects to a node at `address` instead of its configured address, retrying until it is up.
    pub async fn connect_at(&self, endpoint: &ClientEndpoint, id: u16, address: SocketAddr) -> ClientConnection {
        let end = Instant::now() + DEADLINE;
        loop {
            // A short timeout would abandon a slow handshake, which the node counts as a failure.
            match endpoint.connect(NodeId(id), address, TIMEOUT).await {
                Ok(connection) => return connection,
                Err(error) if Instant::now() < end => {
                    drop(error);
                    tokio::time::sleep(Duration::from_millis(10)).await; // poll
                }
                Err(error) => panic!("n{id} can't be reached: {error}; its log:\n{}", self.log(id)),
            }
        }
    }

    /// Waits until a node's status satisfies `wanted`. `condition` describes it in the failure
    /// message.
    pub async fn until(
        &self,
        connection: &ClientConnection,
        condition: &str,
        wanted: impl Fn(&StatusReport) -> bool,
    ) -> StatusReport {
        let end = Instant::now() + DEADLINE;
        loop {
            let report = status(connection).await;
            if wanted(&report) {
                return report;
            }
            let id = connection.node().0;
            assert!(Instant::now() < end, "n{id} never: {condition}: {report:#?}\nits log:\n{}", self.log(id));
            tokio::time::sleep(Duration::from_millis(10)).await; // poll
        }
    }

    /// Starts all nodes and waits until each is ready and linked with all others.
    pub async fn serve(&mut self) -> (ClientEndpoint, Vec<ClientConnection>) {
        self.start_all();
        let endpoint = self.endpoint();
        let mut connections = Vec::new();
        for id in 1..=self.addresses.len() as u16 {
            let connection = self.connect(&endpoint, id).await;
            self.until(&connection, "ready with all links", is_healthy).await;
            connections.push(connection);
        }
        (endpoint, connections)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for child in self.processes.iter_mut().flatten() {
            let _ = child.kill();
            let _ = child.wait();
        }
        if std::thread::panicking() {
            for id in 1..=self.addresses.len() as u16 {
                eprintln!("--- log of n{id}:\n{}", self.log(id));
            }
        }
    }
}

pub fn is_healthy(report: &StatusReport) -> bool {
    report.ready && report.peers.iter().all(|peer| peer.linked && peer.alive)
}

pub fn socket() -> UdpSocket {
    UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap()
}

pub async fn status(connection: &ClientConnection) -> StatusReport {
    match connection.request(&ClientRequest::Status, TIMEOUT).await.unwrap() {
        ClientResponse::Status(report) => report,
        other => panic!("{other:?}"),
    }
}

pub fn put(key: &str, value: &str, level: Level) -> ClientRequest {
    ClientRequest::Put { key: Key(key.into()), value: Value(value.into()), level }
}

pub async fn get(connection: &ClientConnection, key: &str, level: Level) -> Option<String> {
    let request = ClientRequest::Get { key: Key(key.into()), level };
    match connection.request(&request, TIMEOUT).await.unwrap() {
        ClientResponse::Read { value, .. } => value.map(|value| String::from_utf8(value.0).unwrap()),
        other => panic!("get {key}: {other:?}"),
    }
}

/// Runs the binary and returns its exit code, stdout and stderr.
pub fn run(arguments: &[&str], directory: &Path) -> (Option<i32>, String, String) {
    let output = Command::new(BINARY).args(arguments).current_dir(directory).output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}
