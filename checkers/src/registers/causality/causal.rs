//! Causal consistency (CC, also called weak causal consistency): an operation that knew of another, through its session or
//! through what was read, comes after it, and no read returns a version when it knew of one that follows it. Each read by
//! itself: sessions may disagree about versions that do not know of each other.
//!
//! Bouajjani et al. 2017: none of CyclicCO, WriteCOInitRead, ThinAirRead, WriteCORead.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "causal",
    meaning: "Causal consistency (CC): a read never returns a version that was overwritten by another write in \
        the read's causal past. Sessions may order concurrent writes differently.",
    source: "Bouajjani, Enea, Guerraoui and Hamza, On verifying causal consistency, 2017",
    domain: Domain::Registers(RegisterProperties { one_pass: Some(|seen| seen.knew), ..RegisterProperties::ALL_KEYS }),
    order: TimeOrder::Sessions,
    check,
};

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_visibility(CHECKER.name, Model::Causal, &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
