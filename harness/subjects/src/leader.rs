//! Finds the leader of a subject from the answers of its nodes.
//!
//! A deposed leader may still name itself, and a paused node does not answer. The leader is
//! therefore the node that most nodes name.

use std::collections::BTreeMap;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use hearsay_core::NodeId;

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

    #[test]
    fn a_majority_outvotes_a_deposed_leader_and_needs_no_answer_from_a_paused_node() {
        let deposed = |node| async move { Some(if node == NodeId(12) { "n12" } else { "n2" }.to_owned()) };
        assert_eq!(elect(&members(), deposed).now_or_never(), Some(Some(NodeId(2))));
        let paused =
            |node| async move { if node == NodeId(1) { std::future::pending().await } else { Some("n2".into()) } };
        assert_eq!(elect(&members(), paused).now_or_never(), Some(Some(NodeId(2))));
    }
}
