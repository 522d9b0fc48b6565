//! Compares Merkle trees, version vectors and rateless set reconciliation on one number of keys.

use hearsay_core::ClusterConfig;

use super::pairs::{Cost, TablePair, VectorPair};

/// The fan-outs among which the best Merkle tree is chosen.
pub(super) const FAN_OUTS: [u8; 3] = [2, 4, 16];
/// The number of rateless repairs whose mean is reported. Their cost varies with the keys.
pub(super) const TRIALS: usize = 10;
/// The largest difference that is repaired [`TRIALS`] times instead of once.
pub(super) const REPEATED_MAX: usize = 1_000;
/// The maximum number of writes whose CPU time is measured.
const WRITES_MAX: usize = 100_000;

/// The costs of all methods for one number of differing keys.
#[derive(Clone, Debug, Default)]
pub(super) struct Row {
    pub(super) differing: usize,
    /// The Merkle tree of the default settings.
    pub(super) default_tree: Cost,
    /// The Merkle tree that needed the fewest bytes.
    pub(super) best_tree: Cost,
    /// The depth and fan-out of `best_tree`, or `None` before the first measurement.
    pub(super) best_shape: Option<(u8, u8)>,
    pub(super) vectors: Cost,
    /// The mean of the rateless repairs.
    pub(super) rateless: Cost,
}

/// The measurements for one number of keys.
#[derive(Clone, Debug)]
pub(super) struct Comparison {
    pub(super) keys: usize,
    pub(super) rows: Vec<Row>,
    /// The CPU time of one write to a table without and with coded symbols, in microseconds.
    pub(super) write_us: [f64; 2],
}

impl Comparison {
    /// Measures every method for each number in `differing` that does not exceed `keys`. `depths`
    /// are the depths of the Merkle trees to try, and must include the default depth.
    ///
    /// # Errors
    /// Returns an error if a repair leaves the replicas different.
    pub(super) fn measure(keys: usize, depths: &[u8], differing: &[usize]) -> Result<Comparison, String> {
        let default = ClusterConfig::default();
        let differing = differing.iter().copied().filter(|&differing| differing <= keys);
        let mut rows: Vec<Row> = differing.map(|differing| Row { differing, ..Row::default() }).collect();

        let mut write_us = [0.0; 2];
        for &depth in depths {
            let mut pair = TablePair::new(keys, depth);
            for row in &mut rows {
                for fan_out in FAN_OUTS {
                    let cost = pair.measure_repair(row.differing, 0, fan_out)?;
                    if (depth, fan_out) == (default.merkle_depth, default.merkle_fan_out) {
                        row.default_tree = cost;
                    }
                    if row.best_shape.is_none() || cost.bytes < row.best_tree.bytes {
                        row.best_tree = cost;
                        row.best_shape = Some((depth, fan_out));
                    }
                }
            }

            if depth == default.merkle_depth {
                write_us[0] = pair.measure_write(keys.min(WRITES_MAX));
                pair.enable_symbols();
                write_us[1] = pair.measure_write(keys.min(WRITES_MAX));
                for row in &mut rows {
                    row.rateless = mean_repair(&mut pair, row.differing, default.merkle_fan_out)?;
                }
            }
        }

        let mut pair = VectorPair::new(keys);
        for row in &mut rows {
            row.vectors = pair.measure_repair(row.differing)?;
        }
        Ok(Comparison { keys, rows, write_us })
    }
}

/// Returns the mean cost of repairs of different sets of `differing` keys.
fn mean_repair(pair: &mut TablePair, differing: usize, fan_out: u8) -> Result<Cost, String> {
    let trials = if differing <= REPEATED_MAX { TRIALS } else { 1 };
    let costs: Vec<Cost> =
        (0..trials).map(|trial| pair.measure_repair(differing, trial, fan_out)).collect::<Result<_, _>>()?;
    let mean = |field: fn(&Cost) -> f64| costs.iter().map(field).sum::<f64>() / trials as f64;
    Ok(Cost { bytes: mean(|cost| cost.bytes), rounds: mean(|cost| cost.rounds), cpu_us: mean(|cost| cost.cpu_us) })
}
