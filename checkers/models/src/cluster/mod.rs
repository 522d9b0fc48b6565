//! Models that check a run of a cluster: its availability, its final state and its repair and
//! gossip counters.

pub(crate) mod acknowledged_writes;
pub mod availability;
pub(crate) mod convergence;
pub(crate) mod dot_log_bounded;
pub(crate) mod facts;
pub mod final_state;
pub(crate) mod final_values;
pub(crate) mod gossip_cost;
pub(crate) mod hints_drained;
pub(crate) mod repairs;
pub(crate) mod second_exchange_empty;
pub(crate) mod siblings;
pub(crate) mod write_order;
