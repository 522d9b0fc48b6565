//! The workloads of Maelstrom, Jepsen's teaching tool (Kingsbury,
//! <https://github.com/jepsen-io/maelstrom>).
//!
//! A workload that has a [`DataType`] of its own uses that type's generator and final reads.

use hearsay_checkers::record::Datum;
use hearsay_yaml::{KeySpec, Shape, key};
use serde::{Deserialize, Serialize};

use super::DataType;
use super::definition::{DataOperation, Definition, keep_schedule, no_calls, read_key};
use super::values::{number, scramble, written};
use crate::keys::{READ, SUCCESS_IN_FAULTS, TXN_LENGTH, WRITE};
use crate::{Action, mix_key, workload_keys};

pub(super) const WORKLOAD: Definition = Definition {
    data: DataType::Maelstrom(MaelstromSpec::DEFAULT),
    summary: "Maelstrom's workloads, for nodes that use its protocol",
    section: KeySpec::alternative(
        "maelstrom",
        KEYS,
        "Clients run one of Maelstrom's workloads. Requires a subject whose client is `maelstrom`.",
    ),
    mix_names: ["read", "write", ""],
    data_name: "register",
    checkers: &[],
    generate: keep_schedule,
    allows_call: no_calls,
    operation,
    final_read,
    probe: super::cas::probe,
};

const KEYS: &[KeySpec] = workload_keys![
    mix_key!(&[READ, WRITE], "{read: 50, write: 50}"),
    key!("keys", crate::keys::KEY_COUNT, required, "The number of keys in use at a time."),
    key!("workload", Shape::Word(NAMES), required, "The name of the Maelstrom workload."),
    TXN_LENGTH,
    SUCCESS_IN_FAULTS,
];

const NAMES: &[&str] = &[
    "broadcast",
    "echo",
    "g-counter",
    "g-set",
    "kafka",
    "lin-kv",
    "pn-counter",
    "txn-list-append",
    "txn-rw-register",
    "unique-ids",
];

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

    /// Returns the data type that runs the same workload on other subjects.
    pub(super) fn data_type(self) -> Option<DataType> {
        match self {
            MaelstromWorkload::LinKv => Some(DataType::Cas),
            MaelstromWorkload::TxnListAppend => Some(DataType::ListAppend),
            MaelstromWorkload::TxnRwRegister => Some(DataType::RwRegister),
            MaelstromWorkload::Kafka => Some(DataType::Log),
            MaelstromWorkload::UniqueIds => Some(DataType::UniqueIds),
            _ => None,
        }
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
}

fn operation(data: DataType, action: &Action, _keys: u32) -> DataOperation {
    use MaelstromWorkload as W;
    let DataType::Maelstrom(spec) = data else { unreachable!("{data:?} has its own definition") };
    let (f, value) = match (spec.workload, written(action)) {
        (W::Echo, payload) => ("echo", Datum::text(&format!("Please echo {}", payload.unwrap_or(0)))),
        (_, None) => ("read", Datum::Nil),
        (W::Broadcast, Some(value)) => ("broadcast", number(value)),
        (W::GCounter, Some(value)) => ("add", number(1 + scramble(value) % 5)),
        (W::PnCounter, Some(value)) => ("add", Datum::Int((scramble(value) % 11) as i64 - 5)),
        (_, Some(value)) => ("add", number(value)),
    };
    DataOperation::keyed(f, action.key(), value)
}

fn final_read(data: DataType, key: &str) -> Option<Action> {
    let is_echo = matches!(data, DataType::Maelstrom(spec) if spec.workload == MaelstromWorkload::Echo);
    if is_echo { None } else { read_key(data, key) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn operation(workload: MaelstromWorkload, value: Option<u64>) -> DataOperation {
        let key = "k1".to_owned();
        let action = value.map_or(Action::Read { key: key.clone() }, |value| Action::Write { key, value });
        DataType::Maelstrom(MaelstromSpec { workload, ..MaelstromSpec::DEFAULT }).operation(&action, 3)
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
    fn counter_deltas_are_small() {
        let amounts = |workload| (1..200).filter_map(move |value| operation(workload, Some(value)).value.as_int());
        let range = |amounts: Vec<i64>| (*amounts.iter().min().unwrap(), *amounts.iter().max().unwrap());
        assert_eq!(range(amounts(MaelstromWorkload::GCounter).collect()), (1, 5));
        assert_eq!(range(amounts(MaelstromWorkload::PnCounter).collect()), (-5, 5));
    }
}
