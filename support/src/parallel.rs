//! A parallel map whose result does not depend on the number of threads.
//!
//! The results are in the order of the items, whichever thread finishes first. With one thread, the
//! work runs on the caller's thread and no thread is started.

use std::panic::resume_unwind;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{iter, thread};

/// Does the work on every item, `threads` at a time; the results are in the order of the items.
pub fn map<T: Sync, R: Send>(items: &[T], threads: u64, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let threads = usize::try_from(threads).unwrap_or(usize::MAX).min(items.len());
    if threads <= 1 {
        return items.iter().map(work).collect();
    }
    let results: Vec<Mutex<Option<R>>> = items.iter().map(|_| Mutex::new(None)).collect();
    for_each_place(items.len(), threads, &|at| {
        let result = work(&items[at]);
        *results[at].lock().expect("one thread has each place") = Some(result);
    });
    results.into_iter().map(|result| result.into_inner().ok().flatten().expect("all work is done")).collect()
}

/// Not generic, so that what starts threads is compiled once.
fn for_each_place(places: usize, threads: usize, work: &(dyn Fn(usize) + Sync)) {
    let next = AtomicUsize::new(0);
    let work_on =
        || iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed)).take_while(|at| *at < places).for_each(work);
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
    fn whoever_is_faster_the_order_stays() {
        // One thread has the items 0 and 2, the other one 1: none of them goes on before the next one is begun.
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
    fn a_panic_of_the_work_is_one_of_the_caller() {
        map(&[1, 2, 3], 2, |item| assert!(*item != 3, "the work on {item}"));
    }
}
