//! Checks that anti-entropy repairs the differences that it finds (Demers et al., *Epidemic
//! algorithms for replicated database maintenance*, 1987; DeCandia et al., *Dynamo*, 2007).
//!
//! After the workload stops, every node compares all its data with every neighbor twice. Any
//! difference or key transfer in the second exchange is a violation: either a Merkle tree does not
//! match the stored data, or a repair had no effect. If a neighbor was skipped, the verdict is
//! unknown.

use crate::checker::case::Case;
use crate::checker::{Checker, Domain, Properties, TimeOrder};
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::util::text::{counted, listed};

/// The `second-exchange-empty` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "second-exchange-empty",
    meaning: "Anti-entropy repairs every difference: when all replicas are compared twice in a row after the \
        workload stops, the second exchange finds no differences and transfers no keys.",
    source: "Demers et al., Epidemic algorithms, 1987; DeCandia et al., Dynamo, 2007, section 4.7 (Merkle trees)",
    domain: Domain::Run,
    order: TimeOrder::Any,
    properties: Properties { counts: &[("ranges_compared", "differing-range")], ..Properties::NODE_STATUS },
    check: |_, context| check(context.run, context.options),
};

fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    let nodes = case.final_state.iter().flat_map(|state| &state.nodes);
    let mut node_count = 0_u64;
    let mut peers = 0_u64;
    let mut ranges = 0_u64;
    let mut incomplete = Vec::new();
    for node in nodes {
        node_count += 1;
        let Some(second) = &node.second_exchange else {
            incomplete.push(node.node.as_str());
            continue;
        };
        peers += second.peers;
        ranges += second.ranges_compared;
        // `left_out` counts the neighbors that the exchange skipped.
        if second.left_out > 0 {
            incomplete.push(node.node.as_str());
        }
        if second.ranges_differing > 0 || second.keys_moved > 0 {
            verdict.violations += 1;
            let differing = counted(second.ranges_differing, "range");
            let moved = counted(second.keys_moved, "key");
            verdict.explanation.push(format!(
                "In the second anti-entropy exchange between {} and its neighbors, {differing} still differed \
                 and {moved} had to be transferred.",
                node.node
            ));
        }
    }

    verdict.count("nodes", node_count);
    verdict.count("peers_compared", peers);
    verdict.count("ranges_compared", ranges);

    if verdict.violations > 0 {
        verdict.found(Kind::SecondExchange, verdict.violations);
        verdict.judgement = Judgement::Violated;
        return verdict;
    }

    if node_count == 0 || ranges == 0 {
        return verdict
            .unknown(Reason::NotObserved, "No anti-entropy exchange was recorded after the workload stopped.");
    }
    if !incomplete.is_empty() {
        let reason =
            format!("The second anti-entropy exchange was incomplete or not recorded for {}.", listed(&incomplete));
        return verdict.unknown(Reason::NotObserved, reason);
    }

    let nodes = counted(node_count, "node");
    let ranges = counted(ranges, "range");
    let message = format!(
        "In the second anti-entropy exchange, {nodes} compared {ranges} with their neighbors and found no \
         differences."
    );
    verdict.because(Judgement::Holds, message)
}
