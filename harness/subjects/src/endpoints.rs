//! The addresses of the nodes, and connections to them from the clients' network namespace.
//!
//! Every connection of a client must start in that namespace, so that network faults affect it.

use std::fmt::Display;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::process::{Child, Command};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use hearsay_plan::Zones;
use hearsay_plan::subject::{ConfiguredClient, Secret};
use hearsay_sandbox::Network;
use hearsay_workloads::Settings;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::tables::Tables;

/// The timeout for a TCP connection. It is shorter than the usual timeout for an operation, so that
/// an operation on an unreachable node fails instead of being indeterminate.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1_000);
/// The timeout for a driver that connects and performs its handshake in one step.
const DRIVER_CONNECT_TIMEOUT: Duration = Duration::from_millis(1_500);

/// The nodes as the clients see them. Clones share their state.
#[derive(Clone, Debug)]
pub struct Endpoints {
    pub(crate) network: Arc<Network>,
    nodes: Arc<[NodeId]>,
    /// The number of nodes that are members at the start. The others are spares.
    initial_members: usize,
    options: Option<Arc<ConfiguredClient>>,
    password: Option<Secret>,
    settings: Arc<Settings>,
    /// The user's own tables, if the subject has `statements`.
    pub(crate) tables: Option<Arc<Tables>>,
    pub(crate) zones: Arc<Zones>,
    /// Set once a client has created the stream that holds the workload's data.
    pub(crate) is_initialized: Arc<OnceLock<()>>,
    /// The time since which the servers have only ever reported that stream as missing.
    pub(crate) missing_since: Arc<Mutex<Option<Instant>>>,
    /// Started on first use.
    driver_runtime: Arc<OnceLock<Result<DriverRuntime, String>>>,
}

// All mutable state is set once, so a panic cannot leave it partly updated.
impl UnwindSafe for Endpoints {}
impl RefUnwindSafe for Endpoints {}

impl Endpoints {
    /// Returns the endpoints of these nodes of a network.
    pub(crate) fn new(network: Arc<Network>, nodes: &[NodeId]) -> Endpoints {
        Endpoints {
            network,
            nodes: nodes.into(),
            initial_members: nodes.len(),
            options: None,
            password: None,
            tables: None,
            settings: Arc::default(),
            zones: Arc::default(),
            is_initialized: Arc::default(),
            missing_since: Arc::default(),
            driver_runtime: Arc::default(),
        }
    }

    /// Adds the options with which a built-in client connects.
    pub(crate) fn with_options(self, options: &ConfiguredClient, password: Option<Secret>) -> Endpoints {
        Endpoints { options: Some(Arc::new(options.clone())), password, ..self }
    }

    /// Adds the workload's settings, some of which the clients implement.
    pub(crate) fn with_settings(self, settings: &Settings) -> Endpoints {
        Endpoints { settings: Arc::new(settings.clone()), ..self }
    }

    pub(crate) fn with_tables(self, tables: Option<Tables>) -> Endpoints {
        Endpoints { tables: tables.map(Arc::new), ..self }
    }

    pub(crate) fn with_zones(self, zones: &Zones) -> Endpoints {
        Endpoints { zones: Arc::new(zones.clone()), ..self }
    }

    pub(crate) fn with_initial_members(self, initial_members: usize) -> Endpoints {
        Endpoints { initial_members, ..self }
    }

    pub(crate) fn initial_members(&self) -> usize {
        self.initial_members
    }

    pub(crate) fn lease(&self) -> Option<Duration> {
        self.settings.lease_ms().map(Duration::from_millis)
    }

    pub(crate) fn page_rows(&self) -> Option<u64> {
        self.settings.get(hearsay_workloads::Setting::Page)
    }

    pub(crate) fn isolation(&self) -> Option<&str> {
        self.settings.isolation()
    }

    /// Returns the configured port, or `default` if there is none.
    pub(crate) fn port_or(&self, default: u16) -> u16 {
        self.options.as_ref().and_then(|options| options.port).map_or(default, u16::from)
    }

    pub(crate) fn user(&self) -> Option<&str> {
        self.options.as_ref()?.user.as_deref()
    }

    pub(crate) fn password(&self) -> Option<&str> {
        self.password.as_ref().map(Secret::expose)
    }

    pub(crate) fn database(&self) -> Option<&str> {
        self.options.as_ref()?.database.as_deref()
    }

    /// Returns the current address of a node.
    pub fn address(&self, node: NodeId) -> Ipv4Addr {
        self.network.node_address(node)
    }

    /// Returns all nodes with their addresses, in ascending order.
    pub fn all(&self) -> impl Iterator<Item = (NodeId, Ipv4Addr)> {
        self.nodes.iter().map(|&node| (node, self.address(node)))
    }

    /// Opens a TCP connection to a port of a node.
    ///
    /// # Errors
    /// Returns an error if the connection is refused or is not established within a second.
    pub async fn connect(&self, node: NodeId, port: u16) -> io::Result<TcpStream> {
        let socket = self.network.connector_at(Endpoint::Clients)?;
        let connecting = socket.connect(SocketAddr::from((self.address(node), port)));
        let stream = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await.map_err(|_| io::ErrorKind::TimedOut)??;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    /// Starts a process in the clients' namespace.
    ///
    /// # Errors
    /// Returns an error if the process cannot be started.
    pub fn spawn(&self, command: Command) -> io::Result<Child> {
        self.network.spawn_at(Endpoint::Clients, command)
    }

    /// Runs the `connect` function of a driver that opens its own sockets.
    ///
    /// The future and all tasks that it spawns run on a thread in the clients' namespace, so later
    /// reconnects start there too. The resulting client can be used from any thread.
    pub(crate) async fn connect_driver<T: Send + 'static, E: Display>(
        &self,
        connect: impl Future<Output = Result<T, E>> + Send + 'static,
    ) -> Result<T, String> {
        let mut task = Task(self.driver_runtime()?.spawn(async move {
            let result = tokio::time::timeout(DRIVER_CONNECT_TIMEOUT, connect).await.map_err(|_| "timed out")?;
            result.map_err(|error| error.to_string())
        }));
        (&mut task.0).await.map_err(|error| error.to_string())?
    }

    /// Keeps a client from [`Endpoints::connect_driver`] alive until all endpoints are dropped.
    pub(crate) fn keep_until_end(&self, client: impl Send + 'static) {
        if let Ok(runtime) = self.driver_runtime() {
            runtime.spawn(async move {
                let _client = client;
                std::future::pending::<()>().await;
            });
        }
    }

    fn driver_runtime(&self) -> Result<&Handle, String> {
        let start = || {
            let started = self.network.in_namespace(Endpoint::Clients, DriverRuntime::start);
            started.map_err(|error| format!("cannot start a thread on the clients' network: {error}"))
        };
        self.driver_runtime.get_or_init(start).as_ref().map(|runtime| &runtime.handle).map_err(String::clone)
    }
}

/// A runtime on its own thread. Dropping it ends the thread and all of its tasks.
#[derive(Debug)]
struct DriverRuntime {
    handle: Handle,
    _stop: oneshot::Sender<()>,
}

impl DriverRuntime {
    /// Starts the thread, which inherits the network namespace of the calling thread.
    fn start() -> io::Result<DriverRuntime> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let (stop, stopped) = oneshot::channel();
        std::thread::Builder::new().name("drivers".to_owned()).spawn(move || runtime.block_on(stopped))?;
        Ok(DriverRuntime { handle, _stop: stop })
    }
}

/// A spawned task that is canceled when it is dropped.
#[derive(Debug)]
pub(crate) struct Task<T>(JoinHandle<T>);

impl<T: Send + 'static> Task<T> {
    pub(crate) fn spawn(future: impl Future<Output = T> + Send + 'static) -> Task<T> {
        Task(tokio::spawn(future))
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.0.is_finished()
    }
}

impl<T> Drop for Task<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
