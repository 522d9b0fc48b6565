//! Performs the final reads of a run on a testbed.
//!
//! Hearsay's own nodes report when they have converged, so one round of reads is enough. Another
//! system can only be observed through its reads. They are repeated, and recorded like any other
//! operation, until they show the expected state or `converge_within` has passed.
//!
//! After that deadline, a reader continues only while its node responds. A healthy node may need
//! any amount of time for many keys, but a node that hangs must not cost a timeout for each key.

mod witnesses;

use std::collections::{BTreeSet, VecDeque};
use std::pin::pin;
use std::time::Duration;

use futures::future::{LocalBoxFuture, select, try_join_all};
use hearsay_checkers::{Case, EventType, Phase};
use hearsay_engine::client::{ClientSettings, Next};
use hearsay_engine::final_reads::{PHASE, final_readers, needs_final_read, reads_in_order};
use hearsay_engine::load::Load;
use hearsay_engine::store::{RunDirectory, load_case};
use hearsay_engine::{Clock, Deadline, Pauses, checks_final_state, is_data_missing, needs_witnesses};
use hearsay_plan::{Plan, PlannedOperation};
use tokio::time::Instant;

use crate::overload::{Monitor, nanoseconds};
use crate::recorder::{Line, Recorder};
use crate::system::Client;
use crate::testbed::Testbed;

/// An upper bound on the number of rounds. The pauses reach any deadline in fewer.
const ROUNDS_MAX: u64 = 32;
/// A reader of Hearsay's own nodes has one request in flight for each so many keys, up to a limit.
const KEYS_PER_LANE: u64 = 500;
const LANES_MAX: u64 = 16;
/// A reader gives up its round after this many client timeouts without a successful read. A run has
/// many retired keys, and a node that does not respond would otherwise time out on each of them.
const SILENT_TIMEOUTS_MAX: u32 = 9;
/// After the deadline, a reader may spend this many client timeouts on failed reads.
const LATE_TIMEOUTS_MAX: u32 = 2;
/// This many successful reads allow a reader one more timeout after the deadline.
const SUCCESSES_PER_TIMEOUT: u32 = 5;

/// The history of a run in progress.
pub trait LiveHistory {
    /// Returns the nanoseconds since the start of the run.
    fn now(&self) -> u64;

    /// Appends an event.
    ///
    /// # Errors
    /// Returns an error if the history cannot be written.
    fn record(&self, line: Line) -> anyhow::Result<()>;

    /// Returns the events so far.
    fn case(&self) -> impl Future<Output = anyhow::Result<Case>>;
}

struct StoredHistory<'a> {
    recorder: &'a Recorder,
    directory: &'a RunDirectory,
}

impl LiveHistory for StoredHistory<'_> {
    fn now(&self) -> u64 {
        self.recorder.now()
    }

    fn record(&self, line: Line) -> anyhow::Result<()> {
        self.recorder.record(line)?;
        Ok(())
    }

    async fn case(&self) -> anyhow::Result<Case> {
        self.recorder.flush()?;
        Ok(load_case(self.directory.path())?)
    }
}

/// The time of Tokio, with the delays that a monitor has measured.
struct ReadClock<'a> {
    origin: Instant,
    monitor: Option<&'a Monitor>,
}

impl Clock for ReadClock<'_> {
    fn now(&self) -> u64 {
        nanoseconds(self.origin.elapsed())
    }

    fn sleep_until(&self, time: u64) -> LocalBoxFuture<'_, ()> {
        Box::pin(tokio::time::sleep_until(self.origin + Duration::from_nanos(time)))
    }

    fn extension(&self, began: u64, limit: u64) -> u64 {
        let elapsed = Duration::from_nanos(self.now().saturating_sub(began));
        self.monitor.map_or(0, |monitor| nanoseconds(monitor.extension(elapsed, Duration::from_nanos(limit))))
    }
}

/// The result of one reader's round.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Round {
    /// Every key was read.
    Complete,
    Incomplete,
    /// No key was read, and the node still did not respond after the deadline.
    Silent,
}

/// Performs the final reads of a testbed.
pub(crate) async fn run<T: Testbed>(
    plan: &Plan,
    directory: &RunDirectory,
    testbed: &T,
    recorder: &Recorder,
    monitor: &Monitor,
) -> anyhow::Result<()> {
    let clock = ReadClock { origin: Instant::now(), monitor: Some(monitor) };
    let deadline = Deadline::of_convergence(&clock, plan);
    let client = |slot, settings, operations| testbed.client(slot, settings, operations);
    read_in_rounds(plan, &deadline, &StoredHistory { recorder, directory }, client, testbed.settle(&plan.lost_nodes))
        .await
}

/// Runs the final readers of a plan. `client` creates a reader, as [`System::client`](crate::System::client) does.
///
/// # Errors
/// Returns an error if the history cannot be written or read back.
pub async fn read_final_state<C: Client>(
    plan: &Plan,
    history: &impl LiveHistory,
    client: impl Fn((u64, u64), ClientSettings, VecDeque<PlannedOperation>) -> C,
) -> anyhow::Result<()> {
    let clock = ReadClock { origin: Instant::now(), monitor: None };
    read_in_rounds(plan, &Deadline::of_convergence(&clock, plan), history, client, async {}).await
}

/// `settle` waits until the nodes agree, with reads that the history omits.
async fn read_in_rounds<C: Client>(
    plan: &Plan,
    deadline: &Deadline<'_>,
    history: &impl LiveHistory,
    client: impl Fn((u64, u64), ClientSettings, VecDeque<PlannedOperation>) -> C,
    settle: impl Future<Output = ()>,
) -> anyhow::Result<()> {
    let from = history.now();
    let has_witnesses = needs_witnesses(plan);
    if has_witnesses {
        witnesses::read_witnesses(plan, deadline, history, &client).await?;
    }
    select(pin!(deadline.until_used(deadline.limit)), pin!(settle)).await;

    let load = Load::from_plan(plan);
    let readers = final_readers(plan, &needed_keys(plan, history).await?);
    let is_scanned = plan.abilities().lists_entries;
    let rounds = if is_scanned { 1 } else { ROUNDS_MAX };
    let keys_max = readers.iter().map(|reader| reader.keys.len() as u64).max().unwrap_or(0);
    let lanes = if is_scanned { (keys_max / KEYS_PER_LANE).clamp(1, LANES_MAX) } else { 1 };
    let final_read = |read: PlannedOperation| {
        Some(PlannedOperation { action: plan.workload.final_read(read.action.key())?, ..read })
    };

    let mut round = u64::from(has_witnesses);
    let read_round = async |is_late| {
        // The last round starts at or after the deadline, so a write that is on time is never missed.
        let is_last = round + 1 == rounds || is_late;
        let readers = readers.iter().flat_map(|reader| (0..lanes).map(move |lane| (reader, lane)));
        let readers = readers.map(|(reader, lane)| {
            let keys = reader.keys.iter().skip(lane as usize).step_by(lanes as usize);
            let (settings, operations) = reads_in_order(reader.slot, load.final_settings(), reader.node, keys);
            // Each round has its own process numbers, because a process ends with an indeterminate read.
            let slot = (reader.slot + (round * lanes + lane) * load.slots(), rounds * lanes * load.slots());
            let operations = operations.into_iter().filter_map(final_read).collect();
            read_keys(client(slot, settings, operations), history, load.timeout(), deadline)
        });
        let results = try_join_all(readers).await?;
        let all_are = |expected: Round| results.iter().all(|result| *result == expected);
        round += 1;
        let is_over = is_last
            || all_are(Round::Silent)
            || (all_are(Round::Complete) && shows_expected_state(plan, history, from).await?);
        anyhow::Ok(is_over.then_some(()))
    };
    deadline.try_poll(Pauses::Doubling(deadline.limit / 8), read_round).await
}

/// Returns the keys of Hearsay's own nodes that need final reads.
async fn needed_keys(plan: &Plan, history: &impl LiveHistory) -> anyhow::Result<BTreeSet<String>> {
    if !plan.abilities().lists_entries || plan.workload.kind().is_fully_replicated() {
        return Ok(BTreeSet::new());
    }
    let operations = history.case().await?.history.operations.into_iter();
    Ok(operations
        .filter(|operation| needs_final_read(operation.f, operation.acknowledged().is_some()))
        .map(|operation| operation.key)
        .collect())
}

/// Returns whether no acknowledged data is missing from the final reads, which began at `from`.
async fn shows_expected_state(plan: &Plan, history: &impl LiveHistory, from: u64) -> anyhow::Result<bool> {
    if !checks_final_state(plan) {
        return Ok(true);
    }
    let mut case = history.case().await?;
    case.phases.push(Phase { name: PHASE.to_owned(), from, to: history.now() });
    Ok(!is_data_missing(plan, &case))
}

/// Reads each key until a read succeeds or its attempts run out.
async fn read_keys<C: Client>(
    mut client: C,
    history: &impl LiveHistory,
    timeout: Duration,
    deadline: &Deadline<'_>,
) -> anyhow::Result<Round> {
    let mut answered = BTreeSet::new();
    let mut failed = BTreeSet::new();
    let mut last_success = Instant::now();
    let mut late_budget = timeout * LATE_TIMEOUTS_MAX;

    // Every read is due since the start of the run, so the client never waits.
    while let Next::Start((invocation, call)) = client.next(history.now()) {
        let key = invocation.key().to_owned();
        if !client.chooses_final_reads() && answered.contains(&key) {
            client.withdraw();
            continue;
        }

        history.record(invocation)?;
        let called = Instant::now();
        let completion = client.call(call, timeout).await;
        let has_succeeded = completion.kind() == EventType::Ok;
        history.record(completion)?;

        if has_succeeded {
            failed.remove(&key);
            answered.insert(key);
            last_success = Instant::now();
            late_budget += timeout / SUCCESSES_PER_TIMEOUT;
            continue;
        }

        failed.insert(key);
        late_budget = late_budget
            .saturating_sub(called.elapsed().min(Duration::from_nanos(deadline.used().saturating_sub(deadline.limit))));
        if late_budget.is_zero() && answered.is_empty() {
            return Ok(Round::Silent);
        }
        if late_budget.is_zero() || last_success.elapsed() >= timeout * SILENT_TIMEOUTS_MAX {
            return Ok(Round::Incomplete);
        }
    }
    Ok(if failed.is_empty() { Round::Complete } else { Round::Incomplete })
}
