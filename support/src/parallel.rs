//! A parallel map whose result does not depend on the number of threads.
//!
//! The results are in the order of the items, whichever thread finishes first. With one thread, the
//! work runs on the caller's thread and no thread is started.

use std::panic::resume_unwind;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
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
        *results[at].lock().expect("one thread has each place") = Some(result);
    });
    results.into_iter().map(|result| result.into_inner().ok().flatten().expect("all work is done")).collect()
}

/// Calls `work` for every index. It is not generic, so the threading code is compiled once.
fn for_each_index(count: usize, threads: usize, work: &(dyn Fn(usize) + Sync)) {
    let next = AtomicUsize::new(0);
    let work_on =
        || iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed)).take_while(|at| *at < count).for_each(work);
    thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work_on)).collect();
        workers.into_iter().for_each(|worker| worker.join().unwrap_or_else(|panic| resume_unwind(panic)));
    });
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::map;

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
        let (first, second) = (Barrier::new(2), Barrier::new(2));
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
