//! The keys that decide when a node starts: `depends_on`, `job` and `restart`.
//!
//! Invariant: **a job is not a member of the cluster.** Its nodes are numbered after all others and are
//! missing from [`Subject::nodes`], so no fault and no operation can be planned for them.

use std::collections::BTreeMap;

use hearsay_core::NodeId;
use hearsay_faults::reading::join;
use serde::{Deserialize, Serialize};

use super::{Role, Subject};
use crate::bounds::PROCESSES_MAX;

/// The exits after which a node is started again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestartPolicy {
    /// The node must not exit.
    #[default]
    No,
    /// The node is restarted unless it exits with 0.
    OnFailure,
    /// The node is restarted even if it exits with 0.
    Always,
}

/// The state that all nodes of a role must reach before a dependent role starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StartCondition {
    /// The processes have been started.
    Started,
    /// The nodes pass `ready` and `health_check`.
    Ready,
    /// The job has exited with 0.
    Completed,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "`depends_on` must be a list of roles, or map roles to started, ready or completed")]
pub(super) enum Dependencies {
    Roles(Vec<String>),
    Conditions(BTreeMap<String, StartCondition>),
}

impl Subject {
    /// Returns the nodes that run jobs, in ascending order.
    pub fn job_nodes(&self) -> Vec<NodeId> {
        let jobs = self.roles.iter().filter(|(_, role)| role.job);
        let last = jobs.fold(self.nodes, |last, (_, role)| last.saturating_add(role.nodes));
        (self.nodes..last).map(|previous| NodeId(previous + 1)).collect()
    }

    /// Returns whether a node runs a job.
    pub fn is_job(&self, node: NodeId) -> bool {
        self.role_of(node).is_some_and(|(_, role)| role.job)
    }

    /// Returns the restart policy of a node.
    pub fn restart_policy(&self, node: NodeId) -> RestartPolicy {
        self.role_of(node).and_then(|(_, role)| role.restart).or(self.levels.behavior.restart).unwrap_or_default()
    }

    /// Returns the nodes for which the first start of `node` waits.
    pub fn dependencies_of(&self, node: NodeId) -> Vec<(NodeId, StartCondition)> {
        let Some((_, role)) = self.role_of(node) else { return Vec::new() };
        let conditions = self.conditions(role);
        let all = (1..=self.nodes).map(NodeId).chain(self.job_nodes());
        all.filter_map(|other| Some((other, *conditions.get(self.role_of(other)?.0)?))).collect()
    }

    /// Returns all nodes and jobs, each after those on which it depends.
    pub fn start_order(&self) -> Vec<NodeId> {
        let all = (1..=self.nodes).map(NodeId).chain(self.job_nodes());
        let mut waiting = Vec::from_iter(all.map(|node| (node, self.dependencies_of(node))));
        let mut order = Vec::new();
        while let Some(next) = waiting.iter().position(|(_, on)| on.iter().all(|(node, _)| order.contains(node))) {
            order.push(waiting.remove(next).0);
        }
        order
    }

    fn conditions<'a>(&self, role: &'a Role) -> BTreeMap<&'a str, StartCondition> {
        let default = |name: &str| match self.roles.get(name) {
            Some(other) if other.job => StartCondition::Completed,
            _ => StartCondition::Ready,
        };
        match &role.depends_on {
            None => BTreeMap::new(),
            Some(Dependencies::Roles(names)) => names.iter().map(|name| (name.as_str(), default(name))).collect(),
            Some(Dependencies::Conditions(map)) => map.iter().map(|(name, state)| (name.as_str(), *state)).collect(),
        }
    }

    /// Returns one message for each problem with the start order and the jobs.
    pub(super) fn lifecycle_problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for (name, role) in self.roles.iter() {
            let conditions = self.conditions(role).into_iter();
            problems.extend(conditions.filter_map(|(other, state)| self.dependency_problem(name, other, state)));
            if role.job {
                problems.extend(keys_of_servers(role).map(|key| {
                    format!("`{key}` has no effect on the job `{name}`, which runs once\nhelp: remove `{key}` or `job`")
                }));
            }
        }

        let total = usize::from(self.nodes) + self.job_nodes().len();
        if self.nodes <= PROCESSES_MAX && total > PROCESSES_MAX.into() {
            problems.push(format!(
                "the roles have {total} nodes with their jobs, but the limit is {PROCESSES_MAX}\nhelp: use fewer nodes"
            ));
        }
        problems.extend(self.dependency_cycle().map(|cycle| {
            format!("`depends_on` has a cycle: {}\nhelp: remove one of these dependencies", cycle.join(" -> "))
        }));
        problems
    }

    fn dependency_problem(&self, name: &str, other: &str, condition: StartCondition) -> Option<String> {
        let problem = match (self.roles.get(other).map(|role| role.job), condition) {
            (None, _) => format!("is not a role\nhelp: the roles are {}", join(self.roles.names())),
            (Some(true), StartCondition::Ready) => "is a job and is never `ready`\nhelp: use `completed`".to_owned(),
            (Some(false), StartCondition::Completed) => {
                format!("is not a job and is never `completed`\nhelp: use `ready`, or add `job: true` to `{other}`")
            }
            _ => return None,
        };
        Some(format!("`depends_on` of the role `{name}` names `{other}`, which {problem}"))
    }

    /// Returns roles that wait for each other, with the first one repeated at the end.
    fn dependency_cycle(&self) -> Option<Vec<&str>> {
        let mut waiting: BTreeMap<_, _> = self.roles.iter().map(|(name, role)| (name, self.conditions(role))).collect();
        while let Some((&free, _)) = waiting.iter().find(|(_, on)| !on.keys().any(|name| waiting.contains_key(name))) {
            waiting.remove(free);
        }

        // Each remaining role waits for another remaining role, so every path leads into a cycle.
        let mut path = Vec::new();
        let mut next = *waiting.keys().next()?;
        while !path.contains(&next) {
            path.push(next);
            next = waiting[next].keys().copied().find(|name| waiting.contains_key(name))?;
        }
        Some(path.into_iter().skip_while(|name| *name != next).chain([next]).collect())
    }
}

/// Returns the keys of a role that apply only to nodes that keep running.
fn keys_of_servers(role: &Role) -> impl Iterator<Item = &'static str> {
    let keys = [
        ("restart: always", role.restart == Some(RestartPolicy::Always)),
        ("ready", role.ready.is_some()),
        ("listening", role.listening.is_some()),
        ("health_check", role.health_check.is_some()),
        ("leave", role.leave.is_some()),
        ("rejoin", role.rejoin.is_some()),
        ("faults", !role.faults.is_empty()),
        ("upgrade", role.upgrade.is_some()),
    ];
    keys.into_iter().filter_map(|(key, is_set)| is_set.then_some(key))
}
