//! Checks that hinted handoff completes: after every node is back, no node still stores hints
//! (DeCandia et al., *Dynamo*, 2007, section 4.6).
//!
//! The input is each node's final status. If no hint was ever stored, the verdict is unknown.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, Properties, TimeOrder};
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::util::text::{self, counted};

/// The `hints-drained` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "hints-drained",
    meaning: "Hinted handoff completes: at the end of the run, no node still stores hints (writes held for \
        another node).",
    source: "DeCandia et al., Dynamo, 2007, section 4.6 (hinted handoff)",
    domain: Domain::Run,
    order: TimeOrder::Any,
    properties: Properties { counts: &[("hints_kept", "undelivered-hint")], ..Properties::NODE_STATUS },
    check: |_, context| check(context.run, context.options),
};

fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    let nodes = case.final_state.iter().flat_map(|state| &state.nodes);
    let mut node_count = 0_u64;
    let mut stored = 0;
    let mut unreported = Vec::new();
    for node in nodes {
        node_count += 1;
        stored += node.hints_kept.unwrap_or(0);
        match node.hints_pending {
            Some(0) => {}
            Some(pending) => {
                verdict.violations += 1;
                let writes = counted(pending, "hint");
                verdict
                    .explanation
                    .push(format!("{} still stores {writes} for other nodes at the end of the run.", node.node));
            }
            None => unreported.push(node.node.as_str()),
        }
    }

    verdict.count("nodes", node_count);
    verdict.count("hints_kept", stored);

    if verdict.violations > 0 {
        verdict.found(Kind::HintsLeft, verdict.violations);
        verdict.judgement = Judgement::Violated;
        return verdict;
    }

    if node_count == 0 {
        return verdict.unknown(Reason::NotObserved, "Hint counts were not collected from any node.");
    }
    if !unreported.is_empty() {
        let reason = format!("No count of pending hints was collected from {}.", text::listed(&unreported));
        return verdict.unknown(Reason::NotObserved, reason);
    }
    if stored == 0 {
        return verdict.unknown(
            Reason::TooLittle,
            "No node has stored a hint since it last started, so hinted handoff was not tested.",
        );
    }

    let message = format!("The nodes stored {} for other nodes, and none is still pending.", counted(stored, "hint"));
    verdict.because(Judgement::Holds, message)
}
