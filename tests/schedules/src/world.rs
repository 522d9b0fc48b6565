//! Drives replicas with links and disks that have no latency of their own. The scheduler orders all events.
//!
//! The world keeps the contract of a driver and nothing more. Outputs are released in order, each after its
//! writes are durable. A connection delivers each lane in order, and can end at any point.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Arguments;

use hearsay_core::links::limits::lane_index;
use hearsay_core::ring::topology::Phase;
use hearsay_core::{
    ClientRequest, ClientResponse, Cluster, Input, Joining, Link, NodeId, Now, Output, PeerMessage, Planted,
    RecoveredState, Replica, RequestId, Send, Time, WallTime, WriteBatch,
};

use crate::random::Random;
use crate::scheduler::{NODES_MAX, NodeSet, Scheduler, Task};

const NS_PER_MS: u64 = 1_000_000;
/// The wall-clock time at which a run begins, in 2027.
const WALL_START_NS: u64 = 1_800_000_000_000_000_000;
/// The number of steps after which time advances even though tasks are enabled.
const STEPS_PER_TICK_MAX: u64 = 2_000;

pub(crate) type Disk = BTreeMap<Vec<u8>, Vec<u8>>;

/// One end of the link between two nodes.
#[derive(Default)]
struct LinkEnd {
    connection: Option<u64>,
    /// The messages on their way to this end, by lane.
    incoming: [VecDeque<PeerMessage>; 3],
    /// The messages that wait for a dial.
    unsent: Vec<Send>,
}

/// A machine, which may be running a replica.
#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) replica: Option<Replica>,
    pub(crate) disk: Disk,
    pub(crate) clock_offset_ms: i64,
    pub(crate) joining: Option<Joining>,
    /// Whether the node has left the cluster and exited.
    pub(crate) has_exited: bool,
    pub(crate) incarnation: u64,
    deadline: Option<Time>,
    unsynced: VecDeque<Output>,
    links: [LinkEnd; NODES_MAX as usize],
}

impl Machine {
    /// Returns whether the disk has everything that the replica has written.
    pub(crate) fn is_synced(&self) -> bool {
        self.unsynced.is_empty()
    }

    fn store(&mut self, batch: WriteBatch) {
        self.disk.extend(batch.puts);
        for key in &batch.deletes {
            self.disk.remove(key);
        }
    }
}

/// All machines, and the network between them.
pub(crate) struct World {
    cluster: Cluster,
    planted: Planted,
    seed: u64,
    machines: Vec<Machine>,
    pub(crate) scheduler: Scheduler,
    cuts: Vec<(usize, [NodeSet; 2])>,
    /// The time, which grows with every input.
    pub(crate) time: Time,
    /// The response to each request and its time, indexed by the request's ID.
    responses: Vec<Option<(Time, ClientResponse)>>,
    /// The number of tasks that have run.
    pub(crate) steps: u64,
    is_traced: bool,
}

fn index(node: NodeId) -> usize {
    usize::from(node.0 - 1)
}

impl World {
    pub(crate) fn new(cluster: Cluster, planted: Planted, seed: u64, is_traced: bool) -> World {
        World {
            cluster,
            planted,
            seed,
            machines: Vec::new(),
            scheduler: Scheduler::new(seed),
            cuts: Vec::new(),
            time: Time(0),
            responses: Vec::new(),
            steps: 0,
            is_traced,
        }
    }

    pub(crate) fn trace(&self, event: Arguments<'_>) {
        if self.is_traced {
            println!("{:>10} ms  {event}", self.time.0 / NS_PER_MS);
        }
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.machines.len() as u16).map(NodeId)
    }

    pub(crate) fn exists(&self, node: NodeId) -> bool {
        index(node) < self.machines.len()
    }

    pub(crate) fn machine(&mut self, node: NodeId) -> &mut Machine {
        &mut self.machines[index(node)]
    }

    pub(crate) fn replica(&self, node: NodeId) -> Option<&Replica> {
        self.machines.get(index(node))?.replica.as_ref()
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = (NodeId, &Replica)> {
        self.nodes().filter_map(|node| Some((node, self.replica(node)?)))
    }

    /// Returns whether a running node knows that `node` has left or was evicted.
    pub(crate) fn has_left(&self, node: NodeId) -> bool {
        self.running().any(|(_, replica)| replica.topology().phase(node) == Some(Phase::Left))
    }

    /// Returns the running nodes that have not left.
    pub(crate) fn members(&self) -> impl Iterator<Item = (NodeId, &Replica)> {
        self.running().filter(|(node, _)| !self.has_left(*node))
    }

    /// Adds and starts a node, unless no ID is left.
    pub(crate) fn add(&mut self, joining: Option<Joining>) -> Option<NodeId> {
        let node = Some(NodeId(self.machines.len() as u16 + 1)).filter(|node| node.0 <= NODES_MAX)?;
        self.machines.push(Machine { joining, incarnation: self.seed ^ u64::from(node.0), ..Machine::default() });
        self.scheduler.add(node);
        self.start(node);
        Some(node)
    }

    /// Starts a node, unless it is running or has exited.
    pub(crate) fn start(&mut self, node: NodeId) {
        let now = self.now(node);
        let machine = &mut self.machines[index(node)];
        if machine.replica.is_some() || machine.has_exited {
            return;
        }
        let mut random = Random::new(machine.incarnation);
        machine.incarnation = random.number();
        let seed = std::array::from_fn(|_| random.number() as u8);
        let disk = RecoveredState { entries: machine.disk.clone().into_iter().collect() };
        let joining = machine.joining.clone();
        let (mut replica, output) =
            Replica::start(&self.cluster, joining, self.planted, node, machine.incarnation, disk, seed, now)
                .expect("a node accepts its own disk");
        replica.set_seeds(self.nodes().filter(|seed| *seed != node).collect());
        self.machine(node).replica = Some(replica);
        self.accept(node, output);
    }

    /// Kills a node. Its peers still receive the messages that it has sent.
    pub(crate) fn crash(&mut self, node: NodeId, kept: usize) {
        let machine = self.machine(node);
        machine.replica = None;
        machine.deadline = None;
        machine.links = Default::default();
        for output in std::mem::take(&mut machine.unsynced).into_iter().take(kept) {
            machine.store(output.durable);
        }
    }

    /// Sends a client's request, unless the node is not running.
    pub(crate) fn request(&mut self, node: NodeId, request: ClientRequest) -> Option<RequestId> {
        self.replica(node)?;
        let request_id = RequestId(self.responses.len() as u64);
        self.responses.push(None);
        self.input(node, Input::Client { request_id, request });
        Some(request_id)
    }

    pub(crate) fn response(&self, id: RequestId) -> Option<&(Time, ClientResponse)> {
        self.responses[id.0 as usize].as_ref()
    }

    pub(crate) fn cut(&mut self, label: usize, sides: [NodeSet; 2]) {
        self.cuts.push((label, sides));
        for a in self.nodes() {
            for b in self.nodes().filter(|b| a < *b && sides[0].faces(sides[1], a, *b)) {
                self.disconnect(a, b);
            }
        }
    }

    /// Ends the holds and the cuts whose labels match.
    pub(crate) fn release(&mut self, is_released: impl Fn(usize) -> bool) {
        self.cuts.retain(|(label, _)| !is_released(*label));
        self.scheduler.release(is_released);
    }

    pub(crate) fn next_task(&self) -> Option<Task> {
        self.scheduler.next(|task| match task {
            Task::Deliver(from, to, lane) => !self.end(to, from).incoming[lane_index(lane)].is_empty(),
            Task::Connect(node, peer) => match self.end(node, peer).connection {
                None => !self.end(node, peer).unsent.is_empty(),
                own => own != self.end(peer, node).connection,
            },
            Task::Sync(node) => !self.machines[index(node)].is_synced(),
            Task::Timer(node) => self.machines[index(node)].deadline.is_some_and(|deadline| deadline <= self.time),
        })
    }

    /// Runs at most `steps` tasks.
    pub(crate) fn run(&mut self, steps: u64) {
        for _ in 0..steps {
            self.steps += 1;
            match self.next_task() {
                None => return,
                Some(Task::Deliver(from, to, lane)) => {
                    let message = self.end_mut(to, from).incoming[lane_index(lane)].pop_front();
                    self.input(to, Input::Peer { from, message: message.expect("the task is enabled") });
                }
                Some(Task::Connect(node, peer)) if self.end(node, peer).connection.is_none() => self.dial(node, peer),
                Some(Task::Connect(node, peer)) => self.disconnect(node, peer),
                Some(Task::Sync(node)) => self.release_outputs(node),
                Some(Task::Timer(node)) => self.input(node, Input::Deadline),
            }
        }
    }

    /// Advances the time by `ms` in equal ticks, and runs the enabled tasks before and after each tick.
    pub(crate) fn wait(&mut self, ms: u64, ticks: u64) {
        self.run(STEPS_PER_TICK_MAX);
        for _ in 0..ticks {
            self.time.0 += ms * NS_PER_MS / ticks;
            self.run(STEPS_PER_TICK_MAX);
        }
    }

    fn now(&mut self, node: NodeId) -> Now {
        self.time.0 += 1;
        let offset_ns = self.machine(node).clock_offset_ms * NS_PER_MS as i64;
        Now { time: self.time, wall: WallTime((WALL_START_NS + self.time.0).saturating_add_signed(offset_ns)) }
    }

    fn end(&self, node: NodeId, peer: NodeId) -> &LinkEnd {
        &self.machines[index(node)].links[index(peer)]
    }

    fn end_mut(&mut self, node: NodeId, peer: NodeId) -> &mut LinkEnd {
        &mut self.machine(node).links[index(peer)]
    }

    fn input(&mut self, node: NodeId, input: Input) {
        if !matches!(input, Input::Deadline | Input::Peer { message: PeerMessage::Heartbeat, .. }) {
            self.trace(format_args!("{node} receives {input:?}"));
        }
        let now = self.now(node);
        let Some(replica) = &mut self.machine(node).replica else { return };
        let output = replica.step(now, input);
        self.accept(node, output);
    }

    fn accept(&mut self, node: NodeId, output: Output) {
        for event in &output.events {
            self.trace(format_args!("{node} logs {event:?}"));
        }
        let machine = self.machine(node);
        machine.deadline = machine.replica.as_ref().and_then(Replica::next_deadline);
        let needs_no_sync = machine.is_synced() && output.durable.is_empty();
        machine.unsynced.push_back(output);
        if needs_no_sync {
            self.release_outputs(node);
        }
    }

    /// Releases the oldest output, and the following outputs that write nothing.
    fn release_outputs(&mut self, node: NodeId) {
        let mut next = self.machine(node).unsynced.pop_front();
        while let Some(output) = next {
            self.machine(node).store(output.durable);
            for send in output.send {
                self.transmit(node, send);
            }
            for peer in output.hang_up {
                *self.end_mut(node, peer) = LinkEnd::default();
            }
            for (id, response) in output.reply {
                self.trace(format_args!("{node} answers {id:?} with {response:?}"));
                let earlier = self.responses[id.0 as usize].replace((self.time, response));
                assert!(earlier.is_none(), "{node} answered {id:?} twice");
            }
            next = self.machine(node).unsynced.pop_front_if(|output| output.durable.is_empty());
        }

        if self.machine(node).is_synced() && self.replica(node).is_some_and(Replica::has_left) {
            self.trace(format_args!("{node} exits"));
            self.crash(node, 0);
            self.machine(node).has_exited = true;
        }
    }

    fn transmit(&mut self, from: NodeId, send: Send) {
        match self.end(from, send.to).connection {
            None => self.end_mut(from, send.to).unsent.push(send),
            own if own == self.end(send.to, from).connection => {
                self.end_mut(send.to, from).incoming[lane_index(send.lane)].push_back(send.message);
            }
            Some(_) => {}
        }
    }

    fn dial(&mut self, node: NodeId, peer: NodeId) {
        let is_cut = self.cuts.iter().any(|(_, [first, second])| first.faces(*second, node, peer));
        if !is_cut {
            self.disconnect(peer, node);
        }
        if is_cut || self.replica(peer).is_none() {
            self.end_mut(node, peer).unsent.clear();
            return self.input(node, Input::Link { peer, state: Link::Down });
        }

        let ends = [(peer, node), (node, peer)];
        for (own, other) in ends {
            self.end_mut(own, other).connection = Some(self.time.0);
        }
        for (own, other) in ends {
            for send in std::mem::take(&mut self.end_mut(own, other).unsent) {
                self.transmit(own, send);
            }
            let incarnation = self.machine(other).incarnation;
            if let Some(replica) = &mut self.machine(own).replica {
                replica.on_hello(other, incarnation);
            }
            self.input(own, Input::Link { peer: other, state: Link::Up });
        }
    }

    /// Ends a connection at one node, which loses the messages that were on their way to it.
    fn disconnect(&mut self, node: NodeId, peer: NodeId) {
        if self.end(node, peer).connection.is_some() {
            *self.end_mut(node, peer) = LinkEnd::default();
            self.input(node, Input::Link { peer, state: Link::Down });
        }
    }
}
