//! Claim 5: after a replica misses writes, reading some keys at level ALL repairs exactly those
//! keys.

use std::collections::BTreeSet;

use hearsay_core::{ClusterConfig, Key, Level, NodeId, ReadRepair};

use super::scenario::{ScenarioCluster, cluster_of, keys, value};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 5,
    sentence: "Reads are the easiest place to detect divergence, but read repair compares only the requested records.",
    run,
};

const CAMPAIGN: &str = "claims/05-read-repair";
/// Keys that a replica misses.
const MISSED: usize = 200;
/// The number of missed keys that are read.
const READ: usize = 40;
/// The number of keys that are equal on all replicas.
const EQUAL: usize = 100;

const N1: NodeId = NodeId(1);
const N3: NodeId = NodeId(3);

fn run(options: &Options) -> Result<Vec<Section>, String> {
    section(options, [ReadRepair::Blocking, ReadRepair::Async]).map(|section| vec![section])
}

/// Stale copies among the keys read, and among the others.
struct StaleCounts {
    read: usize,
    others: usize,
}

/// Runs the scenario under both read repair modes and compares the results with the claim.
fn section(options: &Options, repairs: [ReadRepair; 2]) -> Result<Section, String> {
    let mut figures = Vec::new();
    let mut rows = Vec::new();
    for repair in repairs {
        let name = format!("{repair:?}").to_lowercase();
        let (before, after, sent) = run_scenario(options, repair)?;
        rows.push(
            [
                name.clone(),
                READ.to_string(),
                format!("{} -> {}", before.read, after.read),
                (MISSED - READ).to_string(),
                format!("{} -> {}", before.others, after.others),
                sent.to_string(),
            ]
            .into(),
        );

        let diverged = before.read == READ && before.others == MISSED - READ;
        figures.push(Figure::new(
            5,
            &format!("{name}: stale copies of keys that were read"),
            format!("{} of {}", after.read, before.read),
            "0",
            Some(diverged && after.read == 0),
        ));
        figures.push(Figure::new(
            5,
            &format!("{name}: stale copies of keys that were not read"),
            format!("{} of {}", after.others, before.others),
            "all remain stale",
            Some(diverged && after.others == before.others),
        ));
        figures.push(Figure::new(
            5,
            &format!("{name}: repairs sent"),
            sent.to_string(),
            &READ.to_string(),
            Some(sent == READ as u64),
        ));
    }

    let title = format!(
        "Claim 5, {CAMPAIGN}, {}: n3 misses {MISSED} writes; then {READ} of those keys and {EQUAL} up-to-date keys are read at level all",
        options.describe_environment()
    );
    let columns = [
        "read repair",
        "keys read",
        "stale (before -> after)",
        "keys not read",
        "stale (before -> after)",
        "repairs sent",
    ];
    Ok(Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures })
}

/// Makes n3 miss writes and reads some of the keys. Returns the stale counts before and after the
/// reads, and the number of repairs sent.
fn run_scenario(options: &Options, read_repair: ReadRepair) -> Result<(StaleCounts, StaleCounts, u64), String> {
    let config = ClusterConfig { read_repair, ..cluster_of(CAMPAIGN)? };
    let mut scenario = ScenarioCluster::start(&config, options)?;
    let equal = keys("equal", EQUAL);
    let missed = keys("missed", MISSED);
    scenario.put(&[N1], &[&equal[..], &missed[..]].concat(), &value(20, 1), Level::All)?;
    scenario.kill(N3)?;
    scenario.put(&[N1], &missed, &value(20, 2), Level::Quorum)?;
    scenario.restart(N3)?;
    let read_keys = &missed[..READ];
    let before = stale(&mut scenario, read_keys)?;
    let counted = scenario.counters()?;
    scenario.read(N1, &[read_keys, &equal[..]].concat(), Level::All)?;
    // Asynchronous repairs may still be in flight.
    let sent = |scenario: &mut ScenarioCluster| Ok::<_, String>(scenario.counters()?.since(&counted));
    scenario.wait_until("every read repair to reach its replica", |scenario| {
        let counted = sent(scenario)?;
        Ok(counted.of("read_repairs_sent") <= counted.sum(&["writes_applied", "writes_stale"]))
    })?;
    let sent = sent(&mut scenario)?.of("read_repairs_sent");
    Ok((before, stale(&mut scenario, read_keys)?, sent))
}

/// Copies on n3 that differ from those on n1.
fn stale(scenario: &mut ScenarioCluster, read_keys: &[Key]) -> Result<StaleCounts, String> {
    let newest = scenario.scan(N1)?;
    let on_n3 = scenario.scan(N3)?;
    let read_keys: BTreeSet<&Key> = read_keys.iter().collect();
    let stale = newest.iter().filter(|(key, entry)| on_n3.get(*key) != Some(*entry));
    let (read, others): (Vec<&Key>, Vec<&Key>) = stale.map(|(key, _)| key).partition(|key| read_keys.contains(key));
    Ok(StaleCounts { read: read.len(), others: others.len() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_holds_only_with_read_repair() {
        let options = Options::for_tests(1);
        let section = section(&options, [ReadRepair::Blocking, ReadRepair::Async]).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let section = super::section(&options, [ReadRepair::Blocking, ReadRepair::None]).expect("the scenario runs");
        assert!(!section.agrees(), "{section}");
    }
}
