//! Finds watches that stopped delivering events although their node was healthy.
//!
//! A client reopens a watch after a timeout, and the new watch replays the events that the old one
//! withheld. The events then look complete, and only the timeouts show the fault. A timeout cannot
//! prove that an event would never have arrived, so the verdict becomes unknown, not violated.

use std::collections::BTreeMap;

use super::is_watch;
use crate::checker::context::Context;
use crate::checker::per_key::{has_nothing_to_judge, operation_label};
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::util::text::capitalized;

const MILLISECOND: u64 = 1_000_000;
/// The number of stalled watches that prevents a pass.
const STALLS_MIN: usize = 3;
/// The largest share of the watches whose stalls lost messages can explain.
const EXEMPT_PERCENT_MAX: usize = 3;
/// The time after a fault in which connections and leaders may still be recovering.
const AFTERMATH: u64 = 5_000 * MILLISECOND;
/// A watch that ends sooner than this was refused, not stalled.
const WAIT_MIN: u64 = 100 * MILLISECOND;
/// Operations in the first and last quarter of a wait, up to this limit, do not show that the node
/// was healthy. The host may have been frozen in between.
const MARGIN_MAX: u64 = 250 * MILLISECOND;

/// Makes the verdict of a run unknown if it found no violation but several watches stalled.
pub(super) fn account_for_stalls(history: &History<'_>, context: &Context<'_>, mut verdict: Verdict) -> Verdict {
    if !context.is_run() || !(verdict.judgement == Judgement::Holds || has_nothing_to_judge(&verdict)) {
        return verdict;
    }
    let Ok(operations) = crate::checker::per_key::all_operations(history) else { return verdict };

    let served = Served::of(&operations);
    let unsuccessful = operations.iter().filter(|operation| is_watch(operation.f()) && !operation.is_ok());
    let stalled: Vec<_> = unsuccessful.filter(|watch| is_stalled(watch, context, &served)).collect();

    // If other operations lose messages without a fault, about as many watches do.
    let is_calm = |operation: &&PairedOperation<'_>| {
        let times = operation.invoked_at().zip(operation.completion().and_then(|record| record.time()));
        times.is_some_and(|(from, to)| is_outside_faults(context, from, to))
    };
    let others = operations.iter().filter(|operation| !is_watch(operation.f()) && operation.outcome == Outcome::Info);
    let lost_messages = others.filter(is_calm).count();
    let watches = operations.iter().filter(|operation| is_watch(operation.f())).count();
    if stalled.len() < STALLS_MIN + lost_messages.min(watches * EXEMPT_PERCENT_MAX / 100) {
        return verdict;
    }

    verdict.count("stalled_watches", stalled.len() as u64);
    verdict.explanation.clear();
    let reason = format!(
        "{} watches ended without a result while no fault was active and their nodes served other operations, so \
         an open watch may never deliver its events. {} began the first of them. If the system is only slow, \
         raise `client_timeout`.",
        stalled.len(),
        capitalized(&operation_label(stalled[0]))
    );
    verdict.unknown(Reason::NotObserved, reason)
}

/// Whether an unsuccessful watch waited for a healthy node.
fn is_stalled(watch: &PairedOperation<'_>, context: &Context<'_>, served: &Served<'_>) -> bool {
    let Some((from, to)) = watch.invoked_at().zip(watch.completion().and_then(|record| record.time())) else {
        return false;
    };
    let wait = to.saturating_sub(from);
    let margin = (wait / 4).min(MARGIN_MAX);

    wait >= WAIT_MIN
        && served.any_between(watch.invocation().node().map(|node| &**node), from + margin, to - margin)
        && is_outside_faults(context, from, to)
}

fn is_outside_faults(context: &Context<'_>, from: u64, to: u64) -> bool {
    context.run.faults.iter().all(|fault| to < fault.from || fault.to.saturating_add(AFTERMATH) < from)
}

/// For each node, the sorted start times of its successful operations. Each comes with the earliest
/// end of an operation that began then or later.
struct Served<'r>(BTreeMap<Option<&'r str>, Vec<(u64, u64)>>);

impl<'r> Served<'r> {
    fn of(operations: &[PairedOperation<'r>]) -> Served<'r> {
        let mut nodes: BTreeMap<_, Vec<(u64, u64)>> = BTreeMap::new();
        for operation in operations.iter().filter(|operation| operation.is_ok()) {
            let times = operation.invoked_at().zip(operation.ended_at());
            nodes.entry(operation.invocation().node().map(|node| &**node)).or_default().extend(times);
        }

        for times in nodes.values_mut() {
            times.sort_unstable();
            for at in (1..times.len()).rev() {
                times[at - 1].1 = times[at - 1].1.min(times[at].1);
            }
        }
        Served(nodes)
    }

    /// Whether an operation at the node began and succeeded between the two times.
    fn any_between(&self, node: Option<&'r str>, from: u64, to: u64) -> bool {
        let Some(times) = self.0.get(&node) else { return false };
        times.get(times.partition_point(|(began, _)| *began < from)).is_some_and(|(_, ended)| *ended <= to)
    }
}
