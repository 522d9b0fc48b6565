//! Tests of group commit: ordering, failures, and two groups in flight.

use std::collections::BTreeMap;
use std::sync::mpsc;
use std::time::Duration;

use super::*;

fn batch(key: u8) -> WriteBatch {
    WriteBatch { puts: vec![(vec![key], vec![])], deletes: vec![] }
}

/// A committer whose disk finishes each group only when the test allows it.
struct Gated {
    committer: Committer,
    begun: mpsc::Receiver<usize>,
    allow: mpsc::Sender<bool>,
    counters: Arc<Counters>,
}

impl Gated {
    fn new() -> Gated {
        let (began, begun) = mpsc::channel();
        let (allow, allowed) = mpsc::channel();
        let counters = Arc::new(Counters::default());
        let committer = Committer::start_with(
            Arc::clone(&counters),
            SerialDisk::new(move |group: &Group| {
                began.send(group.len()).unwrap();
                match allowed.recv() {
                    Ok(true) => Ok(()),
                    _ => Err(StoreError::Directory("disk".into(), std::io::ErrorKind::StorageFull.into())),
                }
            }),
        );
        Gated { committer: committer.unwrap(), begun, allow, counters }
    }

    fn append(&mut self, batches: u8) -> Vec<Ticket> {
        let tickets = (0..batches).map(|key| self.committer.append(&batch(key))).collect();
        self.committer.submit();
        tickets
    }
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().build().unwrap()
}

#[test]
fn the_next_group_accumulates_during_a_commit() {
    let mut gated = Gated::new();
    let first = gated.append(1)[0];
    assert_eq!(gated.begun.recv(), Ok(1));
    let later = gated.append(4);
    assert!(!gated.committer.is_durable(first));
    gated.allow.send(true).unwrap();
    assert_eq!(gated.begun.recv(), Ok(4), "batches queued during the first commit go into the second");
    runtime().block_on(gated.committer.progress());
    assert!(gated.committer.is_durable(first));
    assert!(!gated.committer.is_durable(later[0]));
    gated.allow.send(true).unwrap();
    gated.committer.finish().unwrap();
    assert!(gated.committer.is_durable(later[3]));
    assert_eq!((gated.counters.store_commits.count(), gated.counters.store_batches.count()), (2, 5));
}

#[test]
fn after_a_failure_nothing_becomes_durable() {
    let mut gated = Gated::new();
    let first = gated.append(1)[0];
    assert_eq!(gated.begun.recv(), Ok(1));
    let second = gated.append(1)[0];
    gated.allow.send(false).unwrap();
    drop(gated.allow);
    runtime().block_on(gated.committer.progress());
    assert!(gated.committer.finish().is_err());
    assert!(!gated.committer.is_durable(first) && !gated.committer.is_durable(second));
}

/// A disk that accepts two groups at a time and finishes each when the test allows its number.
#[derive(Clone, Default)]
struct Paired(Arc<(Mutex<PairedState>, Condvar)>);

#[derive(Default)]
struct PairedState {
    /// The number, `durable_end` and batch count of each write that has started.
    begun: Vec<(u64, u64, usize)>,
    allowed: BTreeMap<u64, bool>,
    durable_end: Vec<u64>,
}

impl Disk for Paired {
    fn next(&self) -> u64 {
        5
    }
    fn place(&self, _number: u64, _group: &Group, _counters: &Counters) -> Result<Place, StoreError> {
        Ok(Place::Segment(0))
    }
    fn write(&self, number: u64, durable_end: u64, _place: Place, group: &Group) -> Result<(), StoreError> {
        let (state, changed) = &*self.0;
        let mut state = lock(state);
        state.begun.push((number, durable_end, group.len()));
        changed.notify_all();
        let state = changed.wait_while(state, |state| !state.allowed.contains_key(&number)).unwrap();
        match state.allowed[&number] {
            true => Ok(()),
            false => Err(StoreError::Directory("disk".into(), std::io::ErrorKind::StorageFull.into())),
        }
    }
    fn note_durable(&self, durable_end: u64) {
        let (state, changed) = &*self.0;
        lock(state).durable_end.push(durable_end);
        changed.notify_all();
    }
}

impl Paired {
    fn start() -> (Paired, Committer) {
        let disk = Paired::default();
        (disk.clone(), Committer::start_with(Arc::default(), disk).unwrap())
    }

    fn finish(&self, number: u64, succeeds: bool) {
        lock(&self.0.0).allowed.insert(number, succeeds);
        self.0.1.notify_all();
    }

    /// Waits until `wanted` returns a value for the disk's state.
    fn until<T>(&self, wanted: impl Fn(&PairedState) -> Option<T>) -> T {
        let state = lock(&self.0.0);
        let within = Duration::from_secs(60);
        let (state, _) = self.0.1.wait_timeout_while(state, within, |state| wanted(state).is_none()).unwrap();
        wanted(&state).expect("timed out waiting for the condition")
    }

    /// Waits for the write with this index to start, and returns its entry in `begun`.
    fn begun(&self, index: usize) -> (u64, u64, usize) {
        self.until(|state| state.begun.get(index).copied())
    }
}

fn append(committer: &mut Committer, batches: u8) -> Ticket {
    let last = (0..batches).map(|key| committer.append(&batch(key))).last().unwrap();
    committer.submit();
    last
}

#[test]
fn two_groups_in_flight_become_durable_in_order() {
    let (disk, mut committer) = Paired::start();
    let first = append(&mut committer, 3);
    assert_eq!(disk.begun(0), (5, 5, 3));
    let second = append(&mut committer, 2);
    assert_eq!(disk.begun(1), (6, 5, 2), "the group records that its predecessor is not durable");
    let third = append(&mut committer, 1);
    disk.finish(6, true);
    assert_eq!(disk.until(|state| state.durable_end.first().copied()), 5, "no prefix of the groups is durable");
    assert!(!committer.is_durable(first) && !committer.is_durable(second));
    assert_eq!(lock(&disk.0.0).begun.len(), 2, "the third waits for the first, though the second is done");
    disk.finish(5, true);
    runtime().block_on(committer.progress());
    assert!(committer.is_durable(first) && committer.is_durable(second) && !committer.is_durable(third));
    assert_eq!(disk.begun(2), (7, 7, 1));
    disk.finish(7, true);
    committer.finish().unwrap();
    assert!(committer.is_durable(third));
}

#[test]
fn a_group_records_that_its_predecessor_is_durable() {
    let (disk, mut committer) = Paired::start();
    for number in 5..9 {
        let ticket = append(&mut committer, 1);
        assert_eq!(disk.begun(number - 5), (number as u64, number as u64, 1));
        disk.finish(number as u64, true);
        while !committer.is_durable(ticket) {
            runtime().block_on(committer.progress());
        }
    }
    committer.finish().unwrap();
}

#[test]
fn groups_after_a_failed_group_never_become_durable() {
    let (disk, mut committer) = Paired::start();
    let first = append(&mut committer, 1);
    disk.begun(0);
    let second = append(&mut committer, 1);
    disk.begun(1);
    let third = append(&mut committer, 1);
    disk.finish(6, true);
    disk.until(|state| state.durable_end.first().copied());
    disk.finish(5, false);
    assert!(committer.finish().is_err());
    assert!([first, second, third].iter().all(|ticket| !committer.is_durable(*ticket)));
    assert_eq!(lock(&disk.0.0).begun.len(), 2, "no group started after the failed group");
}

#[test]
fn a_group_before_a_failed_group_still_becomes_durable() {
    let (disk, mut committer) = Paired::start();
    let first = append(&mut committer, 1);
    disk.begun(0);
    let second = append(&mut committer, 1);
    disk.begun(1);
    disk.finish(6, false);
    while !lock(&committer.shared.state).failed {
        std::thread::yield_now();
    }
    disk.finish(5, true);
    assert!(committer.finish().is_err());
    assert!(committer.is_durable(first) && !committer.is_durable(second));
}

#[test]
fn both_threads_exit_when_the_last_batch_races_with_finish() {
    for _ in 0..500 {
        let mut committer = Committer::start_with(Arc::default(), SerialDisk::new(|_: &Group| Ok(()))).unwrap();
        let ticket = append(&mut committer, 1);
        committer.finish().unwrap();
        assert!(committer.is_durable(ticket));
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_commit_thread_has_short_slices_that_its_children_do_not_inherit() {
    let slice = || uapi::sched_getattr(0, 0).unwrap().sched_runtime;
    let (sender, receiver) = mpsc::channel();
    let disk = SerialDisk::new(move |_: &Group| {
        sender.send((slice(), std::thread::spawn(slice).join().unwrap())).unwrap();
        Ok(())
    });
    let mut committer = Committer::start_with(Arc::default(), disk).unwrap();
    append(&mut committer, 1);
    committer.finish().unwrap();
    let (ours, started) = receiver.recv().unwrap();
    // Kernels before 6.12 have no per-thread slices and report 0.
    assert!(ours == SLICE_NS || ours == 0, "{ours} ns");
    assert_eq!(started, slice());
}
