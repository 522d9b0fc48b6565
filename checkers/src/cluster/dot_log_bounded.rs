//! The dot logs of bitmap version vectors are pruned by what the other replicas are known to have, not only by their limit
//! (Gonçalves et al., *DottedDB*, 2017): when the load has ended and all replicas are equal, next to nothing is logged.
//!
//! A log breaks it that is longer than its limit, or that still holds more than one in [`KEPT_SHARE`] of the dots that its
//! process saw: made itself or received. Dots of a process that ended count for nothing. No dots: unknown.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, TimeOrder};
use crate::util::text::counted;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "dot-log-bounded",
    meaning: "Dot logs (used by dotted causal containers) are pruned: at the end of the run, each log is within \
        its size limit and holds at most 20 dots or 10% of the dots that its node saw, whichever is more.",
    source: "Goncalves et al., DottedDB, 2017 (bitmap version vectors)",
    domain: Domain::Run,
    order: TimeOrder::Any,
    check,
};

/// One dot in so many may be left.
const KEPT_SHARE: u64 = 10;
/// So many may be left of however few.
const KEPT_LEAST: u64 = 20;

/// Judges a case.
fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    let nodes = case.final_state.iter().flat_map(|state| &state.nodes);
    let (mut seen, mut left, mut dropped) = (0_u64, 0, 0);
    for node in nodes {
        let Some(log) = &node.dot_log else { continue };
        seen += log.seen;
        left += log.dots;
        dropped += log.dropped;
        let problem = if log.dots > log.limit {
            format!("which exceeds the limit of {}", log.limit)
        } else if log.dots > (log.seen / KEPT_SHARE).max(KEPT_LEAST) {
            format!("out of {} that it saw since it last started, so the log was not pruned", log.seen)
        } else {
            continue;
        };
        verdict.violations += 1;
        let dots = counted(log.dots, "dot");
        verdict.explanation.push(format!("{} has {dots} in its dot log at the end of the run, {problem}.", node.node));
    }
    verdict.count("dots_seen", seen);
    verdict.count("dots_left", left);
    verdict.count("dots_dropped", dropped);
    if verdict.violations > 0 {
        verdict.found("log-too-long", verdict.violations);
        verdict.judgement = Judgement::Violated;
        return verdict;
    }
    if seen == 0 {
        return verdict.unknown(Reason::TooLittle, "No node reported any dots, so there is nothing to check.");
    }
    let at_limit = if dropped > 0 { format!("; {dropped} were dropped because a log was full") } else { String::new() };
    let sentence =
        format!("The nodes saw {seen} dots, and their dot logs hold {left} at the end of the run{at_limit}.");
    verdict.because(Judgement::Holds, sentence)
}
