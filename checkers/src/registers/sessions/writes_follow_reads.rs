//! Writes follow reads (Terry et al. 1994): who sees a write also sees the versions that its session had read before it, and
//! the write is newer than those.
//!
//! With registers that shows only to a session that goes on reading, so the sessions that read are taken to read
//! monotonically: one order of the versions must put each write after what its session had read, and never go backward
//! for a reader, over all keys. Viotti and Vukolic 2016.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::registers::visibility::vector_clocks::SessionEdges;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "writes-follow-reads",
    meaning: "A write is ordered after the versions that its session had already read, and any session that sees \
        the write also sees those versions.",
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
        Ok(registers) => check_visibility(CHECKER.name, Model::Session(SessionEdges::AfterReads), &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
