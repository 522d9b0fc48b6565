//! Emulates degraded links between real processes.
//!
//! A *pair* is a directed (source, destination) link. Packets of degraded pairs are routed into a
//! TUN device, a virtual network interface that this process reads ([`super::tun`],
//! [`super::routes`]). A thread delays, drops or duplicates the packets and writes them back.
//!
//! ```text
//! n1 -> router --degraded pair--> TUN -> the emulator's queue -> TUN -> router -> n2
//!              \--healthy pair---------------------------------------------/
//! ```
//!
//! Both passes through the router traverse its forward hook, so a delayed packet is still dropped
//! by a partition that began in the meantime.
//!
//! The *distance* of a pair is the latency between its zones. A packet covers it after all effects of
//! faults, so the statistics of a fault do not include it.
//!
//! Invariants:
//! - Packets leave in the order of their delivery times.
//! - The queue is bounded. Packets that do not fit are dropped and counted.
//! - If the thread exits, later attempts to degrade or restore links fail, so that a fault never
//!   ends unnoticed.
//!
//! The plan seeds the random streams, but the kernel's packet order decides which packet gets which
//! sample.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_faults::ActionError;
use hearsay_workloads::stream;
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::time::TimeSpec;
use rand::Rng;
use rand_chacha::ChaCha12Rng;

use super::disruptor::Disruptor;
use super::mtu::Mtu;
use super::routes::Routes;
use super::tun::Tun;
use crate::addresses::AddressBook;
use crate::firewall::AddressPair;
use hearsay_faults::link::{Line, LinkConditions, Tally};
use hearsay_faults::{Disruption, Endpoint, Pair};

/// The maximum number of queued packets, over all links.
const QUEUED_MAX: usize = 32_768;
/// The maximum size of a packet.
const PACKET_BYTES_MAX: usize = 2_048;
/// The maximum number of packets read before the due packets are sent.
const READS_MAX: usize = 64;
/// The maximum interval between checks for shutdown.
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(20);
/// The minimum interval between checks for due packets, so that they are sent in batches.
const POLL_INTERVAL_MIN: Duration = Duration::from_micros(100);
/// The delivery time of packets that wait for a paused node.
const UNTIL_RESUMED: u64 = u64::MAX;
// The offsets of the addresses in an IPv4 header, and the header's minimum size, in bytes.
const IPV4_SOURCE: usize = 12;
const IPV4_DESTINATION: usize = 16;
const IPV4_HEADER_BYTES: usize = 20;

/// An error in degrading links or keeping them degraded.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    /// The kernel rejected a change to the routes.
    #[error("cannot route packets through the link emulator: {0}")]
    Routes(String),
    /// Probe packets could not be sent.
    #[error("cannot probe the links: {0}")]
    Probe(String),
    /// The emulator's thread has exited.
    #[error("the link emulator stopped, which ended the link faults early: {0}")]
    Ended(String),
}

/// Degrades links in the network namespace where it was opened.
pub struct Emulator {
    state: Arc<Mutex<State>>,
    shutdown: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
    routes: Routes,
    /// The degraded pairs of each active fault, by fault ID.
    faults: BTreeMap<String, Vec<(Endpoint, Endpoint)>>,
}

/// The state shared with the emulator's thread.
struct State {
    /// The origin of all times in nanoseconds.
    began: Instant,
    /// The fault ID and the link model of each degraded pair.
    lines: BTreeMap<AddressPair, (Arc<str>, Line<ChaCha12Rng>)>,
    /// The distance of each pair in different zones, in nanoseconds.
    distances: BTreeMap<AddressPair, u64>,
    /// The packet statistics of each active fault, by fault ID.
    tallies: BTreeMap<Arc<str>, Tally>,
    /// The limits on the size of packets, by fault ID.
    mtus: BTreeMap<Arc<str>, Mtu>,
    /// The active faults on TCP connections, by fault ID. They see a packet before its link does.
    disruptors: BTreeMap<String, Disruptor>,
    /// The queued packets, with the earliest delivery time first.
    held: BinaryHeap<Reverse<QueuedPacket>>,
    packets_received: u64,
    /// The addresses of paused nodes.
    paused: BTreeSet<Ipv4Addr>,
    /// The reason why the thread exited, or `None` while it runs.
    exit_reason: Option<String>,
}

/// A queued packet, ordered by delivery time and then by arrival.
struct QueuedPacket {
    /// The time at which the packet is due for delivery.
    out_ns: u64,
    /// The packet's position in the order of arrival.
    number: u64,
    arrived_ns: u64,
    /// The fault that delays the packet, or `None` if its link has been restored.
    fault: Option<Arc<str>>,
    /// Whether `out_ns` includes the distance.
    has_distance: bool,
    packet: Vec<u8>,
}

impl Emulator {
    /// Starts an emulator with no degraded links.
    ///
    /// # Errors
    /// Returns a message with a fix if this machine cannot run the emulator.
    pub fn open() -> Result<Emulator, ActionError> {
        let tun = Tun::open()?;
        let routes = Routes::open(tun.index()).map_err(|error| ActionError(format!("cannot set routes: {error}")))?;
        let state = State {
            began: Instant::now(),
            lines: BTreeMap::new(),
            distances: BTreeMap::new(),
            tallies: BTreeMap::new(),
            mtus: BTreeMap::new(),
            disruptors: BTreeMap::new(),
            held: BinaryHeap::new(),
            packets_received: 0,
            paused: BTreeSet::new(),
            exit_reason: None,
        };
        let state = Arc::new(Mutex::new(state));
        let shutdown = Arc::new(AtomicBool::new(false));
        let thread = {
            let state = Arc::clone(&state);
            let shutdown = Arc::clone(&shutdown);
            let emulate = move || {
                let ended = run_emulator(&tun, &state, &shutdown);
                let reason = ended.err().map_or_else(|| "it was shut down".to_owned(), |error| error.to_string());
                lock(&state).exit_reason = Some(reason);
            };
            std::thread::Builder::new()
                .name("bad-links".to_owned())
                .spawn(emulate)
                .map_err(|error| ActionError(format!("cannot start the link emulator's thread: {error}")))?
        };
        Ok(Emulator { state, shutdown, thread: Some(thread), routes, faults: BTreeMap::new() })
    }

    /// Delays all packets of each pair by its number of milliseconds, until the emulator stops.
    pub(super) fn set_distances(&mut self, distances: &[(Pair, u64)]) -> Result<(), LinkError> {
        lock(&self.state).distances =
            distances.iter().map(|(pair, ms)| (self.routes.addresses.of_pair(*pair), ms * 1_000_000)).collect();
        let pairs: Vec<Pair> = distances.iter().map(|(pair, _)| *pair).collect();
        self.routes.divert(&pairs).map_err(|error| LinkError::Routes(error.to_string()))
    }

    /// Makes the zones and the active faults follow the nodes to new addresses.
    pub(super) fn set_addresses(&mut self, addresses: &AddressBook) -> Result<(), LinkError> {
        let translate = |pair| self.routes.addresses.translate(pair, addresses);
        let mut state = lock(&self.state);
        state.lines =
            std::mem::take(&mut state.lines).into_iter().map(|(pair, line)| (translate(pair), line)).collect();
        state.distances = state.distances.iter().map(|(pair, distance)| (translate(*pair), *distance)).collect();
        for disruptor in state.disruptors.values_mut() {
            disruptor.pairs = disruptor.pairs.iter().copied().map(translate).collect();
        }
        drop(state);
        self.routes.set_addresses(addresses).map_err(|error| LinkError::Routes(error.to_string()))
    }

    /// Makes the links of an active fault drop the packets of more than `bytes`.
    pub(super) fn set_mtu(&self, fault: &str, bytes: u16) {
        lock(&self.state).mtus.insert(fault.into(), Mtu::new(bytes));
    }

    pub(super) fn mtu(&self, fault: &str) -> Option<Mtu> {
        lock(&self.state).mtus.get(fault).copied()
    }

    pub(super) fn is_distant(&self, pair: Pair) -> bool {
        lock(&self.state).distances.contains_key(&self.routes.addresses.of_pair(pair))
    }

    /// Degrades `pairs`. Plan validation guarantees that no other fault has degraded them.
    ///
    /// # Errors
    /// Returns an error if the kernel rejects the routes or the emulator has stopped.
    pub fn impair(
        &mut self,
        seed: u64,
        fault: &str,
        pairs: &[(Endpoint, Endpoint)],
        conditions: LinkConditions,
    ) -> Result<(), LinkError> {
        self.ensure_running()?;
        {
            let seed = stream(seed, "bad-links", hash_fault_id(fault)).next_u64();
            let mut state = lock(&self.state);
            let shared: Arc<str> = fault.into();
            state.tallies.insert(Arc::clone(&shared), Tally::default());
            for &(from, to) in pairs {
                let pair = self.routes.addresses.of_pair((from, to));
                let name = u64::from(u32::from(pair.0)) << 32 | u64::from(u32::from(pair.1));
                let rng = stream(seed, "bad-link", name);
                let previous = state.lines.insert(pair, (Arc::clone(&shared), Line::new(conditions, rng)));
                assert!(previous.is_none(), "two faults degrade the link from {from} to {to}");
            }
        }
        self.faults.insert(fault.to_owned(), pairs.to_vec());
        self.routes.divert(pairs).map_err(|error| LinkError::Routes(error.to_string()))
    }

    /// Disrupts the new TCP connections of (server, caller) `pairs` until the fault is [restored](Self::restore).
    pub(super) fn disrupt(
        &mut self,
        seed: u64,
        fault: &str,
        pairs: &[(Endpoint, Endpoint)],
        disruption: Disruption,
    ) -> Result<(), LinkError> {
        self.ensure_running()?;
        let hosts = pairs.iter().map(|pair| self.routes.addresses.of_pair(*pair));
        let disruptor = Disruptor::new(hosts.collect(), disruption, stream(seed, "disruption", hash_fault_id(fault)));
        lock(&self.state).disruptors.insert(fault.to_owned(), disruptor);

        let both_directions = pairs.iter().flat_map(|&(server, caller)| [(server, caller), (caller, server)]);
        self.faults.insert(fault.to_owned(), both_directions.collect());
        self.routes.divert(&self.faults[fault]).map_err(|error| LinkError::Routes(error.to_string()))
    }

    /// Changes the disruptor of an active fault, and queues the packets that result.
    pub(super) fn with_disruptor(&self, fault: &str, change: impl FnOnce(&mut Disruptor)) {
        let mut state = lock(&self.state);
        change(state.disruptors.get_mut(fault).expect("the fault is active"));
        state.enqueue_outboxes();
    }

    /// Restores the links of a fault, releases its queued packets and returns its packet counts.
    ///
    /// # Errors
    /// Returns an error if the kernel rejects the routes or the emulator has stopped.
    pub fn restore(&mut self, fault: &str) -> Result<Tally, LinkError> {
        self.ensure_running()?;
        let pairs = self.faults.remove(fault).expect("the fault is active");
        self.routes.restore(&pairs).map_err(|error| LinkError::Routes(error.to_string()))?;
        let mut state = lock(&self.state);
        state.disruptors.remove(fault);
        state.mtus.remove(fault);
        state.lines.retain(|_, (owner, _)| &**owner != fault);
        // Make the fault's packets due immediately. They keep their order of arrival.
        let held = std::mem::take(&mut state.held).into_iter().map(|Reverse(mut held)| {
            if held.fault.as_deref() == Some(fault) {
                held.fault = None;
                held.out_ns = 0;
            }
            Reverse(held)
        });
        state.held = held.collect();
        Ok(state.tallies.remove(fault).unwrap_or_default())
    }

    /// Notes that a node is paused, so that links with `after_pause` hold its packets.
    pub fn pauses(&self, node: NodeId) {
        lock(&self.state).paused.insert(self.routes.addresses.of(Endpoint::Node(node)));
    }

    /// Notes that a node has resumed or exited, and schedules the packets held for it.
    pub fn on_resume(&self, node: NodeId) {
        lock(&self.state).release_packets_for(self.routes.addresses.of(Endpoint::Node(node)));
    }

    /// Returns whether the kernel's routing rules match the degraded pairs.
    ///
    /// # Errors
    /// Returns an error if the rules cannot be read.
    pub fn is_as_wanted(&mut self) -> Result<bool, LinkError> {
        self.routes.is_as_wanted().map_err(|error| LinkError::Routes(error.to_string()))
    }

    /// Returns the number of queued packets that no fault delays and that are due by `by_ns`.
    fn draining_count(&self, by_ns: u64) -> usize {
        let is_draining = |held: &QueuedPacket| held.fault.is_none() && held.out_ns <= by_ns;
        lock(&self.state).held.iter().filter(|Reverse(held)| is_draining(held)).count()
    }

    /// Returns the number of degraded pairs.
    pub fn pairs(&self) -> usize {
        self.routes.pairs()
    }

    /// Waits until no packets of restored links are queued. Returns false on timeout.
    pub fn drained_within(&self, within: Duration) -> bool {
        let began = Instant::now();
        // The packets of disrupted connections keep arriving, so later packets do not count.
        let by_ns = lock(&self.state).now_ns();
        while self.draining_count(by_ns) > 0 {
            if began.elapsed() > within {
                return false;
            }
            std::thread::sleep(Duration::from_micros(200));
        }
        true
    }

    /// Returns an error if the emulator's thread has exited.
    fn ensure_running(&self) -> Result<(), LinkError> {
        match &lock(&self.state).exit_reason {
            Some(reason) => Err(LinkError::Ended(reason.clone())),
            None if self.thread.as_ref().is_none_or(JoinHandle::is_finished) => {
                Err(LinkError::Ended("its thread has exited".to_owned()))
            }
            None => Ok(()),
        }
    }
}

impl Drop for Emulator {
    fn drop(&mut self) {
        self.shutdown.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // The thread checks the flag regularly. Callers learn of a panic through
            // `ensure_running`.
            let _ = thread.join();
        }
    }
}

/// Hashes a fault ID into the number that selects its random stream.
fn hash_fault_id(fault: &str) -> u64 {
    fault.bytes().fold(0, |number: u64, byte| number.wrapping_mul(257).wrapping_add(u64::from(byte)))
}

/// The emulator's thread, which queues incoming packets and sends the due ones.
fn run_emulator(tun: &Tun, state: &Mutex<State>, shutdown: &AtomicBool) -> io::Result<()> {
    let mut buffer = [0; PACKET_BYTES_MAX];
    let mut due = Vec::new();
    while !shutdown.load(Ordering::Relaxed) {
        let timeout = lock(state).time_until_next_packet();
        let mut poll_fds = [PollFd::new(tun.as_fd(), PollFlags::POLLIN)];
        match ppoll(&mut poll_fds, Some(TimeSpec::from_duration(timeout)), None) {
            Ok(_) | Err(nix::errno::Errno::EINTR) => {}
            Err(errno) => return Err(errno.into()),
        }
        for _ in 0..READS_MAX {
            let Some(packet) = tun.read(&mut buffer)? else { break };
            lock(state).receive(packet);
        }
        // Hold the lock, so that no caller sees a packet that is neither queued nor counted as
        // sent.
        let mut state = lock(state);
        state.take_due(&mut due);
        for held in due.drain(..) {
            let sent = tun.write(&held.packet)?;
            state.record_sent(&held, sent);
        }
    }
    Ok(())
}

impl State {
    fn now_ns(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Returns how long the thread may sleep before the next packet is due.
    fn time_until_next_packet(&self) -> Duration {
        match self.held.peek() {
            Some(Reverse(next)) => Duration::from_nanos(next.out_ns.saturating_sub(self.now_ns()))
                .clamp(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX),
            None => POLL_INTERVAL_MAX,
        }
    }

    /// Applies the link's conditions to an incoming packet.
    fn receive(&mut self, packet: &[u8]) {
        let Some(pair) = parse_address_pair(packet) else { return };
        if !self.disruptors.values_mut().all(|disruptor| disruptor.passes(pair, packet)) {
            return self.enqueue_outboxes();
        }

        let now_ns = self.now_ns();
        let Some((fault, line)) = self.lines.get_mut(&pair) else {
            // The link has just been restored, connects two zones, or has only its connections disrupted.
            if self.held.len() < QUEUED_MAX || !self.distances.contains_key(&pair) {
                self.enqueue(now_ns, now_ns, None, packet);
            }
            return;
        };
        if self.mtus.get_mut(fault).is_some_and(|mtu| !mtu.passes(packet)) {
            return;
        }
        let tally = self.tallies.get_mut(fault).expect("every degraded link belongs to an active fault");
        if self.held.len() >= QUEUED_MAX {
            tally.packets += 1;
            tally.overflowed += 1;
            return;
        }
        let bytes = u32::try_from(packet.len()).expect("a packet is smaller than its buffer");
        let Some(passage) = line.take(tally, now_ns, bytes) else { return };
        let fault = Arc::clone(fault);
        for _ in 0..=u32::from(passage.duplicated) {
            self.enqueue(now_ns, passage.out_ns, Some(Arc::clone(&fault)), packet);
        }
    }

    /// Queues the packets that the disruptors have made, for immediate delivery.
    fn enqueue_outboxes(&mut self) {
        let packets: Vec<_> = self.disruptors.values_mut().flat_map(|disruptor| disruptor.outbox.drain(..)).collect();
        let now_ns = self.now_ns();
        for packet in packets {
            self.enqueue(now_ns, now_ns, None, &packet);
        }
    }

    /// Queues a copy of `packet` for delivery at `out_ns`.
    fn enqueue(&mut self, arrived_ns: u64, out_ns: u64, fault: Option<Arc<str>>, packet: &[u8]) {
        self.packets_received += 1;
        self.held.push(Reverse(QueuedPacket {
            out_ns,
            number: self.packets_received,
            arrived_ns,
            fault,
            has_distance: false,
            packet: packet.to_vec(),
        }));
    }

    /// Moves the packets that are due into `due`. Packets that wait for a paused node stay queued.
    fn take_due(&mut self, due: &mut Vec<QueuedPacket>) {
        let now_ns = self.now_ns();
        while self.held.peek().is_some_and(|Reverse(next)| next.out_ns <= now_ns) {
            let Some(Reverse(mut held)) = self.held.pop() else { break };
            let distance_ns = parse_address_pair(&held.packet).and_then(|pair| self.distances.get(&pair).copied());
            if held.has_distance {
                due.push(held);
            } else if self.waits_for_paused(&held.packet) {
                held.out_ns = UNTIL_RESUMED;
                self.held.push(Reverse(held));
            } else if let Some(distance_ns) = distance_ns {
                self.record_sent(&held, true);
                let out_ns = now_ns + distance_ns;
                self.held.push(Reverse(QueuedPacket { out_ns, fault: None, has_distance: true, ..held }));
            } else {
                due.push(held);
            }
        }
    }

    /// Returns whether the packet's destination is paused and its link holds packets until it
    /// resumes.
    fn waits_for_paused(&self, packet: &[u8]) -> bool {
        let Some(pair) = parse_address_pair(packet).filter(|pair| self.paused.contains(&pair.1)) else { return false };
        self.lines.get(&pair).is_some_and(|(_, line)| line.waits_for_paused())
    }

    /// Notes that a paused node has resumed or exited, and schedules the packets that waited for
    /// it.
    fn release_packets_for(&mut self, node: Ipv4Addr) {
        if !self.paused.remove(&node) {
            return;
        }
        let now_ns = self.now_ns();
        let incoming = self.lines.iter_mut().filter(|((_, to), _)| *to == node);
        let release_times: BTreeMap<AddressPair, u64> =
            incoming.map(|(pair, (_, line))| (*pair, line.on_resume(now_ns))).collect();
        let held = std::mem::take(&mut self.held).into_iter().map(|Reverse(mut held)| {
            if let Some(release_ns) = parse_address_pair(&held.packet).and_then(|pair| release_times.get(&pair)) {
                held.out_ns = if held.out_ns == UNTIL_RESUMED { *release_ns } else { held.out_ns.max(*release_ns) };
            }
            Reverse(held)
        });
        self.held = held.collect();
    }

    /// Counts a packet as sent, or as dropped if the kernel's queue was full.
    fn record_sent(&mut self, held: &QueuedPacket, sent: bool) {
        let now_ns = self.now_ns();
        let Some(tally) = held.fault.as_ref().and_then(|fault| self.tallies.get_mut(fault)) else { return };
        if sent {
            tally.delayed(now_ns - held.arrived_ns);
        } else {
            tally.overflowed += 1;
        }
    }
}

/// Returns a packet's source and destination, or `None` if it is not an IPv4 packet.
fn parse_address_pair(packet: &[u8]) -> Option<AddressPair> {
    if packet.len() < IPV4_HEADER_BYTES || packet[0] >> 4 != 4 {
        return None;
    }
    let address = |at: usize| -> Option<Ipv4Addr> {
        let octets: [u8; 4] = packet.get(at..at + 4)?.try_into().ok()?;
        Some(Ipv4Addr::from(octets))
    };
    Some((address(IPV4_SOURCE)?, address(IPV4_DESTINATION)?))
}

impl PartialEq for QueuedPacket {
    fn eq(&self, other: &QueuedPacket) -> bool {
        self.number == other.number
    }
}
impl Eq for QueuedPacket {}
impl PartialOrd for QueuedPacket {
    fn partial_cmp(&self, other: &QueuedPacket) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for QueuedPacket {
    fn cmp(&self, other: &QueuedPacket) -> std::cmp::Ordering {
        (self.out_ns, self.number).cmp(&(other.out_ns, other.number))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("the lock is not poisoned")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_ipv4_headers_have_a_pair() {
        let mut packet = vec![0x45; IPV4_HEADER_BYTES];
        packet[IPV4_SOURCE..].copy_from_slice(&[10, 66, 0, 1, 10, 65, 0, 1]);
        assert_eq!(parse_address_pair(&packet), Some((Ipv4Addr::new(10, 66, 0, 1), Ipv4Addr::new(10, 65, 0, 1))));
        assert_eq!(parse_address_pair(&packet[..19]), None);
        packet[0] = 0x60;
        assert_eq!(parse_address_pair(&packet), None);
        assert_eq!(parse_address_pair(&[]), None);
    }
}
