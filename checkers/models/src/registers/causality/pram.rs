//! PRAM (pipelined RAM) or FIFO consistency (Lipton and Sandberg 1988).
//!
//! A *session* is the sequence of operations of one client. For each session, there must be one
//! order of its own operations and the writes of all other sessions. In that order, each read
//! returns the latest write of its key, and the operations of each session keep their sequence.
//! Different sessions may use different orders.
//!
//! Unlike in causal memory, the reads of one session do not constrain other sessions.

use crate::checker::context::Context;
use crate::checker::{Checker, Domain, Properties, RegisterProperties, TimeOrder};
use crate::registers::input::with_registers;
use crate::registers::visibility::check::{Model, check_visibility};
use crate::verdict::Verdict;
use hearsay_history::History;

/// The registry entry of this model. A single pass over the history can prove the model by showing
/// that every key is linearizable. `one_pass` then selects, from the counts of that pass, the
/// number of reads that could have violated this model.
pub(crate) const CHECKER: Checker = Checker {
    name: "pram",
    meaning: "PRAM (FIFO) consistency: each session sees its own writes immediately, and sees the writes of \
        every other session in the order in which that session made them.",
    source: "Lipton and Sandberg, PRAM: a scalable shared memory, 1988",
    domain: Domain::Registers(RegisterProperties {
        one_pass: Some(|seen| seen.did_before),
        ..RegisterProperties::ALL_KEYS
    }),
    order: TimeOrder::Sessions,
    properties: Properties::SAFETY,
    check,
};

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    with_registers(CHECKER.name, history, |registers| {
        check_visibility(CHECKER.name, Model::Pram, registers, context.options)
    })
}
