//! Roles: groups of nodes that have their own commands, files and readiness checks.
//!
//! Nodes are numbered in the order of the roles, and jobs come last. [`Subject::for_node`] merges a
//! node's role into the top-level settings. [`Subject::role_for_node`] has the keys that only roles have.

use std::borrow::Cow;
use std::collections::BTreeMap;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use serde::{Deserialize, Serialize};

use super::lifecycle::Dependencies;
use super::{Command, CustomFault, OrderedMap, Ready, Rejoin, RestartPolicy, StopSignal, Subject, Upgrade};
use crate::bounds::{NAMES_ALLOWED, PROCESSES_MAX, is_campaign_name};

/// A group of nodes. A setting that is `None` is taken from the top level of the subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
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
    /// Adds to [`Subject::env_files`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub env_files: Vec<super::EnvFile>,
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
    /// The roles for which the first start waits. See [`Subject::dependencies_of`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) depends_on: Option<Dependencies>,
    /// Replaces the top-level `restart`. See [`Subject::restart_policy`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) restart: Option<RestartPolicy>,
    /// Whether the nodes run once before the workload, and must exit with 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub job: bool,
    /// Further names that resolve to these nodes. See [`Subject::host_names`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) hostnames: Vec<String>,
    /// The name that `gethostname` returns on the role's only node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hostname: Option<String>,
    /// Replaces the image's Entrypoint, and discards its Cmd.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entrypoint: Option<Command>,
    /// Replaces the image's Cmd.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<Command>,
    /// The directories of the image that are on the node's disk, in addition to the image's Volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volumes: Option<Vec<String>>,
    /// The host's files and directories that the nodes see, by their paths in the image.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub mounts: BTreeMap<String, String>,
    /// The volume, as `NAME` or `NAME/SUBDIRECTORY`, for each path in the image that shares its files.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub shared_volumes: BTreeMap<String, String>,
    /// The paths in `mounts` whose changes are shared with other nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shared_mounts: Vec<String>,
    /// The directories of the image that are empty at every start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tmpfs: Vec<String>,
    /// The paths of the volumes that do not receive the image's files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub no_copy: Vec<String>,
    /// The paths of the volumes and mounts that the nodes cannot change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub read_only: Vec<String>,
    /// Whether the standard input of the main process stays open.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stdin_open: bool,
    /// A readiness command that runs on the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_check: Option<Command>,
    /// Replaces the image's WorkingDir.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub working_dir: Option<String>,
    /// Replaces the image's User.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Replaces [`Subject::not_root`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) not_root: Option<bool>,
    /// Replaces [`Subject::stop_signal`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) stop_signal: Option<StopSignal>,
}

impl Role {
    /// Returns whether `entrypoint` or `command` takes the place of `start`.
    pub(super) fn has_container_command(&self) -> bool {
        self.entrypoint.is_some() || self.command.is_some()
    }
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

    /// Returns a node's role with `{role}` filled in.
    pub fn role_for_node(&self, node: NodeId) -> Option<Role> {
        let (name, role) = self.role_of(node)?;
        let mut role = role.clone();
        role.replace_placeholders(|placeholder| (placeholder == "role").then(|| name.to_owned()));
        Some(role)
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
        self.role_of(node).is_none_or(|(_, role)| role.clients && !role.job)
    }

    /// Returns the name and the settings of a node's role.
    pub fn role_of(&self, node: NodeId) -> Option<(&str, &Role)> {
        let mut last = 0_u16;
        let of_kind = |is_job: bool| self.roles.iter().filter(move |(_, role)| role.job == is_job);
        of_kind(false).chain(of_kind(true)).find(|(_, role)| {
            last = last.saturating_add(role.nodes);
            node.0 <= last
        })
    }

    /// Returns the nodes that have a role, in ascending order. A job has no such nodes.
    pub(crate) fn nodes_of(&self, role: &str) -> Vec<NodeId> {
        (1..=self.nodes).map(NodeId).filter(|node| self.role_of(*node).is_some_and(|(name, _)| name == role)).collect()
    }

    /// Sets `nodes` to the total of the roles, if there are any.
    pub(crate) fn count_nodes_of_roles(&mut self) {
        if !self.roles.is_empty() {
            let servers = self.roles.iter().filter(|(_, role)| !role.job);
            self.nodes = servers.fold(0, |total, (_, role)| total.saturating_add(role.nodes));
        }
    }

    fn with_role(&self, name: &str, role: &Role) -> Subject {
        let mut subject = Subject { roles: OrderedMap::default(), ..self.clone() };
        let mut role = role.clone();
        if role.has_container_command() {
            // The command is known only when the image is.
            role.start = Some(Vec::new());
        }
        if role.job {
            subject.upgrade = None;
            subject.rejoin = None;
        }

        // The top-level upgrade must not replace the role's own program.
        subject.upgrade.take_if(|upgrade| {
            (upgrade.start.is_some() && role.start.is_some()) || (upgrade.image.is_some() && role.image.is_some())
        });
        subject.upgrade = role.upgrade.or(subject.upgrade);

        subject.image = role.image.or(subject.image);
        subject.data_mount = if role.volumes.is_none() { role.data_mount.or(subject.data_mount) } else { None };
        subject.not_root = role.not_root.unwrap_or(subject.not_root && role.user.is_none());
        subject.stop_signal = role.stop_signal.or(subject.stop_signal);
        subject.faults.extend(role.faults);
        subject.forbidden_logs.extend(role.forbidden_logs);
        subject.allowed_logs.extend(role.allowed_logs);

        if let Some(start) = role.start {
            subject.start = start;
            subject.first_start = None;
            subject.rejoin = None;
        }
        if let Some(ready) = role.ready {
            subject.ready = ready;
            subject.listening = None;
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
        if !self.roles.is_empty() && self.roles.iter().all(|(_, role)| !role.clients || role.job) {
            problems.push("no role serves clients\nhelp: remove `clients: false` from one role".to_owned());
        }
        problems
    }
}
