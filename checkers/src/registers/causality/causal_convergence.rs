//! Causal convergence (CCv, also called causal+): causal consistency, and all sessions order the versions that do not know
//! of each other in the same way, as last-write-wins does.
//!
//! Bouajjani et al. 2017: none of the bad patterns of CC, nor CyclicCF.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "causal-convergence",
    meaning: "Causal convergence (CCv, causal+): the history is causally consistent, and all sessions order \
        concurrent writes in the same way.",
    source: "Bouajjani, Enea, Guerraoui and Hamza, On verifying causal consistency, 2017",
    domain: Domain::Registers(RegisterProperties { one_pass: Some(|seen| seen.knew), ..RegisterProperties::ALL_KEYS }),
    order: TimeOrder::Sessions,
    check,
};

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_visibility(CHECKER.name, Model::Convergent, &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
