//! Claim 19: rateless set reconciliation repairs two replicas at a cost that depends only on their
//! difference. The claim comes from Yang, Gilad and Alizadeh, *Practical Rateless Set
//! Reconciliation* (SIGCOMM 2024).
//!
//! The first experiment compares it with Merkle trees and version vectors on up to a million keys.
//! The second repeats the comparison with Merkle trees on the complete nodes of claim 12.

mod comparison;
mod pairs;

use crate::gossip_sim::pictures::{Line, Plot, logarithmic_plots};
use hearsay_core::{ClusterConfig, Level, NodeId, Reconciliation};

use self::comparison::{Comparison, FAN_OUTS, REPEATED_MAX, Row, TRIALS};
use self::pairs::{Cost, VALUE_BYTES, record_bytes};
use super::merkle::{CAMPAIGN, TREES};
use super::scenario::{ScenarioCluster, cluster_of, keys, value};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 19,
    sentence: "Rateless set reconciliation finds the differences between replicas at a cost that depends on their \
               number and not on the number of keys. It needs far fewer bytes than Merkle trees, and no tuning.",
    run,
};

const DIFFERING: [usize; 6] = [1, 10, 100, 1_000, 10_000, 100_000];
/// The numbers of differing keys at which the claim is checked.
const CHECKED: [usize; 2] = [100, 1_000];
/// The minimum factor by which rateless reconciliation must need fewer bytes than Merkle trees.
const SAVING_MIN: f64 = 10.0;
/// The maximum factor between its costs for different numbers of keys. It allows for the variation
/// between sets of keys.
const GROWTH_MAX: f64 = 1.15;
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);

fn run(options: &Options) -> Result<Vec<Section>, String> {
    let on_nodes = compare_on_nodes(options, 10_000, &CHECKED)?;
    // With a million keys, shallower trees have more than 15 keys per leaf and need more bytes.
    let comparisons = [
        Comparison::measure(10_000, &Vec::from_iter(0..=ClusterConfig::MERKLE_DEPTH_MAX), &DIFFERING)?,
        Comparison::measure(1_000_000, &[13, 14, 15, 16], &DIFFERING)?,
    ];
    if let Some(path) = &options.svg {
        std::fs::write(path, render_plots(&comparisons)).map_err(|error| {
            format!("could not write {}: {error}\nhelp: pass a writable path to --svg", path.display())
        })?;
    }
    Ok(vec![compare_in_process(&comparisons), on_nodes])
}

/// Returns the figure that compares the bytes of the best Merkle tree and of rateless
/// reconciliation.
fn saving(keys: usize, differing: usize, merkle: f64, rateless: f64) -> Figure {
    Figure::new(
        19,
        &format!("{keys} keys, {differing} differing: bytes, best Merkle tree vs. rateless"),
        format!("{merkle:.0} vs. {rateless:.0} ({:.1} times fewer)", merkle / rateless),
        &format!("at least {SAVING_MIN} times fewer"),
        Some(merkle >= SAVING_MIN * rateless),
    )
}

/// Tabulates the comparisons of a small and a large store, and checks the claim against them.
fn compare_in_process(comparisons: &[Comparison; 2]) -> Section {
    let mut rows = Vec::new();
    let mut figures = Vec::new();
    for Comparison { keys, rows: measured, .. } in comparisons {
        for row in measured {
            let (depth, fan_out) = row.best_shape.unwrap_or_default();
            let methods = [
                ("Merkle, default".to_owned(), row.default_tree),
                (format!("Merkle, best: depth {depth}, fan-out {fan_out}"), row.best_tree),
                ("version vectors".to_owned(), row.vectors),
                ("rateless".to_owned(), row.rateless),
            ];
            rows.extend(methods.map(|(method, cost)| {
                vec![
                    keys.to_string(),
                    row.differing.to_string(),
                    method,
                    format!("{:.0}", cost.bytes),
                    format!("{:.1}", cost.bytes / row.differing as f64),
                    format!("{:.1}", cost.rounds),
                    format!("{:.2}", cost.cpu_us / 1e3),
                ]
            }));
            if CHECKED.contains(&row.differing) {
                figures.push(saving(*keys, row.differing, row.best_tree.bytes, row.rateless.bytes));
            }
        }
    }

    let [small, large] = comparisons;
    for (few, many) in small.rows.iter().zip(&large.rows).filter(|(row, _)| CHECKED.contains(&row.differing)) {
        figures.push(Figure::new(
            19,
            &format!("{} differing: rateless bytes with {} vs. {} keys", few.differing, large.keys, small.keys),
            format!("{:.0} vs. {:.0}", many.rateless.bytes, few.rateless.bytes),
            &format!("at most {GROWTH_MAX} times as many"),
            Some(many.rateless.bytes <= GROWTH_MAX * few.rateless.bytes),
        ));
    }

    for Comparison { keys, write_us: [without, with], .. } in comparisons {
        let name = format!("{keys} keys: CPU time of a write to the table, with vs. without coded symbols");
        figures.push(Figure::new(19, &name, format!("{with:.2} vs. {without:.2} us"), "", None));
    }

    let columns = ["keys", "differing keys", "method", "bytes", "bytes per differing key", "rounds", "CPU time (ms)"];
    let title = format!(
        "Claim 19, two replicas in one thread: each replica has the newer version of half of the differing keys\n\
         Bytes exclude one copy of each differing key with its timestamp and its value of {VALUE_BYTES} bytes. Merkle \
         trees are tried with the fan-outs {FAN_OUTS:?}.\n\
         Up to {REPEATED_MAX} differing keys, the rateless figures are means of {TRIALS} repairs."
    );
    Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures }
}

/// Renders the bytes, rounds and CPU time of each method against the number of differing keys.
fn render_plots(comparisons: &[Comparison]) -> String {
    let plot = |title: &str, unit: &str, field: fn(Cost) -> f64| {
        let lines = comparisons.iter().flat_map(|Comparison { keys, rows, .. }| {
            let line = |name: &str, method: fn(&Row) -> Cost| Line {
                name: format!("{name}, {keys} keys"),
                points: rows.iter().map(|row| (row.differing as f64, field(method(row)))).collect(),
            };
            [
                line("best Merkle tree", |row| row.best_tree),
                line("version vectors", |row| row.vectors),
                line("rateless", |row| row.rateless),
            ]
        });
        Plot { title: title.into(), x: "differing keys".into(), y: unit.into(), log_x: true, lines: lines.collect() }
    };
    logarithmic_plots(&[
        plot("Traffic, without the differing records", "bytes", |cost| cost.bytes),
        plot("Round trips", "rounds", |cost| cost.rounds),
        plot("CPU time of both replicas", "microseconds", |cost| cost.cpu_us),
    ])
}

/// Compares rateless reconciliation with the Merkle trees of claim 12, on complete nodes.
fn compare_on_nodes(options: &Options, count: usize, differing: &[usize]) -> Result<Section, String> {
    let base = ClusterConfig { members: vec![N1, N2], replication: 2, merkle_interval_ms: 0, ..cluster_of(CAMPAIGN)? };
    let mut trees = Vec::new();
    for (merkle_depth, merkle_fan_out) in TREES {
        let config = ClusterConfig { merkle_depth, merkle_fan_out, ..base.clone() };
        trees.push(repair_on_nodes(options, &config, count, differing)?);
    }
    let config = ClusterConfig { reconciliation: Reconciliation::Rateless, ..base };
    let rateless = repair_on_nodes(options, &config, count, differing)?;

    let mut rows = Vec::new();
    let mut figures = Vec::new();
    for (index, (&differing, &(bytes, rounds))) in differing.iter().zip(&rateless).enumerate() {
        let (tree_bytes, tree_rounds) =
            trees.iter().map(|costs| costs[index]).min().expect("at least one tree was measured");
        rows.push([differing as u64, tree_bytes, tree_rounds, bytes, rounds].map(|number| number.to_string()).into());
        figures.push(saving(count, differing, tree_bytes as f64, bytes as f64));
    }
    let columns = ["differing keys", "best Merkle tree (bytes)", "rounds", "rateless (bytes)", "rounds"];
    let title = format!(
        "Claim 19, {CAMPAIGN}, {}: two nodes hold {count} keys, and one misses writes; the trees are those of claim 12",
        options.describe_environment()
    );
    Ok(Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures })
}

/// For each number in `differing`, makes n2 miss that many writes. Returns the bytes and the rounds
/// of each repair.
fn repair_on_nodes(
    options: &Options,
    config: &ClusterConfig,
    count: usize,
    differing: &[usize],
) -> Result<Vec<(u64, u64)>, String> {
    let kinds = ["hashes", "leaves", "values", "symbols", "buckets"];
    let mut scenario = ScenarioCluster::start(config, options)?;
    let keys = keys("key", count);
    scenario.put(&[N1, N2], &keys, &value(VALUE_BYTES, 0), Level::All)?;
    let mut costs = Vec::new();
    for (round, &differing) in (1_u8..).zip(differing) {
        scenario.kill(N2)?;
        let missed: Vec<_> = keys.iter().step_by(count / differing).take(differing).cloned().collect();
        scenario.put(&[N1], &missed, &value(VALUE_BYTES, round), Level::One)?;
        scenario.restart(N2)?;
        let before = scenario.counters()?;
        let rounds = scenario.repair(N1)?.iter().map(|report| report.rounds).sum();
        let counted = scenario.counters()?.since(&before);
        if scenario.scan(N1)? != scenario.scan(N2)? {
            return Err(format!("the nodes are not equal after the repair of {differing} differing keys"));
        }
        let bytes: u64 = kinds.iter().map(|kind| counted.of(&format!("sent_sync_{kind}_bytes"))).sum();
        costs.push((bytes.saturating_sub(missed.iter().map(record_bytes).sum::<usize>() as u64), rounds));
    }
    Ok(costs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_holds_in_process_unless_the_cost_grows() {
        let measure = |keys| Comparison::measure(keys, &[7, 13], &[1, 100]).expect("the scenario runs");
        let mut comparisons = [measure(5_000), measure(10_000)];
        let section = compare_in_process(&comparisons);
        assert!(section.agrees() && section.measured.rows.len() == 16, "{section}");
        assert_eq!(render_plots(&comparisons).matches("rateless, 5000 keys").count(), 3);
        comparisons[1].rows[1].rateless.bytes *= 1.5;
        assert!(!compare_in_process(&comparisons).agrees());
    }

    #[test]
    fn claim_holds_on_nodes_unless_most_keys_differ() {
        let section = compare_on_nodes(&Options::for_tests(1), 5_000, &[100, 4_000]).expect("the scenario runs");
        let met: Vec<_> = section.figures.iter().map(|figure| figure.met).collect();
        assert_eq!(met, [Some(true), Some(false)], "{section}");
    }
}
