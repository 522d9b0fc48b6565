//! The faults that a subject defines with its own commands, under the key `faults`.

use std::time::Duration;

use hearsay_faults::FaultName;
use hearsay_faults::reading::{DURATION_MAX_MS, Node, Reader, join, show_ms};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Command, Subject};

/// The smallest value of `timeout`.
pub(super) const TIMEOUT_MIN_MS: u64 = 100;

/// The built-in faults whose names a custom fault cannot have. This list never grows, because existing
/// subjects may use any other name. In a campaign, a custom fault hides a newer built-in fault.
const RESERVED_NAMES: [&str; 17] = [
    "partition",
    "crash",
    "pause",
    "wipe",
    "power-cut",
    "slow-disk",
    "failing-disk",
    "full-disk",
    "bit-rot",
    "links",
    "clock",
    "leave",
    "join",
    "retire",
    "replace",
    "custom",
    "upgrade",
];

/// A fault that commands inject and heal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CustomFault {
    /// The command that injects the fault.
    pub inject: Command,
    /// The command that heals the fault, if anything must be undone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heal: Option<Command>,
    /// The machine on which the commands run.
    #[serde(default)]
    pub run_on: RunOn,
    /// The time after which a command is killed and counts as failed.
    #[serde(default = "default_timeout", serialize_with = "write_timeout", deserialize_with = "read_timeout")]
    pub timeout: Duration,
    /// The reason why an operator would run the command.
    #[serde(default, skip_serializing_if = "Purpose::is_fault")]
    pub purpose: Purpose,
}

/// The reason why an operator would run a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Purpose {
    /// The command disturbs the system.
    #[default]
    Fault,
    /// The command is routine work, such as a compaction. It stops no node, and it may fail during a fault.
    Maintenance,
    /// The command is maintenance that makes the node's replicas agree with the other replicas.
    Repair,
}

impl Purpose {
    fn is_fault(&self) -> bool {
        *self == Purpose::Fault
    }
}

/// The machine on which the commands of a custom fault run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RunOn {
    /// The clients' machine, which reaches the node over the network.
    #[default]
    Clients,
    /// The node that the fault targets.
    Node,
}

fn default_timeout() -> Duration {
    Duration::from_secs(30)
}

fn write_timeout<S: Serializer>(timeout: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&show_ms(u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX)))
}

fn read_timeout<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    let node = Node::deserialize(deserializer)?;
    let milliseconds = Reader::default().duration_ms(&node, "timeout", TIMEOUT_MIN_MS..=DURATION_MAX_MS);
    milliseconds.map(Duration::from_millis).ok_or_else(|| {
        let min = show_ms(TIMEOUT_MIN_MS);
        let max = show_ms(DURATION_MAX_MS);
        D::Error::custom(format!("`timeout` must be a duration from {min} to {max}, such as 90s"))
    })
}

impl Subject {
    /// Returns the names of the custom faults of all roles, in alphabetical order.
    pub(crate) fn fault_names(&self) -> Vec<&str> {
        let names: std::collections::BTreeSet<&str> = self.all_faults().map(|(name, _)| name.as_str()).collect();
        names.into_iter().collect()
    }

    /// Returns the name of the repair command of a subject without roles, or of one node's subject.
    pub fn repair_command(&self) -> Option<&str> {
        self.faults.iter().find(|(_, fault)| fault.purpose == Purpose::Repair).map(|(name, _)| name.as_str())
    }

    /// Returns whether any role has a repair command.
    pub fn has_repair_command(&self) -> bool {
        self.all_faults().any(|(_, fault)| fault.purpose == Purpose::Repair)
    }

    /// Returns the purpose of the commands with this name. It is `Fault` if that is their purpose in any role.
    pub fn purpose_of(&self, name: &str) -> Purpose {
        let purposes = self.all_faults().filter(|(own, _)| *own == name).map(|(_, fault)| fault.purpose);
        purposes.reduce(|one, other| if other.is_fault() { other } else { one }).unwrap_or_default()
    }

    fn all_faults(&self) -> impl Iterator<Item = (&String, &CustomFault)> {
        self.faults.iter().chain(self.roles.iter().flat_map(|(_, role)| &role.faults))
    }

    /// Returns a suggestion for a campaign that names a fault which no role defines.
    pub(crate) fn unknown_fault_help(&self, name: &str) -> String {
        let names = self.fault_names();
        match hearsay_checkers::nearest(name, names.iter().copied()) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None if names.is_empty() => "define it under `faults` in the subject file".to_owned(),
            None => format!("the subject defines {}", join(names)),
        }
    }

    /// Returns the problems with the custom faults of a subject that has no roles.
    pub(super) fn fault_problems(&self) -> Vec<String> {
        let mut problems: Vec<String> =
            self.faults.keys().filter_map(|name| Some(name.parse::<FaultName>().err()?.to_string())).collect();
        for name in RESERVED_NAMES.into_iter().filter(|name| self.faults.contains_key(*name)) {
            problems.push(format!("the fault `{name}` has the name of a built-in fault\nhelp: rename it"));
        }
        for (name, _) in self.faults.iter().filter(|(_, fault)| !fault.purpose.is_fault() && fault.heal.is_some()) {
            problems.push(format!("`{name}` is maintenance, which is never undone\nhelp: remove `heal` or `purpose`"));
        }
        let repairs =
            Vec::from_iter(self.faults.iter().filter(|(_, it)| it.purpose == Purpose::Repair).map(|(name, _)| name));
        if let [first, second, ..] = repairs[..] {
            problems.push(format!(
                "both `{first}` and `{second}` have `purpose: repair`\nhelp: give one of them `purpose: maintenance`"
            ));
        }
        let placeholders = self.placeholders();
        let is_misplaced = |(key, name): &&(String, String)| name == "pid" && key != "faults" && key != "files";
        problems.extend(placeholders.iter().filter(is_misplaced).map(|(key, _)| {
            format!("`{{pid}}` is not available in `{key}`\nhelp: use it only in the commands under `faults`")
        }));
        problems
    }
}
