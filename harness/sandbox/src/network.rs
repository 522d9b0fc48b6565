//! The sandbox's star network. The sandbox's own network namespace is the router. Each node has its
//! own namespace, and the clients share another.
//!
//! ```text
//!    node n1 [eth0] ----- [n1] router [clients] ----- [eth0] all clients
//!    node n2 [eth0] ----- [n2]  (lo: the harness's own address)
//! ```
//!
//! Every packet between two nodes, or between a client and a node, passes the router's forward
//! hook, where [`crate::firewall`] creates partitions. The harness's own traffic, such as status
//! requests and DNS, starts or ends in the router and is never forwarded.
//!
//! The network is configured with batched netlink messages. Interface indexes, MAC addresses and
//! neighbor entries are chosen in advance, so the setup needs no queries and no ARP is sent.
//!
//! Invariant: a namespace has no name on the host, and exists only as long as the [`Network`] or a
//! process inside it does.

mod machines;
pub(crate) mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use nix::libc::NETLINK_ROUTE;
use nix::sched::{CloneFlags, setns, unshare};
use rtnetlink::packet_core::Emitable;
use rtnetlink::packet_route::link::{InfoData, InfoVeth, LinkAttribute};
use rtnetlink::packet_route::neighbour::{NeighbourAddress, NeighbourAttribute, NeighbourMessage, NeighbourState};
use rtnetlink::packet_route::route::{RouteScope, RouteType};
use rtnetlink::packet_route::{AddressFamily, RouteNetlinkMessage as Change};
use rtnetlink::{AddressMessageBuilder, LinkMessageBuilder, LinkUnspec, LinkVeth, RouteMessageBuilder};

use super::addresses::{self, AddressBook};
use super::host::dns::NameServer;
use super::host::names;
use super::inside::Sandbox;
use super::netlink::{Batch, CREATE, EXCL, Netlink, NetlinkError, REPLACE, attribute};
use hearsay_faults::Endpoint;

const NAMESPACE: &str = "/proc/thread-self/ns/net";
const LOOPBACK_INDEX: u32 = 1;
const FAR_INDEX: u32 = 2;
const FAR_NAME: &str = "eth0";
/// The number of nodes whose router-side configuration goes into one netlink batch.
const ROUTER_BATCH_NODES: usize = 64;
const ACTIVATION_TIMEOUT: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(1);

/// An error in creating or using the network.
#[derive(Debug, thiserror::Error)]
#[error("{what}: {source}")]
pub struct NetworkError {
    what: String,
    source: io::Error,
}

impl NetworkError {
    fn new(what: impl Into<String>, source: impl Into<io::Error>) -> NetworkError {
        NetworkError { what: what.into(), source: source.into() }
    }

    fn netlink(what: impl Into<String>, source: NetlinkError) -> NetworkError {
        let what = match nix::errno::Errno::from_raw(source.errno()) {
            nix::errno::Errno::EOPNOTSUPP => {
                format!("{} (this kernel has no veth support; try `modprobe veth`)", what.into())
            }
            _ => what.into(),
        };
        NetworkError::new(what, io::Error::other(source))
    }
}

/// The network of a sandbox. Dropping it destroys the namespaces that contain no process.
#[derive(Debug)]
pub struct Network {
    state: Mutex<State>,
    pub(crate) names: NameServer,
    traffic: traffic::TrafficWatch,
}

#[derive(Debug)]
struct State {
    /// The namespace of each endpoint.
    spokes: BTreeMap<Endpoint, Arc<File>>,
    addresses: AddressBook,
    /// The nodes whose machines are off.
    silenced: BTreeSet<NodeId>,
}

impl Network {
    /// Creates the namespaces of the nodes and the clients, and makes the nodes' names resolve. It
    /// can be called once per sandbox.
    pub fn create(sandbox: &Sandbox, nodes: &[NodeId]) -> Result<Network, NetworkError> {
        Network::with_host_names(sandbox, nodes, &BTreeMap::new())
    }

    /// Like [`Network::create`], and each of the lowercase `host_names` also resolves to its nodes.
    pub fn with_host_names(
        sandbox: &Sandbox,
        nodes: &[NodeId],
        host_names: &BTreeMap<String, BTreeSet<NodeId>>,
    ) -> Result<Network, NetworkError> {
        Network::build(sandbox, nodes, host_names, false)
    }

    /// Like [`Network::with_host_names`]. If faults may affect the names, only the name server knows them.
    pub fn build(
        sandbox: &Sandbox,
        nodes: &[NodeId],
        host_names: &BTreeMap<String, BTreeSet<NodeId>>,
        has_name_faults: bool,
    ) -> Result<Network, NetworkError> {
        let router = File::open(NAMESPACE).map_err(|e| NetworkError::new("cannot open the router's namespace", e))?;
        let ends: Vec<Endpoint> =
            std::iter::once(Endpoint::Clients).chain(nodes.iter().copied().map(Endpoint::Node)).collect();
        harness_address().map_err(|e| NetworkError::netlink("cannot assign an address to the harness", e))?;

        // A separate thread creates the namespaces, because doing so moves the calling thread into
        // them.
        let created: Result<Vec<_>, _> = std::thread::scope(|scope| {
            let spokes = || ends.iter().map(|&end| Ok((end, create_spoke(end, router.as_raw_fd())?))).collect();
            scope.spawn(spokes).join().expect("making namespaces does not panic")
        });

        let failed = |source| NetworkError::netlink("cannot set up the router", source);
        let mut netlink = Netlink::open(NETLINK_ROUTE).map_err(failed)?;
        for ends in ends.chunks(ROUTER_BATCH_NODES) {
            let mut batch = Batch::default();
            for &end in ends {
                push(&mut batch, up(addresses::interface_index(end)), 0);
                route_to(&mut batch, end, addresses::endpoint(end));
            }
            let last = batch.len() - 1;
            netlink.execute(batch, last).map_err(failed)?;
        }

        // The router's ends come up first. The kernel activates the second end of a veth pair at
        // once, but the first end only later, and it drops all packets until then. A single query
        // can check all of the router's ends.
        let mut spokes = BTreeMap::new();
        for (end, (namespace, mut inside)) in created? {
            configure_far_side(&mut inside, end, addresses::endpoint(end))
                .map_err(|e| NetworkError::netlink(format!("cannot set up the network of {end}"), e))?;
            spokes.insert(end, Arc::new(namespace));
        }

        wait_until_active(&mut netlink, &ends)?;
        let names = names::configure_resolution(sandbox, nodes, host_names, has_name_faults)
            .map_err(|e| NetworkError::new("cannot set up name resolution", e))?;
        let state = State { spokes, addresses: AddressBook::default(), silenced: BTreeSet::new() };
        Ok(Network { state: Mutex::new(state), names, traffic: traffic::TrafficWatch::default() })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn addresses(&self) -> AddressBook {
        self.state().addresses.clone()
    }

    pub(crate) fn address_of(&self, end: Endpoint) -> Ipv4Addr {
        self.state().addresses.of(end)
    }

    /// Returns the current address of a node, even if the node is not part of this network.
    pub fn node_address(&self, node: NodeId) -> Ipv4Addr {
        self.address_of(Endpoint::Node(node))
    }

    /// Returns the harness's address, which every node can reach regardless of partitions.
    pub fn harness_address(&self) -> Ipv4Addr {
        addresses::HARNESS
    }

    /// Starts a process in a node's network namespace.
    pub fn spawn_in_node(&self, node: NodeId, command: Command) -> io::Result<Child> {
        self.spawn_at(Endpoint::Node(node), command)
    }

    /// Returns the IDs of the processes in a node's network namespace.
    pub fn processes_in_node(&self, node: NodeId) -> Vec<u32> {
        let identity = |metadata: io::Result<fs::Metadata>| metadata.ok().map(|found| (found.dev(), found.ino()));
        let namespace =
            self.state().spokes.get(&Endpoint::Node(node)).and_then(|namespace| identity(namespace.metadata()));
        let all = fs::read_dir("/proc").into_iter().flatten().flatten();
        let pids = all.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        // A zombie process is in no namespace.
        pids.filter(|pid: &u32| {
            namespace.is_some() && identity(fs::metadata(format!("/proc/{pid}/ns/net"))) == namespace
        })
        .collect()
    }

    /// Starts a process in the network namespace of a node or of the clients.
    pub fn spawn_at(&self, end: Endpoint, mut command: Command) -> io::Result<Child> {
        self.in_namespace(end, move || {
            if end == Endpoint::Clients {
                names::set_host_name(names::CLIENTS, &mut command)?;
            }
            command.spawn()
        })
    }

    /// Returns a path through which another process can open the clients' namespace.
    pub(crate) fn clients_namespace(&self) -> PathBuf {
        format!("/proc/{}/fd/{}", std::process::id(), self.state().spokes[&Endpoint::Clients].as_raw_fd()).into()
    }

    /// Returns a UDP socket in the clients' namespace, bound to a free port. Any thread can use it.
    pub fn clients_socket(&self) -> io::Result<UdpSocket> {
        self.socket_at(Endpoint::Clients, 0)
    }

    /// Returns a UDP socket that is bound to the address of a node or of the clients.
    pub fn socket_at(&self, end: Endpoint, port: u16) -> io::Result<UdpSocket> {
        self.in_namespace(end, || UdpSocket::bind((self.address_of(end), port))).and_then(traffic::marked)
    }

    /// Returns an unconnected TCP socket in the namespace of a node or of the clients. Any thread
    /// can use it.
    pub fn connector_at(&self, end: Endpoint) -> io::Result<tokio::net::TcpSocket> {
        self.in_namespace(end, tokio::net::TcpSocket::new_v4).and_then(traffic::marked)
    }

    /// Runs `work` in a thread inside an endpoint's namespace. Sockets and processes that it
    /// creates belong to that namespace.
    pub fn in_namespace<T: Send>(&self, end: Endpoint, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        let Some(namespace) = self.state().spokes.get(&end).cloned() else {
            return Err(io::Error::new(io::ErrorKind::NotFound, format!("{end} is not part of this network")));
        };
        std::thread::scope(|scope| {
            let inside = || {
                setns(&*namespace, CloneFlags::CLONE_NEWNET)?;
                work()
            };
            std::thread::Builder::new().spawn_scoped(scope, inside)?.join().expect("work in a namespace does not panic")
        })
    }
}

/// Moves this thread into a new namespace and connects it to the router with a veth pair. Returns
/// the namespace and a netlink socket inside it.
fn create_spoke(end: Endpoint, router: RawFd) -> Result<(File, Netlink), NetworkError> {
    let failed = |what: &str| format!("{what} of {end}");
    unshare(CloneFlags::CLONE_NEWNET)
        .map_err(|e| NetworkError::new(failed("cannot create the network namespace"), e))?;
    without_ipv6();
    let namespace = File::open(NAMESPACE).map_err(|e| NetworkError::new(failed("cannot open the namespace"), e))?;
    let mut batch = Batch::default();
    push(&mut batch, Change::NewLink(pair(end, router)), CREATE | EXCL);
    let mut netlink =
        Netlink::open(NETLINK_ROUTE).map_err(|e| NetworkError::netlink(failed("cannot set up the network"), e))?;
    netlink.execute(batch, 0).map_err(|e| NetworkError::netlink(failed("cannot create the veth pair"), e))?;
    Ok((namespace, netlink))
}

/// Configures the inside of an endpoint's namespace. The interface is brought up by a separate
/// message, because creating a pair with `IFF_UP` fails with ENOTCONN.
fn configure_far_side(netlink: &mut Netlink, end: Endpoint, own: Ipv4Addr) -> Result<(), NetlinkError> {
    let mut batch = Batch::default();
    push(&mut batch, up(LOOPBACK_INDEX), 0);
    push(&mut batch, up(FAR_INDEX), 0);
    push(&mut batch, address(FAR_INDEX, own), CREATE | EXCL);
    push(&mut batch, neighbour(FAR_INDEX, addresses::HARNESS, addresses::hardware(end, true)), CREATE | EXCL);
    push(&mut batch, route(FAR_INDEX, addresses::HARNESS, own), CREATE | EXCL);
    let default = RouteMessageBuilder::<Ipv4Addr>::new_static().gateway(addresses::HARNESS).output_interface(FAR_INDEX);
    push(&mut batch, Change::NewRoute(default.build()), CREATE | EXCL);
    let last = batch.len() - 1;
    netlink.execute(batch, last)
}

/// Waits until the router's end of every pair is operational. The queueing discipline is no
/// indicator, because the kernel reports it before using it.
fn wait_until_active(netlink: &mut Netlink, ends: &[Endpoint]) -> Result<(), NetworkError> {
    const GET_LINK: u16 = 18;
    const HEADER_BYTES: usize = 16;
    const ATTRIBUTE_STATE: u16 = 16;
    const STATE_UP: u8 = 6;

    let wanted: BTreeSet<u32> = ends.iter().map(|&end| addresses::interface_index(end)).collect();
    let began = Instant::now();
    loop {
        let active = netlink.dump(
            GET_LINK,
            |m| m.fixed(&[0; HEADER_BYTES]),
            |active: &mut BTreeSet<u32>, body| {
                let index = body.get(4..8).and_then(|bytes| bytes.try_into().ok()).map_or(0, u32::from_ne_bytes);
                let state = body.get(HEADER_BYTES..).and_then(|attributes| attribute(attributes, ATTRIBUTE_STATE));
                if state == Some(&[STATE_UP]) {
                    active.insert(index);
                }
            },
        );
        let active = active.map_err(|e| NetworkError::netlink("cannot list the router's interfaces", e))?;

        let missing = wanted.difference(&active).count();
        if missing == 0 {
            return Ok(());
        }
        if began.elapsed() > ACTIVATION_TIMEOUT {
            let waited = format!(
                "after {} s, {missing} of {} interfaces are not up",
                ACTIVATION_TIMEOUT.as_secs(),
                wanted.len()
            );
            return Err(NetworkError::new("cannot bring up the network", io::Error::other(waited)));
        }
        std::thread::sleep(POLL);
    }
}

/// Makes the router send the packets for `far` to an endpoint.
fn route_to(batch: &mut Batch, end: Endpoint, far: Ipv4Addr) {
    let index = addresses::interface_index(end);
    push(batch, neighbour(index, far, addresses::hardware(end, false)), CREATE | REPLACE);
    push(batch, route(index, far, addresses::HARNESS), CREATE | REPLACE);
}

fn harness_address() -> Result<(), NetlinkError> {
    let mut batch = Batch::default();
    push(&mut batch, address(LOOPBACK_INDEX, addresses::HARNESS), CREATE | EXCL);
    Netlink::open(NETLINK_ROUTE)?.execute(batch, 0)
}

fn pair(end: Endpoint, router: RawFd) -> rtnetlink::packet_route::link::LinkMessage {
    let near = LinkMessageBuilder::<LinkUnspec>::new()
        .name(addresses::interface(end))
        .ifindex(addresses::interface_index(end))
        .address(addresses::hardware(end, true).to_vec())
        .append_attribute(LinkAttribute::NetNsFd(router))
        .build();
    LinkMessageBuilder::<LinkVeth>::new(FAR_NAME, "")
        .set_info_data(InfoData::Veth(vec![InfoVeth::Peer(near)]))
        .ifindex(FAR_INDEX)
        .address(addresses::hardware(end, false).to_vec())
        .build()
}

fn up(index: u32) -> Change {
    Change::SetLink(LinkMessageBuilder::<LinkUnspec>::new().ifindex(index).up().build())
}

fn address(index: u32, address: Ipv4Addr) -> Change {
    Change::NewAddress(AddressMessageBuilder::<Ipv4Addr>::new().ifindex(index).address(address, 32).build())
}

fn route(index: u32, to: Ipv4Addr, from: Ipv4Addr) -> Change {
    let route = RouteMessageBuilder::<Ipv4Addr>::new_static()
        .destination_prefix(to, 32)
        .output_interface(index)
        .scope(RouteScope::Link)
        .pref_source(from);
    Change::NewRoute(route.build())
}

fn neighbour(index: u32, address: Ipv4Addr, hardware: [u8; 6]) -> Change {
    let mut message = NeighbourMessage::default();
    message.header.family = AddressFamily::Inet;
    message.header.ifindex = index;
    message.header.state = NeighbourState::Permanent;
    message.header.kind = RouteType::Unspec;
    message.attributes.push(NeighbourAttribute::Destination(NeighbourAddress::Inet(address)));
    message.attributes.push(NeighbourAttribute::LinkLayerAddress(hardware.to_vec()));
    Change::NewNeighbour(message)
}

/// Appends a route netlink message to a batch.
pub(crate) fn push(batch: &mut Batch, change: Change, flags: u16) {
    let mut payload = Vec::new();
    change.emit(&mut payload).expect("the sandbox builds only valid route messages");
    batch.raw(change.message_type(), flags, &payload);
}

/// Disables IPv6 for future interfaces in this thread's network namespace, so that they come up
/// faster and send no unsolicited packets. Does nothing on a kernel without IPv6.
pub(super) fn without_ipv6() {
    let _ = fs::write("/proc/sys/net/ipv6/conf/default/disable_ipv6", "1");
}
