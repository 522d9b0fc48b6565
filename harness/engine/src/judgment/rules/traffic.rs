//! Decides whether the drivers sent the nodes enough packets for a pass.

use hearsay_plan::internal::Plan;
use hearsay_support::internal::NS_PER_MS;
use hearsay_workloads::CommandSpec;

use crate::judgment::Run;
use crate::record::{DriverTraffic, Ending, Facts, seconds};

/// A request that was sent this many nanoseconds before a fault can be in flight during the fault.
const IN_FLIGHT: u64 = 1_000_000_000;

fn required_traffic<'a>(spec: &CommandSpec, facts: &'a Facts) -> Option<&'a DriverTraffic> {
    facts.driver_traffic.as_ref().filter(|_| !spec.run.is_empty() && !spec.allows_no_traffic)
}

/// Returns an explanation if no driver ever reached a node.
pub(super) fn no_contact(spec: &CommandSpec, facts: &Facts) -> Option<String> {
    let traffic = required_traffic(spec, facts).filter(|traffic| !traffic.reached_node())?;
    let explanation = if traffic.attempts.overlap(&(0..=u64::MAX)) {
        "No node accepted a connection from a driver. Check the driver's port and the subject's `ready` check."
    } else {
        "No driver sent a packet to a node. A driver must use the name or the address of a node, not `localhost`. If \
         it starts slowly, raise `phases.warmup`. If it needs no network, set `requires_traffic: false`."
    };
    Some(explanation.to_owned())
}

/// Returns an explanation if the drivers were silent during the faults or after them.
pub(super) fn missing_traffic(Run { case, facts, .. }: &Run<'_>, plan: &Plan, spec: &CommandSpec) -> Option<String> {
    let traffic = required_traffic(spec, facts)?;
    let start = case.faults.iter().map(|fault| fault.from).min()?;
    let end = case.faults.iter().map(|fault| fault.to).max()?;

    let during = start.saturating_sub(IN_FLIGHT).min(plan.phases.warmup_ms * NS_PER_MS)..=end;
    if !traffic.attempts.overlap(&during) && !traffic.exchanges.overlap(&during) {
        return Some(format!(
            "No driver contacted a node during the faults, from {} to {}. If the drivers start slowly, raise \
             `phases.warmup`.",
            seconds(start),
            seconds(end)
        ));
    }

    // A driver with a fixed duration can end while a slow node starts. The check then examines the result.
    let has_stopped_driver = facts.programs.iter().any(|exit| exit.ending == Ending::Stopped);
    let after = end..=u64::MAX;
    let kept_trying = !has_stopped_driver && !spec.check.is_empty() && traffic.attempts.overlap(&after);
    (!kept_trying && !traffic.exchanges.overlap(&after)).then(|| {
        format!(
            "No driver reached a node after the last fault ended at {}. Check that the drivers have timeouts, \
             reconnect, and run until they are stopped.",
            seconds(end)
        )
    })
}
