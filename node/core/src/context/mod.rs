//! The state that all layers of a node share: its identity, configuration, clocks, timers, counters
//! and the output of the current input.

pub(crate) mod timers;

use alloc::boxed::Box;
use alloc::sync::Arc;

use self::timers::{Timer, Timers};
use crate::api::client::ClientResponse;
use crate::api::io::{Output, RequestId};
use crate::common::counters::Counters;
use crate::common::types::{NodeId, Now};
use crate::config::ClusterConfig;
use crate::planted::Planted;

/// The facts that every layer reads, and the places where every layer records its effects.
#[derive(Debug)]
#[repr(C)] // The fields that every input touches come first. This saves cache misses in large simulations.
pub(crate) struct NodeContext {
    /// The configuration, including the options that were changed at run time.
    pub(crate) config: Arc<ClusterConfig>,
    pub(crate) identity: NodeId,
    pub(crate) planted: Planted,
    /// The clock readings of the current input.
    pub(crate) now: Now,
    /// The output of the current input.
    pub(crate) output: Box<Output>,
    pub(crate) timers: Timers,
    /// Distinguishes this start of the node from all its other starts.
    pub(crate) incarnation: u64,
    pub(crate) counters: Counters,
}

impl NodeContext {
    /// Responds to a client request.
    pub(crate) fn reply(&mut self, request_id: RequestId, response: ClientResponse) {
        self.output.reply.push((request_id, response));
    }

    /// Sets a timer that fires `delay_ms` after the current input.
    pub(crate) fn set_timer(&mut self, delay_ms: u64, timer: Timer) {
        self.timers.set(self.now.time.plus_ms(delay_ms), timer);
    }
}
