//! Gives the primitives access to the link emulator.

use hearsay_faults::ActionError;
use hearsay_faults::{Evidence, HarnessResult};

use super::{Machine, harness_error};
use crate::links::{BadLinks, LinkError};

impl Machine {
    /// Runs a step of a fault in the emulator. The inner error explains why this machine has no emulator.
    pub(super) async fn in_emulator(
        &self,
        evidence: &mut Evidence,
        step: impl FnOnce(&mut BadLinks, &mut Evidence) -> Result<(), LinkError> + Send + 'static,
    ) -> HarnessResult<Result<(), ActionError>> {
        self.run_blocking(evidence, move |machine, evidence| match &mut machine.tools.links {
            Ok(links) => step(links, evidence).map(Ok).map_err(harness_error),
            Err(reason) => Ok(Err(reason.clone())),
        })
        .await
    }
}
