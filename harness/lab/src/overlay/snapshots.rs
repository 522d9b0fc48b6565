//! Renders the overlay (the graph of connections between nodes) over time from the nodes' reports,
//! which come from a stored run or a running cluster. A `Moment` is one snapshot in the diagram,
//! and `strip` renders the snapshots in a row.
//!
//! A node without a report is drawn as down. A cluster with full membership has no overlay to draw.

use std::collections::{BTreeMap, BTreeSet};
use std::io::BufRead;
use std::path::Path;

use crate::gossip_sim::pictures::{Moment, Views, moment_of, places_of, strip};
use hearsay_core::dissemination::MessageId;
use hearsay_core::{NodeId, OverlayReport};
use hearsay_engine::store::open_lines;
use serde::Deserialize;

/// The nodes' reports at one time.
#[derive(Clone, Debug, Default)]
pub struct Round {
    /// Nanoseconds since the beginning.
    pub time_ns: u64,
    /// The reports of the running nodes.
    pub reports: BTreeMap<NodeId, OverlayReport>,
}

/// A diagram and its textual summary.
#[derive(Clone, Debug)]
pub struct Drawn {
    /// The SVG document.
    pub picture: String,
    /// A few lines that describe the diagram.
    pub summary: String,
}

/// The reason why a path holds no snapshots of an overlay. The message names the file and the fix.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SnapshotError(String);

/// Reads the rounds from a run's `metrics.jsonl`.
///
/// # Errors
/// Returns an error if the file cannot be read or contains no overlay data.
pub fn stored(path: &Path) -> Result<Vec<Round>, SnapshotError> {
    #[derive(Deserialize)]
    struct Line {
        time: u64,
        overlay: Option<OverlayReport>,
    }

    let file = if path.is_dir() { path.join("metrics.jsonl") } else { path.to_owned() };
    let open = open_lines(&file).map_err(|error| {
        SnapshotError(format!("could not read {}: {error}\nhelp: pass the directory of a stored run", file.display()))
    })?;

    let mut rounds: BTreeMap<u64, Round> = BTreeMap::new();
    let mut lines = (1u64..).zip(open.split(b'\n')).peekable();
    while let Some((number, line)) = lines.next() {
        let line = line
            .map_err(|error| SnapshotError(format!("{}:{number}: could not read the line: {error}", file.display())))?;
        let Line { time, overlay } = match serde_json::from_slice(&line) {
            Ok(read) => read,
            // The last line of a killed run may be truncated.
            Err(_) if lines.peek().is_none() => break,
            Err(error) => {
                return Err(SnapshotError(format!(
                    "{}:{number}: invalid metrics sample: {error}\nhelp: pass the directory of a stored run",
                    file.display()
                )));
            }
        };

        let round = rounds.entry(time).or_default();
        round.time_ns = time;
        round.reports.extend(overlay.map(|report| (report.node, report)));
    }

    if rounds.values().all(|round| round.reports.is_empty()) {
        return Err(SnapshotError(format!(
            "{} contains no overlay data\nhelp: run a campaign whose cluster sets `dissemination` with `membership: hyparview`",
            file.display()
        )));
    }
    Ok(rounds.into_values().collect())
}

/// Selects `count` evenly spaced rounds, from the first that has a report to the last.
pub fn choose(rounds: &[Round], count: usize) -> Vec<&Round> {
    let begin = rounds.iter().position(|round| !round.reports.is_empty()).unwrap_or(0);
    let rounds = &rounds[begin..];
    if rounds.len() <= count || count < 2 {
        return rounds.iter().take(count.max(1)).collect();
    }
    (0..count).map(|number| &rounds[number * (rounds.len() - 1) / (count - 1)]).collect()
}

/// Draws the rounds side by side. The layout follows the broadcast tree of the first round that has
/// one. Nodes that never report, whether in `members` or named by a peer, are drawn as crosses.
///
/// # Panics
/// Panics if `rounds` is empty.
pub fn draw(rounds: &[&Round], members: &[NodeId]) -> Drawn {
    assert!(!rounds.is_empty(), "a diagram needs at least one round");
    let reports = || rounds.iter().flat_map(|round| &round.reports);
    let named = reports().flat_map(|(_, report)| report.active.iter().map(|neighbor| neighbor.peer));
    let all_nodes: BTreeSet<NodeId> =
        reports().map(|(node, _)| *node).chain(named).chain(members.iter().copied()).collect();

    let mut summary = String::new();
    let begin_ns = rounds[0].time_ns;
    let mut snapshots: Vec<Moment> = Vec::new();
    for round in rounds {
        let title = format!("after {:.1} s", (round.time_ns - begin_ns) as f64 / 1e9);
        let views: Views = round.reports.iter().map(|(node, report)| (*node, neighbors_of(report))).collect();
        let moment = moment_of(&views, &title);
        let tree = tree(round).map_or("no broadcast".to_owned(), |(id, paths)| {
            let deepest = paths.values().map(|(_, hops)| *hops).max().unwrap_or(0);
            format!(
                "the latest broadcast (number {} from {}) reached {} nodes, maximum hop count {deepest}",
                id.sequence,
                id.origin,
                paths.len()
            )
        });

        let eager = views.values().flatten().filter(|(_, eager)| *eager).count();
        let degree = views.values().map(Vec::len).sum::<usize>() as f64 / views.len().max(1) as f64;
        summary.push_str(&format!(
            "  {title:<14} {}; {degree:.1} neighbors per node, {:.1} of them eager; {tree}\n",
            moment.note,
            eager as f64 / views.len().max(1) as f64
        ));
        snapshots.push(moment);
    }

    let first_tree = rounds.iter().find_map(|round| tree(round));
    let origin =
        first_tree.as_ref().map_or_else(|| all_nodes.first().copied().unwrap_or(NodeId(1)), |(id, _)| id.origin);
    let paths = all_nodes
        .into_iter()
        .map(|node| {
            let parent = first_tree.as_ref().and_then(|(_, paths)| paths.get(&node)).map(|(from, _)| *from);
            (node, if first_tree.is_none() && node == origin { Some(None) } else { parent })
        })
        .collect();
    Drawn { picture: strip(&snapshots, &places_of(&paths, origin)), summary }
}

/// Returns a node's neighbors, each with whether it is eager (receives payloads immediately).
fn neighbors_of(report: &OverlayReport) -> Vec<(NodeId, bool)> {
    report.active.iter().map(|neighbor| (neighbor.peer, neighbor.eager)).collect()
}

/// For each node, the sender of a broadcast and its hop count.
type Paths = BTreeMap<NodeId, (Option<NodeId>, u16)>;

/// Returns the recent broadcast that reached the most nodes, and its paths.
fn tree(round: &Round) -> Option<(MessageId, Paths)> {
    let mut all: BTreeMap<MessageId, Paths> = BTreeMap::new();
    for report in round.reports.values() {
        for broadcast in &report.broadcasts {
            all.entry(broadcast.id).or_default().insert(report.node, (broadcast.from, broadcast.hops));
        }
    }
    all.into_iter().max_by_key(|(id, paths)| (paths.len(), id.sequence))
}

#[cfg(test)]
mod tests {
    use hearsay_core::{OverlayBroadcast, OverlayPeer};

    use super::*;

    fn report(node: u16, peers: &[u16], from: Option<u16>) -> OverlayReport {
        let id = MessageId { origin: NodeId(1), incarnation: 9, sequence: 3 };
        OverlayReport {
            node: NodeId(node),
            incarnation: 9,
            is_full: false,
            active: peers.iter().map(|peer| OverlayPeer { peer: NodeId(*peer), eager: from == Some(*peer) }).collect(),
            passive: vec![],
            broadcasts: vec![OverlayBroadcast {
                id,
                from: from.map(NodeId),
                hops: u16::from(from.is_some()),
                age_us: 5,
            }],
        }
    }

    fn round(time_ns: u64, reports: &[OverlayReport]) -> Round {
        Round { time_ns, reports: reports.iter().map(|report| (report.node, report.clone())).collect() }
    }

    #[test]
    fn an_exited_node_is_drawn_as_a_cross_with_a_dead_link() {
        let all = [report(1, &[2, 3], None), report(2, &[1], Some(1)), report(3, &[1], Some(1))];
        let first = round(0, &all);
        let last = round(2_000_000_000, &all[..2]);
        let drawn = draw(&[&first, &last], &[]);
        assert_eq!((drawn.picture.matches("<circle").count(), drawn.picture.matches(", dead</title>").count()), (5, 1));
        for expected in [
            "3 nodes, 2 links, 0 dead, 1 component",
            "2 nodes, 1 links, 1 dead",
            "reached 3 nodes, maximum hop count 1",
        ] {
            assert!(drawn.summary.contains(expected), "{expected}: {}", drawn.summary);
        }
    }

    #[test]
    fn nodes_without_reports_are_drawn_as_crosses() {
        // n3 is only named as a peer, and n4 only as a member.
        let round = round(0, &[report(1, &[2, 3], None), report(2, &[1], Some(1))]);
        let drawn = draw(&[&round], &[NodeId(1), NodeId(4)]);
        assert_eq!((drawn.picture.matches("<circle").count(), drawn.picture.matches(", dead</title>").count()), (2, 2));
    }

    #[test]
    fn rounds_are_chosen_from_the_first_report_to_the_last() {
        let mut rounds = vec![round(0, &[])];
        rounds.extend((1..=9).map(|second| round(second, &[report(1, &[], None)])));
        let times = |count| choose(&rounds, count).iter().map(|round| round.time_ns).collect::<Vec<_>>();
        assert_eq!(times(3), [1, 5, 9]);
        assert_eq!(times(20).len(), 9);
        assert_eq!(times(1), [1]);
    }

    #[test]
    fn a_run_without_an_overlay_is_an_error() {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let path = directory.path().join("metrics.jsonl");
        std::fs::write(&path, "{\"time\":1,\"node\":\"n1\",\"counters\":{}}\n").expect("the file can be written");
        assert!(stored(directory.path()).expect_err("the run has no overlay").to_string().contains("no overlay"));
        let line = format!(
            "{{\"time\":7,\"overlay\":{}}}\n",
            serde_json::to_string(&report(1, &[2], None)).expect("the report serializes")
        );
        std::fs::write(&path, &line).expect("the file can be written");
        assert_eq!(stored(&path).expect("the round is valid")[0].reports.len(), 1);
        std::fs::write(&path, format!("{line}{}", &line[..20])).expect("the file can be written");
        assert_eq!(stored(&path).expect("a truncated last line is ignored")[0].reports.len(), 1);
        std::fs::write(&path, format!("{}\n{line}", &line[..20])).expect("the file can be written");
        assert!(stored(&path).expect_err("a line is malformed").to_string().contains("metrics.jsonl:1: "));
    }
}
