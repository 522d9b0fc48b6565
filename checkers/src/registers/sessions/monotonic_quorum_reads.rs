//! Monotonic quorum reads: a read that begins after another one has ended, in whatever session, returns no older version.
//! What blocking read repair promises when reads and writes overlap in a replica (*Database Internals*, chapter 12).
//!
//! Weaker than linearizability: a write that was acknowledged need not be visible until some read has returned it.

use super::monotonic_reads;
use crate::checker::case::Case;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::versions::check::check_guarantee;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "monotonic-quorum-reads",
    meaning: "A read that begins after another read has completed, in any session, never returns an older \
        version of the key.",
    source: "Petrov, Database Internals, 2019, chapter 12 (blocking read repair)",
    domain: Domain::Registers(RegisterProperties {
        guarantee: Some(GUARANTEE),
        one_pass: Some(|seen| seen.in_time_of_reads),
        is_default: false,
        ..RegisterProperties::BY_KEY
    }),
    order: TimeOrder::Known { in_sessions: Some(monotonic_reads::CHECKER.name) },
    check,
};

const GUARANTEE: Guarantee = Guarantee { session: SessionGuarantee::Reads, real_time: true };

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    check_guarantee(CHECKER.name, GUARANTEE, case, options)
}
