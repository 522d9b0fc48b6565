//! A model of degraded links that does no I/O and serves every environment.
//!
//! [`LinkConditions`] holds the planned parameters, [`Line`] applies them to successive packets,
//! and [`Tally`] counts the results.

mod conditions;
mod line;
mod tally;

pub use conditions::{
    Distribution, Fate, LINK_BANDWIDTH_BYTES_PER_S, LINK_DELAY_MAX_MS, LINK_QUEUE_MS, LINK_SHARE_MAX_PER_MILLION,
    LINK_STALL_MAX_MS, LinkConditions, LinkScope,
};
pub use line::{Line, Passage};
pub use tally::{Tally, healed_text, text};
