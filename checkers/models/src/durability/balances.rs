//! Checks that the final balances of a bank are the result of all acknowledged transfers and of some
//! subset of the indeterminate ones. Accounts start at 0.
//!
//! Each balance must lie within the bounds that the indeterminate transfers allow. Finding the subset
//! is NP-hard, so that search has a budget. If the budget runs out, only the bounds apply.

use std::collections::{BTreeMap, BTreeSet};

use super::{Loss, final_read_label, is_acknowledged_before};
use crate::checker::read_results::is_read;
use crate::datatypes::bank::{account_name, balances, number};
use crate::verdict::kind::Kind;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::counted;

/// The maximum number of balances that the search may compute for one read.
const SEARCH_BUDGET: usize = 500_000;

/// The transfer of a non-negative amount between two different accounts, given by their indices.
#[derive(Clone, Copy)]
struct Transfer {
    from: usize,
    to: usize,
    amount: i128,
}

/// The facts about one account at the time of a read.
#[derive(Clone, Copy, Default)]
struct Account {
    read: i128,
    /// The balance that the acknowledged transfers give.
    acknowledged: i128,
    /// The sum of the indeterminate transfers out of the account.
    may_lose: i128,
    /// The sum of the indeterminate transfers into the account.
    may_gain: i128,
}

/// One read of a bank, and the transfers that can explain it.
#[derive(Default)]
struct Ledger {
    /// The index of each account, by its name.
    indices: BTreeMap<String, usize>,
    accounts: Vec<Account>,
    indeterminate: Vec<Transfer>,
}

/// Returns a loss for each bank that has an impossible final read.
pub(super) fn find_losses(operations: &[PairedOperation<'_>], final_reads: &[&PairedOperation<'_>]) -> Vec<Loss> {
    let mut banks: BTreeMap<Option<&Datum>, (Vec<_>, BTreeMap<_, _>)> = BTreeMap::new();
    for transfer in operations.iter().filter(|operation| operation.f() == "transfer") {
        banks.entry(transfer.key()).or_default().0.push(transfer);
    }
    for read in final_reads.iter().filter(|operation| is_read(operation.f())) {
        if let Some((_, reads)) = banks.get_mut(&read.key()) {
            reads.insert(read.invocation().node().map(|node| &**node), *read);
        }
    }

    let losses = banks.values().filter_map(|(transfers, reads)| {
        let wrong: Vec<_> =
            reads.values().filter_map(|read| Some((read, Ledger::of(transfers, read)?.contradiction(read)?))).collect();
        let is_recoverable = wrong.len() < reads.len();
        let (read, explanation) = wrong.into_iter().next()?;
        Some(Loss { kind: Kind::WrongBalance, count: 1, is_recoverable, explanation, operations: vec![read.index()] })
    });
    losses.collect()
}

impl Ledger {
    /// Returns `None` if a value cannot be parsed. An account that the read omits has the balance 0.
    fn of(transfers: &[&PairedOperation<'_>], read: &PairedOperation<'_>) -> Option<Ledger> {
        let mut ledger = Ledger::default();
        if !read.value().is_nil() {
            for (account, balance) in balances(read.value())?.iter().filter(|(_, balance)| !balance.is_nil()) {
                let at = ledger.index(account);
                ledger.accounts[at].read = number(balance)?;
            }
        }

        for transfer in transfers.iter().filter(|transfer| transfer.outcome != Outcome::Fail) {
            let [from, to, Datum::Int(amount @ 0..)] = transfer.argument().items()? else { return None };
            let from = ledger.index(from);
            let to = ledger.index(to);
            let amount = i128::from(*amount);
            if is_acknowledged_before(transfer, read) {
                ledger.accounts[from].acknowledged -= amount;
                ledger.accounts[to].acknowledged += amount;
            } else if from != to {
                ledger.accounts[from].may_lose += amount;
                ledger.accounts[to].may_gain += amount;
                ledger.indeterminate.push(Transfer { from, to, amount });
            }
        }

        // The search settles one account after another, which keeps its states few.
        ledger.indeterminate.sort_by_key(|transfer| (transfer.from.min(transfer.to), transfer.from.max(transfer.to)));
        Some(ledger)
    }

    fn index(&mut self, account: &Datum) -> usize {
        *self.indices.entry(account_name(account)).or_insert_with(|| {
            self.accounts.push(Account::default());
            self.accounts.len() - 1
        })
    }

    /// Explains why the transfers cannot have produced the read, if that can be shown.
    fn contradiction(&self, read: &PairedOperation<'_>) -> Option<Vec<String>> {
        let label = final_read_label(read);
        for (name, at) in &self.indices {
            let Account { read, acknowledged, may_lose, may_gain } = self.accounts[*at];
            let lowest = acknowledged - may_lose;
            let highest = acknowledged + may_gain;
            if (lowest..=highest).contains(&read) {
                continue;
            }

            let mut explanation =
                vec![format!("The acknowledged transfers leave account {name} with a balance of {acknowledged}.")];
            if lowest < highest {
                explanation.push(format!("The indeterminate transfers allow a balance from {lowest} to {highest}."));
            }
            explanation.push(format!("The {label} returned a balance of {read} for that account."));
            return Some(explanation);
        }

        (!self.may_have_subset()).then(|| {
            let indeterminate = counted(self.indeterminate.len() as u64, "indeterminate transfer");
            vec![
                format!("The {label} returned {}.", read.value()),
                format!(
                    "The acknowledged transfers do not give these balances with any subset of the {indeterminate}."
                ),
            ]
        })
    }

    /// Returns false if no subset of the indeterminate transfers explains the read. Every balance must
    /// be within its bounds.
    fn may_have_subset(&self) -> bool {
        // A state has, for each account, the amount that the remaining transfers must still add.
        let unexplained: Vec<i128> = self.accounts.iter().map(|account| account.read - account.acknowledged).collect();
        let mut states = BTreeSet::from_iter([unexplained]);
        let mut remaining = self.accounts.clone();
        let mut cost = 0;

        for &Transfer { from, to, amount } in &self.indeterminate {
            cost += states.len() * remaining.len();
            if cost > SEARCH_BUDGET {
                return true;
            }

            remaining[from].may_lose -= amount;
            remaining[to].may_gain -= amount;
            let is_within_bounds = |state: &Vec<i128>| {
                [from, to].into_iter().all(|at| (-remaining[at].may_lose..=remaining[at].may_gain).contains(&state[at]))
            };
            let successors = states.into_iter().flat_map(|skipped| {
                let mut applied = skipped.clone();
                applied[from] += amount;
                applied[to] -= amount;
                [skipped, applied]
            });
            states = successors.filter(is_within_bounds).collect();
        }
        !states.is_empty()
    }
}
