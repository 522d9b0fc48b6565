//! The `power-cut` fault cuts the power of some nodes. Their disks block all syncs for a short
//! time, then the nodes are killed together, and their unsynced data is lost or torn (partly
//! written).
//!
//! A correct node acknowledges no write while its syncs are blocked, so any write that is
//! acknowledged in that time is lost. The fault took effect if every process was killed and the
//! disks were in use. On plain directories the fault is only a kill, and the evidence says so.

use std::ops::RangeInclusive;
use std::time::Duration;

use hearsay_core::NodeId;
use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};

use super::super::kind::{
    AT_LEAST, FOR, FaultContext, Kind, NODES, QUIET, TARGET, WEIGHT, draw_nodes, read_sizes, size_code,
};
use super::super::nodes::node_names;
use super::super::{DiskMode, Evidence, HarnessResult, KillTime, Size};
use crate::reading::{Fields, KeyDoc, KeySpec, Reader, Shape};
use crate::trigger::WHEN;
use crate::{key, key_docs};

/// The maximum time for which the fault delays a sync, in milliseconds.
const DISK_WAIT_MAX_MS: u64 = 1_000;
/// How long the disks block syncs before the cut. This is long enough for a few unsynced writes to
/// be acknowledged, and too short to cause timeouts.
const HOLD_MS: RangeInclusive<u64> = 60..=120;
/// The maximum wait for unsynced data while syncs are blocked.
const UNSYNCED_TIMEOUT: Duration = Duration::from_millis(800);
/// The maximum wait for unsynced data from a third-party system, which may write nothing until it
/// has elected a leader after the previous fault.
const SUBJECT_UNSYNCED_TIMEOUT: Duration = Duration::from_secs(4);
/// The interval between checks for unsynced data.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

const TORN: KeySpec = key!("torn", Shape::Boolean, default "true",
    "If true, half of the power cuts leave parts of the unsynced data on disk. If false, all unsynced data is lost.");

/// A fault that blocks syncs, kills the nodes and discards their unsynced data. Healing it restarts
/// the nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PowerCut {
    /// The nodes that lose power.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
    /// How long syncs are blocked, in milliseconds.
    pub hold_ms: u64,
    /// Whether a part of the unsynced data survives.
    pub torn: bool,
    /// The seed that selects the surviving part.
    pub seed: u64,
}

/// The keys that a campaign file (a test specification) may set for this fault.
const PARAMETERS: &[KeySpec] = &[NODES, TARGET, WHEN, FOR, TORN, QUIET, AT_LEAST, WEIGHT];

impl Kind for PowerCut {
    const NAME: &'static str = "power-cut";
    const ABOUT: &'static str = "delays the syncs of some nodes and then kills them without closing their connections; unsynced data is lost or partly written";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    /// The targets count as down while the fault is active.
    const TAKES_DOWN: bool = true;
    const IS_DOWN_THROUGHOUT: bool = true;
    /// The number of nodes, and whether the cut may be torn.
    type Variant = (Size, bool);
    /// Whether the fault took effect.
    type State = bool;

    /// Parses the fault's variants from its keys in a campaign file.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<(Size, bool)>> {
        let may_tear = fields.flag("torn", reader)?;
        Some(read_sizes(fields, nodes, reader)?.into_iter().map(|size| (size, may_tear)).collect())
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(variant: &(Size, bool)) -> u64 {
        let (size, _) = variant;
        4_000_000 + size_code(*size)
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(variant: &(Size, bool), nodes: u16, random: &mut impl Rng) -> PowerCut {
        let (size, may_tear) = variant;
        PowerCut {
            nodes: draw_nodes(*size, nodes, random),
            hold_ms: random.random_range(HOLD_MS),
            torn: random.random::<bool>() && *may_tear,
            seed: random.next_u64() >> 32,
        }
    }

    /// Returns the fault's name and main parameter, for reports.
    fn title(&self) -> String {
        if self.torn { "power-cut torn".to_owned() } else { "power-cut".to_owned() }
    }

    /// Returns the validation errors of the planned fault.
    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        let hold_ms = self.hold_ms;
        let too_long_message = || format!("has hold_ms {hold_ms}, but the maximum is {DISK_WAIT_MAX_MS}");
        (hold_ms > DISK_WAIT_MAX_MS).then(too_long_message).into_iter().collect()
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        if context.are_down(evidence, &self.nodes) {
            return Ok(true);
        }
        let primitives = context.primitives;
        let has_disks = primitives.set_disks(&self.nodes, DiskMode::Holding).await?.is_some();
        if has_disks && !primitives.is_armed() {
            // `nodes_tell` is true for Hearsay's own node and false for a third-party system.
            let timeout = if primitives.nodes_tell() { UNSYNCED_TIMEOUT } else { SUBJECT_UNSYNCED_TIMEOUT };
            let deadline = primitives.now().saturating_add(timeout.as_nanos() as u64);
            while !primitives.has_unsynced(&self.nodes) && primitives.now() < deadline {
                primitives.sleep(POLL_INTERVAL).await;
            }
            primitives.sleep(Duration::from_millis(self.hold_ms)).await;
        }

        primitives.silence(evidence, &self.nodes).await?;
        let took_effect = if has_disks {
            primitives.cut_power(evidence, &self.nodes, self.torn.then_some(self.seed)).await?
        } else {
            evidence.number("plain_disks", self.nodes.len() as u64);
            evidence.say("The disks are plain directories, so unsynced data was not lost.");
            primitives.kill(evidence, &self.nodes, KillTime::Now).await?
        };
        evidence.bit = Some(took_effect);
        Ok(took_effect)
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(&self, took_effect: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        evidence.bit = Some(took_effect);
        context.start_again(evidence, &self.nodes).await
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        if injected.get("plain_disks").is_some() {
            return "killed only: the disks are plain directories, so no unsynced data was lost".to_owned();
        }
        let held_ms = injected.get("held_us").map_or(self.hold_ms, |held_us| held_us / 1000);
        let (lost, kept, unit) = match injected.get("batches_lost") {
            Some(_) => (injected.shown("batches_lost"), injected.shown("batches_kept"), "unsynced batches"),
            None => (injected.shown("bytes_lost"), injected.shown("bytes_kept"), "unsynced bytes"),
        };
        let kept = if self.torn { format!(" and {kept} kept") } else { String::new() };
        let delayed = if held_ms > 0 { format!("syncs delayed for {held_ms} ms, ") } else { String::new() };
        let silently = if injected.get("machines_silenced").is_some() { " silently" } else { "" };
        format!("{delayed}killed{silently}, {lost} {unit} lost{kept}")
    }
}
