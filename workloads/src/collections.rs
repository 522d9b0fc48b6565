//! The set and counter workloads, which add elements or amounts to keys.
//!
//! Timing, keys and coordinators come from a register workload ([`RegisterSpec`]), whose writes
//! become adds and whose deletes become removals.
//!
//! An *update* is a read followed immediately by an add from the same client through the same node.
//! The add replaces the value that was read. Under `dcc` it carries the read's context and merges
//! the siblings. Under `lww` it overwrites concurrent adds. A removal also follows a read.
//!
//! `dcc` (dotted causal containers) is the conflict mode that keeps concurrent values. `lww` is the
//! conflict mode in which the last write wins.
//!
//! Invariants: each element is added only once per run, and a separate random stream decides which
//! adds are updates.

use rand::RngExt;
use serde::{Deserialize, Serialize};

use crate::register::RegisterSpec;
use crate::{Action, GeneratedOperation, stream};

/// Parameters of the set workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetSpec {
    /// The timing and keys. In the mix, `write` stands for adds and `delete` for removals.
    pub load: RegisterSpec,
    /// The percentage of adds that are updates. It is zero if elements are removed, because an
    /// update rewrites the elements that it read and would restore concurrently removed ones.
    pub updates_percent: u32,
}

/// Parameters of the counter workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CounterSpec {
    /// The timing and keys. In the mix, `write` stands for adds, and there are no deletes.
    pub load: RegisterSpec,
    /// The percentage of adds that are updates.
    pub updates_percent: u32,
}

/// The maximum amount of a single add.
const AMOUNT_MAX: u64 = 5;

impl SetSpec {
    /// The checkers for grow-only sets.
    pub const CHECKERS: &'static [&'static str] = &["set", "set-full", "convergence", "availability"];
    /// The checkers for sets with removals.
    pub const CHECKERS_OF_REMOVALS: &'static [&'static str] = &["removals", "convergence", "availability"];

    /// Returns the checkers that apply to this workload.
    pub fn checkers(&self) -> &'static [&'static str] {
        if self.load.mix.delete > 0 { Self::CHECKERS_OF_REMOVALS } else { Self::CHECKERS }
    }

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics in the same cases as [`RegisterSpec::generate`].
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        let operations = self.load.generate(nodes, load_ms, seed);
        to_collection_operations(operations, self.updates_percent, seed, |value| value)
    }
}

impl CounterSpec {
    /// The checkers for counters.
    pub const CHECKERS: &'static [&'static str] = &["counter", "convergence", "availability"];

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics in the same cases as [`RegisterSpec::generate`].
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        let operations = self.load.generate(nodes, load_ms, seed);
        to_collection_operations(operations, self.updates_percent, seed, |value| value % AMOUNT_MAX + 1)
    }
}

/// Converts writes to adds or updates and deletes to removals, and inserts the reads that they
/// need. `value` maps a write's unique number to an element or amount.
fn to_collection_operations(
    operations: Vec<GeneratedOperation>,
    updates_percent: u32,
    seed: u64,
    value: impl Fn(u64) -> u64,
) -> Vec<GeneratedOperation> {
    let mut updates = stream(seed, "update", 0);
    let mut all = Vec::with_capacity(operations.len());
    for operation in operations {
        let read = |key: &String| GeneratedOperation { action: Action::Read { key: key.clone() }, ..operation.clone() };
        let action = match &operation.action {
            Action::Write { key, value: number } if updates.random_range(0..100) < updates_percent => {
                all.push(read(key));
                Action::Update { key: key.clone(), value: value(*number) }
            }
            Action::Write { key, value: number } => Action::Add { key: key.clone(), value: value(*number) },
            Action::Delete { key } => {
                all.push(read(key));
                Action::Remove { key: key.clone() }
            }
            other => other.clone(),
        };
        all.push(GeneratedOperation { action, ..operation });
    }
    all
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::Mix;

    fn load(mix: Mix) -> RegisterSpec {
        RegisterSpec { keys: 10, clients: 4, rate_per_s: 200, mix, client_timeout_ms: 2_000, ..RegisterSpec::minimal() }
    }

    #[test]
    fn the_listed_checkers_exist() {
        for name in [SetSpec::CHECKERS, SetSpec::CHECKERS_OF_REMOVALS, CounterSpec::CHECKERS].concat() {
            assert!(hearsay_checkers::find(name).is_some(), "no checker is called {name}");
        }
    }

    #[test]
    fn elements_are_unique_and_updates_and_removals_follow_a_read() {
        let load = load(Mix { read: 40, write: 50, delete: 10 });
        let operations = SetSpec { load, updates_percent: 50 }.generate(5, 20_000, 7);
        assert!(operations.is_sorted_by_key(|operation| (operation.client, operation.at_ms)));

        let mut elements = BTreeSet::new();
        let mut blind = 0;
        let mut updates = 0;
        let mut removals = 0;
        for pair in operations.windows(2) {
            let needs_read = match &pair[1].action {
                Action::Add { value, .. } => {
                    blind += 1;
                    assert!(elements.insert(*value), "{value} is added twice");
                    false
                }
                Action::Update { value, .. } => {
                    updates += 1;
                    assert!(elements.insert(*value), "{value} is added twice");
                    true
                }
                Action::Remove { .. } => {
                    removals += 1;
                    true
                }
                Action::Read { .. } => false,
                other => panic!("{other} is not a set operation"),
            };

            if needs_read {
                let read = GeneratedOperation {
                    action: Action::Read { key: pair[1].action.key().to_owned() },
                    ..pair[1].clone()
                };
                assert_eq!(pair[0], read);
            }
        }

        assert!((800..1_200).contains(&blind) && (800..1_200).contains(&updates), "{blind} {updates}");
        assert!(removals > 250, "{removals}");
    }

    #[test]
    fn amounts_are_small_and_differ() {
        let load = load(Mix { read: 20, write: 80, delete: 0 });
        let operations = CounterSpec { load, updates_percent: 100 }.generate(5, 5_000, 7);
        let amount = |operation: &GeneratedOperation| match operation.action {
            Action::Update { value, .. } => Some(value),
            _ => None,
        };
        let amounts: BTreeSet<u64> = operations.iter().filter_map(amount).collect();
        assert_eq!(amounts, (1..=AMOUNT_MAX).collect());
    }
}
