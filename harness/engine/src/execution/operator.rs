//! Runs the repair command of a subject whenever its replicas must agree, as an operator would.

use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::ActionError;
use hearsay_faults::Step;

use super::pending_work::{Unfinished, await_rest};
use super::{Context, Deadline, Execution, Pauses, Stop};
use crate::record::facts::HINTS;
use crate::record::{ProblemKind, RunOutcome, seconds};
use crate::schedule::{HINTS_DRAINED, examines_end, list};

/// The pause after a failed command. The nodes may not have noticed yet that their peers are back.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The last failure of a repair command.
#[derive(Clone, Debug, thiserror::Error)]
#[error("the repair of {node} did not succeed: {}", .description.trim_end_matches('.'))]
pub(super) struct RepairError {
    node: NodeId,
    description: String,
}

/// Returns the name of a node's repair command.
fn command_of(context: Context<'_>, node: NodeId) -> Option<String> {
    context.plan.subject.as_ref()?.for_node(node).repair_command().map(str::to_owned)
}

/// Repairs some nodes in turn, because concurrent repairs can conflict. The command of each node is repeated for up to
/// `limit` nanoseconds until it succeeds.
pub(super) async fn repair(context: Context<'_>, nodes: &[NodeId], limit: u64) -> Result<(), RepairError> {
    for &node in nodes {
        let Some(name) = command_of(context, node) else { continue };
        let deadline = Deadline::after(context.environment, limit);
        let round = async |_| match context.environment.primitives().run_fault_command(node, &name, Step::Inject).await
        {
            Some(Err(ActionError(description))) => {
                deadline.has_passed().then_some(Err(RepairError { node, description }))
            }
            _ => Some(Ok(())),
        };
        deadline.poll(Pauses::Every(RETRY_DELAY), round).await?;
    }
    Ok(())
}

/// Gives every write all of its replicas, as far as the subject offers a way to do that. No fault may be active.
pub(super) async fn restore_copies(context: Context<'_>, limit: u64) -> Result<(), RepairError> {
    repair(context, &context.probe.members(), limit).await?;
    // Work that never ends is reported at the end of the run.
    let _ = await_rest(context, limit, |_| false).await;
    Ok(())
}

impl Execution<'_> {
    /// Runs the repairs after the workload, and waits for the pending work. Returns the time from which the replicas get
    /// `converge_within` to agree.
    pub(super) async fn bring_to_rest(&self, outcome: &mut RunOutcome) -> Result<u64, Stop> {
        let context = self.context();
        if !examines_end(self.plan) {
            return Ok(self.now());
        }

        let mut nodes = self.probe.members();
        nodes.retain(|node| command_of(context, *node).is_some());
        if !nodes.is_empty() {
            self.environment.phase("repairing the replicas", None);
            let began = self.now();
            if let Err(error) = self.unless_ended(repair(context, &nodes, self.limit())).await? {
                outcome.problem_at(self.now(), ProblemKind::HealNotProven, format!("after the workload, {error}"));
                // A check would mistake the missing repair for a violation.
                return Err(Stop::Ended);
            }
            let took = seconds(self.now() - began);
            outcome
                .notes
                .push(format!("after the workload, the repair command ran on {} in {took}", list(nodes.iter())));
        }

        let began = self.now();
        if self.plan.abilities().reports_pending_work {
            let limit = Duration::from_millis(self.plan.phases.converge_within_ms);
            self.environment.phase("waiting for pending work", Some(limit));
            let has_model = |name: &str| name == HINTS && self.plan.expect.contains_key(HINTS_DRAINED);
            if let Err(unfinished) = self.unless_ended(await_rest(context, limit.as_nanos() as u64, has_model)).await? {
                let help = match unfinished {
                    Unfinished::Work { .. } => "if the system needs longer, raise `phases.converge_within`",
                    Unfinished::Unreported { .. } => "the client program must answer the operation `pending`",
                };
                outcome.problem_at(
                    self.now(),
                    ProblemKind::HealNotProven,
                    format!("the replicas may still change: {unfinished}; {help}"),
                );
                // A check would mistake the unfinished work for a violation.
                return Err(Stop::Ended);
            }
        }
        Ok(began)
    }
}
