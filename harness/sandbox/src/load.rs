//! Runs the clients of a run concurrently, one task per client.

use anyhow::Context;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::drive::drive;
use super::stop::Stop;
use super::system::Client;
use super::testbed::Testbed;
use crate::recorder::{Recorder, RecorderError};
use hearsay_engine::client::Failover;
use hearsay_engine::load::{Load, operations_by_client};
use hearsay_engine::{Pace, UnstartedOperations};
use hearsay_plan::Plan;

/// Runs all clients until they finish or are stopped, and counts the operations that never started.
///
/// # Errors
/// Returns an error if a client's task panics or is canceled.
pub(super) async fn run<T: Testbed>(
    plan: &Plan,
    pace: &Pace,
    failover: Option<&Failover>,
    testbed: &T,
    recorder: &Recorder,
    stop: &watch::Receiver<Option<Stop>>,
) -> anyhow::Result<UnstartedOperations> {
    let load = Load::from_plan(plan);
    let mut clients = JoinSet::new();
    for (client, mut operations) in operations_by_client(plan) {
        let session = |slot| testbed.client((slot, load.slots()), load.settings(), std::mem::take(&mut operations));
        let mut sessions: Vec<_> = load.session_slots(client).map(session).collect();
        for schedule in sessions.iter_mut().filter_map(Client::schedule) {
            schedule.set_failover(failover);
            schedule.follow(pace, client);
        }
        clients.spawn(drive(sessions, recorder.clone(), load.timeout(), stop.clone()));
    }
    let mut undone = UnstartedOperations::default();
    while let Some(ended) = clients.join_next().await {
        match ended.context("a client task stopped unexpectedly")? {
            Ok(client) => {
                undone.skipped += client.skipped;
                undone.remaining += client.remaining;
            }
            // The recorder reports its own failure to the run.
            Err(RecorderError::Write { .. } | RecorderError::Overflow { .. }) => {}
        }
    }
    Ok(undone)
}
