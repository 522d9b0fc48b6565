//! Finds the leader of a subject from the answers of its nodes.
//!
//! A deposed leader may still name itself, and a paused node does not answer. The leader is
//! therefore the node that most nodes name.

use std::collections::BTreeMap;
use std::future::ready;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use hearsay_core::NodeId;
use tokio::time::{Instant, sleep_until, timeout_at};

/// Asks every member, and returns the node with the most votes.
///
/// `ask` returns the text of one node's answer. A majority ends the wait for the other answers.
pub(crate) async fn elect<F>(members: &[(NodeId, String)], ask: impl Fn(NodeId) -> F) -> Option<NodeId>
where
    F: Future<Output = Option<String>>,
{
    let mut answers: FuturesUnordered<F> = members.iter().map(|(node, _)| ask(*node)).collect();
    let mut votes: BTreeMap<NodeId, usize> = BTreeMap::new();
    while let Some(answer) = answers.next().await {
        let Some(leader) = answer.and_then(|answer| named_member(members, &answer)) else { continue };
        let count = votes.entry(leader).or_default();
        *count += 1;
        if 2 * *count > members.len() {
            break;
        }
    }
    votes.into_iter().max_by_key(|(_, count)| *count).map(|(leader, _)| leader)
}

/// Returns the node that claims to lead in the highest term, among the answers that arrive `within`
/// the given time. If there is none, returns the first node that does so before `timeout`.
pub(crate) async fn highest_term<F>(answers: FuturesUnordered<F>, within: Duration, timeout: Duration) -> Option<NodeId>
where
    F: Future<Output = Option<(u64, NodeId)>>,
{
    let began = Instant::now();
    let mut claims = answers.filter_map(ready);
    let prompt: Vec<_> = claims.by_ref().take_until(sleep_until(began + within)).collect().await;

    let (_, leader) = match prompt.into_iter().max() {
        Some(claim) => claim,
        None => timeout_at(began + timeout, claims.next()).await.ok()??,
    };
    Some(leader)
}

/// Returns the first member whose name or address occurs in `answer` as a complete word.
pub(crate) fn named_member(members: &[(NodeId, String)], answer: &str) -> Option<NodeId> {
    let mut words = answer.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '.');
    let member = |word: &str| members.iter().find(|(node, address)| address == word || node.to_string() == word);
    words.find_map(|word| member(word.trim_end_matches('.'))).map(|(node, _)| *node)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    fn members() -> Vec<(NodeId, String)> {
        [1, 2, 12].map(|number| (NodeId(number), format!("10.0.0.{number}"))).into()
    }

    #[test]
    fn an_answer_names_a_node_by_name_or_address() {
        for answer in ["n12\n", "10.0.0.12", "\"10.0.0.12:27017\"", "http://n12:2379", "the leader is n12."] {
            assert_eq!(named_member(&members(), answer), Some(NodeId(12)), "{answer}");
        }
        for answer in ["", "null", "n3", "10.0.0.120", "nn1"] {
            assert_eq!(named_member(&members(), answer), None, "{answer}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_leader_is_awaited_only_if_no_other_node_claims_to_lead() {
        // A node's term is its number.
        for (delays, expected) in [([1, 2], Some(2)), ([1, 5], Some(1)), ([20, 5], Some(2)), ([20, 20], None)] {
            let answers = (1_u16..).zip(delays).map(|(node, seconds)| {
                sleep_until(Instant::now() + Duration::from_secs(seconds))
                    .map(move |()| Some((u64::from(node), NodeId(node))))
            });
            let leader = highest_term(answers.collect(), Duration::from_secs(3), Duration::from_secs(10)).await;
            assert_eq!(leader, expected.map(NodeId), "{delays:?}");
        }
    }

    #[test]
    fn a_majority_outvotes_a_deposed_leader_and_needs_no_answer_from_a_paused_node() {
        let deposed = |node| async move { Some(if node == NodeId(12) { "n12" } else { "n2" }.to_owned()) };
        assert_eq!(elect(&members(), deposed).now_or_never(), Some(Some(NodeId(2))));
        let paused =
            |node| async move { if node == NodeId(1) { std::future::pending().await } else { Some("n2".into()) } };
        assert_eq!(elect(&members(), paused).now_or_never(), Some(Some(NodeId(2))));
    }
}
