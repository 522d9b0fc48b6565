//! Claim 4: measures the time to converge after the same partition under each repair mechanism.
//!
//! The workload moves to fresh keys every three seconds, so no later write hides a missed one. Read
//! repair reaches only keys that are still read, so it is expected to reduce stale replicas but not
//! to converge.
//!
//! In a second experiment, a coordinator fails permanently while a replica is down. Its hints are
//! lost, but Merkle exchanges among the others still repair the replica.

use std::collections::BTreeMap;

use hearsay_checkers::FinalState;
use hearsay_core::{ClusterConfig, Hints, Level, NodeId, ReadRepair};

use super::campaign_runs::{Measurements, Run, Variant, no_problems_figure, run_variants};
use super::scenario::{ScenarioCluster, cluster_of, keys, value};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 4,
    sentence: "Anti-entropy updates the nodes that the initial delivery missed, and reduces the time until replicas converge.",
    run,
};

const CAMPAIGN: &str = "claims/04-convergence";

const fn variant(name: &'static str, change: fn(&mut ClusterConfig)) -> Variant {
    Variant { name, change }
}

fn disable_repair(cluster: &mut ClusterConfig) {
    cluster.read_repair = ReadRepair::None;
    cluster.hints = Hints::None;
    cluster.merkle_interval_ms = 0;
}

const VARIANTS: [Variant; 5] = [
    variant("no repair", disable_repair),
    variant("read repair", |cluster| {
        disable_repair(cluster);
        cluster.read_repair = ReadRepair::Blocking;
    }),
    variant("hints", |cluster| {
        disable_repair(cluster);
        cluster.hints = Hints::Coordinator;
    }),
    variant("Merkle, every 2 s", |cluster| {
        disable_repair(cluster);
        cluster.merkle_interval_ms = 2_000;
    }),
    variant("all three", |_| {}),
];

/// The measurements of one run.
struct Convergence {
    /// The milliseconds from the last healing until all replicas were equal, or `None` if the
    /// deadline passed.
    after_ms: Option<u64>,
    /// The number of replicas that lacked the newest version at the end.
    stale: u64,
    /// The number of keys examined.
    keys: u64,
}

fn run(options: &Options) -> Result<Vec<Section>, String> {
    Ok(vec![section(options, &VARIANTS)?, coordinator_dies(options, MERKLE_MS)?])
}

/// Runs the partition under each variant and compares the times to converge.
fn section(options: &Options, variants: &[Variant]) -> Result<Section, String> {
    let measured = run_variants(options, CAMPAIGN, variants, measure_convergence)?;
    let rows = variants.iter().zip(&measured).map(|(variant, runs)| format_row(variant, runs)).collect();
    let columns = ["variant", "converged", "median (s)", "maximum (s)", "stale replicas", "keys"].map(str::to_owned);

    let [none, read_repair, hints, merkle, all] = &measured[..] else { unreachable!("there are five variants") };
    let converged_count =
        |runs: &Measurements<Convergence>| runs.runs.iter().filter(|run| run.after_ms.is_some()).count();
    let format_converged =
        |runs: &Measurements<Convergence>| format!("{} of {} runs", converged_count(runs), runs.runs.len());
    let stale = |runs: &Measurements<Convergence>| runs.sum(|run| run.stale);
    let all_converged = |runs: &Measurements<Convergence>| converged_count(runs) == runs.runs.len();

    let never = "no run before the deadline";
    let always = "every run";
    let figures = vec![
        Figure::new(4, "converged without repair", format_converged(none), never, Some(converged_count(none) == 0)),
        Figure::new(
            4,
            "stale replicas, with read repair vs. without repair",
            format!("{} vs. {}", stale(read_repair), stale(none)),
            "fewer with read repair",
            Some(stale(read_repair) < stale(none)),
        ),
        Figure::new(4, "converged with hints", format_converged(hints), always, Some(all_converged(hints))),
        Figure::new(
            4,
            "converged with Merkle exchanges",
            format_converged(merkle),
            always,
            Some(all_converged(merkle)),
        ),
        Figure::new(4, "converged with all three", format_converged(all), always, Some(all_converged(all))),
        Figure::new(4, "stale replicas with all three", stale(all).to_string(), "0", Some(stale(all) == 0)),
        no_problems_figure(4, &measured),
    ];

    let title = format!("Claim 4, {}: one of five nodes is partitioned for 8 s, {}", CAMPAIGN, options.describe_runs());
    Ok(Section { title, measured: Measured { columns: columns.into(), rows }, figures })
}

fn format_row(variant: &Variant, runs: &Measurements<Convergence>) -> Vec<String> {
    let mut times: Vec<u64> = runs.runs.iter().filter_map(|run| run.after_ms).collect();
    times.sort_unstable();
    let seconds = |ms: Option<&u64>| ms.map_or("timed out".to_owned(), |ms| format!("{:.1}", *ms as f64 / 1e3));
    // Runs that did not converge rank after all others.
    let median = times.get(runs.runs.len() / 2);
    let longest = if times.len() == runs.runs.len() { times.last() } else { None };
    vec![
        variant.name.to_owned(),
        format!("{} of {}", times.len(), runs.runs.len()),
        seconds(median),
        seconds(longest),
        runs.sum(|run| run.stale).to_string(),
        runs.sum(|run| run.keys).to_string(),
    ]
}

/// Extracts the time to converge and the number of stale replicas from a run.
fn measure_convergence(run: &Run) -> Convergence {
    let healed = run.case.faults.iter().map(|fault| fault.to).max().unwrap_or(0);
    let Some(state) = &run.case.final_state else { return Convergence { after_ms: None, stale: 0, keys: 0 } };
    // Polling for convergence began at the end of the last load phase.
    let polling_start = run.case.phases.iter().filter(|phase| phase.name != "final-reads").map(|phase| phase.to).max();
    let after = state.converged_after.map(|after| (polling_start.unwrap_or(0) + after).saturating_sub(healed));
    let (keys, stale) = stale_replicas(state);
    Convergence { after_ms: after.map(|ns| ns / 1_000_000), stale, keys }
}

/// Returns the number of keys, and the number of replicas that lack the newest version.
pub(super) fn stale_replicas(state: &FinalState) -> (u64, u64) {
    let mut by_key: BTreeMap<&str, Vec<(u64, Option<u64>)>> = BTreeMap::new();
    for entry in &state.entries {
        by_key.entry(&entry.key).or_default().push((entry.stamp, entry.value));
    }
    let stale = by_key.values().map(|entries| {
        let newest = entries.iter().max();
        let holders = entries.iter().filter(|entry| Some(*entry) == newest).count() as u64;
        state.replication.saturating_sub(holders)
    });
    (by_key.len() as u64, stale.sum())
}

/// The interval between Merkle exchanges in the second experiment.
const MERKLE_MS: u64 = 500;
/// The number of writes that a replica misses in the second experiment.
const MISSED: usize = 200;
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

/// n3 is down while n1 coordinates writes. Then n1 fails and n3 restarts, so n3 can recover only
/// from n2.
fn coordinator_dies(options: &Options, merkle_ms: u64) -> Result<Section, String> {
    let mut rows = Vec::new();
    let mut recovered_counts = Vec::new();
    for (name, hints, merkle_interval_ms) in
        [("hints", Hints::Coordinator, 0), ("Merkle exchanges", Hints::None, merkle_ms)]
    {
        let config = ClusterConfig {
            members: vec![N1, N2, N3],
            replication: 3,
            read_repair: ReadRepair::None,
            hints,
            merkle_interval_ms,
            ..cluster_of(CAMPAIGN)?
        };
        let mut scenario = ScenarioCluster::start(&config, options)?;

        let missed = keys("missed", MISSED);
        scenario.kill(N3)?;
        scenario.put(&[N1], &missed, &value(20, 1), Level::Quorum)?;
        let hinted = scenario.counters()?.of("hints_pending");
        scenario.kill(N1)?;
        scenario.restart(N3)?;
        // Without exchanges there is nothing to wait for.
        if merkle_interval_ms > 0 {
            scenario.wait_until("n3 to catch up with n2", |scenario| Ok(scenario.scan(N2)? == scenario.scan(N3)?))?;
        }

        let left = scenario.counters()?.of("hints_pending");
        let source = scenario.scan(N2)?;
        let target = scenario.scan(N3)?;
        let has = |key: &&_| source.contains_key(*key) && source.get(*key) == target.get(*key);
        recovered_counts.push(missed.iter().filter(has).count());
        let numbers = [
            hinted,
            hinted - left.min(hinted),
            recovered_counts.last().map_or(0, |recovered_counts| *recovered_counts as u64),
        ];
        rows.push([name.to_owned()].into_iter().chain(numbers.iter().map(u64::to_string)).collect());
    }

    let out_of_missed = |recovered_counts: usize| format!("{recovered_counts} of {MISSED}");
    let figures = vec![
        Figure::new(
            4,
            "missed writes that n3 recovered through hints",
            out_of_missed(recovered_counts[0]),
            "0, because the hints are lost with n1",
            Some(recovered_counts[0] == 0),
        ),
        Figure::new(
            4,
            "missed writes that n3 recovered through Merkle exchanges",
            out_of_missed(recovered_counts[1]),
            "all",
            Some(recovered_counts[1] == MISSED),
        ),
    ];

    let columns = ["repair", "hints stored on n1", "hints lost with n1", "writes recovered by n3"];
    let title = format!(
        "Claim 4, {}: n3 misses {MISSED} writes that n1 coordinates; then n1 fails permanently and n3 restarts",
        options.describe_environment()
    );
    Ok(Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures })
}

#[cfg(test)]
mod tests {
    use hearsay_checkers::FinalEntry;

    use super::*;

    #[test]
    fn a_replica_without_the_newest_version_is_stale() {
        let entry = |node: &str, key: &str, stamp| FinalEntry {
            node: node.to_owned(),
            key: key.to_owned(),
            value: Some(stamp),
            stamp,
            content: None,
        };
        let entries = vec![entry("n1", "a", 5), entry("n2", "a", 5), entry("n3", "a", 4), entry("n1", "b", 7)];
        let state = FinalState { replication: 3, entries, ..FinalState::default() };
        assert_eq!(stale_replicas(&state), (2, 3));
    }

    #[test]
    fn claim_holds_only_with_hints() {
        let options = Options::for_tests(2);
        let section = section(&options, &VARIANTS).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let mut without = VARIANTS;
        without[2].change = disable_repair;
        let section = super::section(&options, &without).expect("the scenario runs");
        assert!(!section.agrees(), "{section}");
    }

    #[test]
    fn recovery_after_a_coordinator_fails_needs_exchanges() {
        let options = Options::for_tests(1);
        let section = coordinator_dies(&options, MERKLE_MS).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let section = coordinator_dies(&options, 0).expect("the scenario runs");
        assert!(!section.agrees(), "{section}");
    }
}
