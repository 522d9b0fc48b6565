//! Claim 13: compares the bytes that bitmap version vectors and Merkle trees need to repair the
//! same divergence. The lower bound is the size of the differing keys and values.
//!
//! A second experiment shows that dotted causal containers (`Dcc`), which track the causal history
//! of each key, retain concurrent writes and leave no tombstones, unlike last-write-wins (`Lww`).

use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, Conflict, Key, Level, NodeId};

use super::scenario::{ScenarioCluster, cluster_of, keys, value};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 13,
    sentence: "Bitmap version vectors repair replicas by comparing logs of recent updates and filling the gaps. Dotted \
               causal containers (dcc) resolve conflicts.",
    run,
};

const CAMPAIGN: &str = "claims/13-version-vectors";
const KEYS: usize = 5_000;
/// Keys that one replica misses.
const DIFFERING: [usize; 3] = [10, 100, 1_000];
/// Bytes of a value.
const SIZE: usize = 100;
/// The number of keys in the second experiment.
const CONFLICTS: usize = 50;
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const SYNC: [&str; 3] = ["sent_sync_hashes_bytes", "sent_sync_leaves_bytes", "sent_sync_values_bytes"];
/// The interval between exchanges, in milliseconds.
const EXCHANGE_MS: u64 = 500;

fn run(options: &Options) -> Result<Vec<Section>, String> {
    Ok(vec![bytes(options, KEYS, &DIFFERING)?, conflicts(options, Conflict::Dcc)?])
}

fn config(conflict: Conflict, exchange_interval_ms: u64) -> Result<ClusterConfig, String> {
    Ok(ClusterConfig { members: vec![N1, N2], replication: 2, conflict, exchange_interval_ms, ..cluster_of(CAMPAIGN)? })
}

/// The repair mechanism.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RepairMethod {
    Exchange,
    Merkle,
}

/// Bytes and updates that went over the wire for a repair.
struct RepairCost {
    bytes: u64,
    updates: u64,
}

/// Compares the repair traffic of both methods, for each number of keys in `differing`.
fn bytes(options: &Options, count: usize, differing: &[usize]) -> Result<Section, String> {
    let vectors = repairs(options, RepairMethod::Exchange, count, differing)?;
    let merkle = repairs(options, RepairMethod::Merkle, count, differing)?;
    let mut rows = Vec::new();
    let mut figures = Vec::new();
    for ((&differing, vectors), merkle) in differing.iter().zip(&vectors).zip(&merkle) {
        let key_bytes = keys("late", 1)[0].0.len();
        let minimum_bytes = (differing * (key_bytes + SIZE)) as u64;
        let ratio = |bytes: u64| format!("{:.2}", bytes as f64 / minimum_bytes as f64);
        rows.push(
            [
                differing.to_string(),
                minimum_bytes.to_string(),
                vectors.bytes.to_string(),
                ratio(vectors.bytes),
                merkle.bytes.to_string(),
                ratio(merkle.bytes),
            ]
            .into(),
        );

        figures.push(Figure::new(
            13,
            &format!("{differing} differing keys: bytes sent, version vectors vs. Merkle trees"),
            format!(
                "{} vs. {} ({}x vs. {}x the minimum)",
                vectors.bytes,
                merkle.bytes,
                ratio(vectors.bytes),
                ratio(merkle.bytes)
            ),
            "fewer with version vectors",
            Some(vectors.bytes < merkle.bytes),
        ));
        figures.push(Figure::new(
            13,
            &format!("{differing} differing keys: updates sent by the version vector exchange"),
            vectors.updates.to_string(),
            &differing.to_string(),
            Some(vectors.updates == differing as u64),
        ));
    }

    let columns = ["differing keys", "minimum (bytes)", "version vectors (bytes)", "ratio", "Merkle (bytes)", "ratio"];
    let title = format!(
        "Claim 13, {CAMPAIGN}, {}: two replicas hold {count} keys; one replica misses new keys with values of {SIZE} bytes",
        options.describe_environment()
    );
    Ok(Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures })
}

/// Creates and repairs each divergence in turn.
fn repairs(
    options: &Options,
    method: RepairMethod,
    count: usize,
    differing: &[usize],
) -> Result<Vec<RepairCost>, String> {
    let interval_ms = if method == RepairMethod::Exchange { EXCHANGE_MS } else { 0 };
    let mut scenario = ScenarioCluster::start(&config(Conflict::Dcc, interval_ms)?, options)?;
    scenario.put(&[N1, N2], &keys("old", count), &value(SIZE, 0), Level::All)?;
    let missed_keys = keys("late", differing.iter().sum());
    let mut from = 0;
    let mut repaired = Vec::new();
    for &differing in differing {
        scenario.kill(N2)?;
        scenario.put(&[N1], &missed_keys[from..from + differing], &value(SIZE, 1), Level::One)?;
        from += differing;
        let before = scenario.counters()?;
        scenario.restart(N2)?;
        if method == RepairMethod::Merkle {
            scenario.repair(N2)?;
        }
        scenario.wait_until("the replicas to converge", |scenario| Ok(scenario.scan(N1)? == scenario.scan(N2)?))?;
        // The counters of n2 started at zero when it restarted.
        let counted = scenario.counters()?.since(&before);
        let names: &[&str] = if method == RepairMethod::Exchange { &["sent_exchange_bytes"] } else { &SYNC };
        repaired.push(RepairCost { bytes: counted.sum(names), updates: counted.of("causal_updates_sent") });
    }
    Ok(repaired)
}

/// Measures concurrent writes and missed deletes, under the policy `policy` and under
/// last-write-wins.
fn conflicts(options: &Options, policy: Conflict) -> Result<Section, String> {
    let mut rows = Vec::new();
    let mut outcomes = Vec::new();
    for conflict in [policy, Conflict::Lww] {
        let outcome = run_conflict_scenario(options, conflict)?;
        let numbers = [2 * CONFLICTS, outcome.values, CONFLICTS, outcome.resurrected, outcome.leftover_entries]
            .map(|n| n.to_string());
        rows.push([format!("{conflict:?}").to_lowercase()].into_iter().chain(numbers).collect());
        outcomes.push(outcome);
    }

    let dcc = &outcomes[0];
    let lww = &outcomes[1];
    let both = 2 * CONFLICTS;
    let figures = vec![
        Figure::new(
            13,
            "values retained after two concurrent writes per key, dcc",
            dcc.values.to_string(),
            &format!("{both}, as siblings"),
            Some(dcc.values == both),
        ),
        Figure::new(
            13,
            "values retained after two concurrent writes per key, lww",
            lww.values.to_string(),
            &format!("{CONFLICTS}, the last write of each key"),
            Some(lww.values == CONFLICTS),
        ),
        Figure::new(
            13,
            "values resurrected by a replica that missed the delete, dcc",
            dcc.resurrected.to_string(),
            "0",
            Some(dcc.resurrected == 0),
        ),
        Figure::new(
            13,
            "entries left by the deletes, dcc vs. lww",
            format!("{} vs. {}", dcc.leftover_entries, lww.leftover_entries),
            &format!("0 vs. {} (one tombstone per key and replica)", 2 * CONFLICTS),
            Some(dcc.leftover_entries == 0 && lww.leftover_entries == 2 * CONFLICTS),
        ),
    ];

    let columns = [
        "policy",
        "concurrent writes",
        "values retained",
        "keys deleted",
        "resurrected",
        "entries left by the deletes",
    ];
    let title = format!(
        "Claim 13, {}: {CONFLICTS} keys are written on each of two replicas while the other is down",
        options.describe_environment()
    );
    Ok(Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures })
}

/// The result of the second experiment under one conflict policy.
struct Conflicts {
    /// The total number of values read.
    values: usize,
    /// Deleted keys that were read with a value.
    resurrected: usize,
    /// Entries of deleted keys in both stores.
    leftover_entries: usize,
}

/// Makes two replicas accept concurrent writes and one miss deletes, then lets them converge.
fn run_conflict_scenario(options: &Options, conflict: Conflict) -> Result<Conflicts, String> {
    let config = ClusterConfig {
        // Last-write-wins has no version vector exchange, so it needs Merkle exchanges.
        merkle_interval_ms: if conflict == Conflict::Lww { EXCHANGE_MS } else { 0 },
        ..config(conflict, EXCHANGE_MS)?
    };
    let mut scenario = ScenarioCluster::start(&config, options)?;
    let both = keys("both", CONFLICTS);
    let deleted = keys("deleted", CONFLICTS);
    scenario.put(&[N1], &deleted, &value(SIZE, 9), Level::All)?;

    // Each node writes while the other is down, so the writes are concurrent. n2 misses the
    // deletes.
    scenario.kill(N1)?;
    scenario.put(&[N2], &both, &value(SIZE, 2), Level::One)?;
    scenario.kill_unnoticed(N2);
    scenario.restart(N1)?;
    scenario.put(&[N1], &both, &value(SIZE, 1), Level::One)?;
    let deletes = deleted.iter().map(|key| (N1, ClientRequest::Delete { key: key.clone(), level: Level::One }));
    scenario.execute_all(deletes.collect())?;

    scenario.restart(N2)?;
    scenario.wait_until("the replicas to converge", |scenario| Ok(scenario.scan(N1)? == scenario.scan(N2)?))?;
    let values = count_values(&mut scenario, &both)?;
    let resurrected = count_values(&mut scenario, &deleted)?;

    let count_leftovers = |scenario: &mut ScenarioCluster| {
        let mut leftover_entries =
            usize::try_from(scenario.counters()?.of("causal_bare_containers")).unwrap_or(usize::MAX);
        for node in [N1, N2] {
            let store = scenario.scan(node)?;
            leftover_entries += deleted.iter().filter(|key| store.contains_key(*key)).count();
        }
        Ok::<usize, String>(leftover_entries)
    };

    // A container is removed once both clocks cover the delete. A tombstone stays for its grace
    // period.
    let expected_leftovers = if conflict == Conflict::Dcc { 0 } else { 2 * CONFLICTS };
    let settled = scenario.wait_until("the deletes to leave the expected number of entries", |scenario| {
        Ok(count_leftovers(scenario)? == expected_leftovers)
    });
    // After a timeout, report the actual number.
    let leftover_entries = if settled.is_ok() { expected_leftovers } else { count_leftovers(&mut scenario)? };
    Ok(Conflicts { values, resurrected, leftover_entries })
}

fn count_values(scenario: &mut ScenarioCluster, keys: &[Key]) -> Result<usize, String> {
    let reads = keys.iter().map(|key| (N1, ClientRequest::Get { key: key.clone(), level: Level::All }));
    let answers = scenario.execute_all(reads.collect())?;
    let values = answers.iter().map(|answer| match answer {
        ClientResponse::Siblings { values, .. } => values.len(),
        ClientResponse::Read { value, .. } => usize::from(value.is_some()),
        _ => 0,
    });
    Ok(values.sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_holds_except_under_lww() {
        let options = Options::for_tests(1);
        let section = bytes(&options, 500, &[10, 100]).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let section = conflicts(&options, Conflict::Dcc).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let section = conflicts(&options, Conflict::Lww).expect("the scenario runs");
        assert!(!section.agrees(), "{section}");
    }
}
