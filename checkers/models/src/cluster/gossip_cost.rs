//! Checks that broadcast overhead stays within a campaign's limits ([`crate::GossipBounds`]). A
//! broadcast tree should deliver few duplicates (Leitão et al., *Epidemic broadcast trees*, 2007),
//! rumors should die out (Demers et al., *Epidemic algorithms*, 1987), random walks should end, and
//! no table should grow without bound.
//!
//! The input is each node's final counters. Each limit is a percentage of the deliveries of all
//! nodes together. A restart resets both a node's costs and its deliveries. Inconsistent tables are
//! a violation even if no limit is set. Otherwise the verdict is unknown if there are too few
//! deliveries or no limits.

use crate::checker::case::{Case, Gossip};
use crate::checker::{Checker, Domain, Properties, TimeOrder};
use crate::verdict::kind::Kind;
use crate::verdict::options::{CheckOptions, GossipBounds};
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::util::text;

/// The `gossip-cost` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "gossip-cost",
    meaning: "Broadcast overhead stays within the campaign's `at_most` limits on duplicates, grafts, control \
        messages, evictions, incarnation increases and leftover table entries, and each node's broadcast peers \
        match its neighbors.",
    source: "Leitão et al., Epidemic broadcast trees, 2007; Demers et al., Epidemic algorithms, 1987",
    domain: Domain::Run,
    order: TimeOrder::Any,
    properties: Properties { counts: &[("delivered", "redundant-message")], ..Properties::NODE_STATUS },
    check: |_, context| check(context.run, context.options),
};

/// The minimum number of deliveries. With fewer, a limit of 1% would be less than one event.
const DELIVERED_MIN: u64 = 100;

/// A limited cost: its evidence name, its description, and accessors for its counter and its limit.
type Cost = (&'static str, &'static str, fn(&Gossip) -> u64, fn(&GossipBounds) -> Option<u32>);

const COSTS: [Cost; 6] = [
    ("duplicates", "duplicate payloads", |g| g.duplicates, |b| b.duplicates_percent),
    (
        "grafts",
        "grafts (requests for a message that the broadcast tree did not deliver)",
        |g| g.grafts,
        |b| b.grafts_percent,
    ),
    ("control", "control messages", |g| g.control, |b| b.control_percent),
    ("evictions", "neighbor evictions", |g| g.evictions, |b| b.evictions_percent),
    ("incarnations", "incarnation number increases", |g| g.incarnations, |b| b.incarnations_percent),
    ("left", "leftover table entries", |g| g.left, |b| b.left_percent),
];

/// Sums each counter over all nodes and compares it with its limit.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    let nodes = || case.final_state.iter().flat_map(|state| &state.nodes);
    let counters: Vec<(&str, &Gossip)> =
        nodes().filter_map(|node| Some((node.node.as_str(), node.gossip.as_ref()?))).collect();
    let sum = |counter: fn(&Gossip) -> u64| counters.iter().map(|(_, gossip)| counter(gossip)).sum::<u64>();
    let delivered = sum(|gossip| gossip.delivered);
    verdict.count("nodes", counters.len() as u64);
    verdict.count("delivered", delivered);

    for (node, _) in counters.iter().filter(|(_, gossip)| gossip.flawed) {
        verdict.violations += 1;
        verdict.found(Kind::FlawedTables, 1);
        verdict
            .explanation
            .push(format!("{node} has inconsistent gossip state: its broadcast peers do not match its neighbors."));
    }

    let mut within_limits = Vec::new();
    for (name, description, counter, bound) in COSTS {
        let count = sum(counter);
        verdict.count(name, count);
        let Some(percent) = bound(&options.gossip) else { continue };
        if delivered < DELIVERED_MIN {
            continue;
        }
        let share = count as f64 * 100.0 / delivered as f64;
        let cost_text = format!("{count} {description}, {share:.1} per 100 deliveries");
        if share > f64::from(percent) {
            verdict.violations += 1;
            verdict.found_named(&format!("too-many-{name}"), 1);
            verdict.explanation.push(format!("The nodes reported {cost_text}; the campaign's limit is {percent}."));
        } else {
            within_limits.push(format!("{cost_text} (limit {percent})"));
        }
    }

    if verdict.violations > 0 {
        verdict.judgement = Judgement::Violated;
        return verdict;
    }

    let unreported: Vec<&str> = nodes().filter(|node| node.gossip.is_none()).map(|node| node.node.as_str()).collect();
    if counters.is_empty() || !unreported.is_empty() {
        let missing = if unreported.is_empty() { "any node".to_owned() } else { text::listed(&unreported) };
        return verdict.unknown(Reason::NotObserved, format!("No gossip counters were collected from {missing}."));
    }
    if delivered < DELIVERED_MIN {
        let reason = format!(
            "Percentage limits need at least {DELIVERED_MIN} deliveries, but the nodes reported only \
             {delivered}."
        );
        return verdict.unknown(Reason::TooLittle, reason);
    }
    if within_limits.is_empty() {
        return verdict.unknown(
            Reason::NotApplicable,
            "The campaign sets no limit on gossip cost. Add `at_most` to its workload.",
        );
    }

    verdict.because(
        Judgement::Holds,
        format!("The cost of {delivered} deliveries is within the limits: {}.", within_limits.join("; ")),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::case::{FinalNode, FinalState};

    fn check_nodes(nodes: Vec<Option<Gossip>>, bounds: GossipBounds) -> Verdict {
        let nodes = nodes.into_iter().zip(1..);
        let nodes = nodes.map(|(gossip, n)| FinalNode { node: format!("n{n}"), gossip, ..FinalNode::default() });
        let state = FinalState { nodes: nodes.collect(), ..FinalState::default() };
        let case = Case { final_state: Some(state), ..Case::default() };
        check(&case, &CheckOptions { gossip: bounds, ..CheckOptions::default() })
    }

    fn delivered(delivered: u64) -> Gossip {
        Gossip { delivered, ..Gossip::default() }
    }

    #[test]
    fn limits_are_inclusive_and_apply_to_the_sum_over_nodes() {
        let bounds = GossipBounds { duplicates_percent: Some(10), ..GossipBounds::default() };
        let one = |duplicates| Some(Gossip { duplicates, ..delivered(500) });
        let holds = check_nodes(vec![one(100), one(0)], bounds);
        assert_eq!(holds.judgement, Judgement::Holds, "{holds:?}");
        assert!(holds.explanation[0].contains("10.0 per 100"), "{holds:?}");
        let broken = check_nodes(vec![one(100), one(1)], bounds);
        assert_eq!((broken.judgement, broken.violations), (Judgement::Violated, 1), "{broken:?}");
        assert!(broken.explanation[0].contains("101 duplicate payloads"), "{broken:?}");
    }

    #[test]
    fn each_limit_applies_to_its_own_counter() {
        let all = |percent| GossipBounds {
            duplicates_percent: percent,
            grafts_percent: percent,
            control_percent: percent,
            evictions_percent: percent,
            incarnations_percent: percent,
            left_percent: percent,
        };
        type Change = fn(&mut Gossip);
        let excesses: [(&str, Change); 6] = [
            ("too-many-duplicates", |g| g.duplicates = 100),
            ("too-many-grafts", |g| g.grafts = 100),
            ("too-many-control", |g| g.control = 100),
            ("too-many-evictions", |g| g.evictions = 100),
            ("too-many-incarnations", |g| g.incarnations = 100),
            ("too-many-left", |g| g.left = 100),
        ];
        for (kind, change) in excesses {
            let mut gossip = delivered(1_000);
            change(&mut gossip);
            let verdict = check_nodes(vec![Some(gossip)], all(Some(9)));
            let kinds: Vec<&str> = verdict.kinds.iter().map(|kind| kind.kind.as_str()).collect();
            assert_eq!(kinds, [kind]);
            assert_eq!(check_nodes(vec![Some(gossip)], all(Some(10))).judgement, Judgement::Holds);
            assert_eq!(check_nodes(vec![Some(gossip)], all(None)).judgement, Judgement::Unknown);
        }
    }

    #[test]
    fn missing_counters_are_unknown_and_inconsistent_tables_are_a_violation() {
        let bounds = GossipBounds { left_percent: Some(1), ..GossipBounds::default() };
        for nodes in [vec![], vec![None], vec![Some(delivered(1_000)), None], vec![Some(delivered(10))]] {
            let verdict = check_nodes(nodes, bounds);
            assert_eq!(verdict.judgement, Judgement::Unknown, "{verdict:?}");
        }
        let flawed = check_nodes(vec![Some(Gossip { flawed: true, ..delivered(1) })], GossipBounds::default());
        assert_eq!(flawed.judgement, Judgement::Violated);
        assert!(flawed.explanation[0].starts_with("n1 "), "{flawed:?}");
    }
}
