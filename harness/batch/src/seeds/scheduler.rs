//! Executes the jobs of a batch on a fixed number of threads.
//!
//! A [`Coordinator`] chooses the jobs and receives their results. It stays on the calling thread, so
//! it needs no locks.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Mutex, mpsc};
use std::time::Duration;
use std::{iter, thread};

/// The longest time between two calls of [`Coordinator::receive`].
const TICK: Duration = Duration::from_millis(200);

/// Chooses the jobs of a batch, and records their results.
pub(super) trait Coordinator {
    type Job: Send;
    type Message: Send;

    /// Returns the next job. The batch ends when there is none and all earlier jobs have ended.
    fn next_job(&mut self) -> Option<Self::Job>;

    /// Receives a message from a job, or `None` if no message has arrived for a while. `unfinished` is
    /// the number of jobs that are running or queued.
    fn receive(&mut self, message: Option<Self::Message>, unfinished: usize);
}

/// The number of jobs that can be unfinished.
#[derive(Clone, Copy, Debug)]
pub(super) struct Capacity {
    pub(super) threads: usize,
    /// The number of further jobs that keep the threads busy while the coordinator handles a message.
    /// With 0, the coordinator has seen the last message of a job before it chooses the successor.
    pub(super) queued: usize,
}

enum Event<M> {
    Sent(M),
    Ended(thread::Result<M>),
}

/// Executes all jobs of a coordinator. `work` returns the last message of a job, and can send
/// earlier messages through its second argument.
///
/// # Panics
/// If a job panics, no further job is chosen. The panic continues after the other jobs have ended.
pub(super) fn run<C: Coordinator>(
    coordinator: &mut C,
    capacity: Capacity,
    work: impl Fn(C::Job, &dyn Fn(C::Message)) -> C::Message + Sync,
) {
    let (submit, queue) = mpsc::channel();
    let queue = Mutex::new(queue);
    let (sender, events) = mpsc::channel();
    let send = |event| sender.send(event).expect("the receiver outlives the threads");
    let serve = || {
        for job in iter::from_fn(|| queue.lock().ok()?.recv().ok()) {
            let execute = || work(job, &|message| send(Event::Sent(message)));
            send(Event::Ended(catch_unwind(AssertUnwindSafe(execute))));
        }
    };

    let first_panic = thread::scope(|scope| {
        // The threads end when this sender is dropped, which also happens if the coordinator panics.
        let submit = submit;
        let mut threads = 0;
        let mut unfinished = 0;
        let mut first_panic = None;
        loop {
            while unfinished < capacity.threads + capacity.queued && first_panic.is_none() {
                let Some(job) = coordinator.next_job() else { break };
                submit.send(job).expect("the queue outlives the sender");
                unfinished += 1;
                if threads < unfinished.min(capacity.threads) {
                    scope.spawn(serve);
                    threads += 1;
                }
            }
            if unfinished == 0 {
                return first_panic;
            }

            let message = match events.recv_timeout(TICK) {
                Ok(Event::Sent(message)) => Some(message),
                Ok(Event::Ended(result)) => {
                    unfinished -= 1;
                    result.map_err(|panic| _ = first_panic.get_or_insert(panic)).ok()
                }
                Err(_) => None,
            };
            coordinator.receive(message, unfinished);
        }
    });
    if let Some(panic) = first_panic {
        resume_unwind(panic);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::ops::Range;
    use std::sync::Barrier;

    use super::*;

    struct Numbers {
        jobs: Range<u32>,
        received: Vec<u32>,
        unfinished_max: usize,
    }

    impl Numbers {
        fn new(jobs: Range<u32>) -> Numbers {
            Numbers { jobs, received: Vec::new(), unfinished_max: 0 }
        }
    }

    impl Coordinator for Numbers {
        type Job = u32;
        type Message = u32;

        fn next_job(&mut self) -> Option<u32> {
            self.jobs.next()
        }

        fn receive(&mut self, message: Option<u32>, unfinished: usize) {
            self.received.extend(message);
            self.unfinished_max = self.unfinished_max.max(unfinished);
        }
    }

    #[test]
    fn every_message_arrives_and_the_limits_hold() {
        let mut numbers = Numbers::new(0..30);
        let threads = Mutex::new(BTreeSet::new());
        let all_running = Barrier::new(3);

        run(&mut numbers, Capacity { threads: 3, queued: 2 }, |job, send| {
            threads.lock().unwrap().insert(format!("{:?}", thread::current().id()));
            send(job + 30);
            all_running.wait();
            job
        });

        numbers.received.sort_unstable();
        assert_eq!(numbers.received, Vec::from_iter(0..60));
        assert_eq!(numbers.unfinished_max, 5);
        assert_eq!(threads.into_inner().unwrap().len(), 3);
    }

    #[test]
    fn a_panic_ends_the_batch_after_the_queued_jobs() {
        let mut numbers = Numbers::new(0..30);
        let work = |job, _: &dyn Fn(u32)| if job == 2 { panic!("the job fails") } else { job };

        let result = catch_unwind(AssertUnwindSafe(|| run(&mut numbers, Capacity { threads: 1, queued: 1 }, work)));

        assert_eq!(result.unwrap_err().downcast_ref(), Some(&"the job fails"));
        assert_eq!(numbers.received, [0, 1, 3]);
    }
}
