//! What an environment can do to its nodes, and ask of them: the little that all faults and proofs are made of.
//!
//! Each primitive says what it did in the evidence, measured, not assumed. An error is for what keeps the harness from doing its work;
//! an effect that did not come is none, but told by the result.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_trait::async_trait;
use futures::future::LocalBoxFuture;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};

use super::kinds::FailureMode;
use super::link::LinkConditions;
use super::{ClockSkew, Evidence, Pair, Reading};

/// The harness could not do its work. That says nothing about the cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct HarnessError(pub String);

/// The result of what the harness does itself.
pub type Done<T> = Result<T, HarnessError>;

/// When a process is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KillTime {
    /// At once.
    Now,
    /// Right after a client has heard that a write is durable, the worst moment for a node that only said so; or after a while when
    /// none does.
    Acknowledged,
}

/// A process at the moment it stood still.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PausedProcess {
    /// Which of the node's processes it is.
    pub process: u64,
    /// What it had done until then: CPU time in nanoseconds, or inputs handled.
    pub used: u64,
}

/// What syncs of a disk meet, and writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskMode {
    /// They are done and answered.
    Well,
    /// No sync comes to its end.
    Holding,
    /// Every sync takes so much longer.
    Slow(Duration),
    /// Every sync is refused.
    Refusing,
    /// No write finds room.
    Full,
}

/// Syncs of some disks since their mode was changed last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Syncs {
    /// Done.
    pub done: u64,
    /// From being asked for to being answered, all together, nanoseconds.
    pub took_ns: u64,
    /// The quickest of them, nanoseconds.
    pub shortest_ns: u64,
    /// Syncs and writes that were refused.
    pub refused: u64,
}

impl Syncs {
    /// Both together.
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

    /// Of one sync, microseconds; 0 without any.
    pub fn mean_us(&self) -> u64 {
        self.took_ns.checked_div(self.done).unwrap_or(0) / 1_000
    }
}

/// An environment's nodes, their network, disks and clocks. A run is one task: its futures never move between threads.
#[async_trait(?Send)]
pub trait Primitives {
    // Time.

    /// Nanoseconds since the load began.
    fn now(&self) -> u64;

    /// Waits until this time, as [`Primitives::now`] counts it.
    async fn sleep_until(&self, time: u64);

    /// Lets so much time pass.
    async fn sleep(&self, duration: Duration) {
        let nanoseconds = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        self.sleep_until(self.now().saturating_add(nanoseconds)).await;
    }

    // What nodes say.

    /// Whether nodes say of themselves what ours do: their status, their ring, what they store. Of others there is only to see whether
    /// they serve ([`Primitives::reach`]).
    fn nodes_tell(&self) -> bool {
        true
    }

    /// Asks a node over a path that no fault touches; an error is why there is no answer, as a sentence.
    async fn ask(&self, node: NodeId, request: ClientRequest) -> Result<ClientResponse, String>;

    /// Asks a node for its status, of which only its incarnation, readiness and peers are wanted: the rest may be left out.
    async fn brief_status(&self, node: NodeId) -> Result<ClientResponse, String> {
        self.ask(node, ClientRequest::Status).await
    }

    /// Asks a node for its status, of which the roots of its Merkle trees may be left out.
    async fn sampled_status(&self, node: NodeId) -> Result<ClientResponse, String> {
        self.ask(node, ClientRequest::Status).await
    }

    /// Asks a node anything along the path of the clients; an error is why there is no answer.
    async fn reach(&self, node: NodeId) -> Result<(), String>;

    /// The node that leads the others; `None`: none does, or nobody knows.
    async fn leader(&self) -> Option<NodeId> {
        None
    }

    /// What a node's wall clock shows against the harness's.
    async fn read_clock(&self, node: NodeId) -> Result<Reading, String>;

    // Processes.

    /// Whether there is a process of this node.
    fn runs(&self, node: NodeId) -> bool;

    /// Starts a node; false when it was running.
    async fn start(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool>;

    /// Kills nodes, all at once; true when all of them ran, and died of it.
    async fn kill(&self, evidence: &mut Evidence, nodes: &[NodeId], moment: KillTime) -> Done<bool>;

    /// Asks nodes to end in order, and waits for it; true when all of them did, with all answered.
    async fn terminate(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> Done<bool>;

    /// What takes a running node out of the cluster, by the system's own means; its error is why the node is still a member. `None`: a
    /// node that is away stays a member, as ours do.
    fn decommission(&self, _node: NodeId) -> Option<LocalBoxFuture<'_, Result<(), String>>> {
        None
    }

    /// Whether processes of this node may end by themselves from now on.
    fn may_end(&self, node: NodeId, may: bool) -> Done<()>;

    /// Stops a process in its tracks; `None`: none ran.
    async fn pause(&self, evidence: &mut Evidence, node: NodeId) -> Done<Option<PausedProcess>>;

    /// Whether a process has done nothing since; `None`: it is there no more.
    async fn stood_still(&self, evidence: &mut Evidence, node: NodeId, since: PausedProcess) -> Done<Option<bool>>;

    /// Lets a paused process go on; false when it does not.
    async fn resume(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool>;

    // The network.

    /// Drops the packets of exactly these directed pairs from now on, in one step; false when something else is blocked.
    async fn block(&self, evidence: &mut Evidence, pairs: &BTreeSet<Pair>) -> Done<bool>;

    /// Packets dropped so far, by pair. Pairs that lost none may be missing.
    async fn dropped(&self) -> Done<BTreeMap<Pair, u64>>;

    /// Makes links bad, by the name of a fault; an inner error is why this machine can't, with the mend. `blocked` pairs can't be probed.
    async fn impair(
        &self,
        evidence: &mut Evidence,
        pairs: &[Pair],
        conditions: LinkConditions,
        blocked: &BTreeSet<Pair>,
    ) -> Done<Result<(), String>>;

    /// Makes the links of this fault good again. Says whether they were as bad as planned, and whether they are good.
    async fn restore_links(&self, evidence: &mut Evidence, blocked: &BTreeSet<Pair>) -> Done<()>;

    // Disks.

    /// Removes everything on a disk; true when there was something, and then nothing.
    async fn empty_disk(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool>;

    /// Whether nothing is on a disk.
    async fn is_empty(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool>;

    /// Changes what the syncs of some disks meet. What they met until now; `None`: these disks can't be touched.
    async fn set_disks(&self, nodes: &[NodeId], mode: DiskMode) -> Done<Option<Syncs>>;

    /// Returns how the disks behave in [`DiskMode::Refusing`].
    fn disk_failure_mode(&self) -> FailureMode {
        FailureMode::Permanent
    }

    /// Whether a power cut would take anything from these nodes.
    fn has_unsynced(&self, nodes: &[NodeId]) -> bool;

    /// Ends nodes together with their machines: what was not synced is gone or, drawn from `torn`, there in part. True when all of
    /// them ran, and there was something to lose.
    async fn cut_power(&self, evidence: &mut Evidence, nodes: &[NodeId], torn: Option<u64>) -> Done<bool>;

    /// Flips bits of files at rest, and cuts their ends, drawn from a seed; how much of it, 0 when there is nothing.
    async fn damage_disk(&self, evidence: &mut Evidence, node: NodeId, seed: u64) -> Done<u64>;

    // Wall clocks.

    /// Puts wall clocks off.
    async fn skew_clocks(&self, evidence: &mut Evidence, clocks: &[ClockSkew]) -> Done<()>;

    /// Sets wall clocks right; false when somebody else had done so.
    async fn set_clocks_right(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> Done<bool>;
}
