//! The timeout of a handshake, which does not count the time in which this process is starved of CPU.
//!
//! On an overloaded machine, a fixed timeout abandons handshakes after most of their work is done. Their
//! repetitions then keep the machine overloaded.

use std::pin::pin;
use std::time::Duration;

use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout_at};

use super::settings::HANDSHAKE_TIMEOUT;

/// The number of steps into which the timeout is divided.
const STEPS: u32 = 4;
/// A step that ends this late shows that the process waits for a CPU.
const LATE: Duration = Duration::from_millis(20);
/// The number of late steps that do not count.
const LATE_STEPS_MAX: u32 = 16;

/// Waits for `handshake` until its timeout.
pub(super) async fn await_handshake<T>(handshake: impl Future<Output = T>) -> Result<T, Elapsed> {
    let mut handshake = pin!(handshake);
    let mut steps = 0;
    let mut late_steps = 0;
    loop {
        let due = Instant::now() + HANDSHAKE_TIMEOUT / STEPS;
        let result = timeout_at(due, &mut handshake).await;
        if due.elapsed() >= LATE && late_steps < LATE_STEPS_MAX {
            late_steps += 1;
        } else {
            steps += 1;
        }

        if result.is_ok() || steps == STEPS {
            return result;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, poll_fn};
    use std::task::Poll;

    use super::*;

    /// Counts the steps until a silent handshake times out, if each step ends `lateness` after it is due.
    async fn steps_until_timeout(lateness: Duration) -> Option<u32> {
        let mut waiting = pin!(await_handshake(pending::<()>()));
        for step in 0..100 {
            if poll_fn(|context| Poll::Ready(waiting.as_mut().poll(context).is_ready())).await {
                return Some(step);
            }
            tokio::time::advance(HANDSHAKE_TIMEOUT / STEPS + lateness).await;
        }
        None
    }

    #[tokio::test(start_paused = true)]
    async fn starvation_extends_the_timeout_up_to_a_limit() {
        assert_eq!(steps_until_timeout(LATE / 4).await, Some(STEPS));
        assert_eq!(steps_until_timeout(LATE).await, Some(STEPS + LATE_STEPS_MAX));
    }
}
