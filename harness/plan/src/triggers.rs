//! The parts of a plan whose timing depends on the system: triggers and waits.
//!
//! The fault schedule stops while a trigger or a wait is pending, so all steps keep their order.

use hearsay_faults::reading::DURATION_MAX_MS;
use hearsay_faults::{Event, KINDS, Step, Trigger};
use serde::{Deserialize, Serialize};

use crate::{Plan, PlannedFault, Subject};

/// A point at which the fault schedule waits until the cluster makes progress.
///
/// If no fault is active, the cluster must first recover. It must then acknowledge a few writes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wait {
    /// The ID of a fault.
    pub fault: String,
    /// The step of that fault after which the schedule waits.
    pub after: Step,
    /// The maximum wait for the writes, in milliseconds.
    pub within_ms: u64,
}

impl Wait {
    /// Creates a wait from its fields.
    pub fn new(fault: String, after: Step, within_ms: u64) -> Wait {
        Wait { fault, after, within_ms }
    }
}

impl Plan {
    /// Returns the faults that wait for an event, with their triggers.
    pub fn triggered_faults(&self) -> impl Iterator<Item = (&PlannedFault, &Trigger)> {
        self.faults.iter().filter_map(|planned| Some((planned, self.triggers.get(&planned.id)?)))
    }

    /// Returns whether the plan has waits. Its fault phase then ends with the last fault, and
    /// `phases.faults_ms` is only an upper limit.
    pub fn is_paced(&self) -> bool {
        self.waits.iter().any(|wait| self.faults.iter().any(|planned| planned.id == wait.fault))
    }

    /// Returns whether any step of the fault schedule may be skipped because of the system.
    pub fn waits_for_events(&self) -> bool {
        self.is_paced() || self.triggered_faults().any(|(_, trigger)| !trigger.is_optional)
    }

    /// Removes the triggers and waits whose faults are no longer in the plan.
    pub fn remove_unused_triggers(&mut self) {
        let exists = |id: &String| self.faults.iter().any(|planned| planned.id == *id);
        self.triggers.retain(|id, _| exists(id));
        self.interruptions.retain(|id, interruption| exists(id) && exists(&interruption.of));
        self.bare_quorums.retain(exists);
        self.waits.retain(|wait| exists(&wait.fault));
    }

    /// Returns a message for each invalid trigger or wait.
    pub(crate) fn trigger_problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for id in self.triggers.keys().chain(self.waits.iter().map(|wait| &wait.fault)) {
            if !self.faults.iter().any(|planned| planned.id == *id) {
                problems.push(format!("`triggers` or `waits` names {id}, which is not a fault; remove that entry"));
            }
        }
        for wait in self.waits.iter().filter(|wait| wait.within_ms > DURATION_MAX_MS) {
            problems.push(format!("the wait after {} is longer than an hour", wait.fault));
        }
        if self.waits_for_events() && !self.has_fixed_members_for_waits() {
            let rule = "a plan with triggers or waits can change the members only of a subject, and only at its end";
            problems.push(rule.to_owned());
        }

        for (planned, trigger) in self.triggered_faults() {
            let problem = self.trigger_problem(planned, trigger);
            problems.extend(problem.map(|problem| format!("the trigger of {} is invalid: {problem}", planned.id)));
        }
        problems
    }

    /// Returns whether no fault follows a change of the members, apart from the one that interrupts it. A fault that has
    /// waited may move to other nodes, and the clients of a subject avoid a new node until it is ready.
    fn has_fixed_members_for_waits(&self) -> bool {
        let mut later = self.faults.iter().skip_while(|planned| !planned.fault.changes_ring());
        let Some(change) = later.next() else { return true };
        self.subject.is_some() && !self.is_scenario() && later.all(|other| self.is_interruption(other, change))
    }

    fn trigger_problem(&self, planned: &PlannedFault, trigger: &Trigger) -> Option<String> {
        let name = planned.fault.kind();
        if !KINDS.iter().any(|kind| kind.name == name && kind.keys.iter().any(|(key, _)| *key == "when")) {
            return Some(format!("a `{name}` fault cannot wait for an event"));
        }
        if trigger.nodes.is_empty() || trigger.nodes.iter().any(|node| !self.cluster.members.contains(node)) {
            return Some(format!("`nodes` must list some of n1 to n{}", self.cluster.members.len()));
        }
        if trigger.occurrence == 0 || !(1..=DURATION_MAX_MS).contains(&trigger.within_ms) {
            return Some(format!("`occurrence` must be at least 1, and `within_ms` from 1 to {DURATION_MAX_MS}"));
        }
        if trigger.event == Event::LeaderChange && !self.subject.as_ref().is_some_and(Subject::can_name_leader) {
            return Some("the system cannot name its leader".to_owned());
        }
        trigger.event.matcher().err().map(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::campaign::{Campaign, parse};
    use crate::{Plan, make_plan};

    fn campaign(system: &str, kinds: &str) -> Result<Campaign, String> {
        let text = format!(
            "campaign: test\n{system}\nworkload: {{register: {{keys: 1, clients: 1, rate: 1}}}}\n\
             phases: {{faults: 10s}}\nfaults: {{between: 100ms, max_concurrent: 3, kinds: [{kinds}]}}\n"
        );
        parse("test.yaml", &text).map_err(|errors| errors.to_string())
    }

    #[test]
    fn plans_with_triggers_are_valid_and_can_be_saved() {
        let kinds = "crash: {nodes: majority, for: 100ms, when: {before: write, path: '*.wal', provoke: restart}}, \
            pause: {nodes: one, for: 100ms, when: {leader: change}}, pause: {nodes: all, for: 1s}, \
            partition: {shapes: halves, for: 100ms, when: {log: 'a: b', provoke: restart-all}}";
        let campaign = campaign("subject: etcd", kinds).unwrap();

        for seed in 0..20 {
            let plan = make_plan(&campaign, seed);
            assert!(plan.triggers.len() >= 3);
            assert_eq!(Plan::from_yaml(Path::new("plan.yaml"), &plan.to_yaml()).unwrap(), plan);
        }
    }

    #[test]
    fn the_simulator_refuses_a_trigger_and_a_trigger_needs_its_fault() {
        let campaign = campaign("cluster: {nodes: 3}", "crash: {nodes: one, for: 1s, when: {after: sync}}").unwrap();
        let mut plan = make_plan(&campaign, 1);
        assert!(plan.can_be_simulated().unwrap_err().to_string().contains("cannot wait for an event"));

        plan.faults.remove(0);
        assert!(plan.validate()[0].contains("names f1"));
        plan.remove_unused_triggers();
        assert_eq!(plan.validate(), [""; 0]);
    }

    #[test]
    fn a_trigger_that_cannot_work_is_refused() {
        for (subject, keys, expected) in [
            ("etcd", "nodes: one, when: {}", "exactly one event"),
            ("etcd", "nodes: one, when: {before: write, log: a}", "exactly one event"),
            ("etcd", "nodes: one, when: {log: a, path: b}", "applies only to"),
            ("etcd", "nodes: one, when: {log: '('}", "not a valid regular expression"),
            ("etcd", "nodes: one, when: {after: sync, path: /var/wal}", "can never match"),
            ("etcd", "nodes: one, when: {after: sync, path: 'a**'}", "is invalid"),
            ("etcd", "nodes: all, when: {before: write}", "one operation on one node"),
            ("etcd", "nodes: all, when: {leader: change}", "on a single node"),
            ("etcd", "nodes: one, target: n1, when: {leader: change}", "`target` cannot be combined"),
            ("redis", "nodes: one, when: {leader: change}", "can name its leader"),
        ] {
            let error =
                campaign(&format!("subject: {subject}"), &format!("full-disk: {{for: 1s, {keys}}}")).unwrap_err();
            assert!(error.contains(expected), "{keys}: {error}");
        }
    }
}
