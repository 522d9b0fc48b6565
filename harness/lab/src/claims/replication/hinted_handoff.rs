//! Claim 9: hints accumulate while a node is down and drain when it restarts. There are no reads
//! and no Merkle exchanges, so only hints can repair the node.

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

fn section(options: &Options, hints: Hints) -> Result<Section, String> {
    let config = ClusterConfig { hints, ..cluster_of(CAMPAIGN)? };
    let mut stage = ScenarioCluster::start(&config, options)?;
    let missed = keys("missed", MISSED);
    let mut rows: Vec<Vec<String>> = Vec::new();
    let mut record_step = |stage: &mut ScenarioCluster, when: &str, n3_is_up: bool| {
        let pending = stage.counted()?.of("hints_pending");
        let held = if n3_is_up { stage.scan(N3)?.len().to_string() } else { "-".to_owned() };
        rows.push(vec![when.to_owned(), pending.to_string(), held]);
        Ok::<u64, String>(pending)
    };
    record_step(&mut stage, "before the failure", true)?;
    stage.kill(N3)?;
    stage.put(&[N1, N2], &missed, &value(100, 1), Level::Quorum)?;
    let stored_hints = record_step(&mut stage, "n3 is down and the writes are acknowledged", false)?;
    let before = stage.counted()?;
    stage.start_again(N3)?;
    let drained =
        stage.wait_until("all hints to be replayed", |stage| Ok(stage.counted()?.of("hints_pending") == 0)).is_ok();
    let left = record_step(&mut stage, "n3 has restarted and the hints are replayed", true)?;
    // The counters of n3 started at zero when it restarted.
    let counted = stage.counted()?.since(&before);
    let (source, target) = (stage.scan(N1)?, stage.scan(N3)?);
    let held = missed.iter().filter(|key| source.contains_key(*key) && source.get(*key) == target.get(*key)).count();
    let others = counted.sum(&["reads_coordinated", "read_repairs_sent", "sync_sessions_started", "sync_keys_sent"]);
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
        Figure::new(9, "hints left after the target restarts", left.to_string(), "0", Some(drained && left == 0)),
        Figure::new(9, "hints replayed", replayed.to_string(), &all, Some(replayed == MISSED as u64)),
        Figure::new(9, "missed writes that the target recovered", held.to_string(), &all, Some(held == MISSED)),
        Figure::new(
            9,
            "other repair activity (reads, read repairs, Merkle exchanges)",
            others.to_string(),
            "0",
            Some(others == 0),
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
    fn agrees_and_differs_without_hints() {
        let options = Options::of_tests(1);
        let section = section(&options, Hints::Coordinator).expect("it runs");
        assert!(section.agrees(), "{section}");
        let section = super::section(&options, Hints::None).expect("it runs");
        assert!(!section.agrees(), "{section}");
    }
}
