//! A minimal test environment that misbehaves on demand. It consists of a virtual clock and the set
//! of nodes that are down.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::{pending, poll_fn};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use async_trait::async_trait;
use hearsay_checkers::{Case, FinalState};
use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use hearsay_faults::link::LinkConditions;
use hearsay_faults::{
    ClockSkew, DiskMode, Event, Evidence, HarnessError, HarnessResult, KillTime, Pair, PausedProcess, Primitives,
    Reading, Syncs, Trigger,
};
use hearsay_plan::internal::Plan;

use super::flapping::{self, Replicas};
use crate::gossip::{Observation, Reply, Topic};
use crate::internal::{Pace, run};
use crate::metrics::Sample;
use crate::store::Observed;
use crate::{Environment, FaultLine, RunOutcome, UnstartedOperations};

/// A fake cluster. Its firewall reports that it blocks traffic but drops no packets.
#[derive(Default)]
pub(super) struct Toy {
    /// Whether a killed node never serves again.
    pub(super) never_heals: bool,
    /// The time that passes before the nodes are first polled, in nanoseconds.
    pub(super) startup: u64,
    /// Whether the workload has begun.
    pub(super) has_begun: Cell<bool>,
    /// Whether requests to nodes never complete.
    pub(super) hangs: bool,
    /// The time that killing a node takes, in nanoseconds.
    pub(super) kill_delay: u64,
    /// The time that a restarted node needs before it serves, in nanoseconds.
    pub(super) boot: u64,
    pub(super) serves_from: RefCell<BTreeMap<NodeId, u64>>,
    pub(super) pace: Option<Pace>,
    /// The time that connecting to a node takes, in nanoseconds. Other callers wait meanwhile.
    pub(super) connect_delay: u64,
    pub(super) connection: futures::lock::Mutex<()>,
    /// The time at which the user interrupts the run, in nanoseconds.
    pub(super) ended_at: Option<u64>,
    /// The node on which triggers fire, and the nanoseconds that each takes to fire.
    pub(super) fires: Option<(NodeId, u64)>,
    /// The number of nodes that were down when each trigger was armed.
    pub(super) down_when_armed: RefCell<Vec<usize>>,
    pub(super) replicas: Replicas,
    pub(super) observations: RefCell<Vec<Observation>>,
    pub(super) down: RefCell<BTreeSet<NodeId>>,
    pub(super) killed: RefCell<BTreeSet<NodeId>>,
    pub(super) now: Cell<u64>,
    pub(super) timers: RefCell<BTreeMap<u64, Vec<Waker>>>,
}

impl Toy {
    /// Executes a plan, advancing the virtual clock from one timer to the next.
    pub(super) fn run(&self, plan: &Plan) -> RunOutcome {
        let mut running = run(plan, self);
        let woken = Arc::new(Woken::default());
        let waker = Waker::from(Arc::clone(&woken));
        for _ in 0..100_000 {
            if let Poll::Ready(outcome) = running.as_mut().poll(&mut Context::from_waker(&waker)) {
                return outcome;
            }
            if woken.0.swap(false, Ordering::Relaxed) {
                continue;
            }
            let (time, sleepers) = self.timers.borrow_mut().pop_first().expect("a timer is pending");
            self.now.set(time);
            sleepers.into_iter().for_each(Waker::wake);
        }
        panic!("the run has no end");
    }
}

/// Records whether the run can make progress without advancing the clock.
#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn unsupported<T>() -> HarnessResult<T> {
    Err(HarnessError("a toy has none of that".to_owned()))
}

#[rustfmt::skip]
#[async_trait(?Send)]
impl Primitives for Toy {
    async fn sleep_until(&self, time: u64) {
        poll_fn(|context| {
            if self.now() >= time { return Poll::Ready(()) }
            self.timers.borrow_mut().entry(time).or_default().push(context.waker().clone());
            Poll::Pending
        }).await;
    }
    async fn reach(&self, node: NodeId) -> Result<(), String> {
        if self.hangs { pending::<()>().await }
        let _held = self.connection.lock().await;
        self.sleep_until(self.now.get() + self.connect_delay).await;
        let unavailable = if self.never_heals { &self.killed } else { &self.down };
        let is_booting = self.serves_from.borrow().get(&node) > Some(&self.now());
        if is_booting || unavailable.borrow().contains(&node) { Err("it is away".to_owned()) } else { Ok(()) }
    }
    async fn kill(&self, _: &mut Evidence, nodes: &[NodeId], _: KillTime) -> HarnessResult<bool> {
        drop(self.connection.lock().await);
        self.sleep_until(self.now() + self.kill_delay).await;
        self.killed.borrow_mut().extend(nodes);
        Ok(nodes.iter().all(|node| self.down.borrow_mut().insert(*node)))
    }
    fn arm(&self, _: &Trigger) -> HarnessResult<()> {
        self.down_when_armed.borrow_mut().push(self.down.borrow().len());
        Ok(())
    }
    async fn firing(&self) -> (NodeId, Event) {
        let Some((node, delay)) = self.fires else { return pending().await };
        self.sleep_until(self.now() + delay).await;
        (node, Event::Log("ready".to_owned()))
    }
    async fn leader(&self) -> Option<NodeId> { [3, 2].map(NodeId).into_iter().find(|node| !self.down.borrow().contains(node)) }
    fn now(&self) -> u64 { self.now.get() + if self.has_begun.get() { 0 } else { self.startup } }
    fn nodes_tell(&self) -> bool { self.replicas.can_be_scanned(self.now()) }
    fn runs(&self, node: NodeId) -> bool { !self.down.borrow().contains(&node) }
    fn may_end(&self, _: NodeId, _: bool) -> HarnessResult<()> { Ok(()) }
    fn has_unsynced(&self, _: &[NodeId]) -> bool { false }
    async fn start(&self, _: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        self.serves_from.borrow_mut().insert(node, self.now() + self.boot);
        Ok(self.down.borrow_mut().remove(&node))
    }
    async fn block(&self, _: &mut Evidence, _: &BTreeSet<Pair>) -> HarnessResult<bool> { Ok(true) }
    async fn dropped(&self) -> HarnessResult<BTreeMap<Pair, u64>> { Ok(BTreeMap::new()) }
    async fn damage_disk(&self, _: &mut Evidence, _: NodeId, _: u64) -> HarnessResult<u64> { Ok(1) }
    async fn ask(&self, node: NodeId, request: ClientRequest) -> Result<ClientResponse, String> { self.replicas.answer(node, self.now(), &request) }
    async fn read_clock(&self, _: NodeId) -> Result<Reading, String> { Err("it tells nothing".to_owned()) }
    async fn terminate(&self, _: &mut Evidence, _: &[NodeId]) -> HarnessResult<bool> { unsupported() }
    async fn pause(&self, _: &mut Evidence, _: NodeId) -> HarnessResult<Option<PausedProcess>> { unsupported() }
    async fn stood_still(&self, _: &mut Evidence, _: NodeId, _: PausedProcess) -> HarnessResult<Option<bool>> { unsupported() }
    async fn resume(&self, _: &mut Evidence, _: NodeId) -> HarnessResult<bool> { unsupported() }
    async fn impair(&self, _: &mut Evidence, _: &[Pair], _: LinkConditions, _: &BTreeSet<Pair>) -> HarnessResult<Result<(), String>> { unsupported() }
    async fn restore_links(&self, _: &mut Evidence, _: &BTreeSet<Pair>) -> HarnessResult<()> { unsupported() }
    async fn empty_disk(&self, _: &mut Evidence, _: NodeId) -> HarnessResult<bool> { unsupported() }
    async fn is_empty(&self, _: &mut Evidence, _: NodeId) -> HarnessResult<bool> { unsupported() }
    async fn set_disks(&self, _: &[NodeId], _: DiskMode) -> HarnessResult<Option<Syncs>> { unsupported() }
    async fn cut_power(&self, _: &mut Evidence, _: &[NodeId], _: Option<u64>) -> HarnessResult<bool> { unsupported() }
    async fn skew_clocks(&self, _: &mut Evidence, _: &[ClockSkew]) -> HarnessResult<()> { unsupported() }
    async fn set_clocks_right(&self, _: &mut Evidence, _: &[NodeId]) -> HarnessResult<bool> { unsupported() }
}

#[rustfmt::skip]
#[async_trait(?Send)]
impl Environment for Toy {
    fn primitives(&self) -> &dyn Primitives { self }
    fn ready_within(&self) -> Duration { Duration::from_secs(5) }
    fn look_interval(&self) -> Duration { Duration::from_millis(100) }
    fn sample_interval(&self) -> Duration { Duration::from_secs(1) }
    async fn ended_early(&self) { if let Some(time) = self.ended_at { self.sleep_until(time).await } else { pending().await } }
    fn begin_load(&self) -> HarnessResult<()> { self.has_begun.set(true); Ok(()) }
    async fn clients(&self) -> HarnessResult<UnstartedOperations> { Ok(UnstartedOperations::default()) }
    fn pace(&self) -> Option<&Pace> { self.pace.as_ref() }
    fn end_load(&self) {}
    async fn final_reads(&self) -> HarnessResult<()> { Ok(()) }
    async fn inspect(&self, node: NodeId, _: Topic, _: &[&str], _: Duration) -> Reply { self.replicas.poll(node, self.now()) }
    async fn history(&self) -> HarnessResult<Case> { Ok(flapping::case()) }
    fn keep_observation(&self, observation: &Observation) -> HarnessResult<()> { self.observations.borrow_mut().push(observation.clone()); Ok(()) }
    fn keep_fault_line(&self, _: &FaultLine<'_>) -> HarnessResult<()> { Ok(()) }
    fn keep_sample(&self, _: &Sample<'_>) -> HarnessResult<()> { Ok(()) }
    fn keep_observed(&self, _: &Observed) -> HarnessResult<()> { Ok(()) }
    fn keep_final_state(&self, _: &FinalState) -> HarnessResult<()> { Ok(()) }
}
