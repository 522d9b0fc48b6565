//! Executes jobs on threads.
//!
//! A [`Coordinator`] chooses the jobs and receives their results. It stays on the calling thread, so
//! it needs no locks.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Mutex, PoisonError, mpsc};
use std::time::{Duration, Instant};
use std::{iter, thread};

use crate::jobs::cores;
use crate::throttle::Throttle;
use crate::usage::Host;

/// The longest time between two calls of [`Coordinator::receive`].
const TICK: Duration = Duration::from_millis(200);

/// Chooses jobs, and records their results.
pub trait Coordinator {
    /// The input of a job.
    type Job: Send;
    /// A result of a job.
    type Message: Send;

    /// Returns the next job. The pool stops when there is none and all earlier jobs have ended.
    fn next_job(&mut self) -> Option<Self::Job>;

    /// Receives a message from a job, or `None` if no message has arrived for a while. `unfinished` is
    /// the number of jobs that are running or queued.
    fn receive(&mut self, message: Option<Self::Message>, unfinished: usize);
}

/// A pool of threads. It keeps its measurements from one call of [`Workers::run`] to the next.
#[derive(Debug)]
pub struct Workers {
    threads: usize,
    queued: usize,
    throttle: Option<Mutex<Throttle>>,
    created: Instant,
}

enum Event<M> {
    Sent(M),
    Ended(thread::Result<M>),
}

impl Workers {
    /// Creates a pool that runs `threads` jobs at the same time. The coordinator has seen the last message of a job
    /// before it chooses the successor.
    pub fn new(threads: usize) -> Workers {
        Workers { threads, queued: 0, throttle: None, created: Instant::now() }
    }

    /// Chooses this many further jobs in advance, which keep the threads busy while the coordinator handles a message.
    pub fn with_queue(self, queued: usize) -> Workers {
        Workers { queued, ..self }
    }

    /// If `is_throttled`, runs fewer jobs while their processes need more than the machine has.
    pub fn throttled(self, is_throttled: bool) -> Workers {
        Workers { throttle: is_throttled.then(|| Throttle::new(cores()).into()), ..self }
    }

    /// Records whether a run of a job has found the machine overloaded.
    pub fn note_run(&self, was_overloaded: bool) {
        self.with_throttle(|throttle| throttle.note_run(was_overloaded));
    }

    fn with_throttle<T>(&self, action: impl FnOnce(&mut Throttle) -> T) -> Option<T> {
        self.throttle.as_ref().map(|throttle| action(&mut throttle.lock().unwrap_or_else(PoisonError::into_inner)))
    }

    fn admits(&self, unfinished: usize) -> bool {
        let has_room = self.with_throttle(|throttle| {
            throttle.measure(&Host, self.created.elapsed());
            unfinished == 0 || throttle.admits(self.created.elapsed())
        });
        unfinished < self.threads + self.queued && has_room != Some(false)
    }

    /// Executes all jobs of a coordinator. `work` returns the last message of a job, and can send
    /// earlier messages through its second argument.
    ///
    /// # Panics
    /// If a job panics, no further job is chosen. The panic continues after the other jobs have ended.
    pub fn run<C: Coordinator>(
        &self,
        coordinator: &mut C,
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
                while self.admits(unfinished) && first_panic.is_none() {
                    let Some(job) = coordinator.next_job() else { break };
                    submit.send(job).expect("the queue outlives the sender");
                    self.with_throttle(Throttle::note_start);
                    unfinished += 1;
                    if threads < unfinished.min(self.threads) {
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
                        self.with_throttle(Throttle::note_end);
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

    /// Executes the jobs that `next_job` returns, and returns their results in the order in which they ended.
    /// After `None`, `next_job` is called again for as long as a job is running.
    pub fn collect<J: Send, R: Send>(
        &self,
        next_job: impl FnMut() -> Option<J>,
        work: impl Fn(J) -> R + Sync,
    ) -> Vec<R> {
        let mut collector = Collector { next_job, results: Vec::new() };
        self.run(&mut collector, |job, _| work(job));
        collector.results
    }
}

struct Collector<F, R> {
    next_job: F,
    results: Vec<R>,
}

impl<J: Send, R: Send, F: FnMut() -> Option<J>> Coordinator for Collector<F, R> {
    type Job = J;
    type Message = R;

    fn next_job(&mut self) -> Option<J> {
        (self.next_job)()
    }

    fn receive(&mut self, message: Option<R>, _: usize) {
        self.results.extend(message);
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

        Workers::new(3).with_queue(2).run(&mut numbers, |job, send| {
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

        let result = catch_unwind(AssertUnwindSafe(|| Workers::new(1).with_queue(1).run(&mut numbers, work)));

        assert_eq!(result.unwrap_err().downcast_ref(), Some(&"the job fails"));
        assert_eq!(numbers.received, [0, 1, 3]);
    }
}
