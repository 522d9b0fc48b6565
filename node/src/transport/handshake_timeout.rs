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
    let (mut steps, mut late_steps) = (0, 0);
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
