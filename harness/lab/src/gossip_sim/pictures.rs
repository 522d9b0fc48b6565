//! Renders two kinds of SVG documents: line plots, and diagrams of an overlay.
//!
//! An *overlay* is the graph of the links between gossip nodes. The *broadcast tree* is the subset
//! of those links on which Plumtree sends complete messages, which it calls *eager* links. A
//! *component* is a set of nodes that are connected to each other.
//!
//! - [`plots`] renders line plots.
//! - [`moment`] takes a snapshot of an overlay, which is a [`Moment`].
//! - [`places`] computes the position of each node in a diagram.
//! - [`strip`] renders several snapshots in a row, to show how the overlay changes over time.

use std::collections::BTreeMap;
use std::f64::consts::TAU;

use hearsay_core::NodeId;
use hearsay_core::dissemination::MessageId;
use hearsay_support::svg::{self, Panel, px};
use maud::{Html, html};

use crate::gossip_sim::{World, components_of};

/// A palette that is distinguishable with common color blindness (Okabe and Ito).
const COLORS: [&str; 7] = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#6b4e9e"];

/// One data series of a plot.
#[derive(Clone, Debug)]
pub struct Line {
    /// The name in the legend.
    pub name: String,
    /// The points, in ascending order of x.
    pub points: Vec<(f64, f64)>,
}

/// A line plot.
#[derive(Clone, Debug)]
pub struct Plot {
    /// The title above the plot.
    pub title: String,
    /// The label of the x axis.
    pub x: String,
    /// The label of the y axis.
    pub y: String,
    /// Whether the x axis is logarithmic.
    pub log_x: bool,
    /// The data series.
    pub lines: Vec<Line>,
}

/// The width and height of one plot with its labels, in pixels.
const PANEL: (f64, f64) = (480.0, 360.0);
/// The left edge, top edge, width and height of the data area within a panel, in pixels.
const PLOT_AREA: (f64, f64, f64, f64) = (64.0, 44.0, 380.0, 250.0);

/// Renders plots side by side as one SVG document.
pub fn plots(plots: &[Plot]) -> String {
    render_plots(plots, false)
}

/// Renders plots like [`plots`], but with logarithmic y axes that start at 1.
pub fn logarithmic_plots(plots: &[Plot]) -> String {
    render_plots(plots, true)
}

fn render_plots(plots: &[Plot], log_y: bool) -> String {
    let panels = html! {
        @for (number, plot) in plots.iter().enumerate() {
            g transform={ "translate(" (PANEL.0 * number as f64) " 0)" } { (render_plot(plot, log_y)) }
        }
    };
    let titles: Vec<&str> = plots.iter().map(|plot| plot.title.as_str()).collect();
    svg_document(&titles.join("; "), PANEL.0 * plots.len() as f64, PANEL.1, &panels)
}

/// Wraps `body` in an SVG document of the given size in pixels.
fn svg_document(title: &str, width: f64, height: f64, body: &Html) -> String {
    svg::picture(title, &[Panel { width, height, body: html! { g font-size="12" { (body) } } }])
}

/// Renders a text label. `anchor` is its SVG `text-anchor`.
fn render_label(x: f64, y: f64, anchor: &str, label: &str) -> Html {
    html! { text x=(px(x)) y=(px(y)) text-anchor=(anchor) { (label) } }
}

/// Returns a round tick interval that divides `range` into about five steps.
fn tick_interval(range: f64) -> f64 {
    let rough = (range / 5.0).max(1e-9);
    let power_of_ten = 10_f64.powf(rough.log10().floor());
    [1.0, 2.0, 5.0, 10.0].into_iter().map(|factor| factor * power_of_ten).find(|step| *step >= rough).unwrap_or(rough)
}

/// Renders the axes, grid, lines and legend of one plot.
fn render_plot(plot: &Plot, log_y: bool) -> Html {
    let (left, top, width, height) = PLOT_AREA;
    let scale = |x: f64| if plot.log_x { x.max(1e-9).log10() } else { x };
    let all = || plot.lines.iter().flat_map(|line| line.points.iter());
    let min_x = all().map(|(x, _)| scale(*x)).fold(f64::INFINITY, f64::min);
    let max_x = all().map(|(x, _)| scale(*x)).fold(f64::NEG_INFINITY, f64::max);

    let scale_y = |y: f64| if log_y { y.max(1.0).log10() } else { y };
    let max_y = all().map(|(_, y)| scale_y(*y)).fold(0.0, f64::max).max(1e-9);
    // A logarithmic axis has one more step, which leaves space for the legend.
    let (max_y, y_step) = if log_y { (max_y + 1.0, 1.0) } else { (max_y, tick_interval(max_y)) };
    let y_label = |tick: f64| if log_y { format!("1e{tick}") } else { ((tick * 1e6).round() / 1e6).to_string() };
    let y_steps = (max_y / y_step - 1e-9).ceil() as u32;
    let max_y = f64::from(y_steps) * y_step;

    let to_x = |x: f64| px(left + (scale(x) - min_x) / (max_x - min_x).max(1e-9) * width);
    let to_y = |y: f64| px(top + height - y / max_y * height);
    let ticks: Vec<f64> = if plot.log_x {
        let first = min_x.ceil() as i32;
        let last = max_x.floor() as i32;
        (first..=last).map(|power| 10_f64.powi(power)).collect()
    } else {
        let x_step = tick_interval(max_x - min_x);
        (0..=20).map(|number| f64::from(number) * x_step).filter(|x| *x >= min_x && *x <= max_x).collect()
    };

    let path = |line: &Line| {
        let points: Vec<String> =
            line.points.iter().map(|(x, y)| format!("{} {}", to_x(*x), to_y(scale_y(*y)))).collect();
        format!("M{}", points.join("L"))
    };
    // Place the legend where lines rarely go: bottom right for growth curves, and top left for
    // logarithmic plots, whose lines diverge on the right.
    let legend_position = |number: usize| match plot.log_x {
        true => (left + 14.0, top + 14.0 + 17.0 * number as f64),
        false => (left + width - 110.0, top + height - 14.0 - 17.0 * (plot.lines.len() - 1 - number) as f64),
    };

    html! {
        (render_label(left + width / 2.0, 24.0, "middle", &plot.title))
        (render_label(left + width / 2.0, top + height + 40.0, "middle", &plot.x))
        text transform={ "translate(16 " (top + height / 2.0) ") rotate(-90)" } text-anchor="middle" { (plot.y) }
        @for tick in (0..=y_steps).map(|number| f64::from(number) * y_step) {
            path d={ "M" (left) " " (to_y(tick)) "h" (width) } stroke="#ddd" {}
            (render_label(left - 6.0, to_y(tick) + 4.0, "end", &y_label(tick)))
        }
        @for x in ticks {
            path d={ "M" (to_x(x)) " " (top + height) "v5" } stroke="#222" {}
            (render_label(to_x(x), top + height + 19.0, "middle", &x.to_string()))
        }
        path d={ "M" (left) " " (top) "v" (height) "h" (width) } stroke="#222" fill="none" {}
        @for (number, line) in plot.lines.iter().enumerate() {
            @let color = COLORS[number % COLORS.len()];
            @let (x, y) = legend_position(number);
            path d=(path(line)) stroke=(color) stroke-width="2" fill="none" {}
            path d={ "M" (x) " " (y - 4.0) "h22" } stroke=(color) stroke-width="3" {}
            (render_label(x + 28.0, y, "start", &line.name))
        }
    }
}

/// The largest number of nodes that are drawn on a single circle with labels.
const LABELED_NODES_MAX: usize = 30;

/// A snapshot of an overlay.
#[derive(Clone, Debug)]
pub struct Moment {
    /// The title above the diagram.
    pub title: String,
    /// The caption below the diagram.
    pub note: String,
    /// The component number of each running node.
    component: BTreeMap<NodeId, usize>,
    /// The links, in ascending order of their node IDs.
    links: Vec<Link>,
}

/// An undirected link in a snapshot.
#[derive(Clone, Debug)]
struct Link {
    /// The node with the smaller ID.
    low: NodeId,
    /// The node with the larger ID.
    high: NodeId,
    /// Whether the link is in the broadcast tree.
    eager: bool,
    /// Whether both nodes are running.
    alive: bool,
}

/// Takes a snapshot of the overlay of `world`.
pub fn moment(world: &World, title: &str) -> Moment {
    let view = |node: &NodeId| {
        let layer = world.layer(*node)?;
        let eager = layer.links().map_or(&[][..], |(eager, _)| eager);
        Some((*node, layer.peers().iter().map(|peer| (peer, eager.contains(&peer))).collect()))
    };
    moment_of(&world.members().iter().filter_map(view).collect(), title)
}

/// The neighbors of each running node, each with whether the link is in the broadcast tree.
pub type Views = BTreeMap<NodeId, Vec<(NodeId, bool)>>;

/// Builds a snapshot from the views of the nodes, which are numbered from 1.
pub fn moment_of(views: &Views, title: &str) -> Moment {
    let last = views.keys().next_back().map_or(0, |node| usize::from(node.0));
    let mut peers = vec![None; last];
    for (node, view) in views {
        peers[usize::from(node.0) - 1] = Some(view.iter().map(|(peer, _)| *peer).collect::<Vec<NodeId>>());
    }
    let component_numbers = components_of(&peers.iter().map(Option::as_deref).collect::<Vec<_>>());
    let component: BTreeMap<NodeId, usize> =
        views.keys().filter_map(|node| Some((*node, component_numbers[usize::from(node.0) - 1]?))).collect();
    let mut links: BTreeMap<(NodeId, NodeId), Link> = BTreeMap::new();
    for (&node, view) in views {
        for &(peer, eager) in view {
            let low = node.min(peer);
            let high = node.max(peer);
            let link = links.entry((low, high)).or_insert(Link { low, high, eager: false, alive: false });
            link.eager |= eager;
            link.alive = views.contains_key(&peer);
        }
    }
    let links: Vec<Link> = links.into_values().collect();
    let component_count = component_numbers.iter().flatten().max().map_or(0, |last| last + 1);
    let dead = links.iter().filter(|link| !link.alive).count();
    let note = format!(
        "{} nodes, {} links, {dead} dead, {component_count} component{}",
        component.len(),
        links.len() - dead,
        if component_count == 1 { "" } else { "s" }
    );
    Moment { title: title.to_owned(), note, component, links }
}

/// Computes node positions from the tree along which broadcast `id` spread. Each position
/// is an (x, y) pair within the unit circle.
///
/// A node's distance from the center is its hop count, and each subtree has its own sector. Nodes
/// that the broadcast did not reach are placed on the outside.
pub fn places(world: &World, id: MessageId) -> BTreeMap<NodeId, (f64, f64)> {
    let source = |node: &NodeId| (*node, world.layer(*node).and_then(|layer| Some(layer.log().held(id)?.from)));
    places_of(&world.members().iter().map(source).collect(), id.origin)
}

/// Computes node positions like [`places`], from the parent of each node in a broadcast tree. In
/// `parents`, `None` is a node that was not reached, and `Some(None)` is the origin.
///
/// A small cluster is placed on one circle, in tree order. On concentric rings, three nodes would
/// often be collinear and their links would overlap.
pub fn places_of(parents: &BTreeMap<NodeId, Option<Option<NodeId>>>, origin: NodeId) -> BTreeMap<NodeId, (f64, f64)> {
    if parents.len() <= LABELED_NODES_MAX {
        return place_on_circle(parents, origin);
    }

    let mut children: BTreeMap<NodeId, Vec<NodeId>> = BTreeMap::new();
    let mut outside = Vec::new();
    for (node, source) in parents {
        match source {
            Some(Some(parent)) => children.entry(*parent).or_default().push(*node),
            Some(None) => {}
            None => outside.push(*node),
        }
    }

    // Count the leaves below each node, visiting the tree in reverse breadth-first order.
    let mut leaf_counts: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut order = vec![origin];
    let mut next = 0;
    while let Some(node) = order.get(next).copied() {
        order.extend(children.get(&node).into_iter().flatten());
        next += 1;
    }
    for node in order.iter().rev() {
        let leaf_count = children.get(node).map_or(1, |below| below.iter().map(|child| leaf_counts[child]).sum());
        leaf_counts.insert(*node, leaf_count);
    }

    // Give each node a sector, as (ring number, start angle, angular width). Children divide their
    // parent's sector in proportion to their leaf counts.
    let mut sectors = BTreeMap::from([(origin, (0.0, 0.0, TAU))]);
    for node in &order {
        let (ring, mut angle, width) = sectors[node];
        for child in children.get(node).into_iter().flatten() {
            let share = width * leaf_counts[child] as f64 / leaf_counts[node] as f64;
            sectors.insert(*child, (ring + 1.0, angle, share));
            angle += share;
        }
    }

    // A node whose path to the origin is no longer known also goes on the outside.
    outside.extend(parents.keys().filter(|node| !sectors.contains_key(node) && parents[node].is_some()));
    let rings = sectors.values().map(|(ring, ..)| *ring).fold(1.0, f64::max);
    let count = outside.len().max(1) as f64;
    let outer_positions = outside.into_iter().enumerate().map(|(number, node)| {
        let angle = TAU * number as f64 / count;
        (node, (angle.cos(), angle.sin()))
    });
    let tree_positions = sectors.into_iter().map(|(node, (ring, angle, width))| {
        let radius = 0.92 * ring / rings;
        let angle = angle + width / 2.0;
        (node, (radius * angle.cos(), radius * angle.sin()))
    });
    tree_positions.chain(outer_positions).collect()
}

/// Places the nodes on a circle in depth-first order of the broadcast tree.
fn place_on_circle(parents: &BTreeMap<NodeId, Option<Option<NodeId>>>, origin: NodeId) -> BTreeMap<NodeId, (f64, f64)> {
    let mut order = Vec::new();
    let mut stack = vec![origin];
    while let Some(node) = stack.pop() {
        if !parents.contains_key(&node) || order.contains(&node) {
            continue;
        }
        order.push(node);
        stack.extend(parents.iter().rev().filter(|(_, source)| **source == Some(Some(node))).map(|(child, _)| *child));
    }
    let rest: Vec<NodeId> = parents.keys().copied().filter(|node| !order.contains(node)).collect();
    order.extend(rest);
    let count = order.len().max(1) as f64;
    let place = |(number, node): (usize, NodeId)| {
        let angle = TAU * (number as f64 / count - 0.25);
        (node, (0.92 * angle.cos(), 0.92 * angle.sin()))
    };
    order.into_iter().enumerate().map(place).collect()
}

/// Renders snapshots side by side as one SVG document.
///
/// Nodes are colored by component, and dead nodes are crosses. Links in the broadcast tree are
/// thick, other links are thin, and links to dead nodes are dashed and red.
pub fn strip(moments: &[Moment], places: &BTreeMap<NodeId, (f64, f64)>) -> String {
    const SIDE: f64 = 460.0;
    let panels = html! {
        @for (number, moment) in moments.iter().enumerate() {
            g transform={ "translate(" (SIDE * (number as f64 + 0.5)) " 0)" } {
                (render_label(0.0, 22.0, "middle", &moment.title))
                (render_label(0.0, SIDE + 56.0, "middle", &moment.note))
                g transform={ "translate(0 " (34.0 + SIDE / 2.0) ")" } { (render_snapshot(moment, places, SIDE / 2.0 - 14.0)) }
            }
        }
    };
    svg_document("The overlay over time", SIDE * moments.len() as f64, SIDE + 70.0, &panels)
}

/// Renders one snapshot, centered on (0, 0). `radius` scales the node positions to pixels.
fn render_snapshot(moment: &Moment, places: &BTreeMap<NodeId, (f64, f64)>, radius: f64) -> Html {
    let is_labeled = places.len() <= LABELED_NODES_MAX;
    let position_of = |node: &NodeId| {
        let (x, y) = places.get(node).copied().unwrap_or((1.0, 1.0));
        (px(x * radius), px(y * radius))
    };

    // Draw the tree links last, so that they are on top.
    let mut links = moment.links.clone();
    links.sort_by_key(|link| (link.alive && link.eager, !link.alive, link.low, link.high));

    // The color and stroke width of a link.
    let style = |eager, alive| match (alive, eager) {
        (false, _) => ("#d00000", "1"),
        (true, true) => ("#333", "1.6"),
        (true, false) if is_labeled => ("#999", "1"),
        (true, false) => ("#ccc", "0.6"),
    };

    html! {
        @for Link { low, high, eager, alive } in &links {
            @let (x1, y1) = position_of(low);
            @let (x2, y2) = position_of(high);
            @let (color, width) = style(*eager, *alive);
            path d={ "M" (x1) " " (y1) "L" (x2) " " (y2) } stroke=(color) stroke-width=(width)
                stroke-dasharray=[(!alive).then_some("3 3")] {}
        }
        @for node in places.keys() {
            @let (x, y) = position_of(node);
            // The label goes outside the circle, where there are no links.
            @if is_labeled { (render_label(x * 1.06, y * 1.06 + 4.0, "middle", &node.to_string())) }
            @if let Some(component) = moment.component.get(node) {
                circle cx=(x) cy=(y) r="4" fill=(COLORS[component % COLORS.len()]) { title { (node) } }
            } @else {
                path d={ "M" (x - 3.0) " " (y - 3.0) "l6 6m0 -6l-6 6" } stroke="#999" stroke-width="1.5" { title { (node) ", dead" } }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gossip_sim::scenarios::{grown, kill_share};

    #[test]
    fn a_strip_shows_every_node_and_marks_what_is_dead() {
        let mut world = grown(30, 1, 30_000);
        let id = world.publish(NodeId(1), 8);
        world.run_ms(2_000);
        let places = places(&world, id);
        assert_eq!(places.len(), 30);
        let before = moment(&world, "before");
        kill_share(&mut world, 0.2);
        let after = moment(&world, "after");
        let diagram = strip(&[before, after], &places);
        assert_eq!(diagram.matches("<circle").count(), 30 + 24);
        assert_eq!(diagram.matches(", dead</title>").count(), 6);
        assert!(diagram.contains("stroke-dasharray") && diagram.ends_with("</svg>\n"));
    }

    #[test]
    fn a_small_cluster_is_spread_on_a_circle_with_labels() {
        let node = NodeId;
        // A chain of five nodes, and two nodes that were not reached.
        let mut parents: BTreeMap<NodeId, Option<Option<NodeId>>> =
            (2..=5).map(|n| (node(n), Some(Some(node(n - 1))))).collect();
        parents.extend([(node(1), Some(None)), (node(6), None), (node(7), None)]);
        let places = places_of(&parents, node(1));
        assert_eq!(places.len(), 7);
        let all: Vec<(f64, f64)> = places.values().copied().collect();
        for (one, (x1, y1)) in all.iter().enumerate() {
            assert!((x1.hypot(*y1) - 0.92).abs() < 1e-9, "the node is on the circle");
            assert!(all[..one].iter().all(|(x, y)| (x - x1).hypot(y - y1) > 0.3), "the nodes do not overlap");
        }
        let views = parents.keys().map(|node| (*node, Vec::new())).collect();
        let diagram = strip(&[moment_of(&views, "now")], &places);
        assert!((1..=7).all(|n| diagram.contains(&format!(">n{n}</text>"))), "{diagram}");
    }

    #[test]
    fn a_plot_has_a_line_and_a_legend_entry_for_each_series() {
        let line = |name: &str| Line { name: name.to_owned(), points: vec![(1.0, 0.5), (10.0, 2.0), (100.0, 3.0)] };
        let plot = Plot {
            title: "t".into(),
            x: "x".into(),
            y: "y".into(),
            log_x: true,
            lines: vec![line("a < b"), line("c")],
        };
        let diagram = plots(&[plot]);
        assert_eq!(diagram.matches("stroke-width=\"2\"").count(), 2);
        assert!(diagram.contains("a &lt; b") && diagram.contains(">100<"));
    }
}
