//! The `upgrade` fault restarts nodes in turn with the version that the subject's `upgrade` key
//! describes.
//!
//! Each node shuts down gracefully and starts with the new version. The next node follows once the
//! previous one serves requests again. If a node does not recover, the remaining nodes keep the old
//! version. An upgrade is never undone.

use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_support::NS_PER_MS;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind, LENGTH, QUIET, SIZES, TARGET, draw_nodes, read_sizes_or, size_code};
use super::super::nodes::node_names;
use super::super::{Evidence, HarnessResult, Primitives, Size};
use crate::ActionError;
use crate::reading::{DURATION_MAX_MS, Fields, KeyDoc, KeySpec, Reader, Shape, show_ms};
use crate::{key, key_docs};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Restarts nodes in turn with the subject's second version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Upgrade {
    /// The nodes, in the order of their restarts.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
    /// The time between the recovery of a node and the shutdown of the next, in milliseconds.
    pub gap_ms: u64,
    /// The maximum time that a node may take to serve requests again, in milliseconds.
    pub recover_within_ms: u64,
}

/// The keys that a campaign may set for this fault.
const PARAMETERS: &[KeySpec] = &[
    key!("nodes", SIZES, default "all",
        "How many nodes are upgraded. With fewer than `all`, the cluster keeps running both versions. A list gives \
         one upgrade for each entry."),
    TARGET,
    key!("gap", Shape::duration_from(0), default "1s",
        "How long the cluster runs after a node has recovered, before the next node shuts down."),
    key!("recover_within", Shape::duration_from(1), default "60s",
        "How long a restarted node may take to serve requests. After that, the upgrade stops."),
    key!(
        "for",
        LENGTH,
        required,
        "The time that the schedule reserves for the upgrade. If the upgrade takes longer, later faults are delayed."
    ),
    QUIET,
];

impl Upgrade {
    /// Waits until a node serves requests. The error completes a sentence about the node.
    async fn wait_until_serving(&self, primitives: &dyn Primitives, node: NodeId) -> Result<(), ActionError> {
        let deadline = primitives.now().saturating_add(self.recover_within_ms.saturating_mul(NS_PER_MS));
        loop {
            if !primitives.runs(node) {
                return Err("was not running".into());
            }
            match primitives.reach(node).await {
                Ok(()) => return Ok(()),
                Err(_) if primitives.is_ending() => return Err("had not recovered when the run ended".into()),
                Err(reason) if primitives.now() >= deadline => {
                    return Err(ActionError(format!(
                        "did not serve requests within {} ({reason})",
                        show_ms(self.recover_within_ms)
                    )));
                }
                Err(_) => primitives.sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Waits for the gap between two nodes, unless the run ends first.
    async fn wait_for_gap(&self, primitives: &dyn Primitives) {
        let until = primitives.now().saturating_add(self.gap_ms.saturating_mul(NS_PER_MS));
        while primitives.now() < until && !primitives.is_ending() {
            primitives.sleep(POLL_INTERVAL.min(Duration::from_nanos(until.saturating_sub(primitives.now())))).await;
        }
    }

    /// Upgrades the nodes and counts them in `restarted`. The inner error is the reason for stopping
    /// before all nodes have recovered.
    async fn restart_in_turn(
        &self,
        primitives: &dyn Primitives,
        evidence: &mut Evidence,
        restarted: &mut u64,
    ) -> HarnessResult<Result<(), ActionError>> {
        // An earlier fault may have been healed only a moment ago.
        for &node in &self.nodes {
            if let Err(problem) = self.wait_until_serving(primitives, node).await {
                return Ok(Err(ActionError(format!("The upgrade did not begin, because {node} {problem}."))));
            }
        }

        for &node in &self.nodes {
            if *restarted > 0 {
                self.wait_for_gap(primitives).await;
            }
            if primitives.is_ending() || !primitives.runs(node) {
                return Ok(Err(ActionError(format!("The run ended before {node} could be upgraded."))));
            }

            let stopped = primitives.now();
            if !primitives.terminate(evidence, &[node]).await? {
                evidence.number(format!("{node}_killed"), 1);
            }
            primitives.use_upgrade(node)?;
            primitives.start(evidence, node).await?;
            *restarted += 1;

            if let Err(problem) = self.wait_until_serving(primitives, node).await {
                return Ok(Err(ActionError(format!(
                    "The upgrade stopped, because {node} {problem} with the new version."
                ))));
            }
            evidence.number(format!("{node}_down_us"), primitives.now().saturating_sub(stopped) / 1_000);
        }

        Ok(Ok(()))
    }
}

impl Kind for Upgrade {
    const NAME: &'static str = "upgrade";
    const ABOUT: &'static str = "restarts the nodes of a subject in turn with the version in its `upgrade` key";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    const ACTS_DURING_INJECTION: bool = true;
    const IS_PROCEDURE: bool = true;
    /// The number of nodes, the gap and the recovery timeout.
    type Variant = (Size, u64, u64);
    /// Whether a node was restarted, and the reason if the upgrade is incomplete.
    type State = (bool, Result<(), ActionError>);

    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<(Size, u64, u64)>> {
        let gap_ms = fields.number("gap", reader);
        let within_ms = fields.number("recover_within", reader);
        let sizes = read_sizes_or(Size::All, fields, nodes, reader)?;
        let gap_ms = gap_ms?;
        let within_ms = within_ms?;
        Some(sizes.into_iter().map(|size| (size, gap_ms, within_ms)).collect())
    }

    fn code(variant: &(Size, u64, u64)) -> u64 {
        let (size, ..) = variant;
        16_000_000 + size_code(*size)
    }

    fn draw(&(size, gap_ms, recover_within_ms): &(Size, u64, u64), nodes: u16, random: &mut impl Rng) -> Upgrade {
        Upgrade { nodes: draw_nodes(size, nodes, random), gap_ms, recover_within_ms }
    }

    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        let is_too_long = self.gap_ms.max(self.recover_within_ms) > DURATION_MAX_MS;
        let problem = || format!("has a gap_ms or recover_within_ms above the maximum of {DURATION_MAX_MS}");
        is_too_long.then(problem).into_iter().collect()
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<Self::State> {
        let began = context.primitives.now();
        let mut restarted = 0;
        let result = self.restart_in_turn(context.primitives, evidence, &mut restarted).await?;
        evidence.took_us = context.primitives.now().saturating_sub(began) / 1_000;
        evidence.number("nodes_restarted", restarted);
        evidence.bit = Some(restarted > 0);
        Ok((restarted > 0, result))
    }

    async fn heal(
        &self,
        state: Self::State,
        _context: &FaultContext<'_>,
        evidence: &mut Evidence,
    ) -> HarnessResult<()> {
        let (took_effect, result) = state;
        evidence.bit = Some(took_effect);
        evidence.healed = Some(result.is_ok());
        evidence.sentences.extend(result.err().map(|error| error.0));
        Ok(())
    }

    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        let restarted = injected.shown("nodes_restarted");
        let all = self.nodes.len();
        let mut summary = format!("{restarted} of {all} restarted with the new version");
        if let Some(killed) = injected.sum("_killed") {
            summary += &format!(", {killed} without a graceful shutdown");
        }
        let outages = self.nodes.iter().filter_map(|node| injected.get(&format!("{node}_down_us")));
        if let Some(longest_us) = outages.max() {
            summary += &format!(", each down for at most {:.1} s", longest_us as f64 / 1e6);
        }
        summary
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        "the nodes keep the new version".to_owned()
    }
}
