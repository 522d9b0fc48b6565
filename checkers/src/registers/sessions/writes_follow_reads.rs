//! Writes follow reads (Terry et al. 1994): a write is newer than the versions that its session had
//! read, and a session that sees the write also sees those versions.
//!
//! With registers, only a sequence of reads can reveal a violation, so readers are assumed to read
//! monotonically. Across all keys, one version order must put each write after the earlier reads of
//! its session and never go backward for a reader. This follows Viotti and Vukolic 2016.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::visibility::check::{Model, check_visibility};
use crate::registers::visibility::vector_clocks::SessionEdges;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The registry entry of this model.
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

fn check(case: &Case, options: &CheckOptions) -> Verdict {
    match case.registers() {
        Ok(registers) => check_visibility(CHECKER.name, Model::Session(SessionEdges::AfterReads), &registers, options),
        Err(unknown) => unknown.verdict(CHECKER.name),
    }
}
