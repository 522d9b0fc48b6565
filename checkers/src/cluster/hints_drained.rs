//! Hinted handoff comes to its end: once every node is back, nobody keeps writes for anybody else any more
//! (DeCandia et al., *Dynamo*, 2007, section 4.6).
//!
//! From what every node says of itself after the load. Nothing was ever kept: unknown.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, TimeOrder};
use crate::util::text::{self, counted};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "hints-drained",
    meaning: "Hinted handoff completes: at the end of the run, no node still stores hints (writes held for \
        another node).",
    source: "DeCandia et al., Dynamo, 2007, section 4.6 (hinted handoff)",
    domain: Domain::Run,
    order: TimeOrder::Any,
    check,
};

/// Judges a case.
fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    let nodes = case.final_state.iter().flat_map(|state| &state.nodes);
    let (mut asked, mut kept, mut silent) = (0_u64, 0, Vec::new());
    for node in nodes {
        asked += 1;
        kept += node.hints_kept.unwrap_or(0);
        match node.hints_pending {
            Some(0) => {}
            Some(pending) => {
                verdict.violations += 1;
                let writes = counted(pending, "hint");
                verdict
                    .explanation
                    .push(format!("{} still stores {writes} for other nodes at the end of the run.", node.node));
            }
            None => silent.push(node.node.as_str()),
        }
    }
    verdict.count("nodes", asked);
    verdict.count("hints_kept", kept);
    if verdict.violations > 0 {
        verdict.found("hints-left", verdict.violations);
        verdict.judgement = Judgement::Violated;
        return verdict;
    }
    if asked == 0 {
        return verdict.unknown(Reason::NotObserved, "Hint counts were not collected from any node.");
    }
    if !silent.is_empty() {
        let reason = format!("No count of pending hints was collected from {}.", text::listed(&silent));
        return verdict.unknown(Reason::NotObserved, reason);
    }
    if kept == 0 {
        return verdict.unknown(
            Reason::TooLittle,
            "No node has stored a hint since it last started, so hinted handoff was not tested.",
        );
    }
    let sentence = format!("The nodes stored {} for other nodes, and none is still pending.", counted(kept, "hint"));
    verdict.because(Judgement::Holds, sentence)
}
