//! The `dns` fault makes the name lookups of some nodes fail, and can restart those nodes in the meantime.
//!
//! The fault took effect if a test lookup from each node failed. It is healed once such lookups succeed.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use crate::kind::{
    AT_LEAST, FOR, FaultContext, Kind, NODES, QUIET, TARGET, WEIGHT, draw_nodes, read_sizes, read_variants, size_code,
};
use crate::lookups::LookupFailure;
use crate::nodes::node_names;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader, Shape};
use crate::{ActiveFaults, Evidence, HarnessResult, KillTime, Requirements, Size, key, key_docs};

const PARAMETERS: &[KeySpec] = &[
    NODES,
    key!("failure", Shape::OneOrMore(&Shape::Word(&["timeout", "servfail", "nxdomain"])), default "servfail",
        "The name server does not answer (`timeout`), reports a temporary failure (`servfail`), or reports that the \
         name does not exist (`nxdomain`)."),
    key!("restart", Shape::Boolean, default "false",
        "If true, the fault begins by killing and restarting the nodes, so that they start without names."),
    TARGET,
    FOR,
    QUIET,
    AT_LEAST,
    WEIGHT,
];

/// Makes the name lookups of some nodes fail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Dns {
    #[serde(with = "node_names")]
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) failure: LookupFailure,
    pub(crate) restart: bool,
}

impl Kind for Dns {
    const NAME: &'static str = "dns";
    const ABOUT: &'static str = "makes the name lookups of some nodes fail or time out, optionally while they start";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    const ACTS_DURING_INJECTION: bool = true;

    /// The number of nodes, the failure, and whether the nodes restart.
    type Variant = (Size, LookupFailure, bool);
    /// Whether the fault took effect.
    type State = bool;

    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Self::Variant>> {
        let sizes = read_sizes(fields, nodes, reader)?;
        let restart = fields.flag("restart", reader)?;
        let listed = fields.value("failure", reader)?;
        let items = reader.one_or_more(&listed, "failure", "timeout, servfail, nxdomain")?;
        let failures = read_variants(items, reader, |item, reader| fields.word_in(item, "failure", reader))?;
        Some(sizes.iter().flat_map(|&size| failures.iter().map(move |&failure| (size, failure, restart))).collect())
    }

    fn code(&(size, failure, restart): &Self::Variant) -> u64 {
        34_000_000 + 200_000 * failure as u64 + 100_000 * u64::from(restart) + size_code(size)
    }

    fn draw(&(size, failure, restart): &Self::Variant, nodes: u16, random: &mut impl Rng) -> Dns {
        Dns { nodes: draw_nodes(size, nodes, random), failure, restart }
    }

    fn title(&self) -> String {
        format!("dns {}{}", self.failure, if self.restart { " restart" } else { "" })
    }

    /// A restarted node may need its lookups to finish its start.
    fn take_effect(&self, nodes: &[NodeId], active: &mut ActiveFaults) {
        if self.restart {
            active.take_down(nodes);
        }
    }

    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.linked.extend(nodes);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        let primitives = context.primitives;
        let mut took_effect = primitives.set_lookups(evidence, &self.nodes, Some(self.failure)).await?;
        if self.restart {
            took_effect &= primitives.kill(evidence, &self.nodes, KillTime::Now).await?;
            for &node in &self.nodes {
                took_effect &= primitives.start(evidence, node).await?;
            }
        }
        evidence.bit = Some(took_effect);
        Ok(took_effect)
    }

    async fn heal(&self, took_effect: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        evidence.bit = Some(took_effect);
        evidence.healed = Some(context.primitives.set_lookups(evidence, &self.nodes, None).await?);
        Ok(())
    }

    fn bit_words(&self, _injected: &Evidence, healed: Option<&Evidence>) -> String {
        match healed.and_then(|healed| healed.get("lookups_failed")) {
            None => "test lookups failed".to_owned(),
            Some(0) => "no queries from the nodes; test lookups failed".to_owned(),
            Some(1) => "1 query failed".to_owned(),
            Some(count) => format!("{count} queries failed"),
        }
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        "names resolve again".to_owned()
    }
}
