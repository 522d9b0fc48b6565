//! Swarm testing (Groce et al., *Swarm testing*, 2012). Each seed uses a random subset of a
//! campaign, because one fault or option can hide a bug that appears without it.
//!
//! The standard campaign of a subject always varies: each seed has a [shape](crate::shapes), from which the campaign is generated.
//! With `--swarm`, any campaign varies as follows.
//!
//! The set of faults and the operation weights vary unless the campaign fixes them. The settings in
//! the campaign's `swarm` section vary within their bounds. The phases and expectations are kept,
//! except for outcomes that need the complete campaign: expected violations and the lower bounds of
//! limits.
//!
//! The plan is a pure function of the campaign and the seed, and it records the sampled settings.
//! Each setting has its own random stream.

use std::collections::BTreeSet;

use hearsay_core::{NodeId, ReadRepair, Reconciliation};
use hearsay_faults::{ActiveFaults, Pair, RingChange};
use hearsay_workloads::{DataKind, Expectation, Level, Mix, stream};
use rand::RngExt;

use super::Endpoint;
use crate::campaign::{Campaign, FaultSchedule, Span, expected_in_zones};
use crate::{Fault, Plan, make_plan};

/// The factors by which an operation weight can be scaled, in quarters.
const WEIGHT_QUARTERS: [u32; 4] = [1, 2, 4, 12];

/// Generates a plan from a random subset of the campaign, within its `swarm` bounds. Equal inputs
/// give equal plans.
pub fn make_swarm_plan(campaign: &Campaign, seed: u64) -> Plan {
    let drawn = sample_campaign(campaign, seed);
    let mut plan = make_plan(&drawn, seed);
    plan.drawn = describe_settings(&plan);
    if plan.cluster.reconciliation == Reconciliation::Rateless {
        plan.drawn.push("rateless reconciliation".to_owned());
    }
    if campaign.by_promise {
        plan.drawn.push(describe_bounds(&plan));
    }
    if let Some(drained) = plan.expect.get_mut("hints-drained")
        && !plan.faults.iter().any(|planned| needs_hints(&planned.fault))
    {
        *drained = Expectation::Any;
    }
    plan
}

/// Returns whether a fault makes replicas unreachable, so that other nodes may store hints for
/// them.
fn needs_hints(fault: &Fault) -> bool {
    let active = ActiveFaults::combined([fault]);
    let is_cut = |(from, to): &Pair| *from != Endpoint::Clients && *to != Endpoint::Clients;
    let is_replaced = matches!(fault.ring_change(), Some(RingChange::Replace { .. }));
    is_replaced || !active.absent.is_empty() || active.blocked.iter().any(is_cut)
}

fn sample_campaign(campaign: &Campaign, seed: u64) -> Campaign {
    let mut sampled = campaign.clone();
    let swarm = &campaign.swarm;
    let number = |purpose: &str, (lower, upper): (u64, u64)| stream(seed, purpose, 0).random_range(lower..=upper);

    let configured = u64::from(campaign.nodes());
    let nodes = swarm.nodes.map_or(configured, |(lower, upper)| number("swarm-nodes", (lower.into(), upper.into())));
    let cluster = &mut sampled.cluster;
    cluster.members = (1..=u16::try_from(nodes).expect("the node count is in range")).map(NodeId).collect();
    if let Some((lower, upper)) = swarm.replication {
        let upper = u64::from(upper).min(nodes);
        let replication = number("swarm-replicas", (lower.into(), upper));
        cluster.replication = u8::try_from(replication).expect("the replication factor fits in a u8");
    }
    if let Some((lower, upper)) = swarm.vnodes {
        cluster.vnodes = u16::try_from(number("swarm-vnodes", (lower.into(), upper.into())))
            .expect("the token count is within its bounds");
    }

    cluster.read_repair = choose(&swarm.read_repair, seed, "swarm-repair").unwrap_or(cluster.read_repair);
    let length = |purpose: &str, span: Span| number(purpose, (span.min_ms, span.max_ms));
    if let Some(span) = swarm.merkle_interval {
        cluster.merkle_interval_ms = length("swarm-merkle", span);
    }
    cluster.reconciliation = choose(&swarm.reconciliation, seed, "swarm-reconcile").unwrap_or(cluster.reconciliation);
    cluster.hints = choose(&swarm.hints, seed, "swarm-hints").unwrap_or(cluster.hints);
    cluster.sloppy = choose(&swarm.sloppy, seed, "swarm-sloppy").unwrap_or(cluster.sloppy);
    if let Some(span) = swarm.tombstone_grace {
        cluster.tombstone_grace_ms = length("swarm-grace", span);
    }

    let size = |purpose: &str, range: Option<(u64, u64)>, configured: u64| {
        range.map_or(configured, |range| number(purpose, range))
    };
    cluster.hints_bytes_max = size("swarm-hint-bytes", swarm.hints_bytes, cluster.hints_bytes_max);

    let kind = sampled.workload.kind();
    let register = sampled.workload.load_mut();
    register.value_bytes = size("swarm-value", swarm.value_bytes, register.value_bytes);
    let level = |purpose: &str, levels: &[Level], configured: Level| {
        choose(&level_choices(levels, configured, cluster.replication), seed, purpose).unwrap_or(configured)
    };
    register.read_level = level("swarm-read", &swarm.read_levels, register.read_level);
    register.write_level = level("swarm-write", &swarm.write_levels, register.write_level);

    let count = |purpose: &str, (lower, upper): (u32, u32)| {
        u32::try_from(number(purpose, (lower.into(), upper.into()))).expect("the sample is within its bounds")
    };
    register.keys = swarm.keys.map_or(register.keys, |range| count("swarm-keys", range));
    register.clients = swarm.clients.map_or(register.clients, |range| count("swarm-clients", range));
    register.rate_per_s = swarm.rate_per_s.map_or(register.rate_per_s, |range| count("swarm-rate", range));
    register.key_life_ms = swarm.key_life.map_or(register.key_life_ms, |span| length("swarm-key-life", span));
    register.sticky_clients = register.sticky_clients.min(register.clients);

    if let Some(range) = swarm.requests_max {
        cluster.requests_max = count("swarm-requests", range);
    }
    if let Some((lower, upper)) = swarm.merkle_depth {
        cluster.merkle_depth = u8::try_from(number("swarm-depth", (lower.into(), upper.into())))
            .expect("the tree depth is within its bounds");
    }

    let mix = &mut register.mix;
    if !swarm.keeps_mix {
        sample_mix(mix, kind, seed);
    }
    if !swarm.keeps_faults {
        sampled.faults = campaign.faults.as_ref().map(|schedule| sample_fault_kinds(schedule, seed));
    }

    if sampled.faults != campaign.faults {
        for (lower, _) in sampled.limits.values_mut() {
            *lower = 0;
        }
    }
    if sampled.by_promise {
        sampled.expect = expected_in_zones(
            (&sampled.cluster, &sampled.zones),
            &sampled.workload,
            sampled.faults.as_ref(),
            &sampled.phases,
        );
        let fixed = campaign.expect.iter().filter(|(model, _)| campaign.fixed_models.contains(*model));
        sampled.expect.extend(fixed.map(|(model, expected)| (model.clone(), *expected)));
    }
    for expectation in sampled.expect.values_mut().filter(|expectation| **expectation == Expectation::Violated) {
        *expectation = Expectation::Any;
    }
    sampled
}

/// Returns the listed levels that fit a replication factor, or else the configured level.
pub(crate) fn level_choices(listed: &[Level], configured: Level, replication: u8) -> Vec<Level> {
    let fitting = Vec::from_iter(listed.iter().copied().filter(|level| level.exceeds(replication).is_none()));
    if fitting.is_empty() { vec![configured] } else { fitting }
}

/// Returns a random element, or `None` if there are none.
fn choose<T: Copy>(all: &[T], seed: u64, purpose: &str) -> Option<T> {
    (!all.is_empty()).then(|| all[stream(seed, purpose, 0).random_range(0..all.len())])
}

/// Scales the operation weights randomly. Deletes are sometimes omitted, because tombstones can
/// hide lost writes. Reads and writes always remain, because there is nothing to check without
/// them.
fn sample_mix(mix: &mut Mix, kind: DataKind, seed: u64) {
    for (index, weight) in (0..).zip([&mut mix.read, &mut mix.write, &mut mix.delete]) {
        let position = stream(seed, "swarm-mix", index).random_range(0..WEIGHT_QUARTERS.len());
        *weight *= WEIGHT_QUARTERS[position];
    }
    if kind == DataKind::Register && mix.read + mix.write > 0 && is_omitted(seed, "swarm-delete", 0) {
        mix.delete = 0;
    }
}

/// Returns `true` with probability 1/2.
fn is_omitted(seed: u64, purpose: &str, index: u64) -> bool {
    stream(seed, purpose, index).random_range(0..2) == 0
}

/// Includes each fault kind and each of its variants with probability 1/2. At least one kind
/// remains, and each remaining kind has at least one variant.
fn sample_fault_kinds(schedule: &FaultSchedule, seed: u64) -> FaultSchedule {
    let kinds = random_subset(&schedule.kinds, seed, "swarm-kind", 0);
    let kinds = kinds.into_iter().map(|(position, mut kind)| {
        let all = u32::try_from(kind.variants.len()).expect("the number of variants fits in a u32");
        let variants = random_subset(&kind.variants, seed, "swarm-variant", (position as u64 + 1) << 16);
        let left = u32::try_from(variants.len()).expect("the number of variants fits in a u32");
        kind.at_least = (kind.at_least * left).div_ceil(all);
        kind.variants = variants.into_iter().map(|(_, variant)| variant).collect();
        kind
    });
    FaultSchedule { kinds: kinds.collect(), ..schedule.clone() }
}

/// Returns a random subset of the elements with their indices. The subset is empty only if the
/// input is.
fn random_subset<T: Clone>(all: &[T], seed: u64, purpose: &str, first: u64) -> Vec<(usize, T)> {
    let random_subset = (0..).zip(all).filter(|(position, _)| !is_omitted(seed, purpose, first + *position as u64));
    let random_subset: Vec<(usize, T)> = random_subset.map(|(position, item)| (position, item.clone())).collect();
    if !random_subset.is_empty() || all.is_empty() {
        return random_subset;
    }
    let position = stream(seed, purpose, first + all.len() as u64).random_range(0..all.len());
    vec![(position, all[position].clone())]
}

/// Describes the sampled settings.
fn describe_settings(plan: &Plan) -> Vec<String> {
    let register = plan.workload.load();
    let cluster = &plan.cluster;
    let kinds: BTreeSet<String> = plan.faults.iter().map(|planned| name_without_nodes(&planned.fault.name())).collect();
    let kinds: Vec<String> = kinds.into_iter().collect();
    let repair = match cluster.read_repair {
        ReadRepair::Blocking => "blocking",
        ReadRepair::Async => "async",
        ReadRepair::None => "none",
    };
    let mix = register.mix;
    vec![
        format!("faults {}", if kinds.is_empty() { "none".to_owned() } else { kinds.join(", ") }),
        format!("mix read {} write {} delete {}", mix.read, mix.write, mix.delete),
        format!("nodes {} replication {} vnodes {}", cluster.members.len(), cluster.replication, cluster.vnodes),
        format!("read repair {repair}, merkle interval {} ms", cluster.merkle_interval_ms),
        format!(
            "keys {} clients {} rate {} key life {} ms",
            register.keys, register.clients, register.rate_per_s, register.key_life_ms
        ),
    ]
}

/// Describes the sampled settings that determine the guarantees, and the sampled size limits.
fn describe_bounds(plan: &Plan) -> String {
    let load = plan.workload.load();
    let cluster = &plan.cluster;
    format!(
        "reads at {} writes at {} hints {} sloppy {}, values of {} bytes, tombstones for {} ms, merkle depth {}, {} requests at once, \
         {} bytes of hints",
        load.read_level,
        load.write_level,
        format!("{:?}", cluster.hints).to_lowercase(),
        cluster.sloppy,
        load.value_bytes,
        cluster.tombstone_grace_ms,
        cluster.merkle_depth,
        cluster.requests_max,
        cluster.hints_bytes_max
    )
}

/// Returns a fault's name without its nodes.
fn name_without_nodes(name: &str) -> String {
    let is_node = |word: &&str| word.strip_prefix('n').is_some_and(|number| number.parse::<u16>().is_ok());
    name.split(' ').filter(|word| !is_node(word)).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::parse;

    fn campaign(swarm: &str) -> Campaign {
        let shipped = hearsay_workloads::campaign("quickstart").unwrap();
        parse("quickstart.yaml", &format!("{shipped}\n{swarm}")).unwrap_or_else(|mistakes| panic!("{mistakes}"))
    }

    #[test]
    fn swarm_plans_are_deterministic_and_record_their_settings() {
        let campaign = campaign("");
        let plan = make_swarm_plan(&campaign, 7);
        assert_eq!(plan, make_swarm_plan(&campaign, 7));
        assert_ne!(plan.drawn, make_swarm_plan(&campaign, 8).drawn);
        assert!(plan.drawn[0].starts_with("faults ") && plan.drawn[1].starts_with("mix read "), "{:?}", plan.drawn);
        let saved = Plan::from_yaml(std::path::Path::new("p"), &plan.to_yaml()).unwrap();
        assert_eq!(saved, plan);
    }

    #[test]
    fn without_bounds_only_faults_and_mix_differ() {
        let campaign = campaign("");
        let complete = make_plan(&campaign, 1);
        let mut kinds = BTreeSet::new();
        for seed in 1..=40 {
            let plan = make_swarm_plan(&campaign, seed);
            assert_eq!(
                (&plan.cluster, plan.phases, &plan.expect),
                (&complete.cluster, complete.phases, &complete.expect)
            );
            assert_eq!(plan.workload.clients(), complete.workload.clients());
            assert!(!plan.faults.is_empty(), "seed {seed}");
            kinds.insert(plan.drawn[0].clone());
        }
        assert!(kinds.len() > 20, "{} different sets of faults in 40 seeds", kinds.len());
    }

    #[test]
    fn sampled_settings_stay_within_the_bounds_and_reach_them() {
        let bounds = "swarm: {nodes: [3, 7], replication: [3, 5], vnodes: [1, 4], merkle_interval: [1s, 3s], keys: [5, 9], \
                      clients: [4, 6], rate: [100, 200], key_life: [2s, 3s]}";
        let campaign = campaign(bounds);
        let mut seen = BTreeSet::new();
        for seed in 1..=60 {
            let plan = make_swarm_plan(&campaign, seed);
            let nodes = plan.cluster.members.len();
            let replication = plan.cluster.replication;
            let register = plan.workload.load();
            assert!((3..=7).contains(&nodes) && (3..=5).contains(&replication) && usize::from(replication) <= nodes);
            assert!((1..=4).contains(&plan.cluster.vnodes));
            assert!((1_000..=3_000).contains(&plan.cluster.merkle_interval_ms));
            assert!((5..=9).contains(&register.keys) && (4..=6).contains(&register.clients));
            assert!((100..=200).contains(&register.rate_per_s) && (2_000..=3_000).contains(&register.key_life_ms));
            assert_eq!(plan.validate(), [""; 0], "seed {seed}");
            seen.insert((nodes, replication));
        }
        for ends in [(3, 3), (7, 3), (7, 5)] {
            assert!(seen.contains(&ends), "{ends:?} was never drawn: {seen:?}");
        }
    }

    #[test]
    fn the_reconciliation_method_varies_without_changing_the_rest_of_the_plan() {
        let fixed = campaign("");
        let varied = campaign("swarm: {reconciliation: [merkle, rateless]}");
        let mut rateless = 0;
        for seed in 1..=20 {
            let mut plan = make_swarm_plan(&varied, seed);
            if plan.cluster.reconciliation == Reconciliation::Rateless {
                rateless += 1;
                assert_eq!(Plan::from_yaml(std::path::Path::new("p"), &plan.to_yaml()).unwrap(), plan);
                assert_eq!(plan.drawn.extract_if(.., |it| it == "rateless reconciliation").count(), 1);
                plan.cluster.reconciliation = Reconciliation::Merkle;
            }
            assert_eq!(plan, make_swarm_plan(&fixed, seed));
            assert!(!plan.to_yaml().contains("reconciliation"));
        }
        assert!((4..=16).contains(&rateless), "{rateless} of 20 plans");
    }

    #[test]
    fn hints_are_expected_only_when_needed() {
        let shipped = hearsay_workloads::campaign("moved-hints").unwrap();
        let campaign = parse("moved-hints.yaml", shipped).unwrap();
        let mut without = 0;
        for seed in 1..=60 {
            let plan = make_swarm_plan(&campaign, seed);
            let only_ring_changes =
                plan.faults.iter().all(|planned| ["join", "retire"].contains(&planned.fault.kind()));
            without += u32::from(only_ring_changes);
            let expected = if only_ring_changes { Expectation::Any } else { Expectation::Holds };
            assert_eq!(plan.expect["hints-drained"], expected, "seed {seed}: {}", plan.drawn[0]);
        }
        assert!(without > 5, "{without} of 60 plans only have nodes join and leave");
    }

    #[test]
    fn expectations_follow_from_each_sampled_configuration() {
        let campaign = crate::campaign::load("every-shape").unwrap();
        let mut levels = BTreeSet::new();
        let mut expected = BTreeSet::new();
        for seed in 1..=200 {
            let plan = make_swarm_plan(&campaign, seed);
            assert_eq!(plan.validate(), [""; 0], "seed {seed}");
            let load = plan.workload.load();
            levels.insert((load.read_level.to_string(), load.write_level.to_string()));
            let is_expected = |model: &str| plan.expect.get(model) == Some(&Expectation::Holds);
            expected.insert(["linearizable", "regular", "monotonic-quorum-reads", "convergence"].map(is_expected));
        }
        assert!(levels.len() > 25, "{} of 30 pairs of levels in 200 seeds", levels.len());
        // The expected sets include no guarantees at all, the guarantees that survive the loss of
        // the only copy, and each of the other combinations.
        assert!(expected.len() >= 5, "{expected:?}");
    }

    #[test]
    fn lower_limits_apply_only_if_no_fault_is_omitted() {
        let limits = |faults: &str| {
            let campaign = campaign(&format!("swarm: {{faults: {faults}}}\nlimits: {{hints_stored: [3, 9]}}"));
            let plans = (1..=9).map(|seed| make_swarm_plan(&campaign, seed));
            plans.map(|plan| plan.limits["hints_stored"]).collect::<BTreeSet<_>>()
        };
        assert_eq!(limits("fixed"), [(3, 9)].into());
        assert!(limits("drawn").contains(&(0, 9)));
    }

    #[test]
    fn a_swarm_with_ring_changes_cannot_vary_the_cluster() {
        let text = hearsay_workloads::campaign("departures").unwrap();
        let departures = parse("departures.yaml", text).unwrap();
        assert!((1..=9).all(|seed| make_swarm_plan(&departures, seed).faults == make_plan(&departures, seed).faults));
        let refused = parse("departures.yaml", &text.replace("{faults: fixed}", "{nodes: [7, 9]}")).unwrap_err();
        assert!(refused.to_string().contains("`swarm` cannot vary `nodes`"), "{refused}");
    }

    #[test]
    fn a_fixed_mix_does_not_vary() {
        let [kept, drawn] = ["fixed", "drawn"].map(|mix| campaign(&format!("swarm: {{mix: {mix}}}")));
        let mixes =
            |campaign| (1..=9).map(|seed| make_swarm_plan(campaign, seed).workload.load().mix).collect::<Vec<_>>();
        assert!(mixes(&kept).iter().all(|mix| *mix == kept.workload.load().mix));
        assert!(mixes(&drawn).iter().any(|mix| *mix != drawn.workload.load().mix));
    }

    #[test]
    fn swarm_plans_do_not_expect_violations() {
        let shipped = hearsay_workloads::campaign("stale-reads").unwrap();
        let plan = make_swarm_plan(&parse("stale-reads.yaml", shipped).unwrap(), 3);
        assert_eq!(plan.expect["monotonic-reads"], Expectation::Any);
        assert_eq!(plan.expect["convergence"], Expectation::Holds);
    }
}
