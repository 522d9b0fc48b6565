//! The state of one node: its disk, and its process if it runs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_subjects::Request;
use serde_json::Value;

/// The number of a key, in the order of first use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key(pub(super) u32);

/// The unit of replication: a register, or one element of a set or a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cell {
    pub(super) key: Key,
    /// The stamp of the add or of the sibling, or 0 for a plain register.
    pub(super) element: u64,
}

/// One version of a cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Write {
    pub(super) cell: Cell,
    /// The time of the write in microseconds. It is unique, and the greater stamp wins.
    pub(crate) stamp: u64,
    /// The value, which is null for a tombstone.
    pub(crate) value: Value,
    /// The stamps of the siblings that this write replaces.
    pub(super) replaced: BTreeSet<u64>,
}

/// The knowledge of a session about one key, which it sends with each request.
#[derive(Clone, Debug, Default)]
pub(crate) struct Token {
    /// The stamp of the oldest version that the session accepts.
    pub(crate) stamp: u64,
    /// The stamps of the siblings that the session has seen, including the replaced ones.
    pub(crate) context: BTreeSet<u64>,
}

#[derive(Default)]
pub(crate) struct Node {
    pub(crate) disk: Disk,
    pub(crate) process: Option<Process>,
    pub(crate) starts: u64,
    /// Whether no sync completes at once, because the disk is slow or the power is about to fail.
    pub(crate) holds_syncs: bool,
    pub(super) slow_disk: Option<super::disks::SlowDisk>,
    /// Whether the command `flush` is running.
    pub(crate) is_flushing: bool,
    /// Whether a bug has left files from which the node cannot start.
    pub(super) is_ruined: bool,
    pub(super) killed_at: Option<Duration>,
    /// The newest stamp at the time when the node last lost its data.
    pub(super) wiped_after: u64,
}

/// The data of a node. An in-memory store loses it with its process.
#[derive(Clone, Default)]
pub(crate) struct Disk {
    /// Every write that the node has stored. Peers follow this log to find the writes that they lack.
    pub(super) log: Vec<Write>,
    /// The length of the durable part of the log.
    synced: usize,
    pub(super) cells: BTreeMap<Cell, Write>,
    /// Whether a node has started on this disk.
    pub(super) is_formatted: bool,
    /// Whether the node has copied the data from all peers since its disk was empty.
    pub(super) has_joined: bool,
}

impl Disk {
    pub(crate) fn writes(&self) -> usize {
        self.log.len()
    }

    pub(crate) fn has_unsynced(&self) -> bool {
        self.synced < self.log.len()
    }

    pub(crate) fn sync(&mut self) {
        self.synced = self.log.len();
    }

    /// Returns whether the cell holds neither this write nor a newer one.
    pub(super) fn lacks(&self, write: &Write) -> bool {
        self.cells.get(&write.cell).is_none_or(|stored| stored.stamp < write.stamp)
    }

    /// Returns the value that a client would see in a cell.
    pub(super) fn value(&self, cell: Cell) -> &Value {
        self.cells.get(&cell).map_or(&Value::Null, |write| &write.value)
    }

    pub(super) fn cells_of(&self, key: Key) -> impl Iterator<Item = &Write> {
        self.cells.range(Cell { key, element: 0 }..=Cell { key, element: u64::MAX }).map(|(_, write)| write)
    }

    pub(super) fn put(&mut self, write: Write) {
        self.log.push(write.clone());
        self.cells.insert(write.cell, write);
    }

    /// Returns to the last sync, and returns the discarded writes.
    pub(super) fn discard_unsynced(&mut self) -> Vec<Write> {
        let synced = self.synced;
        self.discard(|position, _| position >= synced)
    }

    /// Removes and returns the writes that `is_lost` selects by their positions and contents.
    pub(super) fn discard(&mut self, is_lost: impl Fn(usize, &Write) -> bool) -> Vec<Write> {
        let mut positions = 0..;
        let discarded = Vec::from_iter(self.log.extract_if(.., |write| is_lost(positions.next().unwrap_or(0), write)));
        self.synced = self.synced.min(self.log.len());
        if !discarded.is_empty() {
            self.cells = self.log.iter().map(|write| (write.cell, write.clone())).collect();
        }
        discarded
    }
}

/// The state that a node loses when it stops. Times count from the first start of the nodes.
pub(crate) struct Process {
    pub(crate) is_paused: bool,
    /// Whether a bug keeps the node from taking data from its peers.
    pub(super) is_deaf: bool,
    /// The time from which the node accepts connections.
    pub(super) ready_at: Duration,
    /// The time of the next round of anti-entropy.
    pub(super) next_round: Duration,
    /// The number of rounds that have begun.
    pub(super) rounds: u64,
    /// The peers that the current round has not finished with.
    pub(super) pending_peers: Vec<NodeId>,
    /// The peers whose log the process has never read to its end.
    pub(super) unread_peers: Vec<NodeId>,
    /// The position in each peer's log.
    pub(super) cursors: BTreeMap<NodeId, usize>,
    /// The peers that have restarted since the process first read their log.
    pub(super) restarted_peers: Vec<NodeId>,
    /// The number of consecutive probes that each known peer has missed.
    pub(super) misses: BTreeMap<NodeId, u32>,
    /// The writes that arrived during a pause, and whose clients have given up.
    pub(super) late_writes: Vec<(Request, Token)>,
}

impl Process {
    pub(super) fn new(ready_at: Duration, first_round: Duration, peers: Vec<NodeId>) -> Process {
        Process {
            is_paused: false,
            is_deaf: false,
            ready_at,
            next_round: first_round,
            rounds: 0,
            pending_peers: Vec::new(),
            unread_peers: peers,
            cursors: BTreeMap::new(),
            restarted_peers: Vec::new(),
            misses: BTreeMap::new(),
            late_writes: Vec::new(),
        }
    }
}
