//! Graph metrics of an overlay: components, degrees, clustering, path lengths and symmetry.

use hearsay_core::NodeId;
use hearsay_core::dissemination::Peers;

use crate::gossip_sim::World;

/// The graph metrics of an overlay, computed over its running nodes.
#[derive(Clone, Debug, Default)]
pub struct Shape {
    /// The number of running nodes.
    pub nodes: usize,
    /// The sizes of the connected components, largest first.
    pub components: Vec<usize>,
    /// The smallest number of neighbors of a node.
    pub degree_min: usize,
    /// The largest number of neighbors of a node.
    pub degree_max: usize,
    /// The mean number of neighbors.
    pub degree_mean: f64,
    /// The number of links that only one side knows, including links to dead nodes.
    pub one_sided: usize,
    /// The mean clustering coefficient.
    pub clustering: f64,
    /// The mean shortest path length from about 32 sampled nodes to all nodes that they reach.
    pub path_mean: f64,
}

/// Returns the active view of each node by node index, or `None` if the node is not running.
fn active_views(world: &World) -> Vec<Option<&[NodeId]>> {
    world
        .members()
        .iter()
        .map(|node| {
            world.layer(*node).map(|layer| match layer.peers() {
                Peers::View(view) => view,
                Peers::All { members, .. } => members,
            })
        })
        .collect()
}

fn node_index(node: NodeId) -> usize {
    usize::from(node.0) - 1
}

/// Returns the component number of each node by node index, or `None` if it is not running.
///
/// Components are numbered from 0, largest first. A link counts if both nodes are running and at
/// least one of them knows it.
pub fn components(world: &World) -> Vec<Option<usize>> {
    components_of(&active_views(world))
}

/// Computes [`components`] from the views of nodes 1, 2, and so on, using union-find.
pub fn components_of(views: &[Option<&[NodeId]>]) -> Vec<Option<usize>> {
    let mut parent: Vec<usize> = (0..views.len()).collect();
    fn root(parent: &mut [usize], mut node: usize) -> usize {
        while parent[node] != node {
            parent[node] = parent[parent[node]];
            node = parent[node];
        }
        node
    }
    for (node, view) in views.iter().enumerate() {
        for peer in view.iter().copied().flatten() {
            if views.get(node_index(*peer)).is_some_and(Option::is_some) {
                let a = root(&mut parent, node);
                let b = root(&mut parent, node_index(*peer));
                parent[a.max(b)] = a.min(b);
            }
        }
    }
    let roots: Vec<Option<usize>> =
        (0..views.len()).map(|node| views[node].is_some().then(|| root(&mut parent, node))).collect();
    let mut sizes = vec![0; views.len()];
    for root in roots.iter().flatten() {
        sizes[*root] += 1;
    }
    let mut order: Vec<usize> = (0..views.len()).filter(|root| sizes[*root] > 0).collect();
    order.sort_by_key(|root| (std::cmp::Reverse(sizes[*root]), *root));
    let mut rank = vec![0; views.len()];
    for (number, root) in order.iter().enumerate() {
        rank[*root] = number;
    }
    roots.into_iter().map(|root| root.map(|root| rank[root])).collect()
}

/// Returns the current graph metrics of the overlay.
pub fn shape(world: &World) -> Shape {
    let views = active_views(world);
    let numbers = components(world);
    let mut components = vec![0; numbers.iter().flatten().max().map_or(0, |last| last + 1)];
    for number in numbers.iter().flatten() {
        components[*number] += 1;
    }

    let running: Vec<usize> = (0..views.len()).filter(|node| views[*node].is_some()).collect();
    let view = |node: usize| views[node].unwrap_or(&[]);
    let degrees: Vec<usize> = running.iter().map(|node| view(*node).len()).collect();
    let count = running.len().max(1) as f64;

    let mut one_sided = 0;
    let mut clustering = 0.0;
    for &node in &running {
        let own = view(node);
        let links_back =
            |peer: &NodeId| views[node_index(*peer)].is_some_and(|view| view.contains(&world.members()[node]));
        one_sided += own.iter().filter(|peer| !links_back(peer)).count();
        let pairs = own.len() * own.len().saturating_sub(1);
        let linked: usize =
            own.iter().map(|peer| own.iter().filter(|other| view(node_index(*peer)).contains(other)).count()).sum();
        if pairs > 0 {
            clustering += linked as f64 / pairs as f64;
        }
    }

    let mut length = 0_u64;
    let mut paths = 0_u64;
    for source in running.iter().step_by((running.len() / 32).max(1)) {
        let mut distance = vec![u32::MAX; views.len()];
        distance[*source] = 0;
        let mut queue = std::collections::VecDeque::from([*source]);
        while let Some(node) = queue.pop_front() {
            for peer in view(node) {
                let peer = node_index(*peer);
                if views[peer].is_some() && distance[peer] == u32::MAX {
                    distance[peer] = distance[node] + 1;
                    length += u64::from(distance[peer]);
                    paths += 1;
                    queue.push_back(peer);
                }
            }
        }
    }

    Shape {
        nodes: running.len(),
        components,
        degree_min: degrees.iter().copied().min().unwrap_or(0),
        degree_max: degrees.iter().copied().max().unwrap_or(0),
        degree_mean: degrees.iter().sum::<usize>() as f64 / count,
        one_sided,
        clustering: clustering / count,
        path_mean: length as f64 / paths.max(1) as f64,
    }
}
