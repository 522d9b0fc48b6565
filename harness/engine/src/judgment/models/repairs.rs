//! Finds the sets and counters that show that a subject repairs its replicas by itself.
//!
//! A collection has no local read, so only the final reads show a repair. A key is a *witness* if its last
//! operation was an acknowledged add during a partition, and no node started afterward. A read may trigger a
//! repair, so a witness counts only if no poll has read it, and its first read through each node reflects that add.
//! A quorum read would merge the replicas and hide a stale one, so these reads use the level `one`.

use std::collections::BTreeMap;

use hearsay_checkers::record::{Datum, RecordedOperation};
use hearsay_checkers::{Case, FaultWindow, Figure, Judgement, Outcome, Verdict};
use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use hearsay_plan::{Fault, Plan, separates_nodes};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{Level, Setting, WorkloadSpec};

use crate::record::{Observation, final_reads_from};
use crate::schedule::final_reads::ATTEMPTS_MAX;
use crate::schedule::polls::is_always_polled;
use crate::schedule::{HINTS_DRAINED, Load, Topic};

/// The evidence that counts the witnesses which were complete in reads that may have merged several replicas.
pub(crate) const MERGED_WITNESSES: &str = "keys_read_through_several_replicas";
/// The time after an add in which its replication may be in flight.
const REPLICATION_LAG: u64 = 200 * NS_PER_MS;
/// The number of witnesses of a run. They are read one at a time.
const WITNESSES_MAX: usize = 12;

/// A key that only anti-entropy can have repaired, until it is read.
#[derive(Debug)]
pub struct Witness {
    /// The name of the set or the counter.
    pub key: String,
    /// The nodes in the order of their reads. A read through a current node could repair the others, so
    /// the nodes that missed the add come first.
    pub nodes: Vec<NodeId>,
    expected: Expected,
}

#[derive(Debug)]
enum Expected {
    Element(Datum),
    Sum(i64),
}

impl Witness {
    /// Returns whether the result of a read reflects the last add.
    pub fn is_repaired_in(&self, result: &Datum) -> bool {
        match &self.expected {
            Expected::Element(element) => result.items().is_some_and(|elements| elements.contains(element)),
            Expected::Sum(sum) => result.as_int() == Some(*sum),
        }
    }

    fn was_repaired_before(&self, final_reads: &[RecordedOperation<'_>]) -> bool {
        let reads = Vec::from_iter(final_reads.iter().filter(|read| key_of(read) == self.key));
        let is_in_order = reads.first().zip(self.nodes.first()).is_some_and(|(read, node)| is_through(read, *node));
        is_in_order
            && self.nodes.iter().all(|node| {
                let mut attempts = reads.iter().filter(|read| is_through(read, *node)).take(ATTEMPTS_MAX);
                attempts.find(|read| read.is_ok()).is_some_and(|read| self.is_repaired_in(read.value()))
            })
    }
}

/// Returns whether a run of the plan can have witnesses.
pub fn needs_witnesses(plan: &Plan) -> bool {
    let has_partitions = plan.faults.iter().any(|planned| separates_nodes(&planned.fault));
    !plan.abilities().lists_entries && is_collection(plan) && plan.expect.contains_key("eventual") && has_partitions
}

/// Returns whether the witnesses of a plan are read at the level `one`. If that is not the level of the workload, the
/// subject must promise `eventual` at every level, and no other model may reject the stale results of such reads.
pub fn reads_witnesses_at_one(plan: &Plan) -> bool {
    let Some(subject) = &plan.subject else { return false };
    let accepts_stale_reads = |model: &String| {
        hearsay_checkers::find(model).is_none() || ["eventual", "availability", HINTS_DRAINED].contains(&&**model)
    };
    let may_lower = plan.promises_at_every_level("eventual") && plan.expect.keys().all(accepts_stale_reads);
    match subject.levels.read_level() {
        Some(level) => level == "one" || (may_lower && subject.levels.has_read_level("one")),
        None => may_lower || plan.workload.read_level() == Level::One,
    }
}

/// Returns the witnesses of a run whose workload has ended, the oldest first.
pub fn witnesses(plan: &Plan, case: &Case) -> Vec<Witness> {
    let has_polls = Topic::from_plan(plan) == Some(Topic::Collections);
    let was_polled = |add: &RecordedOperation<'_>| has_polls && is_always_polled(plan, key_of(add));
    CollectionRun::of(plan, case).map(|run| run.witnesses(was_polled)).unwrap_or_default()
}

/// Adds the numbers of repaired keys to a pass of `eventual`.
pub(super) fn count_repairs(plan: &Plan, case: &Case, observations: &[Observation], verdict: &mut Verdict) {
    let is_pass = verdict.checker == "eventual" && verdict.judgement == Judgement::Holds && !case.faults.is_empty();
    let Some(run) = is_pass.then(|| CollectionRun::of(plan, case)).flatten() else { return };
    let mut latest_polls = BTreeMap::new();
    for observation in observations {
        if let Observation::Scope { time, keys, .. } = observation {
            latest_polls.extend(keys.iter().map(|key| (key.as_str(), *time)));
        }
    }
    let was_polled = |add: &RecordedOperation<'_>| {
        let key = key_of(add);
        (!latest_polls.is_empty() && is_always_polled(plan, key)) || latest_polls.get(key).copied() > add.invoked_at()
    };
    let witnesses = run.witnesses(was_polled);
    let repaired = witnesses.iter().filter(|witness| witness.was_repaired_before(&run.final_reads)).count();
    if repaired > 0 && !reads_witnesses_at_one(plan) {
        verdict.count(MERGED_WITNESSES, repaired as u64);
        verdict.count(Figure::KeysRepaired, 0);
    } else {
        verdict.count(Figure::KeysRepaired, repaired as u64);
    }
    verdict.count("keys_caught_up", run.count_caught_up() as u64);
}

/// Returns whether an add to a collection was acknowledged during a partition.
pub(crate) fn has_partitioned_add(plan: &Plan, case: &Case) -> bool {
    CollectionRun::of(plan, case)
        .is_some_and(|run| run.uses.values().flatten().any(|add| run.fault_around(add, separates_nodes).is_some()))
}

/// The operations and the faults of a run.
struct CollectionRun<'a> {
    plan: &'a Plan,
    faults: Vec<(&'a FaultWindow, &'a Fault)>,
    /// The workload's operations on each key, in the order of invocation.
    uses: BTreeMap<&'a str, Vec<RecordedOperation<'a>>>,
    final_reads: Vec<RecordedOperation<'a>>,
}

impl<'a> CollectionRun<'a> {
    fn of(plan: &'a Plan, case: &'a Case) -> Option<CollectionRun<'a>> {
        let healed = plan.faults.iter().filter(|it| plan.lasting_fault.as_ref() != Some(&it.id));
        let planned: BTreeMap<&String, &Fault> = healed.map(|it| (&it.id, &it.fault)).collect();
        let faults = case.faults.iter().filter_map(|window| Some((window, *planned.get(&&window.id)?))).collect();
        let mut run = CollectionRun { plan, faults, uses: BTreeMap::new(), final_reads: Vec::new() };

        let load_ended = final_reads_from(case).unwrap_or(u64::MAX);
        let recording = case.recording.as_ref()?;
        if !is_collection(plan) {
            return None;
        }
        for operation in recording.operations().ok()?.all {
            if operation.invoked_at() < Some(load_ended) {
                run.uses.entry(key_of(&operation)).or_default().push(operation);
            } else {
                run.final_reads.push(operation);
            }
        }
        Some(run)
    }

    /// If the operation is an acknowledged add, returns a selected fault that outlasted its replication.
    fn fault_around(&self, add: &RecordedOperation<'_>, selects: fn(&Fault) -> bool) -> Option<&'a Fault> {
        let began = add.invoked_at()?;
        if add.f() != "add" || !add.is_ok() {
            return None;
        }
        let replicated = add.ended_at()? + REPLICATION_LAG;
        let around = self.faults.iter().filter(|(window, _)| window.from <= began && replicated <= window.to);
        around.map(|(_, fault)| *fault).find(|fault| selects(fault))
    }

    fn precedes_start(&self, add: &RecordedOperation<'_>) -> bool {
        self.faults.iter().any(|(window, fault)| starts_nodes(fault) && Some(window.to) >= add.invoked_at())
    }

    /// Counts the keys that show only that the nodes catch up when they start.
    fn count_caught_up(&self) -> usize {
        let withholds = |fault: &Fault| separates_nodes(fault) || starts_nodes(fault);
        let last_uses = self.uses.values().filter_map(|uses| uses.last());
        last_uses.filter(|add| self.fault_around(add, withholds).is_some() && self.precedes_start(add)).count()
    }

    /// `was_polled` says whether a poll may have read a key after this last operation on it.
    fn witnesses(&self, was_polled: impl Fn(&RecordedOperation<'_>) -> bool) -> Vec<Witness> {
        // This setting lets reads repair every key.
        if self.plan.workload.load().settings.get(Setting::ColdKeys) == Some(0) {
            return Vec::new();
        }

        let readers = Vec::from_iter(Load::from_plan(self.plan).readers().map(|(node, _)| node));
        let mut keys = Vec::from_iter(self.uses.values());
        keys.retain(|uses| !uses.last().is_some_and(&was_polled));
        keys.sort_by_key(|uses| uses.last().map(|last| last.began));

        let newest = keys.into_iter().rev().filter_map(|uses| self.witness(uses, &readers));
        let mut witnesses = Vec::from_iter(newest.take(WITNESSES_MAX));
        witnesses.reverse();
        witnesses
    }

    fn witness(&self, uses: &[RecordedOperation<'_>], readers: &[NodeId]) -> Option<Witness> {
        let add = uses.last().filter(|add| !self.precedes_start(add))?;
        let Fault::Partition { blocked, .. } = self.fault_around(add, separates_nodes)? else { return None };
        let expected = match self.plan.workload {
            WorkloadSpec::Counter(_) => Expected::Sum(certain_sum(uses)?),
            _ => Expected::Element(add.argument().clone()),
        };

        let mut nodes = readers.to_vec();
        if let Some(&source) = readers.iter().chain(&self.plan.lost_nodes).find(|node| is_through(add, **node)) {
            let is_reached = |node: NodeId| !blocked.contains(&(Endpoint::Node(source), Endpoint::Node(node)));
            nodes.sort_by_key(|node| (is_reached(*node), *node == source));
            // The only node that missed the add may be lost.
            nodes.first().filter(|node| self.plan.lost_nodes.is_empty() || !is_reached(**node))?;
        }
        Some(Witness { key: key_of(add).to_owned(), nodes, expected })
    }
}

/// Returns the value of a counter, unless an add is indeterminate.
fn certain_sum(uses: &[RecordedOperation<'_>]) -> Option<i64> {
    let mut adds = uses.iter().filter(|add| add.f() == "add" && add.outcome != Outcome::Fail);
    adds.try_fold(0_i64, |sum, add| if add.is_ok() { sum.checked_add(add.argument().as_int()?) } else { None })
}

fn is_collection(plan: &Plan) -> bool {
    matches!(plan.workload, WorkloadSpec::Set(_) | WorkloadSpec::Counter(_))
}

fn starts_nodes(fault: &Fault) -> bool {
    fault.restarts() || fault.changes_ring()
}

fn key_of<'a>(operation: &RecordedOperation<'a>) -> &'a str {
    operation.key().and_then(Datum::as_name).unwrap_or_default()
}

fn is_through(operation: &RecordedOperation<'_>, node: NodeId) -> bool {
    operation.invocation.node.as_deref() == Some(node.to_string().as_str())
}
