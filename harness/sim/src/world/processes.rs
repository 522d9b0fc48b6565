//! The lifecycle of a simulated process: start, crash, power cut, pause and resume.
//!
//! A process runs a *replica*, which is the node's state machine. A *batch* is a group of disk
//! writes, and it is *unsynced* until a sync has made it durable. A *planted* bug is one that is
//! enabled on purpose, to test that the checkers find it.

use hearsay_core::{Joining, NodeId, Replica};
use rand::Rng;

use crate::connection::{Party, Side};
use crate::disk::{CrashLoss, Disk};
use crate::observe::trace::What;
use crate::random::streams::{stream, sub_seed};
use crate::world::node::Process;
use crate::world::wire::directed_pair;
use crate::world::{ConnectionEvent, Event, World, catch_panic, node_index};

impl World {
    /// Starts a process, which boots after a random delay. Returns false unless the node is down.
    pub(crate) fn start(&mut self, id: NodeId) -> bool {
        let seed = self.seed;
        let now = self.now();
        let node = &mut self.nodes[node_index(id)];
        if node.process != Process::Down {
            return false;
        }
        node.process = Process::Starting;
        node.starts += 1;
        let starts = node.starts;
        let mut random = stream(seed, "start", &[u64::from(id.0), starts]);
        let delay = self.settings.start_ns + random.next_u64() % self.settings.start_ns.max(1);
        self.queue.push(now + delay, Event::Boot { node: id, starts });
        true
    }

    /// Boots the replica from its disk. `starts` is the node's start count when this boot was
    /// scheduled. Nothing happens if that process has been killed in the meantime.
    pub(crate) fn boot(&mut self, id: NodeId, starts: u64) {
        let seed = self.seed;
        let now = self.now();
        let node = &mut self.nodes[node_index(id)];
        if node.process != Process::Starting || node.starts != starts {
            return;
        }
        if node.disk.is_damaged() {
            // The real node reads its entire store at startup and refuses to run if it is
            // corrupted.
            node.reset_process();
            return;
        }
        let object = [u64::from(id.0), starts];
        let incarnation = stream(seed, "incarnation", &object).next_u64();
        let recovered = node.disk.recover();
        let clocks = node.clock.now(now);
        self.hash.boot((now, self.sequence), id, incarnation, recovered.entries.len() as u64);
        let seed = sub_seed(seed, "node", &object);
        let address = self.addresses.as_mut().map(|addresses| addresses.on_boot(id)).unwrap_or_default();
        let joining = self.joining.get(&id).map(|joining| Joining { address, ..*joining });
        let booted = catch_panic(|| {
            Replica::start(&self.cluster, joining, self.planted, id, incarnation, recovered, seed, clocks)
        });
        let (mut replica, output) = match booted {
            Ok(booted) => booted.expect("the configuration was checked, and the store is this node's own"),
            Err(message) => return self.record_panic(id, message),
        };
        replica.set_seeds(self.joining.range(..id).map(|(earlier, _)| *earlier).collect());

        let node = &mut self.nodes[node_index(id)];
        node.process = Process::Running;
        node.incarnation = incarnation;
        node.replica = Some(replica);
        self.apply_output(id, output.into());
    }

    /// Kills a process. Returns how many unsynced batches survived and how many were lost, or
    /// `None` if the process was down.
    pub(crate) fn kill(&mut self, id: NodeId) -> Option<CrashLoss> {
        self.end_process(id, Disk::crash)
    }

    /// Cuts a node's power. With `torn`, that seed decides how many batches in flight survive.
    /// Returns how many unsynced batches survived and how many were lost, or `None` if the process
    /// was down.
    pub(crate) fn cut_power(&mut self, id: NodeId, torn: Option<u64>) -> Option<CrashLoss> {
        let draw = torn.map(|seed| {
            move |below: usize| (stream(seed, "torn", &[u64::from(id.0)]).next_u64() % below as u64) as usize
        });
        self.end_process(id, |disk| disk.power_cut(draw))
    }

    /// Ends a process without notifying its peers. `lose` decides which unsynced batches survive.
    pub(crate) fn end_process(&mut self, id: NodeId, lose: impl FnOnce(&mut Disk) -> CrashLoss) -> Option<CrashLoss> {
        let node = &mut self.nodes[node_index(id)];
        if node.process == Process::Down {
            return None;
        }
        let last = node.disk.last();
        let loss = lose(&mut node.disk);
        let now = self.queue.now();
        self.hash.trace(|trace| trace.killed(now, id, last, loss));
        if let Some(replica) = &node.replica {
            // Save the coverage counts (`marks`) before the replica is discarded.
            self.marks.add(&replica.marks());
        }
        node.reset_process();
        for connection in self.connections.of_node(id) {
            for side in [Side::Dialler, Side::Acceptor] {
                let state = self.connections.get_mut(connection);
                if let Some(state) = state.filter(|state| state.is_open(side) && state.party(side) == Party::Node(id)) {
                    // Cancel this node's own dials. A peer that is dialing this node keeps waiting
                    // for a response.
                    state.dialling &= side == Side::Acceptor;
                    self.end(connection, side);
                }
            }
        }
        Some(loss)
    }

    /// Pauses a process. Returns false if it is not running.
    pub(crate) fn pause(&mut self, id: NodeId) -> bool {
        let node = &mut self.nodes[node_index(id)];
        let runs = node.process == Process::Running;
        if runs {
            node.process = Process::Paused;
            let now = self.queue.now();
            self.hash.trace(|trace| trace.note(now, What::Pauses(id)));
        }
        runs
    }

    /// Resumes a paused process. Returns false if it is not paused.
    pub(crate) fn resume(&mut self, id: NodeId) -> bool {
        let node = &mut self.nodes[node_index(id)];
        if node.process != Process::Paused {
            return false;
        }
        node.process = Process::Running;
        let now = self.queue.now();
        self.hash.trace(|trace| trace.note(now, What::Proceeds(id)));
        // Handle a sync that finished during the pause.
        if std::mem::take(&mut node.sync_completion_pending) {
            self.release_synced(id);
        }
        self.delay_queued_packets(id);
        self.handle_queued_events(id);
        self.schedule_deadline(id);
        true
    }

    /// Reschedules the packets that were queued for a paused node, if they came over a degraded
    /// link that delays them further after the node resumes. Other events stay queued.
    fn delay_queued_packets(&mut self, id: NodeId) {
        let now = self.queue.now();
        let arrivals = self.wire.degraded.arrivals_after_resume(id, now);
        if arrivals.is_empty() {
            return;
        }
        for event in std::mem::take(&mut self.nodes[node_index(id)].waiting) {
            let from = match &event {
                ConnectionEvent::Packet { connection, to, .. } => {
                    self.connections.get_mut(*connection).map(|state| directed_pair(state, to.other()).0)
                }
                _ => None,
            };
            match from.and_then(|from| arrivals.get(&from)) {
                Some(&at) => self.queue.push(at, Event::At(event)),
                None => self.nodes[node_index(id)].waiting.push_back(event),
            }
        }
    }

    /// Handles, in order, the events that were queued while the process could not take input.
    pub(crate) fn handle_queued_events(&mut self, id: NodeId) {
        for event in std::mem::take(&mut self.nodes[node_index(id)].waiting) {
            self.handle_connection_event(event);
        }
    }
}
