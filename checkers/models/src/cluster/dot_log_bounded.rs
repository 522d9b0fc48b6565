//! Checks that the dot logs of bitmap version vectors are pruned as other replicas catch up, and
//! not only when they are full (Gonçalves et al., *DottedDB*, 2017). After the workload stops and
//! the replicas converge, the logs must be almost empty.
//!
//! A *dot* identifies one write by its node and a counter. A node's *dot log* maps dots to keys, so
//! that the node can tell which keys another replica is missing.
//!
//! A log is a violation if it exceeds its limit, or if it still holds more than one in
//! [`RETAINED_DIVISOR`] of the dots that the node's current process created or received. Dots from
//! before the last restart are not counted. If there are no dots, the verdict is unknown.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, Properties, TimeOrder};
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::util::text::counted;

/// The `dot-log-bounded` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "dot-log-bounded",
    meaning: "Dot logs (used by dotted causal containers) are pruned: at the end of the run, each log is within \
        its size limit and holds at most 20 dots or 10% of the dots that its node saw, whichever is more.",
    source: "Goncalves et al., DottedDB, 2017 (bitmap version vectors)",
    domain: Domain::Run,
    order: TimeOrder::Any,
    properties: Properties { counts: &[("dots_seen", "retained-dot")], ..Properties::NODE_STATUS },
    check: |_, context| check(context.run, context.options),
};

/// A log may retain one in this many dots.
const RETAINED_DIVISOR: u64 = 10;
/// The number of dots that a log may always retain.
const ALWAYS_ALLOWED: u64 = 20;

fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    let nodes = case.final_state.iter().flat_map(|state| &state.nodes);
    let mut seen = 0_u64;
    let mut remaining = 0;
    let mut dropped = 0;
    for node in nodes {
        let Some(log) = &node.dot_log else { continue };
        seen += log.seen;
        remaining += log.dots;
        dropped += log.dropped;
        let problem = if log.dots > log.limit {
            format!("which exceeds the limit of {}", log.limit)
        } else if log.dots > (log.seen / RETAINED_DIVISOR).max(ALWAYS_ALLOWED) {
            format!("out of {} that it saw since it last started, so the log was not pruned", log.seen)
        } else {
            continue;
        };
        verdict.violations += 1;
        let dots = counted(log.dots, "dot");
        verdict.explanation.push(format!("{} has {dots} in its dot log at the end of the run, {problem}.", node.node));
    }

    verdict.count("dots_seen", seen);
    verdict.count("dots_left", remaining);
    verdict.count("dots_dropped", dropped);

    if verdict.violations > 0 {
        verdict.found(Kind::LogTooLong, verdict.violations);
        verdict.judgement = Judgement::Violated;
        return verdict;
    }
    if seen == 0 {
        return verdict.unknown(Reason::TooLittle, "No node reported any dots, so there is nothing to check.");
    }

    let at_limit = if dropped > 0 { format!("; {dropped} were dropped because a log was full") } else { String::new() };
    let message =
        format!("The nodes saw {seen} dots, and their dot logs hold {remaining} at the end of the run{at_limit}.");
    verdict.because(Judgement::Holds, message)
}
