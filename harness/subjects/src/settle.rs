//! Waits for the replicas of an eventually consistent system to converge before the final reads.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

/// Polls the nodes every `interval` until they agree, for at most `within`. `read_all` returns each
/// node's value for every key, or `None` for a node that did not respond.
pub(crate) async fn until_equal(
    within: Duration,
    interval: Duration,
    read_all: impl AsyncFn() -> Vec<Option<Vec<Value>>>,
) {
    let equal = async {
        let mut before = None;
        loop {
            let normalize = |values: Option<Vec<Value>>| Some(values?.iter().map(sorted).collect::<Vec<_>>());
            let states: Option<BTreeSet<_>> = read_all().await.into_iter().map(normalize).collect();
            let states = states.filter(|states| states.len() == 1);
            // Require the same result twice, because a write that no node has yet may still be in
            // flight.
            if states.is_some() && states == before {
                return;
            }
            before = states;
            tokio::time::sleep(interval).await;
        }
    };
    // The checker reports any differences that remain after the timeout.
    let _ = tokio::time::timeout(within, equal).await;
}

/// Returns a value's elements in sorted order, because systems return sets in any order.
fn sorted(value: &Value) -> Vec<String> {
    let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    let mut items: Vec<String> = items.iter().map(Value::to_string).collect();
    items.sort_unstable();
    items
}
