//! Resolves the names of targets, and limits faults to their targets. Campaigns and `hearsay fault` share this code.

use std::collections::BTreeSet;

use hearsay_core::NodeId;
use hearsay_faults::link::LinkScope;
use hearsay_faults::reading::{Mistake, Node, Reader, Value, join};
use hearsay_faults::{Endpoint, Fault, FaultKind, Pair, PartitionShape, Target, Variant};
use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};

use crate::{Subject, Zones};

/// The nodes at which faults can aim.
#[derive(Clone)]
pub(crate) struct Cluster<'a> {
    /// The members, in ascending order.
    pub(crate) members: Vec<NodeId>,
    pub(crate) subject: Option<&'a Subject>,
    pub(crate) zones: &'a Zones,
}

impl<'a> Cluster<'a> {
    /// Returns the cluster of n1 to n(`nodes`).
    pub(crate) fn new(nodes: u16, subject: Option<&'a Subject>, zones: &'a Zones) -> Cluster<'a> {
        Cluster { members: (1..=nodes).map(NodeId).collect(), subject, zones }
    }

    /// Returns the names of the roles and the zones.
    pub(crate) fn groups(&self) -> Vec<&'a str> {
        let roles = self.subject.into_iter().flat_map(|subject| subject.roles.iter());
        let zones = self.zones.list.iter().map(|zone| zone.name.as_str());
        roles.filter(|(_, role)| !role.job).map(|(name, _)| name).chain(zones).collect()
    }

    /// Returns the meaning of one name. A role named `all` hides that word.
    pub(crate) fn resolve(&self, name: &str) -> Option<Target> {
        let nodes = match Endpoint::try_from(name.to_owned()) {
            Ok(Endpoint::Node(node)) if self.members.contains(&node) => vec![node],
            _ => self.subject.map(|subject| subject.nodes_of(name)).unwrap_or_default(),
        };
        match name {
            _ if !nodes.is_empty() => Some(Target::Nodes(nodes)),
            "all" => Some(Target::Any),
            "leader" => Some(Target::Leader),
            "zone" if !self.zones.is_empty() => Some(Target::Zone),
            _ => {
                let zone = self.zones.list.iter().find(|zone| zone.name == name)?;
                Some(Target::Nodes(zone.nodes.iter().copied().filter(|node| self.members.contains(node)).collect()))
            }
        }
    }

    /// Reads the value of `key`, which has one or more names. `words` are its other values, for error messages.
    pub(crate) fn read(&self, node: &Node, key: &str, words: &[&str], reader: &mut Reader) -> Option<Target> {
        let range = format!("a node from n1 to {}", self.members.last()?);
        let allowed = join(
            words
                .iter()
                .copied()
                .chain(["all"])
                .chain((!self.zones.is_empty()).then_some("zone"))
                .chain(self.groups())
                .chain([range.as_str()]),
        );
        let allowed = format!("{allowed}, or a list of nodes and roles");
        let resolve =
            |name: &str| if name.trim() == "leader" && key != "target" { None } else { self.resolve(name.trim()) };

        let mut targets = Vec::new();
        for item in reader.one_or_more(node, key, &allowed)? {
            let resolve_all = |names: &str| names.split(',').map(resolve).collect::<Option<Vec<_>>>();
            targets.extend(reader.word(item, key, &allowed, resolve_all)?);
        }

        if targets.contains(&Target::Any) {
            return Some(Target::Any);
        }
        if targets.iter().all(|target| *target == Target::Leader) {
            return Some(Target::Leader);
        }
        if targets.contains(&Target::Zone) {
            if targets.len() > 1 {
                let error =
                    Mistake::new(node.place, "`zone` stands for one random zone, so it cannot be part of a list");
                reader.note(error.help("name the zones, or give `zone` its own entry in `kinds`"));
            }
            return Some(Target::Zone);
        }
        if targets.contains(&Target::Leader) {
            let message = "a campaign cannot list `leader` with other targets, because any of them may be the leader";
            reader.note(Mistake::new(node.place, message).help("give the leader its own entry in `kinds`"));
            return None;
        }
        let nodes: BTreeSet<NodeId> = targets.iter().flat_map(|target| self.nodes(target)).copied().collect();
        Some(Target::Nodes(nodes.into_iter().collect()))
    }

    /// Reads the value of `from`. Returns `None` for the clients, and after an error.
    pub(crate) fn read_callers(&self, fault: &str, node: &Node, reader: &mut Reader) -> Option<Target> {
        if matches!(fault, "partition" | "links") {
            return self.read(node, "from", &[], reader);
        }
        let is_clients = |item: &Node| matches!(&item.value, Value::Text(word) if word == "clients");
        let items = reader.one_or_more(node, "from", "clients, or some nodes and roles")?;
        if !items.iter().any(is_clients) {
            return self.read(node, "from", &["clients"], reader);
        }

        if items.len() > 1 {
            let error = Mistake::new(node.place, "`from` cannot list `clients` with other callers");
            reader.note(error.help("use one fault for the clients and another for the nodes"));
        }
        None
    }

    /// Returns the nodes that a target may stand for.
    pub(crate) fn nodes<'b>(&'b self, target: &'b Target) -> &'b [NodeId] {
        if let Target::Nodes(nodes) = target { nodes } else { &self.members }
    }

    pub(crate) fn serves_clients(&self, node: NodeId) -> bool {
        self.subject.is_none_or(|subject| subject.serves_clients(node))
    }

    /// Returns the default servers of the `callers`, which are the clients if `None`.
    pub(crate) fn servers(&self, callers: Option<&Target>) -> Vec<NodeId> {
        preferring(&self.members, |node| match callers {
            Some(callers) => !self.nodes(callers).contains(&node),
            None => self.serves_clients(node),
        })
    }

    /// Returns the nodes among which a fault of a campaign chooses.
    pub(crate) fn candidates(&self, kind: &FaultKind, variant: Variant) -> Vec<NodeId> {
        let target = kind.target.as_ref().unwrap_or(&Target::Any);
        let named = self.nodes(target);
        if variant == Variant::Partition(PartitionShape::Clients) {
            return preferring(named, |node| self.serves_clients(node));
        }
        if variant.disrupts_connections() && !matches!(target, Target::Nodes(_)) {
            return self.servers(kind.callers.as_ref());
        }
        named.to_vec()
    }

    /// Returns whether a fault affects all of its targets together. In the smallest clusters, these variants center
    /// on one node, so they choose one of the targets.
    pub(crate) fn takes_group(&self, kind: &FaultKind, variant: Variant) -> bool {
        match variant {
            Variant::Partition(PartitionShape::Halves | PartitionShape::OneWay) => {
                kind.separates_target || kind.callers.is_some() || self.members.len() > 3
            }
            Variant::Links(LinkScope::Nodes, _) => self.members.len() > 2,
            Variant::Links(LinkScope::Clients | LinkScope::All, _) => self.members.len() > 1,
            _ => false,
        }
    }

    /// Returns whether the faults of an entry aim at one zone in a way that can follow changes of its members.
    pub(crate) fn follows_zone(&self, kind: &FaultKind) -> bool {
        let is_zone = |target: &Target| {
            *target == Target::Zone || self.zones.list.iter().any(|zone| zone.nodes == self.nodes(target))
        };
        let can_follow = |&variant: &Variant| match variant {
            Variant::Partition(PartitionShape::Clients) => true,
            Variant::Partition(_) | Variant::Links(..) => self.takes_group(kind, variant),
            _ => !variant.disrupts_connections(),
        };
        kind.target.as_ref().is_some_and(is_zone)
            && kind.callers.iter().all(is_zone)
            && kind.variants.iter().all(can_follow)
    }

    /// Returns a copy of an entry for each way to choose its random zones. The two sides of a fault never overlap.
    pub(crate) fn choices_of_zones(&self, kind: &FaultKind) -> Vec<FaultKind> {
        let choices = |target: &Option<Target>| match target {
            Some(Target::Zone) => self.zones.list.iter().map(|zone| Some(Target::Nodes(zone.nodes.clone()))).collect(),
            other => vec![other.clone()],
        };
        let mut kinds = Vec::new();
        for target in choices(&kind.target) {
            for callers in choices(&kind.callers) {
                let mut choice = kind.clone();
                choice.target = target.clone();
                choice.callers = callers;
                kinds.push(choice);
            }
        }
        kinds.retain(|choice| !has_random_zone(kind) || !sides_overlap(choice));
        kinds
    }

    /// Samples a fault of a campaign. A random node takes the place of the leader until the injection.
    pub(crate) fn sample(&self, kind: &FaultKind, variant: Variant, rng: &mut impl Rng) -> Fault {
        if has_random_zone(kind) {
            let choices = self.choices_of_zones(kind);
            return self.sample(choices.choose(rng).expect("the campaign was checked"), variant, rng);
        }
        let mut fault = draw_among(variant, &self.members, rng);
        let mut candidates = self.candidates(kind, variant);
        let is_named = matches!(kind.target, Some(Target::Nodes(_)));
        let is_leader = kind.target == Some(Target::Leader);

        let is_group = (is_named || is_leader) && self.takes_group(kind, variant);
        let limits_clients = variant == Variant::Partition(PartitionShape::Clients)
            && (self.servers(None) != self.members || ((is_named || is_leader) && self.members.len() > 2));
        if is_leader && (is_group || limits_clients || variant.disrupts_connections()) {
            candidates = Vec::from_iter(candidates.choose(rng).copied());
        }

        match &mut fault {
            Fault::Partition { blocked, .. } if limits_clients => *blocked = self.cut_clients(&candidates, rng),
            Fault::Partition { blocked, shape } if is_group => *blocked = self.separate(&candidates, *shape),
            Fault::Links { impaired, .. } if is_group => keep_links_of(&candidates, impaired),
            _ if variant.disrupts_connections() => {
                fault = draw_among(variant, &candidates, rng);
                self.set_callers(&mut fault, kind.callers.as_ref());
            }
            fault if is_named && !fault.processes().is_empty() => *fault = draw_among(variant, &candidates, rng),
            fault => {
                if let Some(node) = fault.only_node()
                    && is_named
                {
                    fault.exchange(node, candidates[rng.random_range(0..candidates.len())]);
                }
            }
        }
        if let Some(Target::Nodes(other_side)) = &kind.callers {
            keep_links_to(other_side, &mut fault);
        }
        fault
    }

    /// Separates the clients from a zone, or from some of the candidates. In the second case, at least one of
    /// several servers stays reachable.
    pub(crate) fn cut_clients(&self, candidates: &[NodeId], rng: &mut impl Rng) -> Vec<Pair> {
        // Clients can fail over only if they lose their entire zone.
        if self.zones.list.iter().any(|zone| preferring(&zone.nodes, |node| self.serves_clients(node)) == candidates) {
            return self.separate(candidates, PartitionShape::Clients);
        }
        let size = rng.random_range(1..=candidates.len().min(self.servers(None).len() - 1).max(1));
        let mut chosen: Vec<NodeId> = candidates.sample(rng, size).copied().collect();
        chosen.sort_unstable();
        self.separate(&chosen, PartitionShape::Clients)
    }

    /// Returns the pairs that separate the targets from the other members, or from the clients.
    pub(crate) fn separate(&self, targets: &[NodeId], shape: PartitionShape) -> Vec<Pair> {
        let others = self.members.iter().copied().filter(|node| !targets.contains(node)).map(Endpoint::Node);
        let others = if shape == PartitionShape::Clients { vec![Endpoint::Clients] } else { others.collect() };
        let outgoing = targets.iter().flat_map(|&node| others.iter().map(move |&to| (Endpoint::Node(node), to)));
        if shape == PartitionShape::OneWay {
            return outgoing.collect();
        }
        let incoming = outgoing.clone().map(|(from, to)| (to, from));
        outgoing.chain(incoming).collect()
    }

    /// Replaces the clients of a fault on connections with other callers.
    pub(crate) fn set_callers(&self, fault: &mut Fault, callers: Option<&Target>) {
        let (Fault::LostReplies { pairs, .. } | Fault::ConnectionReset { pairs, .. } | Fault::ConnectionDrop { pairs }) =
            fault
        else {
            return;
        };
        let Some(callers) = callers.map(|callers| self.nodes(callers)) else { return };

        let all = pairs.iter().flat_map(|&(server, _)| callers.iter().map(move |&node| (server, Endpoint::Node(node))));
        *pairs = all.filter(|(server, caller)| server != caller).collect();
    }

    /// Returns the message and the help if one of the servers has no caller but itself.
    pub(crate) fn caller_problem(
        &self,
        servers: &[NodeId],
        callers: Option<&Target>,
    ) -> Option<(String, &'static str)> {
        let [only] = self.nodes(callers?) else { return None };
        servers.contains(only).then(|| {
            (
                format!("{only} is both a server and the only caller, but no fault affects connections within a node"),
                "name the servers as the target, and other nodes in `from`",
            )
        })
    }
}

/// Generates a fault as if `nodes`, which ascend, were the entire cluster. Sizes such as `majority` count within them.
pub(crate) fn draw_among(variant: Variant, nodes: &[NodeId], rng: &mut impl Rng) -> Fault {
    let mut fault = variant.draw(count(nodes), rng);
    // In descending order, no node takes a name that is still in use.
    for (drawn, &node) in (1..=count(nodes)).zip(nodes).rev().filter(|(drawn, node)| *drawn != node.0) {
        fault.exchange(NodeId(drawn), node);
    }
    fault
}

pub(crate) fn has_random_zone(kind: &FaultKind) -> bool {
    [&kind.target, &kind.callers].contains(&&Some(Target::Zone))
}

/// Returns whether `target` and `from` name a common node.
pub(crate) fn sides_overlap(kind: &FaultKind) -> bool {
    let (Some(Target::Nodes(one)), Some(Target::Nodes(other))) = (&kind.target, &kind.callers) else { return false };
    one.iter().any(|node| other.binary_search(node).is_ok())
}

/// Limits a partition or degraded links to the links between their target and `other_side`.
pub(crate) fn keep_links_to(other_side: &[NodeId], fault: &mut Fault) {
    if let Fault::Partition { blocked: links, .. } | Fault::Links { impaired: links, .. } = fault {
        keep_links_of(other_side, links);
    }
}

/// Keeps the links that begin or end at a target.
pub(crate) fn keep_links_of(targets: &[NodeId], links: &mut Vec<Pair>) {
    let is_target = |end: &Endpoint| matches!(end, Endpoint::Node(node) if targets.contains(node));
    links.retain(|(from, to)| is_target(from) || is_target(to));
}

pub(crate) fn count(nodes: &[NodeId]) -> u16 {
    u16::try_from(nodes.len()).expect("the number of nodes fits in a u16")
}

/// Returns the preferred nodes, or all nodes if none is preferred.
fn preferring(nodes: &[NodeId], is_preferred: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
    let preferred: Vec<NodeId> = nodes.iter().copied().filter(|node| is_preferred(*node)).collect();
    if preferred.is_empty() { nodes.to_vec() } else { preferred }
}

/// Returns whether the faults of a variant restart a single node with its disk.
pub(crate) fn can_restart_one(variant: Variant, nodes: u16) -> bool {
    let fault = variant.draw(nodes, &mut hearsay_workloads::stream(0, "fault-sample", 0));
    let keeps_disk = matches!(fault.kind(), "crash" | "power-cut" | "leave" | "failing-disk" | "full-disk");
    keeps_disk && fault.processes().len() == 1 && fault.empties().is_empty()
}
