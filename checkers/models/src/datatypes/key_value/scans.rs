//! Checks range scans that run concurrently with writes and deletes. A scan must omit no key, and
//! return only values that a read of each key could have returned (short-read protection; Petrov,
//! *Database Internals*, 2019, chapter 12).
//!
//! A scan has a prefix and a row limit, and returns rows in byte order of their keys. A scan that
//! returns fewer rows than the limit covers its entire range. Otherwise it covers the range up to
//! its last row. The violations are:
//!
//! - *Missing*: a write was acknowledged before the scan began, and every delete is definitely
//!   older than that write or began after the scan ended.
//! - *Resurrected*: a delete that began after the value's write ended was acknowledged before the
//!   scan began.
//! - *Stale*: the same is true of another write.
//! - *Unwritten*: no client had written the value.
//! - Rows that are out of order, repeated, outside the range or beyond the limit.
//!
//! A `delete-range` is a delete of each key from its own key up to and including its value.
//!
//! The model relies on the real-time order of changes (writes and deletes), which it takes from the
//! order of the recording. A store with *siblings* retains concurrent values of a key, so an older
//! value may survive a newer change. A row may list several siblings. If a client program manages
//! the contexts, the history shows which siblings are replaced or missing. Otherwise only missing
//! rows are violations.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::key_changes::{Change, KeyChanges};
use super::scanned_siblings::{Replacements, siblings_of};
use crate::checker::read_results::is_read;
use crate::checker::semantics::Semantics;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `scans` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "scans",
    meaning: "A range scan returns its rows in key order, omits no key in its range up to its row limit, and \
        returns only values that a read of each key could have returned during the scan.",
    source: "Petrov, Database Internals, 2019, chapter 12 (short-read protection); Lamport, On interprocess communication, 1986",
    domain: Domain::Data(|workload| workload.has("scan"), &OPERATIONS),
    order: TimeOrder::Needed,
    properties: Properties { counts: &[("scans", "wrong-scan")], ..Properties::DEFAULT },
    check: |history, context| check(history, context.options, &Semantics::default()),
};

const DELETE_RANGE: &str = "delete-range";

static OPERATIONS: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    matches!(op.f(), "scan" | "write" | "delete" | DELETE_RANGE) || is_read(op.f())
})]);

/// A violation: its kind, the scan, and the change that the scan contradicts.
struct Violation<'o, 'r> {
    kind: Kind,
    scan: &'o PairedOperation<'r>,
    change: Option<&'o PairedOperation<'r>>,
    /// A clause that describes what the scan returned.
    description: String,
}

/// Groups the changes by key, and checks every successful scan against the keys in its range.
pub(crate) fn check(history: &History<'_>, options: &CheckOptions, semantics: &Semantics) -> Verdict {
    let mut verdict = Verdict::new(CHECKER.name);
    if !options.real_time_writes && !options.siblings {
        let reason = "This model needs writes to be ordered by real time, but `real_time_writes` is off (for \
            example, because node clocks are skewed).";
        return verdict.unknown(Reason::NotApplicable, reason);
    }

    let operations = match per_key::all_operations(history) {
        Ok(operations) => operations,
        Err(why) => return verdict.inconclusive(why),
    };
    if !options.siblings {
        verdict
            .assumptions
            .push("A write that was acknowledged before another write began is the older of the two.".to_owned());
    }

    if let Some(delete) = operations.iter().find(|it| it.f() == DELETE_RANGE && deleted_range(it).is_none()) {
        let label = capitalized(&per_key::operation_label(delete));
        let reason = format!("{label} needs the first key of its range as its key, and the last key as its value.");
        return verdict.unknown(Reason::Malformed, reason);
    }

    let changes_by_key = group_changes_by_key(&operations);
    let scans = operations.iter().filter(|operation| operation.f() == "scan" && operation.is_ok());
    let mut checked = 0_u64;
    let mut row_count = 0_u64;
    let mut absent = 0_u64;
    let mut scans_at_limit = 0_u64;
    let mut violations = Vec::new();
    let replacements = if options.siblings { Replacements::find(&operations, semantics) } else { None };
    let mut has_deleted_row = false;
    for scan in scans {
        let (Some(prefix), Some(rows)) = (scan.key().and_then(Datum::as_name), parse_rows(scan)) else {
            let reason = format!(
                "{} returned {}, but this model expects a scan to have a key prefix and to return a list of [key \
                 value] rows.",
                capitalized(&per_key::operation_label(scan)),
                scan.value()
            );
            return verdict.unknown(Reason::Malformed, reason);
        };

        let limit = scan.argument().as_int().and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX);
        checked += 1;
        scans_at_limit += u64::from(rows.len() >= limit);
        violations.extend(check_row_structure(scan, prefix, limit, &rows));

        let last_key = if rows.len() >= limit { rows.last().map(|(key, _)| *key) } else { None };
        let in_range = changes_by_key.range(prefix..).take_while(|(key, _)| key.starts_with(prefix));
        let in_range = in_range.filter(|(key, _)| limit > 0 && last_key.is_none_or(|last_key| **key <= last_key));
        let returned: BTreeMap<&str, &Datum> = rows.iter().copied().collect();
        for (key, changes) in in_range {
            let ended = scan.ended.expect("a successful scan has ended");
            let values = returned.get(key).map(|&value| match options.siblings {
                true => siblings_of(value),
                false => std::slice::from_ref(value),
            });
            let earlier = violations.len();
            match values {
                Some(values) => {
                    let check = |value| check_row_value(scan, key, value, changes, ended, options.siblings);
                    violations.extend(values.iter().find_map(check));
                }
                None => {
                    absent += u64::from(!changes.all.is_empty());
                    let is_removed = |value| match &replacements {
                        Some(replacements) => replacements.replacement(key, value, scan).is_some(),
                        None => check_row_value(scan, key, value, changes, ended, options.siblings)
                            .is_some_and(|violation| violation.change.is_some()),
                    };
                    has_deleted_row =
                        has_deleted_row || changes.all.iter().rev().find_map(|it| it.value).is_some_and(is_removed);
                    violations.extend(changes.surviving_write(scan.began, ended).map(|write| Violation {
                        kind: Kind::Missing,
                        scan,
                        change: Some(write.operation),
                        description: format!("did not return {key}, although no delete could have removed it"),
                    }));
                }
            }
            if violations.len() == earlier
                && let Some(replacements) = replacements.as_ref()
            {
                violations.extend(check_siblings(scan, key, values.unwrap_or_default(), &changes.all, replacements));
            }
        }

        row_count += returned.len() as u64;
        violations.extend(rows.iter().filter(|(key, _)| !changes_by_key.contains_key(key)).map(|(key, value)| {
            Violation {
                kind: Kind::Unwritten,
                scan,
                change: None,
                description: format!("returned {key} = {value}, but no client wrote {key}"),
            }
        }));
    }

    verdict.count("scans", checked);
    verdict.count("scans_up_to_limit", scans_at_limit);
    verdict.count("rows", row_count);
    verdict.count("rows_away", absent);

    verdict.violations = violations.len() as u64;
    if !violations.is_empty() {
        report_violations(&violations, &mut verdict);
        return verdict;
    }

    if row_count == 0 && !has_deleted_row {
        return verdict.unknown(
            Reason::NothingToJudge,
            format!("{} returned no rows, so there is nothing to check.", capitalized(&counted(checked, "scan"))),
        );
    }

    let is_order_known = !options.siblings || replacements.is_some();
    let none = if is_order_known { "none was missing, stale or previously deleted" } else { "none was missing" };
    let message = format!(
        "Checked {} ({scans_at_limit} reached the row limit) with {}: {none}.",
        counted(checked, "scan"),
        counted(row_count, "row"),
    );
    verdict.because(Judgement::Holds, message)
}

/// Groups the writes and deletes that may have taken effect by key.
fn group_changes_by_key<'o, 'r>(operations: &'o [PairedOperation<'r>]) -> BTreeMap<&'r str, KeyChanges<'o, 'r>> {
    let mut changes_by_key: BTreeMap<&str, Vec<Change<'_, '_>>> = BTreeMap::new();
    for operation in operations {
        let Some(key) = operation.key().and_then(Datum::as_name) else { continue };
        let value = match operation.f() {
            _ if operation.outcome == Outcome::Fail => continue,
            "write" => Some(operation.argument()),
            "delete" => None,
            _ => continue,
        };
        changes_by_key.entry(key).or_default().push(Change { operation, value });
    }

    for operation in operations.iter().filter(|it| it.f() == DELETE_RANGE && it.outcome != Outcome::Fail) {
        for (_, changes) in deleted_range(operation).map(|range| changes_by_key.range_mut(range)).into_iter().flatten()
        {
            changes.push(Change { operation, value: None });
        }
    }
    changes_by_key.into_iter().map(|(key, changes)| (key, KeyChanges::new(changes))).collect()
}

fn deleted_range<'r>(delete: &PairedOperation<'r>) -> Option<RangeInclusive<&'r str>> {
    Some(delete.key()?.as_name()?..=delete.argument().as_name()?).filter(|range| !range.is_empty())
}

/// Counts the violations by kind and explains the first of each kind.
fn report_violations(violations: &[Violation<'_, '_>], verdict: &mut Verdict) {
    verdict.judgement = Judgement::Violated;
    let mut kinds: BTreeMap<Kind, u64> = BTreeMap::new();
    for violation in violations {
        *kinds.entry(violation.kind).or_default() += 1;
    }
    for (kind, count) in &kinds {
        verdict.found(*kind, *count);
    }
    for kind in kinds.keys() {
        let first =
            violations.iter().find(|violation| violation.kind == *kind).expect("a violation of this kind was found");
        explain(verdict, first);
    }
}

/// Parses a scan's result as keys and values.
pub(super) fn parse_rows<'r>(scan: &PairedOperation<'r>) -> Option<Vec<(&'r str, &'r Datum)>> {
    let row = |row: &'r Datum| match row.as_list()? {
        [key, value] => Some((key.as_name()?, value)),
        _ => None,
    };
    scan.result()?.as_list()?.iter().map(row).collect()
}

/// Checks the number, order and prefix of a scan's rows.
fn check_row_structure<'o, 'r>(
    scan: &'o PairedOperation<'r>,
    prefix: &str,
    limit: usize,
    rows: &[(&str, &Datum)],
) -> Vec<Violation<'o, 'r>> {
    let mut all = Vec::new();
    let mut report = |kind, description| all.push(Violation { kind, scan, change: None, description });
    if rows.len() > limit {
        report(
            Kind::OverLimit,
            format!("returned {}, which exceeds its limit of {limit}", counted(rows.len() as u64, "row")),
        );
    }
    if let Some(pair) = rows.windows(2).find(|pair| pair[0].0 >= pair[1].0) {
        report(Kind::OutOfOrder, format!("returned {} after {}, which is out of order", pair[1].0, pair[0].0));
    }
    if let Some((key, _)) = rows.iter().find(|(key, _)| !key.starts_with(prefix)) {
        report(Kind::OutOfRange, format!("returned {key}, which does not have the prefix {prefix}"));
    }
    all
}

/// Returns a violation if the key cannot have had this value during the scan.
fn check_row_value<'o, 'r>(
    scan: &'o PairedOperation<'r>,
    key: &str,
    value: &Datum,
    changes: &KeyChanges<'o, 'r>,
    ended: u32,
    siblings: bool,
) -> Option<Violation<'o, 'r>> {
    // If several writes have the value, the one that ended last is the last to be overwritten.
    let Some(written) = changes.last_to_end(Some(value), ended) else {
        let description = format!("returned {key} = {value}, but no client had written that value to the key");
        return Some(Violation { kind: Kind::Unwritten, scan, change: None, description });
    };
    if siblings {
        return None;
    }
    let newer = changes.between(written.operation.ended?, scan.began).next()?;
    let is_delete = newer.value.is_none();
    let (kind, verb) = if is_delete { (Kind::Resurrected, "deleted") } else { (Kind::Stale, "overwritten") };
    let description = format!("returned {key} = {value}, which was {verb} before the scan began");
    Some(Violation { kind, scan, change: Some(newer.operation), description })
}

/// Returns a violation if a row has a sibling that a client has replaced, or lacks a sibling that no client has replaced.
fn check_siblings<'o, 'r>(
    scan: &'o PairedOperation<'r>,
    key: &'r str,
    values: &[Datum],
    changes: &[Change<'o, 'r>],
    replacements: &Replacements<'o, 'r>,
) -> Option<Violation<'o, 'r>> {
    if let Some((value, change)) = values.iter().find_map(|it| Some((it, replacements.replacement(key, it, scan)?))) {
        let (kind, verb) =
            if change.f() == "write" { (Kind::Stale, "replaced") } else { (Kind::Resurrected, "deleted") };
        let description =
            format!("returned {key} = {value}, which that client had read and {verb} before the scan began");
        return Some(Violation { kind, scan, change: Some(change), description });
    }
    let write = changes.iter().find(|write| {
        write.value.is_some_and(|value| !values.contains(value))
            && write.is_acknowledged_before(scan.began)
            && replacements.survives(key, write.operation, scan)
    })?;
    let description = format!("did not return that sibling of {key}, although no client could have replaced it");
    Some(Violation { kind: Kind::Missing, scan, change: Some(write.operation), description })
}

/// Adds a violation's operations and their descriptions to the verdict.
fn explain(verdict: &mut Verdict, violation: &Violation<'_, '_>) {
    if let Some(change) = violation.change {
        verdict.involve(change.index());
        let key = change.key().and_then(Datum::as_name).unwrap_or_default();
        let description = match change.f() {
            "write" => format!("wrote {key} = {}", change.argument()),
            DELETE_RANGE => {
                format!("deleted the keys from {key} to {}", change.argument().as_name().unwrap_or_default())
            }
            _ => format!("deleted {key}"),
        };
        let who = capitalized(&per_key::operation_label(change));
        verdict.explanation.push(format!("{who} {description}, and the operation was acknowledged."));
    }
    verdict.involve(violation.scan.index());
    let prefix = violation.scan.key().and_then(Datum::as_name).unwrap_or_default();
    let who = capitalized(&per_key::operation_label(violation.scan));
    verdict.explanation.push(format!("{who} scanned the prefix {prefix} and {}.", violation.description));
}
