//! Tests claim 9: hints (writes stored for an unreachable replica) accumulate while a node is down,
//! and are replayed when it restarts. Reads and background repair are disabled, so only hints can
//! repair the node.

use hearsay_core::{ClusterConfig, Hints, Level, NodeId};

use super::scenario::{ScenarioCluster, cluster_of, keys, value};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 9,
    sentence: "Hinted handoff stores a hint when the target replica does not respond, and replays it after the target \
               recovers.",
    run,
};

const CAMPAIGN: &str = "claims/09-hinted-handoff";
const MISSED: usize = 200;
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

fn run(options: &Options) -> Result<Vec<Section>, String> {
    section(options, Hints::Coordinator).map(|section| vec![section])
}

/// Kills n3, writes keys, restarts n3, and counts the hints at each step.
fn section(options: &Options, hints: Hints) -> Result<Section, String> {
    let config = ClusterConfig { hints, ..cluster_of(CAMPAIGN)? };
    let mut scenario = ScenarioCluster::start(&config, options)?;
    let missed = keys("missed", MISSED);

    let mut rows: Vec<Vec<String>> = Vec::new();
    let mut record_step = |scenario: &mut ScenarioCluster, when: &str, n3_is_up: bool| {
        let pending = scenario.counters()?.of("hints_pending");
        let keys_on_n3 = if n3_is_up { scenario.scan(N3)?.len().to_string() } else { "-".to_owned() };
        rows.push(vec![when.to_owned(), pending.to_string(), keys_on_n3]);
        Ok::<u64, String>(pending)
    };

    record_step(&mut scenario, "before the failure", true)?;
    scenario.kill(N3)?;
    scenario.put(&[N1, N2], &missed, &value(100, 1), Level::Quorum)?;
    let stored_hints = record_step(&mut scenario, "n3 is down and the writes are acknowledged", false)?;

    let before = scenario.counters()?;
    scenario.restart(N3)?;
    let drained = scenario
        .wait_until("all hints to be replayed", |scenario| Ok(scenario.counters()?.of("hints_pending") == 0))
        .is_ok();
    let hints_left = record_step(&mut scenario, "n3 has restarted and the hints are replayed", true)?;

    // The counters of n3 started at zero when it restarted.
    let counted = scenario.counters()?.since(&before);
    let source = scenario.scan(N1)?;
    let target = scenario.scan(N3)?;
    let keys_on_n3 =
        missed.iter().filter(|key| source.contains_key(*key) && source.get(*key) == target.get(*key)).count();
    let other_repairs =
        counted.sum(&["reads_coordinated", "read_repairs_sent", "sync_sessions_started", "sync_keys_sent"]);
    let replayed = counted.of("hints_replayed");

    let all = MISSED.to_string();
    let figures = vec![
        Figure::new(
            9,
            "hints stored while the target is down",
            stored_hints.to_string(),
            &all,
            Some(stored_hints == MISSED as u64),
        ),
        Figure::new(
            9,
            "hints left after the target restarts",
            hints_left.to_string(),
            "0",
            Some(drained && hints_left == 0),
        ),
        Figure::new(9, "hints replayed", replayed.to_string(), &all, Some(replayed == MISSED as u64)),
        Figure::new(
            9,
            "missed writes that the target recovered",
            keys_on_n3.to_string(),
            &all,
            Some(keys_on_n3 == MISSED),
        ),
        Figure::new(
            9,
            "other repair activity (reads, read repairs, Merkle exchanges)",
            other_repairs.to_string(),
            "0",
            Some(other_repairs == 0),
        ),
    ];

    let title = format!("Claim 9, {CAMPAIGN}, {}: n3 misses {MISSED} writes", options.describe_environment());
    let columns = ["step", "pending hints", "keys on n3"];
    Ok(Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_holds_only_with_hints() {
        let options = Options::for_tests(1);
        let section = section(&options, Hints::Coordinator).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let section = super::section(&options, Hints::None).expect("the scenario runs");
        assert!(!section.agrees(), "{section}");
    }
}
