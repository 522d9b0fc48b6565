//! Rumor mongering in synchronous cycles, the model of Demers et al. (1987).
//!
//! The protocol code is the same as in a node. All nodes start each round together, and every
//! message arrives within the cycle in which it was sent.

use std::sync::Arc;

use hearsay_core::dissemination::{
    BroadcastKind, Dissemination, DisseminationConfig, DisseminationInput, Effects, ExchangeConfig, MembershipKind,
    Payload, RumorConfig,
};
use hearsay_core::{NodeId, Planted, Time};

/// The parameters of one trial, in which a rumor spreads among nodes that all know each other.
#[derive(Clone, Debug)]
pub struct Trial {
    /// The number of nodes.
    pub nodes: u16,
    /// The variant of rumor mongering.
    pub rumor: RumorConfig,
    /// The seed of all random choices.
    pub seed: u64,
}

/// The result of a trial.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Outcome {
    /// The share of the nodes that the rumor never reached.
    pub residue: f64,
    /// The number of transmissions of the rumor per node.
    pub traffic: f64,
    /// The cycle in which the last node was reached.
    pub last: f64,
    /// The mean cycle in which a node was reached.
    pub mean: f64,
    /// The number of cycles until no node was infective.
    pub quiet: f64,
    /// The number of nodes reached by the end of each cycle. The first entry is the origin alone.
    pub curve: Vec<u32>,
}

/// A safety limit on the cycles of a trial, far above what any trial needs.
const CYCLES_MAX: u64 = 10_000;

/// Spreads one rumor from the first node until no node is infective.
pub fn trial(trial: &Trial) -> Outcome {
    let config = DisseminationConfig {
        protocol: BroadcastKind::Rumor,
        membership: MembershipKind::Full,
        exchange: ExchangeConfig { interval_ms: 0, ..ExchangeConfig::default() },
        // Short rounds keep even hundreds of cycles within the time for which a rumor is retained.
        rumor: RumorConfig { round_ms: 1, ..trial.rumor.clone() },
        ..DisseminationConfig::default()
    };

    let members: Arc<[NodeId]> = (1..=trial.nodes).map(NodeId).collect();
    let mut nodes: Vec<Dissemination> = members
        .iter()
        .map(|node| {
            let mut seed = [0; 32];
            seed[..8].copy_from_slice(&trial.seed.to_be_bytes());
            seed[8..10].copy_from_slice(&node.0.to_be_bytes());
            Dissemination::boot(&config, Planted::NONE, *node, 1, Arc::clone(&members), &seed, Time(0)).0
        })
        .collect();

    let payload = Payload(Arc::from(vec![0; 8]));
    nodes[0].step(Time(0), DisseminationInput::Publish(payload));
    let mut curve = vec![1];
    let mut reached = 1_u64;
    let mut last = 0;
    let mut sum = 0;
    let mut quiet = 0;
    for cycle in 1..=CYCLES_MAX {
        if nodes.iter().all(|node| node.state_size() == 0) {
            break;
        }

        quiet = cycle;
        let now = Time(0).plus_ms(cycle);
        let mut wave: Vec<(NodeId, Effects)> = Vec::new();
        for (index, node) in nodes.iter_mut().enumerate() {
            if node.next_deadline().is_some_and(|at| at <= now) {
                wave.push((members[index], node.step(now, DisseminationInput::Deadline)));
            }
        }

        while !wave.is_empty() {
            let mut next = Vec::new();
            for (from, effects) in wave {
                reached += effects.delivered.len() as u64;
                if !effects.delivered.is_empty() {
                    last = cycle;
                    sum += cycle;
                }
                for (to, message) in effects.send {
                    let input = DisseminationInput::Peer { from, message };
                    next.push((to, nodes[usize::from(to.0) - 1].step(now, input)));
                }
            }
            wave = next;
        }
        curve.push(reached as u32);
    }

    let sent: u64 = nodes.iter().map(|node| node.counters().payloads_sent).sum();
    let count = f64::from(trial.nodes);
    Outcome {
        residue: (count - reached as f64) / count,
        traffic: sent as f64 / count,
        last: last as f64,
        mean: sum as f64 / (reached - 1).max(1) as f64,
        quiet: quiet as f64,
        curve,
    }
}
