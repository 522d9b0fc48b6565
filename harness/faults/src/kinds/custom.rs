//! The `custom` fault runs commands that the subject defines, such as a step-down or a compaction.
//!
//! The fault took effect if its `inject` command succeeded for every target. It is healed once the
//! `heal` command, if there is one, has succeeded for every target. That command also runs after a
//! failed injection, which may have been applied in part.

use futures::future::join_all;
use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{
    AT_LEAST, FOR, FaultContext, Kind, QUIET, SIZES, TARGET, WEIGHT, draw_nodes, read_sizes_or, size_code,
};
use super::super::nodes::node_names;
use super::super::{Evidence, FaultName, HarnessResult, Primitives, Size};
use crate::ActionError;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader, Shape};
use crate::{key, key_docs};

/// The number of targets whose output the summary of a successful fault shows.
const SUMMARIZED_MAX: usize = 3;

/// Runs a subject's own `inject` command for some nodes. Healing runs its `heal` command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Custom {
    /// The nodes for which the commands run.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
    /// The name of the fault in the subject's `faults`.
    pub name: FaultName,
}

/// The keys that a campaign may set for this fault.
const PARAMETERS: &[KeySpec] = &[
    key!("name", Shape::Text("name"), required, "The name of a fault under `faults` in the subject file."),
    key!("nodes", SIZES, default "one",
        "How many nodes the fault affects: `one`, `minority`, `majority`, `all`, a number, or a list of these."),
    TARGET,
    FOR,
    QUIET,
    AT_LEAST,
    WEIGHT,
];

impl Custom {
    /// Runs the command of the step in `evidence` for all targets at once. Returns whether it
    /// succeeded for all of them.
    async fn run_commands(&self, primitives: &dyn Primitives, evidence: &mut Evidence) -> bool {
        let began = primitives.now();
        let step = evidence.step;
        let commands = self.nodes.iter().map(|&node| primitives.run_fault_command(node, self.name.as_str(), step));
        let results = self.nodes.iter().zip(join_all(commands).await);
        let mut results: Vec<_> = results.filter_map(|(node, result)| Some((node, result?))).collect();
        evidence.took_us = primitives.now().saturating_sub(began) / 1_000;
        // Reports may shorten the evidence, so failures come first.
        results.sort_by_key(|(_, result)| result.is_ok());
        for (node, Ok(message) | Err(ActionError(message))) in &results {
            evidence.say(format!("{node}: {message}"));
        }
        results.iter().all(|(_, result)| result.is_ok())
    }
}

impl Kind for Custom {
    const NAME: &'static str = "custom";
    const ABOUT: &'static str =
        "runs the commands of a fault that the subject defines, such as a step-down or a compaction";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    const ACTS_DURING_INJECTION: bool = true;
    type Variant = (FaultName, Size);
    /// Whether the fault took effect.
    type State = bool;

    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<(FaultName, Size)>> {
        let name = fields.need("name", reader);
        let name = name.and_then(|node| reader.word(node, "name", FaultName::ALLOWED, |word| word.parse().ok()));
        let sizes = read_sizes_or(Size::Count(1), fields, nodes, reader)?;
        let name = name?;
        Some(sizes.into_iter().map(|size| (name, size)).collect())
    }

    /// Returns a 32-bit FNV-1a hash. Its top bit is set, which the built-in kinds leave clear.
    fn code(variant: &(FaultName, Size)) -> u64 {
        let (name, size) = variant;
        let bytes = name.as_str().bytes().chain(size_code(*size).to_le_bytes());
        let hash = bytes.fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
        u64::from(hash | 1 << 31)
    }

    fn draw(variant: &(FaultName, Size), nodes: u16, random: &mut impl Rng) -> Custom {
        let (name, size) = variant;
        Custom { nodes: draw_nodes(*size, nodes, random), name: *name }
    }

    fn title(&self) -> String {
        self.name.to_string()
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        let took_effect = self.run_commands(context.primitives, evidence).await;
        evidence.bit = Some(took_effect);
        Ok(took_effect)
    }

    async fn heal(&self, took_effect: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        evidence.bit = Some(took_effect);
        evidence.healed = Some(self.run_commands(context.primitives, evidence).await);
        Ok(())
    }

    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        summarize(injected)
    }

    fn healed_words(&self, healed: &Evidence) -> String {
        if healed.sentences.is_empty() { "nothing to undo".to_owned() } else { summarize(healed) }
    }
}

fn summarize(evidence: &Evidence) -> String {
    let (shown, omitted) = evidence.sentences.split_at(evidence.sentences.len().min(SUMMARIZED_MAX));
    let rest = (!omitted.is_empty()).then(|| format!("and {} more", omitted.len()));
    let shown = shown.iter().map(|sentence| sentence.trim_end_matches('.').to_owned());
    shown.chain(rest).collect::<Vec<_>>().join("; ")
}
