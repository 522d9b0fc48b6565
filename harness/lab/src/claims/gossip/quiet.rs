//! Tests claim 15: gossip continues after every node has received the message. The experiments
//! compare the time of the last delivery with the time of the last send (`quiet`).

use crate::gossip_sim::ways::{Trouble, WAYS, spread};
use hearsay_core::dissemination::RumorConfig;

use super::broadcasts::{real_measurement, real_measurements, table};
use super::rumors::run_trials;
use crate::bench::Gossiped;
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 15,
    sentence: "Convergence is not the same as delivery to every node: gossip continues after the last delivery.",
    run,
};

/// Measures the times of the last delivery and the last send on real processes.
fn real(options: &Options) -> Result<Vec<Section>, String> {
    let protocols = real_measurements(options)?;
    let rumor = real_measurement(options, "rumor")?;
    let row = |(name, real): &(&str, Gossiped)| {
        vec![(*name).to_owned(), format!("{:.0} ms", real.informed_ms), format!("{:.0} ms", real.quiet_ms)]
    };
    let columns = ["protocol", "last delivery", "last send"].map(str::to_owned).into();
    let measured = Measured { columns, rows: protocols.iter().map(row).collect() };
    let figure = Figure::new(
        15,
        "rumor: time from the last delivery to the last send",
        format!("{:.0} ms", rumor.quiet_ms - rumor.informed_ms),
        "more than 0",
        Some(rumor.quiet_ms > rumor.informed_ms),
    );
    let title = format!("Claim 15, {} real nodes, one broadcast with each protocol", rumor.nodes);
    Ok(vec![Section { title, measured, figures: vec![figure] }])
}

/// Measures rumors for several `k`, the number of redundant contacts after which a node stops
/// spreading, and then measures every protocol.
fn run(options: &Options) -> Result<Vec<Section>, String> {
    if options.real {
        return real(options);
    }
    let trials = options.trials.min(200);
    let rumor_config = crate::bench::configuration("rumor").map_err(|error| error.to_string())?.rumor;
    let mut rows = Vec::new();
    let mut figures = Vec::new();
    for k in [1, 2, 4, 8] {
        let rumor = RumorConfig { k, ..rumor_config.clone() };
        let trials: Vec<_> =
            (1..=trials).map(|seed| crate::gossip_sim::Trial { nodes: 1_000, rumor: rumor.clone(), seed }).collect();
        let outcomes = run_trials(&trials);
        let mean = |figure: fn(&crate::gossip_sim::Outcome) -> f64| {
            outcomes.iter().map(figure).sum::<f64>() / outcomes.len() as f64
        };
        let last = mean(|outcome| outcome.last);
        let quiet = mean(|outcome| outcome.quiet);
        let missed = mean(|outcome| outcome.residue) * 1_000.0;
        rows.push(vec![format!("{k}"), format!("{missed:.2}"), format!("{last:.1}"), format!("{quiet:.1}")]);
        figures.push(Figure::new(
            15,
            &format!("k = {k}: cycles from the last delivery to the last send"),
            format!("{:.2}", quiet - last),
            &format!("at least {k}, one per redundant contact"),
            Some(quiet - last >= f64::from(k) - 1e-9),
        ));
    }
    let columns = ["k", "missed", "last delivery (cycles)", "last send (cycles)"].map(str::to_owned).into();
    let title = format!("Claim 15, a rumor among 1,000 nodes (push, feedback, counter k), means of {trials} trials");
    let rumors = Section { title, measured: Measured { columns, rows }, figures };

    let nodes = options.nodes;
    let all = WAYS.map(|way| (way.name.to_owned(), spread(way, nodes, 1, Trouble::None, true)));
    let figures = all
        .iter()
        .map(|(name, spreading)| {
            let later = spreading.quiet_ms - spreading.half_ms;
            let what = format!("{name}: nodes missed; time from the median delivery to the last send");
            let measured = format!("{}; {later:.0} ms", spreading.missed);
            Figure::new(15, &what, measured, "0; more than 0 ms", Some(spreading.missed == 0 && later > 0.0))
        })
        .collect();
    let title = format!("Claim 15, {nodes} nodes: each protocol, with anti-entropy every 2 s");
    Ok(vec![rumors, Section { title, measured: table(&all), figures }])
}
