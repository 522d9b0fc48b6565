//! The loop that runs one client: wait, record the invocation, send the request, record the
//! completion.

use std::time::{Duration, Instant};

use tokio::sync::watch;

use crate::recorder::{Recorder, RecorderError};
use hearsay_engine::client::Next;

use super::stop::Stop;
use super::system::Client;

/// Runs a client until it has no operations left or is stopped, and then returns it. An open
/// operation always completes first.
///
/// # Errors
/// Returns an error if the recorder has stopped. A request is never sent without being recorded.
pub(super) async fn drive<C: Client>(
    mut client: C,
    recorder: Recorder,
    start: Instant,
    timeout: Duration,
    mut stop: watch::Receiver<Option<Stop>>,
) -> Result<C, RecorderError> {
    loop {
        if stop.borrow_and_update().is_some() {
            return Ok(client);
        }
        match client.next(recorder.now()) {
            Next::Done => return Ok(client),
            Next::Wait { until } => {
                let due = start + Duration::from_nanos(until);
                tokio::select! {
                    () = tokio::time::sleep_until(due.into()) => {}
                    _ = stop.changed() => {}
                }
            }
            Next::Start((invocation, call)) => {
                recorder.record(invocation)?;
                recorder.record(client.call(call, timeout).await)?;
            }
        }
    }
}
