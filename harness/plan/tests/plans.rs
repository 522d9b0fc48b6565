//! Tests of plan generation over many seeds, pinned plans, plan files and validation.

use hearsay_soak as soak;

use std::collections::BTreeSet;
use std::path::Path;

use hearsay_core::NodeId;
use hearsay_plan::campaign::{Campaign, FaultKind, FaultSchedule, Size, Span, Variant, load, parse};
use hearsay_plan::*;
use hearsay_workloads::Action;
use proptest::prelude::*;

const SEEDS: u64 = 200;

fn shipped() -> Vec<Campaign> {
    let campaigns =
        hearsay_workloads::all_campaigns().iter().chain(hearsay_workloads::TEST_CAMPAIGNS).map(|(name, _)| {
            let mut campaign = load(name).expect("shipped campaigns are valid");
            // Campaigns with thousands of nodes give longer plans, but exercise nothing new.
            campaign.cluster.members.truncate(60);
            campaign
        });
    campaigns.collect()
}

/// Asserts the invariants that hold for every plan of every campaign.
fn assert_invariants(campaign: &Campaign, plan: &Plan) {
    let context = format!("campaign {} with seed {}", campaign.name, plan.seed);
    assert_eq!(plan.validate(), [] as [&str; 0], "{context}");
    let Some(schedule) = &campaign.faults else {
        assert!(plan.faults.is_empty() || !plan.steps.is_empty(), "{context}");
        return;
    };

    // The crash that provokes an event lies in the gap before the triggered fault, and is part of it.
    let provokes = |fault: &PlannedFault| plan.triggered_faults().any(|(next, _)| next.at_ms == fault.until_ms());

    let gap_ms = schedule.between.min_ms;
    let from_ms = plan.phases.faults_from_ms();
    let until_ms = plan.phases.faults_until_ms();
    for (position, fault) in plan.faults.iter().enumerate() {
        let context = format!("{context}: {} {}", fault.id, fault.fault.name());
        assert_eq!(fault.id, format!("f{}", position + 1), "{context}");
        if provokes(fault) {
            continue;
        }

        assert!(fault.at_ms >= from_ms + gap_ms && fault.until_ms() + gap_ms <= until_ms, "{context} leaves its phase");
        let in_force = plan.faults.iter().filter(|other| {
            !other.fault.is_background()
                && other.at_ms <= fault.at_ms
                && fault.at_ms < other.until_ms() + if schedule.at_once == 1 { gap_ms } else { 0 }
                && !provokes(other)
        });
        assert!(in_force.count() <= usize::try_from(schedule.at_once).expect("small"), "{context}: too many at once");
        if !fault.fault.empties().is_empty() {
            assert_isolated(plan, fault, wipe_quiet_ms(schedule), &context);
        }
    }

    // The size of a fault with a `target` refers to the nodes of that target.
    let matches = |fault: &PlannedFault, kind: &FaultKind, variant: Variant| match kind.target {
        Some(_) => has_kind(fault, variant, campaign.nodes()),
        None => matches_variant(fault, variant, campaign.nodes()),
    };
    let drawn_from =
        |fault: &PlannedFault, kind: &FaultKind| kind.variants.iter().any(|variant| matches(fault, kind, *variant));
    for kind in &schedule.kinds {
        let at_least = usize::try_from(kind.at_least).expect("small");
        let count = plan.faults.iter().filter(|fault| drawn_from(fault, kind)).count();
        assert!(count >= at_least, "{context}: {count} of {kind:?}");
        if at_least >= kind.variants.len() {
            for variant in kind.variants.iter() {
                let found = plan.faults.iter().any(|fault| matches(fault, kind, *variant));
                assert!(found, "{context}: no {variant:?}");
            }
        }
    }

    for fault in &plan.faults {
        let lengths = schedule.kinds.iter().filter(|kind| drawn_from(fault, kind)).map(|kind| kind.duration);
        let fits = lengths.clone().any(|Span { min_ms, max_ms }| (min_ms..=max_ms).contains(&fault.duration_ms));
        assert!(fits, "{context}: {} takes {} ms, not {:?}", fault.id, fault.duration_ms, lengths.collect::<Vec<_>>());
    }
}

fn wipe_quiet_ms(schedule: &FaultSchedule) -> u64 {
    let empties = |variant: &Variant| {
        matches!(variant, Variant::Wipe | Variant::BitRot | Variant::Restore(_) | Variant::Leave(_, Disk::Empty))
    };
    let wipes = schedule.kinds.iter().filter(|kind| kind.variants.iter().any(empties));
    wipes.map(|kind| kind.quiet_ms).min().expect("a wipe comes from a kind")
}

fn assert_isolated(plan: &Plan, wipe: &PlannedFault, quiet_ms: u64, context: &str) {
    for other in plan.faults.iter().filter(|other| other.id != wipe.id && !other.fault.is_background()) {
        let before = other.until_ms() + quiet_ms <= wipe.at_ms;
        let after = wipe.until_ms() + quiet_ms <= other.at_ms;
        assert!(before || after, "{context} is not alone: {} from {} ms", other.id, other.at_ms);
    }
    assert!(wipe.until_ms() + quiet_ms <= plan.phases.faults_until_ms(), "{context} ends too late");
}

fn matches_variant(fault: &PlannedFault, variant: Variant, nodes: u16) -> bool {
    let count = |size: Size| usize::from(size.of(nodes).expect("a checked size"));
    match (&fault.fault, variant) {
        (Fault::Partition { shape, .. }, Variant::Partition(wanted)) => *shape == wanted,
        (Fault::Crash { nodes }, Variant::Crash(size)) | (Fault::Pause { nodes }, Variant::Pause(size)) => {
            nodes.len() == count(size)
        }
        (Fault::Wipe { .. }, Variant::Wipe) | (Fault::BitRot { .. }, Variant::BitRot) => true,
        (Fault::FullDisk { nodes }, Variant::FullDisk(size)) => nodes.len() == count(size),
        (Fault::PowerCut { nodes, .. }, Variant::PowerCut(size) | Variant::UntornPowerCut(size))
        | (Fault::FailingDisk { nodes }, Variant::FailingDisk(size)) => nodes.len() == count(size),
        (Fault::SlowDisk { nodes, sync_ms }, Variant::SlowDisk(size, sync)) => {
            nodes.len() == count(size) && (sync.min_ms..=sync.max_ms).contains(sync_ms)
        }
        (Fault::Links { scope, .. }, Variant::Links(wanted, _)) => *scope == wanted,
        (Fault::Leave { nodes, join }, Variant::Leave(size, disk)) => nodes.len() == count(size) && *join == disk,
        (Fault::Clock { clocks }, Variant::Clock { size, offset_ns, drift_ppb }) => {
            let within = |(least, most): (i64, i64), value: i64| (least..=most).contains(&value);
            clocks.len() == count(size)
                && clocks.iter().all(|clock| within(offset_ns, clock.offset_ns) && within(drift_ppb, clock.drift_ppb))
        }
        (Fault::Custom { nodes, .. }, Variant::Custom(_, size)) => nodes.len() == count(size),
        (Fault::Join { .. }, Variant::Join) => true,
        (Fault::Retire { .. }, Variant::Retire) | (Fault::Replace { .. }, Variant::Replace) => true,
        (Fault::ReplaceAndReturn { .. }, Variant::ReplaceAndReturn) => true,
        _ => has_kind(fault, variant, nodes),
    }
}

fn has_kind(fault: &PlannedFault, variant: Variant, nodes: u16) -> bool {
    fault.fault.kind() == variant.draw(nodes, &mut hearsay_workloads::stream(0, "kind", 0)).kind()
}

#[test]
fn plans_satisfy_the_invariants_for_many_seeds() {
    let threads = std::thread::available_parallelism().map_or(1, |count| count.get() as u64);
    hearsay_support::parallel::map(&Vec::from_iter(shipped()), threads, |campaign| {
        assert_invariants(campaign, &make_plan(campaign, SEEDS));
        let mut campaign = campaign.clone();
        // The faults do not depend on the workload, and generating operations takes nearly all of
        // the time.
        campaign.workload.load_mut().rate_per_s = 1;
        // Each plan of a large cluster builds several rings.
        let seeds = if campaign.cluster.members.len() > 50 { SEEDS / 10 } else { SEEDS };
        for seed in 0..soak::seeds(seeds) {
            assert_invariants(&campaign, &make_plan(&campaign, seed));
        }
    });
}

#[test]
fn quickstart_has_its_described_faults_with_every_seed() {
    let mut campaign = load("quickstart").expect("it ships");
    campaign.workload.load_mut().rate_per_s = 1;
    for seed in 0..SEEDS {
        let faults = make_plan(&campaign, seed).faults;
        let crashes_of_all = faults.iter().filter(|fault| fault.fault.processes().len() == 5).count();
        assert!(crashes_of_all >= 3, "seed {seed}: {crashes_of_all} ends of all nodes");
        let power_cuts: Vec<Vec<NodeId>> = faults
            .iter()
            .filter(|fault| matches!(fault.fault, Fault::PowerCut { .. }))
            .map(|fault| fault.fault.processes())
            .collect();
        let of_all = power_cuts.iter().filter(|nodes| nodes.len() == 5).count();
        assert!(of_all >= 2 && power_cuts.len() >= 4, "seed {seed}: {power_cuts:?}");
        let shapes: BTreeSet<PartitionShape> = faults
            .iter()
            .filter_map(|fault| match fault.fault {
                Fault::Partition { shape, .. } => Some(shape),
                _ => None,
            })
            .collect();
        assert_eq!(shapes.len(), PartitionShape::ALL.len(), "seed {seed}: {shapes:?}");
    }
}

#[test]
fn equal_seeds_give_equal_plans_and_others_do_not() {
    for campaign in shipped() {
        let plan = make_plan(&campaign, 7);
        let other = make_plan(&campaign, 8);
        assert_eq!(plan, make_plan(&campaign, 7));
        // A single fault may leave nothing to choose.
        if campaign.faults.is_some() && plan.faults.len() > 1 {
            assert_ne!(plan.faults, other.faults, "{}", plan.campaign);
        }
        // A scenario may have no background workload.
        assert!(plan.operations != other.operations || plan.operations.is_empty(), "{}", plan.campaign);
    }
}

/// If these hashes change, every recorded seed refers to a different run. Change them only on
/// purpose.
#[test]
fn the_plans_of_one_seed_are_pinned() {
    let hash = |campaign: &str| {
        let plan = make_plan(&parse("pinned.yaml", campaign).expect("the campaign is valid"), 42);
        blake3::hash(plan.to_yaml().as_bytes()).to_hex().as_str()[..16].to_owned()
    };
    assert_eq!(hash(PINNED), "2fb751d734a6435b");
}

const PINNED: &str = "
campaign: pinned
cluster: {nodes: 5}
workload: {register: {keys: 4, clients: 3, rate: 50, mix: {read: 2, write: 2, delete: 1}, read_level: quorum, write_level: 2, sticky: 1}}
phases: {warmup: 1s, faults: 30s, healed: 1s}
faults:
  between: [1s, 2s]
  at_once: 2
  kinds:
    - partition: {shapes: [majorities-ring, one-way, clients], for: [1s, 3s]}
    - crash: {nodes: [one, majority], for: [1s, 2s]}
    - pause: {nodes: minority, for: 1s}
    - wipe: {for: 1s}
expect: {convergence: holds}
";

#[test]
fn faults_do_not_shift_operations_and_a_kind_does_not_change_the_others() {
    let with = parse("pinned.yaml", PINNED).expect("the campaign is valid");
    let mut without = with.clone();
    let schedule = without.faults.as_mut().expect("it has faults");
    schedule.kinds.remove(2);
    let one = make_plan(&with, 3);
    let other = make_plan(&without, 3);
    assert_eq!(one.operations, other.operations);
    // The first fault of every remaining variant keeps its targets.
    let firsts = |plan: &Plan, variant: Variant| {
        plan.faults.iter().find(|fault| matches_variant(fault, variant, 5)).map(|fault| fault.fault.clone())
    };
    for kind in &without.faults.as_ref().expect("it has faults").kinds {
        for variant in &kind.variants {
            assert!(firsts(&one, *variant).is_some());
            assert_eq!(firsts(&one, *variant), firsts(&other, *variant), "{variant:?}");
        }
    }
}

#[test]
fn overlapping_faults_are_of_different_kinds() {
    let campaign = parse("pinned.yaml", PINNED).expect("the campaign is valid");
    let mut overlaps = 0;
    for seed in 0..SEEDS {
        let plan = make_plan(&campaign, seed);
        assert_invariants(&campaign, &plan);
        for (position, later) in plan.faults.iter().enumerate() {
            for earlier in plan.faults[..position].iter().filter(|earlier| earlier.until_ms() > later.at_ms) {
                overlaps += 1;
                assert!(!earlier.fault.same_kind(&later.fault), "seed {seed}: {} and {}", earlier.id, later.id);
            }
        }
    }
    assert!(overlaps > SEEDS, "at_once: 2 has to overlap faults: {overlaps} in {SEEDS} plans");
}

#[test]
fn clock_skews_are_measurable_and_leaves_are_planned_like_crashes() {
    let text = PINNED.replace("- wipe: {for: 1s}", "- clock: {nodes: [one, minority], offset: [-20ms, 15ms], for: 1s, quiet: 1ms}\n    - leave: {nodes: one, join: [kept, empty], for: 1s}");
    let campaign = parse("pinned.yaml", &text).expect("the campaign is valid");
    let mut behind = 0;
    for seed in 0..SEEDS {
        let plan = make_plan(&campaign, seed);
        assert_invariants(&campaign, &plan);
        for clock in plan.faults.iter().filter_map(|planned| match &planned.fault {
            Fault::Clock { clocks } => Some(clocks),
            _ => None,
        }) {
            assert!(clock.iter().all(|clock| clock.offset_ns.abs() >= CLOCK_SKEW_MIN_NS), "seed {seed}: {clock:?}");
            behind += clock.iter().filter(|clock| clock.offset_ns < 0).count();
        }
    }
    assert!(behind > 0);
}

#[test]
fn the_shortest_valid_phase_fits_the_required_faults() {
    for mut campaign in shipped() {
        let Some(schedule) = &campaign.faults else { continue };
        campaign.phases.faults_ms = schedule.required_ms();
        campaign.workload.load_mut().rate_per_s = 1;
        for seed in 0..20 {
            assert_invariants(&campaign, &make_plan(&campaign, seed));
        }
    }
}

#[test]
fn an_hour_of_short_faults_is_bounded() {
    let text = PINNED.replace("faults: 30s", "faults: 1h").replace("between: [1s, 2s]", "between: 100ms");
    let text = text.replace("for: 1s}\n    - wipe", "for: 100ms, weight: 1000}\n    - wipe");
    let campaign = parse("pinned.yaml", &text.replace("rate: 50", "rate: 1")).expect("the campaign is valid");
    assert_eq!(make_plan(&campaign, 1).faults.len(), FAULTS_MAX);
}

#[test]
fn faults_last_until_the_end_of_a_long_phase_or_the_campaign_is_refused() {
    let text = PINNED.replace("faults: 30s", "faults: 24h").replace("rate: 50", "rate: 1");
    let error = parse("pinned.yaml", &text).expect_err("the faults would end early").to_string();
    assert!(error.contains("raise `between` to 87s"), "{error}");

    let campaign = parse("pinned.yaml", &text.replace("between: [1s, 2s]", "between: 87s")).expect("it is valid");
    let plan = make_plan(&campaign, 1);
    assert_eq!(plan.validate(), Vec::<String>::new());
    assert!(plan.faults.last().is_some_and(|last| last.at_ms > 86_000_000));
}

#[test]
fn a_saved_plan_is_the_same_when_loaded() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("plan.yaml");
    for mut campaign in shipped() {
        // Most of a plan consists of operations, which are all serialized in the same way.
        let load = campaign.workload.load_mut();
        load.rate_per_s = load.rate_per_s.min(20);
        let plan = make_plan(&campaign, 1);
        plan.save(&path).expect("it is written");
        assert_eq!(Plan::load(&path).expect("it is read"), plan);
    }
    let plan = make_plan(&load("ten-thousand").expect("it ships"), 1);
    plan.save(&path).expect("it is written");
    assert_eq!(Plan::load(&path).expect("it is read"), plan);
    let text = std::fs::read_to_string(&path).expect("it is there");
    assert!(text.starts_with("format: 2\ncampaign: ten-thousand\nseed: 1\n"), "{}", &text[..200]);
}

fn small_plan() -> Plan {
    make_plan(&parse("pinned.yaml", PINNED).expect("the campaign is valid"), 1)
}

fn problems(change: impl Fn(&mut Plan)) -> Vec<String> {
    let mut plan = small_plan();
    assert!(plan.validate().is_empty());
    change(&mut plan);
    plan.validate()
}

#[track_caller]
fn assert_problem(change: impl Fn(&mut Plan), part: &str) {
    let problems = problems(change);
    assert!(problems.iter().any(|problem| problem.contains(part)), "no `{part}` in {problems:#?}");
}

fn fault(id: &str, at_ms: u64, fault: Fault) -> PlannedFault {
    PlannedFault { id: id.into(), at_ms, duration_ms: 2_000, fault }
}

fn crash(nodes: &[u16]) -> Fault {
    Fault::Crash { nodes: nodes.iter().copied().map(NodeId).collect() }
}

#[test]
fn invalid_plans_are_rejected_with_a_reason() {
    let node = |number| Endpoint::Node(NodeId(number));
    let halves = |blocked: &[(Endpoint, Endpoint)]| Fault::Partition {
        shape: PartitionShape::Halves,
        blocked: blocked.to_vec(),
    };
    let set = |faults: &[PlannedFault]| {
        let faults = faults.to_vec();
        move |plan: &mut Plan| plan.faults = faults.clone()
    };

    assert_problem(set(&[fault("f1", 2_000, crash(&[6]))]), "f1 names n6, but the nodes are n1 to n5");
    assert_problem(set(&[fault("f1", 2_000, crash(&[]))]), "f1 names no nodes");
    assert_problem(set(&[fault("f1", 2_000, crash(&[2, 2]))]), "f1 names a node twice");
    assert_problem(
        set(&[fault("f1", 2_000, crash(&[1, 2])), fault("f2", 3_000, crash(&[2, 3]))]),
        "f1 (crash n1 n2) and f2 (crash n2 n3) overlap and both affect n2",
    );
    assert_problem(
        set(&[fault("f1", 2_000, crash(&[2])), fault("f2", 3_000, Fault::Pause { nodes: vec![NodeId(2)] })]),
        "f1 (crash n2) and f2 (pause n2) overlap and both affect n2",
    );
    assert_problem(
        set(&[fault("f1", 2_000, Fault::Wipe { node: NodeId(1) }), fault("f2", 3_000, crash(&[2]))]),
        "f1 (wipe n1) and f2 (crash n2) overlap, but no other fault may be active",
    );

    assert_problem(
        set(&[
            fault("f1", 2_000, halves(&[(node(1), node(2))])),
            fault("f2", 3_000, halves(&[(node(2), node(1)), (node(1), node(2))])),
        ]),
        "both block n1 -> n2",
    );
    assert_problem(set(&[fault("f1", 2_000, halves(&[]))]), "f1 blocks no pair");
    assert_problem(set(&[fault("f1", 2_000, halves(&[(node(1), node(1))]))]), "f1 blocks n1 from itself");
    assert_problem(set(&[fault("f1", 2_000, halves(&[(node(1), node(9))]))]), "f1 names n9");

    let leave = |nodes: &[u16], join| Fault::Leave { nodes: nodes.iter().copied().map(NodeId).collect(), join };
    assert_problem(set(&[fault("f1", 2_000, leave(&[], Disk::Kept))]), "f1 names no nodes");
    assert_problem(set(&[fault("f1", 2_000, leave(&[1, 2], Disk::Empty))]), "f1 empties several disks");
    assert_problem(
        set(&[fault("f1", 2_000, leave(&[1], Disk::Empty)), fault("f2", 3_000, crash(&[2]))]),
        "f1 (leave n1) and f2 (crash n2) overlap, but no other fault may be active",
    );

    let clock = |clocks: &[(u16, i64, i64)]| Fault::Clock {
        clocks: clocks
            .iter()
            .map(|&(node, offset_ns, drift_ppb)| ClockSkew { node: NodeId(node), offset_ns, drift_ppb })
            .collect(),
    };
    assert_problem(set(&[fault("f1", 2_000, clock(&[]))]), "f1 names no nodes");
    assert_problem(set(&[fault("f1", 2_000, clock(&[(7, 1 << 30, 0)]))]), "f1 names n7");
    assert_problem(set(&[fault("f1", 2_000, clock(&[(1, 1 << 30, 0), (1, 1 << 30, 0)]))]), "f1 names a node twice");
    assert_problem(set(&[fault("f1", 2_000, clock(&[(1, i64::MIN, 0)]))]), "the maximum is 3600000000000 (one hour)");
    assert_problem(
        set(&[fault("f1", 2_000, clock(&[(1, 1 << 30, i64::MAX)]))]),
        "the maximum is 100000000 in either direction",
    );
    assert_problem(set(&[fault("f1", 2_000, clock(&[(1, 9_000_000, -4_000)]))]), "by less than 10 ms");
    assert!(problems(set(&[fault("f1", 2_000, clock(&[(1, 0, 5_000_000)]))])).is_empty(), "2 s drift 10 ms away");

    assert_problem(set(&[fault("f1", 500, crash(&[1]))]), "outside the fault phase from 1000 to 31000 ms");
    assert_problem(set(&[fault("f1", 30_000, crash(&[1]))]), "outside the fault phase");
    assert_problem(set(&[fault("f1", u64::MAX, crash(&[1]))]), "outside the fault phase");
    assert_problem(set(&[fault("f1", 9_000, crash(&[1])), fault("f2", 2_000, crash(&[1]))]), "sort faults by at_ms");
    assert_problem(
        set(&[fault("f1", 2_000, crash(&[1])), fault("f1", 9_000, crash(&[1]))]),
        "two faults have the id f1",
    );
    assert_problem(set(&[fault("../f", 2_000, crash(&[1]))]), "invalid fault id `../f`");

    let cut = |nodes: &[u16], hold_ms| Fault::PowerCut {
        nodes: nodes.iter().copied().map(NodeId).collect(),
        hold_ms,
        torn: true,
        seed: 1,
    };
    let slow = |sync_ms| Fault::SlowDisk { nodes: vec![NodeId(3)], sync_ms };
    assert_problem(set(&[fault("f1", 2_000, cut(&[9], 30))]), "f1 names n9");
    assert_problem(set(&[fault("f1", 2_000, cut(&[], 30))]), "f1 names no nodes");
    assert_problem(set(&[fault("f1", 2_000, cut(&[1], 1_001))]), "f1 has hold_ms 1001, but the maximum is 1000");
    assert_problem(set(&[fault("f1", 2_000, slow(0))]), "f1 has sync_ms 0, but it must be from 1 to 3600000");
    assert_problem(
        set(&[fault("f1", 2_000, slow(5)), fault("f2", 3_000, cut(&[2, 3], 30))]),
        "f1 (slow-disk n3) and f2 (power-cut n2 n3) overlap and both affect n3",
    );
    assert_problem(
        set(&[fault("f1", 2_000, Fault::FailingDisk { nodes: vec![NodeId(1), NodeId(1)] })]),
        "f1 names a node twice",
    );

    assert_problem(|plan| plan.campaign = "../../etc".into(), "invalid campaign name `../../etc`");
    assert_problem(|plan| plan.cluster.members = vec![NodeId(2)], "cluster.members must be 1, 2, 3");
    assert_problem(|plan| plan.cluster.replication = 9, "invalid cluster settings: ");
    assert_problem(|plan| plan.cluster.replication = 1, "write_level 2 needs 2 replicas, but the replication is 1");
    assert_problem(|plan| plan.phases.healed_ms = 90_000_000, "phases.healed_ms 90000000 is longer than 24 hours");
    assert_problem(
        |plan| {
            plan.expect.insert("bank".into(), hearsay_workloads::Expectation::Holds);
        },
        "has no model `bank`; allowed: monotonic-reads",
    );

    assert_problem(|plan| plan.operations.clear(), "0 operations");
    assert_problem(|plan| plan.operations.swap(0, 20), "sort operations by client, then time");
    assert_problem(|plan| plan.operations[0].node = NodeId(6), "the nodes are n1 to n5");
    assert_problem(|plan| plan.operations[0].client = 3, "the clients are c0 to c2");
    assert_problem(|plan| plan.operations[0].at_ms = 32_000, "the workload ends at 32000 ms");
    assert_problem(
        |plan| {
            for operation in &mut plan.operations[..2] {
                operation.action = Action::Write { key: "k0".into(), value: 1_000_000 };
            }
        },
        "write the same value",
    );

    let many = problems(|plan| {
        for operation in &mut plan.operations {
            operation.client = 77;
        }
    });
    assert!(many.len() == 21 && many[20].starts_with("and "), "{many:#?}");
    assert!(problems(set(&[])).is_empty(), "a plan without faults is valid");
}

#[test]
fn invalid_plan_files_are_rejected_with_a_reason() {
    let path = Path::new("some/plan.yaml");
    let text = small_plan().to_yaml();
    let error = |text: &str| Plan::from_yaml(path, text).expect_err("it is refused").to_string();
    let newer = error(&text.replace("format: 2\n", "format: 3\nshiny: new\n"));
    assert!(
        newer.starts_with("the plan some/plan.yaml has format 3, but this version reads formats up to 2\nhelp: "),
        "{newer}"
    );
    let newer = error(&text.replace("format: 2\n", "format: 3\n"));
    assert!(newer.contains("has format 3"), "{newer}");
    let unknown = error(&text.replace("seed: 1\n", "seed: 1\nsneed: 2\n"));
    assert!(unknown.contains("some/plan.yaml") && unknown.contains("sneed") && unknown.contains("line 4"), "{unknown}");
    let bad = error(&text.replacen(" read k", " peek k", 1));
    assert!(bad.contains("peek") && bad.contains("allowed: `read KEY`") && bad.contains("line "), "{bad}");
    let bad = error(&text.replacen(" -> ", " > ", 1));
    assert!(bad.contains("allowed: SOURCE -> DESTINATION"), "{bad}");
    let impossible = error(&text.replace("replication: 3", "replication: 7"));
    assert!(impossible.contains("cannot be executed:\n  - invalid cluster settings: "), "{impossible}");
    assert!(error("").contains("cannot parse the plan"));
    assert!(error("- 1\n").contains("cannot parse the plan"));
    let missing = Plan::load(Path::new("/no/such/plan.yaml")).expect_err("it is not there").to_string();
    assert!(missing.contains("cannot read the plan /no/such/plan.yaml") && missing.contains("help:"), "{missing}");
}

fn arbitrary_action() -> impl Strategy<Value = Action> {
    let key = "[a-zA-Z0-9_.:/-]{1,20}";
    prop_oneof![
        key.prop_map(|key| Action::Read { key }),
        key.prop_map(|key| Action::Delete { key }),
        (key, any::<u64>()).prop_map(|(key, value)| Action::Write { key, value }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn operations_round_trip_through_text(at_ms: u64, client: u32, node in 1..=u16::MAX, action in arbitrary_action()) {
        let operation = PlannedOperation { at_ms, client, node: NodeId(node), action };
        prop_assert_eq!(String::from(operation.clone()).parse::<PlannedOperation>(), Ok(operation));
    }

    #[test]
    fn any_text_round_trips_or_is_rejected(text in "([0-9+]{1,3} )?(c[0-9]{1,2} )?(n[0-9]{1,2} )?(read|write|delete|dance)? ?k?[0-9= -]{0,5}") {
        match text.parse::<PlannedOperation>() {
            Ok(operation) => prop_assert_eq!(operation.to_string(), text),
            Err(message) => prop_assert!(message.to_string().contains("allowed: "), "{}", message),
        }
    }
}

#[test]
fn operations_have_the_expected_text_form() {
    let parse = |text: &str| text.parse::<PlannedOperation>();
    let write = parse("1203 c4 n2 write k7=311").expect("an operation");
    let action = Action::Write { key: "k7".into(), value: 311 };
    assert_eq!(write, PlannedOperation { at_ms: 1203, client: 4, node: NodeId(2), action });
    for (text, part) in [
        ("", "invalid operation"),
        ("1203 c4 n2", "invalid operation"),
        ("1203 4 n2 read k7", "invalid operation"),
        ("1203 c4 x2 read k7", "invalid operation"),
        ("-1 c4 n2 read k7", "invalid operation"),
        ("+1 c4 n2 read k7", "invalid operation"),
        ("1 c4 n65536 read k7", "invalid operation"),
        ("1 c4 n2 peek k7", "invalid action"),
        ("1 c4 n2 write k7", "invalid action"),
        ("1 c4 n2 write k7=", "invalid value"),
        ("1 c4 n2 write k7=-3", "invalid value"),
        ("1 c4 n2 write k7=18446744073709551616", "invalid value"),
        ("1 c4 n2 write =3", "invalid key"),
        ("1 c4 n2 read k 7", "invalid key"),
    ] {
        let message = parse(text).expect_err(text);
        assert!(message.to_string().contains(part) && message.to_string().contains("allowed: "), "{text}: {message}");
    }
}

#[test]
fn a_planted_bug_is_part_of_the_plan_and_must_be_one_this_build_has() {
    let mut plan = make_plan(&load("quickstart").expect("it ships"), 1);
    assert!(!plan.to_yaml().contains("planted"), "a plan without a bug says nothing about bugs");
    plan.planted = Some("no-such-bug".to_owned());
    let problems = plan.validate();
    assert!(problems.len() == 1 && problems[0].contains("--features planted-bugs"), "{problems:?}");
    plan.planted = Some("oldest-wins".to_owned());
    assert_eq!(plan.validate().is_empty(), cfg!(feature = "planted-bugs"));
    let yaml = plan.to_yaml();
    assert_eq!(
        Plan::from_yaml(Path::new("p.yaml"), &yaml).is_ok_and(|read| read == plan),
        cfg!(feature = "planted-bugs")
    );
}

#[test]
fn faults_for_which_too_few_members_are_left_are_not_planned() {
    let text = "campaign: dwindling\ncluster: {nodes: 3, replication: 1}\nphases: {warmup: 1s, faults: 20s}\n\
        workload: {register: {keys: 1, clients: 1, rate: 1, mix: {read: 1}, read_level: one, write_level: one}}\n\
        faults: {between: 200ms, at_once: 3, kinds: [retire: {for: 1s, at_least: 2}, crash: {nodes: all, for: 2s}, \
        partition: {shapes: [bridge, halves], for: 1s}]}\n";
    let campaign = parse("dwindling", text).unwrap_or_else(|mistakes| panic!("{mistakes}"));
    for seed in 0..100 {
        let problems = make_plan(&campaign, seed).validate();
        assert!(problems.is_empty(), "seed {seed}: {problems:?}");
    }
}

/// Users combine faults in ways that no shipped campaign does.
#[test]
fn every_accepted_fault_mix_gives_a_valid_plan() {
    use rand::RngExt;
    use rand::seq::IndexedRandom;

    let kinds = "partition: {shapes: [clients, one-way, isolate-one], ; partition: {shapes: [halves, bridge, majorities-ring], ; \
        links: {between: [all, one-node, random-pairs], latency: 5ms, ; crash: {nodes: SIZE, ; pause: {nodes: SIZE, ; \
        leave: {nodes: SIZE, ; leave: {nodes: one, join: empty, ; power-cut: {nodes: SIZE, ; slow-disk: {nodes: SIZE, sync: 10ms, ; \
        failing-disk: {nodes: SIZE, ; full-disk: {nodes: SIZE, ; clock: {nodes: SIZE, offset: 2s, ; bit-rot: {; wipe: {; \
        join: {; retire: {; retire: {at_least: 2, ; replace: {";
    let kinds: Vec<&str> = kinds.split("; ").collect();
    let mut accepted = 0;
    for seed in 0..soak::seeds(4_000) {
        let mut random = hearsay_workloads::stream(seed, "mix", 0);
        let [nodes, replication, at_once, spares, count] =
            [1..=6, 1..=3, 1..=4, 0..=2, 1..=6].map(|range| random.random_range(range));
        let mut text = format!(
            "campaign: mix\ncluster: {{nodes: {nodes}, replication: {replication}}}\nphases: {{warmup: 1s, faults: 40s, healed: 1s}}\n\
             workload: {{register: {{keys: 1, clients: 1, rate: 1, mix: {{read: 1}}, read_level: one, write_level: one}}}}\n\
             faults:\n  between: [100ms, 1s]\n  at_once: {at_once}\n  spares: {spares}\n  kinds:\n"
        );
        for kind in kinds.sample(&mut random, count) {
            let size =
                ["one", "one", "[one, all]", "minority", "majority"].choose(&mut random).expect("there are some");
            text += &format!("    - {}for: [500ms, 3s]}}\n", kind.replace("SIZE", size));
        }
        let Ok(campaign) = parse("mix", &text) else { continue };
        accepted += 1;
        // Both functions validate the plan that they generate.
        let made = std::panic::catch_unwind(|| (make_plan(&campaign, seed), make_swarm_plan(&campaign, seed)));
        assert!(made.is_ok(), "seed {seed} of\n{text}");
    }
    assert!(accepted > soak::seeds(2_000), "only {accepted} campaigns");
}
