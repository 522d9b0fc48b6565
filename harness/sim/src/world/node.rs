//! The state of a simulated node: its replica, its disk, and the outputs that wait for the disk.
//!
//! States: `Down` -> `Starting` -> `Running` <-> `Paused`. A crash leads from any state to `Down`,
//! and a graceful shutdown ([`crate::world::shutdown`]) leads from `Running` to `Down`.
//!
//! The *replica* is the node's state machine, and the *driver* is the code that gives it a disk and
//! a network. A *ticket* is the sequence number of a batch of disk writes. To *release* an output
//! is to send its messages and responses.
//!
//! Invariants:
//! - Outputs are released in order, each after its batch and all earlier batches are synced.
//! - A paused process does nothing. Events for it are queued.
//! - A crash loses everything except the disk.

use std::collections::{BTreeMap, VecDeque};

use hearsay_core::links::Links;
use hearsay_core::{ClientResponse, Lane, NodeId, PeerMessage, Replica, RequestId, SentTraffic};

use crate::connection::{ConnectionId, LaneQueues};
use crate::disk::{Disk, Ticket};
use crate::random::noise::Noise;
use crate::settings::ClockSettings;
use crate::world::ConnectionEvent;
use crate::world::shutdown::{Leaving, ShutdownResult};
use hearsay_faults::{DiskMode, Syncs};

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Process {
    Down,
    Starting,
    Running,
    Paused,
}

/// An outgoing peer message.
#[derive(Debug)]
pub(crate) struct Outgoing {
    pub(crate) to: NodeId,
    pub(crate) lane: Lane,
    /// Identifies the message in the run hash and the trace.
    pub(crate) number: u64,
    /// The encoded size of the message.
    pub(crate) bytes: u32,
    pub(crate) message: Box<PeerMessage>,
}

/// The messages and responses of an output, which must wait until its batch is durable.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    pub(crate) send: Vec<Outgoing>,
    /// The responses to clients, each with its encoded size in bytes.
    pub(crate) reply: Vec<(RequestId, Box<ClientResponse>, u32)>,
}

/// The state of a node's link to a peer.
#[cfg(test)]
pub(crate) type LinkState = hearsay_core::links::State<ConnectionId>;

/// The counters of the simulated driver. They use the real driver's names where those exist.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DriverCounters {
    /// Completed disk syncs.
    pub(crate) commits: u64,
    /// Batches of writes that became durable.
    pub(crate) batches: u64,
    /// Times that input stopped because too many outputs waited for the disk.
    pub(crate) backpressure: u64,
    pub(crate) dials: u64,
    pub(crate) dials_failed: u64,
    /// Connections closed because the two nodes already had one.
    pub(crate) duplicates: u64,
    pub(crate) links_up: u64,
    pub(crate) links_down: u64,
    /// Frames dropped because their queue was full.
    pub(crate) dropped_full: u64,
    /// Messages dropped because there was no link to the peer.
    pub(crate) dropped_unlinked: u64,
    /// Queued frames dropped because their connection ended.
    pub(crate) dropped_lost: u64,
    /// Packets dropped because too many events waited for a paused or blocked process.
    pub(crate) dropped_waiting: u64,
    /// Client requests accepted.
    pub(crate) requests: u64,
    pub(crate) datagrams_sent: u64,
    pub(crate) datagrams_received: u64,
}

impl DriverCounters {
    pub(crate) fn by_name(&self) -> [(&'static str, u64); 15] {
        [
            ("store_commits", self.commits),
            ("store_batches", self.batches),
            ("store_backpressure", self.backpressure),
            ("transport_dials", self.dials),
            ("transport_dials_failed", self.dials_failed),
            ("transport_duplicates", self.duplicates),
            ("transport_links_up", self.links_up),
            ("transport_links_down", self.links_down),
            ("transport_dropped_full", self.dropped_full),
            ("transport_dropped_unlinked", self.dropped_unlinked),
            ("transport_dropped_lost", self.dropped_lost),
            ("transport_dropped_waiting", self.dropped_waiting),
            ("transport_requests", self.requests),
            ("transport_datagrams_sent", self.datagrams_sent),
            ("transport_datagrams_received", self.datagrams_received),
        ]
    }
}

/// A simulated node.
///
/// The field order is chosen for the CPU cache. The fields that decide whether the node accepts a
/// packet fill the first cache line, followed by the fields that every input touches.
#[derive(Debug)]
#[repr(C)]
pub(crate) struct Node {
    pub(crate) process: Process,
    /// The outputs that wait for the disk, each with the ticket that must become durable first.
    pub(crate) unreleased: VecDeque<(Ticket, Effects)>,
    /// The number of times that the process was started.
    pub(crate) starts: u64,
    /// The number of inputs handled, across restarts.
    pub(crate) handled: u64,
    /// The time of the earliest scheduled deadline event.
    pub(crate) deadline: Option<u64>,
    pub(crate) clock: ClockSettings,
    /// The links to peers, managed by the same state machine as in the real node.
    pub(crate) peers: Links<ConnectionId>,
    /// The graceful shutdown in progress, if any.
    pub(crate) leaving: Option<Leaving>,
    pub(crate) disk: Disk,
    pub(crate) counters: DriverCounters,
    /// The state machine, or `None` while the process is down or starting.
    pub(crate) replica: Option<Replica>,
    /// A random number, chosen at boot, that identifies the process.
    pub(crate) incarnation: u64,
    /// The random source for the duration of syncs.
    pub(crate) disk_noise: Noise,
    /// The connection and call number of each unanswered client request.
    pub(crate) open_requests: BTreeMap<RequestId, (ConnectionId, u64)>,
    /// The ID of the most recent client request.
    pub(crate) last_request: u64,
    /// The frames that wait for a link to be established, by peer.
    pub(crate) unlinked: BTreeMap<NodeId, LaneQueues>,
    /// The events that arrived while the process was paused or blocked on its disk.
    pub(crate) waiting: VecDeque<ConnectionEvent>,
    /// Whether a sync finished while the process was paused.
    pub(crate) sync_completion_pending: bool,
    /// The fault mode of the disk.
    pub(crate) disk_mode: DiskMode,
    /// The time at which the sync in progress completes.
    pub(crate) sync_due: Option<u64>,
    /// The time at which `disk_mode` was last set.
    pub(crate) disk_mode_since: u64,
    /// The start time of the sync in progress.
    pub(crate) sync_began: u64,
    /// Statistics of the syncs since `disk_mode` was last set.
    pub(crate) syncs: Syncs,
    /// The result of the last graceful shutdown.
    pub(crate) last_shutdown: Option<ShutdownResult>,
    /// The messages passed to the links, by kind.
    pub(crate) sent: SentTraffic,
}

impl Node {
    pub(crate) fn new(clock: ClockSettings, disk_noise: Noise) -> Node {
        Node {
            process: Process::Down,
            starts: 0,
            handled: 0,
            replica: None,
            incarnation: 0,
            disk: Disk::default(),
            disk_noise,
            unreleased: VecDeque::new(),
            open_requests: BTreeMap::new(),
            last_request: 0,
            peers: Links::default(),
            unlinked: BTreeMap::new(),
            waiting: VecDeque::new(),
            deadline: None,
            sync_completion_pending: false,
            disk_mode: DiskMode::Well,
            disk_mode_since: 0,
            sync_due: None,
            sync_began: 0,
            syncs: Syncs::default(),
            clock,
            leaving: None,
            last_shutdown: None,
            counters: DriverCounters::default(),
            sent: SentTraffic::default(),
        }
    }

    /// Returns whether the process has booted and is running or paused.
    pub(crate) fn exists(&self) -> bool {
        matches!(self.process, Process::Running | Process::Paused)
    }

    /// Discards the state of the process. The disk and the counts across restarts remain.
    pub(crate) fn reset_process(&mut self) {
        self.process = Process::Down;
        self.replica = None;
        self.unreleased.clear();
        self.open_requests.clear();
        self.peers = Links::default();
        self.unlinked.clear();
        self.waiting.clear();
        self.deadline = None;
        self.sync_completion_pending = false;
        self.leaving = None;
        self.counters = DriverCounters::default();
        self.sent = SentTraffic::default();
    }
}
