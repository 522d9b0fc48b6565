//! The multi-writer regular register (Lamport 1986; MWRegWeak in Shao, Welch, Pierce and Lee 2011).
//! A read returns the value of a concurrent write, or a value that was not overwritten before the
//! read started.
//!
//! This is weaker than linearizability: during a write, one read may return the new value and a
//! later read the old value. Operations with tied times are concurrent. Values may repeat.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, Properties, RefutedBy, RegisterProperties, TimeOrder};
use crate::registers::intervals::{Guarantee, check_intervals};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The registry entry of this model.
pub(crate) const CHECKER: Checker = Checker {
    name: "regular",
    meaning: "Regular register: a read returns the value of a concurrent write, or a value that had not been \
        overwritten when the read began.",
    source: "Lamport, On interprocess communication, 1986; Shao et al., Multiwriter consistency conditions, 2011",
    domain: Domain::Registers(RegisterProperties::BY_KEY),
    order: TimeOrder::Known { in_sessions: None },
    properties: Properties { refuted_by: RefutedBy::EarlierUntilOverwritten, ..Properties::DEFAULT },
    check,
};

fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_intervals(CHECKER.name, Guarantee::Regular, &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
