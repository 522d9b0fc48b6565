//! Benchmarks the sandbox's network: the time to create it, and the time to change a partition.
//!
//! The network is a star: every node is connected to one router, whose firewall implements a
//! partition by blocking pairs of addresses. The kernel applies a firewall update atomically, so
//! the new partition is active for all nodes as soon as the update returns.
//!
//! The benchmark measures the largest change that a test can make, which is to replace one
//! majorities ring with another. In a majorities ring, the nodes are arranged in a ring and each
//! node can reach only the nodes near it. For comparison, the benchmark also measures an update
//! that blocks a single pair. That time is reported as the `reference` of the result.

use std::collections::BTreeSet;
use std::time::Instant;

use anyhow::{Result, ensure};
use hearsay_core::NodeId;
use hearsay_sandbox::firewall::{AddressPair, Firewall, FirewallKind, pairs_max};
use hearsay_sandbox::{Network, Sandbox};

use super::measure::median;
use super::{Figure, Options};

/// Returns the (source, destination) address pairs to block for a majorities ring. Each node can
/// reach a quarter of the ring on either side.
///
/// `ordering` selects the arrangement: node `i` has position `i` if it is 0, and position `3 * i`
/// modulo `nodes` if it is 1. The positions are distinct only if that multiplier and `nodes` have
/// no common factor.
fn majorities_ring_pairs(network: &Network, nodes: u16, ordering: u16) -> BTreeSet<AddressPair> {
    let neighbors_per_side = nodes / 4;
    let position = |node: u16| (node * (1 + 2 * ordering)) % nodes;
    let mut blocked = BTreeSet::new();
    for from in 0..nodes {
        for to in 0..nodes {
            let distance = position(from).abs_diff(position(to));
            if distance.min(nodes - distance) > neighbors_per_side.max(1) {
                let address = |node: u16| network.node_address(NodeId(node + 1));
                blocked.insert((address(from), address(to)));
            }
        }
    }
    blocked
}

/// Makes the firewall block exactly the pairs in `blocked`, and returns how many milliseconds that
/// took. The rules are then read back and verified, outside the measured time.
fn time_firewall_update(firewall: &mut dyn Firewall, blocked: &BTreeSet<AddressPair>) -> Result<f64> {
    let started = Instant::now();
    firewall.apply(blocked)?;
    let milliseconds = started.elapsed().as_secs_f64() * 1e3;
    ensure!(&firewall.blocked()? == blocked, "the firewall blocks different address pairs than requested");
    Ok(milliseconds)
}

/// Runs the benchmark with `nodes` nodes and returns two results: the time to create the network,
/// and the median time to change a partition. It can be called once per sandbox.
///
/// # Errors
/// Returns an error if the network or the firewall cannot be set up.
pub(super) fn partition(sandbox: &Sandbox, nodes: u16, options: &Options) -> Result<Vec<Figure>> {
    let ids: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    let begin = Instant::now();
    let network = Network::create(sandbox, &ids)?;
    let network_ms = begin.elapsed().as_secs_f64() * 1e3;

    let mut firewall = FirewallKind::Auto.open(pairs_max(ids.len()))?;
    let rings = [majorities_ring_pairs(&network, nodes, 0), majorities_ring_pairs(&network, nodes, 1)];
    let single_pair: BTreeSet<AddressPair> = rings[0].iter().take(1).copied().collect();
    let mut ring_change_times = Vec::new();
    let mut single_pair_times = Vec::new();
    let mut heal_times = Vec::new();
    for round in 0..options.rounds.max(5) {
        time_firewall_update(firewall.as_mut(), &rings[round % 2])?;
        ring_change_times.push(time_firewall_update(firewall.as_mut(), &rings[(round + 1) % 2])?);
        heal_times.push(time_firewall_update(firewall.as_mut(), &BTreeSet::new())?);
        single_pair_times.push(time_firewall_update(firewall.as_mut(), &single_pair)?);
    }

    let slowest_ms = ring_change_times.iter().copied().fold(0.0, f64::max);
    let ring_change_ms = median(ring_change_times);
    let single_pair_ms = median(single_pair_times);
    let heal_ms = median(heal_times);
    let goal_ms = if nodes <= 5 { 5.0 } else { 30.0 };
    Ok(vec![
        Figure {
            what: format!("creating a star network of {nodes} nodes"),
            measured: format!("{network_ms:.0} ms"),
            reference: "none (measured once)".to_string(),
            ratio: None,
            goal: None,
            met: None,
        },
        Figure {
            what: format!("one partition change, {nodes} nodes, {} pairs, {}", rings[0].len(), firewall.name()),
            measured: format!("{ring_change_ms:.2} ms (maximum {slowest_ms:.2}), heal {heal_ms:.2} ms"),
            reference: format!("changing one pair: {single_pair_ms:.2} ms"),
            ratio: Some(ring_change_ms / single_pair_ms),
            goal: Some(format!("within {goal_ms} ms")),
            met: Some(ring_change_ms <= goal_ms),
        },
    ])
}
