//! The plan of a scenario, whose [steps](crate::script) determine its faults, times and operations.
//!
//! ```text
//! validate.rs  the rules for the steps
//! results.rs   the results that `returns` can state
//! text/        writes a plan as a scenario file
//! ```

mod results;
pub(crate) mod text;
pub(crate) mod validate;

use std::collections::{BTreeMap, BTreeSet};

use hearsay_workloads::Action;

use crate::script::{
    Condition, FAULT_STEP_MS, PRELOAD_CLIENT, Task, ends_at_once, nominal_ms, starts_workload, unused_configuration,
};
use crate::{Phases, Plan, PlannedFault, Preload};

impl Plan {
    /// Returns whether steps order the plan, instead of its times.
    pub fn is_scenario(&self) -> bool {
        !self.steps.is_empty()
    }

    /// Returns whether the clients of the workload run. In a scenario, a step has to start them.
    pub fn runs_workload(&self) -> bool {
        !self.is_scenario() || starts_workload(&self.steps)
    }

    /// Returns whether the plan expects a model, or its subject promises that model for the workload.
    pub fn uses_model(&self, model: &str) -> bool {
        self.expect.contains_key(model) || self.promises_at_every_level(model)
    }

    /// Returns whether the subject lists a model for the workload under `promises`.
    pub fn promises_at_every_level(&self, model: &str) -> bool {
        let promised = self.subject.as_ref().and_then(|subject| subject.promises.get(self.workload.name()));
        promised.is_some_and(|models| models.split(',').any(|it| it.trim() == model))
    }

    /// Returns whether a subject's nodes are compared with `read-local`.
    pub fn has_local_reads(&self) -> bool {
        let is_declared = self.subject.as_ref().is_some_and(crate::Subject::has_local_reads);
        self.workload.name() == "register" && (is_declared || self.uses_model("convergence"))
    }

    /// Returns the indexes of the preloaded keys that the operations of the steps use. The history needs their first
    /// values, so a client of the steps writes them, and the models of the workload check them.
    pub fn preloaded_step_keys(&self) -> BTreeSet<u32> {
        let Some(preload) = self.preload else { return BTreeSet::new() };
        let operations = self.steps.iter().filter_map(|step| step.operation());
        let keys = operations.flat_map(|operation| self.workload.keys(&operation.action));
        let has_registers = matches!(self.workload.name(), "register" | "scan");
        let keys = keys.chain(self.steps.iter().filter_map(|step| step.inspected_key()).filter(|_| has_registers));
        keys.filter_map(|key| Preload::index_of(key.as_bytes())).filter(|index| *index < preload.keys).collect()
    }

    /// Returns the actions of the steps and of the workload.
    pub fn actions(&self) -> impl Iterator<Item = &Action> {
        let of_steps = self.steps.iter().filter_map(|step| Some(&step.operation()?.action));
        of_steps.chain(self.operations.iter().map(|operation| &operation.action))
    }

    /// Returns the names of the clients of the steps, in the order of their first operations.
    pub fn step_clients(&self) -> Vec<&str> {
        let mut seen = BTreeSet::new();
        let clients = self.steps.iter().filter_map(|step| Some(step.operation()?.client.as_str()));
        let preloader = (!self.preloaded_step_keys().is_empty()).then_some(PRELOAD_CLIENT);
        clients.chain(preloader).filter(|client| seen.insert(*client)).collect()
    }

    /// Returns the patterns of the log lines for which steps wait.
    pub fn awaited_log_lines(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().filter_map(|step| match &step.task {
            Task::Await { condition: Condition::Log { pattern, .. } } => Some(pattern.as_str()),
            _ => None,
        })
    }

    /// Returns the number of sessions of the workload's clients.
    pub fn workload_sessions(&self) -> u64 {
        if self.runs_workload() { self.workload.sessions() } else { 0 }
    }

    /// Returns the number of sessions of all clients. Those of the steps come last.
    pub fn sessions(&self) -> u64 {
        self.workload_sessions() + self.step_clients().len() as u64
    }

    /// Derives the rest of a scenario from its steps: the faults that remain, their times, the phases and the
    /// operations of the background workload. A step that has lost its fault is removed.
    pub fn fit_to_steps(&mut self) {
        self.remove_orphans();
        self.time_faults();
        self.remove_unused_triggers();

        self.operations.clear();
        if self.runs_workload() {
            self.generate_operations(self.phases.load_ms());
        }
    }

    fn remove_orphans(&mut self) {
        let mut injected = BTreeSet::new();
        let mut targets = Vec::new();
        for step in &self.steps {
            if let Task::Inject { fault, target } = &step.task {
                injected.insert(fault.clone());
                targets.extend(target.as_ref().map(|_| fault.clone()));
            }
        }
        self.leader_faults = targets;
        self.lasting_fault.take_if(|fault| !injected.contains(fault));
        self.faults.retain(|planned| injected.contains(&planned.id));

        self.steps.retain_mut(|step| match &mut step.task {
            Task::Heal { faults } => {
                faults.retain(|fault| injected.contains(fault) && self.lasting_fault.as_ref() != Some(fault));
                !faults.is_empty()
            }
            Task::Backup { fault } => injected.contains(fault),

            _ => true,
        });
        while let Some(index) = unused_configuration(&self.steps) {
            self.steps.remove(index);
        }
    }

    fn time_faults(&mut self) {
        let end_ms = nominal_ms(&self.steps);
        let mut periods: BTreeMap<&str, (u64, u64)> = BTreeMap::new();
        let mut now_ms = 0_u64;
        for step in &self.steps {
            match &step.task {
                Task::Inject { fault, .. } => drop(periods.insert(fault, (now_ms, end_ms))),
                Task::Heal { faults } => {
                    for fault in faults {
                        periods.entry(fault).and_modify(|(_, until)| *until = now_ms);
                    }
                }
                _ => {}
            }
            now_ms = now_ms.saturating_add(step.nominal_ms());
        }

        for PlannedFault { id, at_ms, duration_ms, fault } in &mut self.faults {
            let (from_ms, until_ms) = periods[&id.as_str()];
            *at_ms = from_ms;
            *duration_ms = if ends_at_once(fault, self.subject.as_ref()) { FAULT_STEP_MS } else { until_ms - from_ms };
        }
        self.faults.sort_by_key(|planned| planned.at_ms);
        self.phases = Phases { warmup_ms: 0, faults_ms: end_ms, healed_ms: 0, ..self.phases };
    }
}
