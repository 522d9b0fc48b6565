//! The primitive operations that an environment provides. All faults and recovery checks are built
//! from them.
//!
//! Each primitive measures its effect and records it in the evidence. An error means that the
//! harness itself failed. If a primitive has no effect, its return value reports that instead.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_trait::async_trait;
use futures::future::LocalBoxFuture;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};

use super::failure_mode::FailureMode;
use super::link::LinkConditions;
use super::lookups::LookupFailure;
use super::packets::PacketFilter;
use super::{ClockSkew, Disruption, Event, Evidence, Pair, Reading, Step, Trigger};

/// An internal failure of the harness. It implies nothing about the cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct HarnessError(pub String);

/// The reason why a request, a command or a fault had no effect on the cluster. Unlike a [`HarnessError`], it is
/// evidence, and the run continues.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ActionError(pub String);

impl From<&str> for ActionError {
    fn from(reason: &str) -> ActionError {
        ActionError(reason.to_owned())
    }
}

/// The result of an action of the harness.
pub type HarnessResult<T> = Result<T, HarnessError>;

/// The moment at which a process is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KillTime {
    /// Immediately.
    Now,
    /// Immediately after a write is acknowledged to a client, which is the worst moment for a node
    /// that has not made it durable. If no write is acknowledged, the process is killed after a
    /// timeout.
    Acknowledged,
}

/// The state of a process at the moment when it was paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PausedProcess {
    /// Identifies the process among those of its node.
    pub process: u64,
    /// The work done before the pause: CPU time in nanoseconds, or the number of inputs handled.
    pub used: u64,
}

/// The behavior of a disk's syncs and writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskMode {
    /// Syncs and writes succeed normally.
    Well,
    /// Syncs never complete.
    Holding,
    /// Every sync is delayed by this duration.
    Slow(Duration),
    /// Every sync fails.
    Refusing,
    /// Writes fail for lack of space.
    Full,
}

/// Sync statistics for a set of disks since their last mode change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Syncs {
    /// The number of completed syncs.
    pub done: u64,
    /// The total latency of the completed syncs, in nanoseconds.
    pub took_ns: u64,
    /// The latency of the fastest sync, in nanoseconds.
    pub shortest_ns: u64,
    /// The number of rejected syncs and writes.
    pub refused: u64,
}

impl Syncs {
    /// Returns the combined statistics.
    #[must_use]
    pub fn and(self, other: Syncs) -> Syncs {
        let shortest_ns = match (self.done, other.done) {
            (0, _) => other.shortest_ns,
            (_, 0) => self.shortest_ns,
            _ => self.shortest_ns.min(other.shortest_ns),
        };
        Syncs {
            done: self.done + other.done,
            took_ns: self.took_ns + other.took_ns,
            shortest_ns,
            refused: self.refused + other.refused,
        }
    }

    /// Returns the mean latency of a sync in microseconds, or 0 if none completed.
    pub fn mean_us(&self) -> u64 {
        self.took_ns.checked_div(self.done).unwrap_or(0) / 1_000
    }
}

/// Controls the nodes of an environment, and their network, disks and clocks.
///
/// A run is a single task, so its futures never move between threads.
#[async_trait(?Send)]
pub trait Primitives {
    // Time.

    /// Returns the time since the workload started, in nanoseconds.
    fn now(&self) -> u64;

    /// Sleeps until `time`, as measured by [`Primitives::now`].
    async fn sleep_until(&self, time: u64);

    /// Sleeps for `duration`.
    async fn sleep(&self, duration: Duration) {
        let nanoseconds = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        self.sleep_until(self.now().saturating_add(nanoseconds)).await;
    }

    /// Returns whether the run is ending early, so that a long step should stop.
    fn is_ending(&self) -> bool {
        false
    }

    // Triggers.

    /// Starts to watch for the event of a trigger. At most one trigger is armed at a time.
    fn arm(&self, _trigger: &Trigger) -> HarnessResult<()> {
        Err(HarnessError("this environment cannot make a fault wait for an event".to_owned()))
    }

    /// Waits until the armed trigger fires at a disk operation or a log line, and returns the node
    /// and the actual event. The node's disk is held from that event until the trigger is disarmed.
    async fn firing(&self) -> (NodeId, Event) {
        std::future::pending().await
    }

    /// Returns whether a trigger is armed. A fault must then not wait for a moment of its own choice.
    fn is_armed(&self) -> bool {
        false
    }

    /// If the trigger fired before a disk operation, fails that operation with the error of `mode`
    /// and returns `true`.
    fn fail_held_operation(&self, _mode: DiskMode) -> bool {
        false
    }

    /// Returns whether the trigger fired before a write whose data other threads can already read. Such
    /// a write cannot fail.
    fn holds_completed_write(&self) -> bool {
        false
    }

    /// Stops watching for the event, and lets a held disk continue.
    fn disarm(&self) {}

    /// Returns the number of writes that clients have seen acknowledged, or 0 if that is unknown.
    fn acknowledged_writes(&self) -> u64 {
        0
    }

    // Node queries.

    /// Returns the time that a node may need to receive its data.
    fn transfer_timeout(&self) -> Duration {
        Duration::ZERO
    }

    /// Returns whether the nodes report their status, ring and stored data, as Hearsay's own node
    /// does. Other nodes can only be probed with [`Primitives::reach`].
    fn nodes_tell(&self) -> bool {
        true
    }

    /// Sends a request to a node over a path that no fault affects. An error describes why there
    /// was no response.
    async fn ask(&self, node: NodeId, request: ClientRequest) -> Result<ClientResponse, ActionError>;

    /// Requests a node's status. Fields other than the incarnation, readiness and peers may be
    /// omitted.
    async fn brief_status(&self, node: NodeId) -> Result<ClientResponse, ActionError> {
        self.ask(node, ClientRequest::Status).await
    }

    /// Requests a node's status. The roots of its Merkle trees may be omitted.
    async fn sampled_status(&self, node: NodeId) -> Result<ClientResponse, ActionError> {
        self.ask(node, ClientRequest::Status).await
    }

    /// Checks that a node responds over the clients' network path. An error describes why it did
    /// not.
    async fn reach(&self, node: NodeId) -> Result<(), ActionError>;

    /// Returns the current leader, or `None` if there is none or it is unknown.
    async fn leader(&self) -> Option<NodeId> {
        None
    }

    /// Reads a node's wall clock and compares it with the harness's clock.
    async fn read_clock(&self, node: NodeId) -> Result<Reading, ActionError>;

    // Processes.

    /// Returns whether the node has a running process.
    fn runs(&self, node: NodeId) -> bool;

    /// Starts a node. Returns `false` if it was already running.
    async fn start(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool>;

    /// Kills the nodes simultaneously. Returns `true` if all were running and died from the kill.
    async fn kill(&self, evidence: &mut Evidence, nodes: &[NodeId], moment: KillTime) -> HarnessResult<bool>;

    /// Shuts the nodes down gracefully and waits for them. Returns `true` if all exited cleanly
    /// after answering their pending requests.
    async fn terminate(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<bool>;

    /// Returns a future that removes a running node from the cluster with the system's own
    /// commands. Its error describes why the node is still a member. Returns `None` if an absent
    /// node stays a member, as in Hearsay's own cluster.
    fn decommission(&self, _node: NodeId) -> Option<LocalBoxFuture<'_, Result<(), ActionError>>> {
        None
    }

    /// Sets whether the node's processes are allowed to exit on their own.
    fn may_end(&self, node: NodeId, may: bool) -> HarnessResult<()>;

    /// Pauses a node's process. Returns `None` if it was not running.
    async fn pause(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<Option<PausedProcess>>;

    /// Returns whether a paused process has done no work since the pause, or `None` if the process
    /// no longer exists.
    async fn stood_still(
        &self,
        evidence: &mut Evidence,
        node: NodeId,
        since: PausedProcess,
    ) -> HarnessResult<Option<bool>>;

    /// Resumes a paused process. Returns `false` if it does not resume.
    async fn resume(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool>;

    // Commands of a subject.

    /// Runs the `inject` or `heal` command of the custom fault `name` for a node. Both results are a
    /// sentence that quotes the output. Returns `None` if the fault has no `heal` command.
    async fn run_fault_command(&self, _node: NodeId, _name: &str, _step: Step) -> Option<Result<String, ActionError>> {
        Some(Err("this environment cannot run custom faults.".into()))
    }

    /// Makes all later starts of a stopped node use the subject's `upgrade`.
    fn use_upgrade(&self, node: NodeId) -> HarnessResult<()> {
        Err(HarnessError(format!("this environment cannot upgrade {node}")))
    }

    // The network.

    /// Atomically sets the directed pairs whose packets are dropped. Returns `false` if the pairs
    /// that are blocked afterward differ from `pairs`.
    async fn block(&self, evidence: &mut Evidence, pairs: &BTreeSet<Pair>) -> HarnessResult<bool>;

    /// Returns the number of dropped packets per pair. Pairs without drops may be omitted.
    async fn dropped(&self) -> HarnessResult<BTreeMap<Pair, u64>>;

    /// Sends one packet on each pair, which [`Primitives::dropped`] then counts if the pair is blocked.
    async fn send_probes(&self, _pairs: &[Pair]) -> HarnessResult<()> {
        Ok(())
    }

    /// Degrades the links between `pairs` on behalf of a fault. The inner error explains why this
    /// machine cannot do so, and how to fix that. Pairs in `blocked` cannot be probed.
    async fn impair(
        &self,
        evidence: &mut Evidence,
        pairs: &[Pair],
        conditions: LinkConditions,
        blocked: &BTreeSet<Pair>,
    ) -> HarnessResult<Result<(), ActionError>>;

    /// Restores the links that this fault degraded. Records whether they were degraded as planned
    /// and whether they recovered.
    async fn restore_links(&self, evidence: &mut Evidence, blocked: &BTreeSet<Pair>) -> HarnessResult<()>;

    /// Disrupts the TCP connections of (server, caller) `pairs` on behalf of a fault. The inner error explains why
    /// this machine cannot do so, and how to fix that.
    async fn disrupt_connections(
        &self,
        _evidence: &mut Evidence,
        _pairs: &[Pair],
        _disruption: Disruption,
    ) -> HarnessResult<Result<(), ActionError>> {
        Err(HarnessError("this environment has no TCP connections".to_owned()))
    }

    /// Ends this fault's disruption of connections. Records whether it took effect and was removed.
    async fn restore_connections(&self, _evidence: &mut Evidence) -> HarnessResult<()> {
        Err(HarnessError("this environment has no TCP connections".to_owned()))
    }

    /// Makes the links that this fault has degraded also drop the packets of more than `bytes`.
    async fn limit_packet_size(&self, _evidence: &mut Evidence, _bytes: u16) -> HarnessResult<()> {
        Err(HarnessError("this environment cannot drop packets by their size".to_owned()))
    }

    /// Blocks some packets of `pairs` on behalf of a fault, and counts them in [`Primitives::dropped`]. Without
    /// pairs, it removes the fault's filter.
    async fn set_filter(&self, _evidence: &mut Evidence, _pairs: &[Pair], _filter: &PacketFilter) -> HarnessResult<()> {
        Err(HarnessError("this environment cannot filter packets".to_owned()))
    }

    /// Works like [`Primitives::send_probes`], with packets that `filter` blocks.
    async fn probe_filter(&self, pairs: &[Pair], _filter: &PacketFilter) -> HarnessResult<()> {
        self.send_probes(pairs).await
    }

    /// Keeps the machines of nodes that are about to be killed from closing or refusing any connection. At its
    /// next start, such a machine has forgotten its connections.
    async fn silence(&self, _evidence: &mut Evidence, _nodes: &[NodeId]) -> HarnessResult<()> {
        Ok(())
    }

    // Addresses and names.

    /// Gives stopped nodes unused addresses, or with `swap` gives each the address of the next. Their names keep
    /// the former addresses. Returns whether every node is reachable at another address than before.
    async fn change_addresses(&self, _evidence: &mut Evidence, _nodes: &[NodeId], _swap: bool) -> HarnessResult<bool> {
        Err(HarnessError("this environment cannot change addresses".to_owned()))
    }

    /// Makes the names of the nodes resolve to their current addresses.
    fn update_names(&self, _nodes: &[NodeId]) {}

    /// Makes the nodes' name lookups fail, or with `None` succeed again. Returns whether a test lookup from each
    /// node had that result. The end of a failure records `lookups_failed`.
    async fn set_lookups(
        &self,
        _evidence: &mut Evidence,
        _nodes: &[NodeId],
        _failure: Option<LookupFailure>,
    ) -> HarnessResult<bool> {
        Err(HarnessError("this environment has no name server".to_owned()))
    }

    // Disks.

    /// Erases a node's disk. Returns `true` if it had data before and is empty afterward.
    async fn empty_disk(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool>;

    /// Makes a backup for the fault with the ID `fault`. It holds what a crash of the node at this moment
    /// would leave on its disk. The node keeps running.
    async fn back_up_disk(&self, _fault: &str, node: NodeId) -> HarnessResult<()> {
        Err(HarnessError(format!("this environment cannot back up the disk of {node}")))
    }

    /// Returns the time at which a fault's backup of a node was made, if the backup exists.
    fn backup_time(&self, _fault: &str, _node: NodeId) -> Option<u64> {
        None
    }

    /// Replaces the disk of a stopped node with a fault's backup, and discards all backups of that fault.
    /// Returns the number of files or entries that differed.
    async fn restore_disk(&self, _evidence: &mut Evidence, _fault: &str, node: NodeId) -> HarnessResult<u64> {
        Err(HarnessError(format!("this environment cannot restore the disk of {node}")))
    }

    /// Returns whether a node's disk is empty.
    async fn is_empty(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool>;

    /// Sets the mode of the nodes' disks. Returns the sync statistics of the previous mode, or
    /// `None` if these disks cannot be controlled.
    async fn set_disks(&self, nodes: &[NodeId], mode: DiskMode) -> HarnessResult<Option<Syncs>>;

    /// Returns how the disks behave in [`DiskMode::Refusing`].
    fn disk_failure_mode(&self) -> FailureMode {
        FailureMode::Permanent
    }

    /// Returns whether these nodes have unsynced data that a power cut would lose.
    fn has_unsynced(&self, nodes: &[NodeId]) -> bool;

    /// Returns whether the current disk mode is delaying a sync of one of these nodes.
    fn has_waiting_syncs(&self, _nodes: &[NodeId]) -> bool {
        false
    }

    /// Cuts the nodes' power. Unsynced data is lost, or partly kept according to the seed `torn`.
    /// Returns `true` if all nodes were running and their disks were in use.
    async fn cut_power(&self, evidence: &mut Evidence, nodes: &[NodeId], torn: Option<u64>) -> HarnessResult<bool>;

    /// Flips bits in files at rest and truncates them, as determined by `seed`. Returns the amount
    /// of damage, which is 0 if there was nothing to damage.
    async fn damage_disk(&self, evidence: &mut Evidence, node: NodeId, seed: u64) -> HarnessResult<u64>;

    // Wall clocks.

    /// Skews wall clocks.
    async fn skew_clocks(&self, evidence: &mut Evidence, clocks: &[ClockSkew]) -> HarnessResult<()>;

    /// Restores the nodes' wall clocks. Returns `false` if something else had already restored
    /// them.
    async fn set_clocks_right(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<bool>;
}
