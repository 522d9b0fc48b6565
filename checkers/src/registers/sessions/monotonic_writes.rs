//! Monotonic writes (Terry et al. 1994): who sees a write of a session also sees the writes before it of that session, in
//! that order.
//!
//! With registers that shows only to a session that goes on reading, so the sessions that read are taken to read
//! monotonically: one order of the versions must keep the writes of each session in order and never go backward for a
//! reader, over all keys. Viotti and Vukolic 2016, with visibility closed under session order among writes.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::registers::visibility::vector_clocks::SessionEdges;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "monotonic-writes",
    meaning: "A session that sees a write also sees all earlier writes of the writer's session, in the order in \
        which they were made.",
    source: "Terry et al., Session guarantees for weakly consistent replicated data, 1994",
    domain: Domain::Registers(RegisterProperties {
        one_pass: Some(|seen| seen.knew_by_reading),
        ..RegisterProperties::ALL_KEYS
    }),
    order: TimeOrder::Sessions,
    check,
};

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => {
            check_visibility(CHECKER.name, Model::Session(SessionEdges::WritesAndReads), &registers, options)
        }
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
