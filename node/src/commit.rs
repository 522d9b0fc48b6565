//! Group commit: threads that make write batches durable while the driver goes on.
//!
//! The driver gathers batches and gets a ticket for each; while commits are under way the next group gathers. Groups are
//! numbered, and two threads take them in turns, so that one group is written and synced while the one before still is. What
//! is told the driver keeps the order: a group whose sync is done waits for the one before. So nothing is seen of a group
//! before all groups that it may rest on are durable. A thread takes no group before its own last one and the one before that
//! are durable: at most two groups are under way. After a failed commit nothing becomes durable any more: the driver must stop
//! without releasing what waits.
//!
//! A group is what one turn of the driver has made, or more while both threads are busy. Waiting for more to join it was
//! measured, and gains nothing.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use hearsay_core::WriteBatch;
use tokio::sync::Notify;

use crate::counters::Counters;
use crate::group::Group;
use crate::store::{IN_FLIGHT_MAX, Store, StoreError};

/// Processor time that a commit thread asks for at a time, in nanoseconds: the kernel's least.
const SLICE_NS: u64 = 100_000;

/// Where a group goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// Into a journal, behind the others of this segment, while the one before may still be under way.
    Segment(u64),
    /// Past the journals into the table: when all before it are durable, and no other group meanwhile.
    WriteThrough,
}

/// What makes groups durable.
pub(crate) trait Disk: Send + Sync + 'static {
    /// The number of the first group.
    fn next(&self) -> u64;

    /// Finds the place of a group; called in the order of the numbers, each when all but the two before are durable.
    ///
    /// # Errors
    /// No further group can be written.
    fn place(&self, number: u64, group: &Group, counters: &Counters) -> Result<Place, StoreError>;

    /// Makes a group durable as a whole; all before `durable_end` are. Two at a time may be under way, unless one is written through.
    ///
    /// # Errors
    /// The disk refused; nothing of the group may be taken for durable.
    fn write(&self, number: u64, durable_end: u64, place: Place, group: &Group) -> Result<(), StoreError>;

    /// Hears that all groups before this one are durable.
    fn note_durable(&self, durable_end: u64);
}

/// Orders the batches: a ticket is durable when all lower ones are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket(u64);

#[cfg(test)]
impl Ticket {
    pub(crate) fn for_test(number: u64) -> Ticket {
        Ticket(number)
    }
}

#[derive(Debug, Default)]
struct State {
    /// Gathers. Bounded by the outputs that the driver lets wait for the disk.
    group: Group,
    /// The group whose turn it is: its thread takes it and finds its place.
    turn: u64,
    /// The first group that is not durable.
    durable_end: u64,
    /// Batches of the group behind that one, if it is durable.
    ahead: Option<usize>,
    closing: bool,
    failed: bool,
}

#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    /// For each thread: it is its turn and there is a group to take.
    turns: [Condvar; IN_FLIGHT_MAX],
    /// For the thread whose group is written through: more groups are durable.
    durable_before: Condvar,
    /// Batches of all groups before the first that is not durable.
    durable: AtomicU64,
    failure: Mutex<Option<StoreError>>,
    progress: Notify,
    counters: Arc<Counters>,
}

/// The thread that takes a group.
fn slot_of(number: u64) -> usize {
    (number % IN_FLIGHT_MAX as u64) as usize
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The driver's end of the commit threads.
#[derive(Debug)]
pub(crate) struct Committer {
    shared: Arc<Shared>,
    /// Batches of the driver's current turn, not yet handed over: one lock and at most one wake-up a turn.
    turn: Group,
    last: Ticket,
    threads: Vec<JoinHandle<()>>,
}

impl Committer {
    /// Starts the threads, which own the store until [`Committer::finish`].
    pub(crate) fn start(store: Store, counters: Arc<Counters>) -> std::io::Result<Committer> {
        Committer::start_with(counters, store)
    }

    /// As [`Committer::start`], with any disk.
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
        let mut committer =
            Committer { shared, turn: Group::default(), last: Ticket(0), threads: Vec::with_capacity(IN_FLIGHT_MAX) };
        let disk = Arc::new(disk);
        for slot in 0..IN_FLIGHT_MAX {
            let (shared, disk) = (Arc::clone(&committer.shared), Arc::clone(&disk));
            let thread = std::thread::Builder::new().name(format!("commit-{slot}")).stack_size(512 << 10);
            committer.threads.push(thread.spawn(move || commit_loop(slot, &shared, &*disk))?);
        }
        Ok(committer)
    }

    /// Takes a batch into the group that gathers.
    pub(crate) fn gather(&mut self, batch: &WriteBatch) -> Ticket {
        self.turn.push(batch);
        self.last = Ticket(self.last.0 + 1);
        self.last
    }

    /// The ticket of the last batch gathered: what an output without a batch has to wait for.
    pub(crate) fn last(&self) -> Ticket {
        self.last
    }

    /// Hands the turn's batches to the threads.
    pub(crate) fn submit(&mut self) {
        if self.turn.len() == 0 {
            return;
        }
        let mut state = lock(&self.shared.state);
        let wakes = state.group.len() == 0;
        state.group.append(&mut self.turn);
        let turn = state.turn;
        drop(state);
        if wakes {
            self.shared.turns[slot_of(turn)].notify_one();
        }
    }

    /// Whether the batch of `ticket`, and all before, are durable.
    pub(crate) fn is_durable(&self, ticket: Ticket) -> bool {
        ticket.0 <= self.shared.durable.load(Ordering::Acquire)
    }

    /// Returns after the threads have made progress since the last call.
    pub(crate) async fn progress(&self) {
        self.shared.progress.notified().await;
    }

    /// Why no further batch becomes durable, once; `None` while all is well.
    pub(crate) fn failure(&self) -> Option<StoreError> {
        lock(&self.shared.failure).take()
    }

    /// Commits what was gathered and closes the store.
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
    fn close(&self) {
        lock(&self.state).closing = true;
        self.wake_all();
    }

    fn wake_all(&self) {
        self.turns.iter().for_each(Condvar::notify_one);
        self.durable_before.notify_one();
    }

    /// Waits until it is this thread's turn, and takes the group that has gathered by then; `None` when there is none and never
    /// will be. The turn is not passed on.
    fn next_group(&self, slot: usize, group: &mut Group) -> Option<u64> {
        let waits = |state: &mut State| {
            let is_empty = state.group.len() == 0;
            !state.failed && if is_empty { !state.closing } else { slot_of(state.turn) != slot }
        };
        let mut state = self.turns[slot].wait_while(lock(&self.state), waits).unwrap_or_else(PoisonError::into_inner);
        if state.failed || state.group.len() == 0 {
            return None;
        }
        group.append(&mut state.group);
        Some(state.turn)
    }

    /// Lets the other thread take the next group.
    fn pass_turn(&self) {
        let mut state = lock(&self.state);
        state.turn += 1;
        let (turn, wakes) = (state.turn, state.group.len() > 0 || state.closing);
        drop(state);
        if wakes {
            self.turns[slot_of(turn)].notify_one();
        }
    }

    /// The first group that is not durable; with `write_through`, after waiting until it is that one.
    fn durable_end(&self, write_through: Option<u64>) -> Option<u64> {
        let waits = |state: &mut State| !state.failed && write_through.is_some_and(|number| state.durable_end < number);
        let state = self.durable_before.wait_while(lock(&self.state), waits).unwrap_or_else(PoisonError::into_inner);
        (!state.failed).then_some(state.durable_end)
    }

    /// Takes note of a durable group, and tells the driver what is durable with all before it; the first group that is not.
    fn done(&self, number: u64, batches: usize) -> u64 {
        let mut state = lock(&self.state);
        if number != state.durable_end {
            assert!(number == state.durable_end + 1 && state.ahead.is_none(), "more than two groups are in flight");
            state.ahead = Some(batches);
            return state.durable_end;
        }
        let ahead = state.ahead.take();
        let released = batches + ahead.unwrap_or(0);
        state.durable_end += 1 + u64::from(ahead.is_some());
        let durable_end = state.durable_end;
        drop(state);
        self.durable_before.notify_one();
        self.durable.fetch_add(released as u64, Ordering::Release);
        self.progress.notify_one();
        durable_end
    }

    fn fail(&self, error: StoreError) {
        lock(&self.failure).get_or_insert(error);
        lock(&self.state).failed = true;
        self.wake_all();
        self.progress.notify_one();
    }
}

/// Lets this thread run as soon as the disk has answered: it needs the processor for moments, and others can have it for
/// milliseconds before a thread of ordinary slices gets a turn. Threads that it starts have ordinary ones. Needs no privilege;
/// kernels before 6.12 take no notice.
fn ask_for_short_slices() -> uapi::Result<()> {
    let mut wanted = uapi::sched_getattr(0, 0)?;
    wanted.sched_runtime = SLICE_NS;
    wanted.sched_flags |= uapi::c::SCHED_FLAG_RESET_ON_FORK;
    uapi::sched_setattr(0, &wanted, 0)
}

fn commit_loop(slot: usize, shared: &Shared, disk: &impl Disk) {
    if let Err(error) = ask_for_short_slices() {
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
        let durable_end = shared.done(number, group.len());
        disk.note_durable(durable_end);
        group.clear();
    }
}

/// Makes a group durable and passes the turn on; `false`: the other thread has failed.
fn commit(shared: &Shared, disk: &impl Disk, number: u64, group: &Group) -> Result<bool, StoreError> {
    let place = disk.place(number, group, &shared.counters)?;
    let write_through = place == Place::WriteThrough;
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

/// For tests: a disk that is a function, and takes one group at a time.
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
