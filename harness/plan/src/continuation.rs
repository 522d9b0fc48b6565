//! Continues the workload of a plan past its planned end, for a run that has waited for its cluster.
//!
//! The additional operations are a function of the plan, so no file stores them. They come in *rounds*
//! of growing length. Each round has its own range of values, which keeps all values unique.
//!
//! A plan whose operations were edited or shrunk has no continuation, because its workload no longer
//! describes them.

use std::borrow::Cow;

use hearsay_workloads::{OPERATIONS_MAX, Setting, WorkloadSpec};

use crate::bounds::{BROADCASTS_MAX, COLD_KEYS_MAX};
use crate::make::{generate_operations, route_operations};
use crate::{Plan, PlannedOperation};

const ROUND_MIN_MS: u64 = 10_000;
/// The distance between the first values of two rounds. The values of all rounds fit in an `i32`.
const VALUES_PER_ROUND: u64 = 50_000_000;

/// The progress of the continuation of one plan.
#[derive(Debug)]
pub struct Continuation {
    rounds: u64,
    until_ms: u64,
    /// The end of the last possible round, once it is known.
    limit_ms: Option<u64>,
}

impl Continuation {
    /// Starts at the planned end of the workload.
    pub fn of(plan: &Plan) -> Continuation {
        Continuation { rounds: 0, until_ms: plan.phases.load_ms(), limit_ms: None }
    }

    /// Returns the time until which operations have been generated.
    pub fn until_ms(&self) -> u64 {
        self.until_ms
    }

    /// Generates rounds until they reach `until_ms` or their limit. Each client's operations are in order.
    pub fn extend(&mut self, plan: &Plan, until_ms: u64) -> Vec<PlannedOperation> {
        let mut operations = Vec::new();
        while self.until_ms < until_ms && self.until_ms < *self.limit_ms.get_or_insert_with(|| limit_ms(plan)) {
            let from_ms = self.until_ms;
            self.rounds += 1;
            self.until_ms = (from_ms + ROUND_MIN_MS.max(from_ms / 2)).min(self.limit_ms.unwrap_or(u64::MAX));
            operations.append(&mut self.generate_round(plan, from_ms));
        }
        operations
    }

    fn generate_round(&self, plan: &Plan, from_ms: u64) -> Vec<PlannedOperation> {
        let mut workload = plan.workload.clone();
        let settings = &mut workload.load_mut().settings;
        settings.set(Setting::FirstValue, self.rounds * VALUES_PER_ROUND);
        if let Some(count) = settings.get(Setting::ColdKeys) {
            settings.set(Setting::ColdKeys, COLD_KEYS_MAX.min(count * self.until_ms / plan.phases.load_ms()));
        }

        let mut round = plan.clone();
        round.operations = generate_operations(plan, &workload, self.until_ms);
        round.operations.retain(|operation| operation.at_ms >= from_ms);
        route_operations(&mut round);
        round.operations
    }
}

/// Returns the longest workload that a run of the plan may have, or 0 if it has no continuation.
fn limit_ms(plan: &Plan) -> u64 {
    let load = plan.workload.load();
    let operations_max = match plan.workload {
        _ if !plan.runs_workload() => return 0,
        // A node can report only a few changes of options.
        WorkloadSpec::Command(_) | WorkloadSpec::Options(_) => return 0,
        WorkloadSpec::Broadcast(_) if plan.subject.is_none() => BROADCASTS_MAX,
        _ => OPERATIONS_MAX,
    };
    let limit_ms = operations_max * 1_000 / u64::from(load.rate_per_s.max(1));

    // Counting is much cheaper than generating, and it rules out most shrunk plans.
    let expected = plan.phases.load_ms() * u64::from(load.rate_per_s) / 1_000;
    if plan.phases.load_ms() >= limit_ms || (plan.operations.len() as u64) < expected / 2 {
        return 0;
    }
    let generated = generate_operations(plan, &plan.workload, plan.phases.load_ms());
    let is_same = |(one, other): (&PlannedOperation, &PlannedOperation)| {
        one.at_ms == other.at_ms && one.client == other.client && one.action == other.action
    };
    let is_unedited = generated.len() == plan.operations.len() && generated.iter().zip(&plan.operations).all(is_same);
    if is_unedited { limit_ms } else { 0 }
}

impl Plan {
    /// Returns the plan with its continuation until `until_ms`, by which the healed phase grows.
    pub fn continued(&self, until_ms: u64) -> Cow<'_, Plan> {
        let mut continuation = Continuation::of(self);
        let added = continuation.extend(self, until_ms);
        self.with_operations(&added, until_ms.min(continuation.until_ms))
    }

    /// Returns the plan with those operations of its continuation that are due before `until_ms`.
    pub fn with_operations(&self, added: &[PlannedOperation], until_ms: u64) -> Cow<'_, Plan> {
        if added.is_empty() || until_ms <= self.phases.load_ms() {
            return Cow::Borrowed(self);
        }
        Cow::Owned(self.changed(|plan| {
            plan.phases.healed_ms += until_ms - plan.phases.load_ms();
            plan.operations.extend(added.iter().filter(|operation| operation.at_ms < until_ms).cloned());
            plan.operations.sort_by_key(|operation| (operation.client, operation.at_ms));
        }))
    }
}

#[cfg(test)]
mod tests {
    use crate::campaign::parse;
    use crate::{Plan, make_plan};

    fn plan(system: &str, workload: &str) -> Plan {
        let text = format!(
            "campaign: test\n{system}\nworkload: {{{workload}}}\nphases: {{faults: 3s}}\n\
             faults: {{between: 100ms, kinds: [crash: {{nodes: one, for: 1s}}]}}\n"
        );
        make_plan(&parse("test.yaml", &text).unwrap_or_else(|errors| panic!("{errors}")), 7)
    }

    #[test]
    fn a_continued_plan_is_valid_and_keeps_its_rate() {
        for (system, workload) in [
            ("cluster: {nodes: 3}", "register: {rate: 100, cold_keys: 9, mix: {read: 1, write: 1, delete: 1}}"),
            ("cluster: {nodes: 3}", "set: {rate: 100, cold_keys: 9}"),
            ("subject: etcd", "register: {rate: 100, writes_per_key: 5}"),
            ("subject: postgres", "list-append: {rate: 100}"),
        ] {
            let plan = plan(system, workload);
            let continued = plan.continued(30_000);
            assert_eq!(continued.validate(), [""; 0], "{workload}");
            assert!((2_900..3_400).contains(&continued.operations.len()), "{workload}: {}", continued.operations.len());
            assert!(continued.operations.iter().filter(|operation| operation.at_ms < 3_000).eq(&plan.operations));
        }
    }

    #[test]
    fn an_edited_plan_has_no_continuation() {
        let plan = plan("cluster: {nodes: 3}", "register: {rate: 100}").changed(|plan| drop(plan.operations.pop()));
        assert_eq!(*plan.continued(30_000), plan);
    }
}
