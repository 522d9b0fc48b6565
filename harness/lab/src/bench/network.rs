//! Measures the time to create the star network and to change a partition.
//!
//! The measured change is the largest that a plan can have: one majorities ring replaces another.
//! Every packet passes through one router, so the change is active everywhere once the kernel
//! commits the transaction. The rules are read back to verify this, outside the measured time. The
//! reference is a change of one pair.

use std::collections::BTreeSet;
use std::time::Instant;

use anyhow::{Result, ensure};
use hearsay_core::NodeId;
use hearsay_sandbox::firewall::{AddressPair, Firewall, FirewallKind, pairs_max};
use hearsay_sandbox::{Network, Sandbox};

use super::measure::median;
use super::{Figure, Options};

/// Returns the blocked pairs of a ring in which every node sees a majority, including itself.
/// `shift` selects the order of the ring.
fn majorities_ring(network: &Network, nodes: u16, shift: u16) -> BTreeSet<AddressPair> {
    let reach = nodes / 4;
    let position = |node: u16| (node * (1 + 2 * shift)) % nodes;
    let mut blocked = BTreeSet::new();
    for from in 0..nodes {
        for to in 0..nodes {
            let apart = position(from).abs_diff(position(to));
            if apart.min(nodes - apart) > reach.max(1) {
                let address = |node: u16| network.node_address(NodeId(node + 1));
                blocked.insert((address(from), address(to)));
            }
        }
    }
    blocked
}

fn timed(firewall: &mut dyn Firewall, blocked: &BTreeSet<AddressPair>) -> Result<f64> {
    let decided = Instant::now();
    firewall.apply(blocked)?;
    let milliseconds = decided.elapsed().as_secs_f64() * 1e3;
    ensure!(&firewall.blocked()? == blocked, "the firewall blocks different address pairs than requested");
    Ok(milliseconds)
}

/// Runs the benchmark with `nodes` nodes. It can be called once per sandbox.
///
/// # Errors
/// Returns an error if the network or the firewall cannot be set up.
pub(super) fn partition(sandbox: &Sandbox, nodes: u16, options: &Options) -> Result<Vec<Figure>> {
    let ids: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    let begin = Instant::now();
    let network = Network::create(sandbox, &ids)?;
    let network_ms = begin.elapsed().as_secs_f64() * 1e3;
    let mut firewall = FirewallKind::Auto.open(pairs_max(ids.len()))?;
    let rings = [majorities_ring(&network, nodes, 0), majorities_ring(&network, nodes, 1)];
    let smallest: BTreeSet<AddressPair> = rings[0].iter().take(1).copied().collect();
    let (mut changes, mut smallest_changes, mut heals) = (Vec::new(), Vec::new(), Vec::new());
    for round in 0..options.rounds.max(5) {
        timed(firewall.as_mut(), &rings[round % 2])?;
        changes.push(timed(firewall.as_mut(), &rings[(round + 1) % 2])?);
        heals.push(timed(firewall.as_mut(), &BTreeSet::new())?);
        smallest_changes.push(timed(firewall.as_mut(), &smallest)?);
    }
    let slowest = changes.iter().copied().fold(0.0, f64::max);
    let (change, smallest, heal) = (median(changes), median(smallest_changes), median(heals));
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
            measured: format!("{change:.2} ms (maximum {slowest:.2}), heal {heal:.2} ms"),
            reference: format!("changing one pair: {smallest:.2} ms"),
            ratio: Some(change / smallest),
            goal: Some(format!("within {goal_ms} ms")),
            met: Some(change <= goal_ms),
        },
    ])
}
