//! Turns the arguments of `hearsay fault`, such as `slow-disk n1 sync=50ms`, into a fault.
//!
//! The parameters are those of a campaign, and the same parsers read them. Unlike a campaign's
//! `target`, the targets are not candidates: the fault affects all of them.

use std::collections::BTreeSet;

use hearsay_core::NodeId;
use hearsay_faults::kind::{FAULT_MIN_MS, Kind};
use hearsay_faults::kinds::{Links, Partition};
use hearsay_faults::link::LinkScope;
use hearsay_faults::reading::{Key, Mistake, Node, Place, Reader, Value, join, show_ms};
use hearsay_faults::{FAULT_KINDS, Fault, KINDS, KindDoc, PacketChoice, PartitionShape, Target, read_kind};
use hearsay_workloads::stream;

use crate::targets::{Cluster, count, draw_among, keep_links_of, keep_links_to};
use crate::validate::describe_conflict;
use crate::{Plan, PlannedFault, subject_faults};

/// Arguments have no position in a file.
const PLACE: Place = Place { line: 1, column: 1 };

/// The reason why the arguments describe no fault that can begin now.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ManualFaultError(String);

/// A fault that a user asks for. All errors are messages for that user.
#[derive(Debug)]
pub struct ManualFault<'a> {
    plan: &'a Plan,
    kind: &'static KindDoc,
    targets: Vec<&'a str>,
    parameters: Vec<(Key, Node)>,
}

impl<'a> ManualFault<'a> {
    /// Reads the name of a kind and its arguments, each of which is a target or `KEY=VALUE`.
    ///
    /// # Errors
    /// Returns an error if the kind or a key is unknown, or if a key is repeated.
    pub fn parse(plan: &'a Plan, name: &str, arguments: &'a [String]) -> Result<ManualFault<'a>, ManualFaultError> {
        let Some(kind) = KINDS.iter().find(|kind| kind.name == name) else {
            if plan.subject.as_ref().is_some_and(|subject| subject.fault_names().contains(&name)) {
                return Err(ManualFaultError(format!("`{name}` is a custom fault\nhelp: write `custom name={name}`")));
            }
            return Err(ManualFaultError(unknown(
                "fault",
                name,
                &Vec::from_iter(FAULT_KINDS.iter().map(|(name, _)| *name)),
            )));
        };

        let mut fault = ManualFault { plan, kind, targets: Vec::new(), parameters: Vec::new() };
        for argument in arguments {
            match argument.split_once('=') {
                Some((key, value)) => fault.add_parameter(key, value)?,
                None => fault.targets.extend(argument.split(',')),
            }
        }
        Ok(fault)
    }

    /// Returns the keys of a kind that apply outside a campaign.
    pub fn keys(kind: &KindDoc) -> Vec<&'static str> {
        kind.keys.iter().map(|(key, _)| *key).filter(|key| campaign_key_help(key).is_none()).collect()
    }

    /// Returns whether the leader is one of the targets.
    pub fn targets_leader(&self) -> bool {
        self.targets.contains(&"leader")
    }

    /// Generates the fault `f{number}` among the current `members`. The nodes of a ring change are
    /// left unassigned.
    ///
    /// # Errors
    /// Returns an error if an argument is invalid, or if the fault cannot overlap with an `active` one.
    pub fn generate(
        &self,
        number: u64,
        members: &[NodeId],
        leader: Option<NodeId>,
        active: &[PlannedFault],
    ) -> Result<PlannedFault, ManualFaultError> {
        let cluster =
            Cluster { members: members.to_vec(), subject: self.plan.subject.as_ref(), zones: &self.plan.zones };
        let targets = self.resolve_targets(&cluster, leader)?;
        let mut fault = match self.kind.name {
            "partition" if !targets.is_empty() => self.partition(&targets, &cluster)?,
            "lost-replies" | "connection-reset" | "connection-drop" => self.disruption(&targets, &cluster, number)?,
            "links" if !targets.is_empty() => limit_links(self.draw(members, number)?, &targets)?,
            _ if targets.is_empty() => self.draw(members, number)?,
            _ => self.draw(&targets, number)?,
        };
        if let Fault::Partition { shape: PartitionShape::Clients, blocked } = &mut fault
            && targets.is_empty()
        {
            *blocked = cluster.cut_clients(&cluster.servers(None), &mut stream(self.plan.seed, "manual-fault", number));
        }
        if !fault.disrupts_connections()
            && let Some(other_side) = self.callers(&cluster)?
        {
            let other_side = cluster.nodes(&other_side);
            keep_links_to(other_side, &mut fault);
            let has_links = fault.pairs().is_some_and(|affected| !affected.pairs.is_empty());
            if targets.is_empty() || !has_links || targets.iter().any(|node| other_side.contains(node)) {
                return Err(ManualFaultError(
                    "`from` needs links between two separate groups of nodes\n\
                            help: name both groups, as in `partition n1 from=n2`"
                        .to_owned(),
                ));
            }
        }
        let fault = fault.limited_to(self.packets()?);
        self.check(&fault, &targets)?;

        let planned = PlannedFault { id: format!("f{number}"), at_ms: 0, duration_ms: FAULT_MIN_MS, fault };
        // The firewall blocks the union of all partitions.
        let may_conflict = |other: &&PlannedFault| [other.fault.kind(), self.kind.name] != ["partition"; 2];
        for other in active.iter().filter(may_conflict) {
            if let Some(conflict) = describe_conflict(other, &planned) {
                return Err(ManualFaultError(format!("{conflict}\nhelp: run `hearsay fault heal {}` first", other.id)));
            }
        }
        Ok(planned)
    }

    fn add_parameter(&mut self, key: &str, text: &str) -> Result<(), ManualFaultError> {
        if let Some(help) = campaign_key_help(key) {
            return Err(ManualFaultError(format!("`{key}` applies only in a campaign\nhelp: {help}")));
        }
        let keys = ManualFault::keys(self.kind);
        if !keys.contains(&key) {
            return Err(ManualFaultError(unknown("key", key, &keys)));
        }
        if self.parameter(key).is_some() {
            return Err(ManualFaultError(format!("`{key}` is given twice\nhelp: give each key once")));
        }

        let invalid =
            |error: Mistake| format!("the value of `{key}` is {}\nhelp: write it as in a campaign", error.what);
        self.parameters.push(entry(key, Node::parse(text).map_err(invalid).map_err(ManualFaultError)?.value));
        Ok(())
    }

    fn parameter(&self, name: &str) -> Option<&Value> {
        self.parameters.iter().find(|(key, _)| key.name == name).map(|(_, node)| &node.value)
    }

    fn resolve_targets(&self, cluster: &Cluster<'_>, leader: Option<NodeId>) -> Result<Vec<NodeId>, ManualFaultError> {
        let mut targets = BTreeSet::new();
        for &name in &self.targets {
            let nodes = match cluster.resolve(name) {
                Some(Target::Leader) => Vec::from_iter(leader),
                Some(Target::Zone) | None => Vec::new(),
                Some(target) => cluster.nodes(&target).to_vec(),
            };
            if nodes.is_empty() {
                let members = Vec::from_iter(cluster.members.iter().map(NodeId::to_string));
                let roles = cluster.groups();
                let allowed = join(members.iter().map(String::as_str).chain(roles).chain(["leader", "all"]));
                return Err(ManualFaultError(format!(
                    "unknown target `{name}`\nallowed: {allowed}\n\
                     help: name one of these targets, or write a parameter as KEY=VALUE"
                )));
            }
            targets.extend(nodes);
        }
        Ok(targets.into_iter().collect())
    }

    /// Generates a fault as if `nodes` were the entire cluster.
    fn draw(&self, nodes: &[NodeId], number: u64) -> Result<Fault, ManualFaultError> {
        let count = count(nodes);
        let mut parameters = self.parameters.clone();
        parameters.push(entry("for", Value::Text(show_ms(FAULT_MIN_MS))));
        if !self.targets.is_empty() && self.has_nodes_key() && self.parameter("nodes").is_none() {
            parameters.push(entry("nodes", Value::Integer(count.into())));
        }

        let parameters = Node { place: PLACE, value: Value::Map(parameters) };
        let mut reader = Reader::default();
        let kind = read_kind(self.kind.name, &parameters, Some(count), &mut reader);
        if let Some(error) = reader.mistakes.into_iter().next() {
            return Err(ManualFaultError(self.describe(error)));
        }
        let Some([variant]) = kind.as_ref().map(|kind| kind.variants.as_slice()) else {
            return Err(ManualFaultError(
                "a list of alternatives describes several faults\nhelp: give each key one value".to_owned(),
            ));
        };

        Ok(draw_among(*variant, nodes, &mut stream(self.plan.seed, "manual-fault", number)))
    }

    /// Generates a fault on the connections from the callers in `from` to the targets.
    fn disruption(&self, targets: &[NodeId], cluster: &Cluster<'_>, number: u64) -> Result<Fault, ManualFaultError> {
        let callers = self.callers(cluster)?;
        let servers = if targets.is_empty() { cluster.servers(callers.as_ref()) } else { targets.to_vec() };
        if let Some((message, help)) = cluster.caller_problem(&servers, callers.as_ref()) {
            return Err(ManualFaultError(format!("{message}\nhelp: {help}")));
        }

        let mut fault = self.draw(&servers, number)?;
        cluster.set_callers(&mut fault, callers.as_ref());
        Ok(fault)
    }

    /// Reads `from`. Returns `None` for the default.
    fn callers(&self, cluster: &Cluster<'_>) -> Result<Option<Target>, ManualFaultError> {
        let Some((_, node)) = self.parameters.iter().find(|(key, _)| key.name == "from") else { return Ok(None) };
        let mut reader = Reader::default();
        match (cluster.read_callers(self.kind.name, node, &mut reader), reader.mistakes.pop()) {
            (_, Some(error)) => Err(ManualFaultError(self.describe(error))),
            (Some(Target::Zone), _) => {
                Err(ManualFaultError("only a campaign can choose a random zone\nhelp: name the zone".to_owned()))
            }
            (callers, _) => Ok(callers),
        }
    }

    /// Reads the keys that limit a fault to some packets.
    fn packets(&self) -> Result<PacketChoice, ManualFaultError> {
        let keys = match self.kind.name {
            Partition::NAME => Partition::PARAMETERS,
            Links::NAME => Links::PARAMETERS,
            _ => return Ok(PacketChoice::All),
        };
        let parameters = Node { place: PLACE, value: Value::Map(self.parameters.clone()) };
        let mut reader = Reader::default();
        let fields = reader.section(&parameters, self.kind.name, keys);
        let packets = fields.and_then(|fields| PacketChoice::read(&fields, &mut reader));
        reader
            .mistakes
            .pop()
            .map_or(Ok(packets.unwrap_or_default()), |error| Err(ManualFaultError(self.describe(error))))
    }

    fn has_nodes_key(&self) -> bool {
        ManualFault::keys(self.kind).contains(&"nodes")
    }

    /// Separates the targets from the other members, or from the clients.
    fn partition(&self, targets: &[NodeId], cluster: &Cluster<'_>) -> Result<Fault, ManualFaultError> {
        let shape = match self.parameter("shapes") {
            None if targets.len() == 1 => Ok(PartitionShape::IsolateOne),
            None => Ok(PartitionShape::Halves),
            Some(Value::Text(shape)) => shape.parse(),
            Some(_) => Err(()),
        };
        let shape = match shape {
            Ok(shape @ (PartitionShape::Halves | PartitionShape::OneWay | PartitionShape::Clients)) => shape,
            Ok(shape @ PartitionShape::IsolateOne) if targets.len() == 1 => shape,
            _ => {
                return Err(ManualFaultError(
                    "this value of `shapes` cannot be combined with these targets\n\
                            help: use `one-way` or `clients`, or remove either `shapes` or the targets"
                        .to_owned(),
                ));
            }
        };

        let blocked = cluster.separate(targets, shape);
        if blocked.is_empty() {
            return Err(ManualFaultError(
                "the partition has no node on its other side\n\
                        help: name fewer nodes, or add `shapes=clients` to separate the nodes from this shell"
                    .to_owned(),
            ));
        }
        Ok(Fault::Partition { blocked, shape })
    }

    /// Checks that the fault affects its targets, and that the system under test supports it.
    fn check(&self, fault: &Fault, targets: &[NodeId]) -> Result<(), ManualFaultError> {
        let name = self.kind.name;
        let subject = self.plan.subject.as_ref();
        if fault.changes_ring() && !targets.is_empty() {
            return Err(ManualFaultError(format!(
                "the campaign chooses the nodes of `{name}`\nhelp: remove the targets"
            )));
        }
        if targets.len() > 1 && fault.pairs().is_none() && !self.has_nodes_key() {
            return Err(ManualFaultError(format!("`{name}` affects only one node\nhelp: name one node")));
        }
        if subject.is_some()
            && let Fault::Clock { clocks } = fault
            && clocks.iter().any(|clock| clock.drift_ppb != 0)
        {
            return Err(ManualFaultError("the clocks of a subject cannot drift\nhelp: remove `drift`".to_owned()));
        }
        let problem = subject_faults::problem(fault, &fault.processes(), subject);
        problem.map_or(Ok(()), |(message, help)| Err(ManualFaultError(format!("{message}\nhelp: {help}"))))
    }

    fn describe(&self, error: Mistake) -> String {
        let name = self.kind.name;
        let key = if name == "partition" { "shapes=halves" } else { "nodes=one" };
        if self.targets.is_empty() && self.parameters.is_empty() && !matches!(name, "links" | "custom") {
            return format!("`{name}` needs a target\nhelp: add a node such as `n1`, or `{key}`");
        }

        // The parsers take the targets for the cluster.
        let counts_targets = !self.targets.is_empty() && self.parameter("nodes").is_some();
        let note = if counts_targets { "\nnote: `nodes` counts only within the targets" } else { "" };
        let allowed = error.allowed.map_or_else(String::new, |allowed| format!("\nallowed: {allowed}"));
        let help = error.mend.filter(|help| !(counts_targets && help.contains("cluster.nodes")));
        let help = help.unwrap_or_else(|| format!("see `{name}` in docs/reference/faults.md"));
        format!("{}{allowed}{note}\nhelp: {help}", error.what)
    }
}

/// Limits a `links` fault to the links that begin or end at a target.
fn limit_links(mut fault: Fault, targets: &[NodeId]) -> Result<Fault, ManualFaultError> {
    let Fault::Links { impaired, scope: LinkScope::Nodes | LinkScope::Clients | LinkScope::All, .. } = &mut fault
    else {
        return Err(ManualFaultError(
            "this value of `between` chooses its own nodes\nhelp: remove `between` or the targets".to_owned(),
        ));
    };
    keep_links_of(targets, impaired);
    Ok(fault)
}

/// Returns the help for a key that only a campaign can set.
fn campaign_key_help(key: &str) -> Option<&'static str> {
    match key {
        "for" | "quiet" | "at_least" | "weight" | "when" => {
            Some("remove the key; the fault begins at once and lasts until `hearsay fault heal`")
        }
        "target" => Some("name the targets directly, as in `hearsay fault crash n1`"),
        "mode" => Some("start the shell with a campaign whose `failing-disk` fault has this mode"),
        _ => None,
    }
}

fn entry(key: &str, value: Value) -> (Key, Node) {
    (Key { place: PLACE, name: key.to_owned() }, Node { place: PLACE, value })
}

fn unknown(noun: &str, name: &str, known: &[&str]) -> String {
    match hearsay_checkers::nearest(name, known.iter().copied()) {
        Some(nearest) => format!("unknown {noun} `{name}`\nhelp: did you mean `{nearest}`?"),
        None => format!("unknown {noun} `{name}`\nhelp: `hearsay fault --help` lists the faults and their keys"),
    }
}
