//! The `connection-drop` fault makes the network forget all established TCP connections, as a NAT gateway or a
//! load balancer does. Neither end is notified, and new connections work.
//!
//! The fault took effect if a connection was dropped. After the heal, an end that sends on it gets a reset.

use hearsay_core::NodeId;
use hearsay_support::counted;
use rand::Rng;
use serde::{Deserialize, Serialize};

use crate::connections::{self, CALLERS, FOR, NODES, SERVERS};
use crate::kind::{AT_LEAST, FaultContext, Kind, Pairs, QUIET, WEIGHT, read_sizes_or, size_code};
use crate::nodes::pairs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};
use crate::trigger::WHEN;
use crate::{Disruption, Evidence, HarnessResult, Pair, Requirements, Size, key_docs};

const PARAMETERS: &[KeySpec] = &[SERVERS, CALLERS, NODES, WHEN, FOR, QUIET, AT_LEAST, WEIGHT];

/// Silently drops TCP connections.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ConnectionDrop {
    /// The affected hosts, as (server, caller).
    #[serde(with = "pairs")]
    pub(crate) pairs: Vec<Pair>,
}

impl Kind for ConnectionDrop {
    const NAME: &'static str = "connection-drop";
    const ABOUT: &'static str = "silently drops all established TCP connections, as a NAT gateway does";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    const ACTS_DURING_INJECTION: bool = true;
    const DISRUPTS_CONNECTIONS: bool = true;
    const OF_PAIRS: Option<Pairs<'static>> = connections::OF_PAIRS;

    /// The number of servers.
    type Variant = Size;
    type State = ();

    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Size>> {
        read_sizes_or(Size::All, fields, nodes, reader)
    }

    fn code(size: &Size) -> u64 {
        32_000_000 + size_code(*size)
    }

    fn draw(size: &Size, nodes: u16, random: &mut impl Rng) -> ConnectionDrop {
        ConnectionDrop { pairs: connections::draw(*size, nodes, random) }
    }

    fn require(&self, _nodes: &[NodeId], required: &mut Requirements) {
        required.connect(&self.pairs);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let disruption = Disruption { drops: true, resets: false, percent: 0, affects_first: false };
        evidence.left_out =
            context.primitives.disrupt_connections(evidence, &self.pairs, disruption).await?.err().map(|error| error.0);
        Ok(())
    }

    async fn heal(&self, (): (), context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        context.primitives.restore_connections(evidence).await
    }

    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        format!("{} dropped", counted(healed.unwrap_or(injected).get("connections_dropped").unwrap_or(0), "connection"))
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        "senders get resets".to_owned()
    }
}
