//! Claim 3: compares direct notification, periodic exchange and cooperative broadcast under the
//! same faults.

use crate::gossip_sim::ways::{Spreading, Trouble, WAYS, spread};

use super::broadcasts::{real_measurement, real_table, table};
use crate::claims::{Claim, Figure, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 3,
    sentence: "Updates can spread by direct notification, periodic exchange or cooperative broadcast. Cooperative \
               broadcast is faster and more reliable.",
    run,
};

/// Measures every protocol in `WAYS`. The simulator does so under three fault scenarios.
fn run(options: &Options) -> Result<Vec<Section>, String> {
    if options.real {
        let plumtree = real_measurement(options, "plumtree")?;
        let periodic = real_measurement(options, "periodic")?;
        let figures = vec![
            compare_speed(plumtree.last_ms, periodic.last_ms),
            Figure::new(3, "plumtree: missed deliveries", plumtree.missed.to_string(), "0", Some(plumtree.missed == 0)),
        ];
        let title = format!("Claim 3, {} real nodes, means of {} broadcasts", plumtree.nodes, plumtree.broadcasts);
        return Ok(vec![Section { title, measured: real_table(options)?, figures }]);
    }

    let nodes = options.nodes;
    let faults = [
        (Trouble::None, "no faults"),
        (Trouble::OriginDies, "the origin is killed halfway through sending"),
        (Trouble::NodesDie(0.2), "20% of the nodes are killed when the broadcast starts"),
    ];
    let sections = faults.map(|(fault, scenario)| {
        let all = WAYS.map(|way| (way.name.to_owned(), spread(way, nodes, 1, fault, false)));
        let result_of = |name: &str| -> &Spreading {
            &all.iter().find(|(way, _)| way == name).expect("every protocol is measured").1
        };

        let mut figures = Vec::new();
        let direct = result_of("direct");
        let periodic = result_of("periodic");
        let plumtree = result_of("plumtree");
        if fault != Trouble::OriginDies {
            figures.push(compare_speed(plumtree.last_ms, periodic.last_ms));
        } else {
            figures.push(Figure::new(
                3,
                "nodes missed, cooperative broadcast (plumtree) vs. notification (direct)",
                format!("{} vs. {}", plumtree.missed, direct.missed),
                "fewer, because it does not depend on one node",
                Some(plumtree.missed < direct.missed),
            ));
        }
        figures.push(Figure::new(
            3,
            "plumtree: nodes missed",
            plumtree.missed.to_string(),
            "0",
            Some(plumtree.missed == 0),
        ));

        let title = format!("Claim 3, {nodes} nodes, {scenario}; only `periodic` uses anti-entropy, every 2 s");
        Section { title, measured: table(&all), figures }
    });
    Ok(sections.into())
}

/// Returns a figure that is met if cooperative broadcast finishes before periodic exchange.
fn compare_speed(cooperative_ms: f64, periodic_ms: f64) -> Figure {
    Figure::new(
        3,
        "last delivery, cooperative broadcast (plumtree) vs. periodic exchange",
        format!("{cooperative_ms:.0} ms vs. {periodic_ms:.0} ms"),
        "cooperative broadcast is faster",
        Some(cooperative_ms < periodic_ms),
    )
}
