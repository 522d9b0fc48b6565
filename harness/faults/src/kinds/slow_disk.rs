//! Delays every sync on some nodes.
//!
//! The fault took effect if at least one sync completed and none was faster than the delay.

use std::time::Duration;

use hearsay_core::NodeId;
use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};

use super::super::kind::{
    AT_LEAST, FOR, FaultContext, Kind, NODES, QUIET, TARGET, WEIGHT, draw_nodes, milliseconds, read_sizes, size_code,
};
use super::super::nodes::node_names;
use super::super::{DiskMode, Evidence, HarnessResult, Requirements, Size, Syncs};
use crate::reading::{DURATION_MAX_MS, Fields, KeyDoc, KeySpec, Reader, Shape, Span};
use crate::{key, key_docs};

/// The evidence for a disk fault on plain directories.
pub(super) const PLAIN: &str =
    "The disks are plain directories, so disk faults cannot be injected. Run `hearsay doctor` for the fix.";

/// A fault that delays every sync until it is healed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SlowDisk {
    /// The nodes whose disks are slow.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
    /// The delay in milliseconds.
    pub sync_ms: u64,
}

/// The keys that a campaign file (a test specification) may set for this fault.
const PARAMETERS: &[KeySpec] = &[
    NODES,
    key!("sync", Shape::Range(&Shape::Duration(1, DURATION_MAX_MS)), default "[5ms, 50ms]",
        "The delay that is added to each sync. A long delay stalls the disk until the fault is healed."),
    TARGET,
    FOR,
    QUIET,
    AT_LEAST,
    WEIGHT,
];

impl Kind for SlowDisk {
    const NAME: &'static str = "slow-disk";
    const ABOUT: &'static str = "delays every sync on some nodes";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    /// The fault requires emulated disks and has no effect on plain directories.
    const NEEDS_DISKS: bool = true;
    type Variant = (Size, Span);
    type State = ();

    /// Parses the fault's variants from its keys in a campaign file.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<(Size, Span)>> {
        let sync = fields.span("sync", reader);
        let sizes = read_sizes(fields, nodes, reader);
        let sync = sync?;
        Some(sizes?.into_iter().map(|size| (size, sync)).collect())
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(variant: &(Size, Span)) -> u64 {
        let (size, _) = variant;
        5_000_000 + size_code(*size)
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(variant: &(Size, Span), nodes: u16, random: &mut impl Rng) -> SlowDisk {
        let (size, sync) = variant;
        SlowDisk { nodes: draw_nodes(*size, nodes, random), sync_ms: random.random_range(sync.min_ms..=sync.max_ms) }
    }

    /// Returns the validation errors of the planned fault.
    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        let sync_ms = self.sync_ms;
        let problem = || format!("has sync_ms {sync_ms}, but it must be from 1 to {DURATION_MAX_MS}");
        (sync_ms == 0 || sync_ms > DURATION_MAX_MS).then(problem).into_iter().collect()
    }

    /// Adds the conditions under which the cluster counts as recovered from this fault.
    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.reached.extend(nodes);
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let slow = DiskMode::Slow(Duration::from_millis(self.sync_ms));
        match context.primitives.set_disks(&self.nodes, slow).await? {
            Some(before) => {
                record_syncs(evidence, before, "before the fault");
                evidence.say(format!("From now on every sync takes {} ms longer.", self.sync_ms));
            }
            None => {
                evidence.bit = Some(false);
                evidence.say(PLAIN);
            }
        }
        Ok(())
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(&self, (): (), context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let has_waiting_syncs = context.primitives.has_waiting_syncs(&self.nodes);
        let during = context.primitives.set_disks(&self.nodes, DiskMode::Well).await?;
        record_syncs(evidence, during.unwrap_or_default(), "during the fault");
        evidence.bit =
            Some(during.is_some_and(|syncs| syncs.done > 0 && syncs.shortest_ns >= self.sync_ms * 1_000_000));
        // No sync completes during a fault that is shorter than its delay.
        if has_waiting_syncs && during.is_some_and(|syncs| syncs.done == 0) {
            evidence.bit = Some(true);
            evidence.say("A sync was still waiting at the end of the fault.");
        }
        evidence.healed = Some(true);
        Ok(())
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, made: &Evidence, healed: Option<&Evidence>) -> String {
        let Some(healed) = healed else { return "syncs are slow".to_owned() };
        if healed.bit == Some(true) && healed.get("syncs") == Some(0) {
            return "syncs waited until the end of the fault".to_owned();
        }
        let time = |evidence: &Evidence| match evidence.get("sync_mean_us") {
            Some(us @ ..1000) => format!("{us} us"),
            Some(us) => milliseconds(us),
            None => "an unknown time".to_owned(),
        };
        format!("{} syncs took {} on average, compared with {} before", healed.shown("syncs"), time(healed), time(made))
    }

    /// Describes how the fault was healed, for the report.
    fn healed_words(&self, _healed: &Evidence) -> String {
        "sync delay removed".to_owned()
    }
}

fn record_syncs(evidence: &mut Evidence, syncs: Syncs, when: &str) {
    let mean_us = syncs.mean_us();
    let shortest_us = syncs.shortest_ns / 1_000;
    evidence.number("syncs", syncs.done);
    evidence.number("sync_mean_us", mean_us);
    evidence.number("sync_shortest_us", shortest_us);
    evidence.say(format!("{} syncs {when} took {mean_us} us on average, the fastest {shortest_us} us.", syncs.done));
}
