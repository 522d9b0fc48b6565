//! Asks Hearsay's own nodes whether they know of a change of the ring, which is the evidence for its fault.

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use hearsay_faults::{Evidence, RingChange};
use hearsay_support::NS_PER_MS;

use super::Nemesis;
use crate::execution::ClusterProbe;

/// The largest cluster in which every member is asked about a ring change at the end of its fault.
const RING_POLL_ALL_MAX: usize = 64;
/// The number of members of a larger cluster that are asked.
const RING_SAMPLE: usize = 16;
/// The nanoseconds that these members have to respond.
const RING_SAMPLE_WITHIN: u64 = 200 * NS_PER_MS;

impl Nemesis<'_> {
    /// Like [`note_phases`], but does not let the slowest node of a large cluster delay the next fault.
    /// If no node of the sample knows of the change, the verification asks all nodes later.
    pub(super) async fn note_phases_promptly(&self, change: RingChange, evidence: &mut Evidence) -> bool {
        let members = self.probe.members();
        let primitives = self.environment.primitives();
        if members.len() <= RING_POLL_ALL_MAX {
            return note_phases(self.probe, change, evidence).await;
        }

        let step = members.len().div_ceil(RING_SAMPLE);
        let polls: FuturesUnordered<_> =
            members.into_iter().step_by(step).map(|node| self.probe.rings([node])).collect();
        let rings = polls.take_until(primitives.sleep_until(primitives.now() + RING_SAMPLE_WITHIN)).concat().await;
        change.note_phases(evidence, &rings)
    }
}

/// Records the progress of a ring change in `evidence`. Returns whether any node knows of the
/// change.
pub(super) async fn note_phases(probe: &ClusterProbe<'_>, change: RingChange, evidence: &mut Evidence) -> bool {
    // A retiring node is no longer a member, but it may be the only node that knows of the change.
    let retiring = if change.joining_node().is_none() { change.leaving_node() } else { None };
    let asked = probe.members().into_iter().chain(retiring);
    change.note_phases(evidence, &probe.rings(asked).await)
}
