//! The record of one step of a fault.

use hearsay_faults::Evidence;
use serde::Serialize;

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
