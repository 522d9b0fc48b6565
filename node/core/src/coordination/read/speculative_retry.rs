//! Speculative retry: contacts another replica when the contacted replicas are slow or catching up.
//!
//! The delay is configured, or derived from recent read latencies ([`super::latency`]).
//!
//! Source: Cassandra's "speculative retry".

use alloc::format;
use alloc::vec::Vec;

use super::digests::Answer;
use super::next_replica;
use crate::api::client::ClientResponse;
use crate::api::error::ClientErrorKind;
use crate::api::peer::OperationId;
use crate::common::coverage::CoverageProbe;
use crate::common::types::NodeId;
use crate::context::timers::Timer;
use crate::coordination::context::Context;
use crate::coordination::policy::Policy;
use crate::coordination::{Coordinator, Work};
use crate::planted;

impl Coordinator {
    /// Returns how long a read waits before it contacts another replica.
    pub(in crate::coordination) fn speculative_delay_ms(&self, cx: &Context<'_>) -> u64 {
        let delay_ms = cx.node.config.speculative_delay_ms.unwrap_or(cx.node.config.repair_patience_ms);
        let percentile = cx.node.config.speculative_percentile;
        percentile.and_then(|percentile| self.latencies.percentile_ms(percentile)).map_or(delay_ms, |ms| {
            // Wait at least 1 ms, because the fastest reads are below the timer resolution.
            ms.clamp(1, delay_ms)
        })
    }

    /// Handles the retry timer of a read or scan.
    pub(in crate::coordination) fn on_retry<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let Some(operation) = P::requests_mut(self).operations.get(&id) else { return };
        match &operation.work {
            Work::Read(read) => match read.first_full() {
                Some(value) if planted!(cx.node.planted, DowngradedRead) => {
                    let value = value.clone();
                    return self.answer_read(cx, id, value);
                }
                _ if read.repair.is_some() => self.repair_further_replicas::<P>(cx, id),
                _ => self.retry_read::<P>(cx, id),
            },
            Work::Scan(_) => self.on_scan_retry::<P>(cx, id),
            Work::Write(_) | Work::Forwarded(_) | Work::Deferred(_) => {}
        }
        if P::requests_mut(self).operations.contains_key(&id) {
            self.restart_retry_timer::<P>(cx, id);
        }
    }

    pub(in crate::coordination) fn restart_retry_timer<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let operation = P::requests(self).operations.get(&id).expect("the request is in flight");
        // Contact a new replica after the short delay. Repeat a request only after the full
        // timeout, to avoid a flood of retries.
        let ms = match &operation.work {
            Work::Read(read) if read.repair.is_none() && next_replica(cx, read).is_some() => {
                self.speculative_delay_ms(cx)
            }
            _ => cx.node.config.repair_patience_ms,
        };
        let at = cx.node.now.time.plus_ms(ms);
        let operation = P::requests_mut(self).operations.get_mut(&id).expect("looked up above");
        if let Some(former) = operation.retry_at.replace(at) {
            cx.node.timers.clear(former, Timer::Retry(id));
        }
        cx.node.timers.set(at, Timer::Retry(id));
    }

    /// Asks another replica for the value, or asks the silent replicas again if none remains. Fails
    /// the read if it cannot get enough answers.
    pub(in crate::coordination) fn retry_read<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let requests = P::requests(self);
        let Some(Work::Read(read)) = requests.operations.get(&id).map(|operation| &operation.work) else { return };
        let next = next_replica(cx, read);
        let silent = || read.silent().into_iter().filter(|node| cx.is_usable(*node)).collect();
        let asks: Vec<NodeId> = next.map_or_else(silent, |node| alloc::vec![node]);

        let (_, read) = self.read_in_flight::<P>(id).expect("looked up above");
        read.uncontacted.retain(|node| Some(*node) != next);
        for node in &asks {
            read.answers.insert(*node, Answer::FullAsked);
        }
        read.retried = true;
        let needed = read.needed;
        let hopeful = read.possible_answers();

        cx.node.counters.speculative_reads += asks.len() as u64;
        if !asks.is_empty() {
            let is_further = next.is_some();
            cx.node.counters.hit(if is_further { CoverageProbe::ReadWidened } else { CoverageProbe::ReadAskedAgain });
        }
        for node in asks {
            self.ask_replica::<P>(cx, id, node, false);
        }

        if hopeful < needed {
            cx.node.counters.hit(CoverageProbe::ReadGivenUp);
            let message = format!(
                "{needed} replicas are needed, but only {hopeful} have caught up after losing their state: wait until the others have"
            );
            let error = cx.node.counters.error(ClientErrorKind::Unavailable, message);
            return self.finish::<P>(cx, id, ClientResponse::Failed(error));
        }

        self.advance_read::<P>(cx, id);
    }
}
