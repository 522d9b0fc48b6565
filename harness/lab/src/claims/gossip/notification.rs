//! Tests claim 2: in direct notification, the origin of a broadcast sends to every node itself. The
//! cost therefore grows with the cluster, and the broadcast fails if the origin dies.

use crate::gossip_sim::ways::{Trouble, spread};

use super::broadcasts::{real_measurement, real_measurements, real_table, table, way};
use crate::claims::{Claim, Figure, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 2,
    sentence: "Broadcasting directly from one process is simple, but the cost and the dependence on that process grow \
               with the cluster.",
    run,
};

/// Measures the origin's cost and, in the simulator, the effect of killing the origin. `spread`
/// simulates one broadcast; its last argument enables anti-entropy (periodic background repair).
fn run(options: &Options) -> Result<Vec<Section>, String> {
    if options.real {
        let direct = real_measurement(options, "direct")?;
        let plumtree = real_measurement(options, "plumtree")?;
        let others = f64::from(direct.nodes) - 1.0;
        let mut figures = vec![
            Figure::new(
                2,
                "payloads sent by the origin per broadcast, direct",
                format!("{:.1}", direct.origin_sent),
                &format!("{others}"),
                Some((direct.origin_sent - others).abs() < 0.05 * others),
            ),
            Figure::new(
                2,
                "payloads sent by the origin per broadcast, plumtree",
                format!("{:.1}", plumtree.origin_sent),
                "at most 5, one per neighbor",
                Some(plumtree.origin_sent <= 6.0),
            ),
        ];
        figures.extend(real_measurements(options)?.iter().map(|(name, real)| {
            let missed = format!("{} of {}", real.missed, real.deliveries);
            Figure::new(
                2,
                &format!("missed deliveries, {name}"),
                missed,
                "0, because there are no faults",
                Some(real.missed == 0),
            )
        }));
        let title = format!("Claim 2, {} real nodes, means of {} broadcasts", direct.nodes, direct.broadcasts);
        return Ok(vec![Section { title, measured: real_table(options)?, figures }]);
    }
    let max_nodes = options.nodes;
    let sizes: Vec<u16> = [10, 100, 1_000, 10_000].into_iter().filter(|size| *size <= max_nodes).collect();
    let mut rows = Vec::new();
    let mut figures = Vec::new();
    for &nodes in &sizes {
        for name in ["direct", "tree", "plumtree"] {
            let spreading = spread(way(name), nodes, 1, Trouble::None, false);
            let sent = spreading.origin_sent;
            let (reference, agrees) = match name {
                "direct" => (format!("{}", nodes - 1), sent == u64::from(nodes) - 1),
                _ => ("at most 5, one per neighbor".to_owned(), sent <= 5),
            };
            let what = format!("{nodes} nodes, {name}: payloads sent by the origin");
            figures.push(Figure::new(2, &what, sent.to_string(), &reference, Some(agrees)));
            rows.push((format!("{nodes} nodes, {name}"), spreading));
        }
    }
    let title =
        "Claim 2, cost: one broadcast, with a link latency of 10 to 50 ms and 0.1 ms to send each message".to_owned();
    let cost = Section { title, measured: table(&rows), figures };

    let nodes = max_nodes;
    let without_anti_entropy = spread(way("direct"), nodes, 1, Trouble::OriginDies, false);
    let with_anti_entropy = spread(way("direct"), nodes, 1, Trouble::OriginDies, true);
    let plumtree = spread(way("plumtree"), nodes, 1, Trouble::OriginDies, false);
    let half = f64::from(nodes) / 2.0;
    let figures = vec![
        Figure::new(
            2,
            "direct: nodes missed",
            without_anti_entropy.missed.to_string(),
            &format!("half of the nodes ({half})"),
            Some((without_anti_entropy.missed as f64 - half).abs() <= 0.05 * half + 2.0),
        ),
        Figure::new(
            2,
            "direct with anti-entropy every 2 s: nodes missed",
            with_anti_entropy.missed.to_string(),
            "0, because anti-entropy reaches them",
            Some(with_anti_entropy.missed == 0),
        ),
    ];
    let title = format!(
        "Claim 2, dependence on the origin: {nodes} nodes; the origin is killed after it has sent to half of them"
    );
    let rows = [
        ("direct".to_owned(), without_anti_entropy),
        ("direct with anti-entropy".to_owned(), with_anti_entropy),
        ("plumtree".to_owned(), plumtree),
    ];
    Ok(vec![cost, Section { title, measured: table(&rows), figures }])
}
