//! Group commit: threads that make write batches durable while the driver continues.
//!
//! The *driver*, which is the node's event loop, appends write batches and gets a *ticket* (a
//! sequence number) for each. While commits are in flight, new batches accumulate in the next
//! *group*. Groups are numbered, and two threads take them alternately, so one group can be written
//! and synced while the previous one is still in flight.
//!
//! A group is normally appended to a *journal* (write-ahead log), whose contents are later moved to
//! the *table*, the main database file. A *segment* is the part of the journals between two such
//! moves.
//!
//! Invariants:
//! - Groups are reported as durable in order. A group whose sync finishes early waits for its
//!   predecessor, on which it may depend.
//! - At most two groups are in flight. A thread takes a new group only after its previous group and
//!   that group's predecessor are durable.
//! - After a failed commit, no later group becomes durable. The driver must stop without releasing
//!   the outputs that wait.
//!
//! A group contains the batches of one iteration of the driver's loop, or of several iterations
//! while both threads are busy. Measurements showed no gain from waiting for more batches.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use hearsay_core::WriteBatch;
use tokio::sync::Notify;

use crate::counters::Counters;
use crate::storage::group::Group;
use crate::storage::store::{IN_FLIGHT_MAX, Store, StoreError};

/// The CPU time slice that a commit thread requests, in nanoseconds. This is the kernel's minimum.
#[cfg(target_os = "linux")]
const SLICE_NS: u64 = 100_000;

/// The size at which the waiting batches are split. A group that exceeds a journal's record would bypass the
/// journal, and stall the node for an entire checkpoint.
const GROUP_BYTES_MAX: usize = 1_000_000;

/// The destination of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// The group is appended to a journal of this segment, possibly concurrently with its
    /// predecessor.
    Segment(u64),
    /// The group is written directly to the table, after all earlier groups are durable and with no
    /// other group in flight.
    WriteThrough,
}

/// The storage to which groups are committed.
pub(crate) trait Disk: Send + Sync + 'static {
    /// Returns the number of the first group to commit.
    fn next(&self) -> u64;

    /// Chooses the destination of a group. Calls are in group order, and at most the two preceding
    /// groups are not yet durable.
    ///
    /// # Errors
    /// Returns an error if no further group can be written.
    fn place(&self, number: u64, group: &Group, counters: &Counters) -> Result<Place, StoreError>;

    /// Atomically makes a group durable. All groups before `durable_end` are already durable. Two
    /// calls may run concurrently, unless one is a write-through.
    ///
    /// # Errors
    /// Returns an error if the write fails. No part of the group may then be treated as durable.
    fn write(&self, number: u64, durable_end: u64, place: Place, group: &Group) -> Result<(), StoreError>;

    /// Records that all groups before `durable_end` are durable.
    fn note_durable(&self, durable_end: u64);
}

/// The sequence number of a batch. Batches become durable in ticket order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket(u64);

#[cfg(test)]
impl Ticket {
    pub(crate) fn for_test(number: u64) -> Ticket {
        Ticket(number)
    }
}

/// The progress of the commits, which one mutex protects.
#[derive(Debug, Default)]
struct State {
    /// The group that is accumulating. The driver's limit on waiting outputs bounds its size.
    group: Group,
    /// The number of the next group to be taken and placed by its thread.
    turn: u64,
    /// The number of the first group that is not durable.
    durable_end: u64,
    /// The batch count of group `durable_end + 1`, if its sync finished first.
    finished_early: Option<usize>,
    /// Whether the threads must exit once all batches are committed.
    closing: bool,
    /// Whether a commit has failed.
    failed: bool,
}

/// The data that the driver and the commit threads share.
#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    /// Signals, for each thread, that it is that thread's turn and a group is ready.
    turns: [Condvar; IN_FLIGHT_MAX],
    /// Signals to a thread that waits to write through that more groups are durable.
    durable_before: Condvar,
    /// The highest durable ticket.
    durable: AtomicU64,
    /// The error of the first failed commit, until the driver takes it.
    failure: Mutex<Option<StoreError>>,
    /// Wakes the driver when batches become durable or a commit fails.
    progress: Notify,
    counters: Arc<Counters>,
}

/// Returns the index of the thread that commits group `number`.
fn thread_index(number: u64) -> usize {
    (number % IN_FLIGHT_MAX as u64) as usize
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The driver's handle to the commit threads.
#[derive(Debug)]
pub(crate) struct Committer {
    shared: Arc<Shared>,
    /// The batches of the driver's current iteration. Submitting them together takes one lock and
    /// at most one wake-up per iteration.
    unsubmitted: Group,
    /// The ticket of the latest batch.
    last: Ticket,
    threads: Vec<JoinHandle<()>>,
}

impl Committer {
    /// Starts the threads, which own the store until [`Committer::finish`].
    pub(crate) fn start(store: Store, counters: Arc<Counters>) -> std::io::Result<Committer> {
        Committer::start_with(counters, store)
    }

    /// Starts the threads on any [`Disk`], which tests use to control commits.
    pub(crate) fn start_with(counters: Arc<Counters>, disk: impl Disk) -> std::io::Result<Committer> {
        let next = disk.next();
        let shared = Arc::new(Shared {
            state: Mutex::new(State { turn: next, durable_end: next, ..State::default() }),
            turns: Default::default(),
            durable_before: Condvar::new(),
            durable: AtomicU64::new(0),
            failure: Mutex::new(None),
            progress: Notify::new(),
            counters,
        });
        let mut committer = Committer {
            shared,
            unsubmitted: Group::default(),
            last: Ticket(0),
            threads: Vec::with_capacity(IN_FLIGHT_MAX),
        };
        let disk = Arc::new(disk);
        for slot in 0..IN_FLIGHT_MAX {
            let shared = Arc::clone(&committer.shared);
            let disk = Arc::clone(&disk);
            let thread = std::thread::Builder::new().name(format!("commit-{slot}")).stack_size(512 << 10);
            committer.threads.push(thread.spawn(move || commit_loop(slot, &shared, &*disk))?);
        }
        Ok(committer)
    }

    /// Adds a batch to those of the current iteration and returns its ticket.
    pub(crate) fn append(&mut self, batch: &WriteBatch) -> Ticket {
        self.unsubmitted.push(batch);
        self.last = Ticket(self.last.0 + 1);
        self.last
    }

    /// Returns the ticket of the latest batch. An output without its own batch must wait for it.
    pub(crate) fn last(&self) -> Ticket {
        self.last
    }

    /// Passes the batches of the current iteration to the commit threads.
    pub(crate) fn submit(&mut self) {
        if self.unsubmitted.len() == 0 {
            return;
        }
        let mut state = lock(&self.shared.state);
        let should_wake = state.group.len() == 0;
        state.group.append(&mut self.unsubmitted);
        let turn = state.turn;
        drop(state);
        if should_wake {
            self.shared.turns[thread_index(turn)].notify_one();
        }
    }

    /// Returns whether the batch with `ticket` and all earlier batches are durable.
    pub(crate) fn is_durable(&self, ticket: Ticket) -> bool {
        ticket.0 <= self.shared.durable.load(Ordering::Acquire)
    }

    /// Waits until a commit has finished or failed since the last call.
    pub(crate) async fn progress(&self) {
        self.shared.progress.notified().await;
    }

    /// Takes the error of a failed commit, if there is one.
    pub(crate) fn failure(&self) -> Option<StoreError> {
        lock(&self.shared.failure).take()
    }

    /// Commits all appended batches and closes the store.
    pub(crate) fn finish(&mut self) -> Result<(), StoreError> {
        self.submit();
        self.shared.close();
        for thread in self.threads.drain(..) {
            if let Err(panic) = thread.join() {
                std::panic::resume_unwind(panic);
            }
        }
        self.failure().map_or(Ok(()), Err)
    }
}

impl Drop for Committer {
    fn drop(&mut self) {
        self.shared.close();
    }
}

impl Shared {
    /// Tells the threads to exit once all batches are committed.
    fn close(&self) {
        lock(&self.state).closing = true;
        self.wake_all();
    }

    fn wake_all(&self) {
        for turn in &self.turns {
            turn.notify_one();
        }
        self.durable_before.notify_one();
    }

    /// Waits for this thread's turn, moves the accumulated batches into `group` and returns its
    /// number. Returns `None` after a close or failure. This does not pass the turn on.
    fn next_group(&self, slot: usize, group: &mut Group) -> Option<u64> {
        let must_wait = |state: &mut State| {
            let is_empty = state.group.len() == 0;
            !state.failed && if is_empty { !state.closing } else { thread_index(state.turn) != slot }
        };
        let mut state =
            self.turns[slot].wait_while(lock(&self.state), must_wait).unwrap_or_else(PoisonError::into_inner);
        if state.failed || state.group.len() == 0 {
            return None;
        }
        group.take_from(&mut state.group, GROUP_BYTES_MAX);
        Some(state.turn)
    }

    /// Lets the other thread take the next group.
    fn pass_turn(&self) {
        let mut state = lock(&self.state);
        state.turn += 1;
        let turn = state.turn;
        let should_wake = state.group.len() > 0 || state.closing;
        drop(state);
        if should_wake {
            self.turns[thread_index(turn)].notify_one();
        }
    }

    /// Returns the number of the first group that is not durable, or `None` after a failure. If
    /// `write_through` holds a group number, first waits until all earlier groups are durable.
    fn durable_end(&self, write_through: Option<u64>) -> Option<u64> {
        let must_wait =
            |state: &mut State| !state.failed && write_through.is_some_and(|number| state.durable_end < number);
        let state =
            self.durable_before.wait_while(lock(&self.state), must_wait).unwrap_or_else(PoisonError::into_inner);
        (!state.failed).then_some(state.durable_end)
    }

    /// Records that a group is durable, and notifies the driver if all earlier groups are too.
    /// Returns the first group that is not durable.
    fn record_durable(&self, number: u64, batches: usize) -> u64 {
        let mut state = lock(&self.state);
        if number != state.durable_end {
            assert!(
                number == state.durable_end + 1 && state.finished_early.is_none(),
                "more than two groups are in flight"
            );
            state.finished_early = Some(batches);
            return state.durable_end;
        }
        let finished_early = state.finished_early.take();
        let released = batches + finished_early.unwrap_or(0);
        state.durable_end += 1 + u64::from(finished_early.is_some());
        let durable_end = state.durable_end;
        drop(state);
        self.durable_before.notify_one();
        self.durable.fetch_add(released as u64, Ordering::Release);
        self.progress.notify_one();
        durable_end
    }

    /// Records a failed commit, and wakes the commit threads and the driver so that they stop.
    fn fail(&self, error: StoreError) {
        lock(&self.failure).get_or_insert(error);
        lock(&self.state).failed = true;
        self.wake_all();
        self.progress.notify_one();
    }
}

/// Requests short time slices, so that this thread runs as soon as the disk responds.
///
/// The thread needs the CPU only briefly, but with normal slices it could wait for milliseconds.
/// Threads that it spawns get normal slices. This needs no privileges, and kernels before 6.12
/// ignore it.
#[cfg(target_os = "linux")]
fn request_short_slices() -> uapi::Result<()> {
    let mut wanted = uapi::sched_getattr(0, 0)?;
    wanted.sched_runtime = SLICE_NS;
    wanted.sched_flags |= uapi::c::SCHED_FLAG_RESET_ON_FORK;
    uapi::sched_setattr(0, &wanted, 0)
}

/// The body of the commit thread with index `slot`. Commits groups until a close or a failure.
fn commit_loop(slot: usize, shared: &Shared, disk: &impl Disk) {
    #[cfg(target_os = "linux")]
    if let Err(error) = request_short_slices() {
        tracing::debug!("could not change the CPU scheduling of the commit thread; it uses the default: {error}");
    }
    let mut group = Group::default();
    while let Some(number) = shared.next_group(slot, &mut group) {
        match commit(shared, disk, number, &group) {
            Ok(true) => {}
            Ok(false) => return,
            Err(error) => return shared.fail(error),
        }
        shared.counters.store_commits.one();
        shared.counters.store_batches.many(group.len() as u64);
        let durable_end = shared.record_durable(number, group.len());
        disk.note_durable(durable_end);
        group.clear();
    }
}

/// Makes a group durable and passes the turn on. Returns false if the other thread has failed.
fn commit(shared: &Shared, disk: &impl Disk, number: u64, group: &Group) -> Result<bool, StoreError> {
    let place = disk.place(number, group, &shared.counters)?;
    let write_through = place == Place::WriteThrough;
    // A write-through must run alone, so it keeps the turn until it has finished.
    if !write_through {
        shared.pass_turn();
    }
    let Some(durable_end) = shared.durable_end(write_through.then_some(number)) else { return Ok(false) };
    disk.write(number, durable_end, place, group)?;
    if write_through {
        shared.pass_turn();
    }
    Ok(true)
}

/// A test disk that passes one group at a time to a closure.
#[cfg(test)]
pub(crate) struct SerialDisk<F>(Mutex<F>);

#[cfg(test)]
impl<F: FnMut(&Group) -> Result<(), StoreError> + Send + 'static> SerialDisk<F> {
    pub(crate) fn new(apply: F) -> SerialDisk<F> {
        SerialDisk(Mutex::new(apply))
    }
}

#[cfg(test)]
impl<F: FnMut(&Group) -> Result<(), StoreError> + Send + 'static> Disk for SerialDisk<F> {
    fn next(&self) -> u64 {
        0
    }
    fn place(&self, _number: u64, _group: &Group, _counters: &Counters) -> Result<Place, StoreError> {
        Ok(Place::WriteThrough)
    }
    fn write(&self, _number: u64, _durable_end: u64, _place: Place, group: &Group) -> Result<(), StoreError> {
        lock(&self.0)(group)
    }
    fn note_durable(&self, _durable_end: u64) {}
}

#[cfg(test)]
#[path = "commit_tests.rs"]
mod tests;
