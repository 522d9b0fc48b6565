//! Workloads for data types that only third-party systems have.
//!
//! Timing, keys and nodes come from a register workload ([`RegisterSpec`]). Each read, write or
//! delete maps to an operation of the data type that depends only on its key and value. A plan
//! therefore determines every operation and shrinks like a register plan.

use hearsay_checkers::record::Datum;
use serde::{Deserialize, Serialize};

use crate::{Action, GeneratedOperation, MaelstromSpec, RegisterSpec};

/// The data type that a workload exercises.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DataType {
    /// Registers with few distinct values, changed by writes and compare-and-set.
    Cas,
    /// Lists that multi-key transactions read and append to.
    ListAppend,
    /// Accounts with transfers between them. Balances start at zero and may become negative.
    Bank,
    /// Queues, from which each enqueued element must be dequeued once.
    Queue,
    /// Locks that one client holds at a time.
    Lock,
    /// Registers with watches.
    Watch,
    /// Registers in a store that assigns a revision to each change.
    Revision,
    /// The data of nodes that use Maelstrom's protocol.
    Maelstrom(MaelstromSpec),
}

/// Parameters of a workload for a [`DataType`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DataSpec {
    /// The data type.
    pub data: DataType,
    /// The timing and keys.
    pub load: RegisterSpec,
}

/// An operation in the form of Jepsen's histories.
#[derive(Clone, Debug, PartialEq)]
pub struct DataOperation {
    /// The function, such as `read`, `write`, `cas`, `txn`, `transfer`, `enqueue`, `dequeue`,
    /// `drain`, `acquire`, `final-watch`, `delete` or `revision`.
    pub f: &'static str,
    /// The key, if the operation concerns a single one.
    pub key: Option<String>,
    /// The argument.
    pub value: Datum,
}

/// The number of distinct register values. It is small so that compare-and-set often succeeds.
const CAS_VALUES: u64 = 5;
/// The maximum amount of a transfer.
const TRANSFER_MAX: u64 = 5;
/// The maximum number of lists in a transaction.
const LISTS_MAX: u64 = 3;

impl DataType {
    /// All data types, each with a description.
    pub const ALL: &'static [(DataType, &'static str)] = &[
        (DataType::Cas, "reads, writes and compare-and-set on registers with few distinct values"),
        (DataType::ListAppend, "transactions that read and append to several lists"),
        (DataType::Maelstrom(MaelstromSpec::DEFAULT), "Maelstrom's workloads, for nodes that use its protocol"),
        (DataType::Bank, "transfers between accounts, and reads of all balances at once"),
        (DataType::Queue, "enqueues and dequeues; the queues are drained at the end"),
        (DataType::Lock, "each client acquires a lock and releases it in its next operation"),
        (DataType::Watch, "register writes, and watches that resume where they last stopped"),
        (DataType::Revision, "register writes and deletes, and reads of the store's revision"),
    ];

    /// Returns the name used in campaigns.
    pub fn name(self) -> &'static str {
        match self {
            DataType::Cas => "cas",
            DataType::ListAppend => "list-append",
            DataType::Maelstrom(_) => "maelstrom",
            DataType::Bank => "bank",
            DataType::Queue => "queue",
            DataType::Lock => "lock",
            DataType::Watch => "watch",
            DataType::Revision => "revision",
        }
    }

    /// Returns the data type called `name`.
    pub fn named(name: &str) -> Option<DataType> {
        Self::ALL.iter().map(|(data, _)| *data).find(|data| data.name() == name)
    }

    /// Returns the checkers that apply to this data type.
    pub fn checkers(self) -> &'static [&'static str] {
        match self {
            DataType::Cas => &["linearizable"],
            DataType::ListAppend => &[
                "read-uncommitted",
                "read-committed",
                "read-atomic",
                "transactional-causal",
                "snapshot-isolation",
                "serializable",
                "strict-serializable",
            ],
            DataType::Maelstrom(maelstrom) => maelstrom.workload.checkers(),
            DataType::Bank => &["bank"],
            DataType::Queue => &["queue", "total-queue"],
            DataType::Lock => &["mutex"],
            DataType::Watch => &["watch"],
            DataType::Revision => &["monotonic-revisions"],
        }
    }

    /// Maps a planned read, write or delete to an operation. `keys` is the number of keys in use at
    /// a time.
    pub fn operation(self, action: &Action, keys: u32) -> DataOperation {
        let key = action.key().to_owned();
        let keyed = |f, value| DataOperation { f, key: Some(key.clone()), value };
        let written = match action {
            Action::Write { value, .. } => Some(*value),
            _ => None,
        };
        match (self, written) {
            (DataType::Maelstrom(maelstrom), _) => maelstrom.operation(action, keys),
            (DataType::Bank, _) => bank_operation(&key, keys, written),
            (DataType::Queue, Some(value)) => keyed("enqueue", number(value)),
            (DataType::Queue, None) if matches!(action, Action::Delete { .. }) => keyed("dequeue", Datum::Nil),
            // A queue workload has no planned reads except the final ones.
            (DataType::Queue, None) => keyed("drain", Datum::Nil),
            (DataType::Lock, Some(value)) => keyed("acquire", number(value)),
            (DataType::Lock | DataType::Cas, None) => keyed("read", Datum::Nil),
            (DataType::Revision, None) if matches!(action, Action::Delete { .. }) => keyed("delete", Datum::Nil),
            (DataType::Revision, None) => DataOperation { f: "revision", key: None, value: Datum::Nil },
            (DataType::Watch | DataType::Revision, Some(value)) => keyed("write", number(value)),
            (DataType::Watch, None) => keyed("final-watch", Datum::Nil),
            (DataType::Cas, Some(value)) => {
                let (hash, to) = (mix(value), number(value % CAS_VALUES));
                // A third of the changes are unconditional writes, so that a register cannot get
                // stuck.
                let (f, value) = match hash % 3 {
                    0 => ("write", to),
                    _ => ("cas", Datum::List(vec![number(hash / 3 % CAS_VALUES), to])),
                };
                keyed(f, value)
            }
            (DataType::ListAppend, written) => {
                let read = |key: String| Datum::List(vec![Datum::text("r"), Datum::text(&key), Datum::Nil]);
                let append = |key: String, value: u64| {
                    Datum::List(vec![Datum::text("append"), Datum::text(&key), number(value)])
                };
                let hash = mix(written.unwrap_or(0) ^ u64::from(keys) << 32);
                let others = neighbours(&key, keys, hash % LISTS_MAX);
                let mut all: Vec<Datum> = others.map(&read).collect();
                match written {
                    None => all.insert(0, read(key)),
                    // Put the append at a random position among the reads.
                    Some(value) => all.insert((hash / LISTS_MAX) as usize % (all.len() + 1), append(key, value)),
                }
                DataOperation { f: "txn", key: None, value: Datum::List(all) }
            }
        }
    }
}

impl DataSpec {
    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics in the same cases as [`RegisterSpec::generate`].
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        self.load.generate(nodes, load_ms, seed)
    }
}

/// Returns a read of all accounts, or a transfer from `key` to another account. The accounts that
/// are in use together form one bank, which is named after the first of them.
fn bank_operation(key: &str, keys: u32, written: Option<u64>) -> DataOperation {
    let mut accounts: Vec<String> = neighbours(key, keys, u64::from(keys)).chain([key.to_owned()]).collect();
    let value = match written {
        Some(value) => {
            let (to, amount) = (mix(value) % (accounts.len() as u64 - 1).max(1), 1 + value % TRANSFER_MAX);
            Datum::List(vec![Datum::text(key), Datum::text(&accounts[to as usize]), number(amount)])
        }
        None => {
            accounts.sort();
            Datum::List(accounts.iter().map(|account| Datum::text(account)).collect())
        }
    };
    let bank = accounts.iter().min_by_key(|account| (account.len(), account.as_str())).cloned();
    DataOperation { f: if written.is_some() { "transfer" } else { "read" }, key: bank, value }
}

/// Returns up to `count` keys that follow `key`, wrapping around within its generation of keys.
pub(crate) fn neighbours(key: &str, keys: u32, count: u64) -> impl Iterator<Item = String> {
    let number: u64 = key.trim_start_matches('k').parse().unwrap_or(0);
    let (generation, position) = (number / u64::from(keys), number % u64::from(keys));
    let count = count.min(u64::from(keys) - 1);
    (1..=count).map(move |step| format!("k{}", generation * u64::from(keys) + (position + step) % u64::from(keys)))
}

pub(crate) fn number(value: u64) -> Datum {
    Datum::Int(i64::try_from(value).unwrap_or(i64::MAX))
}

/// Scrambles a number with SplitMix64's finalizer, so that consecutive inputs give unrelated
/// results.
pub(crate) fn mix(number: u64) -> u64 {
    let number = (number ^ number >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ number >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ number >> 31
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(key: &str, value: u64) -> Action {
        Action::Write { key: key.to_owned(), value }
    }

    #[test]
    fn a_transaction_appends_its_value_once_and_reads_other_lists() {
        let operations = (1..200).map(|value| DataType::ListAppend.operation(&write("k4", value), 5));
        let texts: Vec<String> = operations.map(|operation| operation.value.to_string()).collect();
        for (value, text) in (1..).zip(&texts) {
            assert_eq!(text.matches(&format!(r#"["append" "k4" {value}]"#)).count(), 1, "{text}");
        }
        assert!(texts.iter().any(|text| text.contains(r#"["r" "k0" nil]"#)), "it goes around: {texts:?}");
        assert!(
            texts.iter().any(|text| text.starts_with(r#"[["append""#))
                && texts.iter().any(|t| t.starts_with(r#"[["r""#))
        );
        let read = DataType::ListAppend.operation(&Action::Read { key: "k1".to_owned() }, 5);
        assert!(read.value.to_string().starts_with(r#"[["r" "k1" nil]"#), "{}", read.value);
    }

    #[test]
    fn cas_workloads_mix_writes_and_compare_and_set() {
        let count = |f: &str| {
            let all = (1..300).map(|value| DataType::Cas.operation(&write("k0", value), 5));
            all.filter(|operation| operation.f == f).count()
        };
        assert!(count("write") > 50 && count("cas") > 100, "{} {}", count("write"), count("cas"));
    }

    #[test]
    fn money_stays_in_its_bank() {
        for keys in [1, 2, 5] {
            let accounts: Vec<String> = (keys..2 * keys).map(|key| format!("k{key}")).collect();
            let all = Datum::List(accounts.iter().map(|account| Datum::text(account)).collect());
            for account in &accounts {
                let read = DataType::Bank.operation(&Action::Read { key: account.clone() }, keys);
                assert_eq!((read.f, read.key.as_ref(), &read.value), ("read", accounts.first(), &all));
                for value in 1..50 {
                    let transfer = DataType::Bank.operation(&write(account, value), keys);
                    let Datum::List(parts) = &transfer.value else { panic!("{transfer:?}") };
                    assert_eq!((transfer.f, &transfer.key), ("transfer", &read.key));
                    assert_eq!(parts[0], Datum::text(account));
                    let to_another = keys == 1 || parts[1] != parts[0];
                    assert!(to_another && accounts.iter().any(|other| parts[1] == Datum::text(other)), "{transfer:?}");
                }
            }
        }
    }

    #[test]
    fn queues_are_filled_emptied_and_drained() {
        let function = |action| DataType::Queue.operation(&action, 5).f;
        let key = || "k1".to_owned();
        let all = [write("k1", 7), Action::Delete { key: key() }, Action::Read { key: key() }].map(function);
        assert_eq!(all, ["enqueue", "dequeue", "drain"]);
    }
}
