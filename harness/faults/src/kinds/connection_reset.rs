//! The `connection-reset` fault resets all established TCP connections. Until it is healed, it also resets
//! connections in place of some of their replies.
//!
//! The fault took effect if a connection was reset.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use crate::connections::{self, PARAMETERS};
use crate::kind::{FaultContext, Kind, Pairs, size_code};
use crate::nodes::pairs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};
use crate::{Evidence, HarnessResult, Pair, Requirements, Size, key_docs};

/// Resets TCP connections at both ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ConnectionReset {
    /// The links that the replies take, as (server, caller).
    #[serde(with = "pairs")]
    pub pairs: Vec<Pair>,
    /// The percentage of replies that are affected.
    pub percent: u8,
}

impl Kind for ConnectionReset {
    const NAME: &'static str = "connection-reset";
    const ABOUT: &'static str =
        "resets all established TCP connections, and then resets connections in place of some replies";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    const ACTS_DURING_INJECTION: bool = true;
    const DISRUPTS_CONNECTIONS: bool = true;
    const OF_PAIRS: Option<Pairs<'static>> = connections::OF_PAIRS;
    /// The number of servers and the percentage of replies.
    type Variant = (Size, u8);
    type State = ();

    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<(Size, u8)>> {
        connections::read(fields, nodes, reader)
    }

    fn code(&(size, _): &(Size, u8)) -> u64 {
        31_000_000 + size_code(size)
    }

    fn draw(&(size, percent): &(Size, u8), nodes: u16, random: &mut impl Rng) -> ConnectionReset {
        ConnectionReset { pairs: connections::draw(size, nodes, random), percent }
    }

    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        connections::problems(self.percent)
    }

    fn require(&self, _nodes: &[NodeId], required: &mut Requirements) {
        required.connect(&self.pairs);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        connections::inject(&self.pairs, true, self.percent, context, evidence).await
    }

    async fn heal(&self, (): (), context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        context.primitives.restore_connections(evidence).await
    }

    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        let evidence = healed.unwrap_or(injected);
        format!(
            "{} connections reset, {} of them in place of a reply",
            evidence.shown("connections_reset"),
            evidence.shown("replies_lost")
        )
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        "resets stopped".to_owned()
    }
}
