//! The clients of a run on real processes: all at once, each a task of its own.

use anyhow::Context;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::drive::drive;
use super::stop::Stop;
use super::system::{Client, System};
use crate::recorder::{Recorder, RecorderError};
use hearsay_engine::Undone;
use hearsay_engine::load::{Load, operations_by_client};
use hearsay_plan::Plan;

/// Runs all clients until they are done or have a reason to stop.
///
/// # Errors
/// A client's task ended.
pub(super) async fn run<S: System>(
    load: &Load,
    plan: &Plan,
    system: &S,
    recorder: &Recorder,
    stop: &watch::Receiver<Option<Stop>>,
) -> anyhow::Result<Undone> {
    let mut clients = JoinSet::new();
    for (client, operations) in operations_by_client(plan) {
        let client = system.client((u64::from(client), load.slots()), load.settings(), operations);
        clients.spawn(drive(client, recorder.clone(), recorder.start(), load.timeout(), stop.clone()));
    }
    let mut undone = Undone::default();
    while let Some(ended) = clients.join_next().await {
        match ended.context("a client task stopped unexpectedly")? {
            Ok(client) => {
                undone.skipped += client.skipped();
                undone.remaining += client.remaining() as u64;
            }
            // Everybody hears of it through the recorder itself.
            Err(RecorderError::Write { .. } | RecorderError::Overflow { .. }) => {}
        }
    }
    Ok(undone)
}
