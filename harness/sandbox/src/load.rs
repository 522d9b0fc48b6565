//! The clients of a run on real processes: all at once, each a task of its own.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context;
use hearsay_checkers::EventType;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::drive::drive;
use super::stop::Stop;
use super::system::{Client, System};
use crate::recorder::{Recorder, RecorderError};
use hearsay_engine::Undone;
use hearsay_engine::client::Next;
use hearsay_engine::final_reads::reads;
use hearsay_engine::load::{Load, keys_of, operations_by_client};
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

/// Reads every key of the plan through every node, or through many.
///
/// # Errors
/// The recorder has stopped.
pub(super) async fn final_reads<S: System>(
    load: &Load,
    plan: &Plan,
    system: &S,
    recorder: &Recorder,
) -> anyhow::Result<()> {
    let keys = keys_of(plan);
    let mut readers = JoinSet::new();
    for (node, slot) in load.readers() {
        let (settings, operations) = reads(slot, load.final_settings(), node, &keys);
        let client = system.client((slot, load.slots()), settings, operations);
        readers.spawn(read_all(client, keys.clone(), recorder.clone(), load.timeout()));
    }
    while let Some(ended) = readers.join_next().await {
        ended.context("a reader task stopped unexpectedly")??;
    }
    Ok(())
}

/// Lets a client read what nobody has answered it yet.
///
/// # Errors
/// The recorder has stopped.
async fn read_all<C: Client>(
    mut client: C,
    mut unanswered: BTreeSet<String>,
    recorder: Recorder,
    timeout: Duration,
) -> Result<(), RecorderError> {
    loop {
        match client.next(recorder.now()) {
            Next::Done => return Ok(()),
            Next::Wait { .. } => unreachable!("every read is due since the start of the run"),
            Next::Start((invocation, call)) => {
                let key = invocation.key().to_owned();
                if !unanswered.contains(&key) {
                    client.withdraw();
                    continue;
                }
                recorder.record(invocation)?;
                let completion = client.call(call, timeout).await;
                if completion.kind() == EventType::Ok {
                    unanswered.remove(&key);
                }
                recorder.record(completion)?;
            }
        }
    }
}
