//! Causal memory (CM; Ahamad et al. 1995).
//!
//! The history must be causally consistent (CC): no read returns a value that was overwritten by a
//! write that causally precedes the read. In addition, a session (the operations of one client)
//! must never change its mind about the order of two writes. One order of the operations that
//! causally precede the session must explain all of its reads. Different sessions may use different
//! orders.
//!
//! Bouajjani et al. (2017) name the two additional violations. In CyclicHB, the order that a
//! session needs has a cycle. In WriteHBInitRead, that order puts a write before a read that
//! returned the initial value of the same key.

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
    name: "causal-memory",
    meaning: "Causal memory (CM): the history is causally consistent, and all reads of a session are explained \
        by one order of the writes in its causal past. Different sessions may use different orders.",
    source: "Ahamad et al., Causal memory, 1995; Bouajjani et al., On verifying causal consistency, 2017",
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
        check_visibility(CHECKER.name, Model::Memory, registers, context.options)
    })
}
