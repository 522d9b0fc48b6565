//! Roles: groups of nodes that have their own commands, files and readiness checks.
//!
//! Nodes are numbered in the order of the roles. [`Subject::for_node`] merges a node's role into
//! the top-level settings, so the code that starts and checks a node does not know about roles.

use std::borrow::Cow;
use std::collections::BTreeMap;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use serde::{Deserialize, Serialize};

use super::{Command, CustomFault, OrderedMap, Ready, Rejoin, Subject, Upgrade};
use crate::bounds::{NAMES_ALLOWED, PROCESSES_MAX, is_campaign_name};

/// A group of nodes. A setting that is `None` is taken from the top level of the subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Role {
    /// The number of nodes.
    #[serde(default = "one")]
    pub nodes: u16,
    /// Whether clients send operations to these nodes.
    #[serde(default = "yes")]
    pub clients: bool,
    /// Replaces [`Subject::start`]. The top-level `first_start` and `rejoin` then do not apply,
    /// because they start the top-level program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<Command>,
    /// Replaces [`Subject::first_start`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_start: Option<Command>,
    /// Replaces [`Subject::beside`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sidecars: Option<Vec<Command>>,
    /// Replaces [`Subject::prepare`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prepare: Option<Vec<Command>>,
    /// Replaces [`Subject::leave`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leave: Option<Vec<Command>>,
    /// Replaces [`Subject::rejoin`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejoin: Option<Rejoin>,
    /// Adds to [`Subject::files`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// Adds to [`Subject::environment`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// Replaces [`Subject::listening`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listening: Option<Ready>,
    /// Replaces [`Subject::ready`]. The top-level `listening` then does not apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready: Option<Ready>,
    /// Replaces [`Subject::image`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Replaces [`Subject::data_mount`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_mount: Option<String>,
    /// Adds to [`Subject::faults`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub faults: BTreeMap<String, CustomFault>,
    /// Replaces [`Subject::upgrade`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Upgrade>,
    /// Adds to [`Subject::forbidden_logs`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forbidden_logs: Vec<String>,
    /// Adds to [`Subject::allowed_logs`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed_logs: Vec<String>,
}

fn one() -> u16 {
    1
}

fn yes() -> bool {
    true
}

impl Subject {
    /// Returns the settings of one node, with its role applied and `{role}` filled in. The result
    /// has no roles.
    pub fn for_node(&self, node: NodeId) -> Cow<'_, Subject> {
        self.role_of(node).map_or(Cow::Borrowed(self), |(name, role)| Cow::Owned(self.with_role(name, role)))
    }

    /// Returns the settings of each role, or the subject itself if it has no roles.
    pub fn for_each_role(&self) -> Vec<Cow<'_, Subject>> {
        if self.roles.is_empty() {
            return vec![Cow::Borrowed(self)];
        }
        self.roles.iter().map(|(name, role)| Cow::Owned(self.with_role(name, role))).collect()
    }

    /// Returns whether clients send operations to a node.
    pub fn serves_clients(&self, node: NodeId) -> bool {
        self.role_of(node).is_none_or(|(_, role)| role.clients)
    }

    /// Returns the name and the settings of a node's role.
    pub fn role_of(&self, node: NodeId) -> Option<(&str, &Role)> {
        let mut last = 0_u16;
        self.roles.iter().find(|(_, role)| {
            last = last.saturating_add(role.nodes);
            node.0 <= last
        })
    }

    /// Returns the nodes that have a role, in ascending order.
    pub(crate) fn nodes_of(&self, role: &str) -> Vec<NodeId> {
        (1..=self.nodes).map(NodeId).filter(|node| self.role_of(*node).is_some_and(|(name, _)| name == role)).collect()
    }

    /// Sets `nodes` to the total of the roles, if there are any.
    pub(crate) fn count_nodes_of_roles(&mut self) {
        if !self.roles.is_empty() {
            self.nodes = self.roles.iter().fold(0, |total, (_, role)| total.saturating_add(role.nodes));
        }
    }

    fn with_role(&self, name: &str, role: &Role) -> Subject {
        let mut subject = Subject { roles: OrderedMap::default(), ..self.clone() };
        let role = role.clone();

        // The top-level upgrade must not replace the role's own program.
        subject.upgrade.take_if(|upgrade| {
            (upgrade.start.is_some() && role.start.is_some()) || (upgrade.image.is_some() && role.image.is_some())
        });
        subject.upgrade = role.upgrade.or(subject.upgrade);

        subject.image = role.image.or(subject.image);
        subject.data_mount = role.data_mount.or(subject.data_mount);
        subject.faults.extend(role.faults);
        subject.forbidden_logs.extend(role.forbidden_logs);
        subject.allowed_logs.extend(role.allowed_logs);

        if let Some(start) = role.start {
            (subject.start, subject.first_start, subject.rejoin) = (start, None, None);
        }
        if let Some(ready) = role.ready {
            (subject.ready, subject.listening) = (ready, None);
        }

        subject.first_start = role.first_start.or(subject.first_start);
        subject.beside = role.sidecars.unwrap_or(subject.beside);
        subject.prepare = role.prepare.unwrap_or(subject.prepare);
        subject.leave = role.leave.unwrap_or(subject.leave);
        subject.rejoin = role.rejoin.or(subject.rejoin);
        subject.listening = role.listening.or(subject.listening);
        subject.files.extend(role.files);
        subject.environment.extend(role.environment);

        subject.replace_placeholders(|_, placeholder| (placeholder == "role").then(|| name.to_owned()));
        subject
    }

    /// Returns one message for each problem with the names and sizes of the roles.
    pub(super) fn role_problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for (name, role) in self.roles.iter() {
            if !is_campaign_name(name) {
                problems.push(format!("invalid role name `{name}`\nhelp: use {NAMES_ALLOWED}"));
            } else if matches!(name, "any" | "leader") || matches!(name.to_owned().try_into(), Ok(Endpoint::Node(_))) {
                problems.push(format!(
                    "a role cannot be named `{name}`, because `target: {name}` has another meaning\nhelp: rename the role"
                ));
            }
            if !(1..=PROCESSES_MAX).contains(&role.nodes) {
                problems.push(format!(
                    "the role `{name}` cannot have {} nodes\nhelp: use a number from 1 to {PROCESSES_MAX}",
                    role.nodes
                ));
            }
            if role.start.is_none() && self.start.is_empty() && role.image.is_none() && self.image.is_none() {
                problems.push(format!(
                    "the role `{name}` has no `start` command\nhelp: add `start` to the role or to the top level"
                ));
            }
        }
        if !self.roles.is_empty() && self.roles.iter().all(|(_, role)| !role.clients) {
            problems.push("no role serves clients\nhelp: remove `clients: false` from one role".to_owned());
        }
        problems
    }
}
