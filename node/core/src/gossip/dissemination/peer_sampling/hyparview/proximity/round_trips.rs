//! Measures round-trip times with a short series of PINGs, one at a time.
//!
//! The first PING is not timed, because it may wait for a handshake. A measurement ends without a
//! result if a PING times out or a sample exceeds the caller's limit.

use crate::api::peer::proximity::{Cost, ProximityMessage as Message};
use crate::common::types::{NodeId, NodeMap, Time};
use crate::gossip::dissemination::peer_sampling::PeerSamplerContext;

const NS_PER_COST: u64 = 100_000;
/// The number of timed PINGs in a measurement.
const SAMPLES: u8 = 4;

/// The fastest and the slowest sample of a measurement.
#[derive(Clone, Copy, Debug)]
pub(super) struct RoundTrip {
    pub(super) min: Cost,
    pub(super) max: Cost,
}

#[derive(Clone, Copy, Debug)]
struct Measurement {
    /// The nonce of the PING in flight, which distinguishes its PONG from a late one.
    nonce: u16,
    sent_at: Time,
    answered: u8,
    /// The cost above which the result is of no use.
    limit: Cost,
    result: RoundTrip,
}

/// The measurements in progress.
#[derive(Debug)]
pub(super) struct RoundTrips {
    pending: NodeMap<Measurement>,
    last_nonce: u16,
    timeout_ms: u64,
}

impl RoundTrips {
    pub(super) fn new(timeout_ms: u64) -> RoundTrips {
        RoundTrips { pending: NodeMap::new(), last_nonce: 0, timeout_ms }
    }

    pub(super) fn len(&self) -> usize {
        self.pending.len()
    }

    /// Starts to measure `peer`, unless a measurement is in progress.
    pub(super) fn measure(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId, limit: Cost) {
        if let Some(measurement) = self.pending.get_mut(&peer) {
            measurement.limit = measurement.limit.max(limit);
        } else {
            let result = RoundTrip { min: Cost::MAX, max: 0 };
            self.ping(context, peer, Measurement { nonce: 0, sent_at: context.now, answered: 0, limit, result });
        }
    }

    fn ping(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId, measurement: Measurement) {
        self.last_nonce = self.last_nonce.wrapping_add(1);
        self.pending.insert(peer, Measurement { nonce: self.last_nonce, sent_at: context.now, ..measurement });
        context.send_proximity(peer, Message::Ping(self.last_nonce));
    }

    /// Handles a PONG, and returns the result if the measurement is complete.
    pub(super) fn on_pong(
        &mut self,
        context: &mut PeerSamplerContext<'_>,
        peer: NodeId,
        nonce: u16,
    ) -> Option<RoundTrip> {
        let Measurement { sent_at, answered, limit, mut result, .. } =
            *self.pending.get(&peer).filter(|measurement| measurement.nonce == nonce)?;
        if answered > 0 {
            let sample = Cost::try_from(context.now.0.saturating_sub(sent_at.0) / NS_PER_COST).unwrap_or(Cost::MAX);
            result = RoundTrip { min: result.min.min(sample), max: result.max.max(sample) };
        }
        if answered < SAMPLES && result.max <= limit {
            self.ping(context, peer, Measurement { nonce, sent_at, answered: answered + 1, limit, result });
            return None;
        }
        self.cancel(peer);
        (result.max <= limit).then_some(result)
    }

    pub(super) fn cancel(&mut self, peer: NodeId) {
        self.pending.remove(&peer);
    }

    pub(super) fn expire(&mut self, now: Time) {
        self.pending.retain(|_, measurement| now < measurement.sent_at.plus_ms(self.timeout_ms));
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.pending.values().map(|measurement| measurement.sent_at.plus_ms(self.timeout_ms)).min()
    }
}
