//! The shrinking passes, each of which tries to remove one kind of element from a failing plan. The
//! passes that can remove the most run first.
//!
//! A candidate is a smaller plan to try. A variation is a candidate with another seed and slightly
//! shifted times. A gap is the idle time between two consecutive events of a plan.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;
use hearsay_plan::{Plan, PlannedFault, PlannedOperation};
use hearsay_workloads::Expectation;

use super::Anomaly;
use super::fault_parts::{lists, renumber, without, without_node};
use super::sweep::sweep;
use super::times::{gaps, with_fitting_phases, with_gaps};
use crate::shrink::Search;

/// The number of variations per candidate. The search moves to the next value when it stalls.
const VARIATIONS: [u64; 4] = [1, 4, 16, 64];
/// The maximum total number of simulated events in the variations of one candidate. Slow plans thus
/// get fewer variations.
const EVENTS_MAX: u64 = 1_500_000;
/// The maximum number of variations in the passes that only shorten times or remove parts of
/// faults.
const VARIATIONS_OF_TIMES: u64 = 4;
/// The caps on the gap between two events. The smallest cap that preserves the failure is used.
const GAPS_MS: [u64; 12] = [1, 5, 20, 50, 100, 200, 400, 800, 1_500, 3_000, 5_000, 8_000];
/// Gaps up to this length are not worth shortening individually.
const GAP_SHORT_MS: u64 = 20;

impl Search<'_> {
    /// Shrinks the plan until no pass makes progress or the budget expires.
    pub fn run(&mut self) {
        self.reduce_preload();
        if self.best().is_scenario() {
            return self.shrink_steps(self.anomaly);
        }
        self.jump();
        for variations in VARIATIONS {
            let too_expensive = self.witness().events.saturating_mul(variations) > EVENTS_MAX;
            if variations > 1 && (too_expensive || variations > self.variations_max()) {
                break;
            }
            loop {
                let kept = self.kept();
                self.variations = variations;
                self.drop_faults();
                self.restore_defaults();
                self.drop_triggers();
                self.reduce_preload();
                self.drop_nodes();
                self.drop_groups(|operation| operation.action.key().to_owned());
                self.drop_groups(|operation| operation.client);
                self.drop_operations();
                self.variations = variations.min(VARIATIONS_OF_TIMES);
                self.shorten();
                self.drop_parts_of_faults();
                if self.is_cut_off() {
                    return;
                }
                if self.kept() == kept {
                    break;
                }
            }
        }
        self.variations = 1;
        self.renumber_clients();
    }

    /// Tries to remove the preload, and otherwise divides its keys for as long as the failure persists.
    fn reduce_preload(&mut self) {
        for divisor in [u32::MAX, 10, 2] {
            while self.best().preload.is_some()
                && self.accept_first(1, &|best, _| Some(with_smaller_preload(best, divisor))).is_some()
            {}
        }
    }

    /// Tries to remove all faults at once, and otherwise removes chunks of them.
    fn drop_faults(&mut self) {
        let none = |best: &Plan, _| Some(best.changed(|plan| plan.faults.clear()));
        if self.best().faults.is_empty() || self.accept_first(1, &none).is_some() {
            return;
        }
        sweep(self.best().faults.len(), |chunks| {
            self.accept_first(chunks.len(), &|best, number| {
                let mut plan = best.clone();
                plan.faults.drain(chunks[number].clone());
                Some(plan)
            })
        });
    }

    /// Tries to replace each trigger by the planned time of its fault.
    fn drop_triggers(&mut self) {
        for id in self.best().triggers.clone().keys() {
            self.accept_first(1, &|best, _| {
                let mut plan = best.clone();
                plan.triggers.remove(id);
                Some(plan)
            });
        }
    }

    /// Drops all operations of some clients, or of some keys.
    fn drop_groups<G: Ord + Clone + Sync>(&mut self, group: impl Fn(&PlannedOperation) -> G + Sync) {
        let mut groups: Vec<G> = self.best().operations.iter().map(&group).collect();
        groups.sort_unstable();
        groups.dedup();
        if groups.len() < 2 {
            return;
        }
        sweep(groups.len(), |chunks| {
            let removed = self.accept_first(chunks.len(), &|best, number| {
                let removed = &groups[chunks[number].clone()];
                let mut plan = best.clone();
                plan.operations.retain(|operation| removed.binary_search(&group(operation)).is_err());
                Some(plan)
            })?;
            groups.drain(chunks[removed].clone());
            Some(removed)
        });
    }

    /// Removes chunks of operations that are consecutive in time.
    fn drop_operations(&mut self) {
        sweep(self.best().operations.len(), |chunks| {
            self.accept_first(chunks.len(), &|best, number| {
                let removed: BTreeSet<usize> = indices_by_time(best)[chunks[number].clone()].iter().copied().collect();
                let mut plan = best.clone();
                let mut position = 0;
                plan.operations.retain(|_| {
                    position += 1;
                    !removed.contains(&(position - 1))
                });
                Some(plan)
            })
        });
    }

    /// Shortens phases, faults and idle time.
    fn shorten(&mut self) {
        // With less time, the user's programs could fail for another reason, such as too few requests.
        if self.best().workload.command().is_some() || !self.best().zones.is_empty() {
            return;
        }
        self.accept_first(1, &|best, _| Some(with_fitting_phases(best.clone())));
        self.accept_first(GAPS_MS.len(), &|best, number| {
            let shorter: Vec<u64> = gaps(best).into_iter().map(|gap| gap.min(GAPS_MS[number])).collect();
            Some(with_gaps(best, &shorter))
        });
        // Divide each long gap by 20, and then by 2, for as long as the failure persists.
        for divisor in [20, 2] {
            let mut from = 0;
            loop {
                let long: Vec<usize> =
                    (0..).zip(gaps(self.best())).filter(|(_, gap)| *gap > GAP_SHORT_MS).map(|(at, _)| at).collect();
                let long: Vec<usize> = long.into_iter().filter(|at| *at >= from).collect();
                let shortened = self.accept_first(long.len(), &|best, number| {
                    let mut shorter = gaps(best);
                    shorter[long[number]] = (shorter[long[number]] / divisor).max(1);
                    Some(with_gaps(best, &shorter))
                });
                match shortened {
                    Some(number) => from = long[number],
                    None => break,
                }
            }
        }
    }

    /// Removes nodes, down to the replication factor.
    fn drop_nodes(&mut self) {
        // Renumbering the nodes would change their roles or zones, and the user's programs may name any node.
        if self.best().workload.command().is_some()
            || self.best().subject.as_ref().is_some_and(|subject| !subject.roles.is_empty())
        {
            return;
        }
        while self.best().cluster.members.len() > usize::from(self.best().cluster.replication) {
            let members = self.best().cluster.members.clone();
            // Each node gives two candidates: its operations are dropped, or move to another node.
            let dropped = self.accept_first(2 * members.len(), &|best, number| {
                let node = members[members.len() - 1 - number / 2];
                Some(remove_node(best, node, number % 2 == 1))
            });
            if dropped.is_none() {
                return;
            }
        }
    }

    /// Removes nodes from faults and pairs from partitions.
    fn drop_parts_of_faults(&mut self) {
        for fault in 0..self.best().faults.len() {
            for (list, length) in lists(&self.best().faults[fault].fault).into_iter().enumerate() {
                sweep(length, |parts| {
                    self.accept_first(parts.len(), &|best, number| {
                        let mut plan = best.clone();
                        plan.faults[fault].fault = without(&plan.faults[fault].fault, list, &parts[number])?;
                        Some(plan)
                    })
                });
            }
        }
    }

    /// Renumbers the clients from c0 and updates the counts in the workload.
    fn renumber_clients(&mut self) {
        self.accept_first(1, &|best, _| Some(renumbered_clients(best)));
    }
}

fn with_smaller_preload(plan: &Plan, divisor: u32) -> Plan {
    let mut plan = plan.clone();
    if let Some(preload) = &mut plan.preload {
        preload.keys /= divisor;
        preload.changes = preload.changes.map(|changes| changes.min(preload.keys));
    }
    if plan.preload.take_if(|preload| preload.keys == 0).is_some() {
        plan.expect.remove(hearsay_plan::PRELOAD);
    }
    plan
}

/// Returns the indices of the plan's operations, sorted by time.
fn indices_by_time(plan: &Plan) -> Vec<usize> {
    let mut positions: Vec<usize> = (0..plan.operations.len()).collect();
    positions.sort_by_key(|position| plan.operations[*position].at_ms);
    positions
}

/// Removes a node. Its operations move to the next node if `moved` is set, and are dropped
/// otherwise.
fn remove_node(plan: &Plan, node: NodeId, moved: bool) -> Plan {
    let mut plan = plan.clone();
    plan.cluster.members.pop();
    let nodes = u16::try_from(plan.cluster.members.len()).expect("the number of nodes fits in a u16");
    let reassign = |operation: PlannedOperation| {
        let neighbor = moved.then_some(NodeId(node.0 % nodes + 1));
        let node = renumber(operation.node, node).or(neighbor)?;
        Some(PlannedOperation { node, ..operation })
    };
    plan.operations = plan.operations.into_iter().filter_map(reassign).collect();
    let smaller = |mut planned: PlannedFault| {
        planned.fault = without_node(&planned.fault, node)?;
        Some(planned)
    };
    plan.faults = plan.faults.into_iter().filter_map(smaller).collect();
    for trigger in plan.triggers.values_mut() {
        trigger.nodes = trigger.nodes.iter().filter_map(|watched| renumber(*watched, node)).collect();
    }
    plan
}

/// Returns the plan with its clients numbered from zero and its workload counts updated.
fn renumbered_clients(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    let mut numbers: BTreeMap<u32, u32> = BTreeMap::new();
    for operation in &mut plan.operations {
        let next = u32::try_from(numbers.len()).expect("the number of clients fits in a u32");
        operation.client = *numbers.entry(operation.client).or_insert(next);
    }
    let keys: BTreeSet<&str> =
        plan.operations.iter().flat_map(|operation| plan.workload.keys(&operation.action)).collect();
    let keys = u32::try_from(keys.len()).expect("the number of keys fits in a u32");
    let clients = u32::try_from(numbers.len()).expect("the number of clients fits in a u32");
    let register = plan.workload.load_mut();
    register.clients = clients;
    register.keys = keys;
    register.sticky_clients = register.sticky_clients.min(clients);
    plan
}

/// Sets the expectations of all other checkers to `any`, because they do not apply to a shrunk
/// plan.
pub(super) fn with_other_expectations_open(mut plan: Plan, anomaly: &Anomaly) -> Plan {
    if let Anomaly::Violation { checker, .. } = anomaly {
        for (name, expectation) in &mut plan.expect {
            if name != checker {
                *expectation = Expectation::Any;
            }
        }
    }
    plan
}
