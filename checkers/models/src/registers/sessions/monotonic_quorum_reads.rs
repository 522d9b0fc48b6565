//! Monotonic quorum reads: a read that starts after another read completed, in any session, does
//! not return an older version. Blocking read repair provides this guarantee when read and write
//! quorums overlap (*Database Internals*, chapter 12).
//!
//! This is weaker than linearizability: an acknowledged write need not be visible until some read
//! has returned it.
//!
//! A *session* is the sequence of operations of one client. A *version* is the state of a key that
//! one write or delete produced.

use super::monotonic_reads;
use crate::checker::context::Context;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::{Checker, Domain, Properties, RegisterProperties, TimeOrder};
use crate::registers::versions::check::check_guarantee;
use crate::verdict::Verdict;
use hearsay_history::History;

/// The registry entry of this model. A single pass over the history can prove the model by showing
/// that every key is linearizable. `one_pass` then selects, from the counts of that pass, the
/// number of reads that could have violated this model.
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
    properties: Properties::SESSION,
    check,
};

/// A read must reflect the earlier reads of its own session, and the completed reads of all other
/// sessions.
const GUARANTEE: Guarantee = Guarantee { session: SessionGuarantee::Reads, real_time: true };

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    check_guarantee(CHECKER.name, GUARANTEE, history, context)
}
