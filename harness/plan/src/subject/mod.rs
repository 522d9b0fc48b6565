//! Subjects: descriptions of third-party systems under test.
//!
//! A subject file specifies how to start the nodes, how to check that they are ready, and which
//! client to use. [`load()`] reads the file into a [`Subject`], which becomes part of the campaign
//! and the plan. [`Place::fill`] expands the placeholders in its commands for one node.
//!
//! A loaded subject is validated, so its commands contain no unknown placeholders.

mod client;
mod keys;
mod leader;
mod load;
mod maelstrom;
mod password;
mod place;
mod ready;
mod standard;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use hearsay_faults::reading::join;
use serde::{Deserialize, Serialize};

pub use client::{Client, ConfiguredClient};
pub use keys::SUBJECT_KEYS;
pub use leader::LeaderQuery;
pub use load::{SubjectError, load};
pub use maelstrom::{LatencyDistribution, MaelstromNetwork, Topology};
pub use password::{Password, PasswordError};
pub use place::{PLACEHOLDERS, Place};
pub use ready::Ready;
pub(crate) use standard::{is_subject, standard_campaign};

/// A program followed by its arguments.
pub type Command = Vec<String>;

/// A third-party system that is tested without modification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Subject {
    /// The name, which consists of lowercase letters, digits and `-`.
    #[serde(rename = "subject")]
    pub name: String,
    /// One sentence that describes the system.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub about: String,
    /// The number of nodes, unless the campaign overrides it.
    #[serde(default = "default_three")]
    pub nodes: u16,
    /// The names that Maelstrom nodes have in messages. If the list is empty, they are `n1` to
    /// `nN`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub node_names: Vec<String>,
    /// The command that starts a node. The process must stay in the foreground.
    pub start: Command,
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
    /// The template for each node's entry in the comma-separated list `{members}`.
    #[serde(default = "address")]
    pub member: String,
    /// The readiness checks of a node.
    #[serde(default, skip_serializing_if = "Ready::is_empty")]
    pub ready: Ready,
    /// The client that talks to the system.
    pub client: Client,
    /// The way to find the leader. Without it, only a built-in client can find the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<LeaderQuery>,
    /// The guarantee for each workload, such as `register: linearizable`. It is expected to hold
    /// unless the campaign has its own expectations.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub promises: BTreeMap<String, String>,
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
            Client::Program { .. } | Client::BuiltIn(_) | Client::Configured(_) => None,
        }
    }

    /// Returns the command arguments and settings whose placeholders are validated, each with its
    /// key.
    fn texts(&self) -> impl Iterator<Item = (&'static str, &String)> {
        let rejoin = self.rejoin.iter().flat_map(|rejoin| rejoin.before.iter().flatten().chain(&rejoin.start));
        let ready = self.ready.tcp.iter().chain(&self.ready.http).chain(self.ready.run.iter().flatten());
        let named = |name: &'static str| move |text| (name, text);
        (self.start.iter().map(named("start")))
            .chain(self.beside.iter().flatten().map(named("sidecars")))
            .chain(self.prepare.iter().flatten().map(named("prepare")))
            .chain(self.leave.iter().flatten().map(named("leave")))
            .chain(rejoin.map(named("rejoin")))
            .chain(self.environment.values().map(named("environment")))
            .chain(std::iter::once(&self.member).map(named("member")))
            .chain(ready.map(named("ready")))
            .chain(self.leader.iter().filter_map(LeaderQuery::command).flatten().map(named("leader")))
            .chain(self.client.program().into_iter().flatten().map(named("client")))
    }

    /// Returns one message for each problem that makes the subject unusable.
    pub fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if !crate::bounds::is_campaign_name(&self.name) {
            let name = &self.name;
            problems.push(format!("invalid subject name `{name}`\nhelp: use {}", crate::bounds::NAMES_ALLOWED));
        }
        if !(1..=crate::bounds::PROCESSES_MAX).contains(&self.nodes) {
            problems.push(format!(
                "`nodes` cannot be {}\nhelp: use a number from 1 to {}",
                self.nodes,
                crate::bounds::PROCESSES_MAX
            ));
        }
        let commands = [("start", &self.start)].into_iter();
        let commands = commands.chain(self.beside.iter().map(|command| ("sidecars", command)));
        let commands = commands.chain(self.prepare.iter().map(|command| ("prepare", command)));
        let commands = commands.chain(self.leave.iter().map(|command| ("leave", command)));
        let rejoin = self.rejoin.iter().flat_map(|rejoin| rejoin.before.iter().chain([&rejoin.start]));
        let commands = commands.chain(rejoin.map(|command| ("rejoin", command)));
        let commands = commands.chain(self.ready.run.iter().map(|command| ("ready", command)));
        let commands = commands.chain(self.client.program().map(|command| ("client", command)));
        let commands = commands.chain(self.leader.iter().filter_map(|query| Some(("leader", query.command()?))));
        if self.leader == Some(LeaderQuery::Client) && self.client.program().is_none() {
            problems
                .push("`leader: client` needs a client program\nhelp: remove `leader`, or give a command".to_owned());
        }
        problems.extend(self.ready.problem());
        if self.maelstrom().is_some() && !self.disk.is_empty() {
            let (error, help) = crate::disk::MAELSTROM_HAS_NO_DISK;
            problems.push(format!("{error}\nhelp: {help}"));
        }
        problems.extend(maelstrom::node_names_problem(self));
        for (key, _) in commands.filter(|(_, command)| command.first().is_none_or(String::is_empty)) {
            problems.push(format!("`{key}` has an empty command\nhelp: give a list of the program and its arguments"));
        }
        for (key, text) in self.texts() {
            for unknown in place::unknown_placeholders(text) {
                let hint = hearsay_checkers::nearest(unknown, PLACEHOLDERS.iter().map(|(name, _)| *name));
                let hint = hint.map_or_else(
                    || format!("the placeholders are {}", join(PLACEHOLDERS.iter().map(|(name, _)| *name))),
                    |suggestion| format!("did you mean `{{{suggestion}}}`?"),
                );
                problems.push(format!("unknown placeholder `{{{unknown}}}` in `{key}`\nhelp: {hint}"));
            }
        }
        for name in self.files.keys().filter(|name| name.is_empty() || name.contains('/') || name.starts_with('.')) {
            problems.push(format!(
                "invalid file name `{name}` in `files`\nhelp: use a name without `/` that does not start with `.`"
            ));
        }
        problems
    }
}
