//! Generates the operations of the workloads of Maelstrom, Jepsen's teaching tool (Kingsbury,
//! <https://github.com/jepsen-io/maelstrom>).
//!
//! Like the other data types of third-party systems ([`crate::DataType`]), these workloads derive
//! each operation from the key and value of a planned read or write.

use hearsay_checkers::record::Datum;
use serde::{Deserialize, Serialize};

use crate::data::{mix, neighbours, number};
use crate::{Action, DataOperation, DataType};

/// A Maelstrom workload and its parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MaelstromSpec {
    /// The workload.
    pub workload: MaelstromWorkload,
    /// The maximum number of reads and writes in one transaction.
    pub txn_length_max: u32,
}

/// The workloads that Maelstrom defines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MaelstromWorkload {
    /// Messages that must reach every node.
    Broadcast,
    /// Requests whose payload the node must return unchanged.
    Echo,
    /// A grow-only counter.
    GCounter,
    /// A grow-only set.
    GSet,
    /// Logs with offsets.
    Kafka,
    /// Registers with compare-and-set.
    LinKv,
    /// A counter that can be incremented and decremented.
    PnCounter,
    /// Transactions that read lists and append to them.
    TxnListAppend,
    /// Transactions that read and write registers.
    TxnRwRegister,
    /// Requests for globally unique IDs.
    UniqueIds,
}

/// In the `kafka` workload, one in this many planned writes becomes an `assign`, which selects the
/// logs to poll.
const SENDS_PER_ASSIGN: u64 = 8;

impl MaelstromWorkload {
    /// Every workload with its name and its checkers. By default, the first checker is expected to
    /// hold.
    pub const ALL: &'static [(&'static str, MaelstromWorkload, &'static [&'static str])] = &[
        ("broadcast", MaelstromWorkload::Broadcast, &["eventual", "set-full", "availability"]),
        ("echo", MaelstromWorkload::Echo, &["echo", "availability"]),
        ("g-counter", MaelstromWorkload::GCounter, &["eventual", "counter", "availability"]),
        ("g-set", MaelstromWorkload::GSet, &["eventual", "set-full", "availability"]),
        ("kafka", MaelstromWorkload::Kafka, &["log", "availability"]),
        ("lin-kv", MaelstromWorkload::LinKv, &["linearizable", "availability"]),
        ("pn-counter", MaelstromWorkload::PnCounter, &["eventual", "counter", "availability"]),
        ("txn-list-append", MaelstromWorkload::TxnListAppend, TRANSACTIONS),
        ("txn-rw-register", MaelstromWorkload::TxnRwRegister, TRANSACTIONS),
        ("unique-ids", MaelstromWorkload::UniqueIds, &["unique-ids", "availability"]),
    ];

    /// Returns the name of the workload.
    pub fn name(self) -> &'static str {
        self.row().0
    }

    /// Returns the checkers that apply to the workload's histories.
    pub fn checkers(self) -> &'static [&'static str] {
        self.row().2
    }

    /// Returns the workload with this name.
    pub fn named(name: &str) -> Option<MaelstromWorkload> {
        Self::ALL.iter().find(|(known, ..)| *known == name).map(|(_, workload, _)| *workload)
    }

    /// Returns whether the workload requires only eventual consistency: the nodes must agree after
    /// updates stop and they have had time to communicate.
    pub fn is_eventual(self) -> bool {
        self.checkers().contains(&"eventual")
    }

    fn row(self) -> &'static (&'static str, MaelstromWorkload, &'static [&'static str]) {
        Self::ALL.iter().find(|(_, workload, _)| *workload == self).expect("ALL has every workload")
    }
}

const TRANSACTIONS: &[&str] = &[
    "strict-serializable",
    "strong-session-serializable",
    "serializable",
    "strong-snapshot-isolation",
    "strong-session-snapshot-isolation",
    "snapshot-isolation",
    "parallel-snapshot-isolation",
    "consistent-view",
    "transactional-causal",
    "read-atomic",
    "read-committed",
    "read-uncommitted",
    "availability",
];

impl MaelstromSpec {
    /// The default workload and Maelstrom's default transaction length.
    pub const DEFAULT: MaelstromSpec = MaelstromSpec { workload: MaelstromWorkload::LinKv, txn_length_max: 4 };

    /// Converts a planned read or write into an operation. `keys` is the number of keys in use.
    pub(crate) fn operation(self, action: &Action, keys: u32) -> DataOperation {
        use MaelstromWorkload as W;
        let written = match action {
            Action::Write { value, .. } => Some(*value),
            _ => None,
        };
        let (f, value) = match (self.workload, written) {
            (W::LinKv, _) => return DataType::Cas.operation(action, keys),
            (W::TxnListAppend, _) => return self.transaction("append", action.key(), keys, written),
            (W::TxnRwRegister, _) => return self.transaction("w", action.key(), keys, written),
            (W::Echo, payload) => ("echo", Datum::text(&format!("Please echo {}", payload.unwrap_or(0)))),
            (W::UniqueIds, _) => ("generate", Datum::Nil),
            (W::Kafka, None) => ("poll", list([list([Datum::text("poll")])])),
            (W::Kafka, Some(value)) if mix(value).is_multiple_of(SENDS_PER_ASSIGN) => {
                let others = neighbours(action.key(), keys, (mix(value) >> 32) % u64::from(keys));
                let others = others.map(|key| Datum::text(&key));
                ("assign", list([Datum::text(action.key())].into_iter().chain(others)))
            }
            (W::Kafka, Some(value)) => {
                ("send", list([list([Datum::text("send"), Datum::text(action.key()), number(value)])]))
            }
            (W::Broadcast | W::GSet | W::GCounter | W::PnCounter, None) => ("read", Datum::Nil),
            (W::Broadcast, Some(value)) => ("broadcast", number(value)),
            (W::GSet, Some(value)) => ("add", number(value)),
            (W::GCounter, Some(value)) => ("add", number(1 + mix(value) % 5)),
            (W::PnCounter, Some(value)) => ("add", Datum::Int((mix(value) % 11) as i64 - 5)),
        };
        DataOperation { f, key: Some(action.key().to_owned()), value }
    }

    /// Builds a transaction. For a planned read, the first step reads `key`. For a planned write, a
    /// step at a pseudorandom position writes `key`. The other steps are derived from the key and
    /// value.
    fn transaction(self, write: &str, key: &str, keys: u32, written: Option<u64>) -> DataOperation {
        let seed = written.unwrap_or_else(|| key.bytes().fold(0, |sum, byte| sum << 8 | u64::from(byte)));
        let (hash, length_max) = (mix(seed), u64::from(self.txn_length_max.max(1)));
        let length = 1 + hash % length_max;
        let planned_step = if written.is_some() { (hash >> 32) % length } else { 0 };
        let steps = (0..length).map(|step| {
            let hash = mix(hash ^ (step + 1));
            let other = || neighbours(key, keys, u64::MAX).nth((hash >> 1) as usize % keys as usize);
            let key = if step == planned_step { None } else { other() }.unwrap_or_else(|| key.to_owned());
            // Written values are unique across all keys.
            let value = written
                .filter(|_| step == planned_step || hash.is_multiple_of(2))
                .map(|value| value * length_max + step);
            let f = Datum::text(if value.is_some() { write } else { "r" });
            list([f, Datum::text(&key), value.map_or(Datum::Nil, number)])
        });
        DataOperation { f: "txn", key: None, value: list(steps) }
    }
}

fn list(items: impl IntoIterator<Item = Datum>) -> Datum {
    Datum::List(items.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn operation(workload: MaelstromWorkload, value: Option<u64>) -> DataOperation {
        let key = "k1".to_owned();
        let action = value.map_or(Action::Read { key: key.clone() }, |value| Action::Write { key, value });
        MaelstromSpec { workload, ..MaelstromSpec::DEFAULT }.operation(&action, 3)
    }

    #[test]
    fn every_workload_has_a_name_and_checkers_that_exist() {
        for &(name, workload, checkers) in MaelstromWorkload::ALL {
            assert_eq!((workload.name(), MaelstromWorkload::named(name)), (name, Some(workload)));
            for checker in checkers {
                assert!(hearsay_checkers::find(checker).is_some(), "no checker is called {checker}");
            }
            // The final reads rely on a planned read using its planned key.
            let read = operation(workload, None);
            let first =
                read.value.as_list().and_then(|steps| steps.first()?.as_list()?.get(1)?.as_name().map(str::to_owned));
            assert_eq!(read.key.or(first).as_deref(), Some("k1"), "{name}");
        }
    }

    #[test]
    fn transactions_write_each_value_once_and_touch_their_key() {
        let (mut written, mut lengths) = (BTreeSet::new(), BTreeSet::new());
        for value in 1..300 {
            let transaction = operation(MaelstromWorkload::TxnRwRegister, Some(value)).value;
            let steps = transaction.as_list().unwrap();
            lengths.insert(steps.len());
            let writes = steps.iter().map(|step| step.as_list().unwrap()).filter(|step| step[0].as_name() == Some("w"));
            let mut keys = Vec::new();
            for write in writes {
                assert!(written.insert(write[2].as_int().unwrap()), "{transaction} writes something again");
                keys.push(write[1].as_name().unwrap().to_owned());
            }
            assert!(keys.contains(&"k1".to_owned()), "{transaction}");
        }
        assert_eq!(lengths, (1..=4).collect());
    }

    #[test]
    fn counter_deltas_are_small_and_kafka_mixes_sends_with_assigns() {
        let amounts = |workload| (1..200).filter_map(move |value| operation(workload, Some(value)).value.as_int());
        let range = |amounts: Vec<i64>| (*amounts.iter().min().unwrap(), *amounts.iter().max().unwrap());
        assert_eq!(range(amounts(MaelstromWorkload::GCounter).collect()), (1, 5));
        assert_eq!(range(amounts(MaelstromWorkload::PnCounter).collect()), (-5, 5));
        let functions: BTreeSet<&str> =
            (1..200).map(|value| operation(MaelstromWorkload::Kafka, Some(value)).f).collect();
        assert_eq!(functions, ["assign", "send"].into());
    }
}
