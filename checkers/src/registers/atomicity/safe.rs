//! Safe register, for many writers: a read that overlaps no write returns a version that was not overwritten before the read
//! began; one that overlaps a write may return anything (Lamport 1986).
//!
//! An indeterminate write overlaps every later read of its key. Times that touch count as overlapping. Equal values are
//! allowed.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::intervals::{Guarantee, check_intervals};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "safe",
    meaning: "Safe register: a read that overlaps no write returns a value that had not been overwritten when \
        the read began. A read that overlaps a write may return anything.",
    source: "Lamport, On interprocess communication, 1986",
    domain: Domain::Registers(RegisterProperties::BY_KEY),
    order: TimeOrder::Known { in_sessions: None },
    check,
};

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_intervals(CHECKER.name, Guarantee::Safe, &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
