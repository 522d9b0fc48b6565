//! The `lost-replies` fault lets TCP requests reach their servers, and drops some of the replies.
//!
//! The fault took effect if a reply was dropped. Healing resets the connections that lost a reply, so that no
//! retransmission delivers it.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use crate::connections::{self, PARAMETERS, connection_fault};
use crate::kind::{FaultContext, Kind, Pairs, size_code};
use crate::nodes::pairs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};
use crate::{Evidence, HarnessResult, Pair, Requirements, Size, key_docs};

/// Drops replies after the server has received their requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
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

    connection_fault!(code: 30_000_000, resets: false);

    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        let evidence = healed.unwrap_or(injected);
        format!("{} of {} replies lost", evidence.shown("replies_lost"), evidence.shown("replies"))
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        "replies pass again".to_owned()
    }
}
