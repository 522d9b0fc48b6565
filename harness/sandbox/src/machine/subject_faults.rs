//! The primitives that depend on a subject's own commands: custom faults and upgrades.

use hearsay_core::NodeId;
use hearsay_engine::report::VersionSpan;
use hearsay_faults::ActionError;
use hearsay_faults::{HarnessError, HarnessResult, Primitives, Step};
use tokio::sync::watch;

use super::{Machine, lock};
use crate::stop::{Stop, until_ended_early};

const NEEDS_SUBJECT: &str = "only a subject has custom faults and upgrades";

impl Machine {
    /// Makes custom faults and upgrades stop when the run ends early.
    pub(crate) fn with_stop(self, stop: watch::Receiver<Option<Stop>>) -> Machine {
        Machine { stop: Some(stop), ..self }
    }

    pub(super) async fn run_subject_command(
        &self,
        node: NodeId,
        name: &str,
        step: Step,
    ) -> Option<Result<String, ActionError>> {
        let Some(operator) = &self.operator else { return Some(Err(ActionError(format!("{NEEDS_SUBJECT}.")))) };
        let command = operator.run_fault_command(node, name, step)?;
        // A run that ends early still heals its faults.
        let Some(mut stop) = self.stop.clone() else { return Some(command.await) };
        if step != Step::Inject {
            return Some(command.await);
        }
        Some(tokio::select! {
            result = command => result,
            () = until_ended_early(&mut stop) => Err("the run ended before the command did.".into()),
        })
    }

    pub(super) fn switch_to_upgrade(&self, node: NodeId) -> HarnessResult<()> {
        let operator = self.operator.as_ref().ok_or_else(|| HarnessError(NEEDS_SUBJECT.to_owned()))?;
        operator.use_upgrade(node).map_err(|error| HarnessError(error.0))?;
        lock(&self.upgraded_at).entry(node).or_insert(self.now());
        Ok(())
    }

    /// Returns the versions that the nodes ran in a run that ended at `ended`.
    pub(crate) async fn versions(&self, ended: u64) -> Vec<VersionSpan> {
        let Some(operator) = &self.operator else { return Vec::new() };
        let mut spans = Vec::new();
        for node in self.nodes.all().into_iter().filter(|&node| !self.nodes.is_job(node)) {
            let upgraded_at = lock(&self.upgraded_at).get(&node).copied();
            let periods = [(false, 0, upgraded_at.unwrap_or(ended))].into_iter();
            for (upgraded, from, to) in periods.chain(upgraded_at.map(|from| (true, from, ended))) {
                let fallback = if upgraded { "upgraded version" } else { "original version" };
                let version = operator.version(node, upgraded).await.unwrap_or_else(|| fallback.to_owned());
                spans.push(VersionSpan::new(node, version, upgraded, from..to));
            }
        }
        spans
    }
}
