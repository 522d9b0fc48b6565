//! Measures how often and for how long reads are stale, and checks bounds on both.
//!
//! A read is *stale* if its value had been overwritten when the read began. Its *age* runs from the
//! acknowledgment of the first overwrite to the start of the read. The *t-visibility* curve gives the
//! share of fresh reads by the time since the latest acknowledged write (Bailis et al.,
//! *Probabilistically Bounded Staleness for Practical Partial Quorums*, 2012).
//!
//! Delta is the smallest time by which all reads would have to start earlier for the history to be
//! linearizable (Golab, Li and Shah 2011; Golab et al., *Client-centric benchmarking of eventual
//! consistency*, 2014). Unlike the age, it also covers replicas that disagree about concurrent writes.

mod bounds;
mod delta;
pub mod figures;
mod measurement;
mod order;
mod reads;
mod timed;

use self::bounds::Bounds;
use self::measurement::Measurement;
use crate::checker::case::Case;
use crate::checker::context::Context;
use crate::checker::{Checker, Domain, Properties, RegisterProperties, TimeOrder, Timing};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;
use hearsay_history::History;

/// The name of the model that measures and bounds staleness.
pub const STALENESS: &str = "staleness";

/// The registry entry of this model.
pub(crate) const CHECKER: Checker = Checker {
    name: STALENESS,
    meaning: "Bounded staleness: Delta, the time by which reads would have to begin earlier for the history to \
        be linearizable, and the share of stale reads stay within their bounds, if any are set. The age of stale \
        reads and the t-visibility curve are also measured.",
    source: "Golab, Li and Shah, Analyzing consistency properties for fun and profit, 2011; Bailis et al., \
        Probabilistically Bounded Staleness, 2012",
    domain: Domain::Registers(RegisterProperties { is_default: false, ..RegisterProperties::ALL_KEYS }),
    order: TimeOrder::Known { in_sessions: None },
    properties: Properties { timing: Timing::Age, counts: &[("reads_judged", "stale-read")], ..Properties::SAFETY },
    check,
};

/// Measures the staleness of a run without checking it. The verdict is never `violated`, and
/// `Staleness::of` returns its figures.
pub fn measure_staleness(case: &Case, options: &CheckOptions) -> Verdict {
    measure(&case.to_register_history(), &Context::new(case, options), |measured| measured.finish())
}

/// Checks a run against [`CheckOptions::staleness_ms_max`] and a maximum number of stale reads per
/// million. The verdict is `unknown` if the run has too few reads to test these bounds.
pub fn check_staleness(case: &Case, options: &CheckOptions, per_million: Option<u32>) -> Verdict {
    let bounds = Bounds { age_ms: options.staleness_ms_max, per_million, needs_sample: true };
    judge(&bounds, &case.to_register_history(), &Context::new(case, options))
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    judge(
        &Bounds { age_ms: context.options.staleness_ms_max, per_million: None, needs_sample: false },
        history,
        context,
    )
}

fn judge(bounds: &Bounds, history: &History<'_>, context: &Context<'_>) -> Verdict {
    measure(history, context, |measured| bounds.judge(measured, history, context))
}

fn measure(history: &History<'_>, context: &Context<'_>, judge: impl FnOnce(Measurement<'_>) -> Verdict) -> Verdict {
    match timed::timed_registers(history) {
        Ok((registers, spans)) => judge(Measurement::new(context.run, &registers, &spans, context.options)),
        Err(why) => Verdict::new(STALENESS).inconclusive(why),
    }
}
