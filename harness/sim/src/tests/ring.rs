//! Tests of ring changes in the simulator, and of the `ring-changes` campaign.

use hearsay_core::ring::topology::Phase;

use super::*;
use crate::simulate;
use crate::world::node::Process;
use hearsay_engine::exit::Outcome;
use hearsay_faults::RingChange;
use hearsay_plan::{Fault, campaign, make_plan};
use hearsay_report::render;

/// Returns a world with four members that have run for two seconds, and one spare node.
fn with_spare() -> World {
    let members = (1..=4).map(NodeId).collect();
    let config = ClusterConfig { members, replication: 3, ..ClusterConfig::default() };
    let mut world = World::new(&config, 7, Settings::default(), Watch::default()).unwrap().with_spares(1);
    for node in 1..=4 {
        assert!(world.start(n(node)));
    }
    pass(&mut world, 2 * SECOND);
    world
}

/// Returns the reasons why `change` is incomplete according to `nodes`.
fn missing(world: &mut World, change: &Fault, nodes: &[u16]) -> Vec<String> {
    let phases = phases_after(change.ring_change().expect("the fault is a ring change"));
    let required = Requirements { phases, settled: true, ..Requirements::default() };
    let ring = |world: &mut World, node: &u16| match world.ask(n(*node), ClientRequest::Ring)? {
        ClientResponse::Ring(report) => Ok(report),
        other => panic!("expected a ring, got {other:?}"),
    };
    let rings = nodes.iter().map(|node| (n(*node), ring(world, node))).collect();
    unsettled(&required, &ActiveFaults::default(), &rings, &[])
}

#[test]
fn ring_changes_is_as_expected() {
    let mut completed = 0;
    let seeds = soak::seeds(6);
    for seed in 1..=seeds {
        let plan = make_plan(&campaign::load("ring-changes").unwrap(), seed);
        let report = simulate(&plan, Settings::default()).build_report(&plan, String::new(), String::new());
        assert_eq!(report.outcome, Outcome::AsExpected, "{}", render(&report));
        let is_valid = |fault: &hearsay_engine::report::FaultReport| fault.left_out || (fault.bit && fault.healed);
        assert!(report.faults.iter().all(is_valid), "{}", render(&report));
        let changes = report.faults.iter().filter(|fault| ["join", "retire", "replace"].contains(&fault.name.as_str()));
        completed += changes.filter(|fault| fault.healed).count();
    }
    assert_eq!(completed as u64, seeds * 4, "a join, a replacement and two that retire in each");
}

/// The join's planned duration ends before any node can have learned of it.
#[test]
fn a_ring_change_takes_effect_if_nodes_learn_of_it_after_its_planned_end() {
    let mut plan = make_plan(&campaign::load("ring-changes").unwrap(), 1);
    plan.operations.clear();
    plan.faults.retain(|planned| planned.fault.kind() == "join");
    plan.faults[0].at_ms = 3_000;
    plan.faults[0].duration_ms = 1;
    let spare = plan.faults[0].fault.ring_change().and_then(RingChange::joining_node).expect("it joins");
    let ran = simulate(&plan, Settings::default()).ran;
    assert!(ran.faults[0].bit && ran.faults[0].healed && ran.problems.is_empty(), "{ran:#?}");
    assert_eq!(ran.faults[0].bit_evidence, format!("{spare} normal according to 6 of 6 nodes"));

    // The joining node loses power before it sends anything, and restarts much later.
    let cut = Fault::PowerCut { nodes: vec![spare], hold_ms: 40, torn: false, seed: 0 };
    plan.faults.push(PlannedFault::new("cut".to_owned(), 3_001, 70_000, cut));
    let ran = simulate(&plan, Settings::default()).ran;
    assert!(ran.faults[0].bit && ran.faults[1].bit, "{ran:#?}");
}

#[test]
fn a_spare_node_joins_on_request() {
    let mut world = with_spare();
    assert_eq!(world.nodes[node_index(n(5))].process, Process::Down);
    let mut faults = Faults::new();
    let join = fault("f1", Fault::Join { node: n(5) });
    assert_eq!(faults.inject(&mut world, &join).bit, Some(true));
    assert!(!missing(&mut world, &join.fault, &[1, 2, 3, 4]).is_empty(), "nobody has heard of it yet");
    pass(&mut world, 5 * SECOND);
    assert_eq!(missing(&mut world, &join.fault, &[1, 2, 3, 4, 5]), [""; 0]);
    assert_eq!(faults.heal(&mut world, &join).healed, Some(true));
    assert_eq!(faults.inject(&mut world, &fault("f2", join.fault)).bit, Some(false), "it runs already");
}

#[test]
fn a_retiring_node_hands_over_its_ranges_and_exits() {
    let mut world = with_spare();
    let mut faults = Faults::new();
    let retire = fault("f1", Fault::Retire { node: n(2) });
    assert_eq!(faults.inject(&mut world, &retire).bit, Some(true));
    pass(&mut world, 6 * SECOND);
    assert_eq!(missing(&mut world, &retire.fault, &[1, 3, 4]), [""; 0]);
    assert_eq!(world.nodes[node_index(n(2))].process, Process::Down);
    assert!(world.nodes[node_index(n(2))].last_shutdown.is_some(), "the node shut down gracefully");
    // Only three members remain, and each key needs three replicas.
    let refused = faults.inject(&mut world, &fault("f2", Fault::Retire { node: n(3) }));
    assert_eq!(refused.bit, Some(false));
    assert!(refused.sentences[0].contains("let another join first"), "{:?}", refused.sentences);
    // After a restart, the node remembers that it has left and exits again.
    assert!(world.start(n(2)));
    pass(&mut world, 6 * SECOND);
    assert_eq!(world.nodes[node_index(n(2))].process, Process::Down);
}

#[test]
fn a_spare_node_replaces_a_dead_node() {
    let mut world = with_spare();
    let mut faults = Faults::new();
    let replace = fault("f1", Fault::Replace { node: n(3), by: n(5) });
    let evidence = faults.inject(&mut world, &replace);
    assert_eq!(evidence.bit, Some(true), "{evidence:?}");
    assert!(evidence.numbers["entries_removed"] > 0);
    pass(&mut world, 8 * SECOND);
    assert_eq!(missing(&mut world, &replace.fault, &[1, 2, 4, 5]), [""; 0]);
    let ClientResponse::Ring(ring) = world.ask(n(1), ClientRequest::Ring).unwrap() else { panic!("no ring") };
    let member = ring.members.iter().find(|member| member.node == n(5)).unwrap();
    assert_eq!((member.phase, member.replaces), (Phase::Normal, Some(n(3))));
}
