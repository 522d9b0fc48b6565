//! Tests claim 12: a Merkle exchange, in which two replicas compare trees of hashes, finds the few
//! writes that a replica missed. Messages and bytes are measured by the number of differing keys,
//! the depth of the tree, and the fan-out (the hashes compared per subtree and request).

use hearsay_core::{ClusterConfig, Level, NodeId};

use super::scenario::{Counters, ScenarioCluster, cluster_of, keys, value};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 12,
    sentence: "Merkle trees reduce the comparison of replicas to an exchange of hashes. Descending the tree finds the \
               ranges that differ. A larger tree costs more but is more precise.",
    run,
};

pub(super) const CAMPAIGN: &str = "claims/12-merkle";
/// Depth and fan-out.
pub(super) const TREES: [(u8, u8); 4] = [(4, 16), (8, 16), (12, 16), (12, 2)];
/// Keys that differ.
const DIFFERING: [usize; 4] = [0, 10, 100, 1_000];
const KEYS: usize = 10_000;
/// Bytes of a value.
const SIZE: usize = 32;
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);

fn run(options: &Options) -> Result<Vec<Section>, String> {
    section(options, KEYS, &DIFFERING, &TREES, &[N1]).map(|section| vec![section])
}

/// The measurements of an exchange, and of a second one that should find nothing.
struct Exchange {
    depth: u8,
    fan_out: u8,
    differing: usize,
    rounds: u64,
    leaves: u64,
    keys_moved: u64,
    hash_bytes: u64,
    leaf_bytes: u64,
    value_bytes: u64,
    /// Ranges that differed and keys that were moved the second time.
    second_exchange: (u64, u64),
    equal: bool,
}

impl Exchange {
    fn bytes(&self) -> u64 {
        self.hash_bytes + self.leaf_bytes + self.value_bytes
    }
}

/// Runs the scenario. `repairs` lists the nodes that start an exchange. It is n1, except in a test
/// that omits the repair.
fn section(
    options: &Options,
    count: usize,
    differing: &[usize],
    trees: &[(u8, u8)],
    repairs: &[NodeId],
) -> Result<Section, String> {
    let mut exchanges = Vec::new();
    for &tree in trees {
        exchanges.extend(measure_exchanges(options, count, differing, tree, repairs)?);
    }

    let rows = exchanges.iter().map(|exchange| {
        let Exchange { depth, fan_out, differing, rounds, leaves, keys_moved, hash_bytes, leaf_bytes, .. } = exchange;
        let second_exchange = format!("{} ranges, {} keys", exchange.second_exchange.0, exchange.second_exchange.1);
        let numbers = [
            u64::from(*depth),
            (count as u64).div_ceil(2 << depth),
            u64::from(*fan_out),
            *differing as u64,
            *rounds,
            *leaves,
            *keys_moved,
            *hash_bytes,
            *leaf_bytes,
            exchange.value_bytes,
            exchange.bytes(),
        ];
        numbers.iter().map(u64::to_string).chain([second_exchange]).collect()
    });

    let columns = [
        "depth",
        "keys per leaf",
        "fan-out",
        "differing keys",
        "rounds",
        "leaves",
        "keys sent",
        "hash bytes",
        "leaf bytes",
        "value bytes",
        "total bytes",
        "second exchange",
    ];
    let measured = Measured { columns: columns.map(str::to_owned).into(), rows: rows.collect() };

    let title = format!(
        "Claim 12, {CAMPAIGN}, {}: two replicas hold {count} keys in two ranges, with values of {SIZE} bytes",
        options.describe_environment()
    );
    Ok(Section { title, measured, figures: figures(&exchanges, differing, trees) })
}

/// Compares the measured exchanges with the claim's predictions.
fn figures(exchanges: &[Exchange], differing: &[usize], trees: &[(u8, u8)]) -> Vec<Figure> {
    let count_matching =
        |predicate: &dyn Fn(&Exchange) -> bool| exchanges.iter().filter(|exchange| predicate(exchange)).count();
    let all = |name: &str, reference: &str, predicate: &dyn Fn(&Exchange) -> bool| {
        let measured = format!("{} of {}", count_matching(predicate), exchanges.len());
        Figure::new(12, name, measured, reference, Some(count_matching(predicate) == exchanges.len()))
    };

    let equal: Vec<&Exchange> = exchanges.iter().filter(|exchange| exchange.differing == 0).collect();
    let only_roots_compared =
        equal.iter().all(|exchange| exchange.rounds == 1 && exchange.keys_moved == 0 && exchange.leaf_bytes == 0);
    let bytes_max = equal.iter().map(|exchange| exchange.bytes()).max().unwrap_or(0);

    let find = |(depth, fan_out): (u8, u8), differing: usize| {
        let is_wanted = |exchange: &&Exchange| {
            (exchange.depth, exchange.fan_out, exchange.differing) == (depth, fan_out, differing)
        };
        exchanges.iter().find(is_wanted).expect("every tree is measured with every number of differing keys")
    };
    let few = *differing.get(1).expect("some rows have differing keys");
    let many = *differing.last().expect("some rows have differing keys");
    let grows = trees
        .iter()
        .all(|&tree| differing.windows(2).all(|pair| find(tree, pair[0]).bytes() < find(tree, pair[1]).bytes()));

    let shallow = trees[0];
    let deep = trees[2];
    let shallow_few = find(shallow, few);
    let deep_few = find(deep, few);
    let wide = find(trees[2], many);
    let narrow = find(trees[3], many);

    vec![
        Figure::new(
            12,
            "replicas in sync: one round trip and no keys sent",
            format!("at most {bytes_max} bytes"),
            "only the root hashes",
            Some(only_roots_compared && !equal.is_empty()),
        ),
        all("exchanges that sent exactly the keys that differ", "all", &|exchange| {
            exchange.keys_moved == exchange.differing as u64 && exchange.equal
        }),
        all("second exchanges that found no difference", "all", &|exchange| exchange.second_exchange == (0, 0)),
        Figure::new(12, "traffic grows with the number of differing keys", grows.to_string(), "true", Some(grows)),
        Figure::new(
            12,
            &format!("depth {} vs. {}, {few} differing keys: leaf bytes", deep.0, shallow.0),
            format!("{} vs. {}", deep_few.leaf_bytes, shallow_few.leaf_bytes),
            "fewer, because smaller leaves are more precise",
            Some(deep_few.leaf_bytes < shallow_few.leaf_bytes),
        ),
        Figure::new(
            12,
            &format!("depth {} vs. {}, {few} differing keys: hash bytes", deep.0, shallow.0),
            format!("{} vs. {}", deep_few.hash_bytes, shallow_few.hash_bytes),
            "more, because the tree is larger",
            Some(deep_few.hash_bytes > shallow_few.hash_bytes),
        ),
        Figure::new(
            12,
            &format!("fan-out {} vs. {}, {many} differing keys: rounds and hash bytes", trees[2].1, trees[3].1),
            format!("{} and {} vs. {} and {}", wide.rounds, wide.hash_bytes, narrow.rounds, narrow.hash_bytes),
            "fewer rounds, more hashes",
            Some(wide.rounds < narrow.rounds && wide.hash_bytes > narrow.hash_bytes),
        ),
    ]
}

/// For each number in `differing`, makes n2 miss that many writes and measures the repair.
fn measure_exchanges(
    options: &Options,
    count: usize,
    differing: &[usize],
    tree: (u8, u8),
    repairs: &[NodeId],
) -> Result<Vec<Exchange>, String> {
    let (merkle_depth, merkle_fan_out) = tree;
    let config = ClusterConfig {
        members: vec![N1, N2],
        replication: 2,
        merkle_interval_ms: 0,
        merkle_depth,
        merkle_fan_out,
        ..cluster_of(CAMPAIGN)?
    };
    let mut scenario = ScenarioCluster::start(&config, options)?;
    let keys = keys("key", count);
    scenario.put(&[N1, N2], &keys, &value(SIZE, 0), Level::All)?;

    let mut exchanges = Vec::new();
    for (round, &differing) in (1_u8..).zip(differing) {
        if let Some(spread) = count.checked_div(differing) {
            scenario.kill(N2)?;
            let missed: Vec<_> = keys.iter().step_by(spread).take(differing).cloned().collect();
            scenario.put(&[N1], &missed, &value(SIZE, round), Level::One)?;
            scenario.restart(N2)?;
        }

        let before = scenario.counters()?;
        let mut rounds = 0;
        let mut leaves = 0;
        for &node in repairs {
            for report in scenario.repair(node)? {
                rounds += report.rounds;
                leaves += report.leaves_compared;
            }
        }
        let first = scenario.counters()?.since(&before);
        let moved = |counted: &Counters| counted.of("sync_keys_received");

        let second_exchange = scenario.counters()?;
        let ranges = scenario.repair(N1)?.iter().map(|report| report.ranges_differing).sum();
        let second_exchange = (ranges, moved(&scenario.counters()?.since(&second_exchange)));

        exchanges.push(Exchange {
            depth: merkle_depth,
            fan_out: merkle_fan_out,
            differing,
            rounds,
            leaves,
            keys_moved: moved(&first),
            hash_bytes: first.of("sent_sync_hashes_bytes"),
            leaf_bytes: first.of("sent_sync_leaves_bytes"),
            value_bytes: first.of("sent_sync_values_bytes"),
            second_exchange,
            equal: scenario.scan(N1)? == scenario.scan(N2)?,
        });
    }
    Ok(exchanges)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_holds_unless_the_first_exchange_is_skipped() {
        let options = Options::for_tests(1);
        let section = section(&options, 1_500, &[0, 10, 150], &TREES, &[N1]).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let section = super::section(&options, 300, &[0, 10, 30], &TREES, &[]).expect("the scenario runs");
        assert!(!section.agrees(), "{section}");
    }
}
