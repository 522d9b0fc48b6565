//! The multi-writer regular register (Lamport 1986; MWRegWeak in Shao, Welch, Pierce and Lee 2011).
//! A read returns the value of a concurrent write, or a value that was not overwritten before the
//! read started.
//!
//! This is weaker than linearizability: during a write, one read may return the new value and a
//! later read the old value. Operations with tied times are concurrent. Values may repeat.

use crate::checker::context::Context;
use crate::checker::{Checker, Domain, Properties, RefutedBy, RegisterProperties, TimeOrder};
use crate::registers::input::with_registers;
use crate::registers::intervals::{Guarantee, check_intervals};
use crate::verdict::Verdict;
use hearsay_history::History;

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

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    with_registers(CHECKER.name, history, |registers| {
        check_intervals(CHECKER.name, Guarantee::Regular, registers, context.options)
    })
}
