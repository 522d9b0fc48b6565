//! Tests of coverage probes: campaign faults reach rare branches, and every process is counted.

use std::collections::BTreeMap;

use super::*;
use crate::simulate;
use hearsay_engine::report::marks::never_hit;
use hearsay_plan::{campaign, make_plan};

fn marks(campaign: &str, seed: u64) -> BTreeMap<String, u64> {
    simulate(&make_plan(&campaign::load(campaign).unwrap(), seed), Settings::default()).ran.marks
}

#[test]
fn the_faults_of_quickstart_reach_rare_branches() {
    let hits = marks("quickstart", 1);
    let expected = [
        "write_skips_dead",
        "write_unavailable",
        "digest_mismatch",
        "repair_waits",
        "repaired_own_copy",
        "read_widened",
        "ack_late",
        "silent_peer",
        "peer_revived",
        "boot_with_data",
    ];
    for probe in expected {
        assert!(hits.contains_key(probe), "{probe} was never hit: {hits:?}");
    }
    assert!(!hits.contains_key("repair_async") && !hits.contains_key("repair_left_out"), "{hits:?}");
    assert!(!never_hit(&hits).is_empty(), "a single run that gets everywhere would make marks useless");
    // A read from a single replica cannot have a digest mismatch.
    assert!(!marks("stale-reads", 1).contains_key("digest_mismatch"));
}

#[test]
fn the_coverage_of_a_killed_process_is_retained() {
    let mut world = settled(3, Settings::default());
    world.kill(n(2));
    pass(&mut world, 3 * SECOND);
    assert!(world.start(n(2)));
    pass(&mut world, 3 * SECOND);
    let before = world.marks().count(CoverageProbe::BootWithData);
    world.kill(n(2));
    assert_eq!(world.marks().count(CoverageProbe::BootWithData), before);
}
