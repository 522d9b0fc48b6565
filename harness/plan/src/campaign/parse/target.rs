//! Parses the keys `target` and `from` of one entry in `faults.kinds`.

use hearsay_faults::link::LinkScope;
use hearsay_faults::reading::{Mistake, Node, Reader, Value};
use hearsay_faults::{Fault, FaultKind, PartitionShape, Target, Variant};
use hearsay_workloads::stream;

use crate::targets::{Cluster, count, sides_overlap};

/// The number of faults to sample from each variant, to see which nodes it can affect.
const SAMPLES: u64 = 32;

/// The message and the help of an error.
type Problem = (String, &'static str);

/// One entry of `faults.kinds` that is valid apart from its targets.
pub(super) struct Entry<'a> {
    pub(super) name: &'a str,
    pub(super) parameters: &'a Node,
    pub(super) kind: FaultKind,
    pub(super) cluster: Cluster<'a>,
}

impl<'a> Entry<'a> {
    /// Returns some faults of each variant. The targets must be valid.
    pub(super) fn samples(&self) -> Vec<Fault> {
        let indexed = self.kind.variants.iter().flat_map(|&variant| (0..SAMPLES).map(move |index| (variant, index)));
        let sample = |(variant, index)| self.cluster.sample(&self.kind, variant, &mut stream(0, "fault-sample", index));
        indexed.map(sample).collect()
    }

    /// Reads `target` and `from`, and checks that the faults can be limited to them.
    pub(super) fn read_targets(&mut self, reader: &mut Reader) {
        let target = self.get("target");
        let errors_before = reader.mistakes.len();
        self.kind.target = target.and_then(|node| match &node.value {
            Value::Text(word) if word == "any" => Some(Target::Any),
            _ => self.cluster.read(node, "target", &["any", "leader"], reader),
        });
        self.kind.callers = self.get("from").and_then(|node| self.cluster.read_callers(self.name, node, reader));
        self.kind.separates_target = self.name == "partition" && self.get("shapes").is_none();
        if reader.mistakes.len() > errors_before {
            return;
        }

        let choices = self.cluster.choices_of_zones(&self.kind);
        let of_variants = || match choices.is_empty() {
            true => Some(("no zone is separate from the fault's other side".to_owned(), "name fewer nodes")),
            false => choices.into_iter().find_map(|kind| {
                let entry = Entry { kind, cluster: self.cluster.clone(), ..*self };
                entry.kind.variants.iter().find_map(|&variant| entry.problem(variant))
            }),
        };
        if let Some((message, help)) = self.leader_problem().or_else(of_variants) {
            reader.note(Mistake::new(target.unwrap_or(self.parameters).place, message).help(help));
        }
    }

    fn get(&self, name: &str) -> Option<&'a Node> {
        let Value::Map(keys) = &self.parameters.value else { return None };
        keys.iter().find(|(key, _)| key.name == name).map(|(_, node)| node)
    }

    fn leader_problem(&self) -> Option<Problem> {
        match (self.kind.target.as_ref()?, self.cluster.subject) {
            (Target::Leader, None) => Some(("Hearsay's own cluster has no leader".to_owned(), "remove `target`")),
            (Target::Leader, Some(subject)) if !subject.can_name_leader() => Some((
                format!("`target: leader` needs a subject that can name its leader, but {} cannot", subject.name),
                "add a `leader` key to the subject file, or remove `target`",
            )),
            _ => None,
        }
    }

    /// Returns the reason why the faults of a variant cannot have the entry's targets.
    fn problem(&self, variant: Variant) -> Option<Problem> {
        if variant.disrupts_connections() {
            return self.connection_problem(variant);
        }

        let kind = &self.kind;
        let cluster = &self.cluster;
        if kind.callers.is_some() {
            let are_named = matches!((&kind.target, &kind.callers), (Some(Target::Nodes(_)), Some(Target::Nodes(_))));
            let has_sides = matches!(
                variant,
                Variant::Partition(PartitionShape::Halves | PartitionShape::OneWay)
                    | Variant::Links(LinkScope::Nodes, _)
            );
            return (!are_named || !has_sides || sides_overlap(kind)).then(|| {
                (
                    "`from` needs links between two separate groups of nodes".to_owned(),
                    "name other nodes in `target`; omit `shapes` and `between`, or use `shapes: one-way`",
                )
            });
        }
        let target = kind.target.as_ref().filter(|target| **target != Target::Any || kind.separates_target)?;
        if cluster.takes_group(kind, variant) {
            let is_everything = *target != Target::Leader && cluster.nodes(target) == cluster.members;
            return (self.name == "partition" && is_everything).then(|| {
                ("the partition has no node on its other side".to_owned(), "name fewer nodes, or use `shapes: clients`")
            });
        }

        let draw = |index| variant.draw(count(&cluster.members), &mut stream(0, "fault-sample", index));
        match target {
            _ if variant == Variant::Partition(PartitionShape::Clients) => None,
            Target::Nodes(nodes) if !draw(0).processes().is_empty() => self.size_problem(count(nodes)),
            _ if (0..SAMPLES).all(|index| draw(index).only_node().is_some()) => None,
            _ => Some((
                format!("this `{}` fault does not have a single node to aim at", self.name),
                "use `nodes: one`, `shapes: isolate-one` or `between: one-node`, or remove `target`",
            )),
        }
    }

    fn connection_problem(&self, variant: Variant) -> Option<Problem> {
        let servers = self.cluster.candidates(&self.kind, variant);
        if self.get("from").is_none() && !servers.iter().any(|node| self.cluster.serves_clients(*node)) {
            let help = "name the role that calls it, as in `from: app`, or write `from: clients`";
            return Some(("the target serves no clients".to_owned(), help));
        }

        let size = if self.kind.target == Some(Target::Leader) { 1 } else { count(&servers) };
        self.size_problem(size).or_else(|| self.cluster.caller_problem(&servers, self.kind.callers.as_ref()))
    }

    fn size_problem(&self, size: u16) -> Option<Problem> {
        let read = hearsay_faults::read_kind(self.name, self.parameters, Some(size), &mut Reader::default());
        let plural = if size == 1 { "" } else { "s" };
        read.is_none().then(|| {
            (
                format!("the target has {size} node{plural}, which is too few for `nodes`"),
                "`nodes` counts within the target; use `one` or `all`, or a larger target",
            )
        })
    }
}
