//! Per-key sequential consistency, also called coherence (Lamport 1979). The operations on each key
//! must have a total order that respects every session and in which each read returns the latest
//! write. Real time is ignored.
//!
//! In such an order a write and its reads are contiguous. With unique values, the order therefore
//! exists exactly if some order of the versions fits all sessions, which is fast to decide.
//! Sequential consistency across keys is stronger and is not checked.

use crate::checker::case::Case;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::versions::check::check_guarantee;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The registry entry of this model.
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

fn check(case: &Case, options: &CheckOptions) -> Verdict {
    let options = CheckOptions { real_time_writes: false, ..options.clone() };
    check_guarantee(CHECKER.name, GUARANTEE, case, &options)
}
