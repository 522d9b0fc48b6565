//! The passes that shrink a scenario.
//!
//! They remove operations, faults and pauses. Commands, repairs and waits for a state remain, because a correct system
//! may fail without them. For the same reason, the changes remain if the anomaly is a wrong result of a step, and
//! so does a read that may repair a key before its state is checked.

use hearsay_plan::Plan;
use hearsay_plan::steps::{STEPS, Step, Task, is_read};

use super::keys::{OF_FINAL_STATE, share_clients};
use super::steps::remove_unused_spares;
use crate::shrink::Anomaly;
use crate::shrink::search::Search;
use crate::shrink::sweep::sweep;

impl Search<'_> {
    /// Shrinks a scenario until no pass makes progress or the budget expires.
    pub(in crate::shrink) fn shrink_steps(&mut self, anomaly: &Anomaly) {
        let checks_results = matches!(anomaly, Anomaly::Violation { checker, .. } if checker == STEPS);
        let is_pause = |step: &Step| matches!(step.task, Task::Sleep { .. }) && !checks_results;
        let checks_state =
            matches!(anomaly, Anomaly::Violation { checker, .. } if OF_FINAL_STATE.contains(&&**checker));
        let repairs =
            if checks_results || checks_state { possible_repairs(self.best(), checks_results) } else { Vec::new() };
        let is_operation = |step: &Step| {
            step.operation().is_some_and(|it| !checks_results || (is_read(&it.verb, &it.action) && !step.is_check()))
                && !repairs.iter().any(|repair| step.line == repair.line && step.task == repair.task)
        };
        // Without its fault, a correct system would accept an operation that it must refuse, or have another view.
        let depends_on_faults = |step: &Step| match &step.task {
            Task::Operation(operation) => operation.outcome.is_assertion() && operation.outcome.excludes_success(),
            task => matches!(task, Task::Inspect(_)) && step.is_check(),
        };
        let keeps_faults = checks_results && self.best().steps.iter().any(depends_on_faults);
        let is_fault = |step: &Step| matches!(step.task, Task::Inject { .. }) && !keeps_faults;

        self.restore_defaults();
        // A trial on real processes is expensive, so the most likely simplification comes first.
        self.accept_first(1, &|best, _| {
            (!checks_results && !best.runs_workload()).then(|| {
                changed(best, |plan| {
                    plan.steps.retain(|step| !is_pause(step));
                    for step in &mut plan.steps {
                        step.waits = true;
                    }
                    share_clients(plan);
                })
            })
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
        self.accept_first(1, &|best, _| (!checks_results).then(|| changed(best, share_clients)));
        self.accept_first(1, &|best, _| {
            (!checks_results).then(|| {
                changed(best, |plan| {
                    for step in &mut plan.steps {
                        step.waits = true;
                    }
                })
            })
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

/// Returns the reads that the author of a scenario may rely on to repair a key. Such a read follows a change of its
/// key. It precedes a check of that key if the scenario `checks_results`, and otherwise no fault follows it.
fn possible_repairs(plan: &Plan, checks_results: bool) -> Vec<Step> {
    let key_of = |step: &Step| step.operation().map(|it| it.action.key()).or(step.inspected_key()).map(str::to_owned);
    let is_change = |step: &Step| step.operation().is_some_and(|it| !is_read(&it.verb, &it.action));
    // The key of a scan is a prefix.
    let are_related = |one: &Step, other: &Step| {
        key_of(one).zip(key_of(other)).is_some_and(|(one, other)| one.starts_with(&other) || other.starts_with(&one))
    };
    let reads =
        plan.steps.iter().enumerate().filter(|(_, it)| it.line.is_some() && it.operation().is_some() && !is_change(it));
    let repairs = reads.filter(|(index, read)| {
        let (earlier, later) = plan.steps.split_at(*index);
        let is_awaited = match checks_results {
            true => later[1..].iter().any(|step| step.is_check() && are_related(step, read)),
            false => !later.iter().any(|step| matches!(step.task, Task::Heal { .. })),
        };
        is_awaited && earlier.iter().any(|step| is_change(step) && are_related(step, read))
    });
    repairs.map(|(_, read)| read.clone()).collect()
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
    remove_unused_spares(&mut plan);
    plan
}
