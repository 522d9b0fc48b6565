//! Checks the partial views of a membership protocol (Leitão, Pereira and Rodrigues, *HyParView*,
//! 2007), and measures them as in Jelasity et al., *Gossip-based peer sampling*, 2007.
//!
//! Each `view` record is a sample from the node in `:node`, or from its process. Its value is a map
//! with `:active` and `:passive` lists of nodes. In every sample, the views must be disjoint and
//! within their size limits ([`crate::DataOptions`]), and must contain neither duplicates nor the
//! node itself. In the last samples, the active views must be symmetric and connect all sampled
//! nodes.
//!
//! The value may also be a *member list*: a list of nodes, by itself or under `:members` or a similar
//! name. It counts as an active view that may contain the node itself and has no default size limit.
//! Members whose status is dead are not in the view ([`members`]). The verdict is unknown if it
//! depends on an unclear status, or on the last view of a node that may have stopped since.
//!
//! A member list is *full* if it has statuses or names its own node. If the last samples are all full
//! lists, they must also agree on the live members.
//!
//! A `crash` record removes the nodes in its `:value` from the last samples. Peers without a sample
//! are counted but not checked. The evidence includes the in-degree, the clustering coefficient and
//! the mean path length (from at most 64 sources) of the last active views. The verdict is unknown
//! if there are fewer than two nodes, if a value has another form, or if peers without a sample may
//! connect the components.
//!
//! A *view* is the set of peers that a node knows. The *active* view holds the peers to which the
//! node is connected, and the *passive* view holds replacements for them. Active views are
//! *symmetric* if each node appears in the active views of all its active peers. The *in-degree* of
//! a node is the number of active views that contain it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::members::{self, Status, name};
use crate::checker::context::Context;
use crate::checker::shape::is_composite;
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::options::DataOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::columns::EventView;
use hearsay_history::event::EventType;
use hearsay_history::recording::Process;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::counted;

/// The `views` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "views",
    meaning: "Each node's active and passive membership views are disjoint, within their size limits, and \
        contain neither duplicates nor the node itself. The final active views are symmetric and connect all \
        nodes.",
    source: "Leitao, Pereira and Rodrigues, HyParView, 2007",
    domain: Domain::Data(|workload| workload.has("view"), &super::broadcast::OPERATIONS),
    order: TimeOrder::Any,
    properties: Properties::DEFAULT,
    check,
};

/// The maximum number of nodes from which path lengths are measured.
const PATH_SOURCES_MAX: usize = 64;
/// The maximum number of peers of one node from which the clustering coefficient is measured.
const CLUSTERING_PEERS_MAX: usize = 64;
/// A view that is this much older than the newest one belongs to an earlier round of samples.
const ROUND_NANOS_MAX: u64 = 60_000_000_000;

/// Checks the views, and confirms a violation without the nodes that may have stopped.
fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    let verdict = check_views(history, &context.options.data, &BTreeSet::new());
    if verdict.judgement != Judgement::Violated {
        return verdict;
    }

    let stopped = possibly_stopped(history);
    let confirmed = check_views(history, &context.options.data, &stopped);
    if confirmed.judgement == Judgement::Violated {
        return confirmed;
    }
    let nodes: Vec<Datum> = stopped.iter().map(|node| Datum::Symbol(node.as_str().into())).collect();
    let reason = format!(
        "The verdict depends on old views of nodes that may have stopped: {}. Record a `crash` with the name of \
         each stopped node as its value. If those views are final, the model is violated:",
        per_key::abbreviated_list(&nodes)
    );
    let mut unknown = Verdict::new(CHECKER.name).unknown(Reason::NotObserved, reason);
    unknown.explanation.extend(verdict.explanation);
    unknown
}

/// Returns the nodes that did not answer their last request, that do not list themselves as alive,
/// or that by their times missed the last round of samples and are not in the newest view.
fn possibly_stopped(history: &History<'_>) -> BTreeSet<String> {
    let events: Vec<_> = history.events().collect();
    let mut replies: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (at, record) in history.events().enumerate() {
        if record.f() == "view" && record.kind() != EventType::Invoke {
            replies.entry(node_of(record)).or_default().push(at);
        }
    }
    let last_sample = |node: &str, replies: &[usize]| {
        let record = Some(events[*replies.last()?]).filter(|record| is_sample(*record))?;
        Sample::parse(record, node).filter(|sample| !sample.may_have_left)
    };
    let samples = replies.iter().filter_map(|(node, replies)| Some((last_sample(node, replies)?, replies)));
    let Some((newest, rounds)) = samples.max_by_key(|(_, replies)| replies.last()) else {
        return replies.into_keys().collect();
    };

    let age = |at: usize| Some(newest.record.time()?.saturating_sub(events[at].time()?));
    let previous = rounds.iter().rev().nth(1).copied();
    // The samples of the live members show how long a round takes.
    let round = newest.active.iter().filter_map(|peer| age(*replies.get(peer)?.last()?)).max().filter(|age| *age > 0);
    let round_max = round.map_or(ROUND_NANOS_MAX, |age| age.saturating_mul(20).min(ROUND_NANOS_MAX));
    let missed_round = |own: &[usize]| {
        let last = own[own.len() - 1];
        let is_recent = age(last) <= Some(previous.and_then(age).unwrap_or(0) / 2);
        !is_recent && (Some(last) < previous || own.len() < rounds.len() || age(last) > Some(round_max))
    };
    let stopped = replies
        .iter()
        .filter(|(node, own)| last_sample(node, own).is_none() || (missed_round(own) && !newest.active.contains(node)));
    stopped.map(|(node, _)| node.clone()).collect()
}

/// Whether a `view` record has a result. A request that timed out has none.
fn is_sample(record: EventView<'_>) -> bool {
    let is_placeholder = record.error().is_some() || !is_composite(record.value());
    record.kind() == EventType::Ok || (record.kind() == EventType::Info && !is_placeholder)
}

/// The views of one node at one time.
struct Sample<'r> {
    record: EventView<'r>,
    active: Vec<String>,
    passive: Vec<String>,
    /// The peers that may or may not be active, each with its status.
    unclear: BTreeMap<String, &'r Datum>,
    is_member_list: bool,
    /// Whether the sample lists the entire cluster, and not only some neighbors.
    is_full: bool,
    /// Whether the node lists itself, but not as alive.
    may_have_left: bool,
}

impl<'r> Sample<'r> {
    /// Parses the views of `node`. Returns `None` if the value has an unknown form.
    fn parse(record: EventView<'r>, node: &str) -> Option<Sample<'r>> {
        let names = |list: Option<&Datum>| match list {
            None | Some(Datum::Nil) => Some(Vec::new()),
            Some(list) => list.items()?.iter().map(|peer| (!is_composite(peer)).then(|| name(peer))).collect(),
        };

        let value = record.value();
        let active = value.get("active");
        let passive = value.get("passive");
        let is_member_list = active.or(passive).is_none() && !value.entries().is_some_and(<[_]>::is_empty);
        let active = names(active)?;
        let passive = names(passive)?;
        let unclear = BTreeMap::new();
        let is_full = is_member_list && members::has_statuses(value);
        let mut sample = Sample { record, is_full, active, passive, unclear, is_member_list, may_have_left: false };

        for (peer, status) in if is_member_list { members::parse(value)? } else { Vec::new() } {
            sample.is_full |= peer == node || status != Status::Alive;
            match status {
                _ if peer == node => sample.may_have_left = status != Status::Alive,
                Status::Alive => sample.active.push(peer),
                Status::Unclear(status) => sample.unclear.extend([(peer, status)]),
                Status::Dead => {}
            }
        }
        Some(sample)
    }

    fn possible_peers(&self) -> impl Iterator<Item = &String> {
        self.active.iter().chain(self.unclear.keys())
    }
}

/// Returns the name of the node that reported a record.
fn node_of(record: EventView<'_>) -> String {
    match (record.node(), record.process()) {
        (Some(node), _) => node.to_string(),
        (None, Process::Named(name)) => name.to_string(),
        (None, Process::Client(number)) => number.to_string(),
        (None, Process::Unnamed) => "unnamed".to_owned(),
    }
}

/// Checks each sample by itself, and then checks and measures the graph of the last active views.
/// The graph omits the `stopped` nodes.
fn check_views(history: &History<'_>, options: &DataOptions, stopped: &BTreeSet<String>) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    let mut last: BTreeMap<String, Sample<'_>> = BTreeMap::new();
    let mut samples = 0_u64;
    let mut crashed = BTreeMap::new();
    let mut malformed = None;
    let mut violations = Violations { verdict: &mut verdict, message: None };
    for record in history.events() {
        match record.f() {
            "crash" | "kill" => {
                let own = if record.value().is_nil() { record.node().cloned().map(Datum::Str) } else { None };
                let nodes =
                    record.value().items().unwrap_or(std::slice::from_ref(own.as_ref().unwrap_or(record.value())));
                for node in nodes {
                    last.remove(&name(node));
                }
                crashed.extend(nodes.iter().map(|node| (name(node), record.index())));
            }
            "view" if is_sample(record) => {
                let node = node_of(record);
                let Some(sample) = Sample::parse(record, &node) else {
                    malformed.get_or_insert(record);
                    last.remove(&node);
                    continue;
                };

                samples += 1;
                violations.sample(&node, &sample, options);
                last.insert(node, sample);
            }
            _ => {}
        }
    }

    last.retain(|node, _| !stopped.contains(node));
    let nodes: Vec<&String> = last.keys().collect();
    let index: BTreeMap<&str, usize> = nodes.iter().enumerate().map(|(at, node)| (node.as_str(), at)).collect();
    let mut in_degree = vec![0_u64; nodes.len()];
    let mut neighbors: Vec<BTreeSet<usize>> = vec![BTreeSet::new(); nodes.len()];
    let mut unsampled: BTreeSet<&str> = BTreeSet::new();
    let links: BTreeSet<(&String, &String)> =
        last.iter().flat_map(|(node, sample)| sample.possible_peers().map(move |peer| (node, peer))).collect();
    for (at, (node, sample)) in last.iter().enumerate() {
        for peer in sample.possible_peers() {
            let Some(&other) = index.get(peer.as_str()) else {
                unsampled.insert(peer);
                continue;
            };
            in_degree[other] += 1;
            neighbors[at].insert(other);
            neighbors[other].insert(at);
            let theirs = &last[peer];
            if !links.contains(&(peer, node)) && at != other && !sample.unclear.contains_key(peer) {
                let here = sample.record.op_index();
                let there = theirs.record.op_index();
                let message = format!(
                    "Node {node} has {peer} in its active view ({here}), but {peer} does not have {node} ({there})."
                );
                violations.found(Kind::Asymmetric, &[sample.record, theirs.record], message);
            }
        }
    }

    let components = components(&neighbors);
    let may_link = |peer: &String| !last.contains_key(peer) && !crashed.contains_key(peer);
    let closed = components
        .iter()
        .filter(|component| !component.iter().any(|at| last[nodes[*at]].possible_peers().any(may_link)));
    if components.len() > 1
        && let Some(smallest) = closed.min_by_key(|component| component.len())
    {
        let named: Vec<Datum> = smallest.iter().map(|at| Datum::Symbol(nodes[*at].as_str().into())).collect();
        let message = format!(
            "The active views form {} disconnected components: {} cannot be reached from the other nodes.",
            components.len(),
            per_key::abbreviated_list(&named)
        );
        violations.found(Kind::Disconnected, &[], message);
    }

    if violations.message.is_none() && last.values().all(|sample| sample.is_full) {
        violations.disagreements(&last, &crashed);
    }

    let message = violations.message;
    verdict.count("samples", samples);
    verdict.count("nodes", nodes.len() as u64);
    verdict.count("components", components.len() as u64);
    verdict.count("neighbours_without_a_sample", unsampled.len() as u64);
    measure_graph(&in_degree, &neighbors, &mut verdict);

    verdict.violations = verdict.kinds.iter().map(|kind| kind.count).sum();
    if let Some(message) = message {
        return verdict.because(Judgement::Violated, message);
    }
    if let Some(record) = malformed {
        let reason = format!(
            "The view in {} is {}, but this model expects a list of node names, or a map with the lists `active` and \
             `passive`.",
            record.op_index(),
            record.value()
        );
        return verdict.unknown(Reason::Malformed, reason);
    }
    if let Some(peer) = unsampled.iter().find(|peer| components.len() > 1 && !crashed.contains_key(**peer)) {
        let reason = format!(
            "The nodes can be connected only through peers that reported no view, such as {}. Record a view of every \
             node, with its name in the field `node`.",
            Datum::text(peer)
        );
        return verdict.unknown(Reason::NotObserved, reason);
    }
    for (node, sample) in last.iter().filter(|(_, sample)| sample.is_full) {
        let is_down = |peer: &&String| {
            !last.contains_key(*peer) && crashed.get(*peer).is_some_and(|at| *at < sample.record.index())
        };
        if let Some(peer) = sample.active.iter().find(is_down) {
            let reason = format!(
                "Node {node} still lists {peer} as alive after its crash ({}). Record later member lists, or a list \
                 of {peer} if it restarted.",
                sample.record.op_index()
            );
            return verdict.unknown(Reason::NotObserved, reason);
        }
    }
    conclude_without_violations(samples, &last, verdict)
}

/// Records the in-degrees, clustering and path lengths of the graph of active views.
fn measure_graph(in_degree: &[u64], neighbors: &[BTreeSet<usize>], verdict: &mut Verdict) {
    if !in_degree.is_empty() {
        let mean = in_degree.iter().sum::<u64>() as f64 / in_degree.len() as f64;
        verdict.count("in_degree_min", in_degree.iter().copied().min().unwrap_or_default());
        verdict.measure("in_degree_mean", mean);
        verdict.count("in_degree_max", in_degree.iter().copied().max().unwrap_or_default());
        verdict.measure("clustering", clustering(neighbors));
    }
    if let Some((mean, longest)) = path_length(neighbors) {
        verdict.measure("path_length_mean", mean);
        verdict.count("path_length_max", longest);
    }
}

/// Returns the verdict for valid views, which holds only if at least two nodes reported.
fn conclude_without_violations(samples: u64, last: &BTreeMap<String, Sample<'_>>, verdict: Verdict) -> Verdict {
    for (node, sample) in last {
        if let Some((peer, status)) = sample.unclear.iter().find(|(peer, _)| last.contains_key(*peer)) {
            let reason = format!(
                "Node {node} lists {peer} as {status} ({}), and the verdict depends on whether that makes it a member. \
                 Log each status as `alive` or `dead`.",
                sample.record.op_index()
            );
            return verdict.unknown(Reason::Ambiguous, reason);
        }
    }

    let nodes = last.len();
    if nodes < 2 {
        return verdict.unknown(
            Reason::NothingToJudge,
            "Fewer than two nodes reported their views, so there is nothing to check.",
        );
    }

    let samples = counted(samples, "sample");
    let nodes = counted(nodes as u64, "node");
    if last.values().all(|sample| sample.is_full) {
        return verdict
            .because(Judgement::Holds, format!("Checked {samples} from {nodes}: the final member lists agree."));
    }
    verdict.because(
        Judgement::Holds,
        format!(
            "Checked {samples} from {nodes}: the views are disjoint and within their size limits, and the final \
             active views are symmetric and connected."
        ),
    )
}

/// Collects violations into a verdict.
struct Violations<'v> {
    verdict: &'v mut Verdict,
    /// The explanation of the first violation.
    message: Option<String>,
}

impl Violations<'_> {
    /// Counts a violation. Only the first violation keeps its message and records.
    fn found(&mut self, kind: Kind, records: &[EventView<'_>], message: String) {
        self.verdict.found(kind, 1);
        if self.message.is_none() {
            for record in records {
                self.verdict.involve(record.op_index());
            }
            self.message = Some(message);
        }
    }

    /// Finds the members that are alive in one full list and not in another. A list that is older than
    /// the crash of a member, whose index is in `crashed`, says nothing about that member.
    fn disagreements(&mut self, last: &BTreeMap<String, Sample<'_>>, crashed: &BTreeMap<String, u64>) {
        let is_named: BTreeSet<&String> = last.values().flat_map(Sample::possible_peers).collect();
        let mut witnesses = BTreeMap::new();
        for (node, sample) in last {
            let own = Some(node).filter(|node| !sample.may_have_left && is_named.contains(node));
            for member in
                sample.active.iter().chain(own).filter(|member| crashed.get(*member) < Some(&sample.record.index()))
            {
                witnesses.entry(member).or_insert(node);
            }
        }

        for (node, sample) in last {
            let listed: BTreeSet<&String> = sample.possible_peers().chain([node]).collect();
            if let Some((member, witness)) = witnesses.iter().find(|(member, _)| !listed.contains(*member)) {
                let other = last[*witness].record;
                let message = format!(
                    "The final member lists disagree: {member} is alive for {witness} ({}), but not for {node} ({}).",
                    other.op_index(),
                    sample.record.op_index()
                );
                self.found(Kind::Disagreement, &[other, sample.record], message);
            }
        }
    }

    /// Checks one sample for the node itself, duplicates, excess size and overlap between the
    /// views.
    fn sample(&mut self, node: &str, sample: &Sample<'_>, options: &DataOptions) {
        let index = sample.record.op_index();
        let is_unlimited = sample.is_member_list && options.view_active_max == DataOptions::default().view_active_max;
        let sets = [
            ("active", &sample.active, if is_unlimited { u64::MAX } else { options.view_active_max }),
            ("passive", &sample.passive, options.view_passive_max),
        ];
        for (part, view, limit) in sets {
            if view.iter().any(|peer| peer == node) {
                self.found(
                    Kind::SelfInView,
                    &[sample.record],
                    format!("Node {node} has itself in its {part} view ({index})."),
                );
            }
            let mut once = BTreeSet::new();
            if let Some(twice) = view.iter().find(|peer| !once.insert(peer.as_str())) {
                self.found(
                    Kind::Twice,
                    &[sample.record],
                    format!("Node {node} has {twice} twice in its {part} view ({index})."),
                );
            }
            if view.len() as u64 > limit {
                let message = format!(
                    "Node {node} has {} in its {part} view ({index}), which exceeds the limit of {limit}.",
                    counted(view.len() as u64, "peer")
                );
                self.found(Kind::TooLarge, &[sample.record], message);
            }
        }

        if let Some(both) = sample.active.iter().find(|peer| sample.passive.contains(peer)) {
            let message = format!("Node {node} has {both} in both its active and its passive view ({index}).");
            self.found(Kind::Overlap, &[sample.record], message);
        }
    }
}

/// Returns the connected components of an undirected graph.
fn components(neighbors: &[BTreeSet<usize>]) -> Vec<Vec<usize>> {
    let mut seen = vec![false; neighbors.len()];
    let mut components = Vec::new();
    for start in 0..neighbors.len() {
        if std::mem::replace(&mut seen[start], true) {
            continue;
        }
        let mut component = vec![start];
        let mut next = 0;
        while let Some(at) = component.get(next).copied() {
            next += 1;
            for peer in &neighbors[at] {
                if !std::mem::replace(&mut seen[*peer], true) {
                    component.push(*peer);
                }
            }
        }
        components.push(component);
    }
    components
}

/// Returns the clustering coefficient: the mean fraction of a node's neighbor pairs that are
/// linked.
fn clustering(neighbors: &[BTreeSet<usize>]) -> f64 {
    let coefficient = |peers: &BTreeSet<usize>| {
        let peers: Vec<usize> = peers.iter().copied().take(CLUSTERING_PEERS_MAX).collect();
        let pairs = peers.len() * peers.len().saturating_sub(1) / 2;
        let linked = peers
            .iter()
            .enumerate()
            .map(|(at, a)| peers[at + 1..].iter().filter(|b| neighbors[*a].contains(b)).count());
        if pairs == 0 { 0.0 } else { linked.sum::<usize>() as f64 / pairs as f64 }
    };
    neighbors.iter().map(coefficient).sum::<f64>() / neighbors.len() as f64
}

/// Returns the mean and the maximum distance between nodes that can reach each other. Returns
/// `None` if there is no such pair.
fn path_length(neighbors: &[BTreeSet<usize>]) -> Option<(f64, u64)> {
    let step = neighbors.len().div_ceil(PATH_SOURCES_MAX).max(1);
    let mut sum = 0_u64;
    let mut pairs = 0_u64;
    let mut longest = 0_u64;
    for source in (0..neighbors.len()).step_by(step) {
        let mut distance = vec![u64::MAX; neighbors.len()];
        distance[source] = 0;
        let mut queue = VecDeque::from([source]);
        while let Some(at) = queue.pop_front() {
            for peer in &neighbors[at] {
                if distance[*peer] == u64::MAX {
                    distance[*peer] = distance[at] + 1;
                    sum += distance[*peer];
                    pairs += 1;
                    longest = longest.max(distance[*peer]);
                    queue.push_back(*peer);
                }
            }
        }
    }
    (pairs > 0).then(|| (sum as f64 / pairs as f64, longest))
}
