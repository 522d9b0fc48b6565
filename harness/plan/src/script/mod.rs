//! The steps of a scenario, as a plan stores them.
//!
//! A *script* orders the faults of its plan and a few operations. Each step begins when the previous step has had
//! its effect, so the times in such a plan are only nominal. They have the order of the steps, which is all that
//! the rules for overlapping faults and for changes of the members need.

pub(crate) mod verbs;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;

use hearsay_core::NodeId;
use hearsay_faults::nodes::{node_name, node_names};
use hearsay_faults::{Endpoint, Fault};
use hearsay_workloads::Action;
use serde::{Deserialize, Serialize};

use crate::Subject;

/// The name of the verdict on the steps, and of their key in a campaign.
pub const STEPS: &str = "steps";
/// The maximum number of steps in a plan.
pub const STEPS_MAX: usize = 10_000;
/// The maximum number of clients of the steps.
pub(crate) const CLIENTS_MAX: usize = 64;
/// The largest value that a step writes. The values of the background workload are larger.
pub(crate) const VALUE_MAX: u64 = 1_000_000;
/// The start of the names under which a subject's `faults` store the commands of steps.
pub(crate) const COMMAND_PREFIX: &str = "hearsay-step-";
/// The client of the operations that name none and that wait for their results.
pub const MAIN_CLIENT: &str = "main";
/// The start of the names of the clients that run such operations concurrently.
pub const EXTRA_CLIENT: &str = "extra-";

/// The client that writes the first values of the preloaded keys that steps use.
pub const PRELOAD_CLIENT: &str = "the preload";
/// The word in `returns` for the first value of a preloaded key.
pub const PRELOADED: &str = "preloaded";

/// The nominal duration of a step that injects or heals a fault. A node that joins takes requests by then.
pub(crate) const FAULT_STEP_MS: u64 = 1_000;
const OTHER_STEP_MS: u64 = 10;

/// For each promise, the parts of a scenario that it does not cover.
pub type Exemptions = BTreeMap<String, Exemption>;

/// The parts of a scenario that a promise does not cover.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Exemption {
    /// The keys that belong to a command, or that a step changes at a weaker level.
    pub keys: BTreeSet<String>,
    /// The weaker levels at which steps read.
    pub read_levels: BTreeSet<String>,
}

/// One step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// The line of the step in its scenario file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u64>,
    /// The work to do.
    pub task: Task,
    /// Whether the next step waits for the result of an operation or a command, or for the recovery from a fault.
    pub waits: bool,
    /// The time for which the step waits or is repeated. `None` selects the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within_ms: Option<u64>,
}

/// The work of a step. A fault is named by its ID in the plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[expect(missing_docs, reason = "the variants document their fields")]
pub enum Task {
    /// Sends one operation of a client.
    Operation(Operation),
    /// Injects a fault. With a `target`, the fault moves to that node.
    Inject {
        fault: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        target: Option<NodeChoice>,
    },
    /// Heals some faults.
    Heal { faults: Vec<String> },
    /// Makes the backup for a later `restore` fault.
    Backup { fault: String },
    /// Runs a command.
    Command(Command),
    /// Ends the background command with this label.
    Cancel { command: String },
    /// Reads the local state of one node. The history omits the request.
    Inspect(Inspection),
    /// Changes some parameters of the subject for one node.
    Configure { target: NodeChoice, parameters: BTreeMap<String, String> },
    /// Makes one of Hearsay's own nodes run anti-entropy with all of its peers.
    Repair {
        #[serde(with = "node_name")]
        node: NodeId,
    },
    /// Starts or stops the background workload.
    Workload { runs: bool },
    /// Waits for some milliseconds.
    Sleep { ms: u64 },
    /// Waits until a condition holds.
    Await { condition: Condition },
}

/// An operation of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operation {
    /// The name of the client.
    pub client: String,
    /// The node that receives the request.
    pub via: NodeChoice,
    /// The name of the operation in the scenario, such as `write` or `enqueue`.
    pub verb: String,
    /// The action to perform.
    #[serde(with = "action_text")]
    pub action: Action,
    /// The consistency level, if it is not that of the workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<String>,
    /// The outcome that the scenario needs.
    pub outcome: IntendedOutcome,
    /// The result that a correct system returns, as JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub returns: Option<String>,
}

/// The outcome with which an operation has had its intended effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IntendedOutcome {
    /// The operation succeeds.
    Ok,
    /// The operation fails or times out.
    Error,
    /// Either is acceptable.
    Any,
    /// A refusal is a violation.
    Accepted,
    /// A success is a violation, and the operation must certainly fail.
    Refused,
    /// A success is a violation, and the operation may time out.
    Unacknowledged,
}

impl IntendedOutcome {
    /// Returns whether the later steps run only if the operation has succeeded.
    pub fn needs_success(self) -> bool {
        matches!(self, IntendedOutcome::Ok | IntendedOutcome::Accepted)
    }

    /// Returns whether the opposite outcome is a violation.
    pub fn is_assertion(self) -> bool {
        matches!(self, IntendedOutcome::Accepted | IntendedOutcome::Refused | IntendedOutcome::Unacknowledged)
    }

    /// Returns whether the operation is not meant to succeed.
    pub fn excludes_success(self) -> bool {
        !self.needs_success() && self != IntendedOutcome::Any
    }
}

/// A read of the replica or of the membership view of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Inspection {
    /// The node.
    pub via: NodeChoice,
    /// The register to read. `None` stands for the view.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The result that a correct system returns, as JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub returns: Option<String>,
}

/// A command of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Command {
    /// The entry of the subject's `faults` that has the command, so that it gets the subject's placeholders.
    pub name: String,
    /// The node to which the placeholders refer.
    pub target: NodeChoice,
    /// Whether the exit code 1 is a violation.
    pub is_check: bool,
    /// The working directory, unless the command runs in an image.
    pub directory: PathBuf,
    /// The value of `$i`, if the command uses it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<u64>,
    /// The name of a command that runs in the background until it is canceled or the steps end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
}

impl Command {
    /// Replaces `$i` and `${i}` in the words of the command.
    pub fn fill_in_round(&self, words: &[String]) -> Vec<String> {
        let fill = |word: &String| self.round.map_or_else(|| word.clone(), |round| with_round(word, round));
        words.iter().map(fill).collect()
    }
}

/// Replaces `$i` and `${i}`, but not the start of a longer name such as `$id`.
pub(crate) fn with_round(text: &str, round: u64) -> String {
    let text = text.replace("${i}", &round.to_string());
    let mut parts = text.split("$i");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |filled, part| match part.starts_with(|next: char| next.is_ascii_alphanumeric() || next == '_') {
        true => format!("{filled}$i{part}"),
        false => format!("{filled}{round}{part}"),
    })
}

/// A state for which a step waits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[expect(missing_docs, reason = "the variants document their fields")]
pub enum Condition {
    /// These nodes have equal data. An empty list stands for all nodes that are up.
    Converged {
        #[serde(with = "node_names")]
        nodes: Vec<NodeId>,
    },
    /// The cluster has recovered from all faults.
    Recovered,
    /// The system has a leader that no fault affects.
    Leader,
    /// All earlier operations and commands have ended.
    Finished,
    /// One of these nodes has logged a matching line. An empty list stands for all nodes.
    Log {
        pattern: String,
        #[serde(with = "node_names")]
        nodes: Vec<NodeId>,
    },
    /// This many more operations of the background workload have succeeded.
    Operations { count: u64 },
}

/// A node, which may be known only when the step runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum NodeChoice {
    /// This node.
    Node(NodeId),
    /// The current leader.
    Leader,
    /// The first node that is not the leader and that no fault affects.
    Follower,
    /// The target of the fault with this ID.
    Fault(String),
}

impl From<String> for NodeChoice {
    fn from(text: String) -> NodeChoice {
        match (text.as_str(), Endpoint::try_from(text.clone())) {
            ("leader", _) => NodeChoice::Leader,
            ("follower", _) => NodeChoice::Follower,
            (_, Ok(Endpoint::Node(node))) => NodeChoice::Node(node),
            _ => NodeChoice::Fault(text),
        }
    }
}

impl From<NodeChoice> for String {
    fn from(choice: NodeChoice) -> String {
        choice.to_string()
    }
}

impl fmt::Display for NodeChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodeChoice::Node(node) => node.fmt(f),
            NodeChoice::Leader => f.write_str("leader"),
            NodeChoice::Follower => f.write_str("follower"),
            NodeChoice::Fault(id) => f.write_str(id),
        }
    }
}

mod action_text {
    use hearsay_workloads::Action;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(action: &Action, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(action)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Action, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

impl Step {
    /// Creates a step for which the next one waits.
    pub fn new(task: Task) -> Step {
        Step { line: None, task, waits: true, within_ms: None }
    }

    /// Returns the step's operation, if it has one.
    pub fn operation(&self) -> Option<&Operation> {
        if let Task::Operation(operation) = &self.task { Some(operation) } else { None }
    }

    /// Returns the register that a `read-local` step reads.
    pub fn inspected_key(&self) -> Option<&str> {
        if let Task::Inspect(inspection) = &self.task { inspection.key.as_deref() } else { None }
    }

    /// Returns whether the step can find a violation.
    pub fn is_check(&self) -> bool {
        match &self.task {
            Task::Operation(operation) => operation.returns.is_some() || operation.outcome.is_assertion(),
            Task::Inspect(inspection) => inspection.returns.is_some(),
            Task::Command(command) => command.is_check,
            _ => false,
        }
    }

    /// Returns the node that the step names.
    pub fn node_choice(&self) -> Option<&NodeChoice> {
        match &self.task {
            Task::Operation(operation) => Some(&operation.via),
            Task::Command(Command { target, .. }) | Task::Configure { target, .. } => Some(target),
            Task::Inspect(inspection) => Some(&inspection.via),
            Task::Inject { target, .. } => target.as_ref(),
            _ => None,
        }
    }

    /// Returns the step's share of the plan's times.
    pub fn nominal_ms(&self) -> u64 {
        match self.task {
            Task::Inject { .. } | Task::Heal { .. } => FAULT_STEP_MS,
            Task::Sleep { ms } => ms,
            _ => OTHER_STEP_MS,
        }
    }
}

/// Returns whether a fault has nothing to heal, so that it ends with its own step.
pub fn ends_at_once(fault: &Fault, subject: Option<&Subject>) -> bool {
    let lacks_heal = |name: &str| {
        let has_heal = |node: &NodeId| {
            subject.is_some_and(|it| it.for_node(*node).faults.get(name).is_some_and(|fault| fault.heal.is_some()))
        };
        !fault.processes().iter().any(has_heal)
    };
    let is_permanent = fault.changes_ring() && !matches!(fault, Fault::ReplaceAndReturn { .. });
    is_permanent || fault.is_procedure() || fault.custom_name().is_some_and(lacks_heal)
}

/// Returns the index of the first `configure` step after which no step can start a node.
pub(crate) fn unused_configuration(steps: &[Step]) -> Option<usize> {
    let may_start = |step: &Step| matches!(step.task, Task::Inject { .. } | Task::Heal { .. } | Task::Command(_));
    let from = steps.iter().rposition(may_start).unwrap_or(0);
    (from..steps.len()).find(|index| matches!(steps[*index].task, Task::Configure { .. }))
}

/// Returns whether a step starts the background workload.
pub(crate) fn starts_workload(steps: &[Step]) -> bool {
    steps.iter().any(|step| step.task == Task::Workload { runs: true })
}

/// Returns the nominal length of some steps.
pub(crate) fn nominal_ms(steps: &[Step]) -> u64 {
    steps.iter().map(Step::nominal_ms).fold(0, u64::saturating_add)
}
