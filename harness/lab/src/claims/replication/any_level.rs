//! Tests claim 10: hints count as acknowledgments only at the consistency level ANY. A hint is a
//! write that the coordinator stores for an unreachable replica. With two of three replicas down, a
//! quorum write fails although it stores hints. With all three down, a write at ANY succeeds, but
//! is unreadable until its hint is replayed.

use std::collections::BTreeSet;

use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, Hints, Key, Level, NodeId, Value};

use super::scenario::{ScenarioCluster, cluster_of, keys, result_label, value};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 10,
    sentence: "Hints do not count toward the replication factor unless the write level is ANY, because hints cannot be read.",
    run,
};

const CAMPAIGN: &str = "claims/10-any";
/// The number of keys searched for some that share their replicas.
const CANDIDATES: usize = 400;
/// Keys that are written.
const KEYS: usize = 10;

fn run(options: &Options) -> Result<Vec<Section>, String> {
    section(options, Level::Any).map(|section| vec![section])
}

/// Summarizes the results of requests, such as `10 written`.
fn result_summary(answers: &[Result<ClientResponse, String>]) -> String {
    let mut labels: Vec<&str> = answers.iter().map(result_label).collect();
    labels.sort_unstable();
    let counted = labels.chunk_by(|one, other| one == other).map(|same| format!("{} {}", same.len(), same[0]));
    counted.collect::<Vec<_>>().join(", ")
}

/// Runs the scenario. `final_level` is the level of the writes made while all replicas are down.
fn section(options: &Options, final_level: Level) -> Result<Section, String> {
    let config = ClusterConfig { hints: Hints::Coordinator, ..cluster_of(CAMPAIGN)? };
    let mut scenario = ScenarioCluster::start(&config, options)?;
    let (keys, replicas, coordinator) = keys_of_one_range(&mut scenario, &config)?;
    let mut rows: Vec<Vec<String>> = Vec::new();
    let mut record_step = |what: &str, result_summary: &str, hints: u64| {
        rows.push(vec![what.to_owned(), result_summary.to_owned(), hints.to_string()]);
    };
    let puts = |level: Level, value: &Value| {
        let put = |key: &Key| ClientRequest::Put { key: key.clone(), value: value.clone(), level };
        keys.iter().map(|key| (coordinator, put(key))).collect::<Vec<_>>()
    };
    let gets = |level: Level| {
        keys.iter().map(|key| (coordinator, ClientRequest::Get { key: key.clone(), level })).collect::<Vec<_>>()
    };
    let pending = |scenario: &mut ScenarioCluster| Ok::<u64, String>(scenario.counters()?.of("hints_pending"));

    // Write before the failure detector reacts, so that the writes are sent to the two dead
    // replicas.
    for &node in &replicas[..2] {
        scenario.kill_unnoticed(node);
    }
    let quorum = result_summary(&scenario.requests(puts(Level::Quorum, &value(20, 1))));
    let quorum_hints = pending(&mut scenario)?;
    record_step("write at quorum, 2 of 3 replicas down", &quorum, quorum_hints);

    scenario.kill(replicas[2])?;
    let written = value(20, 2);
    let any = result_summary(&scenario.requests(puts(final_level, &written)));
    let any_hints = pending(&mut scenario)?;
    record_step(&format!("write at {final_level}, 3 of 3 replicas down"), &any, any_hints);
    let reads_before_replay = result_summary(&scenario.requests(gets(Level::One)));
    record_step("read at one", &reads_before_replay, any_hints);

    for node in &replicas {
        scenario.restart(*node)?;
    }
    let drained = scenario
        .wait_until("all hints to be replayed", |scenario| Ok(scenario.counters()?.of("hints_pending") == 0))
        .is_ok();
    let answers = scenario.requests(gets(Level::Quorum));
    let found = answers
        .iter()
        .filter(|answer| matches!(answer, Ok(ClientResponse::Read { value: Some(value), .. }) if *value == written));
    let found = found.count();
    let hints_left = pending(&mut scenario)?;
    record_step("read at quorum, all replicas up, hints replayed", &result_summary(&answers), hints_left);

    let none_written = !quorum.contains("written");
    let figures = vec![
        Figure::new(
            10,
            "writes at quorum with 2 of 3 replicas down",
            format!("{quorum}; {quorum_hints} hints stored"),
            "none acknowledged, even with hints",
            Some(none_written && quorum_hints > 0),
        ),
        Figure::new(
            10,
            &format!("writes at {final_level} with all replicas down"),
            any.clone(),
            &format!("{KEYS} written"),
            Some(any == format!("{KEYS} written") && any_hints > quorum_hints),
        ),
        Figure::new(
            10,
            "reads of those keys before the hints are replayed",
            reads_before_replay.clone(),
            "no value",
            Some(!reads_before_replay.contains("value")),
        ),
        Figure::new(
            10,
            "values read after the hints are replayed",
            format!("{found} of {KEYS}, {hints_left} hints left"),
            &format!("{KEYS}, 0 hints left"),
            Some(found == KEYS && drained && hints_left == 0),
        ),
    ];
    let title = format!(
        "Claim 10, {CAMPAIGN}, {}: {KEYS} keys share the same replicas; the coordinator, {coordinator}, is not a replica",
        options.describe_environment()
    );
    let columns = ["step", "results", "pending hints"];
    Ok(Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures })
}

/// Returns keys that share their replicas, those replicas, and a node that is not one of them.
fn keys_of_one_range(
    scenario: &mut ScenarioCluster,
    config: &ClusterConfig,
) -> Result<(Vec<Key>, Vec<NodeId>, NodeId), String> {
    let candidates = keys("key", CANDIDATES);
    let requests = candidates.iter().map(|key| (NodeId(1), ClientRequest::Locate { key: key.clone() })).collect();
    let mut found: Vec<Key> = Vec::new();
    let mut replicas: BTreeSet<NodeId> = BTreeSet::new();
    for (key, answer) in candidates.into_iter().zip(scenario.execute_all(requests)?) {
        let ClientResponse::Replicas(located) = answer else {
            return Err("unexpected response to a locate request".to_owned());
        };
        let located: BTreeSet<NodeId> = located.into_iter().collect();
        if replicas.is_empty() {
            replicas.clone_from(&located);
        }
        if located == replicas && found.len() < KEYS {
            found.push(key);
        }
    }
    let other = config.members.iter().find(|member| !replicas.contains(member));
    match other {
        Some(&other) if found.len() == KEYS => Ok((found, replicas.into_iter().collect(), other)),
        _ => Err(format!("only {} of {CANDIDATES} keys share the same replicas", found.len())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_holds_only_at_level_any() {
        let options = Options::for_tests(1);
        let section = section(&options, Level::Any).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let section = super::section(&options, Level::One).expect("the scenario runs");
        assert!(!section.agrees(), "{section}");
    }
}
