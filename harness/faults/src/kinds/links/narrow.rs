//! Degraded links that also drop large packets, as a path with a wrong MTU does.
//!
//! The fault took effect if a large packet or a large probe was dropped, and if its other conditions were measured.

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

use super::Links;
use crate::kind::{FaultContext, Kind, derived_from};
use crate::link::{LinkConditions, LinkScope, healed_text, text};
use crate::nodes::pairs;
use crate::packets::MTU_BYTES;
use crate::{Evidence, HarnessResult, Pair, Requirements};

/// Drops the packets of more than `mtu` bytes, and applies `conditions` to the others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NarrowLinks {
    pub(crate) scope: LinkScope,
    pub(crate) mtu: u16,
    #[serde(with = "pairs")]
    pub(crate) impaired: Vec<Pair>,
    pub(crate) conditions: LinkConditions,
}

impl Kind for NarrowLinks {
    derived_from!(Links);

    type State = ();

    fn title(&self) -> String {
        format!("links {} mtu {}", self.scope, self.mtu)
    }

    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        let mut problems = if self.conditions.is_bad() { self.conditions.problems() } else { Vec::new() };
        if !MTU_BYTES.contains(&self.mtu.into()) {
            problems.push(format!("has mtu {}; use {} to {}", self.mtu, MTU_BYTES.start(), MTU_BYTES.end()));
        }
        problems
    }

    fn require(&self, _nodes: &[NodeId], required: &mut Requirements) {
        required.connect(&self.impaired);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let links = Links { scope: self.scope, impaired: self.impaired.clone(), conditions: self.conditions };
        links.make(context, evidence).await?;
        if evidence.left_out.is_none() {
            context.primitives.limit_packet_size(evidence, self.mtu).await?;
        }
        Ok(())
    }

    async fn heal(&self, (): (), context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        context.primitives.restore_links(evidence, &context.others.blocked).await?;
        let has_conditions = !self.conditions.is_bad() || evidence.bit == Some(true);
        evidence.bit = Some(has_conditions && evidence.sum("_too_large") > Some(0));
        Ok(())
    }

    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        let evidence = healed.unwrap_or(injected);
        format!(
            "{} large packets dropped; {}",
            evidence.shown("packets_too_large"),
            text(evidence, self.impaired.len())
        )
    }

    fn healed_words(&self, healed: &Evidence) -> String {
        healed_text(healed)
    }
}
