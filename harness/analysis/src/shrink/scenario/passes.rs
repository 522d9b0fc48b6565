//! The passes that shrink a scenario.
//!
//! They remove operations, faults and pauses. Commands, repairs and waits for a state remain, because a correct system
//! may fail without them. For the same reason, the changes remain if the anomaly is a wrong result of a step.

use hearsay_plan::internal::Plan;
use hearsay_plan::internal::steps::{STEPS, Step, Task, is_read};

use super::keys::share_clients;
use crate::shrink::Anomaly;
use crate::shrink::search::Search;
use crate::shrink::sweep::sweep;

impl Search<'_> {
    /// Shrinks a scenario until no pass makes progress or the budget expires.
    pub(in crate::shrink) fn shrink_steps(&mut self, anomaly: &Anomaly) {
        let checks_results = matches!(anomaly, Anomaly::Violation { checker, .. } if checker == STEPS);
        let is_pause = |step: &Step| matches!(step.task, Task::Sleep { .. }) && !checks_results;
        let is_operation = |step: &Step| {
            step.operation().is_some_and(|it| !checks_results || (is_read(&it.verb, &it.action) && !step.is_check()))
        };
        // Without its fault, a correct system would accept an operation that it must refuse, or have another view.
        let depends_on_faults = |step: &Step| match &step.task {
            Task::Operation(operation) => operation.outcome.is_assertion() && operation.outcome.excludes_success(),
            task => matches!(task, Task::Inspect(_)) && step.is_check(),
        };
        let keeps_faults = checks_results && self.best().steps.iter().any(depends_on_faults);
        let is_fault = |step: &Step| matches!(step.task, Task::Inject { .. }) && !keeps_faults;

        // A trial on real processes is expensive, so the most likely simplification comes first.
        self.accept_first(1, &|best, _| {
            Some(changed(best, |plan| {
                plan.steps.retain(|step| !is_pause(step));
                plan.steps.iter_mut().for_each(|step| step.waits = true);
                share_clients(plan);
            }))
            .filter(|_| !checks_results && !best.runs_workload())
        });
        loop {
            let kept = self.kept();
            self.remove_steps(&is_fault);
            self.remove_steps(&is_operation);
            self.remove_steps(&is_pause);
            if self.is_cut_off() || self.kept() == kept {
                break;
            }
        }
        self.accept_first(1, &|best, _| Some(changed(best, share_clients)).filter(|_| !checks_results));
        self.accept_first(1, &|best, _| {
            Some(changed(best, |plan| plan.steps.iter_mut().for_each(|step| step.waits = true)))
                .filter(|_| !checks_results)
        });
    }

    /// Removes chunks of the selected steps.
    fn remove_steps(&mut self, is_selected: &(dyn Fn(&Step) -> bool + Sync)) {
        sweep(self.best().steps.iter().filter(|step| is_selected(step)).count(), |chunks| {
            self.accept_first(chunks.len(), &|best, number| {
                let mut positions = 0..;
                let mut is_removed =
                    |step: &Step| is_selected(step) && positions.next().is_some_and(|at| chunks[number].contains(&at));
                Some(changed(best, |plan| plan.steps.retain(|step| !is_removed(step))))
            })
        });
    }
}

/// Applies a change to the steps. Adjacent pauses become one, and a pause at the start is removed.
fn changed(plan: &Plan, change: impl FnOnce(&mut Plan)) -> Plan {
    let mut plan = plan.changed(change);
    plan.fit_to_steps();
    plan.steps.dedup_by(|later, earlier| match (&mut earlier.task, &later.task) {
        (Task::Sleep { ms }, Task::Sleep { ms: more }) => {
            *ms += more;
            true
        }
        (Task::Await { condition }, Task::Await { condition: same }) => condition == same,
        _ => false,
    });
    let idle =
        plan.steps.iter().take_while(|step| matches!(step.task, Task::Sleep { .. } | Task::Await { .. })).count();
    plan.steps.drain(..idle);
    plan.fit_to_steps();
    plan
}
