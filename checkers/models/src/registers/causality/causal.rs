//! Causal consistency (CC, also called weak causal consistency).
//!
//! A *session* is the sequence of operations of one client. An operation *causally precedes* the
//! later operations of its session, and a write causally precedes the reads that return its value.
//! The relation is transitive. A read must not return a value if another write of the key lies
//! causally between the write of that value and the read. Each read is checked separately, so
//! sessions may order concurrent writes differently.
//!
//! Bouajjani et al. (2017) name the four ways to violate CC:
//!
//! - CyclicCO: the causal order has a cycle.
//! - WriteCOInitRead: a read returns the initial value although a write of the key precedes it.
//! - ThinAirRead: a read returns a value that was never written.
//! - WriteCORead: a read returns a value that was overwritten as described above.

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
    name: "causal",
    meaning: "Causal consistency (CC): a read never returns a version that was overwritten by another write in \
        the read's causal past. Sessions may order concurrent writes differently.",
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
        check_visibility(CHECKER.name, Model::Causal, registers, context.options)
    })
}
