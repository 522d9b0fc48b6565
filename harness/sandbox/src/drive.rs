//! The loop that runs one client: wait, record the invocation, send the request, record the
//! completion.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;

use hearsay_engine::UnstartedOperations;
use hearsay_engine::client::{Next, Sessions};
use hearsay_plan::PlannedOperation;
use tokio::sync::watch;

use super::stop::Stop;
use super::system::Client;
use crate::recorder::{Line, Recorder, RecorderError};

/// Runs a client until it has no operations left or is stopped. Open operations always complete first.
/// `clients` has one element for each session, and the first element holds the planned operations.
///
/// # Errors
/// Returns an error if the recorder has stopped. A request is never sent without being recorded.
pub(super) async fn drive<C: Client>(
    mut clients: Vec<C>,
    recorder: Recorder,
    timeout: Duration,
    mut stop: watch::Receiver<Option<Stop>>,
) -> Result<UnstartedOperations, RecorderError> {
    let mut operations = VecDeque::new();
    swap_operations(&mut clients[0], &mut operations);
    let mut sessions = Sessions::new(clients.len());
    let mut free: BTreeMap<usize, C> = clients.into_iter().enumerate().collect();
    let mut calls = FuturesUnordered::new();

    loop {
        let now = recorder.now();
        let is_stopped = stop.borrow_and_update().is_some();
        let wake_at = match sessions.first_free() {
            None => None,
            Some(_) if is_stopped => None,
            Some((_, from)) if from > now => Some(from),
            Some((session, _)) => {
                let client = free.get_mut(&session).expect("the session is free");
                swap_operations(client, &mut operations);
                let next = client.next(now);
                swap_operations(client, &mut operations);
                match next {
                    Next::Done => None,
                    Next::Wait { until } => Some(until),
                    Next::Start((invocation, call)) => {
                        recorder.record(invocation)?;
                        sessions.begin(session, now);
                        let mut client = free.remove(&session).expect("the session is free");
                        calls.push(async move { (send(&mut client, call, timeout).await, session, client) });
                        continue;
                    }
                }
            }
        };

        let due = recorder.start() + Duration::from_nanos(wake_at.unwrap_or(now));
        tokio::select! {
            biased;
            Some((completion, session, mut client)) = calls.next() => {
                if let Some(schedule) = client.schedule() {
                    schedule.report_result(completion.summary(), recorder.now());
                }
                recorder.record(completion)?;
                sessions.end(session);
                free.insert(session, client);
            }
            () = tokio::time::sleep_until(due.into()), if wake_at.is_some() => {}
            Ok(()) = stop.changed(), if wake_at.is_some() => {}
            else => break,
        }
    }

    let remaining = operations.len() + free.values().map(C::remaining).sum::<usize>();
    Ok(UnstartedOperations { skipped: free.values().map(C::skipped).sum(), remaining: remaining as u64 })
}

/// Makes a call. All clients share one address, so a client in a remote zone adds its latency itself.
async fn send<C: Client>(client: &mut C, call: C::Call, timeout: Duration) -> Line {
    let detour_ns = client.schedule().map(|schedule| schedule.detour_ns()).filter(|detour| *detour != [0; 2]);
    let Some([request_ns, response_ns]) = detour_ns else { return client.call(call, timeout).await };
    tokio::time::sleep(Duration::from_nanos(request_ns)).await;
    let completion = client.call(call, timeout).await;
    tokio::time::sleep(Duration::from_nanos(response_ns)).await;
    completion
}

fn swap_operations(client: &mut impl Client, operations: &mut VecDeque<PlannedOperation>) {
    if let Some(schedule) = client.schedule() {
        schedule.swap_operations(operations);
    }
}
