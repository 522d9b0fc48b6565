//! Turns the facts of a preload into the verdict `preload`.

use hearsay_checkers::{Judgement, Kind, Properties, Reason, Timing, Verdict};
use hearsay_plan::PRELOAD;
use hearsay_support::counted;

use crate::record::{Defect, PreloadFacts};

/// The number of nodes that an explanation lists.
const NODES_MAX: usize = 8;

pub(super) const PROPERTIES: Properties = Properties {
    timing: Timing::Deadline(&[Kind::Lost, Kind::Stale, Kind::Resurrected, Kind::ReplicasDiffer, Kind::Misplaced]),
    counts: &[
        ("keys_checked", "lost-key"),
        ("keys_overwritten", "stale-key"),
        ("keys_deleted", "resurrected-key"),
        ("faults_during_transfers", "interrupted-transfer"),
    ],
    ..super::OF_RECORDS
};

impl Defect {
    /// Returns the kind of violation, and a name for the copies that have it.
    fn names(self) -> (Kind, &'static str) {
        match self {
            Defect::Unwritten => (Kind::Unwritten, "Keys with a wrong value"),
            Defect::Lost => (Kind::Lost, "Lost keys"),
            Defect::Stale => (Kind::Stale, "Stale keys"),
            Defect::Resurrected => (Kind::Resurrected, "Resurrected keys"),
            Defect::ReplicasDiffer => (Kind::ReplicasDiffer, "Keys that differ between replicas"),
            Defect::Misplaced => (Kind::Misplaced, "Misplaced keys"),
        }
    }
}

pub(crate) fn check(facts: Option<&PreloadFacts>) -> Verdict {
    let mut verdict = Verdict::new(PRELOAD);
    let Some((facts, check)) = facts.and_then(|facts| Some((facts, facts.check.as_ref()?))) else {
        return verdict.unknown(Reason::NotObserved, "The run has no final check of preloaded keys.");
    };
    verdict.count("keys_preloaded", facts.keys.into());
    verdict.count("keys_checked", check.keys.into());
    verdict.count("keys_overwritten", facts.overwrites.saturating_sub(facts.optional_overwrites));
    verdict.count("keys_deleted", facts.deletes.saturating_sub(facts.optional_deletes));
    verdict.count("faults_during_transfers", facts.faults_during_transfers.len() as u64);

    for (defect, findings) in &check.findings {
        let (kind, title) = defect.names();
        let count = findings.counts.values().sum();
        let nodes = findings.counts.iter().take(NODES_MAX).map(|(node, count)| format!("{count} on n{node}"));
        let rest = (findings.counts.len() > NODES_MAX).then(|| format!("{count} on all nodes together"));
        let examples: String = findings.examples.iter().map(|example| format!("\n{example}")).collect();
        verdict.explanation.push(format!("{title}: {}.{examples}", Vec::from_iter(nodes.chain(rest)).join(", ")));
        verdict.found(kind, count);
        verdict.violations += count;
    }
    let silent = check.silent.iter().take(NODES_MAX);
    let silent: String = silent.map(|(node, reason)| format!(" {node} did not return all keys ({reason}).")).collect();
    let sample = if check.keys < facts.keys { format!("a sample of {} of ", check.keys) } else { String::new() };
    let source = if check.is_local { "on every replica" } else { "in ordinary reads through each node" };
    let scope = format!("{sample}{} {source}", counted(facts.keys.into(), "preloaded key"));
    let optional = facts.optional_overwrites + facts.optional_deletes;
    let exemption = format!(
        " It did not require {}, which a correct system could have lost with a disk or through a wrong clock.",
        counted(optional, "acknowledged change")
    );
    let scope = format!("{scope}.{}{silent}", if optional > 0 { &exemption } else { "" });
    if verdict.violations > 0 {
        verdict.liveness = !check.is_permanent && !check.findings.contains_key(&Defect::Unwritten);
        verdict.because(Judgement::Violated, format!("The check covered {scope}"))
    } else if check.is_incomplete {
        verdict.unknown(Reason::NotObserved, format!("The check of the preloaded keys is incomplete.{silent}"))
    } else {
        verdict.because(Judgement::Holds, format!("No key is lost, stale or resurrected among {scope}"))
    }
}

/// Returns the note of a report about the preload.
pub(crate) fn preload_note(facts: &PreloadFacts) -> Option<String> {
    let PreloadFacts { overwrites, deletes, faults_during_transfers: faults, .. } = facts;
    let ids = if faults.is_empty() { String::new() } else { format!(" ({})", faults.join(", ")) };
    (facts.keys > 0).then(|| {
        format!(
            "preloaded {} in {:.1} s, then overwrote {overwrites} and deleted {deletes}; {} began while a node was \
             joining or refilling its disk{ids}",
            counted(facts.keys.into(), "key"),
            facts.written_in_ms as f64 / 1e3,
            counted(faults.len() as u64, "fault"),
        )
    })
}
