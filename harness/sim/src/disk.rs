//! A simulated disk with group commit. Batches accumulate, one group at a time is synced, and only
//! synced batches are guaranteed to survive a power cut.
//!
//! ```text
//! append -> pending --sync begins--> in flight --sync ends--> content
//!              |                         |
//!       lost with the process     crash: survives in the page cache
//!                                 power cut: lost, or a random prefix survives if it is torn
//! ```
//!
//! As in the real store, batches are atomic, and a batch never survives without all earlier ones.
//!
//! A *ticket* is the sequence number of a batch of disk writes.

use std::collections::BTreeMap;

use hearsay_core::{RecoveredState, WriteBatch};

/// The sequence number of a batch. Batches become durable in ticket order.
pub(crate) type Ticket = u64;

/// The fate of the unsynced batches when a process died.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CrashLoss {
    /// The number of batches that survived although their sync had not finished.
    pub(crate) kept: u64,
    /// The number of batches that were lost.
    pub(crate) lost: u64,
}

/// The entries that a crash would have left on a disk.
#[derive(Debug)]
pub(crate) struct Backup(Disk);

/// The disk of one node.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    content: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The total length of the keys and values in `content`.
    bytes: usize,
    in_flight: Vec<WriteBatch>,
    pending: Vec<WriteBatch>,
    last: Ticket,
    durable: Ticket,
    /// Whether a fault has corrupted the stored data.
    is_damaged: bool,
}

impl Disk {
    /// Adds a batch to the next group and returns its ticket.
    pub(crate) fn append(&mut self, batch: WriteBatch) -> Ticket {
        self.pending.push(batch);
        self.last += 1;
        self.last
    }

    /// Returns the ticket of the latest batch. An output without its own batch must wait for it.
    pub(crate) fn last(&self) -> Ticket {
        self.last
    }

    /// Returns the highest durable ticket.
    pub(crate) fn durable(&self) -> Ticket {
        self.durable
    }

    /// Returns whether `ticket` and all earlier tickets are durable.
    pub(crate) fn is_durable(&self, ticket: Ticket) -> bool {
        ticket <= self.durable
    }

    /// Starts to sync the pending batches. Returns false if there are none or a sync is in
    /// progress.
    pub(crate) fn begin_sync(&mut self) -> bool {
        if !self.in_flight.is_empty() || self.pending.is_empty() {
            return false;
        }
        std::mem::swap(&mut self.in_flight, &mut self.pending);
        true
    }

    /// Completes the sync in progress and returns the number of batches that became durable.
    pub(crate) fn synced(&mut self) -> u64 {
        let count = self.in_flight.len() as u64;
        assert!(count > 0, "no sync is in progress");
        for batch in std::mem::take(&mut self.in_flight) {
            self.apply(batch);
        }
        self.durable += count;
        count
    }

    /// Returns whether any batch is not yet synced.
    pub(crate) fn has_unsynced(&self) -> bool {
        !self.in_flight.is_empty() || !self.pending.is_empty()
    }

    /// Simulates a process crash. The operating system retains the batches in flight.
    pub(crate) fn crash(&mut self) -> CrashLoss {
        self.discard_unsynced(usize::MAX)
    }

    /// Simulates a power cut. For a torn write, `draw(n)` picks how many batches in flight survive,
    /// as a number below `n`.
    pub(crate) fn power_cut(&mut self, draw: Option<impl FnOnce(usize) -> usize>) -> CrashLoss {
        let kept = draw.map_or(0, |draw| draw(self.in_flight.len() + 1));
        self.discard_unsynced(kept)
    }

    /// Persists the first `kept` batches in flight and discards all other unsynced batches.
    fn discard_unsynced(&mut self, kept: usize) -> CrashLoss {
        let in_flight = std::mem::take(&mut self.in_flight);
        let unsynced = (in_flight.len() + self.pending.len()) as u64;
        let kept = kept.min(in_flight.len());
        for batch in in_flight.into_iter().take(kept) {
            self.apply(batch);
        }
        self.pending.clear();
        self.durable = self.last;
        CrashLoss { kept: kept as u64, lost: unsynced - kept as u64 }
    }

    /// Erases the disk and returns the numbers of entries and bytes removed. The process must be
    /// down.
    pub(crate) fn wipe(&mut self) -> (u64, u64) {
        assert!(self.in_flight.is_empty() && self.pending.is_empty(), "a disk is wiped after its process has died");
        let bytes = std::mem::take(&mut self.bytes) as u64;
        let entries = self.content.len() as u64;
        self.content.clear();
        self.is_damaged = false;
        (entries, bytes)
    }

    /// Copies the disk, including the batches that the operating system has accepted.
    pub(crate) fn back_up(&self) -> Backup {
        let content = self.content.clone();
        let in_flight = self.in_flight.clone();
        let mut copy = Disk { content, in_flight, pending: Vec::new(), ..*self };
        copy.crash();
        Backup(copy)
    }

    /// Replaces the entries with a backup, and returns the number that differed. The process must be down.
    pub(crate) fn restore(&mut self, Backup(old): Backup) -> u64 {
        assert!(!self.has_unsynced(), "a disk is restored after its process has died");
        let changed = self.content.iter().filter(|(key, value)| old.content.get(*key) != Some(value)).count();
        let deleted = old.content.keys().filter(|key| !self.content.contains_key(*key)).count();
        self.content = old.content;
        self.bytes = old.bytes;
        self.is_damaged = old.is_damaged;
        (changed + deleted) as u64
    }

    /// Marks the stored data as corrupted, if there is any, and returns the number of entries.
    pub(crate) fn damage(&mut self) -> u64 {
        self.is_damaged = !self.content.is_empty();
        self.entries()
    }

    /// Returns whether the stored data is corrupted.
    pub(crate) fn is_damaged(&self) -> bool {
        self.is_damaged
    }

    /// Returns the number of durable entries.
    pub(crate) fn entries(&self) -> u64 {
        self.content.len() as u64
    }

    /// Returns the size of the durable entries.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes as u64
    }

    /// Returns the state that a process reads when it starts.
    pub(crate) fn recover(&self) -> RecoveredState {
        RecoveredState { entries: self.content.iter().map(|(key, value)| (key.clone(), value.clone())).collect() }
    }

    fn apply(&mut self, batch: WriteBatch) {
        for (key, value) in batch.puts {
            let key_bytes = key.len();
            self.bytes += key_bytes + value.len();
            self.bytes -= self.content.insert(key, value).map_or(0, |old| key_bytes + old.len());
        }
        for key in &batch.deletes {
            self.bytes -= self.content.remove(key).map_or(0, |old| key.len() + old.len());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(key: u8) -> WriteBatch {
        WriteBatch { puts: vec![(vec![key], vec![key])], deletes: vec![] }
    }
    fn keys(disk: &Disk) -> Vec<u8> {
        disk.recover().entries.iter().map(|(key, _)| key[0]).collect()
    }

    #[test]
    fn one_group_at_a_time_becomes_durable_in_order() {
        let mut disk = Disk::default();
        assert!(!disk.begin_sync());
        let first = disk.append(put(1));
        assert!(disk.begin_sync());
        let second = disk.append(put(2));
        assert!(!disk.begin_sync(), "a sync is already in progress");
        assert_eq!(disk.synced(), 1);
        assert!(disk.is_durable(first) && !disk.is_durable(second));
        assert!(disk.begin_sync());
        let delete = disk.append(WriteBatch { puts: vec![], deletes: vec![vec![1]] });
        disk.synced();
        assert!(disk.is_durable(second) && !disk.is_durable(delete));
        assert_eq!(keys(&disk), [1, 2]);
        disk.begin_sync();
        disk.synced();
        assert_eq!(keys(&disk), [2]);
    }

    #[test]
    fn a_crash_keeps_batches_in_flight_and_a_power_cut_keeps_at_most_a_prefix() {
        type End = fn(&mut Disk) -> CrashLoss;
        let ends: [(usize, End); 5] = [
            (0, |disk| disk.power_cut(None::<fn(usize) -> usize>)),
            (0, |disk| disk.power_cut(Some(|_| 0))),
            (1, |disk| disk.power_cut(Some(|_| 1))),
            (2, |disk| disk.power_cut(Some(|below| below - 1))),
            (2, Disk::crash),
        ];
        for (kept, end) in ends {
            let mut disk = Disk::default();
            disk.append(put(0));
            disk.begin_sync();
            disk.synced();
            disk.append(put(1));
            disk.append(put(2));
            disk.begin_sync();
            disk.append(put(3));
            assert!(disk.has_unsynced());
            let loss = end(&mut disk);
            assert!(!disk.has_unsynced());
            assert_eq!(loss, CrashLoss { kept: kept as u64, lost: 3 - kept as u64 });
            assert_eq!(keys(&disk), (0..=kept as u8).collect::<Vec<_>>());
            assert!(disk.is_durable(disk.last()), "no batch of the previous process is pending");
            assert_eq!(disk.wipe(), (kept as u64 + 1, 2 * (kept as u64 + 1)));
            assert_eq!(disk.entries(), 0);
        }
    }
}
