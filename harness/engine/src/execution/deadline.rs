//! The deadline of every wait, and the loop that polls until it.
//!
//! Times are in nanoseconds. The time for which the machine delays a run does not count toward a deadline.

use std::cell::Cell;
use std::convert::Infallible;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use hearsay_plan::Plan;
use hearsay_support::NS_PER_MS;

/// The time of a run.
pub trait Clock {
    /// Returns the current time.
    fn now(&self) -> u64;
    /// Completes at this time.
    fn sleep_until(&self, time: u64) -> LocalBoxFuture<'_, ()>;
    /// Returns the time by which the delays so far extend a deadline that is `limit` after `began`.
    fn extension(&self, began: u64, limit: u64) -> u64;
}

/// The pauses between the rounds of a poll.
#[derive(Clone, Copy, Debug)]
pub enum Pauses {
    /// Equal pauses.
    Every(Duration),
    /// Equal pauses, one of which ends at the deadline.
    UpToDeadline(Duration),
    /// Pauses that double up to this maximum, one of which ends at the deadline.
    Doubling(u64),
}

/// The first of the pauses that double.
const FIRST_PAUSE: u64 = 250 * NS_PER_MS;

/// The end of a wait.
pub struct Deadline<'a> {
    clock: &'a dyn Clock,
    began: Cell<u64>,
    /// The length of the wait on a machine without delays.
    pub limit: u64,
}

impl<'a> Deadline<'a> {
    /// Begins a wait.
    pub fn after(clock: &'a dyn Clock, limit: u64) -> Deadline<'a> {
        Deadline { clock, began: Cell::new(clock.now()), limit }
    }

    /// Begins a wait of the plan's `converge_within`.
    pub fn of_convergence(clock: &'a dyn Clock, plan: &Plan) -> Deadline<'a> {
        Deadline::after(clock, plan.phases.converge_within_ms * NS_PER_MS)
    }

    /// Lets the wait count from another time.
    pub(crate) fn count_from(&self, time: u64) -> &Self {
        self.began.set(time);
        self
    }

    /// Returns the time of the deadline, with its extension so far.
    pub(crate) fn end(&self) -> u64 {
        self.began.get() + self.limit + self.clock.extension(self.began.get(), self.limit)
    }

    pub(crate) fn elapsed(&self) -> u64 {
        self.clock.now().saturating_sub(self.began.get())
    }

    /// Returns the time that has counted toward the limit.
    pub fn used(&self) -> u64 {
        self.elapsed().saturating_sub(self.clock.extension(self.began.get(), self.limit))
    }

    /// Returns whether the deadline has passed.
    pub fn has_passed(&self) -> bool {
        self.used() >= self.limit
    }

    /// Waits until this much time has counted toward the limit.
    pub async fn until_used(&self, used: u64) {
        while let Some(rest @ 1..) = used.checked_sub(self.used()) {
            self.clock.sleep_until(self.clock.now() + rest).await;
        }
    }

    /// Repeats `round` until it returns a result. Its argument says whether it began after the deadline, and it must
    /// return a result soon after that.
    pub async fn poll<T>(&self, pauses: Pauses, mut round: impl AsyncFnMut(bool) -> Option<T>) -> T {
        let Ok(result) = self.try_poll(pauses, async |is_late| Ok::<_, Infallible>(round(is_late).await)).await;
        result
    }

    /// Works like [`Deadline::poll`] for a round that can fail.
    ///
    /// # Errors
    /// Returns the error of a round.
    pub async fn try_poll<T, E>(
        &self,
        pauses: Pauses,
        mut round: impl AsyncFnMut(bool) -> Result<Option<T>, E>,
    ) -> Result<T, E> {
        let mut doubling = FIRST_PAUSE;
        loop {
            let is_late = self.has_passed();
            if let Some(result) = round(is_late).await? {
                return Ok(result);
            }

            let used = self.used();
            let latest = if is_late { u64::MAX } else { self.limit };
            let next = match pauses {
                Pauses::Every(pause) => used + pause.as_nanos() as u64,
                Pauses::UpToDeadline(pause) => latest.min(used + pause.as_nanos() as u64),
                Pauses::Doubling(max) => latest.min(used + doubling.min(max).max(FIRST_PAUSE)),
            };
            doubling = doubling.saturating_mul(2);
            self.until_used(next).await;
        }
    }
}
