//! The `bank` workload: transfers between accounts, and reads of all balances.
//!
//! The accounts that are in use together form one bank, which is named after the first of them.

use hearsay_checkers::record::Datum;
use hearsay_yaml::{KeySpec, key};

use super::DataType;
use super::definition::{DataOperation, DataSpec, Definition, no_calls, read_key};
use super::values::{list, neighbours, number, scramble, written};
use crate::contention::{KeyPool, by_time};
use crate::keys::{ISOLATION, READ, WEIGHT};
use crate::register::{key_name, key_number};
use crate::{Action, GeneratedOperation, mix_key, workload_keys};

pub(super) const WORKLOAD: Definition = Definition {
    data: DataType::Bank,
    summary: "transfers between accounts, and reads of all balances at once",
    section: KeySpec::alternative(
        "bank",
        KEYS,
        "Clients transfer money between accounts and read all balances. Requires a subject.",
    ),
    mix_names: ["read", "transfer", ""],
    data_name: "bank",
    checkers: &["bank"],
    generate,
    allows_call: no_calls,
    operation,
    final_read: read_key,
    probe,
};

const KEYS: &[KeySpec] = workload_keys![MIX, TRANSFERS_PER_BANK, ISOLATION];
const MIX: KeySpec =
    mix_key!(&[READ, key!("transfer", WEIGHT, default "0", "The weight of transfers.")], "{read: 20, transfer: 80}");
const TRANSFERS_PER_BANK: KeySpec = key!("writes_per_key", crate::keys::WRITE_COUNT, default "100",
    "The number of planned transfers after which new accounts replace all accounts. With 0, there is no limit.");

/// The maximum amount of a transfer.
const TRANSFER_MAX: u64 = 5;

/// Retires the accounts of a bank together. An indeterminate transfer then makes only the final
/// balances of its own bank uncertain.
fn generate(spec: &DataSpec, operations: &mut [GeneratedOperation], _seed: u64) {
    let mut pool = KeyPool::new(&spec.load);
    for operation in by_time(operations) {
        let first_account = pool.access(0, operation.at_ms, written(&operation.action).is_some());
        if let Action::Read { key } | Action::Write { key, .. } = &mut operation.action {
            *key = key_name(first_account + key_number(key) % u64::from(spec.load.keys));
        }
    }
}

/// Returns a read of all accounts, or a transfer from the action's key to another account.
fn operation(_: DataType, action: &Action, keys: u32) -> DataOperation {
    let key = action.key();
    let written = written(action);
    let mut accounts: Vec<String> = neighbours(key, keys, u64::from(keys)).chain([key.to_owned()]).collect();
    let value = match written {
        Some(value) => {
            let to = scramble(value) % (accounts.len() as u64 - 1).max(1);
            let amount = 1 + value % TRANSFER_MAX;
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

fn probe(key: &str, amount: Option<u64>) -> DataOperation {
    let Some(amount) = amount else { return DataOperation::keyed("read", key, list([Datum::text(key)])) };
    let source = Datum::text(&format!("{key}-other"));
    DataOperation::keyed("transfer", key, list([source, Datum::text(key), number(amount)]))
}
