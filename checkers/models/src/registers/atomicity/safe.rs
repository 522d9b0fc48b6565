//! The multi-writer safe register (Lamport 1986). A read that overlaps no write returns a value
//! that was not overwritten before the read started. A read that overlaps a write may return
//! anything.
//!
//! An indeterminate write overlaps every later read of its key. Operations with tied times are
//! concurrent. Values may repeat.

use crate::checker::context::Context;
use crate::checker::{Checker, Domain, Properties, RefutedBy, RegisterProperties, TimeOrder};
use crate::registers::input::with_registers;
use crate::registers::intervals::{Guarantee, check_intervals};
use crate::verdict::Verdict;
use hearsay_history::History;

/// The registry entry of this model.
pub(crate) const CHECKER: Checker = Checker {
    name: "safe",
    meaning: "Safe register: a read that overlaps no write returns a value that had not been overwritten when \
        the read began. A read that overlaps a write may return anything.",
    source: "Lamport, On interprocess communication, 1986",
    domain: Domain::Registers(RegisterProperties::BY_KEY),
    order: TimeOrder::Known { in_sessions: None },
    properties: Properties { refuted_by: RefutedBy::EarlierUntilOverwritten, ..Properties::DEFAULT },
    check,
};

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    with_registers(CHECKER.name, history, |registers| {
        check_intervals(CHECKER.name, Guarantee::Safe, registers, context.options)
    })
}
