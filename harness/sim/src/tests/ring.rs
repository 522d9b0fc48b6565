//! Changes of the ring in the simulated world, and the campaign of them.

use hearsay_core::ring::topology::Phase;

use super::*;
use crate::node::Process;
use crate::simulate;
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::ProblemKind;
use hearsay_faults::RingChange;
use hearsay_plan::campaign;
use hearsay_plan::{Fault, make_plan};
use hearsay_report::render;

/// Four members with a spare node, up for two seconds.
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

/// What is missing of a change as these nodes see it.
fn missing(world: &mut World, change: &Fault, nodes: &[u16]) -> Vec<String> {
    let phases = phases_after(change.ring_change().expect("it is one"));
    let required = Requirements { phases, settled: true, ..Requirements::default() };
    let ring = |world: &mut World, node: &u16| match world.ask(n(*node), ClientRequest::Ring)? {
        ClientResponse::Ring(report) => Ok(report),
        other => panic!("{other:?} is no ring"),
    };
    let rings = nodes.iter().map(|node| (n(*node), ring(world, node))).collect();
    unsettled(&required, &ActiveFaults::default(), &rings, &[])
}

#[test]
fn ring_changes_is_as_expected() {
    let mut made = 0;
    let seeds = soak::seeds(6);
    for seed in 1..=seeds {
        let plan = make_plan(&campaign::load("ring-changes").unwrap(), seed);
        let report = simulate(&plan, Settings::default()).report(&plan, String::new(), String::new());
        assert_eq!(report.outcome, Outcome::AsExpected, "{}", render(&report));
        let in_order = |fault: &hearsay_engine::report::FaultReport| fault.left_out || (fault.bit && fault.healed);
        assert!(report.faults.iter().all(in_order), "{}", render(&report));
        let changes = report.faults.iter().filter(|fault| ["join", "retire", "replace"].contains(&fault.name.as_str()));
        made += changes.filter(|fault| fault.healed).count();
    }
    assert_eq!(made as u64, seeds * 4, "a join, a replacement and two that retire in each");
}

/// A join whose planned end comes before any node can have heard of it.
#[test]
fn a_change_of_the_ring_bit_when_nodes_hear_of_it_before_its_proof_is_given_up() {
    let mut plan = make_plan(&campaign::load("ring-changes").unwrap(), 1);
    plan.operations.clear();
    plan.faults.retain(|planned| planned.fault.kind() == "join");
    (plan.faults[0].at_ms, plan.faults[0].duration_ms) = (3_000, 1);
    let spare = plan.faults[0].fault.ring_change().and_then(RingChange::comes).expect("it joins");
    let ran = simulate(&plan, Settings::default()).ran;
    assert!(ran.faults[0].bit && ran.faults[0].healed && ran.problems.is_empty(), "{ran:#?}");
    assert_eq!(ran.faults[0].bit_evidence, format!("{spare} normal according to 6 of 6 nodes"));

    // It dies before it has said a word, and comes back too late.
    let cut = Fault::PowerCut { nodes: vec![spare], hold_ms: 40, torn: false, seed: 0 };
    plan.faults.push(PlannedFault { at_ms: 3_001, duration_ms: 70_000, ..fault("cut", cut) });
    let ran = simulate(&plan, Settings::default()).ran;
    assert!(!ran.faults[0].bit && ran.faults[1].bit, "{ran:#?}");
    assert_eq!(ran.problems[0].kind, ProblemKind::FaultDidNotBite);
}

#[test]
fn a_spare_node_joins_when_it_is_told_to() {
    let mut world = with_spare();
    assert_eq!(world.nodes[place(n(5))].process, Process::Down);
    let (mut faults, join) = (Faults::new(), fault("f1", Fault::Join { node: n(5) }));
    assert_eq!(faults.inject(&mut world, &join).bit, Some(true));
    assert!(!missing(&mut world, &join.fault, &[1, 2, 3, 4]).is_empty(), "nobody has heard of it yet");
    pass(&mut world, 5 * SECOND);
    assert_eq!(missing(&mut world, &join.fault, &[1, 2, 3, 4, 5]), [""; 0]);
    assert_eq!(faults.heal(&mut world, &join).healed, Some(true));
    assert_eq!(faults.inject(&mut world, &fault("f2", join.fault)).bit, Some(false), "it runs already");
}

#[test]
fn who_retires_hands_over_and_its_process_ends() {
    let mut world = with_spare();
    let (mut faults, retire) = (Faults::new(), fault("f1", Fault::Retire { node: n(2) }));
    assert_eq!(faults.inject(&mut world, &retire).bit, Some(true));
    pass(&mut world, 6 * SECOND);
    assert_eq!(missing(&mut world, &retire.fault, &[1, 3, 4]), [""; 0]);
    assert_eq!(world.nodes[place(n(2))].process, Process::Down);
    assert!(world.nodes[place(n(2))].left.is_some(), "it ended in order");
    // Three are left for three replicas of each key.
    let refused = faults.inject(&mut world, &fault("f2", Fault::Retire { node: n(3) }));
    assert_eq!(refused.bit, Some(false));
    assert!(refused.sentences[0].contains("let another join first"), "{:?}", refused.sentences);
    // Started again, it knows that it has left.
    assert!(world.start(n(2)));
    pass(&mut world, 6 * SECOND);
    assert_eq!(world.nodes[place(n(2))].process, Process::Down);
}

#[test]
fn a_spare_node_takes_the_place_of_a_dead_one() {
    let mut world = with_spare();
    let (mut faults, replace) = (Faults::new(), fault("f1", Fault::Replace { node: n(3), by: n(5) }));
    let evidence = faults.inject(&mut world, &replace);
    assert_eq!(evidence.bit, Some(true), "{evidence:?}");
    assert!(evidence.numbers["entries_removed"] > 0);
    pass(&mut world, 8 * SECOND);
    assert_eq!(missing(&mut world, &replace.fault, &[1, 2, 4, 5]), [""; 0]);
    let ClientResponse::Ring(ring) = world.ask(n(1), ClientRequest::Ring).unwrap() else { panic!("no ring") };
    let member = ring.members.iter().find(|member| member.node == n(5)).unwrap();
    assert_eq!((member.phase, member.replaces), (Phase::Normal, Some(n(3))));
}
