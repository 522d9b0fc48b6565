//! Per-key sequential consistency, also called coherence (Lamport 1979). The operations on each key
//! must have a total order that respects every session and in which each read returns the latest
//! write. Real time is ignored.
//!
//! In such an order a write and its reads are contiguous. With unique values, the order therefore
//! exists exactly if some order of the versions fits all sessions, which is fast to decide.
//! An imported history with compare-and-set or repeated values needs [`crate::search::sessions`].
//! Sequential consistency across keys is stronger and is not checked.
//!
//! A *session* is the sequence of operations of one client. A *version* is the state of a key that
//! one write or delete produced.

use crate::checker::context::Context;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::{Checker, Domain, Properties, RegisterProperties, TimeOrder};
use crate::registers::versions::check::check_guarantee;
use crate::search::conditional::{self, Order};
use crate::search::sessions;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use hearsay_history::History;

/// The registry entry of this model. A single pass over the history can prove the model by showing
/// that every key is linearizable. `one_pass` then selects, from the counts of that pass, the
/// number of reads that could have violated this model.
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
    properties: Properties::SAFETY,
    check,
};

/// Every operation must reflect all earlier operations of its own session.
const GUARANTEE: Guarantee = Guarantee { session: SessionGuarantee::Everything, real_time: false };

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    let options = CheckOptions { real_time_writes: false, ..context.options.clone() };
    let verdict = check_guarantee(CHECKER.name, GUARANTEE, history, &context.with_options(&options));

    let needs_search = matches!(verdict.reason(), Some(Reason::NotApplicable | Reason::Ambiguous));
    let searched = if needs_search { sessions::check_history(CHECKER.name, history, &options) } else { None };
    conditional::confirm(searched.unwrap_or(verdict), history, Order::Sessions, &options)
}
