//! Starts a cluster of Hearsay's own nodes with their certificates, configurations and disks.
//! Clients reach the nodes over a path that faults can cut, and the harness has a separate path
//! that faults never affect.

use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use hearsay_core::NodeId;
use hearsay_faults::ActionError;
use hearsay_node::certificates::Authority;
use hearsay_node::client::ClientEndpoint;
use hearsay_node::config::{Address, CertificatePaths, JoinConfig, Member, NodeConfig, ZoneConfig};
use rustix::process::{Pid, getpriority_process, setpriority_pgrp};
use tokio::sync::mpsc;

use crate::disk::{Disk, DiskKind, DiskOptions};
use hearsay_engine::ClusterProbe;
use hearsay_engine::client::{ClientProcess, ClientSettings};
use hearsay_engine::non_members::all_nodes;
use hearsay_engine::store::RunDirectory;
use hearsay_faults::{Endpoint, RingChange};
use hearsay_plan::{NODE_PORT, Plan, PlannedOperation};

use super::connections::Connections;
use super::firewall::{Firewall, FirewallKind};
use super::machine::Machine;
use super::node_client::NodeClient;
use super::observer::Observer;
use super::process::Place;
use super::system::System;
use super::{DiskPlace, Network, NodeDied, NodePlaces, Nodes, Sandbox};

/// The name of the cluster in its certificates.
const CLUSTER: &str = "hearsay";
/// The startup timeout grows with the cluster, because all nodes create their stores at the same
/// time.
const READY_WITHIN_BASE: Duration = Duration::from_secs(30);
const READY_WITHIN_PER_NODE: Duration = Duration::from_millis(300);
/// The interval between readiness checks.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The maximum wait for a node to shut down gracefully.
pub(super) const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// The largest cluster whose nodes have the priority of the harness.
const FULL_PRIORITY_NODES_MAX: usize = 19;
/// The amount by which the nice value of a node in a larger cluster exceeds that of the harness.
const NICE_INCREMENT: i32 = 12;
/// The time by which the kernel may delay the timers of such a node, so that several share one wake-up.
const TIMER_SLACK_NS: nix::libc::c_ulong = 5_000_000;

/// The FUSE disks of the nodes.
pub type Disks = BTreeMap<NodeId, Arc<Disk>>;

/// A running cluster.
pub struct Cluster {
    /// The cluster's network.
    pub network: Arc<Network>,
    /// The node processes.
    pub nodes: Nodes,
    /// The harness's connection to the nodes, which faults do not affect.
    pub observer: Arc<Observer>,
    /// The clients' socket.
    pub clients: Arc<ClientEndpoint>,
    /// The addresses at which clients reach the nodes until a fault changes them.
    pub addresses: Arc<BTreeMap<NodeId, SocketAddr>>,
    /// The reason why the nodes fell back to plain directories, if they did.
    pub plain_disks: Option<String>,
    /// The files from which the nodes read their clock skew. The map is empty if the plan has no
    /// clock faults.
    pub clock_files: BTreeMap<NodeId, PathBuf>,
}

impl Cluster {
    /// Creates the network, certificates and configurations, and starts all nodes without waiting
    /// for them. The channel reports nodes that exit unexpectedly.
    ///
    /// # Errors
    /// Returns an error if any step fails. Processes that were already started end with the
    /// sandbox.
    pub fn spawn(
        plan: &Plan,
        directory: &RunDirectory,
        sandbox: &Sandbox,
        disks: DiskKind,
    ) -> anyhow::Result<(Cluster, mpsc::Receiver<NodeDied>)> {
        let nodes: Vec<NodeId> = all_nodes(plan).into_iter().collect();
        let members = &nodes;
        let uses_names = plan.affects_names();
        let network = Arc::new(
            Network::build(sandbox, members, &BTreeMap::new(), uses_names).context("could not create the network")?,
        );
        let address = |&node: &NodeId| (node, SocketAddr::from((network.node_address(node), NODE_PORT)));
        let addresses: Arc<BTreeMap<_, _>> = Arc::new(members.iter().map(address).collect());

        let authority = Authority::generate(CLUSTER).context("could not generate the cluster's certificates")?;
        let configurations = sandbox.scratch().join("nodes");
        fs::create_dir_all(&configurations)
            .with_context(|| format!("could not create {}", configurations.display()))?;
        let authority_path = configurations.join("ca.pem");
        fs::write(&authority_path, authority.certificate_pem())
            .with_context(|| format!("could not write {}", authority_path.display()))?;
        // `hearsay kv` needs this identity in a shell.
        authority.client("client")?.write(&configurations, "client")?;
        // Nodes may have a different working directory, so paths must be absolute.
        let absolute =
            |path: &Path| std::path::absolute(path).with_context(|| format!("could not resolve the path {path:?}"));
        let data = absolute(&directory.data())?;
        let logs = absolute(&directory.logs())?;
        let (mut disks, plain_disks) = make_disks_with(members, sandbox, disks, DiskOptions::from_plan(plan))?;
        let skewed = plan.faults.iter().any(|planned| planned.fault.kind() == "clock");
        let clock_file = |&node: &NodeId| (node, configurations.join(format!("{node}.clock")));
        let clock_files: BTreeMap<_, _> =
            if skewed { members.iter().map(clock_file).collect() } else { BTreeMap::new() };
        let configured = |node: NodeId| {
            if uses_names { Address::Name(node.to_string(), NODE_PORT) } else { Address::Ip(addresses[&node]) }
        };
        let mut movable = BTreeMap::new();
        let mut places = BTreeMap::new();
        for &node in members {
            let name = node.to_string();
            authority.node(node)?.write(&configurations, &name)?;
            let disk = disks.remove(&node).map_or_else(|| DiskPlace::Plain(data.join(&name)), DiskPlace::Served);
            // Spares join in the order of their IDs, and the initial members may be gone by then.
            let known = members.iter().filter(|&other| *other < node || plan.cluster.members.contains(other));
            let has_seeds = known.clone().count() > plan.cluster.members.len();
            let initial_members = if has_seeds { plan.cluster.members.clone() } else { Vec::new() };
            let zones = plan.zones.list.iter();
            let config = NodeConfig {
                join: join_config(plan, node, addresses[&node]),
                cluster: CLUSTER.to_owned(),
                node: Member(node),
                listen: None,
                data: disk.path().to_owned(),
                certificates: CertificatePaths {
                    authority: authority_path.clone(),
                    certificate: configurations.join(format!("{name}.pem")),
                    key: configurations.join(format!("{name}.key")),
                },
                members: known.map(|&node| (Member(node), configured(node))).collect(),
                settings: hearsay_core::ClusterConfig { members: initial_members, ..plan.cluster.clone() }.unattended(),
                clock_correction: clock_files.get(&node).cloned(),
                log: "info".to_owned(),
                zones: zones
                    .filter_map(|zone| Some(ZoneConfig::new(&zone.name, zone.replication?, &zone.nodes)))
                    .collect(),
                zone: None,
                near_neighbors: None,
            };
            let path = configurations.join(format!("{name}.yaml"));
            let text = config.to_yaml().map_err(|reason| anyhow!("{}: {reason}", path.display()))?;
            fs::write(&path, text).with_context(|| format!("could not write {}", path.display()))?;
            if uses_names && config.join.is_some() {
                movable.insert(node, config);
            }
            places.insert(node, NodePlaces { log: logs.join(format!("{name}.log")), disk });
        }

        let planted = plan.planted.clone();
        let current = Arc::clone(&network);
        let factory = Arc::new(move |node: NodeId| {
            let path = configurations.join(format!("{node}.yaml"));
            if let Some(config) = movable.get(&node) {
                update_join_address(config.clone(), &current, &path);
            }
            // This program contains the node. This path works even after a rebuild has replaced the
            // executable.
            let mut command = Command::new("/proc/self/exe");
            command.arg("node").arg("--config").arg(path);
            // The huge pages that the simulator gains from would double the memory of an idle node.
            command.env("MIMALLOC_ALLOW_THP", "0");
            if let Some(bug) = &planted {
                command.arg("--plant").arg(bug);
            }
            command
        });
        let place: Arc<dyn Place> = if members.len() > FULL_PRIORITY_NODES_MAX {
            Arc::new(LowPriority(Arc::clone(&network)))
        } else {
            Arc::clone(&network) as _
        };
        let (nodes, died) = Nodes::new(place, factory, places);
        for &node in &plan.cluster.members {
            nodes.start(node)?;
        }

        let endpoint = |name: &str, socket: UdpSocket| -> anyhow::Result<Arc<ClientEndpoint>> {
            let identity = authority.client(name)?;
            Ok(Arc::new(ClientEndpoint::new(socket, &identity, authority.certificate_pem(), CLUSTER)?))
        };
        let own_socket =
            UdpSocket::bind((network.harness_address(), 0)).context("could not open a socket for the harness")?;
        let observer = Arc::new(Observer::new(endpoint("harness", own_socket)?, &addresses).following(&network));
        let clients_socket = network.clients_socket().context("could not open a socket for the clients")?;
        let clients = endpoint("clients", clients_socket)?;
        Ok((Cluster { network, nodes, observer, clients, addresses, clock_files, plain_disks }, died))
    }

    /// Returns the time within which all nodes must be ready.
    pub fn ready_within(&self) -> Duration {
        READY_WITHIN_BASE + READY_WITHIN_PER_NODE * u32::try_from(self.addresses.len()).unwrap_or(u32::MAX)
    }

    /// Waits until all nodes serve and clients reach them.
    ///
    /// # Errors
    /// Returns the condition that was still unmet at the timeout.
    pub async fn wait_for_health(&self, plan: &Plan) -> Result<Duration, ActionError> {
        let firewall = FirewallKind::default().open(1).map_err(|error| ActionError(error.to_string()))?;
        let machine = self.machine(firewall);
        ClusterProbe::from_plan(plan, &machine, POLL_INTERVAL).wait_until_healthy(self.ready_within()).await
    }

    /// Stops all nodes.
    ///
    /// # Errors
    /// Returns an error if a process survives SIGKILL.
    pub async fn stop(&self) -> anyhow::Result<()> {
        self.nodes.end(STOP_TIMEOUT).await
    }

    /// Returns whether the nodes' disks are plain directories.
    pub fn has_plain_disks(&self) -> bool {
        self.nodes.has_plain_disks()
    }

    /// Returns the nodes that ran out of disk space at some point.
    pub fn full_disks(&self) -> Vec<NodeId> {
        self.nodes.full_disks()
    }

    /// Copies the contents of all FUSE disks into the run's data directory for inspection.
    ///
    /// # Errors
    /// Returns an error if a copy cannot be written.
    pub fn export_disks(&self, directory: &RunDirectory) -> anyhow::Result<()> {
        self.nodes.export_disks(directory)
    }
}

impl System for Cluster {
    type Client = NodeClient;

    fn network(&self) -> &Arc<Network> {
        &self.network
    }

    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    fn machine(&self, firewall: Box<dyn Firewall>) -> Machine {
        let clients_path = Arc::new(Observer::new(Arc::clone(&self.clients), &self.addresses).following(&self.network));
        Machine::new(firewall, self.nodes.clone())
            .with_observers(Arc::clone(&self.observer), clients_path)
            .with_clock_files(self.clock_files.clone())
    }

    fn ready_within(&self) -> Duration {
        Cluster::ready_within(self)
    }

    fn plain_disks(&self) -> Option<&str> {
        self.plain_disks.as_deref()
    }

    fn client(
        &self,
        share: (u64, u64),
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
    ) -> NodeClient {
        let (slot, slots) = share;
        let process = ClientProcess::new(slot, slots, settings, operations);
        NodeClient::new(
            process,
            Connections::new(Arc::clone(&self.clients), Arc::clone(&self.addresses)).following(&self.network),
        )
    }
}

/// Starts nodes with a lower priority than the harness. The harness runs all clients, disks and faults, and
/// would otherwise get the CPU time of one node among hundreds.
struct LowPriority(Arc<Network>);

impl Place for LowPriority {
    fn spawn(&self, node: NodeId, mut command: Command) -> std::io::Result<Child> {
        let child = self.0.in_namespace(Endpoint::Node(node), move || {
            // The node inherits the slack from this temporary thread.
            let _ = nix::sys::prctl::set_timerslack(TIMER_SLACK_NS);
            command.spawn()
        })?;
        // The node leads a process group. If the call fails, the run is only slower.
        let _ = getpriority_process(None)
            .and_then(|own| setpriority_pgrp(Some(Pid::from_child(&child)), own + NICE_INCREMENT));
        Ok(child)
    }
}

/// Writes the current address of a node that joined later to its file, as an operator would after a move.
fn update_join_address(mut config: NodeConfig, network: &Network, path: &Path) {
    let address = (network.node_address(config.node.0), NODE_PORT).into();
    if let Some(join) = &mut config.join {
        join.address = Address::Ip(address);
    }
    // After an error, the node reports that it cannot use its file or its former address.
    let _ = config.to_yaml().map(|text| fs::write(path, text));
}

/// Returns the join configuration of a node that is not a member at the start.
fn join_config(plan: &Plan, node: NodeId, address: SocketAddr) -> Option<JoinConfig> {
    let replaced = plan.faults.iter().find_map(|planned| match planned.fault.ring_change() {
        Some(RingChange::Replace { node: dead, by }) if by == node => Some(Member(dead)),
        _ => None,
    });
    let join = JoinConfig { address: Address::Ip(address), replaces: replaced };
    (!plan.cluster.members.contains(&node)).then_some(join)
}

/// Creates a FUSE disk for each node, unless `kind` asks for plain directories. If `kind` allows a
/// fallback and a disk cannot be created, the result has no disks and gives the reason.
///
/// # Errors
/// Returns an error if `kind` requires FUSE disks and this machine cannot serve them.
pub fn make_disks_with(
    members: &[NodeId],
    sandbox: &Sandbox,
    kind: DiskKind,
    options: DiskOptions,
) -> anyhow::Result<(Disks, Option<String>)> {
    if kind == DiskKind::Plain {
        return Ok((BTreeMap::new(), None));
    }
    let mut disks = BTreeMap::new();
    for &node in members {
        match Disk::serve_with(sandbox, &node.to_string(), options) {
            Ok(disk) => drop(disks.insert(node, Arc::new(disk))),
            Err(error) if kind == DiskKind::Auto => return Ok((BTreeMap::new(), Some(error.to_string()))),
            Err(error) => return Err(error.into()),
        }
    }
    Ok((disks, None))
}
