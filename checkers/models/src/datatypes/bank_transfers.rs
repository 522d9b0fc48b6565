//! Checks that every balance of a bank includes the transfers that were acknowledged before its read.
//!
//! The transfers give bounds on the change of a balance since the start of the history, as the adds of
//! a counter do. Each read therefore implies a range for the initial balance of each account. The model
//! is violated if two of those ranges do not overlap.

use std::collections::BTreeMap;

use super::bank::{self, account_name, number, parse_reads, parties};
use crate::checker::context::Context;
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::{Inconclusive, Reason};
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `bank-transfers` model. Users must name it, because snapshot isolation allows stale reads.
pub(crate) const CHECKER: Checker = Checker {
    name: "bank-transfers",
    meaning: "Each balance includes all transfers that were acknowledged before its read began, and no transfer that \
              failed or began after the read.",
    source: "Kingsbury, Jepsen: checker/counter, applied to each account",
    domain: Domain::Data(|_| false, &bank::OPERATIONS),
    order: TimeOrder::Needed,
    properties: Properties { workloads: &["bank"], ..Properties::DEFAULT },
    check,
};

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    per_key::check_each_short_lived_key(CHECKER.name, history, context, |_| true, check_bank)
}

/// Positions in the history, each with the sum of the amounts up to it.
#[derive(Default)]
struct RunningSum(Vec<(u32, i128)>);

impl RunningSum {
    /// Replaces the amounts with their sums.
    fn accumulate(&mut self) {
        self.0.sort_unstable();
        for at in 1..self.0.len() {
            self.0[at].1 += self.0[at - 1].1;
        }
    }

    fn before(&self, position: u32) -> i128 {
        self.0[..self.0.partition_point(|(at, _)| *at < position)].last().map_or(0, |(_, sum)| *sum)
    }
}

/// The transfers that change an account in one direction.
#[derive(Default)]
struct Flow {
    begun: RunningSum,
    acknowledged: RunningSum,
}

/// The limit that one read puts on the initial balance of an account.
#[derive(Clone, Copy)]
struct Limit<'h> {
    initial: i128,
    balance: i128,
    read: PairedOperation<'h>,
}

#[derive(Default)]
struct Account<'h> {
    credits: Flow,
    debits: Flow,
    /// The tightest lower and upper limits so far.
    limits: Option<[Limit<'h>; 2]>,
}

impl<'h> Account<'h> {
    fn add(&mut self, transfer: &PairedOperation<'_>, change: i128) {
        let flow = if change > 0 { &mut self.credits } else { &mut self.debits };
        flow.begun.0.push((transfer.began, change));
        flow.acknowledged.0.extend(transfer.ended.map(|ended| (ended, change)));
    }

    /// Tightens the limits. If the read contradicts an earlier one, returns the limits of both and
    /// starts again, so that one lost transfer counts once.
    fn observe(&mut self, read: PairedOperation<'h>, balance: i128) -> Option<[Limit<'h>; 2]> {
        let ended = read.ended.unwrap_or(u32::MAX);
        let most = self.credits.begun.before(ended) + self.debits.acknowledged.before(read.began);
        let least = self.credits.acknowledged.before(read.began) + self.debits.begun.before(ended);
        let new @ [low, high] = [most, least].map(|change| Limit { initial: balance - change, balance, read });

        let [lower, upper] = self.limits.replace(new)?;
        if low.initial > upper.initial {
            return Some([upper, low]);
        }
        if high.initial < lower.initial {
            return Some([lower, high]);
        }
        let lower = if lower.initial > low.initial { lower } else { low };
        let upper = if upper.initial < high.initial { upper } else { high };
        self.limits = Some([lower, upper]);
        None
    }
}

/// Returns the accounts and the amount of a transfer.
fn parse_transfer(value: &Datum) -> Option<([&Datum; 2], i64)> {
    let amount = value.items().map_or_else(|| value.get("amount"), <[Datum]>::last)?;
    Some((parties(value)?, number(amount)?.try_into().ok()?))
}

/// Returns the accounts that transfers name.
fn accounts<'h>(transfers: &[&PairedOperation<'_>]) -> Result<BTreeMap<String, Account<'h>>, Inconclusive> {
    let mut accounts: BTreeMap<String, Account<'h>> = BTreeMap::new();
    for transfer in transfers {
        let parsed = parse_transfer(transfer.value()).or_else(|| parse_transfer(transfer.argument()));
        let Some(([from, to], amount)) = parsed else {
            let message = format!(
                "{} transferred {}, but the model expects a transfer such as {{:from 0, :to 1, :amount 5}} or [0 1 5].",
                capitalized(&per_key::operation_label(transfer)),
                transfer.argument()
            );
            return Err(Inconclusive::new(Reason::Malformed, message));
        };
        accounts.entry(account_name(from)).or_default().add(transfer, -i128::from(amount));
        accounts.entry(account_name(to)).or_default().add(transfer, amount.into());
    }
    for flow in accounts.values_mut().flat_map(|account| [&mut account.credits, &mut account.debits]) {
        flow.begun.accumulate();
        flow.acknowledged.accumulate();
    }
    Ok(accounts)
}

fn check_bank(operations: &[PairedOperation<'_>], mut verdict: Verdict) -> Verdict {
    let transfers: Vec<_> = operations
        .iter()
        .filter(|operation| operation.f() == "transfer" && operation.outcome != Outcome::Fail)
        .collect();
    let reads = match parse_reads(operations) {
        Ok(reads) => reads,
        Err(why) => return verdict.inconclusive(why),
    };
    let mut accounts = match accounts(&transfers) {
        Ok(accounts) => accounts,
        Err(why) => return verdict.inconclusive(why),
    };

    for (read, balances) in &reads {
        let mut conflict = None;
        for (account, balance) in balances.iter() {
            let Some(balance) = number(balance).and_then(|balance| i64::try_from(balance).ok()) else { continue };
            let found = accounts.entry(account_name(account)).or_default().observe(**read, balance.into());
            conflict = conflict.or(found.map(|limits| (account, limits)));
        }
        if let Some((account, limits)) = conflict {
            if verdict.violations == 0 {
                explain(account, limits, &mut verdict);
            }
            verdict.violations += 1;
        }
    }

    let first_end = reads.iter().filter_map(|(read, _)| read.ended).min().unwrap_or(u32::MAX);
    let last_start = reads.last().map_or(0, |(read, _)| read.began);
    let is_between_reads = |transfer: &&&PairedOperation<'_>| {
        transfer.began > first_end && transfer.ended.is_some_and(|end| end < last_start)
    };
    let checked = transfers.iter().filter(is_between_reads).count() as u64;
    verdict.count("reads", reads.len() as u64);
    verdict.count("transfers", checked);

    if verdict.violations > 0 {
        verdict.found(Kind::WrongBalance, verdict.violations);
        verdict.judgement = Judgement::Violated;
        return verdict;
    }
    if checked == 0 {
        return verdict.unknown(Reason::NothingToJudge, "No transfer was acknowledged between two reads.");
    }
    let reads = counted(reads.len() as u64, "read");
    let transfers = counted(checked, "acknowledged transfer");
    verdict.because(Judgement::Holds, format!("Checked {reads}: the balances agree with {transfers}."))
}

fn explain(account: &Datum, [earlier, later]: [Limit<'_>; 2], verdict: &mut Verdict) {
    for Limit { read, balance, .. } in [earlier, later] {
        verdict.involve(read.index());
        let reader = capitalized(&per_key::operation_label(&read));
        verdict.explanation.push(format!("{reader} read a balance of {balance} for account {account}."));
    }
    let excess = later.initial - earlier.initial;
    let bound = if excess > 0 { "at most" } else { "at least" };
    verdict.explanation.push(format!(
        "Given the first balance and the transfers, the second must be {bound} {}.",
        later.balance - excess
    ));
}
