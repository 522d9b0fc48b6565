//! Lets concurrent callers share one health check of a node.
//!
//! Every fault whose recovery is still unverified asks for the same check, and each check may start a
//! client program. Without sharing, a run with many faults would overload the machine.

use std::time::Duration;

use hearsay_faults::ActionError;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The longest wait for another caller, whose check may hang.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The start time and the result of the latest check.
#[derive(Default)]
pub(crate) struct SharedCheck(Mutex<Option<(Instant, Result<(), ActionError>)>>);

impl SharedCheck {
    /// Returns the result of a check that began after this call.
    pub(crate) async fn run(&self, check: impl Future<Output = Result<(), ActionError>>) -> Result<(), ActionError> {
        let called = Instant::now();
        let Ok(mut latest) = tokio::time::timeout(WAIT_MAX, self.0.lock()).await else { return check.await };
        match &*latest {
            Some((began, result)) if *began > called => result.clone(),
            _ => latest.insert((Instant::now(), check.await)).1.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn callers_share_only_a_check_that_began_after_their_calls() {
        let shared = SharedCheck::default();
        let count = Cell::new(0);
        let check = async || {
            count.set(count.get() + 1);
            tokio::time::sleep_until(Instant::now() + Duration::from_millis(100)).await;
            Err(ActionError(count.get().to_string()))
        };
        let results = futures::future::join_all((0..4).map(|_| shared.run(check()))).await;
        assert_eq!(results, ["1", "2", "2", "2"].map(|number| Err(number.into())));
    }
}
