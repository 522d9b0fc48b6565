//! Tests claim 14, about rumor mongering, by comparing the node's rumor code with the tables of
//! Demers et al. (1987). In each cycle, a node passes a rumor to random peers, until it loses
//! interest as the parameter `k` determines. The residue is the fraction of nodes never reached.

use crate::gossip_sim::pictures::{Line, Plot, plots};
use crate::gossip_sim::tables::{Estimate, MeasuredRow, PAPER_TRIALS, PaperTable, TABLES, blind_coin_limit, trials};
use crate::gossip_sim::{Outcome, Trial, trial};
use hearsay_core::dissemination::{Interest, LossBy, RumorConfig};

use super::broadcasts::{real_measurement, real_table};
use crate::claims::{Claim, Figure, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 14,
    sentence: "Gossip reaches every node in about log N rounds. Fan-out trades redundancy against latency. A node stops \
               spreading a rumor either at random or after a fixed number of contacts.",
    run,
};

/// Measures the rounds and the cost of a rumor on real processes.
fn real(options: &Options) -> Result<Vec<Section>, String> {
    let rumor = real_measurement(options, "rumor")?;
    let config = crate::bench::configuration("rumor").map_err(|error| error.to_string())?.rumor;
    let nodes = f64::from(rumor.nodes);
    let rounds = rumor.half_ms / config.round_ms as f64;
    let rounds_max = nodes.log2() + nodes.ln();
    let payloads_per_node = rumor.sent / nodes;

    let figures = vec![
        Figure::new(
            14,
            "rounds until the median delivery",
            format!("{rounds:.1}"),
            &format!("below log2 N + ln N = {rounds_max:.1}, the expected round of the last delivery"),
            Some(rounds < rounds_max),
        ),
        Figure::new(
            14,
            "payloads sent per node and broadcast",
            format!("{payloads_per_node:.2}"),
            &format!("more than 1 but bounded: a node stops after {} redundant contacts", config.k),
            Some(payloads_per_node > 1.0 && payloads_per_node < 2.0 * (f64::from(config.k) + 1.0)),
        ),
        Figure::new(
            14,
            "missed deliveries, with anti-entropy as a backup",
            rumor.missed.to_string(),
            "0",
            Some(rumor.missed == 0),
        ),
    ];

    let title = format!("Claim 14, {} real nodes, means of {} broadcasts", rumor.nodes, rumor.broadcasts);
    Ok(vec![Section { title, measured: real_table(options)?, figures }])
}

fn run(options: &Options) -> Result<Vec<Section>, String> {
    if options.real {
        return real(options);
    }
    let sections = TABLES.iter().map(|paper| {
        let checked = if paper.verified { "" } else { " (reference values not verified against the original paper)" };
        let trials = options.trials;
        let title =
            format!(
                "Claim 14, {}{checked}: 1,000 nodes, means of {trials} trials with 95% confidence intervals\n\
                 The tolerance of a reference value is 5%, or its rounding error plus the sampling error of {trials} trials \
                 here and {PAPER_TRIALS} in the paper, adjusted for 39 comparisons.",
                paper.name
            );
        Section::of(title, compare_with_paper(paper, trials))
    });
    let sections = sections.collect();
    if let Some(path) = &options.svg {
        std::fs::write(path, plots(&[plot_reach_by_cycle(), plot_time_by_size()])).map_err(|error| {
            format!("could not write {}: {error}\nhelp: pass a writable path to --svg", path.display())
        })?;
    }
    Ok(sections)
}

/// Runs `count` trials for each row of a table, and compares the means with the paper's values.
fn compare_with_paper(paper: &PaperTable, count: u64) -> Vec<Figure> {
    let mut lines = Vec::new();
    for row in paper.rows {
        let measured = MeasuredRow::of(&run_trials(&trials(paper, row.k, count)));
        for (what, measured, reference) in [
            ("residue", measured.residue, row.residue),
            ("traffic", measured.traffic, row.traffic),
            ("last delivery (cycles)", measured.last, row.last),
        ] {
            let Estimate { mean, half, .. } = measured;
            // Show only the digits that the confidence interval supports.
            let digits = (2.0 - half.max(1e-6).log10().ceil()).clamp(0.0, 6.0) as usize;
            let blind_coin = (paper.interest, paper.loss_by) == (Interest::Blind, LossBy::Coin);
            let limit = match what {
                "residue" if blind_coin && row.k > 1 => {
                    format!("; s = exp(-k (1 - s)) gives {:.4}", blind_coin_limit(row.k))
                }
                _ => String::new(),
            };

            lines.push(Figure {
                claim: 14,
                what: format!("k = {}: {what}", row.k),
                measured: format!("{mean:.digits$} +- {half:.digits$}"),
                reference: format!("{} +- {:.digits$}{limit}", reference.0, measured.tolerance(reference)),
                met: Some(measured.agrees_with(reference)),
            });
        }
    }
    lines
}

fn run_fan_out_trials(nodes: u16, fan_out: usize, count: u64) -> Vec<Outcome> {
    let rumor = RumorConfig { fan_out, k: 4, ..RumorConfig::default() };
    let trials: Vec<Trial> = (1..=count).map(|seed| Trial { nodes, rumor: rumor.clone(), seed }).collect();
    run_trials(&trials)
}

/// Plots the fraction of nodes reached after each cycle, for several fan-outs.
fn plot_reach_by_cycle() -> Plot {
    let lines = [1, 2, 3, 5].map(|fan_out| {
        let outcomes = run_fan_out_trials(1_000, fan_out, 20);
        let longest = outcomes.iter().map(|outcome| outcome.curve.len()).max().unwrap_or(0).min(25);
        let share = |cycle: usize| {
            let reached = |outcome: &Outcome| f64::from(outcome.curve[cycle.min(outcome.curve.len() - 1)]);
            outcomes.iter().map(reached).sum::<f64>() / outcomes.len() as f64 / 1_000.0
        };
        Line {
            name: format!("fan-out {fan_out}"),
            points: (0..longest).map(|cycle| (cycle as f64, share(cycle))).collect(),
        }
    });
    Plot {
        title: "A rumor among 1,000 nodes (push, feedback, counter, k = 4)".into(),
        x: "cycle".into(),
        y: "fraction of nodes reached".into(),
        log_x: false,
        lines: lines.into(),
    }
}

/// Plots the cycle of the last delivery against the cluster size, for several fan-outs.
fn plot_time_by_size() -> Plot {
    let lines = [1, 2, 3, 5].map(|fan_out| {
        let last = |nodes: u16| {
            let outcomes = run_fan_out_trials(nodes, fan_out, 20);
            outcomes.iter().map(|outcome| outcome.last).sum::<f64>() / outcomes.len() as f64
        };
        Line {
            name: format!("fan-out {fan_out}"),
            points: [10, 30, 100, 300, 1_000, 3_000].map(|nodes| (f64::from(nodes), last(nodes))).into(),
        }
    });
    Plot {
        title: "Time until the last delivery".into(),
        x: "nodes".into(),
        y: "cycles".into(),
        log_x: true,
        lines: lines.into(),
    }
}

/// Runs the trials on all cores and returns their outcomes in order.
pub(super) fn run_trials(trials: &[Trial]) -> Vec<Outcome> {
    crate::cores::on_all_cores(trials, trial)
}
