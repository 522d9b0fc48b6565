//! Causal consistency (CC, also called weak causal consistency). The causal order is the transitive
//! closure of session order and reads-from. No read may return a version that a write in its causal
//! past has overwritten. Each read is checked separately, so sessions may order concurrent writes
//! differently.
//!
//! The history must have none of the bad patterns CyclicCO, WriteCOInitRead, ThinAirRead and
//! WriteCORead (Bouajjani et al. 2017).

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The registry entry of this model.
pub(crate) const CHECKER: Checker = Checker {
    name: "causal",
    meaning: "Causal consistency (CC): a read never returns a version that was overwritten by another write in \
        the read's causal past. Sessions may order concurrent writes differently.",
    source: "Bouajjani, Enea, Guerraoui and Hamza, On verifying causal consistency, 2017",
    domain: Domain::Registers(RegisterProperties { one_pass: Some(|seen| seen.knew), ..RegisterProperties::ALL_KEYS }),
    order: TimeOrder::Sessions,
    check,
};

fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_visibility(CHECKER.name, Model::Causal, &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
