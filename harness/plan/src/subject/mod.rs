//! Subjects: descriptions of third-party systems under test.
//!
//! A subject file specifies how to start the nodes, how to check that they are ready, and which
//! client to use. [`load()`] reads the file into a [`Subject`], which becomes part of the campaign
//! and the plan. [`Place::fill`] expands the placeholders in its commands for one node.
//!
//! A loaded subject is validated, so its commands contain no unknown placeholders.

mod behavior;
mod client;
mod custom_fault;
mod extends;
mod fault_pattern;
mod host_names;
mod http;
mod image;
mod keys;
mod leader;
mod levels;
mod lifecycle;
mod load;
mod maelstrom;
mod ordered;
mod password;
mod place;
mod placeholders;
mod programs;
mod ready;
mod roles;
mod secret_concealment;
mod secret_filling;
mod secret_names;
#[cfg(test)]
mod secret_tests;
mod secrets;
mod setup;
pub(crate) mod standard;
mod statements;
mod survived;
mod swarm;
#[cfg(test)]
mod tests;
mod texts;
mod upgrade;
mod validate;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

pub use behavior::{Deletes, SessionScope, WriteOrder};
pub use client::{Client, ConfiguredClient, TransactionShapes};
pub use custom_fault::{CustomFault, Purpose, RunOn};
pub use http::{HttpClient, HttpOperation, HttpOutcome, Target as HttpTarget};
pub use image::{IN_FILES, IN_IMAGE};
pub use keys::SUBJECT_KEYS;
pub use leader::LeaderQuery;
pub(crate) use levels::Direction;
pub use levels::Levels;
pub use lifecycle::{RestartPolicy, StartCondition};
pub use load::{SubjectError, load};
pub use maelstrom::{LatencyDistribution, MaelstromNetwork, Topology};
pub use ordered::OrderedMap;
pub use place::{PLACEHOLDERS, Place};
pub use ready::Ready;
pub use roles::Role;
pub use secret_filling::SecretError;
pub use secrets::{EnvFile, Secret, SecretSource, TemplatePart, VariableError, Variables, secret_id};
pub(crate) use secrets::{conceal_parameter, is_secret_parameter, scalar_text, without_secret_lines};
pub use setup::SetupTimeout;
pub(crate) use standard::{is_subject, standard_campaign, standard_workloads};
pub use statements::{Statements, key_number, with_positional_parameters};
pub use swarm::SubjectSwarm;
pub use upgrade::Upgrade;

/// A program followed by its arguments.
pub type Command = Vec<String>;

/// A third-party system that is tested without modification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self", deny_unknown_fields)]
pub struct Subject {
    /// The name, which consists of lowercase letters, digits and `-`.
    #[serde(rename = "subject")]
    pub name: String,
    /// One sentence that describes the system.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub about: String,
    /// The file from which the subject was read, unless it is shipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loaded_from: Option<PathBuf>,
    /// The value of each parameter. `{name}` stands for the value in commands, files and settings.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parameters: BTreeMap<String, String>,
    /// The values that the standard campaign tries.
    #[serde(default, skip_serializing_if = "SubjectSwarm::is_empty")]
    pub swarm: SubjectSwarm,
    /// The parameters and variables that are secret although their names are not conventional.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<String>,
    /// The parameters and variables that are not secret.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_secret: Vec<String>,
    /// The origin of the value for each placeholder `{secret.NAME}`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secret_sources: BTreeMap<String, SecretSource>,
    /// The env file that supplies the variables which the environment lacks, to secrets and to `env_files`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dotenv: Option<PathBuf>,
    /// The groups of nodes that have their own settings. Nodes are numbered in this order.
    #[serde(default, skip_serializing_if = "OrderedMap::is_empty")]
    pub roles: OrderedMap<Role>,
    /// The number of nodes, unless the campaign overrides it. With roles, it is their total
    /// without the jobs.
    #[serde(default = "default_three")]
    pub nodes: u16,
    /// The names that Maelstrom nodes have in messages. If the list is empty, they are `n1` to
    /// `nN`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub node_names: Vec<String>,
    /// The command that starts a node. The process must stay in the foreground. It is empty if every
    /// role has its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub start: Command,
    /// The command that replaces `start` when a node starts for the first time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_start: Option<Command>,
    /// The commands that form the cluster. They run once, in order, after every node listens.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub setup: Vec<Command>,
    /// The time for which the `setup` commands are retried. It also stores [`Subject::stop_timeout`].
    #[serde(flatten, with = "setup::keys")]
    pub setup_within: SetupTimeout,
    /// The checks that a node must pass before `setup`. By default, the port of `ready` must be open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listening: Option<Ready>,
    /// The signal that shuts a node down gracefully. The default is SIGTERM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop_signal: Option<StopSignal>,
    /// The sidecar processes of each node. They start after the main process, and are killed,
    /// paused and stopped with it.
    #[serde(default, alias = "sidecars", skip_serializing_if = "Vec::is_empty")]
    pub beside: Vec<Command>,
    /// The commands that run in order on each node before its first start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub prepare: Vec<Command>,
    /// The commands that remove a running node from the cluster before it is stopped to rejoin with
    /// an empty disk. They run on the clients' network.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leave: Vec<Command>,
    /// The commands that start a node whose disk was wiped. By default, the node starts as usual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejoin: Option<Rejoin>,
    /// The files to create in each node's `{files}` directory, as a map from name to contents.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// The settings of the nodes' disks. A campaign can override them.
    #[serde(default, skip_serializing_if = "crate::disk::DiskSettings::is_empty")]
    pub disk: crate::disk::DiskSettings,
    /// The environment variables of the nodes' processes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// The files with further variables. Loading moves them to `environment`, as secrets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub env_files: Vec<EnvFile>,
    /// The template for each node's entry in the comma-separated list `{members}`.
    #[serde(default = "address")]
    pub member: String,
    /// The readiness checks of a node.
    #[serde(default, skip_serializing_if = "Ready::is_empty")]
    pub ready: Ready,
    /// The client that talks to the system. See [`Client::exists`].
    #[serde(default = "Client::none")]
    pub client: Client,
    /// The file that creates the tables of `statements`. Loading makes the path absolute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema: Option<PathBuf>,
    /// The user's own statement for each operation.
    #[serde(default, skip_serializing_if = "Statements::is_empty")]
    pub statements: Statements,
    /// The list transactions that the client program supports. Without it, Hearsay probes the client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<TransactionShapes>,
    /// The way to find the leader. Without it, only a built-in client can find the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<LeaderQuery>,
    /// The guarantee for each workload, such as `register: linearizable`. It is expected to hold
    /// unless the campaign has its own expectations. Commas separate several models.
    #[serde(default, with = "levels::model_lists", skip_serializing_if = "BTreeMap::is_empty")]
    pub promises: BTreeMap<String, String>,
    /// The system's own consistency levels, with the guarantees of each. It also stores the keys that
    /// qualify all guarantees, such as [`Subject::write_order`].
    #[serde(default, skip_serializing_if = "Levels::is_empty")]
    pub levels: Levels,
    /// The commands that succeed on the host if the system and its client are installed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub requires: Vec<Command>,
    /// The command that prints the system's version for the report.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub version: Command,
    /// The command that installs the system. It is shown if the program is missing.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub install: String,
    /// The working directory of the commands. In a subject file, it is relative to the file's
    /// directory and defaults to that directory. An empty path means the harness's working
    /// directory.
    #[serde(default, alias = "directory", skip_serializing_if = "is_empty")]
    pub folder: PathBuf,
    /// Whether the processes see themselves as another user, because they refuse to run as root.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub not_root: bool,
    /// The container image in which the commands of a node run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The directory of the image at which the node's disk is also mounted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_mount: Option<String>,
    /// The faults that the subject's own commands inject, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub faults: BTreeMap<String, CustomFault>,
    /// The version that the `upgrade` fault starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Upgrade>,
    /// The regular expressions that no line of a node's output may match.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forbidden_logs: Vec<String>,
    /// The regular expressions for lines that are exempt from `forbidden_logs`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed_logs: Vec<String>,
}

/// The signal that shuts a node down gracefully.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StopSignal {
    /// SIGTERM, which most servers use.
    #[serde(rename = "SIGTERM")]
    Terminate,
    /// SIGINT, which Ctrl-C sends.
    #[serde(rename = "SIGINT")]
    Interrupt,
    /// SIGQUIT, which nginx uses.
    #[serde(rename = "SIGQUIT")]
    Quit,
}

/// The commands that start a node whose disk was wiped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rejoin {
    /// The commands that run on the node before `start`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub before: Vec<Command>,
    /// The command that starts the node.
    pub start: Command,
}

fn is_empty(path: &Path) -> bool {
    path.as_os_str().is_empty()
}

fn default_three() -> u16 {
    3
}

fn address() -> String {
    "{address}".to_owned()
}

impl Subject {
    /// Returns the network settings if the nodes use Maelstrom's protocol.
    pub fn maelstrom(&self) -> Option<MaelstromNetwork> {
        match &self.client {
            Client::Maelstrom(network) => Some(*network),
            Client::Http(_) | Client::Program { .. } | Client::BuiltIn(_) | Client::Configured(_) => None,
        }
    }

    /// Returns whether Hearsay can find the leader.
    pub fn can_name_leader(&self) -> bool {
        self.leader.is_some() || self.client.built_in().is_some()
    }

    /// Returns whether the top level or a role forbids any log lines.
    pub(crate) fn forbids_log_lines(&self) -> bool {
        !self.forbidden_logs.is_empty() || self.roles.iter().any(|(_, role)| !role.forbidden_logs.is_empty())
    }

    /// Returns every command that starts the main process of a node.
    pub(crate) fn start_commands(&mut self) -> Vec<&mut Command> {
        let mut commands: Vec<&mut Command> = Vec::new();
        // With an image, an empty `start` stands for the image's own command.
        let has_image = self.has_image();
        if has_image || !self.start.is_empty() {
            commands.push(&mut self.start);
        }
        commands.extend(self.upgrade.iter_mut().flat_map(Upgrade::start_commands));
        commands.extend(self.first_start.iter_mut().chain(self.rejoin.as_mut().map(|rejoin| &mut rejoin.start)));
        for (_, role) in self.roles.iter_mut() {
            if role.has_container_command() {
                commands.push(role.command.get_or_insert_default());
            }
            commands.extend(role.start.iter_mut().chain(&mut role.first_start));
            commands.extend(role.rejoin.as_mut().map(|rejoin| &mut rejoin.start));
            commands.extend(role.upgrade.iter_mut().flat_map(Upgrade::start_commands));
        }
        commands
    }
}
