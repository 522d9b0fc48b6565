//! Which rare branches of the node's code were taken, and which never: a campaign that stays away from a branch says
//! nothing about it.

use std::collections::BTreeMap;

use hearsay_core::{CoverageCounts, CoverageProbe, Trigger};

/// Counters of marks in the status of a node begin with this.
pub const MARK_PREFIX: &str = "mark_";

/// How often each mark was hit, by name; marks that were not are left out.
pub fn by_name(marks: &CoverageCounts) -> BTreeMap<String, u64> {
    marks.hits().map(|(mark, count)| (mark.name().to_owned(), count)).collect()
}

/// CoverageCounts that faults and load can reach, and that were not hit.
pub fn never_hit(hits: &BTreeMap<String, u64>) -> Vec<CoverageProbe> {
    let reachable = CoverageProbe::ALL.iter().filter(|mark| mark.trigger() == Trigger::Faults);
    reachable.filter(|mark| !hits.contains_key(mark.name())).copied().collect()
}

/// How many there are and were hit, such as `coverage probes: 37 of 44 hit`. `None`: nobody counted.
pub fn marks_count(hits: &BTreeMap<String, u64>) -> Option<String> {
    let reachable = CoverageProbe::ALL.iter().filter(|mark| mark.trigger() == Trigger::Faults).count();
    (!hits.is_empty()).then(|| format!("coverage probes: {} of {reachable} hit", reachable - never_hit(hits).len()))
}

/// The same with the names of those that were not, such as `coverage probes: 37 of 44 hit; not hit: own_pause, stamp_tie`. `None`: nobody counted.
pub fn marks_line(hits: &BTreeMap<String, u64>) -> Option<String> {
    let never = never_hit(hits);
    let mut line = marks_count(hits)?;
    let names = |marks: Vec<CoverageProbe>| marks.into_iter().map(CoverageProbe::name).collect::<Vec<_>>().join(", ");
    if !never.is_empty() {
        line.push_str(&format!("; not hit: {}", names(never)));
    }
    let strange =
        CoverageProbe::ALL.iter().filter(|mark| mark.trigger() == Trigger::Strangers && hits.contains_key(mark.name()));
    let strange: Vec<CoverageProbe> = strange.copied().collect();
    if !strange.is_empty() {
        line.push_str(&format!(
            "; hit unexpectedly (Hearsay's own clients and nodes should never trigger these): {}",
            names(strange)
        ));
    }
    Some(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_counts_what_faults_can_reach_and_names_what_was_never_hit() {
        assert_eq!(marks_line(&BTreeMap::new()), None);
        let reachable = || CoverageProbe::ALL.iter().filter(|mark| mark.trigger() == Trigger::Faults);
        let mut hits: BTreeMap<String, u64> = reachable().map(|mark| (mark.name().to_owned(), 3)).collect();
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
