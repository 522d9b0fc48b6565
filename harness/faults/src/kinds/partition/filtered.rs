//! A partition that blocks only a protocol or some ports, or that rejects packets.
//!
//! The fault took effect if it blocked a packet. If the nodes sent none that match, the harness sends probes.

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

use super::{PROBED_MAX, Partition};
use crate::kind::{FaultContext, Kind, derived_from};
use crate::nodes::pairs;
use crate::packets::{PORTS_MAX, PacketFilter};
use crate::{Endpoint, Evidence, HarnessResult, Pair, PartitionShape, Primitives, Requirements};

/// Blocks the packets that match a filter on some directed links.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FilteredPartition {
    pub(crate) shape: PartitionShape,
    pub(crate) filter: PacketFilter,
    #[serde(with = "pairs")]
    pub(crate) blocked: Vec<Pair>,
}

impl Kind for FilteredPartition {
    derived_from!(Partition);

    /// The number of packets that earlier partitions blocked on these links.
    type State = u64;

    fn title(&self) -> String {
        format!("partition {} {}", self.shape, self.filter)
    }

    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        let is_valid = |ports: &Vec<u16>| (1..=PORTS_MAX).contains(&ports.len()) && !ports.contains(&0);
        let message = || format!("has invalid ports; list 1 to {PORTS_MAX} ports from 1 to 65535");
        Vec::from_iter((!self.filter.ports.iter().all(is_valid)).then(message))
    }

    fn require(&self, _nodes: &[NodeId], required: &mut Requirements) {
        required.connect(&self.blocked);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<u64> {
        let before = self.count(context.primitives).await?;
        context.primitives.set_filter(evidence, &self.blocked, &self.filter).await?;
        evidence.number("blocked_pairs", self.blocked.len() as u64);
        evidence.say(format!("{} directed pairs have the filter `{}`.", self.blocked.len(), self.filter));
        Ok(before)
    }

    async fn heal(&self, before: u64, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let primitives = context.primitives;
        if self.count(primitives).await? == before {
            // A machine without power sends no TCP probe, so the running nodes come first.
            let mut probed = self.blocked.clone();
            probed.sort_by_key(|(from, _)| matches!(from, Endpoint::Node(node) if !primitives.runs(*node)));
            probed.truncate(PROBED_MAX);
            primitives.probe_filter(&probed, &self.filter).await?;
            evidence.number("probes", probed.len() as u64);
            evidence.say("The nodes sent no matching packet, so probes were sent.");
        }
        primitives.set_filter(evidence, &[], &self.filter).await?;

        let total = self.count(primitives).await? - before;
        evidence.number("packets_dropped", total);
        evidence.say(format!("Blocked packets: {total}."));
        evidence.bit = Some(total > 0);
        evidence.healed = Some(true);
        Ok(())
    }

    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        let evidence = healed.unwrap_or(injected);
        let count = evidence.shown("packets_dropped");
        let effect = if self.filter.reject { "rejected" } else { "dropped" };
        match evidence.get("probes") {
            Some(_) => format!("no matching traffic; {count} probes {effect}"),
            None => format!("{count} packets {effect}"),
        }
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        "unblocked".to_owned()
    }
}

impl FilteredPartition {
    /// Returns the number of packets that all partitions so far have blocked on these links.
    async fn count(&self, primitives: &dyn Primitives) -> HarnessResult<u64> {
        let dropped = primitives.dropped().await?;
        Ok(self.blocked.iter().filter_map(|pair| dropped.get(pair)).sum())
    }
}
