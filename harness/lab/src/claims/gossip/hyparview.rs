//! Tests claim 18: with the HyParView membership protocol, broadcasts reach the survivors of mass
//! failures. Each node keeps an active view (its few neighbors) and a larger passive view
//! (replacements for failed neighbors).

use crate::gossip_sim::scenarios::{Aftermath, idle, massive_failure, partition_and_merge};

use super::broadcasts::real_nodes;
use crate::bench::{Scope, gossiped};
use crate::claims::{Claim, Figure, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 18,
    sentence: "HyParView spreads messages over a small active view and replaces failed peers from a passive view, so it \
               keeps working under churn.",
    run,
};

fn run(options: &Options) -> Result<Vec<Section>, String> {
    if options.real {
        return measure_real_nodes(options);
    }
    let nodes = options.nodes;
    let title = format!(
        "Claim 18, HyParView and Plumtree: {nodes} nodes, one broadcast per second after a mass failure\n\
         The iroh-gossip figures are quoted, not measured by this command. They come from the simulator of\n\
         iroh-gossip 0.101 with 10,000 nodes, simultaneous failures and one broadcast per second."
    );
    let mut sections = vec![Section::of(title, hyparview(nodes))];
    let title = "Claim 18, traffic that an idle node sends per second, including anti-entropy digests every 2 s and \
                 excluding framing and transport overhead";
    sections.push(Section::of(title, idle_traffic(nodes)));
    Ok(sections)
}

/// Measures real nodes that form an overlay, broadcast, are partitioned into halves and merge
/// again.
fn measure_real_nodes(options: &Options) -> Result<Vec<Section>, String> {
    let nodes = real_nodes(options);
    let figures = gossiped(nodes, "plumtree", Scope::Halves)?.figures().into_iter().map(|figure| Figure {
        claim: 18,
        what: figure.what,
        measured: figure.measured,
        reference: figure.goal.unwrap_or(figure.reference),
        met: figure.met,
    });
    let title =
        format!("Claim 18, HyParView and Plumtree: {nodes} real nodes, each a process in its own network namespace");
    Ok(vec![Section::of(title, figures.collect())])
}

/// Measures idle traffic, which must not grow with the cluster.
fn idle_traffic(max_nodes: u16) -> Vec<Figure> {
    let sizes = [100, 1_000, 10_000].into_iter().filter(|nodes| *nodes <= max_nodes);
    let idles: Vec<_> = sizes.map(|nodes| (nodes, idle(nodes, 1))).collect();
    let first = idles.first().map_or(0.0, |(_, idle)| idle.messages);
    let line = |(nodes, idle): &(u16, crate::gossip_sim::scenarios::Idle)| {
        let measured = format!("{:.2} messages, {:.1} bytes", idle.messages, idle.bytes);
        let grown = idle.messages > 1.1 * first;
        Figure::new(18, &format!("{nodes} nodes"), measured, "does not grow with the cluster", Some(!grown))
    };
    idles.iter().map(line).collect()
}

/// Whether the first broadcast reached all survivors within 1 s after the overlay recovered.
/// Delivery takes about 0.5 s from then.
fn delivered_soon_after_recovery(after: &Aftermath) -> bool {
    after.first_missed == 0
        && after.recovered_ms.is_some_and(|recovered_ms| after.first_ms <= recovered_ms as f64 + 1_000.0)
}

/// Measures recovery from mass failures, and lists the quoted results of the iroh-gossip 0.101
/// simulator for comparison.
fn hyparview(nodes: u16) -> Vec<Figure> {
    let mut lines = Vec::new();
    for (share, quoted_results) in [
        (0.10, "-"),
        (0.50, "iroh-gossip (quoted): 1 / 1 / 1 / 1"),
        (0.80, "iroh-gossip (quoted): 0.0005 / 0.984 / 1 / 1"),
        (0.90, "iroh-gossip (quoted): 0.002 / 0.794 / 0.987 / 0.993"),
        (0.95, "iroh-gossip (quoted): 0.004 / 0.004 / 0.858 / 0.918"),
    ] {
        let after = massive_failure(nodes, 1, share);
        let what =
            format!("{:.0}% fail: fraction of survivors reached within 1 s by broadcast 1 / 2 / 5 / 20", share * 100.0);
        let reached = [0, 1, 4, 19].map(|number: usize| format!("{:.4}", after.reached[number])).join(" / ");
        let agrees = match share {
            0.90 => after.reached[4] >= 0.99,
            0.95 => after.reached[19] >= 0.95,
            _ => delivered_soon_after_recovery(&after) && after.in_component == after.survivors,
        };
        lines.push(Figure::new(18, &what, reached, quoted_results, Some(agrees)));

        let component = format!(
            "{} of {} survivors connected, {} missed; views recovered after {} s, last delivery after {:.1} s",
            after.in_component,
            after.survivors,
            after.first_missed,
            after.recovered_ms.map_or("more than 30".to_owned(), |ms| format!("{:.1}", ms as f64 / 1e3)),
            after.first_ms / 1e3
        );
        let met = Some(delivered_soon_after_recovery(&after));
        lines.push(Figure::new(
            18,
            "    delivery of broadcast 1 during recovery",
            component,
            "at most 1 s after the views recover",
            met,
        ));
    }

    let merge = partition_and_merge(nodes.min(1_000), 1);
    let merged = merge.merged_ms.map_or("not merged".to_owned(), |ms| format!("merged after {} s", ms / 1_000));
    let measured = format!("{} components, {merged}, {} evictions", merge.parted, merge.evictions);
    let agrees = merge.parted == 2 && merge.merged_ms.is_some() && merge.missed == 0;
    lines.push(Figure::new(
        18,
        &format!("{} nodes, partitioned into halves for ten minutes", nodes.min(1_000)),
        measured,
        "the halves merge",
        Some(agrees),
    ));
    lines
}
