//! Sequential consistency of each register by itself (Lamport 1979; also called coherence): one order of all operations of a
//! key keeps the order of every session and has each read return the latest write. Real time does not count.
//!
//! With unique values this is decidable fast: a write and its reads stand together in such an order, so it exists exactly
//! when the versions have an order that fits all sessions. Sequential consistency over all keys together is more than
//! that, and is not judged.

use crate::checker::case::Case;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::versions::check::check_guarantee;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "sequential",
    meaning: "Per-key sequential consistency: the operations on each key have a total order that respects the \
        order of every session, in which each read returns the latest write. Real time is ignored.",
    source: "Lamport, How to make a multiprocessor computer that correctly executes multiprocess programs, 1979",
    domain: Domain::Registers(RegisterProperties {
        guarantee: Some(GUARANTEE),
        one_pass: Some(|seen| seen.did_before),
        ..RegisterProperties::BY_KEY
    }),
    order: TimeOrder::Sessions,
    check,
};

const GUARANTEE: Guarantee = Guarantee { session: SessionGuarantee::Everything, real_time: false };

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    let options = CheckOptions { real_time_writes: false, ..options.clone() };
    check_guarantee(CHECKER.name, GUARANTEE, case, &options)
}
