//! Shares the machine's cores among the tests of one binary. Cargo runs one binary at a time.
//!
//! On an overloaded machine, real nodes miss their timeouts and verdicts become `unknown`. A test
//! therefore waits until there is capacity for its [`Load`]. The helpers that start processes call
//! [`reserve`], so a test calls it only if it needs more than they assume.

use std::cell::RefCell;
use std::sync::{Condvar, LazyLock, Mutex, MutexGuard, PoisonError};

/// The capacity of one core. A light test takes one share.
const SHARES_PER_CORE: usize = 4;

static MACHINE: LazyLock<Pool> =
    LazyLock::new(|| Pool::new(std::thread::available_parallelism().map_or(1, usize::from)));

thread_local! {
    /// libtest gives each test its own thread, so the reservation ends with the test, even after a panic.
    static HELD: RefCell<Option<Reservation<'static>>> = const { RefCell::new(None) };
}

/// The CPU time that a test needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Load {
    /// A quarter of a core, for short commands or one small cluster that mostly waits.
    Light,
    /// Half of a core, for a busy cluster or a computation.
    Medium,
    /// One core, for parallel clusters, a browser, or clients that never pause.
    Heavy,
    /// All cores, for a test that measures rates.
    Exclusive,
}

/// Waits for capacity, and keeps it until the current test ends. Does nothing if the test has
/// already reserved as much. Call it before starting any process.
pub fn reserve(load: Load) {
    // A thread without a name was started by a test, and would deadlock if it waited for that test.
    if std::thread::current().name().is_some() {
        HELD.with_borrow_mut(|held| MACHINE.raise(held, load));
    }
}

/// Waits for capacity, and runs a test. It replaces [`reserve`] in runners that reuse their threads.
pub fn run_reserved<T>(load: Load, test: impl FnOnce() -> T) -> T {
    let _reservation = MACHINE.acquire(load);
    test()
}

/// A weighted semaphore. It serves requests in order, so light tests cannot starve a heavy test.
struct Pool {
    capacity: usize,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    used_shares: usize,
    requests: u64,
    served_requests: u64,
}

impl Pool {
    fn new(cores: usize) -> Pool {
        Pool { capacity: cores * SHARES_PER_CORE, state: Mutex::default(), changed: Condvar::new() }
    }

    fn shares(&self, load: Load) -> usize {
        match load {
            Load::Light => 1,
            Load::Medium => SHARES_PER_CORE / 2,
            Load::Heavy => SHARES_PER_CORE,
            Load::Exclusive => self.capacity,
        }
    }

    fn acquire(&self, load: Load) -> Reservation<'_> {
        let shares = self.shares(load);
        let mut state = self.lock();
        let ticket = state.requests;
        state.requests += 1;

        while state.served_requests != ticket || state.used_shares + shares > self.capacity {
            state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }

        state.served_requests += 1;
        state.used_shares += shares;
        self.changed.notify_all();
        Reservation { pool: self, load }
    }

    /// Replaces a reservation that is smaller than `load`.
    fn raise<'a>(&'a self, held: &mut Option<Reservation<'a>>, load: Load) {
        // Tests that kept their shares while they wait for more could deadlock.
        drop(held.take_if(|reservation| reservation.load < load));
        held.get_or_insert_with(|| self.acquire(load));
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Reservation<'a> {
    pool: &'a Pool,
    load: Load,
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.pool.lock().used_shares -= self.pool.shares(self.load);
        self.pool.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::thread;

    use super::*;

    #[test]
    fn a_light_test_does_not_overtake_a_waiting_heavy_test() {
        let pool = &Pool::new(1);
        let order = &Mutex::new(Vec::new());

        thread::scope(|scope| {
            let _running = pool.acquire(Load::Light);
            for (load, requests) in [(Load::Heavy, 2), (Load::Light, 3)] {
                scope.spawn(move || {
                    let _reservation = pool.acquire(load);
                    order.lock().unwrap().push(load);
                });
                while pool.lock().requests < requests {
                    thread::yield_now();
                }
            }
            assert_eq!(pool.lock().used_shares, 1);
        });

        assert_eq!(*order.lock().unwrap(), [Load::Heavy, Load::Light]);
    }

    #[test]
    fn tests_that_fill_the_machine_can_all_raise_their_reservations() {
        let pool = Pool::new(2);
        let full = Barrier::new(2);
        let test = || {
            let mut held = Some(pool.acquire(Load::Heavy));
            full.wait();

            for load in [Load::Exclusive, Load::Light] {
                pool.raise(&mut held, load);
                assert_eq!(pool.lock().used_shares, pool.capacity);
            }
        };

        thread::scope(|scope| {
            scope.spawn(test);
            scope.spawn(test);
        });
    }

    #[test]
    fn a_reservation_covers_the_threads_of_a_test_and_ends_when_it_fails() {
        let test = thread::Builder::new().name("test".to_owned()).spawn(|| {
            reserve(Load::Exclusive);
            thread::spawn(|| reserve(Load::Light)).join().unwrap();
            panic!("the test fails");
        });

        assert!(test.unwrap().join().is_err());
        assert_eq!(MACHINE.lock().requests, 1);
        assert_eq!(MACHINE.lock().used_shares, 0);
    }
}
