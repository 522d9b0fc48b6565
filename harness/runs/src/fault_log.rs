//! Reads the steps of a run's faults.

use hearsay_engine::report::FaultReport;
use hearsay_engine::store::{RunDirectory, StoreError};
use serde::Deserialize;

use crate::json_lines;

/// A line of `faults.jsonl`.
#[derive(Deserialize)]
pub(crate) struct FaultStep {
    pub(crate) time: u64,
    pub(crate) fault: String,
    pub(crate) name: String,
    pub(crate) step: String,
    pub(crate) evidence: Option<Evidence>,
    pub(crate) text: Option<String>,
}

#[derive(Deserialize)]
pub(crate) struct Evidence {
    /// Whether the fault took effect.
    bit: Option<bool>,
    pub(crate) healed: Option<bool>,
    #[serde(default)]
    pub(crate) sentences: Vec<String>,
}

/// Reconstructs the fault reports of an unfinished run from its fault log.
pub(crate) fn unfinished_faults(run: &RunDirectory) -> Result<Vec<FaultReport>, StoreError> {
    let mut faults: Vec<FaultReport> = Vec::new();
    for line in json_lines::read(&run.faults())? {
        let line: FaultStep = line?;
        let position = faults.iter().position(|fault| fault.id == line.fault).unwrap_or_else(|| {
            faults.push(FaultReport {
                id: line.fault.clone(),
                name: line.name.clone(),
                nodes: String::new(),
                from: None,
                to: None,
                left_out: false,
                bit: false,
                bit_evidence: String::new(),
                healed: false,
                heal_evidence: "the run ended before the fault was healed".to_owned(),
            });
            faults.len() - 1
        });

        let fault = &mut faults[position];
        let Some(evidence) = line.evidence else { continue };
        fault.bit |= evidence.bit == Some(true);
        fault.healed |= evidence.healed == Some(true);
        let description = evidence.sentences.join(" ");
        match line.step.as_str() {
            "inject" => {
                fault.from = Some(line.time);
                fault.bit_evidence = description;
            }
            "heal" => {
                fault.to = Some(line.time);
                fault.heal_evidence = description;
            }
            _ => {}
        }
    }
    Ok(faults)
}
