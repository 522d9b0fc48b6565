//! Asks the nodes of a subject for their undelivered hints and running transfers, and waits until none are left.
//!
//! Equal replicas are no final state while such work can still change them.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use futures::future::{join_all, select};
use hearsay_checkers::gossip::Item;
use hearsay_core::NodeId;

use super::{Context, Deadline, Pauses};
use crate::record::facts::{HINTS, PendingWork};
use crate::record::{Reply, seconds};
use crate::schedule::{HINTS_DRAINED, Topic};

const INTERVAL: Duration = Duration::from_millis(500);
/// The time that a request gets in addition to the clients' timeout. A client program may have to start.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(5);

/// The reason why a cluster is not known to be at rest.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unfinished {
    #[error("after {}, {node} still reported pending work (`{name}`: {count})", seconds(*.waited))]
    Work { node: NodeId, name: String, count: u64, waited: u64 },
    #[error("{node} did not report its pending work: {reason}")]
    Unreported { node: NodeId, reason: String },
}

/// Polls the nodes that are up, and returns their counts. The facts keep the hints that were seen.
async fn poll(
    Context { plan, environment, probe }: Context<'_>,
) -> Vec<(NodeId, Result<BTreeMap<String, u64>, Unfinished>)> {
    let timeout = Duration::from_millis(plan.workload.client_timeout_ms()) + TIMEOUT_MARGIN;
    let count = |item| if let Item::Value(name, count) = item { Some((name, count)) } else { None };
    let ask = async |node| {
        let counts: BTreeMap<String, u64> = match environment.inspect(node, Topic::PendingWork, &[], timeout).await {
            Reply::Items(items) => items.into_iter().filter_map(count).collect(),
            Reply::Silent(reason) | Reply::Invalid(reason) => {
                return (node, Err(Unfinished::Unreported { node, reason }));
            }
        };
        let mut facts = environment.facts();
        let known: &mut PendingWork = facts.pending_work.entry(node).or_default();
        known.hints_max = known.hints_max.max(counts.get(HINTS).copied().unwrap_or(0));
        (node, Ok(counts))
    };
    join_all(probe.present().into_iter().filter(|node| plan.serves_clients(*node)).map(ask)).await
}

/// Polls the nodes for as long as this future runs, if a model needs to know whether they stored any hints.
pub(super) async fn watch_hints(context @ Context { plan, environment, .. }: Context<'_>) {
    while plan.abilities().reports_pending_work && plan.expect.contains_key(HINTS_DRAINED) {
        poll(context).await;
        environment.primitives().sleep(INTERVAL).await;
    }
}

/// Polls the nodes once, unless a hint is already known. A heal can end the life of a hint between two regular polls.
pub(super) async fn look_for_hints(context @ Context { plan, environment, .. }: Context<'_>) {
    let has_no_hints = environment.facts().pending_work.values().all(|reports| reports.hints_max == 0);
    if plan.abilities().reports_pending_work && has_no_hints {
        // A paused node must not delay the heal for long.
        select(pin!(poll(context)), pin!(environment.primitives().sleep(INTERVAL))).await;
    }
}

/// Waits for at most `limit` nanoseconds until two polls in a row find no work. A command may have returned before
/// its transfers began. `ignores` selects the kinds of work that are no error at the limit.
pub(super) async fn await_rest(
    context: Context<'_>,
    limit: u64,
    ignores: impl Fn(&str) -> bool,
) -> Result<(), Unfinished> {
    let Context { plan, environment, probe } = context;
    if !plan.abilities().reports_pending_work {
        return Ok(());
    }
    // Hints for a lost node are never delivered.
    let has_lost_nodes = !probe.non_members.borrow().lost().is_empty();
    let deadline = Deadline::after(environment, limit);
    let mut was_at_rest = false;
    let round = async |is_late| {
        let mut is_at_rest = true;
        let mut result = Ok(());
        for (node, counts) in poll(context).await {
            let hints = counts.as_ref().ok().and_then(|counts| counts.get(HINTS)).copied();
            environment.facts().pending_work.entry(node).or_default().hints_left = hints;
            let is_pending = |(name, count): &(String, u64)| *count > 0 && !(has_lost_nodes && name == HINTS);
            let pending = counts.map(|counts| Vec::from_iter(counts.into_iter().filter(is_pending)));
            is_at_rest &= pending.as_ref().is_ok_and(Vec::is_empty);
            result = result.and(match pending.map(|pending| pending.into_iter().find(|(name, _)| !ignores(name))) {
                Ok(None) => Ok(()),
                Ok(Some((name, count))) => Err(Unfinished::Work { node, name, count, waited: deadline.elapsed() }),
                Err(unreported) => Err(unreported),
            });
        }
        (is_late || (std::mem::replace(&mut was_at_rest, is_at_rest) && is_at_rest)).then_some(result)
    };
    deadline.poll(Pauses::UpToDeadline(INTERVAL), round).await
}
