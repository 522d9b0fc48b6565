//! Tests of the simulated links, processes and complete runs, and their shared helpers.

mod clocks_and_shutdown;
mod convergence;
mod coverage;
mod datagrams;
mod defaults;
mod degraded_links;
mod disks;
mod evidence;
mod large_loads;
mod links;
mod processes;
mod relapses;
mod ring;
mod runs;
mod scale;
mod settings;
mod waits;
mod zones;

use hearsay_soak as soak;

use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, CoverageProbe, Joining, NodeId, StatusReport};

use hearsay_engine::settled::unsettled;
use hearsay_faults::{ActiveFaults, Evidence, HarnessResult, Injector, Requirements, phases_after};
use hearsay_plan::{Endpoint, Fault, Plan, PlannedFault, make_plan};

use crate::connection::{ConnectionId, Party, Side};
use crate::observe::run_hash::Watch;
use crate::run::environment::Simulation;
use crate::settings::{SECOND, Settings};
use crate::world::node::LinkState;
use crate::world::wire::Pair;
use crate::world::{Step, Wake, World, node_index};

fn n(number: u16) -> NodeId {
    NodeId(number)
}

/// Returns a world of `nodes` nodes that have run for two seconds.
fn settled(nodes: u16, settings: Settings) -> World {
    let members = (1..=nodes).map(NodeId).collect();
    let replication = u8::try_from(nodes.min(3)).unwrap();
    let config = ClusterConfig { members, replication, ..ClusterConfig::default() };
    let mut world = World::new(&config, 7, settings, Watch::default()).unwrap();
    for node in 1..=nodes {
        assert!(world.start(n(node)));
    }
    pass(&mut world, 2 * SECOND);
    world
}

/// Advances virtual time by `nanoseconds`.
fn pass(world: &mut World, nanoseconds: u64) {
    let until = world.now() + nanoseconds;
    while world.queue.next_time().is_some_and(|next| next < until) {
        assert!(matches!(world.step(), Step::World | Step::Wake(Wake::Timer(_))));
    }
    world.queue.wait_until(until);
}

fn status(world: &mut World, node: u16) -> StatusReport {
    match world.ask(n(node), ClientRequest::Status).unwrap() {
        ClientResponse::Status(status) => status,
        other => panic!("expected a status, got {other:?}"),
    }
}

/// Returns whether `node` reports a link to `other`.
fn linked(world: &mut World, node: u16, other: u16) -> bool {
    status(world, node).peers.iter().any(|peer| peer.peer == n(other) && peer.linked)
}

fn pair(from: u16, to: u16) -> Pair {
    (Endpoint::Node(n(from)), Endpoint::Node(n(to)))
}

/// Returns the connection and side of the link from `from` to `to`, if it is up.
fn link(world: &World, from: u16, to: u16) -> Option<(ConnectionId, Side)> {
    match world.nodes[node_index(n(from))].peers.get(&n(to))?.state {
        LinkState::Up { connection, side, .. } => Some((connection, side)),
        _ => None,
    }
}

/// Counts the connections between two nodes that are open on at least one side.
fn connections(world: &mut World, one: u16, other: u16) -> usize {
    let parties = [Party::Node(n(one)), Party::Node(n(other))];
    let ids = world.connections.of_node(n(one));
    let between = ids.into_iter().filter_map(|id| world.connections.get_mut(id).map(|connection| connection.parties));
    between.filter(|found| found.iter().all(|party| parties.contains(party))).count()
}

/// Injects and heals faults in a world that the test controls directly.
struct Faults(Injector);

impl Faults {
    fn new() -> Faults {
        Faults(Injector::default())
    }

    fn inject(&mut self, world: &mut World, planned: &PlannedFault) -> Evidence {
        if let Some(change) = planned.fault.ring_change() {
            let joining = |node| (node, Joining { replaces: change.leaving_node(), address: Vec::new() });
            world.joining.extend(change.joining_node().map(joining));
        }
        Faults::act(world, async |simulation| self.0.inject_fault(simulation, &planned.id, &planned.fault).await)
    }

    fn heal(&mut self, world: &mut World, planned: &PlannedFault) -> Evidence {
        Faults::act(world, async |simulation| self.0.heal(simulation, &planned.id).await)
    }

    /// Runs an injection or heal to completion, advancing the world as needed.
    fn act(world: &mut World, act: impl AsyncFnOnce(&Simulation<'_>) -> HarnessResult<Evidence>) -> Evidence {
        let plan = any_plan();
        let simulation = Simulation::new(&plan, std::mem::replace(world, empty_world()));
        let evidence = simulation.drive(act(&simulation)).expect("a simulated fault can be made");
        *world = simulation.state.into_inner().world;
        evidence
    }
}

fn empty_world() -> World {
    let config = ClusterConfig { members: vec![n(1)], replication: 1, ..ClusterConfig::default() };
    World::new(&config, 0, Settings::default(), Watch::default()).expect("a world")
}

/// Returns a minimal plan. `Simulation` requires one, but the injected faults do not use it.
fn any_plan() -> Plan {
    let text = "campaign: any\ncluster: {nodes: 1}\nworkload: {register: {keys: 1, clients: 1, rate: 1, mix: {read: 1}, \
                read_level: one, write_level: one}}\nphases: {warmup: 1s}\nexpect: {convergence: any}\n";
    make_plan(&hearsay_plan::campaign::parse("any", text).expect("a campaign"), 1)
}

fn fault(id: &str, fault: Fault) -> PlannedFault {
    PlannedFault::new(id.to_owned(), 0, 1, fault)
}
