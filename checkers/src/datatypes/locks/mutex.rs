//! A lock that one owner holds at a time (Knossos' `model/mutex`, and the owner-aware one of Jepsen's Hazelcast tests).
//!
//! An acquire gets the lock when nobody holds it, its owner included; a release needs that its owner holds it. Owners and locks
//! are told from the values ([`crate::datatypes::locks::operations`]); how it is decided stands in [`crate::datatypes::locks::holders`]. Operations that failed did nothing and
//! prove nothing: a lock may be refused for many reasons. Leases are not known: a lock that expired while its owner thought to hold it
//! is a violation, which the times in the explanation show. Unknown: fewer than two acquires were ok.

use super::check::judge;
use super::holders::Rules;
use super::operations;
use crate::checker::case::Case;
use crate::checker::{Checker, Domain, TimeOrder};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "mutex",
    meaning: "Mutual exclusion: at most one owner holds a lock at any time, the holder cannot acquire it again, \
        and only the holder releases it.",
    source: "Dijkstra, Solution of a problem in concurrent programming control, 1965; Kingsbury, Knossos: model/mutex",
    domain: Domain::Exclusive { applies: |seen| operations::is_about(seen.recording), compatible: &[] },
    order: TimeOrder::Needed,
    check,
};

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    judge(CHECKER.name, case, options, |_, _, verdict| {
        verdict.assumptions.push("The lock is exclusive, not a semaphore with several permits.".to_owned());
        Ok(Rules { is_exclusive: true, is_reentrant: false, permits: 1 })
    })
}
