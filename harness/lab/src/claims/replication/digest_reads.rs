//! Tests claim 8 by comparing the traffic between replicas for reads with and without digests
//! (hashes that replicas return instead of values). It is measured with replicas in sync, and with
//! a stale replica that forces full reads.

use hearsay_core::{ClusterConfig, Key, Level, NodeId, ReadRepair};

use super::scenario::{Counters, ScenarioCluster, cluster_of, keys, value};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 8,
    sentence: "A digest read returns a hash instead of the data. Equal digests show that the replicas are in sync; a \
               mismatch triggers full reads.",
    run,
};

const CAMPAIGN: &str = "claims/08-digest-reads";
const KEYS: usize = 200;
/// Bytes of a value.
const VALUE_BYTES: usize = 4_096;
const N1: NodeId = NodeId(1);
const N3: NodeId = NodeId(3);

/// The counters of the bytes that nodes exchange for reads.
const READ_BYTE_COUNTERS: [&str; 4] =
    ["sent_read_bytes", "sent_digest_read_bytes", "sent_read_reply_bytes", "sent_digest_reply_bytes"];

fn run(options: &Options) -> Result<Vec<Section>, String> {
    section(options, [true, false]).map(|section| vec![section])
}

/// Counters of the reads in sync, and of those with a stale replica.
struct Reads {
    equal: Counters,
    stale: Counters,
}

/// Runs the experiment twice. `digests` says whether each run uses digest reads.
fn section(options: &Options, digests: [bool; 2]) -> Result<Section, String> {
    let [with, without] = [reads(options, digests[0])?, reads(options, digests[1])?];
    let per_read = |counted: &Counters| counted.sum(&READ_BYTE_COUNTERS) / KEYS as u64;
    let mut rows = Vec::new();
    for (name, reads) in [("with digests", &with), ("without digests", &without)] {
        for (state, counted) in [("in sync", &reads.equal), ("n3 is stale", &reads.stale)] {
            let numbers = [
                per_read(counted),
                counted.of("sent_digest_reply_messages"),
                counted.of("sent_read_reply_messages"),
                counted.of("digest_mismatches"),
            ];
            rows.push([name, state].map(str::to_owned).into_iter().chain(numbers.map(|n| n.to_string())).collect());
        }
    }

    let equal = per_read(&with.equal);
    let stale = per_read(&with.stale);
    let count = KEYS as u64;
    let replies = |counted: &Counters| {
        (
            counted.of("sent_digest_reply_messages"),
            counted.of("sent_read_reply_messages"),
            counted.of("digest_mismatches"),
        )
    };

    let figures = vec![
        Figure::new(
            8,
            "in sync: bytes between replicas per read, with digests",
            format!(
                "{equal} ({:.1}% of {})",
                equal as f64 * 100.0 / per_read(&without.equal).max(1) as f64,
                per_read(&without.equal)
            ),
            "fewer than without digests",
            Some(equal < per_read(&without.equal)),
        ),
        Figure::new(
            8,
            "in sync: digests, full responses, mismatches",
            format!("{:?}", replies(&with.equal)),
            &format!("{:?}: only two digests per read", (2 * count, 0, 0)),
            Some(replies(&with.equal) == (2 * count, 0, 0)),
        ),
        Figure::new(
            8,
            "stale: digests, full responses, mismatches",
            format!("{:?}", replies(&with.stale)),
            &format!("{:?}: two full reads after each mismatch", (2 * count, 2 * count, count)),
            Some(replies(&with.stale) == (2 * count, 2 * count, count)),
        ),
        Figure::new(
            8,
            "stale: bytes between replicas per read, with digests",
            format!("{stale} ({} more than without digests)", stale.saturating_sub(per_read(&without.stale))),
            "more, because the digests are wasted",
            Some(stale > per_read(&without.stale)),
        ),
    ];

    let title = format!(
        "Claim 8, {CAMPAIGN}, {}: {KEYS} values of {VALUE_BYTES} bytes are read at level all through n1, which is a replica",
        options.describe_environment()
    );
    let columns = ["variant", "replicas", "bytes per read", "digest responses", "full responses", "mismatches"];
    Ok(Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures })
}

/// Reads all keys while the replicas are in sync, and again after n3 has missed an update.
fn reads(options: &Options, digest_reads: bool) -> Result<Reads, String> {
    // Disable repair, so that only reads cause traffic.
    let config = ClusterConfig { digest_reads, read_repair: ReadRepair::None, ..cluster_of(CAMPAIGN)? };
    let mut scenario = ScenarioCluster::start(&config, options)?;
    let keys = keys("key", KEYS);
    scenario.put(&[N1], &keys, &value(VALUE_BYTES, 1), Level::All)?;
    let equal = counted_reads(&mut scenario, &keys)?;
    scenario.kill(N3)?;
    scenario.put(&[N1], &keys, &value(VALUE_BYTES, 2), Level::Quorum)?;
    scenario.restart(N3)?;
    let stale = counted_reads(&mut scenario, &keys)?;
    Ok(Reads { equal, stale })
}

fn counted_reads(scenario: &mut ScenarioCluster, keys: &[Key]) -> Result<Counters, String> {
    let before = scenario.counters()?;
    scenario.read(N1, keys, Level::All)?;
    Ok(scenario.counters()?.since(&before))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_holds_only_with_digests() {
        let options = Options::for_tests(1);
        let section = section(&options, [true, false]).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let section = super::section(&options, [false, false]).expect("the scenario runs");
        assert!(!section.agrees(), "{section}");
    }
}
