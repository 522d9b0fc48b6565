//! Keeps the clients away from a subject's spare nodes until they are ready.
//!
//! A node that has not joined yet may answer as an empty cluster of its own. Hearsay's own nodes refuse such requests.

use std::time::Duration;

use super::Context;

const INTERVAL: Duration = Duration::from_millis(100);

/// Checks the spare nodes that have started, until each has passed its readiness checks once.
pub(super) async fn admit_spares(Context { plan, environment, probe }: Context<'_>) {
    let Some(pace) = environment.pace() else { return };
    let checks = async {
        loop {
            let unready = pace.state().unready.clone();
            if unready.is_empty() {
                return;
            }
            for node in unready.into_iter().filter(|node| environment.runs(*node)) {
                if environment.primitives().reach(node).await.is_ok() {
                    pace.state().unready.remove(&node);
                    // An interruption excuses only the exit of a node that has yet to join. The node exists, so this
                    // cannot fail.
                    if !plan.interruptions.is_empty() {
                        let _ = environment.primitives().may_end(node, false);
                    }
                    pace.state().revisits.note_return(node, environment.now());
                }
            }
            environment.primitives().sleep(INTERVAL).await;
        }
    };
    // A check can take seconds, in which the members may change.
    let substitutes = async {
        loop {
            pace.state().servers =
                Vec::from_iter(probe.members().into_iter().filter(|node| plan.serves_clients(*node)));
            environment.primitives().sleep(INTERVAL).await;
        }
    };
    super::alongside(substitutes, checks).await;
}
