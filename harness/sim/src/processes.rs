//! The life of a simulated process: started, ended with its machine or without, frozen, and going on.

use hearsay_core::{NodeId, Replica};
use rand::Rng;

use super::connection::{Party, Side};
use super::disk::{CrashLoss, Disk};
use super::node::Process;
use super::streams::{stream, sub_seed};
use super::trace::What;
use super::wire::pair_of;
use super::world::{ConnectionEvent, Event, World, guarded, place};

impl World {
    /// Starts a process; false when there is one.
    pub(super) fn start(&mut self, id: NodeId) -> bool {
        let (seed, now) = (self.seed, self.now());
        let node = &mut self.nodes[place(id)];
        if node.process != Process::Down {
            return false;
        }
        node.process = Process::Starting;
        node.starts += 1;
        let starts = node.starts;
        let mut random = stream(seed, "start", &[u64::from(id.0), starts]);
        let takes = self.settings.start_ns + random.next_u64() % self.settings.start_ns.max(1);
        self.queue.push(now + takes, Event::Boot { node: id, starts });
        true
    }

    pub(super) fn boot(&mut self, id: NodeId, starts: u64) {
        let (seed, now) = (self.seed, self.now());
        let node = &mut self.nodes[place(id)];
        if node.process != Process::Starting || node.starts != starts {
            return;
        }
        if node.disk.is_damaged() {
            // The real node reads all of its store when it starts, and refuses one that was changed at rest.
            node.forget();
            return;
        }
        let object = [u64::from(id.0), starts];
        let incarnation = stream(seed, "incarnation", &object).next_u64();
        let (recovered, clocks) = (node.disk.recover(), node.clock.now(now));
        self.hash.boot((now, self.sequence), id, incarnation, recovered.entries.len() as u64);
        let seed = sub_seed(seed, "node", &object);
        let (cluster, planted, joining) = (&self.cluster, self.planted, self.joining.get(&id).cloned());
        let booted =
            guarded(|| Replica::boot_joining(cluster, joining, planted, id, incarnation, recovered, seed, clocks));
        let (replica, output) = match booted {
            Ok(booted) => booted.expect("the configuration was checked, and the store is this node's own"),
            Err(message) => return self.dies(id, message),
        };
        let node = &mut self.nodes[place(id)];
        node.process = Process::Running;
        node.incarnation = incarnation;
        node.replica = Some(replica);
        self.take(id, output.into());
    }

    /// Ends a process at once; what was lost. `None`: there was none.
    pub(super) fn kill(&mut self, id: NodeId) -> Option<CrashLoss> {
        self.end_process(id, Disk::crash)
    }

    /// Ends a process together with its machine; what was lost. `torn`: drawn from this, parts are kept. `None`: there was no
    /// process.
    pub(super) fn cut_power(&mut self, id: NodeId, torn: Option<u64>) -> Option<CrashLoss> {
        let draw = torn.map(|seed| {
            move |below: usize| (stream(seed, "torn", &[u64::from(id.0)]).next_u64() % below as u64) as usize
        });
        self.end_process(id, |disk| disk.power_cut(draw))
    }

    pub(super) fn end_process(&mut self, id: NodeId, lose: impl FnOnce(&mut Disk) -> CrashLoss) -> Option<CrashLoss> {
        let node = &mut self.nodes[place(id)];
        if node.process == Process::Down {
            return None;
        }
        let last = node.disk.last();
        let loss = lose(&mut node.disk);
        let now = self.queue.now();
        self.hash.trace(|trace| trace.killed(now, id, last, loss));
        if let Some(replica) = &node.replica {
            self.marks.add(&replica.marks());
        }
        node.forget();
        for connection in self.connections.of_node(id) {
            for side in [Side::Dialler, Side::Acceptor] {
                let known = self.connections.get_mut(connection);
                if let Some(known) = known.filter(|known| known.is_open(side) && known.party(side) == Party::Node(id)) {
                    // Whoever dialled it still waits for an answer.
                    known.dialling &= side == Side::Acceptor;
                    self.end(connection, side);
                }
            }
        }
        Some(loss)
    }

    /// Stops a process in its tracks; false when none runs.
    pub(super) fn pause(&mut self, id: NodeId) -> bool {
        let node = &mut self.nodes[place(id)];
        let runs = node.process == Process::Running;
        if runs {
            node.process = Process::Paused;
            let now = self.queue.now();
            self.hash.trace(|trace| trace.note(now, What::Pauses(id)));
        }
        runs
    }

    /// Lets a paused process go on; false when it is not paused.
    pub(super) fn proceed(&mut self, id: NodeId) -> bool {
        let node = &mut self.nodes[place(id)];
        if node.process != Process::Paused {
            return false;
        }
        node.process = Process::Running;
        let now = self.queue.now();
        self.hash.trace(|trace| trace.note(now, What::Proceeds(id)));
        if std::mem::take(&mut node.synced_unseen) {
            self.release_synced(id);
        }
        self.hold_up_waiting(id);
        self.take_waiting(id);
        self.plan_deadline(id);
        true
    }

    /// Over links that wait for paused nodes, what was sent to one arrives some time after it goes on.
    fn hold_up_waiting(&mut self, id: NodeId) {
        let now = self.queue.now();
        let moves = self.wire.bad.goes_on(id, now);
        if moves.is_empty() {
            return;
        }
        for event in std::mem::take(&mut self.nodes[place(id)].waiting) {
            let from = match &event {
                ConnectionEvent::Packet { connection, to, .. } => {
                    self.connections.get_mut(*connection).map(|known| pair_of(known, to.other()).0)
                }
                _ => None,
            };
            match from.and_then(|from| moves.get(&from)) {
                Some(&at) => self.queue.push(at, Event::At(event)),
                None => self.nodes[place(id)].waiting.push_back(event),
            }
        }
    }

    /// What waited before the door comes in, in order.
    pub(super) fn take_waiting(&mut self, id: NodeId) {
        for event in std::mem::take(&mut self.nodes[place(id)].waiting) {
            self.happen(event);
        }
    }
}
