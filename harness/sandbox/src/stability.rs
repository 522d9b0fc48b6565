//! Verifies at the end of a run that the nodes with a restart policy have stopped exiting.

use std::time::Duration;

use futures::future::join_all;
use hearsay_engine::non_members::all_nodes;
use hearsay_engine::report::ProblemKind;
use hearsay_engine::{Deadline, Environment, Pauses, RunOutcome};
use hearsay_plan::Plan;

use crate::overload::nanoseconds;
use crate::process::Nodes;
use crate::process::restarts::STABLE_AFTER_MAX;

/// Enough time for one late exit, and for the next process to become stable.
const TIMEOUT_MIN: Duration = STABLE_AFTER_MAX.saturating_mul(3);

/// Executes a plan, and then watches the nodes that were restarted.
pub(crate) async fn run_and_watch(plan: &Plan, environment: &dyn Environment, nodes: &Nodes) -> RunOutcome {
    let mut outcome = hearsay_engine::run(plan, environment).await;
    // After a failure of the harness, faults may still be active.
    let has_failed = outcome.problems.iter().any(|problem| problem.kind == ProblemKind::Harness);
    if has_failed || outcome.phases.is_empty() || nodes.restarted().is_empty() {
        return outcome;
    }

    let problem = tokio::select! {
        biased;
        () = environment.ended_early() => None,
        problem = watch(plan, environment, nodes) => problem,
    };
    if let Some(message) = problem {
        outcome.problem_at(environment.now(), ProblemKind::HealNotProven, message);
    }
    outcome
}

/// Waits until every restarted node serves, and has clearly outlived its last process that exited. Returns a
/// message if that does not happen.
async fn watch(plan: &Plan, environment: &dyn Environment, nodes: &Nodes) -> Option<String> {
    environment.phase("watching the restarted nodes", None);
    let primitives = environment.primitives();
    let looping = nodes.crash_loops();
    if let Some(first) = looping.first() {
        // A node may exit for as long as another one is slow to recover.
        let others = all_nodes(plan).into_iter().filter(|node| !looping.contains(node) && nodes.is_up(*node));
        let others_serve = join_all(others.map(|node| primitives.reach(node))).await.iter().all(Result::is_ok);
        if others_serve {
            for &node in looping.iter() {
                nodes.report_crash_loop(node);
            }
        }
        return (!others_serve).then(|| format!("{first} kept exiting while another node had not recovered"));
    }

    let limit = TIMEOUT_MIN.max(Duration::from_millis(plan.phases.converge_within_ms));
    let deadline = Deadline::after(environment, nanoseconds(limit));
    let round = async |_| {
        let mut problem = None;
        for (node, is_stable) in nodes.restarted().into_iter().filter(|(node, _)| nodes.is_up(*node)) {
            let state = if is_stable { primitives.reach(node).await } else { Err("it keeps exiting".into()) };
            problem = problem.or(state.err().map(|why| format!("{node} had not recovered from its restart: {why}")));
        }
        (problem.is_none() || deadline.has_passed()).then_some(problem)
    };
    deadline.poll(Pauses::Every(environment.look_interval()), round).await
}
