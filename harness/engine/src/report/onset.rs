//! The period in which a violation arose, and the sentence that states each kind of violation.

use hearsay_checkers::{Figure, Verdict};
use hearsay_plan::PRELOAD;
use hearsay_workloads::{ASSERTIONS, COMMAND, RECOVERY};
use serde::{Deserialize, Serialize};

use super::types::RunReport;
use crate::record::{FaultReport, seconds};

/// The number of faults that a sentence lists.
pub(crate) const LISTED_MAX: usize = 3;

/// The period in which one kind of violation arose. Times are in nanoseconds since the start of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Onset {
    /// The violated model.
    pub model: String,
    /// The kind of violation.
    pub kind: String,
    /// The key that became wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The node on which the state was first wrong. If it is known, the state was last right at `from`, and first wrong
    /// at `to`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The start of the period.
    pub from: u64,
    /// The end of the period.
    pub to: u64,
    /// The IDs of the faults that were active in the period, or else of the nearest faults. The likeliest come first.
    pub faults: Vec<String>,
    /// The distinct kinds of those faults, sorted.
    pub fault_kinds: Vec<String>,
}

impl RunReport {
    /// Returns the onset of the violation that the verdict of a model explains first.
    pub fn onset_of(&self, model: &str) -> Option<&Onset> {
        self.onsets.iter().find(|onset| onset.model == model)
    }

    /// Returns the faults of an onset.
    pub fn faults_of<'a>(&'a self, onset: &'a Onset) -> impl Iterator<Item = &'a FaultReport> {
        self.faults.iter().filter(|fault| onset.faults.contains(&fault.id))
    }
}

impl Onset {
    /// Returns the sentences that name the faults of the onset, among all faults of its run.
    pub fn describe_faults(&self, all: &[FaultReport]) -> String {
        let faults = self.faults.iter().filter_map(|id| all.iter().find(|fault| fault.id == *id));
        let (earlier, others): (Vec<_>, Vec<_>) = faults.partition(|it| it.to.is_some_and(|to| to < self.from));
        let (later, active): (Vec<_>, Vec<_>) = others.into_iter().partition(|it| it.from > Some(self.to));
        let healed =
            earlier.first().map(|fault| format!(" Healed just before: {}.", describe(fault))).unwrap_or_default();
        match (active.len(), earlier.first(), later.first()) {
            (1, ..) => format!("Fault at that time: {}.{healed}", describe(active[0])),
            (2.., ..) => {
                let listed = Vec::from_iter(active.iter().take(LISTED_MAX).map(|fault| describe(fault))).join("; ");
                let rest = active.len().checked_sub(LISTED_MAX).filter(|count| *count > 0);
                match rest {
                    Some(count) => format!("Likeliest faults in that period: {listed}; and {count} more.{healed}"),
                    None => format!("Faults in that period: {listed}.{healed}"),
                }
            }
            (0, None, None) => "No fault had begun by then.".to_owned(),
            (0, earlier, later) => {
                let earlier = earlier.map(|fault| format!(" Previous fault: {}.", describe(fault)));
                let later = later.map(|fault| format!(" Next fault: {}.", describe(fault)));
                format!("No fault was active then.{}{}", earlier.unwrap_or_default(), later.unwrap_or_default())
            }
        }
    }
}

/// Returns the sentence that names an earlier fault which erased a disk.
pub(crate) fn describe_loss(fault: &FaultReport) -> String {
    format!("An earlier fault erased a disk: {}.", describe(fault))
}

fn describe(FaultReport { id, name, nodes, from, to, .. }: &FaultReport) -> String {
    let until = to.map_or("on".to_owned(), |to| format!("to {}", seconds(to)));
    let nodes = if nodes.is_empty() { String::new() } else { format!(" ({nodes})") };
    format!("{id} {name}{nodes} from {} {until}", seconds(from.unwrap_or(0)))
}

/// Returns whether the explanation of a violation begins with one paragraph for each of its kinds. Other explanations
/// cover only their first kind.
pub fn explains_each_kind(verdict: &Verdict) -> bool {
    [COMMAND, ASSERTIONS, RECOVERY, PRELOAD].contains(&verdict.checker.as_str())
        || verdict.figure(Figure::Polls).is_some()
}
