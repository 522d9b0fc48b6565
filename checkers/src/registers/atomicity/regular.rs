//! Regular register, for many writers: a read returns a version that was being written while it ran, or one that was not
//! overwritten before it began (Lamport 1986; Shao, Welch, Pierce, Lee 2011, MWRegWeak).
//!
//! Weaker than linearizable: two reads one after the other may return a new version and then an older one while the newer
//! is still being written. Times that touch count as overlapping. Equal values are allowed.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::intervals::{Guarantee, check_intervals};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "regular",
    meaning: "Regular register: a read returns the value of a concurrent write, or a value that had not been \
        overwritten when the read began.",
    source: "Lamport, On interprocess communication, 1986; Shao et al., Multiwriter consistency conditions, 2011",
    domain: Domain::Registers(RegisterProperties::BY_KEY),
    order: TimeOrder::Known { in_sessions: None },
    check,
};

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_intervals(CHECKER.name, Guarantee::Regular, &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
