//! Workloads of data that other people's systems have, and our own nodes have not.
//!
//! Load, keys and nodes are those of a register workload ([`RegisterSpec`]): its reads, writes and deletes stand for the operations of the
//! data type, which follow from key and value alone. So a plan says what happens, and shrinks, as one of registers does.

use hearsay_checkers::record::Datum;
use serde::{Deserialize, Serialize};

use crate::{Action, GeneratedOperation, MaelstromSpec, RegisterSpec};

/// What is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DataType {
    /// Registers with few values, changed by writes and by compare-and-set.
    Cas,
    /// Lists, read and appended to by transactions over several of them.
    ListAppend,
    /// Accounts, between which money is transferred. They begin with nothing, and may be overdrawn.
    Bank,
    /// Queues: what goes in comes out once.
    Queue,
    /// Locks that one client holds at a time.
    Lock,
    /// Registers, and who watches them.
    Watch,
    /// Registers in a store that counts its changes.
    Revision,
    /// What nodes that speak Maelstrom's protocol keep.
    Maelstrom(MaelstromSpec),
}

/// Parameters of such a workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DataSpec {
    /// What is kept.
    pub data: DataType,
    /// Load and keys.
    pub load: RegisterSpec,
}

/// An operation in the words of Jepsen's histories.
#[derive(Clone, Debug, PartialEq)]
pub struct DataOperation {
    /// `read`, `write`, `cas`, `txn`, `transfer`, `enqueue`, `dequeue`, `drain`, `acquire`, `final-watch`, `delete`, `revision`.
    pub f: &'static str,
    /// What it is about, where that is one thing.
    pub key: Option<String>,
    /// Its argument.
    pub value: Datum,
}

/// Values of a register that is compared: few, so that a comparison often finds what it expects.
const CAS_VALUES: u64 = 5;
/// Most that is transferred at once.
const TRANSFER_MAX: u64 = 5;
/// Lists that one transaction touches at most.
const LISTS_MAX: u64 = 3;

impl DataType {
    /// All of them, with a sentence each.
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

    /// Its name in campaigns.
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

    /// The data type of that name.
    pub fn named(name: &str) -> Option<DataType> {
        Self::ALL.iter().map(|(data, _)| *data).find(|data| data.name() == name)
    }

    /// The checkers that can judge its history.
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

    /// What a planned read, write or delete stands for, among so many keys.
    pub fn operation(self, action: &Action, keys: u32) -> DataOperation {
        let key = action.key().to_owned();
        let of_key = |f, value| DataOperation { f, key: Some(key.clone()), value };
        let written = match action {
            Action::Write { value, .. } => Some(*value),
            _ => None,
        };
        match (self, written) {
            (DataType::Maelstrom(maelstrom), _) => maelstrom.operation(action, keys),
            (DataType::Bank, _) => bank(&key, keys, written),
            (DataType::Queue, Some(value)) => of_key("enqueue", number(value)),
            (DataType::Queue, None) if matches!(action, Action::Delete { .. }) => of_key("dequeue", Datum::Nil),
            // Only the last reads are planned as such.
            (DataType::Queue, None) => of_key("drain", Datum::Nil),
            (DataType::Lock, Some(value)) => of_key("acquire", number(value)),
            (DataType::Lock | DataType::Cas, None) => of_key("read", Datum::Nil),
            (DataType::Revision, None) if matches!(action, Action::Delete { .. }) => of_key("delete", Datum::Nil),
            (DataType::Revision, None) => DataOperation { f: "revision", key: None, value: Datum::Nil },
            (DataType::Watch | DataType::Revision, Some(value)) => of_key("write", number(value)),
            (DataType::Watch, None) => of_key("final-watch", Datum::Nil),
            (DataType::Cas, Some(value)) => {
                let (drawn, to) = (mix(value), number(value % CAS_VALUES));
                // Every third one writes whatever is there: without, a register could get stuck.
                let (f, value) = match drawn % 3 {
                    0 => ("write", to),
                    _ => ("cas", Datum::List(vec![number(drawn / 3 % CAS_VALUES), to])),
                };
                of_key(f, value)
            }
            (DataType::ListAppend, written) => {
                let read = |key: String| Datum::List(vec![Datum::text("r"), Datum::text(&key), Datum::Nil]);
                let append = |key: String, value: u64| {
                    Datum::List(vec![Datum::text("append"), Datum::text(&key), number(value)])
                };
                let drawn = mix(written.unwrap_or(0) ^ u64::from(keys) << 32);
                let others = neighbours(&key, keys, drawn % LISTS_MAX);
                let mut all: Vec<Datum> = others.map(&read).collect();
                match written {
                    None => all.insert(0, read(key)),
                    // Before, between or behind the reads.
                    Some(value) => all.insert((drawn / LISTS_MAX) as usize % (all.len() + 1), append(key, value)),
                }
                DataOperation { f: "txn", key: None, value: Datum::List(all) }
            }
        }
    }
}

impl DataSpec {
    /// All operations, by client, then time.
    ///
    /// # Panics
    /// As [`RegisterSpec::generate`].
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        self.load.generate(nodes, load_ms, seed)
    }
}

/// A read of all accounts, or a transfer from this one to another. Accounts that are in use together are one bank, named by the first.
fn bank(key: &str, keys: u32, written: Option<u64>) -> DataOperation {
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

/// So many keys behind this one.
pub(crate) fn neighbours(key: &str, keys: u32, count: u64) -> impl Iterator<Item = String> {
    let number: u64 = key.trim_start_matches('k').parse().unwrap_or(0);
    let (life, place) = (number / u64::from(keys), number % u64::from(keys));
    let count = count.min(u64::from(keys) - 1);
    (1..=count).map(move |step| format!("k{}", life * u64::from(keys) + (place + step) % u64::from(keys)))
}

pub(crate) fn number(value: u64) -> Datum {
    Datum::Int(i64::try_from(value).unwrap_or(i64::MAX))
}

/// Numbers that follow each other become ones that have nothing to do with each other (SplitMix64's finalizer).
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
    fn every_append_brings_its_value_once_and_touches_other_lists() {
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
    fn comparisons_and_writes_take_turns() {
        let of = |f: &str| {
            let all = (1..300).map(|value| DataType::Cas.operation(&write("k0", value), 5));
            all.filter(|operation| operation.f == f).count()
        };
        assert!(of("write") > 50 && of("cas") > 100, "{} {}", of("write"), of("cas"));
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
        let of = |action| DataType::Queue.operation(&action, 5).f;
        let key = || "k1".to_owned();
        let all = [write("k1", 7), Action::Delete { key: key() }, Action::Read { key: key() }].map(of);
        assert_eq!(all, ["enqueue", "dequeue", "drain"]);
    }
}
