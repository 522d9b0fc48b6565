//! Extracts lock operations, with their owners and locks, from the many forms that histories use.
//!
//! Functions have names such as `acquire`, `release`, `lock`, `try-lock` and `unlock`. A value is
//! nil, a name, a number of permits, or a map such as `{:client "c1", :fence 5, :uid ".."}`
//! (Jepsen's Hazelcast tests) or `{:owner "A", :token 1}`. The *owner* is the client that holds the
//! lock. It is taken from a map if there is one, otherwise from a *plain value* (a name or an
//! integer), and otherwise it is the process. The meaning of plain values ([`ValueRole`]) is
//! inferred from their use:
//!
//! - They are owners if each process has its own name, or if there is only one process. A client
//!   that continues after an indeterminate operation keeps its name.
//! - They are permits if processes share numbers and call `acquire`.
//! - They are locks if processes share names in any other way. Each lock is checked separately.
//! - They are ignored if no release matches an acquire, or no name is acquired twice. Such names
//!   identify operations or single holds, like Redlock's random values.
//!
//! A successful acquire that returns `false` or `:busy` counts as failed. So does one that returns
//! `0` if all results are `0` or `1`, as in Redis. Other numeric results that differ from the
//! argument are fencing tokens. In a run, `0` and `1` can be tokens too ([`counts_tokens`]).

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use hearsay_history::History;
use hearsay_history::columns::EventView;
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::Process;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::OperationFields;

const ACQUIRE_FUNCTIONS: [&str; 13] = [
    "acquire",
    "lock",
    "trylock",
    "tryacquire",
    "acquirelock",
    "lockacquire",
    "acquirepermit",
    "acquirepermits",
    "getlock",
    "obtain",
    // In an election without terms, the leader holds a lock.
    "campaign",
    "becomeleader",
    "takeleadership",
];
const RELEASE_FUNCTIONS: [&str; 11] = [
    "release",
    "unlock",
    "releaselock",
    "lockrelease",
    "releasepermit",
    "releasepermits",
    "tryrelease",
    "resign",
    "stepdown",
    "abdicate",
    "giveupleadership",
];
/// Functions that may occur in a lock history and are ignored.
const IGNORED_FUNCTIONS: [&str; 7] = ["renew", "extend", "refresh", "keepalive", "heartbeat", "init", "create"];

const OWNER_FIELDS: [&str; 5] = ["client", "owner", "holder", "session", "ownerid"];
const LOCK_FIELDS: [&str; 4] = ["lock", "resource", "lockname", "key"];
const TOKEN_FIELDS: [&str; 4] = ["fence", "token", "fencingtoken", "fencetoken"];
const PERMIT_FIELDS: [&str; 2] = ["permits", "count"];
const SUCCESS_FIELDS: [&str; 6] = ["acquired", "released", "success", "ok", "locked", "granted"];
/// Results with which an acquire reports that it did not get the lock.
const REFUSALS: [&str; 5] = ["busy", "denied", "refused", "notacquired", "timeout"];

/// Whether a function or field has this name, ignoring case and separators: `tryLock`, `try-lock`,
/// `TRY_LOCK`.
pub(super) fn matches_name(f: &str, name: &str) -> bool {
    let letters = f.bytes().filter(u8::is_ascii_alphanumeric).map(|byte| byte.to_ascii_lowercase());
    letters.eq(name.bytes())
}

fn is_one_of(f: &str, names: &[&str]) -> bool {
    names.iter().any(|name| matches_name(f, name))
}

/// Whether a field holds an owner, a lock, a token or a number of permits.
pub(super) fn is_field(name: &str) -> bool {
    [&OWNER_FIELDS[..], &LOCK_FIELDS, &TOKEN_FIELDS, &PERMIT_FIELDS].iter().any(|names| is_one_of(name, names))
}

/// Returns true for an acquire, false for a release, and `None` for any other function.
pub fn acquires(f: &str) -> Option<bool> {
    match f {
        "acquire" => Some(true),
        "release" => Some(false),
        _ if is_one_of(f, &ACQUIRE_FUNCTIONS) => Some(true),
        _ if is_one_of(f, &RELEASE_FUNCTIONS) => Some(false),
        _ => None,
    }
}

/// Whether a function extends a lease.
pub fn renews(f: &str) -> bool {
    is_one_of(f, &IGNORED_FUNCTIONS) && !is_one_of(f, &["init", "create"])
}

/// Returns the part of an argument that may name the lock.
pub fn named_lock(argument: &Datum) -> Option<&Datum> {
    find_field(argument, &LOCK_FIELDS).or_else(|| as_plain_value(argument))
}

/// Whether a recording consists only of lock operations.
pub(super) fn applies(history: &History<'_>) -> bool {
    let is_known = |f: &str| acquires(f).is_some() || is_one_of(f, &IGNORED_FUNCTIONS);
    // Most other histories fail this test at their first record.
    history.client_events().all(|record| is_known(record.f()) || is_lock_read(record))
        && history.client_events().any(|record| acquires(record.f()) == Some(true))
}

fn is_lock_read(record: EventView<'_>) -> bool {
    record.f() == "read" && record.key().is_some()
}

/// Whether the recording is from the `lock` workload, which ends with a read of each lock.
pub(crate) fn is_lock_workload(history: &History<'_>) -> bool {
    applies(history) && history.client_events().any(is_lock_read)
}

/// The entry of a map that has one of these names.
pub(super) fn find_field<'d>(value: &'d Datum, names: &[&str]) -> Option<&'d Datum> {
    let is_named = |key: &Datum| key.as_name().is_some_and(|key| is_one_of(key, names));
    let found = value.entries()?.iter().find(|(key, _)| is_named(key));
    found.map(|(_, value)| value).filter(|value| !value.is_nil())
}

/// The meaning of the plain values in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ValueRole {
    /// The values are irrelevant.
    Nothing,
    /// The values identify owners.
    Owners,
    /// The values identify locks.
    Locks,
    /// The values are numbers of permits.
    Permits,
}

/// Returns the value if it is a name or an integer.
fn as_plain_value(value: &Datum) -> Option<&Datum> {
    (value.as_int().is_some() || value.as_name().is_some()).then_some(value)
}

impl ValueRole {
    /// Infers the meaning of a recording's plain values.
    pub(super) fn of(history: &History<'_>) -> ValueRole {
        let mut uses: BTreeMap<&Datum, Uses<'_>> = BTreeMap::new();
        let mut first_values: BTreeMap<&Process, &Datum> = BTreeMap::new();
        let mut retired: BTreeSet<&Process> = BTreeSet::new();
        let mut processes_share_value = false;
        let mut process_uses_several_values = false;
        let mut value_acquired_twice = false;
        let mut calls_lock = false;
        let mut all_numbers = true;
        let mut has_owners = false;
        let mut has_ids = false;

        for record in history.client_events() {
            let Some(acquires) = acquires(record.f()) else { continue };
            if record.kind() == EventType::Info {
                retired.insert(record.process());
            }
            if record.kind() != EventType::Invoke {
                has_owners |= find_field(record.value(), &OWNER_FIELDS).is_some();
                has_ids |= find_field(record.value(), &["uid", "requestid"]).is_some();
                continue;
            }

            let Some(value) = as_plain_value(record.value()) else { continue };
            all_numbers &= value.as_int().is_some();
            calls_lock |= matches_name(record.f(), "lock") || matches_name(record.f(), "unlock");
            process_uses_several_values |= *first_values.entry(record.process()).or_insert(value) != value;
            let usage = uses.entry(value).or_insert(Uses { last: record.process(), acquires: false, releases: false });
            processes_share_value |= usage.last != record.process() && !retired.contains(usage.last);
            usage.last = record.process();
            value_acquired_twice |= acquires && usage.acquires;
            usage.acquires |= acquires;
            usage.releases |= !acquires;
        }

        if !uses.values().any(|usage| usage.acquires) {
            return ValueRole::Nothing;
        }
        let released = uses.values().any(|usage| usage.releases);
        let are_request_ids = released && !uses.values().any(|usage| usage.acquires && usage.releases);
        let value_role = match (processes_share_value, process_uses_several_values) {
            (false, false) => ValueRole::Owners,
            _ if all_numbers && processes_share_value && !calls_lock => ValueRole::Permits,
            _ if are_request_ids => ValueRole::Nothing,
            (false, true) if first_values.len() == 1 => ValueRole::Owners,
            (false, true) if !value_acquired_twice => ValueRole::Nothing,
            _ => ValueRole::Locks,
        };

        match value_role {
            // If results name the owners, an argument is a lock, unless it is known to be a request
            // ID.
            ValueRole::Nothing | ValueRole::Owners if has_owners && !are_request_ids && !has_ids => ValueRole::Locks,
            ValueRole::Owners | ValueRole::Locks if has_owners && has_ids => ValueRole::Nothing,
            value_role => value_role,
        }
    }
}

/// How a plain value is used.
struct Uses<'r> {
    /// The last process that used the value.
    last: &'r Process,
    acquires: bool,
    releases: bool,
}

/// Returns the recording with lock names as keys, if its values name locks.
pub(super) fn key_by_lock<'h>(history: &'h History<'h>, value_role: ValueRole) -> Cow<'h, History<'h>> {
    // Take the lock from the argument. A result may name something else, such as the key that etcd
    // creates for the holder.
    let has_invocations = history.client_events().any(|record| record.kind() == EventType::Invoke);
    let lock = |record: EventView<'_>| {
        let is_request = record.kind() == EventType::Invoke || !has_invocations;
        let in_map = find_field(record.value(), &LOCK_FIELDS);
        if !is_request {
            return None;
        }
        in_map.or_else(|| if value_role == ValueRole::Locks { as_plain_value(record.value()) } else { None }).cloned()
    };
    let is_request = |record: &EventView<'_>| record.key().is_none() && acquires(record.f()).is_some();
    if !history.client_events().filter(is_request).any(|record| lock(record).is_some()) {
        return Cow::Borrowed(history);
    }
    Cow::Owned(history.edited(|columns| {
        for event in history.client_events().filter(|event| event.key().is_none()) {
            if let Some(lock) = lock(event) {
                columns.set_key(event.position, &lock);
            }
        }
    }))
}

/// An acquire or release that took effect, or may have.
#[derive(Clone, Debug)]
pub(super) struct LockOperation<'o, 'r> {
    pub(super) operation: &'o PairedOperation<'r>,
    pub(super) acquires: bool,
    /// The index in [`LockOperations::owners`].
    pub(super) owner: u32,
    pub(super) permits: u64,
    /// The fencing token that it returned.
    pub(super) token: Option<i64>,
}

impl LockOperation<'_, '_> {
    pub(super) fn began(&self) -> u64 {
        u64::from(self.operation.began)
    }

    /// Returns the end position, or `None` if the operation is indeterminate.
    pub(super) fn ended(&self) -> Option<u64> {
        self.operation.ended.map(u64::from)
    }
}

/// The operations on one lock.
#[derive(Debug, Default)]
pub(super) struct LockOperations<'o, 'r> {
    /// The operations in invocation order, without failed ones.
    pub(super) all: Vec<LockOperation<'o, 'r>>,
    /// The display name of each owner.
    pub(super) owners: Vec<String>,
    /// Whether owners are named, rather than taken to be the processes.
    pub(super) has_named_owners: bool,
}

/// Whether a successful operation's result reports a refusal.
pub fn is_refused<'r>(operation: &impl OperationFields<'r>) -> bool {
    let is_no = |value: &Datum| *value == Datum::Bool(false);
    let is_refusal = |value: &Datum| value.as_name().is_some_and(|name| is_one_of(name, &REFUSALS));
    operation.result().is_some_and(|result| {
        is_no(result)
            || (is_refusal(result) && result != operation.argument())
            || find_field(result, &SUCCESS_FIELDS).is_some_and(is_no)
    })
}

/// Returns the owner that an operation's result or argument names, if any.
fn owner<'r>(operation: &PairedOperation<'r>, value_role: ValueRole) -> Option<&'r Datum> {
    let in_map = operation.completion().and_then(|record| find_field(record.value(), &OWNER_FIELDS));
    let in_map = in_map.or_else(|| find_field(operation.argument(), &OWNER_FIELDS));
    in_map.or_else(|| if value_role == ValueRole::Owners { as_plain_value(operation.argument()) } else { None })
}

/// Returns the number of permits that an operation acquires or releases. The default is 1.
fn permits(operation: &PairedOperation<'_>, value_role: ValueRole) -> u64 {
    let in_map =
        find_field(operation.argument(), &PERMIT_FIELDS).or_else(|| find_field(operation.result()?, &PERMIT_FIELDS));
    let permits =
        in_map.or_else(|| if value_role == ValueRole::Permits { as_plain_value(operation.argument()) } else { None });
    permits.and_then(Datum::as_int).and_then(|permits| u64::try_from(permits).ok()).unwrap_or(1)
}

/// Returns an integer result that differs from the argument.
fn number(operation: &PairedOperation<'_>) -> Option<i64> {
    let result = operation.result()?;
    if operation.argument() == result { None } else { result.as_int() }
}

/// Whether all integer results that differ from their arguments are 0 or 1, and therefore mean
/// failure or success.
fn are_booleans(operations: &[PairedOperation<'_>]) -> bool {
    operations.iter().filter_map(number).all(|number| number == 0 || number == 1)
}

/// Whether the integer results in a run are tokens, even on a lock that returned only 0 and 1. A
/// short-lived lock may never count higher, and a broken one may not count at all.
///
/// The exception is a custom workload that uses 0 as a refusal: no acquire returns a number other
/// than 0 or 1, and a release returns 0 or a client does not release the lock after it received 0.
pub(super) fn counts_tokens(history: &History<'_>) -> bool {
    let mut received_zero = BTreeSet::new();
    let mut zero_is_refusal = false;
    for operation in history.operations() {
        let Some(acquires) = acquires(operation.f()) else { continue };
        let holder = (operation.key(), operation.process());
        zero_is_refusal |= received_zero.remove(&holder) && (acquires || operation.outcome == Outcome::Fail);

        match (acquires, number(&operation)) {
            (true, Some(0)) => drop(received_zero.insert(holder)),
            (false, Some(0)) => zero_is_refusal = true,
            (true, Some(..0 | 2..)) => return true,
            _ => {}
        }
    }
    !zero_is_refusal
}

/// Returns an acquire's token, from a map or a non-boolean number. Hazelcast's invalid fence, 0, is
/// not a token.
fn token(operation: &PairedOperation<'_>, are_booleans: bool) -> Option<i64> {
    let result = operation.result()?;
    match find_field(result, &TOKEN_FIELDS) {
        Some(token) => token.as_int().filter(|token| *token > 0 || find_field(result, &["fence"]).is_none()),
        None if are_booleans => None,
        None => number(operation),
    }
}

/// The meaning of the numbers that acquires return.
#[derive(PartialEq, Eq)]
pub(super) enum Numbers {
    None,
    Tokens,
    /// They often decrease, as both the IDs of leases and the tokens of a broken lock do.
    Ambiguous,
}

pub(super) fn numbers(history: &History<'_>) -> Numbers {
    let operations: Vec<_> = history.operations().collect();
    let acquire_operations = operations.iter().filter(|operation| acquires(operation.f()) == Some(true));
    let are_known = is_lock_workload(history) && counts_tokens(history);
    let are_booleans = !are_known && are_booleans(&operations);
    let tokens: Vec<i64> = acquire_operations.clone().filter_map(|operation| token(operation, are_booleans)).collect();
    let has_token_field = acquire_operations
        .clone()
        .filter_map(PairedOperation::result)
        .any(|result| find_field(result, &TOKEN_FIELDS).is_some());

    // Each lock may have its own counter.
    let mut latest = BTreeMap::new();
    let decreases = acquire_operations.filter(|operation| {
        token(operation, are_booleans).is_some_and(|token| latest.insert(operation.key(), token) > Some(token))
    });
    match tokens.len() {
        0 => Numbers::None,
        count if are_known || has_token_field || count < IDS_MIN || decreases.count() * 4 < count => Numbers::Tokens,
        _ => Numbers::Ambiguous,
    }
}

/// The minimum number of results needed to distinguish tokens from IDs.
const IDS_MIN: usize = 12;

/// Extracts the acquires and releases from the operations on one lock. If `counts_tokens` is set,
/// the results 0 and 1 are never booleans.
pub(super) fn lock_operations<'o, 'r>(
    operations: &'o [PairedOperation<'r>],
    value_role: ValueRole,
    counts_tokens: bool,
) -> LockOperations<'o, 'r> {
    // An operation that names no owner inherits its process's previous owner, or else its next one.
    let mut next_owner: BTreeMap<&Process, &Datum> = BTreeMap::new();
    for operation in operations.iter().rev() {
        if let Some(owner) = owner(operation, value_role) {
            next_owner.insert(operation.process(), owner);
        }
    }
    let has_named_owners = !next_owner.is_empty();

    let are_booleans = !counts_tokens && are_booleans(operations);
    let returned_zero = |operation: &PairedOperation<'_>| are_booleans && number(operation) == Some(0);
    let mut lock_ops = LockOperations { has_named_owners, ..LockOperations::default() };
    let mut numbers: BTreeMap<(Option<&Datum>, Option<&Process>), u32> = BTreeMap::new();
    for operation in operations {
        if has_named_owners && let Some(owner) = owner(operation, value_role) {
            next_owner.insert(operation.process(), owner);
        }
        let Some(acquires) = acquires(operation.f()) else { continue };
        if operation.outcome == Outcome::Fail || is_refused(operation) || returned_zero(operation) {
            continue;
        }

        let owner = next_owner.get(operation.process()).copied();
        let process = owner.is_none().then(|| operation.process());
        let owners = &mut lock_ops.owners;
        let number = *numbers.entry((owner, process)).or_insert_with(|| {
            owners.push(owner.map_or_else(|| operation.process().to_string(), ToString::to_string));
            owners.len() as u32 - 1
        });
        let permits = permits(operation, value_role);
        let token = if acquires { token(operation, are_booleans) } else { None };
        lock_ops.all.push(LockOperation { operation, acquires, owner: number, permits, token });
    }
    lock_ops
}
