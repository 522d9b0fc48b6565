//! Monotonic reads: no session reads a version older than one it has read before (Terry et al., *Session guarantees for
//! weakly consistent replicated data*, 1994).
//!
//! A session is a process. Every key has one order of versions for all sessions, so two sessions that read two versions
//! in opposite orders break the model too. A value that nobody wrote breaks it as well.

use crate::checker::{About, Checker, OfRegisters, TimeOrder};
use crate::version_graph::{Promise, SessionPromise};
use crate::{Case, CheckOptions, Verdict, version_order};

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
    version_order::judge(CHECKER.name, PROMISE, case, options)
}
