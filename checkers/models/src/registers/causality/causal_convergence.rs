//! Causal convergence (CCv, also called causal+).
//!
//! The history must be causally consistent (CC): no read returns a value that was overwritten by a
//! write that causally precedes the read. In addition, all clients must order concurrent writes in
//! the same way, as with last-write-wins.
//!
//! A read that returns one write while it can see another write of the key orders the returned
//! write last. These orderings and the causal order must not form a cycle. Bouajjani et al. (2017)
//! call such a cycle CyclicCF.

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
    name: "causal-convergence",
    meaning: "Causal convergence (CCv, causal+): the history is causally consistent, and all sessions order \
        concurrent writes in the same way.",
    source: "Bouajjani, Enea, Guerraoui and Hamza, On verifying causal consistency, 2017",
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
        check_visibility(CHECKER.name, Model::Convergent, registers, context.options)
    })
}
