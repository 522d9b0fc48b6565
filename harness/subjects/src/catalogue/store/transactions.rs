//! Optimistic multi-version transactions over lists, registers and accounts.
//!
//! A transaction reads from a snapshot and buffers its writes. It aborts if it has writes and a row
//! that it used has changed. Most flaws omit one part of this protocol.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::node::{Node, Reply};
use super::storage::{Version, appended, integer, items};
use super::{Flaw, LAG_MS};
use crate::request::Request;

/// Executes a transaction over lists or registers.
pub(super) async fn txn(node: Node<'_>, request: &Request) -> Reply {
    let mut transaction = Transaction::begin(node, request);
    let mut results = Vec::new();

    for step in items(&request.value) {
        let f = step[0].as_str().unwrap();
        let key = step[1].as_str().unwrap();
        let mut result = step.clone();
        match f {
            "r" if request.data == "list" => result[2] = items(&transaction.read(key)).into(),
            "r" => result[2] = transaction.read(key),
            "append" => transaction.write(key, Change::Append(&step[2])),
            _ => transaction.write(key, Change::Set(&step[2])),
        }
        results.push(result);
        node.store.step().await;
    }

    transaction.commit().await?;
    Ok(results.into())
}

/// Executes a transfer, or a read of all balances.
pub(super) async fn bank(node: Node<'_>, request: &Request) -> Reply {
    let mut transaction = Transaction::begin(node, request);
    let accounts: Vec<&str> = items(&request.value).iter().filter_map(Value::as_str).collect();
    let mut balances = json!({});

    if request.f == "transfer" {
        let amount = integer(&request.value[2]);
        for (account, change) in [(accounts[0], -amount), (accounts[1], amount)] {
            transaction.write(account, Change::Add(change));
            node.store.step().await;
        }
    } else {
        for account in accounts {
            balances[account] = integer(&transaction.read(account)).into();
            node.store.step().await;
        }
    }

    transaction.commit().await?;
    Ok(balances)
}

#[derive(Clone, Copy)]
enum Change<'a> {
    Set(&'a Value),
    Append(&'a Value),
    Add(i64),
}

impl Change<'_> {
    fn apply(self, row: &Value) -> Value {
        match self {
            Change::Set(value) => value.clone(),
            Change::Append(element) => appended(row, element),
            Change::Add(amount) => (integer(row) + amount).into(),
        }
    }
}

struct Transaction<'a> {
    node: Node<'a>,
    is_read_only: bool,
    snapshot: u64,
    began_ms: u64,
    /// The revision of each row that was read.
    reads: BTreeMap<&'a str, u64>,
    /// The replaced revision and the new value of each row that was written.
    writes: BTreeMap<&'a str, (u64, Value)>,
    changes: Vec<(&'a str, Change<'a>)>,
}

impl<'a> Transaction<'a> {
    fn begin(node: Node<'a>, request: &Request) -> Transaction<'a> {
        Transaction {
            node,
            is_read_only: request.is_read(),
            snapshot: node.storage().revision,
            began_ms: node.store.now_ms(),
            reads: BTreeMap::new(),
            writes: BTreeMap::new(),
            changes: Vec::new(),
        }
    }

    fn sees(&self, version: &Version) -> bool {
        let is_in_snapshot = version.revision <= self.snapshot;

        match self.node.store.flaw {
            Some(Flaw::ReadCommitted | Flaw::NoTransactions) => true,
            Some(Flaw::ReadOnlyWithoutSnapshot) if self.is_read_only => true,
            Some(Flaw::ParallelSnapshots) => {
                is_in_snapshot && (version.node == self.node.index || version.time_ms + LAG_MS <= self.began_ms)
            }
            _ => is_in_snapshot && (!self.is_read_only || self.node.has_replicated(version, self.began_ms)),
        }
    }

    fn read(&mut self, key: &'a str) -> Value {
        if let Some((_, own)) = self.writes.get(key)
            && !self.node.has(Flaw::IgnoresOwnWrites)
        {
            return own.clone();
        }

        let storage = self.node.storage();
        if let Some(uncommitted) = storage.intents.get(key) {
            return uncommitted.clone();
        }

        let version = storage.latest_visible(key, |version| self.sees(version));
        self.reads.insert(key, version.revision);
        Value::clone(&version.value)
    }

    fn write(&mut self, key: &'a str, change: Change<'a>) {
        if self.node.has(Flaw::NoTransactions) {
            return self.apply_to_latest(&[(key, change)]);
        }

        let mut storage = self.node.storage();
        let base =
            storage.latest_visible(key, |version| self.node.has(Flaw::WritesBypassSnapshot) || self.sees(version));
        let (_, value) = self.writes.entry(key).or_insert_with(|| (base.revision, Value::clone(&base.value)));
        *value = change.apply(value);
        self.changes.push((key, change));

        if self.node.has(Flaw::DirtyReads) {
            storage.intents.insert(key.to_owned(), value.clone());
        }
    }

    fn has_conflict(&self) -> bool {
        let storage = self.node.storage();
        let has_changed = |key: &str, revision: u64| storage.latest(key).revision != revision;
        let has_write_conflict = self.writes.iter().any(|(key, (revision, _))| has_changed(key, *revision));
        let mut stale_reads = self.reads.iter().filter(|(key, revision)| has_changed(key, **revision));

        match self.node.store.flaw {
            Some(Flaw::NoValidation) => false,
            Some(
                Flaw::SnapshotIsolation | Flaw::ReadCommitted | Flaw::ParallelSnapshots | Flaw::WritesBypassSnapshot,
            ) => has_write_conflict,
            Some(Flaw::AbsentRowsNotValidated) => has_write_conflict || stale_reads.any(|(_, revision)| *revision > 0),
            _ => has_write_conflict || stale_reads.next().is_some(),
        }
    }

    async fn commit(self) -> Result<(), &'static str> {
        if self.writes.is_empty() {
            return Ok(());
        }
        self.node.storage().intents.retain(|key, _| !self.writes.contains_key(key.as_str()));

        if self.has_conflict() && !self.node.has(Flaw::ReappliesOnConflict) {
            if self.node.has(Flaw::NoRollback) {
                self.apply_to_latest(&self.changes);
            }
            return Err("serialization failure");
        }

        match self.node.store.flaw {
            Some(Flaw::DiscardsWrites) => {}
            Some(Flaw::FirstWriteOnly) => self.apply_to_latest(&self.changes[..1]),
            Some(Flaw::ReappliesOnConflict) => self.apply_to_latest(&self.changes),
            Some(Flaw::PublishesRowByRow) => {
                for row in self.writes.keys() {
                    let changes: Vec<_> = self.changes.iter().copied().filter(|(key, _)| key == row).collect();
                    self.apply_to_latest(&changes);
                    self.node.store.step().await;
                }
            }
            _ => {
                for (key, (_, value)) in self.writes {
                    self.node.put(key, value);
                }
            }
        }
        Ok(())
    }

    fn apply_to_latest(&self, changes: &[(&str, Change<'_>)]) {
        for (key, change) in changes {
            let latest = self.node.storage().latest(key);
            self.node.put(key, change.apply(&latest.value));
        }
    }
}
