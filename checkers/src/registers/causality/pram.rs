//! PRAM, or FIFO consistency (Lipton and Sandberg 1988): each session's reads fit one order of its own operations and of the
//! writes of all others in which the writes of each session stand in its order.
//!
//! What a session read passes nothing on to others: that is what causal memory adds.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "pram",
    meaning: "PRAM (FIFO) consistency: each session sees its own writes immediately, and sees the writes of \
        every other session in the order in which that session made them.",
    source: "Lipton and Sandberg, PRAM: a scalable shared memory, 1988",
    domain: Domain::Registers(RegisterProperties { one_pass: Some(|seen| seen.knew), ..RegisterProperties::ALL_KEYS }),
    order: TimeOrder::Sessions,
    check,
};

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_visibility(CHECKER.name, Model::Pram, &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
