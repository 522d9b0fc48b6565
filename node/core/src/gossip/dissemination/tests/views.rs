//! Tests of HyParView's view maintenance: shuffles, swaps, late replies and probes.

use HyParViewMessage::{Disconnect, ForwardJoin, Join, Neighbor, NeighborReply, Shuffle, ShuffleReply};

use super::*;
use crate::api::peer::dissemination::HyParViewMessage;
use crate::api::peer::dissemination::{DisseminationMessage, PlumtreeMessage, Priority};
use crate::config::dissemination::{DisseminationConfig, HyParViewConfig};

const ACCEPTED: HyParViewMessage = NeighborReply { accepted: true, replaced: None };
const REFUSED: HyParViewMessage = NeighborReply { accepted: false, replaced: None };

fn node_with(last: u16, change: impl FnOnce(&mut HyParViewConfig)) -> TestNode {
    let mut config = overlay();
    change(&mut config.hyparview);
    TestNode::new(&config, Planted::NONE).with_neighbors(last)
}

fn ids(nodes: impl IntoIterator<Item = u16>) -> Vec<NodeId> {
    nodes.into_iter().map(NodeId).collect()
}

fn sent(node: &mut TestNode) -> Vec<(u16, HyParViewMessage)> {
    let take = |(to, message): (NodeId, DisseminationMessage)| match message {
        DisseminationMessage::HyParView(message) => Some((to.0, message)),
        _ => None,
    };
    node.take_sent().into_iter().filter_map(take).collect()
}

fn is_passive(node: &TestNode, peer: u16) -> bool {
    node.layer.passive_view().contains(&NodeId(peer))
}

/// Waits for the next request with this priority. Returns the elapsed milliseconds and the
/// recipient.
fn next_request(node: &mut TestNode, priority: Priority) -> (u64, u16) {
    let began = node.now;
    for _ in 0..10_000 {
        node.now = node.layer.next_deadline().expect("shuffles never end");
        node.input(DisseminationInput::Deadline);
        if let Some((to, _)) = sent(node).into_iter().find(|(_, message)| *message == Neighbor { priority }) {
            return (node.now.since_ms(began), to);
        }
    }
    panic!("no peer is asked");
}

#[test]
fn a_shuffle_samples_both_views_and_replaces_the_sent_peers() {
    let mut node = node_with(6, |_| {});
    node.views(2, ShuffleReply { nodes: ids(20..50) });
    node.wait_ms(10_000);
    let [(to, Shuffle { origin: NodeId(1), ttl: 6, nodes })] = &sent(&mut node)[..] else { panic!("no shuffle") };
    let (active, passive) = nodes[1..].split_at(3);
    assert_eq!((nodes[0], passive.len()), (NodeId(1), 4));
    assert!(active.iter().all(|peer| node.layer.peers().contains(*peer) && peer.0 != *to), "{active:?}");
    assert_eq!((node.layer.counters().shuffles_sent, node.layer.state_size()), (1, 4));
    node.views(9, ShuffleReply { nodes: ids(60..64) });
    assert!((60..64).all(|new| is_passive(&node, new)) && !passive.iter().any(|old| is_passive(&node, old.0)));
}

#[test]
fn a_shuffle_walks_on_and_is_answered_where_it_ends() {
    let mut node = node_with(3, |config| config.active_max = 2);
    node.views(2, ShuffleReply { nodes: ids([20]) });
    let shuffle = |origin, ttl| Shuffle { origin: NodeId(origin), ttl, nodes: ids([40]) };
    for (ttl, left) in [(2, 1), (200, 5)] {
        node.views(2, shuffle(40, ttl));
        assert_eq!(sent(&mut node), [(3, shuffle(40, left))]);
    }
    for own_or_nobody in [1, 0] {
        node.views(2, shuffle(own_or_nobody, 1));
        node.views(2, ForwardJoin { node: NodeId(own_or_nobody), ttl: 2 });
        assert_eq!(sent(&mut node), []);
    }
    assert!(!is_passive(&node, 40));
    node.views(9, shuffle(40, 1));
    assert_eq!(sent(&mut node), [(9, Disconnect { alternatives: vec![] }), (40, ShuffleReply { nodes: ids([20]) })]);
    assert!(is_passive(&node, 40));
}

#[test]
fn the_swap_interval_quadruples_each_time() {
    let mut node = node_with(6, |config| config.swap_interval_ms = 1_000);
    node.views(2, ShuffleReply { nodes: ids([20]) });
    for expected in [500..=1_500, 750..=1_250, 3_000..=5_000, 12_000..=20_000, 48_000..=80_000] {
        let (waited, to) = next_request(&mut node, Priority::Swap);
        assert!(expected.contains(&waited), "{waited} ms, not {expected:?}");
        node.views(to, REFUSED);
    }
    assert_eq!(node.layer.counters().swaps, 5);
}

#[test]
fn peers_evicted_by_a_swap_are_introduced() {
    for (replaced, partner) in [(30, 30), (4, 20)] {
        let mut node = node_with(6, |config| config.swap_interval_ms = 1_000);
        node.tree(4, PlumtreeMessage::Prune);
        node.views(2, ShuffleReply { nodes: ids([20]) });
        next_request(&mut node, Priority::Swap);
        node.views(20, NeighborReply { accepted: true, replaced: Some(NodeId(replaced)) });
        let [(4, Disconnect { alternatives })] = &sent(&mut node)[..] else { panic!("the lazy neighbor stays") };
        assert_eq!((alternatives[0], alternatives.len()), (NodeId(partner), 3));
        assert_eq!(links(&node), (vec![2, 3, 5, 6], vec![20]));
    }
}

#[test]
fn a_node_with_free_slots_does_not_swap() {
    let mut node = node_with(4, |config| config.swap_interval_ms = 100);
    node.views(7, Neighbor { priority: Priority::Swap });
    assert_eq!(sent(&mut node), [(7, ACCEPTED)]);
    node.views(2, ShuffleReply { nodes: ids([20]) });
    node.views(20, REFUSED);
    node.wait_ms(900);
    assert_eq!(node.layer.counters().swaps, 0);
}

#[test]
fn an_acceptance_is_declined_if_late_or_the_view_is_full() {
    for is_late in [true, false] {
        let mut node = node_with(5, |_| {});
        node.views(2, ShuffleReply { nodes: ids([20]) });
        node.wait_ms(999);
        assert_eq!(node.layer.asked(), [NodeId(20)]);
        if is_late {
            node.wait_ms(1);
        } else {
            node.views(7, Neighbor { priority: Priority::High });
        }
        assert_eq!(is_passive(&node, 20), !is_late, "a silent peer is forgotten");
        node.take_sent();
        node.views(20, ACCEPTED);
        assert_eq!(sent(&mut node), [(20, Disconnect { alternatives: vec![] })]);
    }
}

#[test]
fn an_evicted_node_asks_the_first_alternative_with_high_priority_if_isolated() {
    let request = |priority| vec![(40, Neighbor { priority })];
    for (last, named, expected) in
        [(3, 40, request(Priority::Low)), (2, 40, request(Priority::High)), (3, 3, vec![]), (3, 1, vec![])]
    {
        let mut node = node_with(last, |_| {});
        node.views(2, Disconnect { alternatives: ids([named]) });
        assert_eq!(sent(&mut node), expected, "n{named} is named");
    }
}

#[test]
fn a_node_alone_joins_at_one_contact_after_the_other() {
    let mut config = overlay();
    config.hyparview.contacts = ids([8, 9]);
    let mut node = TestNode::new(&config, Planted::NONE);
    let [(first, Join)] = sent(&mut node)[..] else { panic!("the node joins once") };
    node.lose_link(first);
    let other = 8 + 9 - first;
    assert_eq!(sent(&mut node), [(other, Join)]);
    assert_eq!((node.layer.counters().joins_sent, node.layer.state_size()), (2, 4), "one asked, two tried, one lost");
    node.views(other, ACCEPTED);
    assert_eq!(next_request(&mut node, Priority::High).1, first, "the lost peer may be in a separate overlay");
}

#[test]
fn a_lost_peer_is_probed_half_as_often_each_time_down_to_an_eighth() {
    let mut node = node_with(6, |_| {});
    node.wait_ms(20_000);
    node.lose_link(3);
    for expected in [5_000..=15_000, 20_000..=25_000, 40_000..=50_000, 80_000..=100_000, 80_000..=100_000] {
        let (waited, to) = next_request(&mut node, Priority::High);
        assert!(to == 3 && expected.contains(&waited), "n{to} after {waited} ms, not {expected:?}");
    }
    let counters = node.layer.counters();
    assert_eq!((counters.probes_sent, counters.neighbours_lost), (5, 1));
}

#[test]
fn sixteen_lost_peers_are_remembered() {
    let mut node = node_with(3, |_| {});
    for peer in 20..40 {
        node.views(peer, Neighbor { priority: Priority::Low });
        node.lose_link(peer);
    }
    let probed: Vec<u16> = (0..17).map(|_| next_request(&mut node, Priority::High).1).collect();
    assert_eq!(probed, (24..40).chain([24]).collect::<Vec<_>>());
}

#[test]
fn a_full_view_counts_refusals_and_evictions() {
    let mut node = node_with(6, |_| {});
    node.views(7, Neighbor { priority: Priority::Low });
    node.views(2, Neighbor { priority: Priority::Low });
    assert_eq!(sent(&mut node), [(7, REFUSED), (2, ACCEPTED)]);
    node.views(8, Join);
    let counters = node.layer.counters();
    assert_eq!((counters.neighbors_refused, counters.evictions, counters.joins_received), (1, 1, 1));
}

#[test]
fn an_isolated_node_sends_one_high_priority_request() {
    let mut node = node_with(2, |_| {});
    node.views(2, ShuffleReply { nodes: ids(20..30) });
    node.lose_link(2);
    let asked = sent(&mut node);
    let count = |priority| asked.iter().filter(|(_, message)| *message == Neighbor { priority }).count();
    assert_eq!([count(Priority::High), count(Priority::Low)], [1, 4]);
}

#[test]
fn a_newcomer_is_remembered_at_one_step_of_its_walk() {
    for ttl in [2, 3, 4] {
        let mut node = node_with(4, |_| {});
        node.views(2, ForwardJoin { node: NodeId(40), ttl });
        assert_eq!(is_passive(&node, 40), ttl == 3);
    }
}

#[test]
fn a_neighbour_that_accepts_once_more_stays_one() {
    let mut node = node_with(3, |_| {});
    node.views(2, ACCEPTED);
    assert_eq!((sent(&mut node), node.layer.peers().contains(NodeId(2))), (vec![], true));
}

#[test]
fn the_next_candidate_is_asked_when_a_request_times_out() {
    let mut node = node_with(6, |config| config.replenish_interval_ms = 5_000);
    node.views(2, ShuffleReply { nodes: ids(20..30) });
    node.lose_link(3);
    node.take_sent();
    assert_eq!(next_request(&mut node, Priority::Low).0, 1_000);
}

#[test]
fn a_node_evicted_with_alternatives_searches_immediately() {
    let mut node = node_with(6, |_| {});
    node.views(2, ShuffleReply { nodes: ids(20..30) });
    node.views(6, Disconnect { alternatives: ids([40]) });
    node.take_sent();
    node.views(40, REFUSED);
    assert!(matches!(sent(&mut node)[..], [(20..30, Neighbor { .. })]));
}

#[test]
fn views_may_be_as_large_as_their_limits() {
    for (active_max, passive_max, is_good) in [(64, 64, true), (65, 99, false), (5, 1_000, true), (5, 1_001, false)] {
        let hyparview = HyParViewConfig { active_max, passive_max, ..HyParViewConfig::default() };
        assert_eq!(DisseminationConfig { hyparview, ..overlay() }.validate().is_ok(), is_good);
    }
}

#[test]
fn a_lost_peer_is_probed_again_and_again_and_a_contact_that_is_a_neighbour_never() {
    let mut node = node_with(6, |config| config.contacts = ids([2]));
    node.lose_link(3);
    node.views(7, Neighbor { priority: Priority::High });
    node.wait_ms(300_000);
    assert!(node.layer.counters().probes_sent >= 3);

    let mut node = node_with(6, |config| config.contacts = ids([1, 2]));
    node.wait_ms(300_000);
    assert_eq!(node.layer.counters().probes_sent, 0);
}
