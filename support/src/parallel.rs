//! A parallel map and a pipeline whose results do not depend on the number of threads.
//!
//! The results are in the order of the items, whichever thread finishes first. With one thread, the
//! work runs on the caller's thread and no thread is started.

#![expect(clippy::disallowed_methods, reason = "the results are returned in order, so they stay deterministic")]

use std::collections::VecDeque;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, Sender, SyncSender};
use std::sync::{Arc, Mutex};
use std::{iter, thread};

/// Applies `work` to every item on up to `threads` threads, and keeps the order of the items.
pub fn map<T: Sync, R: Send>(items: &[T], threads: u64, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let threads = usize::try_from(threads).unwrap_or(usize::MAX).min(items.len());
    if threads <= 1 {
        return items.iter().map(work).collect();
    }
    let results: Vec<Mutex<Option<R>>> = items.iter().map(|_| Mutex::new(None)).collect();
    for_each_index(items.len(), threads, &|at| {
        let result = work(&items[at]);
        *results[at].lock().expect("each slot is filled by one thread") = Some(result);
    });
    results.into_iter().map(|result| result.into_inner().ok().flatten().expect("every item was processed")).collect()
}

/// Calls `work` for every index. It is not generic, so the threading code is compiled once.
fn for_each_index(count: usize, threads: usize, work: &(dyn Fn(usize) + Sync)) {
    let next = AtomicUsize::new(0);
    let work_on =
        || iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed)).take_while(|at| *at < count).for_each(work);
    thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work_on)).collect();
        for worker in workers {
            worker.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
    });
}

/// An item, and the channel on which it returns after the work.
type Job<T> = (T, SyncSender<T>);

/// A first-in, first-out queue that applies a function to its items on background threads.
///
/// The caller bounds the memory by limiting [`Pipeline::pending`]. It also does some of the work
/// while it waits for an item, so the pipeline works even if no thread can be started.
#[derive(Debug)]
pub struct Pipeline<T> {
    work: fn(&mut T),
    /// Dropping this sender ends the workers.
    submit: Option<Sender<Job<T>>>,
    jobs: Arc<Mutex<Receiver<Job<T>>>>,
    results: VecDeque<Receiver<T>>,
    workers: Vec<thread::JoinHandle<()>>,
}

impl<T: Send + 'static> Pipeline<T> {
    /// Starts up to `workers` threads, which end when the pipeline is dropped.
    pub fn new(workers: u64, work: fn(&mut T)) -> Pipeline<T> {
        let (submit, jobs) = mpsc::channel();
        let jobs = Arc::new(Mutex::new(jobs));

        let start = |_| {
            let jobs = Arc::clone(&jobs);
            let next = move || jobs.lock().ok()?.recv().ok();
            thread::Builder::new()
                .spawn(move || {
                    for job in iter::from_fn(next) {
                        run(job, work);
                    }
                })
                .ok()
        };
        let workers = (0..workers).filter_map(start).collect();
        Pipeline { work, submit: Some(submit), jobs, results: VecDeque::new(), workers }
    }

    /// The number of items that were pushed and not yet popped.
    pub fn pending(&self) -> usize {
        self.results.len()
    }

    /// Adds an item.
    pub fn push(&mut self, item: T) {
        let (done, result) = mpsc::sync_channel(1);
        self.results.push_back(result);
        self.submit.as_ref().and_then(|submit| submit.send((item, done)).ok()).expect("the pipeline owns both ends");
    }

    /// Returns the oldest item once the work on it is done, or `None` if there is no item.
    ///
    /// # Panics
    /// Panics if the work on the item panicked.
    pub fn pop(&mut self) -> Option<T> {
        let result = self.results.pop_front()?;
        loop {
            if let Ok(item) = result.try_recv() {
                return Some(item);
            }

            // A worker that holds the lock takes the next job itself.
            let job = self.jobs.try_lock().ok().and_then(|jobs| jobs.try_recv().ok());
            let Some(job) = job else { return Some(result.recv().expect("the worker did not panic")) };
            run(job, self.work);
        }
    }
}

impl<T> Drop for Pipeline<T> {
    fn drop(&mut self) {
        self.submit = None;
        // A panic matters only if its item is popped.
        for worker in self.workers.drain(..) {
            let _ = worker.join();
        }
    }
}

fn run<T>(job: Job<T>, work: fn(&mut T)) {
    let (mut item, done) = job;
    work(&mut item);
    // The receiver is gone only if the caller has panicked.
    let _ = done.send(item);
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::{Pipeline, map};

    #[test]
    fn a_pipeline_keeps_the_order_with_any_number_of_workers() {
        for workers in [0, 1, 4] {
            let mut pipeline = Pipeline::new(workers, |item: &mut u64| *item *= 2);
            for item in 0..100 {
                pipeline.push(item);
            }
            assert!((0..90).all(|item| pipeline.pop() == Some(item * 2)));
            assert_eq!(pipeline.pending(), 10);
        }
    }

    #[test]
    fn results_are_in_the_order_of_the_items() {
        let items: Vec<u64> = (0..1_000).collect();
        // Early items take longest, so that they end last.
        let slow =
            |item: &u64| (0..(1_000 - item) * 20).fold(*item, |sum, step| sum.wrapping_mul(31).wrapping_add(step));
        let expected: Vec<u64> = items.iter().map(slow).collect();
        for threads in [0, 1, 2, 7, 5_000] {
            assert_eq!(map(&items, threads, slow), expected, "{threads} threads");
        }
        assert!(map(&[] as &[u64], 4, slow).is_empty());
    }

    #[test]
    fn order_is_kept_when_threads_interleave() {
        // One thread gets items 0 and 2, and the other gets item 1. Each item waits for the next to
        // start.
        let first = Barrier::new(2);
        let second = Barrier::new(2);
        let work = |item: &u64| {
            if *item < 2 {
                first.wait();
            }
            if *item > 0 {
                second.wait();
            }
            *item
        };
        assert_eq!(map(&[0, 1, 2], 2, work), [0, 1, 2]);
    }

    #[test]
    #[should_panic(expected = "the work on 3")]
    fn worker_panic_propagates_to_the_caller() {
        map(&[1, 2, 3], 2, |item| assert!(*item != 3, "the work on {item}"));
    }
}
