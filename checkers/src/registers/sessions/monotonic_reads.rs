//! Monotonic reads: no session reads a version older than one it has read before (Terry et al., *Session guarantees for
//! weakly consistent replicated data*, 1994).
//!
//! A session is a process. Every key has one order of versions for all sessions, so two sessions that read two versions
//! in opposite orders break the model too. A value that nobody wrote breaks it as well.

use crate::checker::case::Case;
use crate::checker::guarantee::{Promise, SessionPromise};
use crate::checker::{About, Checker, OfRegisters, TimeOrder};
use crate::registers::versions::check;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "monotonic-reads",
    meaning: "Within a session, a read never returns an older version of a key than an earlier read did.",
    source: "Terry et al., Session guarantees for weakly consistent replicated data, 1994",
    about: About::Registers(OfRegisters {
        promise: Some(PROMISE),
        one_pass: Some(|seen| seen.read_before),
        ..OfRegisters::BY_KEY
    }),
    order: TimeOrder::Sessions,
    check,
};

const PROMISE: Promise = Promise { session: SessionPromise::Reads, real_time: false };

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    check::judge(CHECKER.name, PROMISE, case, options)
}
