//! The `failing-disk` fault makes the syncs (`fsync` calls) of some nodes fail with `EIO`.
//!
//! The fault took effect if a sync failed. A failed sync leaves data in the page cache that is not
//! on the disk, so a node is always restarted after a reboot of its machine, never on the old cache.
//! [`FailureMode`] decides which syncs fail, and whether a node that keeps running is rebooted too.

use std::time::Duration;

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{
    AT_LEAST, FOR, FaultContext, Kind, NODES, QUIET, TARGET, WEIGHT, draw_nodes, read_sizes, size_code,
};
use super::super::nodes::node_names;
use super::super::{DiskMode, Evidence, HarnessResult, Size};
use super::slow_disk::PLAIN;
use crate::failure_mode::FailureMode;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader, Shape, join};
use crate::trigger::WHEN;
use crate::{key, key_docs};

/// The minimum time that a node gets to exit after the last failed sync, in `transient` mode.
const EXIT_GRACE: Duration = Duration::from_millis(500);
/// The maximum further wait for such a node to either serve a request or exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

const MODE_NAMES: &[&str] = &["permanent", "transient", "transient-reboot"];

/// The keys that a campaign file (a test specification) may set for this fault.
const PARAMETERS: &[KeySpec] = &[
    NODES,
    key!("mode", Shape::Word(MODE_NAMES), unset "`transient-reboot` for a subject, otherwise `permanent`",
        "How syncs fail. `permanent`: every sync fails, and the node is rebooted when the fault ends. `transient`: a \
         sync that has data to write fails and drops that data, so a retry succeeds; a node that does not exit keeps \
         running. `transient-reboot`: like `transient`, but the node is rebooted when the fault ends, which exposes \
         the dropped data."),
    TARGET,
    WHEN,
    FOR,
    QUIET,
    AT_LEAST,
    WEIGHT,
];

/// A fault that makes syncs fail with `EIO`. Healing it restarts the nodes that exited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailingDisk {
    /// The nodes whose disks fail.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
}

impl Kind for FailingDisk {
    const NAME: &'static str = "failing-disk";
    const ABOUT: &'static str =
        "makes syncs on some nodes fail with EIO, which should stop them, and then restarts them";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    /// The fault requires emulated disks and has no effect on plain directories.
    const NEEDS_DISKS: bool = true;
    /// The targets count as down while the fault is active.
    const TAKES_DOWN: bool = true;
    /// The number of nodes that the fault affects, as configured in a campaign.
    type Variant = Size;
    /// Whether the fault was injected, which is impossible on plain directories.
    type State = bool;

    /// Parses the fault's variants from its keys in a campaign file.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Size>> {
        let sizes = read_sizes(fields, nodes, reader);
        // The mode is only validated here. The plan stores it once for the entire run.
        if let Some(node) = fields.get("mode") {
            reader.word(node, "mode", &join(MODE_NAMES.iter().copied()), FailureMode::named)?;
        }
        sizes
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(size: &Size) -> u64 {
        6_000_000 + size_code(*size)
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(size: &Size, nodes: u16, random: &mut impl Rng) -> FailingDisk {
        FailingDisk { nodes: draw_nodes(*size, nodes, random) }
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        if context.primitives.holds_completed_write() {
            evidence.bit = Some(false);
            evidence
                .say("This write cannot fail, because other threads can already read its data. Use `before: sync`.");
            return Ok(false);
        }

        for &node in &self.nodes {
            // A node may react to a failed sync by exiting.
            context.primitives.may_end(node, true)?;
        }
        if context.primitives.fail_held_operation(DiskMode::Refusing) {
            evidence.number("operations_failed", 1);
            evidence.say("This one operation fails with EIO.");
            return Ok(true);
        }

        let injected = context.primitives.set_disks(&self.nodes, DiskMode::Refusing).await?.is_some();
        if !injected {
            evidence.bit = Some(false);
            evidence.say(PLAIN);
        } else if context.primitives.disk_failure_mode() == FailureMode::Permanent {
            evidence.say("Every sync fails with EIO from this point on.");
        } else {
            evidence.say("From this point on, a sync that has data to write fails with EIO and drops that data.");
        }
        Ok(injected)
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(&self, injected: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        if !injected {
            evidence.bit = Some(false);
            evidence.healed = Some(true);
            return Ok(());
        }
        if context.primitives.disk_failure_mode() == FailureMode::Transient {
            return self.reboot_exited_nodes(context, evidence).await;
        }
        let running: Vec<NodeId> = self.nodes.iter().copied().filter(|&node| context.primitives.runs(node)).collect();
        for node in &running {
            evidence.say(format!("{node} was still running and had to be killed."));
        }
        // Read the count first, because the power cut resets it.
        let refused = context.primitives.set_disks(&self.nodes, DiskMode::Refusing).await?.unwrap_or_default().refused;
        context.primitives.cut_power(evidence, &self.nodes, None).await?;
        record_effect(evidence, refused, self.nodes.len() - running.len());
        for &node in &self.nodes {
            context.primitives.may_end(node, false)?;
        }
        context.start_again(evidence, &self.nodes).await
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        let Some(healed) = healed else { return "syncs fail with EIO".to_owned() };
        let refused = healed.shown("syncs_refused");
        let exited = healed.shown("ended_by_themselves");
        let failed =
            injected.get("operations_failed").map_or(format!("{refused} syncs"), |_| "the operation".to_owned());
        format!("{failed} failed with EIO, {exited} of {} nodes exited", self.nodes.len())
    }

    /// Describes how the fault was healed, for the report.
    fn healed_words(&self, healed: &Evidence) -> String {
        match healed.get("kept_running") {
            Some(count @ 1..) => format!("disk repaired, {count} of {} nodes kept running", self.nodes.len()),
            _ => "restarted".to_owned(),
        }
    }
}

impl FailingDisk {
    /// Heals the fault in `transient` mode.
    async fn reboot_exited_nodes(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let primitives = context.primitives;
        let refused = primitives.set_disks(&self.nodes, DiskMode::Well).await?.unwrap_or_default().refused;
        // A node that has just seen an error may still be shutting down.
        if refused > 0 && self.nodes.iter().any(|&node| primitives.runs(node)) {
            primitives.sleep(EXIT_GRACE).await;
            let deadline = primitives.now().saturating_add(EXIT_TIMEOUT.as_nanos() as u64);
            for &node in self.nodes.iter().filter(|node| !context.others.absent.contains(node)) {
                while primitives.runs(node) && primitives.now() < deadline && primitives.reach(node).await.is_err() {
                    primitives.sleep(POLL_INTERVAL).await;
                }
            }
        }
        for &node in &self.nodes {
            primitives.may_end(node, false)?;
        }
        let exited: Vec<NodeId> = self.nodes.iter().copied().filter(|&node| !primitives.runs(node)).collect();
        if !exited.is_empty() {
            primitives.cut_power(evidence, &exited, None).await?;
        }
        evidence.number("kept_running", (self.nodes.len() - exited.len()) as u64);
        record_effect(evidence, refused, exited.len());
        context.start_again(evidence, &exited).await
    }
}

/// Records the counts in the evidence. The fault took effect if at least one sync failed.
fn record_effect(evidence: &mut Evidence, syncs_refused: u64, nodes_exited: usize) {
    evidence.number("syncs_refused", syncs_refused);
    evidence.number("ended_by_themselves", nodes_exited as u64);
    evidence.say(format!("{syncs_refused} syncs failed with EIO."));
    evidence.bit = Some(syncs_refused > 0);
}
