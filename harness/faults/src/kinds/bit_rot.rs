//! The `bit-rot` fault kills one node, flips bits in its files and may truncate one of them. After
//! its restart, the node must either reject its store (its files on disk) or serve correct data.
//!
//! A node that rejects its store gets an empty disk and catches up from the others. Like a wipe,
//! the fault therefore affects one node at a time. It took effect if the disk was changed.

use std::time::Duration;

use hearsay_core::{ClientRequest, NodeId};
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{
    AT_LEAST_ONE, EMPTY_QUIET_MS, FOR, FaultContext, Kind, QUIET_WHEN_EMPTIED, TARGET, WEIGHT, draw_nodes,
};
use super::super::nodes::node_name;
use super::super::{Evidence, HarnessResult, KillTime, Size};
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// The maximum wait for a node to accept or reject its store.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between checks of the node.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A fault that kills a node and corrupts its files. Healing it restarts the node, with an empty
/// disk if it rejects the corrupted store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BitRot {
    /// The node whose files are corrupted.
    #[serde(with = "node_name")]
    pub node: NodeId,
    /// The seed that selects the corrupted locations.
    pub seed: u64,
}

/// The keys that a campaign file (a test specification) may set for this fault.
const PARAMETERS: &[KeySpec] = &[TARGET, FOR, QUIET_WHEN_EMPTIED, AT_LEAST_ONE, WEIGHT];

impl Kind for BitRot {
    const NAME: &'static str = "bit-rot";
    const ABOUT: &'static str = "kills one node, flips bits in its files and truncates some; if the node then \
        rejects its store, it gets an empty disk";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    /// The targets count as down while the fault is active.
    const TAKES_DOWN: bool = true;
    /// A variant is one configuration of a fault in a campaign. This fault has only one.
    type Variant = ();
    /// Whether the fault took effect.
    type State = bool;

    /// Returns the only variant, because this fault has no campaign keys of its own to parse.
    fn read(_fields: &Fields<'_>, _nodes: Option<u16>, _reader: &mut Reader) -> Option<Vec<()>> {
        Some(vec![()])
    }

    /// Returns the default time before and after this fault in which no other fault is active.
    fn quiet_ms(_variants: &[()]) -> u64 {
        EMPTY_QUIET_MS
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(_variant: &()) -> u64 {
        17_000_000
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(_variant: &(), nodes: u16, random: &mut impl Rng) -> BitRot {
        BitRot { node: draw_nodes(Size::Count(1), nodes, random)[0], seed: random.next_u64() >> 32 }
    }

    /// Returns whether the fault may leave a node with an empty disk.
    fn empties(&self) -> bool {
        true
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        let killed = context.primitives.kill(evidence, &[self.node], KillTime::Now).await?;
        let damages = context.primitives.damage_disk(evidence, self.node, self.seed).await?;
        evidence.number("damages", damages);
        evidence.bit = Some(killed && damages > 0);
        Ok(killed && damages > 0)
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(&self, took_effect: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        evidence.bit = Some(took_effect);
        if context.others.down.contains(&self.node) {
            return context.start_again(evidence, &[self.node]).await;
        }

        let primitives = context.primitives;
        let node = self.node;
        // A node rejects its store by exiting, so allow the process to exit.
        primitives.may_end(node, true)?;
        context.start_again(evidence, &[node]).await?;

        let deadline = primitives.now().saturating_add(STARTUP_TIMEOUT.as_nanos() as u64);
        while primitives.runs(node) && primitives.now() < deadline {
            // `nodes_tell` is true for Hearsay's own node, which answers status requests.
            let is_serving = match primitives.nodes_tell() {
                true => primitives.ask(node, ClientRequest::Status).await.is_ok(),
                false => primitives.reach(node).await.is_ok(),
            };
            if is_serving {
                break;
            }
            primitives.sleep(POLL_INTERVAL).await;
        }

        let store_rejected = !primitives.runs(node);
        evidence.number("stores_refused", u64::from(store_rejected));
        if store_rejected {
            evidence.say(format!("{node} rejected its corrupted store and was given an empty disk."));
            primitives.empty_disk(evidence, node).await?;
            context.start_again(evidence, &[node]).await?;
        } else {
            evidence.say(format!("{node} is serving: it does not need the corrupted data, or has not noticed."));
        }
        primitives.may_end(node, false)
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        let store_outcome = match healed.and_then(|healed| healed.get("stores_refused")) {
            Some(1) => ", store rejected",
            Some(_) => ", store accepted",
            None => "",
        };
        format!("killed, {} locations corrupted{store_outcome}", injected.shown("damages"))
    }

    /// Describes how the fault was healed, for the report.
    fn healed_words(&self, healed: &Evidence) -> String {
        match healed.get("stores_refused") {
            Some(1) => "restarted with an empty disk".to_owned(),
            _ => "restarted".to_owned(),
        }
    }
}
