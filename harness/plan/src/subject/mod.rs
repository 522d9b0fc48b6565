//! Somebody else's system, described in a file: how its nodes are started, when they serve, and who speaks to them.
//!
//! ```text
//! file or name --load--> Subject, part of the campaign and the plan --Place::fill--> commands of one node
//! ```
//!
//! Whatever has the type is checked: its commands name no placeholder that there is not.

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
pub use password::Password;
pub use place::{PLACEHOLDERS, Place};
pub use ready::Ready;
pub(crate) use standard::{is_subject, standard_campaign};

/// Words of a command; the first is the program.
pub type Command = Vec<String>;

/// A system that is tested as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Subject {
    /// Its name: small letters, digits and `-`.
    #[serde(rename = "subject")]
    pub name: String,
    /// A sentence on what is tested.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub about: String,
    /// Nodes, unless the campaign says otherwise.
    #[serde(default = "three")]
    pub nodes: u16,
    /// The names that Maelstrom nodes have in messages. If the list is empty, they are `n1` to `nN`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub node_names: Vec<String>,
    /// Starts a node. It has to stay in the foreground.
    pub start: Command,
    /// What asks a node to end in order; left out: SIGTERM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop_signal: Option<StopSignal>,
    /// Further processes of each node, started after the first and killed, paused and ended with it.
    #[serde(default, alias = "sidecars", skip_serializing_if = "Vec::is_empty")]
    pub beside: Vec<Command>,
    /// Done at each node before its first start, one after the other.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub prepare: Vec<Command>,
    /// Take a running node out of the cluster, before it is ended to join again with an empty disk. Run where the clients are.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leave: Vec<Command>,
    /// How a node comes back whose disk was wiped; left out: it is started as ever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejoin: Option<Rejoin>,
    /// Files of each node, by name, in its folder `{files}`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// The settings of the nodes' disks. A campaign can override them.
    #[serde(default, skip_serializing_if = "crate::disk::DiskSettings::is_empty")]
    pub disk: crate::disk::DiskSettings,
    /// Variables of its processes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// What `{members}` has of each node, with commas between them.
    #[serde(default = "address")]
    pub member: String,
    /// When a node serves.
    #[serde(default, skip_serializing_if = "Ready::is_empty")]
    pub ready: Ready,
    /// Who speaks to it.
    pub client: Client,
    /// The way to find the leader. Without it, only a built-in client can find the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<LeaderQuery>,
    /// What each kind of data is promised to be, such as `register: linearizable`: expected where the campaign says nothing else.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub promises: BTreeMap<String, String>,
    /// Prints its version, for the report.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub version: Command,
    /// The command that installs it, told when its program is missing.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub install: String,
    /// Where its commands are run, seen from the folder of its file, which it is unless the file says otherwise. Empty: where the
    /// harness is.
    #[serde(default, alias = "directory", skip_serializing_if = "is_empty")]
    pub folder: PathBuf,
    /// Its processes refuse to run as root, so they see themselves as another user.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub not_root: bool,
}

/// What asks a node to end in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StopSignal {
    /// As most servers have it.
    #[serde(rename = "SIGTERM")]
    Terminate,
    /// As Ctrl-C does.
    #[serde(rename = "SIGINT")]
    Interrupt,
    /// As nginx has it.
    #[serde(rename = "SIGQUIT")]
    Quit,
}

/// How a node comes back whose disk was wiped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rejoin {
    /// Done beforehand, at the node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub before: Vec<Command>,
    /// Starts it then.
    pub start: Command,
}

fn is_empty(path: &Path) -> bool {
    path.as_os_str().is_empty()
}

fn three() -> u16 {
    3
}

fn address() -> String {
    "{address}".to_owned()
}

impl Subject {
    /// The network between its nodes, if they speak Maelstrom's protocol.
    pub fn maelstrom(&self) -> Option<MaelstromNetwork> {
        match &self.client {
            Client::Maelstrom(network) => Some(*network),
            Client::Program { .. } | Client::BuiltIn(_) | Client::Configured(_) => None,
        }
    }

    /// Every command and file text that has placeholders, with what it is called.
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

    /// What keeps it from being used, a sentence each.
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
                let mend = hearsay_checkers::nearest(unknown, PLACEHOLDERS.iter().map(|(name, _)| *name));
                let mend = mend.map_or_else(
                    || format!("the placeholders are {}", join(PLACEHOLDERS.iter().map(|(name, _)| *name))),
                    |meant| format!("did you mean `{{{meant}}}`?"),
                );
                problems.push(format!("unknown placeholder `{{{unknown}}}` in `{key}`\nhelp: {mend}"));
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
