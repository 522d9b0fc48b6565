//! Performs the final reads of a run on real processes.
//!
//! Hearsay's own nodes report when they have converged, so one round of reads is enough. Another
//! system can only be observed through its reads. They are repeated, and recorded like any other
//! operation, until they show the expected state or `converge_within` has passed.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::Context;
use hearsay_checkers::EventType;
use hearsay_engine::client::Next;
use hearsay_engine::final_reads::{checks_final_state, is_data_missing, reads};
use hearsay_engine::load::{Load, keys_of};
use hearsay_engine::store::{RunDirectory, load_case};
use hearsay_plan::Plan;
use tokio::task::JoinSet;

use crate::recorder::{Recorder, RecorderError};
use crate::system::{Client, System};

/// The pause after the first round. It doubles with each round, up to an eighth of the deadline.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
/// An upper bound on the number of rounds. The pauses reach any deadline in fewer.
const ROUNDS_MAX: u64 = 32;

/// Reads every key of the plan through every node, or through a sample of a large cluster.
///
/// # Errors
/// Returns an error if the history cannot be written or read back.
pub(crate) async fn run<S: System>(
    plan: &Plan,
    directory: &RunDirectory,
    system: &S,
    recorder: &Recorder,
) -> anyhow::Result<()> {
    if !plan.workload.has_reads() {
        return Ok(());
    }
    let timeout = Duration::from_millis(plan.phases.converge_within_ms);
    let deadline = Instant::now() + timeout;
    system.settle().await;
    let (load, keys) = (Load::of(plan), keys_of(plan));
    let rounds = if plan.subject.is_some() { ROUNDS_MAX } else { 1 };
    let mut pause = FIRST_PAUSE;
    for round in 0..rounds {
        // The last round starts at or after the deadline, so a write that is on time is never missed.
        let is_last = round + 1 == rounds || Instant::now() >= deadline;
        let mut readers = JoinSet::new();
        for (node, slot) in load.readers() {
            let (settings, operations) = reads(slot, load.final_settings(), node, &keys);
            // Each round has its own process numbers, because a process ends with an indeterminate read.
            let slot = (slot + round * load.slots(), rounds * load.slots());
            let client = system.client(slot, settings, operations);
            readers.spawn(read_keys(client, keys.clone(), recorder.clone(), load.timeout()));
        }
        let mut all_answered = true;
        while let Some(reader) = readers.join_next().await {
            all_answered &= reader.context("a reader task stopped unexpectedly")??;
        }
        if is_last || (all_answered && shows_expected_state(plan, directory, recorder).await?) {
            break;
        }
        tokio::time::sleep_until(deadline.min(Instant::now() + pause).into()).await;
        pause = (2 * pause).min(timeout / 8).max(FIRST_PAUSE);
    }
    Ok(())
}

/// Checks the history so far, and returns whether no acknowledged data is missing.
async fn shows_expected_state(plan: &Plan, directory: &RunDirectory, recorder: &Recorder) -> anyhow::Result<bool> {
    if !checks_final_state(plan) {
        return Ok(true);
    }
    recorder.flush().await?;
    Ok(!is_data_missing(plan, &load_case(directory.path())?))
}

/// Reads each key until a read succeeds or its attempts run out. Returns whether every key was read.
async fn read_keys<C: Client>(
    mut client: C,
    mut unanswered: BTreeSet<String>,
    recorder: Recorder,
    timeout: Duration,
) -> Result<bool, RecorderError> {
    let mut failed = BTreeSet::new();
    loop {
        match client.next(recorder.now()) {
            Next::Done => return Ok(failed.is_empty()),
            Next::Wait { .. } => unreachable!("every read is due since the start of the run"),
            Next::Start((invocation, call)) => {
                let key = invocation.key().to_owned();
                if !client.chooses_final_reads() && !unanswered.contains(&key) {
                    client.withdraw();
                    continue;
                }
                recorder.record(invocation)?;
                let completion = client.call(call, timeout).await;
                if completion.kind() == EventType::Ok {
                    unanswered.remove(&key);
                    failed.remove(&key);
                } else {
                    failed.insert(key);
                }
                recorder.record(completion)?;
            }
        }
    }
}
