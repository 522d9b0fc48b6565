//! Monotonic reads: no session reads a version older than one it has read before (Terry et al.,
//! *Session guarantees for weakly consistent replicated data*, 1994).
//!
//! A session is a process. Each key has one version order for all sessions, so two sessions that
//! read two versions in opposite orders also violate the model. So does a read of a value that was
//! never written.

use crate::checker::case::Case;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::registers::versions::check::check_guarantee;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The registry entry of this model.
pub(crate) const CHECKER: Checker = Checker {
    name: "monotonic-reads",
    meaning: "Within a session, a read never returns an older version of a key than an earlier read did.",
    source: "Terry et al., Session guarantees for weakly consistent replicated data, 1994",
    domain: Domain::Registers(RegisterProperties {
        guarantee: Some(GUARANTEE),
        one_pass: Some(|seen| seen.read_before),
        ..RegisterProperties::BY_KEY
    }),
    order: TimeOrder::Sessions,
    check,
};

const GUARANTEE: Guarantee = Guarantee { session: SessionGuarantee::Reads, real_time: false };

fn check(case: &Case, options: &CheckOptions) -> Verdict {
    check_guarantee(CHECKER.name, GUARANTEE, case, options)
}
