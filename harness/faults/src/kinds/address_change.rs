//! The `address-change` fault kills nodes, and restarts them with their data at other addresses.
//!
//! The fault took effect if every process was killed and a probe reached its machine at another address. It is
//! healed once new processes are running and their names have followed them.

use std::time::Duration;

use hearsay_core::NodeId;
use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};

use crate::kind::{
    AT_LEAST, FaultContext, Kind, LENGTH, NODES, QUIET, TARGET, WEIGHT, draw_nodes, read_sizes, size_code,
};
use crate::nodes::node_names;
use crate::reading::{Fields, KeyDoc, KeySpec, Mistake, Reader, Shape, Span};
use crate::{Evidence, HarnessResult, KillTime, Requirements, Size, key, key_docs};

const DNS_DELAY_MAX_MS: u64 = 600_000;
/// The interval at which the delay checks whether the run is ending.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

const PARAMETERS: &[KeySpec] = &[
    NODES,
    key!("swap", Shape::Boolean, default "false",
        "If true, the nodes take each other's addresses instead of unused addresses. This needs at least two nodes."),
    key!("dns_delay", Shape::Range(&Shape::Duration(0, DNS_DELAY_MAX_MS)), default "0s",
        "How long the nodes' names keep the former addresses after the restart. The run is extended by this time."),
    TARGET,
    key!("for", LENGTH, required, "How long the nodes stay down, such as `3s` or `[2s, 4s]`."),
    QUIET,
    AT_LEAST,
    WEIGHT,
];

/// Kills nodes and changes their addresses. Healing restarts them and updates their names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AddressChange {
    #[serde(with = "node_names")]
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) swap: bool,
    pub(crate) dns_delay_ms: u64,
}

impl Kind for AddressChange {
    const NAME: &'static str = "address-change";
    const ABOUT: &'static str = "kills nodes and restarts them with their data at new addresses, or at each other's";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    const TAKES_DOWN: bool = true;
    const ACTS_DURING_INJECTION: bool = true;

    /// The number of nodes, whether they swap their addresses, and the delay of their names.
    type Variant = (Size, bool, Span);
    /// Whether the fault took effect.
    type State = bool;

    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Self::Variant>> {
        let sizes = read_sizes(fields, nodes, reader)?;
        let swap = fields.flag("swap", reader)?;
        let delay = fields.span("dns_delay", reader)?;
        if swap && nodes.is_some_and(|nodes| sizes.iter().any(|size| size.of(nodes) == Ok(1))) {
            let error = Mistake::new(fields.get("swap")?.place, "a single node cannot swap its address");
            reader.note(error.help("choose at least two nodes, or remove `swap`"));
            return None;
        }
        Some(sizes.into_iter().map(|size| (size, swap, delay)).collect())
    }

    fn code(&(size, swap, _): &Self::Variant) -> u64 {
        33_000_000 + 100_000 * u64::from(swap) + size_code(size)
    }

    fn draw(&(size, swap, delay): &Self::Variant, nodes: u16, random: &mut impl Rng) -> AddressChange {
        let nodes = draw_nodes(size, nodes, random);
        AddressChange { nodes, swap, dns_delay_ms: random.random_range(delay.min_ms..=delay.max_ms) }
    }

    fn title(&self) -> String {
        format!("{}{}", Self::NAME, if self.swaps() { " swap" } else { "" })
    }

    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        let message = || format!("has dns_delay_ms {}, but the maximum is {DNS_DELAY_MAX_MS}", self.dns_delay_ms);
        Vec::from_iter((self.dns_delay_ms > DNS_DELAY_MAX_MS).then(message))
    }

    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.linked.extend(nodes);
        required.reached.extend(nodes);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        let killed = context.primitives.kill(evidence, &self.nodes, KillTime::Now).await?;
        let took_effect = killed && context.primitives.change_addresses(evidence, &self.nodes, self.swaps()).await?;
        evidence.bit = Some(took_effect);
        Ok(took_effect)
    }

    async fn heal(&self, took_effect: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let primitives = context.primitives;
        evidence.bit = Some(took_effect);
        if self.dns_delay_ms == 0 {
            primitives.update_names(&self.nodes);
            return context.start_again(evidence, &self.nodes).await;
        }

        context.start_again(evidence, &self.nodes).await?;
        let began = primitives.now();
        let due = began + self.dns_delay_ms * 1_000_000;
        while primitives.now() < due && !primitives.is_ending() {
            primitives.sleep_until(due.min(primitives.now() + POLL_INTERVAL.as_nanos() as u64)).await;
        }
        primitives.update_names(&self.nodes);
        evidence.number("dns_delay_ms", (primitives.now() - began) / 1_000_000);
        Ok(())
    }

    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        let first = injected.get("first_address").map(|bits| std::net::Ipv4Addr::from(bits as u32));
        match (first, &self.nodes[..]) {
            (Some(address), [_]) => format!("killed, moved to {address}"),
            _ => format!("killed, {} addresses changed", self.nodes.len()),
        }
    }

    fn healed_words(&self, healed: &Evidence) -> String {
        match healed.get("dns_delay_ms").unwrap_or(0) {
            0 => "restarted".to_owned(),
            delay_ms => format!("restarted, names followed after {:.1} s", delay_ms as f64 / 1e3),
        }
    }
}

impl AddressChange {
    /// Shrinking and changes of the members can leave a single node, which then gets an unused address.
    fn swaps(&self) -> bool {
        self.swap && self.nodes.len() > 1
    }
}
