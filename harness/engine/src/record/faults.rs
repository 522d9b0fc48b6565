//! The lines of `faults.jsonl`, and the kinds of faults that the machine could not inject, such as `links` without a
//! TUN device.

use std::collections::BTreeMap;

use hearsay_faults::Evidence;
use hearsay_plan::Plan;
use serde::Serialize;

use crate::exit::Outcome;
use crate::store::{RunDirectory, StoreError, load_json, write_json};

const FILE: &str = "unavailable_faults.json";
/// The name under which JSON and JUnit reports list the unavailable faults.
pub const FAULT_INJECTION: &str = "fault-injection";

/// The kinds of faults that a run could not inject.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnavailableFaults {
    /// The kinds, sorted by name.
    pub kinds: Vec<UnavailableFault>,
    /// Whether the run needs one of these kinds. It does unless all are optional, and `--require-faults` is not given.
    pub are_required: bool,
}

/// One kind of fault that a run could not inject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnavailableFault {
    /// The name of the kind.
    pub kind: String,
    /// The number of such faults in the plan.
    pub count: u64,
    /// A sentence with the reason.
    pub explanation: String,
}

impl UnavailableFaults {
    /// Stores the reason why each kind of fault is unavailable. Kinds that the plan does not contain
    /// are omitted.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn save(plan: &Plan, run: &RunDirectory, mut reasons: BTreeMap<&str, String>) -> Result<(), StoreError> {
        reasons.retain(|kind, _| count_faults(plan, kind) > 0);
        if reasons.is_empty() { Ok(()) } else { write_json(&run.path().join(FILE), &reasons) }
    }

    /// Loads the unavailable faults of a stored run.
    pub(crate) fn load(plan: &Plan, run: &RunDirectory) -> Result<UnavailableFaults, StoreError> {
        let reasons: BTreeMap<String, String> = load_json(&run.path().join(FILE))?.unwrap_or_default();
        let are_required = reasons.keys().any(|kind| !plan.optional_faults.contains(kind));
        let kinds = reasons.into_iter().map(|(kind, reason)| UnavailableFault {
            count: count_faults(plan, &kind),
            explanation: format!("`{kind}` could not be injected: {reason}."),
            kind,
        });
        Ok(UnavailableFaults { kinds: kinds.collect(), are_required })
    }

    /// Returns the best outcome that the run can have.
    pub fn outcome(&self) -> Outcome {
        if self.failure().is_some() { Outcome::Unknown } else { Outcome::AsExpected }
    }

    /// Returns the explanation if the run cannot pass, because it required an unavailable fault.
    pub fn failure(&self) -> Option<String> {
        let sentences = Vec::from_iter(self.kinds.iter().map(|fault| fault.explanation.as_str()));
        (self.are_required && !sentences.is_empty()).then(|| sentences.join(" "))
    }
}

fn count_faults(plan: &Plan, kind: &str) -> u64 {
    plan.faults.iter().filter(|planned| planned.fault.kind() == kind).count() as u64
}

/// A line of `faults.jsonl`.
#[derive(Debug, Serialize)]
pub struct FaultLine<'a> {
    pub(crate) time: u64,
    pub(crate) fault: &'a str,
    pub(crate) name: &'a str,
    pub(crate) step: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) evidence: Option<&'a Evidence>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) text: Option<&'a str>,
}

impl FaultLine<'_> {
    /// Returns the contents of the line without its sentences.
    pub fn facts(&self) -> impl Serialize {
        let measurements = self.evidence.map(|evidence| {
            (evidence.took_us, evidence.bit, evidence.healed, &evidence.numbers, evidence.left_out.is_some())
        });
        (self.time, self.fault, self.step, measurements)
    }
}
