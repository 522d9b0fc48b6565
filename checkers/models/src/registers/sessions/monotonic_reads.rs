//! Monotonic reads: no session reads a version older than one it has read before (Terry et al.,
//! *Session guarantees for weakly consistent replicated data*, 1994).
//!
//! A *session* is the sequence of operations of one client. A *version* is the state of a
//! key that one write or delete produced. All sessions must agree on the order of a key's versions.
//! So two sessions that read two versions in opposite orders also violate the model. A read of a
//! value that was never written is a violation too.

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
    name: "monotonic-reads",
    meaning: "Within a session, a read never returns an older version of a key than an earlier read did.",
    source: "Terry et al., Session guarantees for weakly consistent replicated data, 1994",
    domain: Domain::Registers(RegisterProperties {
        guarantee: Some(GUARANTEE),
        one_pass: Some(|seen| seen.read_before),
        ..RegisterProperties::BY_KEY
    }),
    order: TimeOrder::Sessions,
    properties: Properties::SESSION,
    check,
};

/// A read must reflect the earlier reads of its own session. Other sessions do not constrain it.
pub(crate) const GUARANTEE: Guarantee = Guarantee { session: SessionGuarantee::Reads, real_time: false };

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    check_guarantee(CHECKER.name, GUARANTEE, history, context)
}
