//! Causal memory (CM; Ahamad et al. 1995). The history is causally consistent, and one order of a
//! session's causal past explains all of its reads. Different sessions may use different orders.
//!
//! The history must have neither the bad patterns of CC nor WriteHBInitRead or CyclicHB (Bouajjani
//! et al. 2017).

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The registry entry of this model.
pub(crate) const CHECKER: Checker = Checker {
    name: "causal-memory",
    meaning: "Causal memory (CM): the history is causally consistent, and all reads of a session are explained \
        by one order of the writes in its causal past. Different sessions may use different orders.",
    source: "Ahamad et al., Causal memory, 1995; Bouajjani et al., On verifying causal consistency, 2017",
    domain: Domain::Registers(RegisterProperties { one_pass: Some(|seen| seen.knew), ..RegisterProperties::ALL_KEYS }),
    order: TimeOrder::Sessions,
    check,
};

fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_visibility(CHECKER.name, Model::Memory, &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
