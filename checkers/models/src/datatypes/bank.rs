//! Checks that transfers between accounts preserve the total (Jepsen's `tests.bank`).
//!
//! Every successful read returns all balances, in one of the forms that [`balances`] accepts. It
//! must not contain an unknown account or a missing balance, its total must not change, and no
//! balance may be negative unless the options or Hearsay's own workload allow it. The total comes from
//! [`crate::DataOptions`], or else from the first read, which the verdict lists as an assumption.
//!
//! The known accounts are those of the first read and those that transfers name, because some
//! databases store no row for an empty account. The verdict is unknown if there is nothing to
//! compare, or if a balance is not an integer.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use crate::checker::context::Context;
use crate::checker::read_results::{is_read, is_write, results};
use crate::checker::shape::Shape;
use crate::checker::vocabulary::{Conflict, Operations, Signature, Vocabulary, has_invocation};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Properties, RefutedBy, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::options::DataOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::ignorable::is_acknowledgement;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `bank` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "bank",
    meaning: "Transfers never change the total of all balances, and no balance is negative unless the workload allows it.",
    source: "Kingsbury, Jepsen: tests.bank",
    domain: Domain::Data(applies, &OPERATIONS),
    order: TimeOrder::Known { in_sessions: None },
    properties: Properties { reads_nil_as_empty: true, refuted_by: RefutedBy::Nothing, ..Properties::DEFAULT },
    check,
};

/// The operations that the model understands.
pub(crate) static OPERATIONS: Vocabulary = Vocabulary { conflicts, ..Vocabulary::of(SIGNATURES) };

const SIGNATURES: &[Signature] = &[
    Signature::any(names_accounts),
    // Accept any result here, because `check_key` gives a better message for a result that is not a
    // list of balances.
    Signature { matches: |op| is_read(op.f()), argument: Shape::Nothing, result: Shape::Any },
    Signature {
        matches: |op| op.f() == "transfer",
        argument: Shape::Any,
        result: Shape::Custom("an acknowledgment or a description of the transfer", |value, operation| {
            is_acknowledgement(value, operation) || (value.get("amount").is_some() && parties(value).is_some())
        }),
    },
];

/// Whether the operation is a read that lists the accounts to return.
fn names_accounts(operation: &PairedOperation<'_>) -> bool {
    is_read(operation.f())
        && has_invocation(operation)
        && operation.argument().items().is_some_and(|accounts| accounts.iter().any(|account| !account.is_nil()))
}

/// Finds reads that list other accounts than the first such read of their bank. Their totals are
/// not comparable.
fn conflicts(operations: Operations<'_>) -> Vec<Conflict> {
    let operations = &Vec::from_iter(operations.iter());
    if !operations.iter().any(names_accounts) {
        return Vec::new();
    }
    let mut accounts: BTreeMap<Option<&Datum>, &Datum> = BTreeMap::new();
    let reads = operations
        .iter()
        .enumerate()
        .filter(|(_, operation)| is_read(operation.f()) && operation.is_ok() && has_invocation(operation));
    let mut found = Vec::new();
    for (at, read) in reads {
        if *accounts.entry(read.key()).or_insert(read.argument()) != read.argument() {
            found.push((
                at,
                "it asks for other accounts than the first read, and the model expects reads of all accounts",
            ));
        }
    }
    found
}

/// Returns the two accounts of a transfer: `{:from 0, :to 1, :amount 5}` or `[0 1 5]`.
pub(crate) fn parties(transfer: &Datum) -> Option<[&Datum; 2]> {
    match transfer.items() {
        Some([from, to, _]) => Some([from, to]),
        _ => Some([transfer.get("from")?, transfer.get("to")?]),
    }
}

/// Returns the name of an account as text, because JSON writes the number 3 as "3" when it is the
/// key of a map.
pub(crate) fn account_name(account: &Datum) -> String {
    account.as_name().map_or_else(|| account.to_string(), str::to_owned)
}

/// Whether clients make transfers, or only read maps of balances.
fn applies(workload: &Workload<'_>) -> bool {
    let balances = || results(workload.history);
    let is_read_only = workload.has_any(is_read) && !workload.has_any(is_write);
    workload.has("transfer") || (is_read_only && balances().next().is_some() && balances().all(are_named_balances))
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    per_key::check_each_short_lived_key(
        CHECKER.name,
        history,
        context,
        has_no_unread_transfers,
        |operations, verdict| check_key(operations, verdict, &context.options.data),
    )
}

/// Whether a bank was read, or has no acknowledged transfer that a read would have had to confirm.
fn has_no_unread_transfers(operations: &[PairedOperation<'_>]) -> bool {
    let succeeded = || operations.iter().filter(|operation| operation.is_ok());
    succeeded().any(|operation| is_read(operation.f()) && !operation.value().is_nil())
        || succeeded().all(|operation| operation.f() != "transfer")
}

/// The kinds of violation, in order of priority. `check_key` refers to them by index.
const KINDS: [Kind; 4] = [Kind::UnexpectedAccount, Kind::MissingBalance, Kind::WrongTotal, Kind::NegativeBalance];

/// Accounts and their balances, sorted by account.
pub(super) type Balances<'r> = Cow<'r, [(Datum, Datum)]>;

/// Parses a read's result as balances. It accepts a map (`{0 10, 1 10}`), a vector indexed by
/// account (`[10 10]`), pairs (`[[0 10] [1 10]]`) and rows (`[{:id 0, :balance 10} ..]`).
pub(crate) fn balances(value: &Datum) -> Option<Balances<'_>> {
    if let Some(entries) = value.entries() {
        return Some(Cow::Borrowed(entries));
    }
    let items = value.items()?;
    let is_balance = |item: &Datum| item.is_nil() || number(item).is_some() || matches!(item, Datum::Float(_));
    let mut all: Vec<(Datum, Datum)> = if items.iter().all(is_balance) {
        // A set of numbers names no accounts.
        value.untagged().as_list()?;
        (0..).zip(items).map(|(account, balance)| (Datum::Int(account), balance.clone())).collect()
    } else {
        items.iter().map(row).collect::<Option<_>>()?
    };
    all.sort_by(Ord::cmp);
    Some(Cow::Owned(all))
}

/// Parses `[account balance]`, or a map with both fields.
fn row(item: &Datum) -> Option<(Datum, Datum)> {
    if let Some([account, balance]) = item.as_list() {
        return Some((account.clone(), balance.clone()));
    }
    let any = |names: &[&str]| names.iter().find_map(|name| item.get(name)).cloned();
    Some((any(&["account", "id", "name", "acct"])?, any(&["balance", "amount", "value"])?))
}

/// Parses an integer in any numeric notation.
pub(crate) fn number(balance: &Datum) -> Option<i128> {
    match balance {
        Datum::Int(number) => Some(i128::from(*number)),
        Datum::Exact(text) => text.trim_end_matches(['N', 'M']).parse().ok(),
        Datum::Float(number) if number.fract() == 0.0 && number.abs() < 1e15 => Some(*number as i128),
        _ => None,
    }
}

/// Whether the value is a map from accounts to balances.
pub(crate) fn are_named_balances(value: &Datum) -> bool {
    let is_balance = |(_, balance): &(Datum, Datum)| balance.is_nil() || number(balance).is_some();
    value.entries().is_some_and(|entries| !entries.is_empty() && entries.iter().all(is_balance))
}

/// Checks every successful read of one bank against the expected accounts and total.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict, options: &DataOptions) -> Verdict {
    let reads = match parse_reads(operations) {
        Ok(reads) => reads,
        Err(why) => return verdict.inconclusive(why),
    };
    let Some((first, accounts)) = reads.first() else {
        return verdict.unknown(Reason::NothingToJudge, "No read of the accounts succeeded.");
    };

    let total_of = |entries: &[(Datum, Datum)]| entries.iter().filter_map(|(_, balance)| number(balance)).sum::<i128>();
    let total: i128 = options.bank_total.map_or_else(|| total_of(accounts), i128::from);
    if options.bank_total.is_none() {
        let read = first.index();
        let assumption = format!(
            "The correct total is {total}, the sum of the {} accounts in the first read ({read}).",
            accounts.len()
        );
        verdict.assumptions.push(assumption);
    }

    // Hearsay's own workload names the accounts in each read, and starts them at 0.
    let is_own_workload = options.bank_total.is_none()
        && total == 0
        && first.argument().items().is_some_and(|named| named.first().and_then(Datum::as_name).is_some());
    if is_own_workload {
        verdict.assumptions.push("Balances may be negative, because all accounts start at 0.".to_owned());
    }
    let allows_negative = options.bank_negative_balances || is_own_workload;
    let (named, names_all) = transfer_accounts(operations);

    let mut counts = [0_u64; 4];
    let mut first_violation: Option<(usize, String)> = None;
    for (read, entries) in &reads {
        let is_known = |(account, balance): &&(Datum, Datum)| {
            accounts.binary_search_by(|(known, _)| known.cmp(account)).is_ok()
                || !names_all
                || named.contains(&account_name(account))
                || (number(balance) == Some(0) && !named.is_empty())
        };
        let unexpected: Vec<&Datum> =
            entries.iter().filter(|entry| !is_known(entry)).map(|(account, _)| account).collect();
        let missing: Vec<&Datum> =
            entries.iter().filter(|(_, balance)| balance.is_nil()).map(|(account, _)| account).collect();
        let negative: Vec<&(Datum, Datum)> =
            entries.iter().filter(|(_, balance)| number(balance).is_some_and(|balance| balance < 0)).collect();
        let sum: i128 = total_of(entries);
        let who = || capitalized(&per_key::operation_label(read));

        // As in Jepsen, report only the first problem that applies.
        let found = if !unexpected.is_empty() {
            (
                0,
                format!(
                    "{} read account {}, which neither the first read nor any transfer names.",
                    who(),
                    per_key::abbreviated_list(unexpected)
                ),
            )
        } else if !missing.is_empty() {
            (1, format!("{} read no balance for account {}.", who(), per_key::abbreviated_list(missing)))
        } else if sum != total {
            (2, format!("{} read a total of {sum}, but the total must be {total}.", who()))
        } else if !allows_negative && let Some((account, balance)) = negative.first() {
            (3, format!("{} read a balance of {balance} for account {account}.", who()))
        } else {
            continue;
        };
        counts[found.0] += 1;
        if first_violation.is_none() {
            verdict.involve(read.index());
            first_violation = Some(found);
        }
    }

    let count = |f: &str, outcome| {
        operations.iter().filter(|operation| operation.f() == f && operation.outcome == outcome).count() as u64
    };
    verdict.count("reads", reads.len() as u64);
    verdict.count("accounts", accounts.len() as u64);
    verdict.measure("total", total as f64);
    verdict.count("transfers", count("transfer", Outcome::Ok));
    verdict.count("transfers_indeterminate", count("transfer", Outcome::Info));

    verdict.violations = counts.iter().sum();
    if let Some((kind, first_violation)) = first_violation {
        record_kinds(kind, counts, &mut verdict);
        if kind == 2 && options.bank_total.is_none() {
            verdict.involve(first.index());
            verdict
                .explanation
                .push(format!("{} read a total of {total}.", capitalized(&per_key::operation_label(first))));
        }
        return verdict.because(Judgement::Violated, first_violation);
    }

    if reads.len() < 2 && options.bank_total.is_none() {
        return verdict.unknown(
            Reason::NothingToJudge,
            "The accounts were read only once, so there is no total to compare with.",
        );
    }
    let reads = counted(reads.len() as u64, "read");
    verdict.because(Judgement::Holds, format!("Checked {reads}: each has a total of {total}."))
}

/// Records the count of each kind of violation, starting with the kind at the index `first`.
fn record_kinds(first: usize, counts: [u64; 4], verdict: &mut Verdict) {
    verdict.found(KINDS[first], counts[first]);
    for (kind, count) in KINDS.iter().zip(counts) {
        if count > 0 && !verdict.has(*kind) {
            verdict.found(*kind, count);
        }
    }
}

/// Returns the successful reads with their balances. The error describes a malformed read.
pub(super) fn parse_reads<'o, 'r>(
    operations: &'o [PairedOperation<'r>],
) -> Result<Vec<(&'o PairedOperation<'r>, Balances<'o>)>, Inconclusive> {
    let ok_reads = operations.iter().filter(|operation| is_read(operation.f()) && operation.is_ok());
    let mut reads: Vec<(&PairedOperation<'_>, Balances<'_>)> = Vec::new();
    for read in ok_reads {
        if read.value().is_nil() {
            // The accounts may not exist yet. After a read has returned them, they must not vanish.
            if reads.first().is_some_and(|(first, _)| first.ended < Some(read.began)) {
                reads.push((read, Cow::Borrowed(&[])));
            }
            continue;
        }

        let Some(balances) = balances(read.value()) else {
            let reason = format!(
                "{} read {}, but the model expects balances such as {{0 10, 1 10}}, [10 10] or [[0 10] [1 10]].",
                capitalized(&per_key::operation_label(read)),
                read.value()
            );
            return Err(Inconclusive::new(Reason::Malformed, reason));
        };
        if let Some((account, balance)) =
            balances.iter().find(|(_, balance)| !balance.is_nil() && number(balance).is_none())
        {
            let who = capitalized(&per_key::operation_label(read));
            let reason = format!("{who} read {balance} for account {account}, which is not an integer.");
            return Err(Inconclusive::new(Reason::Malformed, reason));
        }
        reads.push((read, balances));
    }
    Ok(reads)
}

/// Returns the accounts that transfers name, and whether every transfer names its accounts.
fn transfer_accounts(operations: &[PairedOperation<'_>]) -> (BTreeSet<String>, bool) {
    let transfers =
        || operations.iter().filter(|transfer| transfer.f() == "transfer" && transfer.outcome != Outcome::Fail);
    let named = transfers().flat_map(|transfer| [transfer.argument(), transfer.value()]).filter_map(parties).flatten();
    let named: BTreeSet<String> = named.collect::<BTreeSet<_>>().into_iter().map(account_name).collect();
    // If a transfer does not name its accounts, it may have opened any account.
    let names_all =
        transfers().all(|transfer| parties(transfer.argument()).or_else(|| parties(transfer.value())).is_some());
    (named, names_all)
}
