//! Causal memory (CM; Ahamad et al. 1995): causal consistency, and each session's reads fit one order of all that it knows
//! of. Sessions may differ in that order.
//!
//! Bouajjani et al. 2017: none of the bad patterns of CC, nor WriteHBInitRead and CyclicHB.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "causal-memory",
    meaning: "Causal memory (CM): the history is causally consistent, and all reads of a session are explained \
        by one order of the writes in its causal past. Different sessions may use different orders.",
    source: "Ahamad et al., Causal memory, 1995; Bouajjani et al., On verifying causal consistency, 2017",
    domain: Domain::Registers(RegisterProperties { one_pass: Some(|seen| seen.knew), ..RegisterProperties::ALL_KEYS }),
    order: TimeOrder::Sessions,
    check,
};

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_visibility(CHECKER.name, Model::Memory, &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
