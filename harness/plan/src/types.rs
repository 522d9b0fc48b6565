//! The types of a plan.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use hearsay_core::{ClusterConfig, NodeId};
use hearsay_workloads::ACTIONS_ALLOWED;
use serde::{Deserialize, Serialize};

use crate::campaign::Phases;
use hearsay_faults::Fault;
use hearsay_faults::nodes::parse_number;

/// Everything a run will do.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// Version of this format.
    pub format: u32,
    /// Name of the campaign it was made from.
    pub campaign: String,
    /// Seed it was made from; also the seed of everything random while it runs (node seeds, connection jitter).
    pub seed: u64,
    /// Of a swarm: what was drawn within the campaign's bounds, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drawn: Vec<String>,
    /// Whose nodes they are, where they are not ours.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<crate::Subject>,
    /// The cluster; `members` are n1 to n(nodes).
    pub cluster: ClusterConfig,
    /// The settings of the nodes' disks, including those of the subject.
    #[serde(default, skip_serializing_if = "crate::disk::DiskSettings::is_empty")]
    pub disk: crate::disk::DiskSettings,
    /// The `mode` of the `failing-disk` faults. `None` selects the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_failure: Option<crate::FailureMode>,
    /// Nodes behind the members that are none at the start: n(nodes + 1) and so on. They join, or take the place of another.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub spares: u16,
    /// How the workload and its checkers are called, with all its parameters resolved.
    pub workload: hearsay_workloads::WorkloadSpec,
    /// Lengths of the phases.
    pub phases: Phases,
    /// What each checker is expected to say: checker name -> `holds`, `violated` or `any`.
    pub expect: BTreeMap<String, hearsay_workloads::Expectation>,
    /// Least and most of counters, summed over all processes of all nodes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub limits: BTreeMap<String, (u64, u64)>,
    /// Name of the bug that is planted in every node. Only builds with the feature `planted-bugs` carry out such a plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planted: Option<String>,
    /// Faults that take one node take the one that leads then, where the system says who does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub at_leader: bool,
    /// By start time.
    pub faults: Vec<PlannedFault>,
    /// By client, then time.
    pub operations: Vec<PlannedOperation>,
}

/// A fault at its time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedFault {
    /// `f1`, `f2`, ... in the order of their start.
    pub id: String,
    /// Start, milliseconds from the start of the warm-up.
    pub at_ms: u64,
    /// Until it is healed.
    pub duration_ms: u64,
    /// What happens.
    pub fault: Fault,
}

impl PlannedFault {
    /// When it is healed.
    pub fn until_ms(&self) -> u64 {
        self.at_ms.saturating_add(self.duration_ms)
    }
}

/// A client operation at its time. A client is sequential: it starts an operation at `at_ms`, or, when it is still busy,
/// as soon as it is free; what is then overdue by more than the campaign allows is skipped and counted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct PlannedOperation {
    /// Milliseconds from the start of the warm-up.
    pub at_ms: u64,
    /// Client, from 0.
    pub client: u32,
    /// The coordinator.
    pub node: NodeId,
    /// What to do.
    pub action: hearsay_workloads::Action,
}

impl fmt::Display for PlannedOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} c{} {} {}", self.at_ms, self.client, self.node, self.action)
    }
}

impl FromStr for PlannedOperation {
    type Err = String;
    fn from_str(text: &str) -> Result<PlannedOperation, String> {
        let parse = || -> Option<(u64, u32, NodeId, &str)> {
            let mut words = text.splitn(4, ' ');
            let at_ms = parse_number(words.next()?)?;
            let client = parse_number(words.next()?.strip_prefix('c')?)?;
            let node = parse_number(words.next()?.strip_prefix('n')?).map(NodeId)?;
            Some((at_ms, client, node, words.next()?))
        };
        let (at_ms, client, node, action) = parse().ok_or_else(|| {
            format!(
                "invalid operation `{text}`; allowed: MILLISECONDS cCLIENT nNODE ACTION, such as `1203 c4 n2 write k7=311`; \
                 an action is {ACTIONS_ALLOWED}"
            )
        })?;
        Ok(PlannedOperation { at_ms, client, node, action: action.parse()? })
    }
}

impl From<PlannedOperation> for String {
    fn from(operation: PlannedOperation) -> String {
        operation.to_string()
    }
}

impl TryFrom<String> for PlannedOperation {
    type Error = String;
    fn try_from(text: String) -> Result<PlannedOperation, String> {
        text.parse()
    }
}

fn is_zero(number: &u16) -> bool {
    *number == 0
}

impl Plan {
    /// Whether its nodes can be simulated: only our own can.
    ///
    /// # Errors
    /// Why not, as a sentence.
    pub fn can_be_simulated(&self) -> Result<(), String> {
        match &self.subject {
            None if !self.disk.is_empty() => Err("the `disk` settings have no effect in the simulator".to_owned()),
            None if self.disk_failure.is_some_and(|mode| mode != crate::FailureMode::Permanent) => {
                Err("the simulator supports only `mode: permanent` of the `failing-disk` fault".to_owned())
            }
            None => Ok(()),
            Some(subject) => Err(format!("{} cannot be simulated; only Hearsay's own node can", subject.name)),
        }
    }
}
