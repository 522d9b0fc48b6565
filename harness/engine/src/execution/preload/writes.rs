//! Writes the preloaded keys, and overwrites or deletes some of them during the workload.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use futures::future::join_all;
use hearsay_core::NodeId;
use hearsay_faults::HarnessError;
use hearsay_plan::{Fault, Plan, Preload};
use hearsay_support::NS_PER_MS;

use super::{Change, Data, Preloader};
use crate::execution::{Access, CallError, Deadline, PreloadClient};
use crate::record::is_unsupported;

/// The pause after a write has failed at several nodes.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The time for which a standard campaign repeats a write once another has succeeded. It can run with fewer keys.
const STANDARD_RETRY_TIME: Duration = Duration::from_secs(5);
/// The number of changes in flight. A change that meets a fault must not hold up all others.
const CHANGES_IN_FLIGHT: usize = 3;
/// The coarsest resolution that the timestamps of a subject are assumed to have.
const TIMESTAMP_STEP_MAX: u64 = 1_000 * NS_PER_MS;

/// The reason why the cluster could not be filled.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FillError {
    #[error("no node accepted the preloaded key {} ({node}: {reason})", Preload::key(*index))]
    Refused { index: u32, node: NodeId, reason: String },
    #[error("the client answered the write of a preloaded key with \"{0}\"")]
    Unsupported(String),
    #[error(transparent)]
    Harness(#[from] HarnessError),
}

/// The progress that the writers share.
struct Fill {
    servers: Vec<NodeId>,
    next: Cell<u32>,
    /// The lowest key that could not be written.
    end: Cell<u32>,
    first_success: Cell<Option<u64>>,
    /// The time for which one write is repeated.
    retry_time: Duration,
}

impl Preloader<'_> {
    /// Writes the keys, and waits until the nodes have them. `limit` applies to each key.
    pub(crate) async fn fill(&self, limit: Duration) -> Result<(), FillError> {
        let within = self.settings.within_ms.map(Duration::from_millis);
        let count = if within.is_some() { String::new() } else { format!("{} ", self.settings.keys) };
        self.environment.phase(&format!("preloading {count}keys"), within);
        let began = self.now();
        let fill = Fill {
            servers: self.servers(),
            next: Cell::new(0),
            end: Cell::new(self.settings.keys),
            first_success: Cell::new(None),
            retry_time: limit,
        };
        let results = join_all((0..self.concurrency()).map(|writer| self.write_keys(&fill, writer))).await;
        let keys = fill.next.get().min(fill.end.get());
        if within.is_none() || keys == 0 {
            results.into_iter().collect::<Result<(), _>>()?;
        }
        self.data.borrow_mut().keys = keys;
        let written_in_ms = (self.now() - began) / NS_PER_MS;

        // Old data has reached every replica and every disk long before a fault.
        if !self.plan.abilities().lists_entries {
            self.await_replication().await;
        }
        self.environment.end_preload()?;
        self.facts().keys = keys;
        self.facts().written_in_ms = written_in_ms;
        Ok(())
    }

    /// Writes one key after another. A writer stays with a node until that node fails, as a standby does.
    async fn write_keys(&self, fill: &Fill, mut server: usize) -> Result<(), FillError> {
        let mut client = self.client();
        let deadline = || Some(fill.first_success.get()? + self.settings.within_ms? * NS_PER_MS);
        while fill.next.get() < fill.end.get() && deadline().is_none_or(|deadline| self.now() < deadline) {
            let index = fill.next.replace(fill.next.get() + 1);
            if self.data.borrow().of_steps.contains(&index) {
                continue;
            }
            let access = Access::Create(self.data.borrow().first_value(index));
            let retry_time = deadline().map_or(fill.retry_time, |_| STANDARD_RETRY_TIME);
            let retries = Deadline::after(self.environment, retry_time.as_nanos() as u64);
            let mut unsupported = 0;
            for attempt in 1.. {
                let node = fill.servers[server % fill.servers.len()];
                let reason = match client.send(node, Preload::key(index), access).await {
                    Ok(_) => break,
                    Err(CallError::NotSent(reason)) => reason,
                    Err(CallError::Unknown(reason)) => {
                        self.data.borrow_mut().retried.insert(index);
                        reason
                    }
                };
                unsupported = if is_unsupported(&reason) { unsupported + 1 } else { 0 };
                if unsupported == fill.servers.len() {
                    fill.end.set(fill.end.get().min(index));
                    return Err(FillError::Unsupported(reason));
                }
                if retries.has_passed() {
                    fill.end.set(fill.end.get().min(index));
                    return Err(FillError::Refused { index, node, reason });
                }
                server += 1;
                if attempt > 2 {
                    self.environment.primitives().sleep(RETRY_PAUSE).await;
                }
            }
            fill.first_success.set(fill.first_success.get().or(Some(self.now())));
            if self.settings.within_ms.is_none() {
                self.environment.progress(fill.next.get().into(), self.settings.keys.into());
            }
        }
        Ok(())
    }

    /// Changes scattered keys at even intervals during the workload of `plan`. The caller may drop the future.
    pub(crate) async fn change_keys(&self, plan: &Plan) {
        let written = Preload { keys: self.data.borrow().keys, ..self.settings };
        let count = written.change_count(&plan.workload, plan.phases.load_ms());
        let queue = RefCell::new(self.data.borrow().scattered("preload-changes", count).into_iter().enumerate());
        let next = || queue.borrow_mut().next();
        let interval = plan.phases.load_ms() * NS_PER_MS / (u64::from(count) + 1);
        let writers = CHANGES_IN_FLIGHT.max((count as usize / 100).min(self.concurrency()));
        let write = async |_| {
            let mut client = self.client();
            while let Some((number, index)) = next() {
                // A wait for the cluster delays the later faults, so it also delays the later changes.
                let extension = self.environment.pace().map_or(0, |pace| pace.extension());
                self.environment.sleep_until((number as u64 + 1) * interval + extension).await;
                let mut nodes = self.probe.present();
                nodes.retain(|node| plan.serves_clients(*node));
                let is_exempt = |data: &Data| data.retried.contains(&index) || data.of_steps.contains(&index);
                if !nodes.is_empty() && !is_exempt(&self.data.borrow()) {
                    let is_delete = number % 2 == 1 && client.can_delete();
                    self.change_key(&mut *client, nodes[number / 2 % nodes.len()], index, is_delete).await;
                }
            }
        };
        join_all((0..writers).map(write)).await;
    }

    async fn change_key(&self, client: &mut dyn PreloadClient, node: NodeId, index: u32, is_delete: bool) {
        // The read makes the change causally later than the first value.
        let first = self.data.borrow().first_value(index);
        let Ok(Some(values)) = client.send(node, Preload::key(index), Access::Read).await else { return };
        if values != [first] {
            return self.note_read(index, node, &values);
        }
        let change = Change { is_delete, is_required: false, time: self.now(), acknowledged: 0 };
        self.data.borrow_mut().changes.insert(index, change);
        let value = self.data.borrow().changed_value(index, is_delete);
        let losses = self.data.borrow().losses;
        let result = client.send(node, Preload::key(index), Access::Change(value)).await;
        let overlaps_loss = self.data.borrow().losses != losses;

        let changes = &mut self.data.borrow_mut().changes;
        let mut facts = self.facts();
        match result {
            Ok(_) => {
                // A slow clock can give the change an older timestamp than the first value.
                let may_be_older = clock_error(self.plan, self.now()).is_some_and(|error| change.time <= error);
                let may_be_lost = overlaps_loss || (may_be_older && self.is_eventual());
                changes.insert(index, Change { is_required: !may_be_lost, acknowledged: self.now(), ..change });
                facts.deletes += u64::from(is_delete);
                facts.overwrites += u64::from(!is_delete);
            }
            Err(CallError::NotSent(_)) => drop(changes.remove(&index)),
            Err(CallError::Unknown(_)) => {}
        }
    }
}

/// Returns an upper bound on the error of any clock until `time`, or `None` if no clock fault has begun. The
/// first values were written before the time 0, while all clocks were right.
fn clock_error(plan: &Plan, time: u64) -> Option<u64> {
    let begun = plan.faults.iter().filter(|planned| planned.at_ms * NS_PER_MS <= time);
    let errors = begun.filter_map(|planned| {
        let Fault::Clock { clocks } = &planned.fault else { return None };
        let drift = |ppb: i128| ppb.unsigned_abs() * u128::from(time) / 1_000_000_000;
        clocks.iter().map(|it| i128::from(it.offset_ns).unsigned_abs() + drift(it.drift_ppb.into())).max()
    });
    errors.max().map(|error| u64::try_from(error).unwrap_or(u64::MAX).saturating_add(TIMESTAMP_STEP_MAX))
}
