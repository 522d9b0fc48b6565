//! The range scan workload. Registers are arranged in groups, accessed individually and scanned by
//! group.
//!
//! Keys have the form `g2/k17`. A scan has a limit and the prefix of one group, or occasionally of
//! all groups. Otherwise the operations are those of the register workload, with scans in place of
//! some reads. A range delete covers a few consecutive keys of one group.

use std::collections::BTreeSet;

use rand::RngExt;
use serde::{Deserialize, Serialize};

use crate::register::RegisterSpec;
use crate::settings::Setting;
use crate::{Action, Call, GeneratedOperation, stream};

/// The name of the call that deletes the keys from its own key up to and including its value.
pub const DELETE_RANGE: &str = "delete-range";
/// The largest number of keys in use that a generated range covers.
const RANGE_KEYS_MAX: usize = 4;

/// Parameters of the scan workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScanSpec {
    /// The timing and keys.
    pub load: RegisterSpec,
    /// The percentage of reads that become scans.
    pub scans_percent: u32,
    /// The number of key groups.
    pub groups: u32,
    /// The maximum row limit. Each scan gets a random limit from 1 to this number.
    pub limit_max: u32,
}

/// The percentage of scans that cover all groups.
const ALL_GROUPS_PERCENT: u32 = 10;

impl ScanSpec {
    /// The checkers that apply to this workload.
    pub const CHECKERS: &'static [&'static str] = &[
        "scans",
        "monotonic-reads",
        "monotonic-quorum-reads",
        "read-your-writes",
        "linearizable",
        "convergence",
        "acknowledged-writes",
        "availability",
    ];

    /// The checkers that understand range deletes.
    pub const RANGE_CHECKERS: &'static [&'static str] = &["scans", "availability"];

    /// Returns whether some deletes cover a range.
    pub fn has_range_deletes(&self) -> bool {
        self.load.settings.get(Setting::RangeDeletes) > Some(0)
    }

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics if `groups` or `limit_max` is zero, and in the same cases as
    /// [`RegisterSpec::generate`].
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        assert!(self.groups > 0 && self.limit_max > 0, "nothing to scan: {self:?}");
        let mut operations = self.load.generate(nodes, load_ms, seed);
        let mut rng = stream(seed, "scan-which", 0);
        for operation in &mut operations {
            let group = self.group_of(operation.action.key());
            let grouped = |key: &str| format!("g{group}/{key}");
            operation.action = match &operation.action {
                Action::Read { .. } if rng.random_range(0..100) < self.scans_percent => {
                    let all = rng.random_range(0..100) < ALL_GROUPS_PERCENT;
                    let key = if all { "g".to_owned() } else { format!("g{group}/") };
                    Action::Scan { key, limit: rng.random_range(1..=self.limit_max).into() }
                }
                Action::Read { key } => Action::Read { key: grouped(key) },
                Action::Write { key, value } => Action::Write { key: grouped(key), value: *value },
                Action::Delete { key } => Action::Delete { key: grouped(key) },
                other => unreachable!("{other} is not a register operation"),
            };
        }
        self.widen_deletes(&mut operations, seed);
        operations
    }

    fn widen_deletes(&self, operations: &mut [GeneratedOperation], seed: u64) {
        let Some(percent @ 1..) = self.load.settings.get(Setting::RangeDeletes) else { return };
        let writes = operations.iter().filter(|operation| matches!(operation.action, Action::Write { .. }));
        let written = BTreeSet::from_iter(writes.map(|operation| operation.action.key().to_owned()));
        let mut rng = stream(seed, "scan-range", 0);
        for operation in operations {
            let Action::Delete { key } = &operation.action else { continue };
            if rng.random_range(0..100) < percent {
                let group = key.split('/').next();
                let following = written.range(key.clone()..).take_while(|other| other.split('/').next() == group);
                let last = following.take(rng.random_range(2..=RANGE_KEYS_MAX)).last().unwrap_or(key);
                operation.action = Call::action(DELETE_RANGE, key, last.as_str().into());
            }
        }
    }

    fn group_of(&self, key: &str) -> u64 {
        let number: u64 = key[1..].parse().expect("keys are numbered");
        number % u64::from(self.groups)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Mix;

    #[test]
    fn the_listed_checkers_exist() {
        for name in ScanSpec::CHECKERS {
            assert!(hearsay_checkers::find(name).is_some(), "no checker is called {name}");
        }
    }

    #[test]
    fn a_range_delete_covers_several_keys_of_one_group() {
        let mut load = RegisterSpec {
            keys: 40,
            rate_per_s: 100,
            mix: Mix { read: 1, write: 1, delete: 1 },
            ..RegisterSpec::minimal()
        };
        load.settings.set(Setting::RangeDeletes, 50);
        let operations = ScanSpec { load, scans_percent: 50, groups: 4, limit_max: 12 }.generate(3, 10_000, 7);

        let ranges = Vec::from_iter(operations.iter().filter_map(|operation| match &operation.action {
            Action::Call(call) => Some((call.key.as_str(), call.value.as_str().unwrap())),
            _ => None,
        }));
        assert!((120..220).contains(&ranges.len()), "{}", ranges.len());
        assert!(ranges.iter().all(|(first, last)| first <= last && first[..3] == last[..3]), "{ranges:?}");
        assert!(ranges.iter().filter(|(first, last)| first < last).count() > ranges.len() / 2);
    }

    #[test]
    fn scans_replace_reads_and_cover_every_group() {
        let load = RegisterSpec {
            keys: 40,
            clients: 5,
            rate_per_s: 300,
            mix: Mix { read: 60, write: 30, delete: 10 },
            client_timeout_ms: 2_000,
            ..RegisterSpec::minimal()
        };

        let registers = load.generate(5, 20_000, 7);
        let spec = ScanSpec { load, scans_percent: 50, groups: 4, limit_max: 12 };
        let operations = spec.generate(5, 20_000, 7);
        assert_eq!(operations.len(), registers.len());

        let mut scans = 0;
        let mut limits = BTreeSet::new();
        let mut prefixes = BTreeSet::new();
        for (operation, register) in operations.iter().zip(&registers) {
            match &operation.action {
                Action::Scan { key, limit } => {
                    assert!(matches!(register.action, Action::Read { .. }));
                    scans += 1;
                    limits.insert(*limit);
                    prefixes.insert(key.clone());
                }
                action => assert!(action.key().ends_with(&format!("/{}", register.action.key())), "{action}"),
            }
        }

        assert!((1_600..2_000).contains(&scans), "{scans}");
        assert_eq!(limits, (1..=12).collect());
        assert_eq!(prefixes.into_iter().collect::<Vec<_>>(), ["g", "g0/", "g1/", "g2/", "g3/"]);
    }
}
