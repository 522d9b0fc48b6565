//! Parses the steps that read the local state of a node or change its parameters.

use hearsay_faults::key;
use hearsay_faults::reading::{Key, KeySpec, Node, Shape};

use super::super::subject_settings::read_parameters;
use super::{Parser, WITHIN, entries, expanded, result_of};
use crate::script::{Inspection, NodeChoice, Step, Task, unused_configuration};

const VIA: KeySpec = key!("via", Shape::Text("node"), unset "the first node", "The node to ask.");
const RETURNS: KeySpec =
    key!("returns", Shape::Any("value"), unset "any result", "The result that a correct system returns.");
const REPLICA_KEYS: &[KeySpec] = &[key!("key", Shape::Scalar, required, "The register."), VIA, RETURNS, WITHIN];
const VIEW_KEYS: &[KeySpec] = &[VIA, RETURNS, WITHIN];
const CONFIGURE_KEYS: &[KeySpec] = &[
    key!("target", Shape::Any("nodes"), required, "The nodes that get the parameters."),
    key!("parameters", Shape::Dictionary("name", &Shape::Scalar), required, "Values for the subject's parameters."),
];

impl Parser<'_> {
    /// Reads `read-local` or `view`.
    pub(super) fn read_inspection(&mut self, step: &Key, parameters: &Node) -> Option<()> {
        let is_view = step.name == "view";
        let keys = if is_view { VIEW_KEYS } else { REPLICA_KEYS };
        let parameters = expanded(parameters, keys[0].name);
        let fields = self.reader.section(&parameters, &step.name, keys)?;
        let mut key = None;
        if !is_view {
            key = Some(fields.need("key", self.reader).and_then(|node| self.read_key(node))?);
        }
        let via = self.read_choice(fields.get("via"), "via")?;
        let within_ms = fields.optional_number("within", self.reader)?;
        let returns = match fields.get("returns") {
            Some(node) if is_view => Some(self.read_nodes(node, "returns")?.iter().map(ToString::to_string).collect()),
            node => node.map(result_of),
        };
        let inspection = Inspection { via, key, returns: returns.map(|result| result.to_string()) };
        self.push(step, Step { within_ms, ..Step::new(Task::Inspect(inspection)) })
    }

    pub(super) fn read_configuration(&mut self, step: &Key, parameters: &Node) -> Option<()> {
        let Some(subject) = self.context.subject.as_deref() else {
            return self.refuse(
                step.place,
                "`configure` needs a subject",
                "set Hearsay's own nodes up under `cluster`",
            );
        };
        let mut changed = subject.clone();
        let images = subject.images();
        let fields = self.reader.section(parameters, "configure", CONFIGURE_KEYS)?;
        let target = fields.need("target", self.reader)?;
        let values = fields.need("parameters", self.reader)?;
        read_parameters(values, self.context.text, Some(&mut changed), self.reader);
        if changed.images() != images {
            return self.refuse(values.place, "`configure` cannot change an image", "use the `upgrade` step");
        }
        let is_idle = |name: &String| changed.parameters.contains_key(name) && !changed.is_configurable(name);
        if let Some((key, _)) = entries(values).iter().find(|(key, _)| is_idle(&key.name)) {
            let message = format!("a restart does not read the parameter `{}`", key.name);
            return self.refuse(key.place, message, "use it in `start`, `files` or `environment` of the subject");
        }
        changed.parameters.retain(|name, _| entries(values).iter().any(|(key, _)| key.name == *name));

        let targets = match self.moving_node(target) {
            Some(target) => vec![target],
            None => self.read_nodes(target, "target")?.into_iter().map(NodeChoice::Node).collect(),
        };
        targets.into_iter().try_for_each(|target| {
            self.push(step, Step::new(Task::Configure { target, parameters: changed.parameters.clone() }))
        })
    }

    pub(super) fn report_unused_configuration(&mut self) {
        if let Some(index) = unused_configuration(&self.steps)
            && self.reader.mistakes.is_empty()
        {
            let message = "the parameters apply at the next start of the node, but no later step starts it";
            self.refuse::<()>(self.places[index], message, "add a step such as `leave: {target: n1, for: 1s}`");
        }
    }
}
