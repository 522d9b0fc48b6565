//! Causal convergence (CCv, also called causal+). The history is causally consistent, and all
//! sessions order concurrent writes in the same way, as with last-write-wins.
//!
//! The history must have neither the bad patterns of CC nor CyclicCF (Bouajjani et al. 2017).

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The registry entry of this model.
pub(crate) const CHECKER: Checker = Checker {
    name: "causal-convergence",
    meaning: "Causal convergence (CCv, causal+): the history is causally consistent, and all sessions order \
        concurrent writes in the same way.",
    source: "Bouajjani, Enea, Guerraoui and Hamza, On verifying causal consistency, 2017",
    domain: Domain::Registers(RegisterProperties { one_pass: Some(|seen| seen.knew), ..RegisterProperties::ALL_KEYS }),
    order: TimeOrder::Sessions,
    check,
};

fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_visibility(CHECKER.name, Model::Convergent, &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
