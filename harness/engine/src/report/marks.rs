//! Summarizes coverage probes, which count executions of rare branches in the node. A campaign that
//! never reaches a branch has not tested it.

use std::collections::BTreeMap;

use hearsay_core::{CoverageCounts, CoverageProbe, Trigger};

pub use crate::record::outcome::MARK_PREFIX;

/// Returns the hit count of each probe that was hit, by name.
pub fn by_name(probes: &CoverageCounts) -> BTreeMap<String, u64> {
    probes.hits().map(|(probe, count)| (probe.name().to_owned(), count)).collect()
}

/// Returns the probes that faults and workloads can reach but that were not hit.
pub fn never_hit(hits: &BTreeMap<String, u64>) -> Vec<CoverageProbe> {
    let reachable = CoverageProbe::ALL.iter().filter(|probe| probe.trigger() == Trigger::Faults);
    reachable.filter(|probe| !hits.contains_key(probe.name())).copied().collect()
}

/// Returns a summary such as `coverage probes: 37 of 44 hit`, or `None` if there are no counts.
pub fn marks_count(hits: &BTreeMap<String, u64>) -> Option<String> {
    let reachable = CoverageProbe::ALL.iter().filter(|probe| probe.trigger() == Trigger::Faults).count();
    (!hits.is_empty()).then(|| format!("coverage probes: {} of {reachable} hit", reachable - never_hit(hits).len()))
}

/// Returns [`marks_count`] followed by the names of the missed probes, such as `not hit: own_pause,
/// stamp_tie`, and of the probes that were hit unexpectedly.
pub fn marks_line(hits: &BTreeMap<String, u64>) -> Option<String> {
    let is_strange = |probe: &CoverageProbe| probe.trigger() == Trigger::Strangers && hits.contains_key(probe.name());
    let unexpected = CoverageProbe::ALL.iter().copied().filter(is_strange).collect();
    let surprise = "hit unexpectedly (Hearsay's own clients and nodes should never trigger these)";
    let mut line = marks_count(hits)?;
    for (title, probes) in [("not hit", never_hit(hits)), (surprise, unexpected)] {
        let names = Vec::from_iter(probes.into_iter().map(CoverageProbe::name)).join(", ");
        line.extend((!names.is_empty()).then(|| format!("; {title}: {names}")));
    }
    Some(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_counts_reachable_probes_and_names_missed_ones() {
        assert_eq!(marks_line(&BTreeMap::new()), None);
        let reachable = || CoverageProbe::ALL.iter().filter(|probe| probe.trigger() == Trigger::Faults);
        let mut hits: BTreeMap<String, u64> = reachable().map(|probe| (probe.name().to_owned(), 3)).collect();
        let all = hits.len();
        assert_eq!(marks_line(&hits), Some(format!("coverage probes: {all} of {all} hit")));
        hits.remove("stamp_tie");
        hits.remove("own_pause");
        hits.insert("invalid".to_owned(), 1);
        let line = marks_line(&hits).unwrap();
        let expected =
            format!("coverage probes: {} of {all} hit; not hit: stamp_tie, own_pause; hit unexpectedly", all - 2);
        assert!(line.starts_with(&expected) && line.ends_with(": invalid"), "{line}");
    }
}
