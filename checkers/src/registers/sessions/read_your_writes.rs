//! Read your writes: after its own acknowledged write or delete, a session reads that version or a newer one (Terry et
//! al., *Session guarantees for weakly consistent replicated data*, 1994).

use crate::checker::case::Case;
use crate::checker::guarantee::{Promise, SessionPromise};
use crate::checker::{About, Checker, OfRegisters, TimeOrder};
use crate::registers::versions::check;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "read-your-writes",
    meaning: "After a session's write or delete is acknowledged, that session's reads of the key return that \
        version or a newer one.",
    source: "Terry et al., Session guarantees for weakly consistent replicated data, 1994",
    about: About::Registers(OfRegisters {
        promise: Some(PROMISE),
        one_pass: Some(|seen| seen.wrote_before),
        ..OfRegisters::BY_KEY
    }),
    order: TimeOrder::Sessions,
    check,
};

const PROMISE: Promise = Promise { session: SessionPromise::OwnWrites, real_time: false };

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    check::judge(CHECKER.name, PROMISE, case, options)
}
