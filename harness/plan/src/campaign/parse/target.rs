//! Parses the `target` of one entry in `faults.kinds`: the leader, or some nodes and roles.

use std::collections::BTreeSet;

use hearsay_core::NodeId;
use hearsay_faults::reading::{Mistake, Node, Reader, Value, join};
use hearsay_faults::v2::{Fault, FaultKind};
use hearsay_faults::{Endpoint, Target};
use hearsay_workloads::stream;

use crate::subject::Subject;

/// The number of faults to sample from each variant, to see which nodes it can affect.
const SAMPLES: u64 = 32;

/// One entry of `faults.kinds` that is valid apart from its `target`.
pub(super) struct Entry<'a> {
    pub(super) name: &'a str,
    pub(super) parameters: &'a Node,
    pub(super) kind: &'a FaultKind,
    /// The size of the cluster.
    pub(super) nodes: u16,
    pub(super) subject: Option<&'a Subject>,
}

impl Entry<'_> {
    /// Returns some faults of each variant.
    pub(super) fn samples(&self) -> Vec<Fault> {
        let indexed = self.kind.variants.iter().flat_map(|variant| (0..SAMPLES).map(move |index| (variant, index)));
        indexed.map(|(variant, index)| variant.draw(self.nodes, &mut stream(0, "fault-sample", index))).collect()
    }
}

/// Reads an entry's `target`, and checks that its faults can be limited to that target. Returns
/// `None` if the entry has no `target` or if it is invalid.
pub(super) fn read_target(entry: &Entry<'_>, reader: &mut Reader) -> Option<Target> {
    let Value::Map(keys) = &entry.parameters.value else { return None };
    let (_, node) = keys.iter().find(|(key, _)| key.name == "target")?;
    let target = match &node.value {
        Value::Text(word) if word == "any" => return Some(Target::Any),
        Value::Text(word) if word == "leader" => Target::Leader,
        _ => Target::Nodes(read_nodes(node, entry, reader)?),
    };
    let Some((message, help)) = problem(&target, entry) else { return Some(target) };
    reader.note(Mistake::new(node.place, message).help(help));
    None
}

/// Reads one or more names of nodes and roles, and returns their nodes in ascending order.
fn read_nodes(node: &Node, entry: &Entry<'_>, reader: &mut Reader) -> Option<Vec<NodeId>> {
    let roles = entry.subject.map(|subject| subject.roles.names()).unwrap_or_default();
    let range = format!("a node from n1 to n{}", entry.nodes);
    let allowed = join(["any", "leader"].into_iter().chain(roles.iter().copied()).chain([range.as_str()]));
    let allowed = format!("{allowed}, or a list of nodes and roles");
    let nodes_named = |name: &str| match Endpoint::try_from(name.to_owned()) {
        Ok(Endpoint::Node(node)) => (node.0 <= entry.nodes).then(|| vec![node]),
        _ => entry.subject.map(|subject| subject.nodes_of(name)).filter(|nodes| !nodes.is_empty()),
    };
    let mut nodes = BTreeSet::new();
    for item in reader.one_or_more(node, "target", &allowed)? {
        nodes.extend(reader.word(item, "target", &allowed, nodes_named)?);
    }
    Some(nodes.into_iter().collect())
}

/// Returns the message and the help if the entry's faults cannot have this target.
fn problem(target: &Target, entry: &Entry<'_>) -> Option<(String, &'static str)> {
    let samples = entry.samples();
    let has_single_node = samples.iter().all(|fault| fault.only_node().is_some());
    let affects_processes = samples.iter().all(|fault| !fault.processes().is_empty());
    let single_node_help = "use `nodes: one`, `shapes: isolate-one` or `between: one-node`, or remove `target`";
    match (target, entry.subject) {
        (Target::Leader, None) => Some(("Hearsay's own cluster has no leader".to_owned(), "remove `target`")),
        (Target::Leader, Some(subject)) if !subject.can_name_leader() => Some((
            format!("`target: leader` needs a subject that can name its leader, but {} cannot", subject.name),
            "add a `leader` key to the subject file, or remove `target`",
        )),
        (Target::Nodes(nodes), _) if affects_processes => {
            let count = u16::try_from(nodes.len()).ok();
            let fits =
                hearsay_faults::v2::read_kind(entry.name, entry.parameters, count, &mut Reader::default()).is_some();
            let plural = if nodes.len() == 1 { "" } else { "s" };
            (!fits).then(|| {
                (
                    format!("the target has {} node{plural}, which is too few for `nodes`", nodes.len()),
                    "`nodes` counts within the target; use `one` or `all`, or a larger target",
                )
            })
        }
        _ if has_single_node => None,
        _ => Some((format!("this `{}` fault does not have a single node to aim at", entry.name), single_node_help)),
    }
}
