//! Replicas that agree when the workload ends, and then change from time to time.

use std::future::pending;
use std::pin::pin;

use futures::future::{Either, select};
use hearsay_core::{ClientRequest, Key, Level, NodeId};
use hearsay_engine::client::encode_value;
use hearsay_engine::run;
use hearsay_faults::Primitives;

use super::evidence::plan;
use crate::run::environment::Simulation;
use crate::settings::{SECOND, Settings};
use crate::world::World;

const CAMPAIGN: &str = "cluster: {nodes: 3}\nworkload: {register: {keys: 1, clients: 1, rate: 5}}\n\
    phases: {warmup: 1s, faults: 20s, healed: 1s, converge_within: 10s}\n\
    faults: {between: 8s, kinds: [crash: {nodes: one, for: 2s}]}\nexpect: {convergence: holds}";
const LOAD_ENDS_S: u64 = 22;

/// Returns whether the replicas count as converged if a value changes `count` times after the workload.
fn converges(count: u64) -> bool {
    let plan = plan(CAMPAIGN, 1);
    let mut world = World::new(&plan.cluster, plan.seed, Settings::default(), Default::default()).unwrap();
    assert!(plan.cluster.members.iter().all(|node| world.start(*node)));
    let simulation = Simulation::new(&plan, world);

    let changes = async {
        for change in 1..=count {
            // The clock restarts with the workload.
            while simulation.now() < (LOAD_ENDS_S + 3 * change) * SECOND {
                simulation.sleep_until(simulation.now() + SECOND / 10).await;
            }
            let put = ClientRequest::Put { key: Key(b"k0".to_vec()), value: encode_value(change), level: Level::All };
            simulation.ask(NodeId(1), put).await.unwrap();
        }
        pending::<()>().await;
    };
    let changes = pin!(changes);
    let Either::Left((outcome, _)) = simulation.drive(select(run(&plan, &simulation), changes)) else { unreachable!() };
    outcome.final_state.unwrap().converged_after.is_some()
}

#[test]
fn replicas_may_change_only_before_the_deadline() {
    assert_eq!([0, 2, 100].map(converges), [true, true, false]);
}
