//! Claim 16: a spanning tree has the fewest messages and is cut by one broken link.

use crate::gossip_sim::ways::{Trouble, spread};

use super::broadcasts::{real_measurement, real_table, table, way};
use crate::claims::{Claim, Figure, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 16,
    sentence: "A spanning tree sends the fewest messages, but one broken link disconnects a whole subtree.",
    run,
};

/// Measures a broadcast over an intact tree and, in the simulator, over a tree with a broken link.
/// `spread` simulates one broadcast; its last argument enables anti-entropy (background repair).
fn run(options: &Options) -> Result<Vec<Section>, String> {
    if options.real {
        let tree = real_measurement(options, "tree")?;
        let fewest = f64::from(tree.nodes) - 1.0;
        let figure = Figure::new(
            16,
            "tree: payloads per broadcast",
            format!("{:.1}", tree.sent),
            &format!("N - 1 = {fewest}"),
            Some((tree.sent - fewest).abs() < 0.05 * fewest),
        );
        let title = format!("Claim 16, {} real nodes, means of {} broadcasts", tree.nodes, tree.broadcasts);
        return Ok(vec![Section { title, measured: real_table(options)?, figures: vec![figure] }]);
    }

    let nodes = options.nodes;
    let intact = spread(way("tree"), nodes, 1, Trouble::None, false);
    let cut = spread(way("tree"), nodes, 1, Trouble::LinkBreaks, false);
    let cut_with_anti_entropy = spread(way("tree"), nodes, 1, Trouble::LinkBreaks, true);
    let plumtree = spread(way("plumtree"), nodes, 1, Trouble::LinkBreaks, false);

    let fewest = u64::from(nodes) - 1;
    let figures = vec![
        Figure::new(
            16,
            "tree: payloads per broadcast",
            intact.sent.to_string(),
            &format!("N - 1 = {fewest}"),
            Some(intact.sent == fewest && intact.missed == 0),
        ),
        Figure::new(
            16,
            "tree, one link cut: nodes missed",
            cut.missed.to_string(),
            &format!("the subtree below the link ({})", cut.behind_link),
            Some(cut.missed == cut.behind_link && cut.missed > 0),
        ),
        Figure::new(
            16,
            "tree, one link cut, anti-entropy every 2 s: nodes missed",
            cut_with_anti_entropy.missed.to_string(),
            "0",
            Some(cut_with_anti_entropy.missed == 0),
        ),
        Figure::new(
            16,
            &format!("plumtree, link to a subtree of {} nodes cut: nodes missed", plumtree.behind_link),
            plumtree.missed.to_string(),
            "0, because Plumtree routes around it",
            Some(plumtree.missed == 0 && plumtree.behind_link > 0),
        ),
    ];

    let rows = [
        ("tree".to_owned(), intact),
        ("tree, one link cut".to_owned(), cut),
        ("tree, one link cut, anti-entropy".to_owned(), cut_with_anti_entropy),
        ("plumtree, one link cut".to_owned(), plumtree),
    ];
    let title = format!("Claim 16, {nodes} nodes, up to four children per node");
    Ok(vec![Section { title, measured: table(&rows), figures }])
}
