//! Parses `heal`, and ends a fault for some of its nodes.
//!
//! The report and the models take a fault to affect the same nodes throughout. If a fault ends for only some nodes, a
//! *part* of it therefore takes over the other nodes, and then the entire fault is healed.

use hearsay_core::NodeId;
use hearsay_faults::reading::{Key, KeySpec, Node, Shape, Value};
use hearsay_faults::{Fault, Target, key};

use super::{Parser, WAIT, expanded};
use crate::campaign::types::{FaultSource, ScriptedFault};
use crate::script::{NodeChoice, Step, Task};

const HEAL_KEYS: &[KeySpec] =
    &[key!("fault", Shape::Any("names"), unset "all faults", "The names, kinds or nodes of the faults."), WAIT];

impl Parser<'_> {
    pub(super) fn read_heal(&mut self, key: &Key, parameters: &Node) -> Option<()> {
        let parameters = expanded(parameters, "fault");
        let fields = self.reader.section(&parameters, "heal", HEAL_KEYS)?;
        let waits = self.read_waits(&fields)?;
        let all = Node { place: key.place, value: Value::Text("all".to_owned()) };
        let selectors = fields.get("fault").unwrap_or(&all);

        let mut named = Vec::new();
        let mut nodes = Vec::new();
        let mut unmatched = Vec::new();
        for node in self.reader.one_or_more(selectors, "heal", "the name, the kind or the node of a fault")? {
            let word = self.read_name(node, "heal")?;
            let is_named = |index: &usize| self.is_named(*index, &word);
            let of_word = match self.cluster().resolve(&word) {
                Some(Target::Nodes(nodes)) if !self.active.iter().any(is_named) => nodes,
                _ => Vec::new(),
            };
            let is_selected = |index: &usize| {
                is_named(index)
                    || self.is_aimed_at(*index, &of_word)
                    || self.nodes_of(*index).iter().any(|it| of_word.contains(it))
            };
            let (ended, others) = self.superseded.iter().copied().partition::<Vec<_>, _>(|(it, _)| is_selected(it));
            let is_found = self.active.iter().any(is_selected) || !ended.is_empty();
            // A single node on the other side of a partition also identifies it.
            let faces = |index: &usize| {
                !is_found
                    && self.fault(*index).only_node().is_some_and(|it| of_word == [it])
                    && !self.moving.contains(index)
            };
            named.extend(self.active.iter().copied().filter(|index| is_named(index) || faces(index)));
            named.extend(ended.iter().map(|(_, successor)| *successor));
            let is_found = is_found || self.active.iter().any(faces);
            unmatched.extend((!is_found).then_some((node.place, word, of_word.clone())));
            nodes.extend(of_word);
            self.superseded = others;
        }
        named.extend(self.active.iter().copied().filter(|index| self.is_aimed_at(*index, &nodes)));

        // A fault with an error may be the one that is meant.
        let is_target = |node: &NodeId| named.iter().any(|index| self.link_targets(*index).contains(node));
        if let Some((place, word, _)) = unmatched.iter().find(|(.., nodes)| !nodes.iter().any(is_target))
            && self.reader.mistakes.is_empty()
        {
            let message = match word.as_str() {
                "all" => "no fault is active at this step".to_owned(),
                _ => format!("no active fault has the name, the kind or the nodes `{word}`"),
            };
            return self.refuse(*place, message, "remove the step, or name an active fault with `as`");
        }

        let mut healed = Vec::new();
        for index in self.active.clone() {
            let (selected, rest): (Vec<_>, Vec<_>) =
                self.nodes_of(index).into_iter().partition(|it| nodes.contains(it));
            if !named.contains(&index) && !selected.is_empty() && !rest.is_empty() {
                if !self.fault(index).holds_nodes() {
                    let kind = self.fault(index).kind();
                    let message =
                        format!("this `{kind}` also affects {}, and it cannot end for only some nodes", rest[0]);
                    return self.refuse(
                        selectors.place,
                        message,
                        "give each node its own step, or heal the entire fault",
                    );
                }
                self.add_part(key, index, rest)?;
            }
            healed.extend((named.contains(&index) || !selected.is_empty()).then_some(index));
        }
        self.end_faults(key, &healed, waits)
    }

    fn end_faults(&mut self, key: &Key, indexes: &[usize], waits: bool) -> Option<()> {
        self.active.retain(|index| !indexes.contains(index));
        let faults = Vec::from_iter(indexes.iter().map(|index| self.faults[*index].id.clone()));
        if faults.is_empty() { Some(()) } else { self.push(key, Step { waits, ..Step::new(Task::Heal { faults }) }) }
    }

    /// Adds a fault that continues the fault at `whole` for some of its nodes. It inherits the name.
    fn add_part(&mut self, key: &Key, whole: usize, nodes: Vec<NodeId>) -> Option<()> {
        let id = self.next_fault_id();
        let part = self.faults.len();
        let source = FaultSource::Part(Box::new(self.faults[whole].clone()), nodes);
        self.faults.push(ScriptedFault { id: id.clone(), source, members: None, when: None });
        self.active.push(part);
        for index in self.names.values_mut().filter(|index| **index == whole) {
            *index = part;
        }
        self.push(key, Step::new(Task::Inject { fault: id, target: None }))
    }

    /// Returns the fault that keeps a node down, after separating that node from the others of the fault.
    pub(super) fn single_out(&mut self, key: &Key, node: &NodeChoice) -> Option<usize> {
        let mut down =
            self.active.iter().copied().filter(|it| self.fault(*it).holds_nodes() && self.fault(*it).restarts());
        let node = match node {
            NodeChoice::Node(node) => *node,
            NodeChoice::Fault(id) => return down.find(|index| self.faults[*index].id == *id),
            NodeChoice::Leader | NodeChoice::Follower => return None,
        };
        let whole = down.find(|index| self.nodes_of(*index).contains(&node))?;
        let others = Vec::from_iter(self.nodes_of(whole).into_iter().filter(|other| *other != node));
        if others.is_empty() {
            return Some(whole);
        }
        self.add_part(key, whole, others)?;
        self.add_part(key, whole, vec![node])?;
        self.end_faults(key, &[whole], false)?;
        Some(self.faults.len() - 1)
    }

    /// Ends the `slow-disk` faults on disks that are about to fail. A disk has one mode at a time.
    pub(super) fn end_slow_disks(&mut self, key: &Key, failing: &[NodeId]) -> Option<()> {
        let is_replaced = |index: &usize| {
            let nodes = self.nodes_of(*index);
            self.fault(*index).kind() == "slow-disk" && !nodes.is_empty() && nodes.iter().all(|it| failing.contains(it))
        };
        let replaced = Vec::from_iter(self.active.iter().copied().filter(is_replaced));
        if replaced.is_empty() { Some(()) } else { self.end_faults(key, &replaced, false) }
    }

    /// Ends a fault whose node the latest fault has taken over.
    pub(super) fn supersede(&mut self, key: &Key, earlier: usize) -> Option<()> {
        self.superseded.push((earlier, self.faults.len() - 1));
        self.end_faults(key, &[earlier], false)
    }

    fn fault(&self, index: usize) -> Fault {
        self.faults[index].draw(&self.cluster(), 0)
    }

    /// Returns the nodes of a fault, unless only the run knows them or the fault affects their links.
    fn nodes_of(&self, index: usize) -> Vec<NodeId> {
        let is_known = !self.moving.contains(&index) && self.link_targets(index).is_empty();
        if is_known { self.fault(index).aimed_nodes() } else { Vec::new() }
    }

    /// Returns the nodes in the `target` of a partition or of degraded links.
    fn link_targets(&self, index: usize) -> &[NodeId] {
        let FaultSource::Kind(kind) = &self.faults[index].source else { return &[] };
        let is_on_links = matches!(self.fault(index).kind(), "partition" | "links") && !self.moving.contains(&index);
        if let Some(Target::Nodes(nodes)) = &kind.target
            && is_on_links
        {
            nodes
        } else {
            &[]
        }
    }

    /// Returns whether `nodes` include all targets of such a fault.
    fn is_aimed_at(&self, index: usize, nodes: &[NodeId]) -> bool {
        let targets = self.link_targets(index);
        !targets.is_empty() && targets.iter().all(|node| nodes.contains(node))
    }

    /// Returns whether a word is the name or the kind of a fault.
    fn is_named(&self, index: usize, word: &str) -> bool {
        let fault = self.fault(index);
        ["all", fault.kind()].contains(&word)
            || fault.custom_name() == Some(word)
            || self.names.get(word) == Some(&index)
    }
}
