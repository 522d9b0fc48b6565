//! The `lost-replies` fault lets TCP requests reach their servers, and drops some of the replies.
//!
//! The fault took effect if a reply was dropped. Healing resets the connections that lost a reply, so that no
//! retransmission delivers it.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use crate::connections::{self, PARAMETERS};
use crate::kind::{FaultContext, Kind, Pairs, size_code};
use crate::nodes::pairs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};
use crate::{Evidence, HarnessResult, Pair, Requirements, Size, key_docs};

/// Drops replies after the server has received their requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct LostReplies {
    /// The links that the replies take, as (server, caller).
    #[serde(with = "pairs")]
    pub pairs: Vec<Pair>,
    /// The percentage of replies that are affected.
    pub percent: u8,
}

impl Kind for LostReplies {
    const NAME: &'static str = "lost-replies";
    const ABOUT: &'static str = "delivers TCP requests but drops some of their replies, so that callers time out";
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
        30_000_000 + size_code(size)
    }

    fn draw(&(size, percent): &(Size, u8), nodes: u16, random: &mut impl Rng) -> LostReplies {
        LostReplies { pairs: connections::draw(size, nodes, random), percent }
    }

    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        connections::problems(self.percent)
    }

    fn require(&self, _nodes: &[NodeId], required: &mut Requirements) {
        required.connect(&self.pairs);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        connections::inject(&self.pairs, false, self.percent, context, evidence).await
    }

    async fn heal(&self, (): (), context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        context.primitives.restore_connections(evidence).await
    }

    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        let evidence = healed.unwrap_or(injected);
        format!("{} of {} replies lost", evidence.shown("replies_lost"), evidence.shown("replies"))
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        "replies pass again".to_owned()
    }
}
