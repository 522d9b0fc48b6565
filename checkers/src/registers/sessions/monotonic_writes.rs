//! Monotonic writes (Terry et al. 1994): a session that sees a write also sees the earlier writes
//! of the writer's session, in order.
//!
//! With registers, only a sequence of reads can reveal a violation, so readers are assumed to read
//! monotonically. Across all keys, one version order must respect the write order of each session
//! and never go backward for a reader. This follows Viotti and Vukolic 2016, with visibility closed
//! under session order among writes.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::registers::visibility::vector_clocks::SessionEdges;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The registry entry of this model.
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

fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => {
            check_visibility(CHECKER.name, Model::Session(SessionEdges::WritesAndReads), &registers, options)
        }
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
