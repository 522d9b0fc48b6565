//! Where a plan is carried out: what the run needs besides the primitives of faults.

use std::future::Future;
use std::pin::pin;
use std::time::Duration;

use async_trait::async_trait;
use futures::future::{Either, select};
use hearsay_checkers::FinalState;
use hearsay_core::NodeId;

use super::metrics::Sample;
use super::{FaultLine, Undone};
use crate::store::Observed;
use hearsay_faults::{Done, Primitives};

/// An environment whose nodes are started.
#[async_trait(?Send)]
pub trait Environment {
    /// What can be done to its nodes, network, disks and clocks.
    fn primitives(&self) -> &dyn Primitives;

    /// How long the nodes may take until all of them serve.
    fn ready_within(&self) -> Duration;

    /// Between two looks at the cluster: looking is work for the nodes, too, so at many of them it is rarer.
    fn look_interval(&self) -> Duration;

    /// Between two samples of the nodes' counters.
    fn sample_interval(&self) -> Duration;

    /// Waits for a reason to end the run before its plan is done with; for ever without one.
    async fn ended_early(&self);

    /// The load begins: time is counted from now on, and the history written.
    fn begin_load(&self) -> Done<()>;

    /// All clients, until they are done or the load has ended, and have no open operation. What they left undone.
    async fn clients(&self) -> Done<Undone>;

    /// Ends the load: idle clients start nothing any more.
    fn end_load(&self);

    /// Reads every key through every node, or through many.
    async fn final_reads(&self) -> Done<()>;

    // What is kept, as it happens.

    /// A line of `faults.jsonl`.
    fn keep_fault_line(&self, line: &FaultLine<'_>) -> Done<()>;

    /// A line of `metrics.jsonl`.
    fn keep_sample(&self, sample: &Sample<'_>) -> Done<()>;

    /// What was seen until now.
    fn keep_observed(&self, observed: &Observed) -> Done<()>;

    /// What the replicas held in the end.
    fn keep_final_state(&self, state: &FinalState) -> Done<()>;

    // For whoever looks on.

    /// Another phase has begun; `lasts` when its length is known.
    fn phase(&self, _name: &str, _lasts: Option<Duration>) {}

    /// A fault is in force.
    fn fault_begins(&self, _id: &str, _what: &str) {}

    /// A fault was healed.
    fn fault_ends(&self, _id: &str) {}

    /// Whether this node's process runs.
    fn runs(&self, node: NodeId) -> bool {
        self.primitives().runs(node)
    }
}

/// What some work came to; `None` when the run was ended before.
pub async fn unless_ended<T>(environment: &dyn Environment, work: impl Future<Output = T>) -> Option<T> {
    match select(environment.ended_early(), pin!(work)).await {
        Either::Left(_) => None,
        Either::Right((result, _)) => Some(result),
    }
}
