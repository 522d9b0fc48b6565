//! Simulates an overlay (the graph of connections between nodes) in which many nodes fail at the
//! same time, and renders snapshots of its recovery.

use crate::gossip_sim::pictures::{moment, places, strip};
use crate::gossip_sim::{scenarios, shape};
use hearsay_core::NodeId;

use super::snapshots::Drawn;

/// Grows an overlay of `nodes` nodes, kills the fraction `kill` of them, and draws the recovery.
pub fn mass_failure(nodes: u16, kill: f64, seed: u64) -> Drawn {
    let origin = NodeId(1);
    let mut world = scenarios::grown(nodes, seed, 120_000);
    let mut id = world.publish(origin, 64);
    for _ in 0..5 {
        world.run_ms(1_000);
        id = world.publish(origin, 64);
    }
    world.run_ms(1_000);

    // `places` lays out the nodes, `moment` takes a snapshot, and `strip` renders snapshots in a
    // row.
    let positions = places(&world, id);
    let mut snapshots = vec![moment(&world, "before")];
    let mut summary_text = String::new();

    scenarios::kill_share(&mut world, kill);
    let begun_ns = world.now_ns();
    for (after_ms, title) in [(0, "at failure"), (1_000, "after 1 s"), (10_000, "after 10 s")] {
        world.run_until_ns(begun_ns + after_ms * 1_000_000);
        if after_ms > 0 {
            world.publish(origin, 64);
            world.run_ms(900);
        }
        snapshots.push(moment(&world, title));
    }

    for moment in &snapshots {
        summary_text.push_str(&format!("  {:<12} {}\n", moment.title, moment.note));
    }
    let shape = shape(&world);
    summary_text.push_str(&format!(
        "\nat the end: {:.2} neighbors per node, clustering {:.4}, path length {:.2}, {} one-sided links",
        shape.degree_mean, shape.clustering, shape.path_mean, shape.one_sided,
    ));
    Drawn { picture: strip(&snapshots, &positions), summary: summary_text }
}
