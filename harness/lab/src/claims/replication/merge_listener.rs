//! Claim 7: each replica misses different records. After all keys are read, the records and bytes
//! that read repair sent to each replica must equal those that it lacked.

use std::collections::BTreeMap;

use hearsay_core::{Key, Level, LocalEntry, NodeId};

use super::scenario::{ScenarioCluster, cluster_of, keys, value};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 7,
    sentence: "A merge listener determines exactly which records each replica is missing, so only those records are sent.",
    run,
};

const CAMPAIGN: &str = "claims/07-merge-listener";
const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn run(options: &Options) -> Result<Vec<Section>, String> {
    section(options, true).map(|section| vec![section])
}

/// The entries that each node stores.
type Stores = BTreeMap<NodeId, BTreeMap<Key, LocalEntry>>;

/// Records, and bytes of their keys and values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Amount {
    records: u64,
    bytes: u64,
}

/// Runs the scenario. With `read_all`, every key is read, so every missing record must be sent.
fn section(options: &Options, read_all: bool) -> Result<Section, String> {
    let config = cluster_of(CAMPAIGN)?;
    let mut scenario = ScenarioCluster::start(&config, options)?;
    let [n1, n2, n3] = NODES;
    let all = keys("equal", 100);
    scenario.put(&NODES, &all, &value(50, 1), Level::All)?;

    // Each replica misses values of a different size, both updates and new keys.
    let mut read = all.clone();
    for (down_node, coordinator, prefix, fresh, size) in
        [(n3, n1, "third", 30, 200), (n2, n3, "second", 20, 1_000), (n1, n2, "first", 10, 10)]
    {
        let fresh = keys(prefix, fresh);
        scenario.kill(down_node)?;
        scenario.put(&[coordinator], &fresh, &value(size, 2), Level::Two)?;
        scenario.put(&[coordinator], &all[..10], &value(size, 3), Level::Two)?;
        scenario.restart(down_node)?;
        read.extend(fresh);
    }

    let stores = NODES.iter().map(|&node| Ok((node, scenario.scan(node)?))).collect::<Result<Stores, String>>()?;
    let lacking = lacking(&stores);
    let before = scenario.counters()?;
    // Every node coordinates a third of the reads, so all their counters are tested.
    read.truncate(if read_all { read.len() } else { read.len() / 2 });
    for (node, part) in NODES.iter().zip(read.chunks(read.len().div_ceil(NODES.len()))) {
        scenario.read(*node, part, Level::All)?;
    }
    let counted = scenario.counters()?.since(&before);

    let sent = |node: NodeId| Amount {
        records: counted.of(&format!("read_repairs_to_{node}")),
        bytes: counted.of(&format!("read_repair_bytes_to_{node}")),
    };
    let mut rows = Vec::new();
    let mut figures = Vec::new();
    for node in NODES {
        let lacked = lacking.get(&node).copied().unwrap_or_default();
        let sent = sent(node);
        let numbers = [lacked.records, sent.records, lacked.bytes, sent.bytes].map(|number| number.to_string());
        rows.push([node.to_string()].into_iter().chain(numbers).collect());
        figures.push(Figure::new(
            7,
            &format!("sent to {node}"),
            format!("{} records, {} bytes", sent.records, sent.bytes),
            &format!("{} records, {} bytes", lacked.records, lacked.bytes),
            Some(lacked == sent && lacked.records > 0),
        ));
    }

    let applied = counted.sum(&["writes_applied"]);
    let records: u64 = lacking.values().map(|amount| amount.records).sum();
    let already_present = counted.of("writes_stale");
    figures.push(Figure::new(
        7,
        "repaired records: newly applied, and already present",
        format!("{applied} and {already_present}"),
        &format!("{records} and 0"),
        Some(applied == records && already_present == 0),
    ));

    let columns = ["replica", "records missing", "records sent", "bytes missing", "bytes sent"];
    let title =
        format!("Claim 7, {CAMPAIGN}, {}: {} keys are read at level all", options.describe_environment(), read.len());
    Ok(Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures })
}

/// Returns the newest records that each store lacks.
fn lacking(stores: &Stores) -> BTreeMap<NodeId, Amount> {
    let mut newest: BTreeMap<&Key, &LocalEntry> = BTreeMap::new();
    for (key, entry) in stores.values().flatten() {
        let current = newest.entry(key).or_insert(entry);
        if (entry.stamp, &entry.value) > (current.stamp, &current.value) {
            *current = entry;
        }
    }
    let mut lacking: BTreeMap<NodeId, Amount> = BTreeMap::new();
    for (node, store) in stores {
        for (key, entry) in newest.iter().filter(|(key, entry)| store.get(key) != Some(entry)) {
            let amount = lacking.entry(*node).or_default();
            amount.records += 1;
            amount.bytes += (key.0.len() + entry.value.as_ref().map_or(0, |value| value.0.len())) as u64;
        }
    }
    lacking
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_holds_unless_too_little_is_sent() {
        let options = Options::for_tests(1);
        let section = section(&options, true).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let section = super::section(&options, false).expect("the scenario runs");
        assert!(!section.agrees(), "{section}");
    }
}
