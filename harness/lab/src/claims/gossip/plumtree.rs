//! Claim 17: Plumtree pushes eagerly along a tree and announces lazily on the other links. It is
//! measured after the tree has settled.

use crate::gossip_sim::scenarios::{Series, series};

use super::broadcasts::{real_measurement, real_table};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 17,
    sentence: "Plumtree pushes payloads along a tree, sends announcements on the other links, and repairs the tree when \
               nodes fail. It sends almost no redundant payloads.",
    run,
};

/// Measures redundant and missed deliveries on real processes.
fn real(options: &Options) -> Result<Vec<Section>, String> {
    let plumtree = real_measurement(options, "plumtree")?;
    let redundancy = plumtree.sent / (f64::from(plumtree.nodes) - 1.0) - 1.0;
    let missed = plumtree.missed;
    let figures = vec![
        Figure::new(17, "payload redundancy", format!("{redundancy:.3}"), "at most 0.05", Some(redundancy <= 0.05)),
        Figure::new(17, "missed deliveries", missed.to_string(), "0", Some(missed == 0)),
    ];
    let title = format!("Claim 17, {} real nodes, means of {} broadcasts", plumtree.nodes, plumtree.broadcasts);
    Ok(vec![Section { title, measured: real_table(options)?, figures }])
}

fn run(options: &Options) -> Result<Vec<Section>, String> {
    if options.real {
        return real(options);
    }
    let title = "Claim 17, Plumtree over HyParView: link latency of 10 to 50 ms, after the overlay has settled for ten minutes\n\
         The iroh-gossip figures in parentheses are quoted, not measured by this command. They come from the simulator\n\
         of iroh-gossip 0.101 with the same link latency, as means of 4 seeds (one seed and 10 broadcasts at 10,000 nodes).";
    let (measured, figures) = plumtree(options.nodes);
    Ok(vec![Section { title: title.to_owned(), measured, figures }])
}

/// Quoted results of the iroh-gossip 0.101 simulator with the same link latency: the number of
/// nodes, whether there are many senders, and then redundancy, last hop and milliseconds until the
/// last delivery.
const IROH_RESULTS: [(u16, bool, [f64; 3]); 7] = [
    (20, false, [0.15, 2.8, 89.0]),
    (100, false, [0.09, 6.0, 172.0]),
    (1_000, false, [0.075, 13.8, 376.0]),
    (20, true, [0.42, 4.8, 162.0]),
    (100, true, [0.48, 10.4, 312.0]),
    (1_000, true, [0.47, 21.2, 617.0]),
    (10_000, false, [0.22, 32.0, 896.0]),
];

/// Measures a settled tree for each row of `IROH_RESULTS`, over four seeds (one seed at 10,000
/// nodes).
fn plumtree(max_nodes: u16) -> (Measured, Vec<Figure>) {
    let mut rows = Vec::new();
    let mut lines = Vec::new();
    for (nodes, has_many_senders, iroh) in IROH_RESULTS.into_iter().filter(|(nodes, ..)| *nodes <= max_nodes) {
        let seeds = if nodes > 1_000 { 1 } else { 4 };
        let runs: Vec<Series> = (1..=seeds).map(|seed| series(nodes, seed, has_many_senders)).collect();
        let mean = |figure: fn(&Series) -> f64| runs.iter().map(figure).sum::<f64>() / runs.len() as f64;
        let missed: usize = runs.iter().map(|run| run.missed).sum();
        let redundancy = mean(|run| run.redundancy);
        let hop = mean(|run| run.last_hop);
        let ms = mean(|run| run.duration_ms);

        let scenario = format!("{nodes} nodes, {}", if has_many_senders { "many senders" } else { "one sender" });
        let control = format!("{:.1} messages, {:.0} bytes", mean(|run| run.control), mean(|run| run.control_bytes));
        rows.push(vec![
            scenario.clone(),
            format!("{redundancy:.3} ({})", iroh[0]),
            format!("{hop:.1} ({})", iroh[1]),
            format!("{ms:.0} ms ({})", iroh[2]),
            missed.to_string(),
            control,
        ]);

        lines.push(Figure::new(
            17,
            &format!("{scenario}: missed deliveries"),
            missed.to_string(),
            "0",
            Some(missed == 0),
        ));
        if nodes == 1_000 && !has_many_senders {
            let what = "1,000 nodes, one sender: payload redundancy";
            lines.push(Figure::new(17, what, format!("{redundancy:.4}"), "at most 0.05", Some(redundancy <= 0.05)));
            let what = "1,000 nodes, one sender: last hop";
            lines.push(Figure::new(17, what, format!("{hop:.1}"), "at most 13", Some(hop <= 13.0)));
        }
    }

    let columns = [
        "Hearsay (iroh-gossip 0.101, quoted)",
        "redundancy",
        "last hop",
        "last delivery",
        "missed",
        "control traffic per node and broadcast",
    ];
    (Measured { columns: columns.map(str::to_owned).into(), rows }, lines)
}
