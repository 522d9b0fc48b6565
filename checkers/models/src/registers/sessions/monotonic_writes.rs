//! Monotonic writes, a session guarantee of Terry et al. (1994).
//!
//! A *session* is the sequence of operations of one client, and a *version* is the state of a key
//! that one write or delete produced. Suppose that a session writes version `a` and then version
//! `b`, possibly to another key. Then `b` is ordered after `a`, and any session that sees `b` must
//! also see `a`.
//!
//! One read returns only one version, so it takes several reads to reveal a violation. The check
//! therefore also assumes monotonic reads: a session continues to see every version that it has
//! seen. It requires one order of the versions of all keys with two properties (Viotti and Vukolic
//! 2016):
//!
//! - The writes of each session appear in the order in which the session made them.
//! - No read returns a version of a key that is older than a version that its session has seen.

use crate::checker::context::Context;
use crate::checker::{Checker, Domain, Properties, RegisterProperties, TimeOrder};
use crate::registers::visibility::vector_clocks::SessionEdges;
use crate::verdict::Verdict;
use hearsay_history::History;

/// The registry entry of this model. A single pass over the history can prove the model by showing
/// that every key is linearizable. `one_pass` then selects, from the counts of that pass, the
/// number of reads that could have violated this model.
pub(crate) const CHECKER: Checker = Checker {
    name: "monotonic-writes",
    meaning: "A session that sees a write also sees all earlier writes of the writer's session, in the order in \
        which they were made.",
    source: "Terry et al., Session guarantees for weakly consistent replicated data, 1994",
    domain: Domain::Registers(RegisterProperties {
        one_pass: Some(|seen| seen.read_before),
        ..RegisterProperties::ALL_KEYS
    }),
    order: TimeOrder::Sessions,
    properties: Properties::SESSION,
    check,
};

/// Runs the shared visibility check. `WritesAndReads` orders the writes of a session among
/// themselves, and likewise its reads.
fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    super::across_keys::check(CHECKER.name, SessionEdges::WritesAndReads, history, context)
}
