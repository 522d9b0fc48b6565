//! The `connection-reset` fault resets all established TCP connections. Until it is healed, it also resets
//! connections in place of some of their replies.
//!
//! The fault took effect if a connection was reset.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use crate::connections::{self, PARAMETERS, connection_fault};
use crate::kind::{FaultContext, Kind, Pairs, size_code};
use crate::nodes::pairs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};
use crate::{Evidence, HarnessResult, Pair, Requirements, Size, key_docs};

/// Resets TCP connections at both ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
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

    connection_fault!(code: 31_000_000, resets: true);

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
