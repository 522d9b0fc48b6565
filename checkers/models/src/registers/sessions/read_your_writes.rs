//! Read your writes: after its own acknowledged write or delete, a session reads that version or a
//! newer one (Terry et al., *Session guarantees for weakly consistent replicated data*, 1994).
//!
//! A *session* is the sequence of operations of one client. A *version* is the state of a key that
//! one write or delete produced.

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
    name: "read-your-writes",
    meaning: "After a session's write or delete is acknowledged, that session's reads of the key return that \
        version or a newer one.",
    source: "Terry et al., Session guarantees for weakly consistent replicated data, 1994",
    domain: Domain::Registers(RegisterProperties {
        guarantee: Some(GUARANTEE),
        one_pass: Some(|seen| seen.wrote_before),
        ..RegisterProperties::BY_KEY
    }),
    order: TimeOrder::Sessions,
    properties: Properties::SESSION,
    check,
};

/// A read must reflect the earlier writes of its own session. Other sessions do not constrain it.
const GUARANTEE: Guarantee = Guarantee { session: SessionGuarantee::OwnWrites, real_time: false };

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    check_guarantee(CHECKER.name, GUARANTEE, history, context)
}
