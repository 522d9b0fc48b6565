//! What a history says of locks: who acquired and released which one, in whatever words.
//!
//! Shapes as the tests and logs of lock services have them: functions such as `acquire` and `release`, `lock`, `try-lock` and
//! `unlock`; values that are nil, a name, a number of permits, or a map such as `{:client "c1", :fence 5, :uid ".."}`
//! (Jepsen's tests of Hazelcast) or `{:owner "A", :token 1}`. The owner is the one that a map names, else the one that the
//! values name, else the process. What a plain value names ([`Named`]) is told by its use:
//!
//! - an owner, if each process has one name of its own (one that goes on after an indeterminate operation keeps it), or if
//!   there is one process in all;
//! - permits, if processes share numbers and say `acquire`;
//! - a lock, if processes share names otherwise; each lock is judged by itself;
//! - nothing, if no release has the name of an acquire, or no name is acquired twice: such names are of operations, or of one hold, as
//!   Redlock's random values are.
//!
//! An acquire that is `ok` and says `false` or `:busy` got nothing: it counts as failed. So does one that says `0` where all say `0` or `1`,
//! as Redis does; other numbers that nobody asked for are fencing tokens.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use crate::history::event::{EventType, Outcome};
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::recording::{Process, Record, Recording};

const ACQUIRES: [&str; 13] = [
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
    // Elections without terms: who leads holds a lock.
    "campaign",
    "becomeleader",
    "takeleadership",
];
const RELEASES: [&str; 11] = [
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
/// What may stand beside them and says nothing that is judged.
const OTHERS: [&str; 7] = ["renew", "extend", "refresh", "keepalive", "heartbeat", "init", "create"];

const OWNER: [&str; 5] = ["client", "owner", "holder", "session", "ownerid"];
const LOCK: [&str; 4] = ["lock", "resource", "lockname", "key"];
const TOKEN: [&str; 4] = ["fence", "token", "fencingtoken", "fencetoken"];
const PERMITS: [&str; 2] = ["permits", "count"];
const SUCCESS: [&str; 6] = ["acquired", "released", "success", "ok", "locked", "granted"];
/// How an acquire may say that it got nothing.
const REFUSALS: [&str; 5] = ["busy", "denied", "refused", "notacquired", "timeout"];

/// Whether a function or field has that name, whatever its case and the signs between its words: `tryLock`, `try-lock`, `TRY_LOCK`.
pub(super) fn is_called(f: &str, name: &str) -> bool {
    let letters = f.bytes().filter(u8::is_ascii_alphanumeric).map(|byte| byte.to_ascii_lowercase());
    letters.eq(name.bytes())
}

fn is_one_of(f: &str, names: &[&str]) -> bool {
    names.iter().any(|name| is_called(f, name))
}

/// Whether a field tells who, what or how much.
pub(super) fn is_field(name: &str) -> bool {
    [&OWNER[..], &LOCK, &TOKEN, &PERMITS].iter().any(|names| is_one_of(name, names))
}

/// Whether a function acquires (true) or releases; `None`: neither.
pub(super) fn acquires(f: &str) -> Option<bool> {
    match f {
        "acquire" => Some(true),
        "release" => Some(false),
        _ if is_one_of(f, &ACQUIRES) => Some(true),
        _ if is_one_of(f, &RELEASES) => Some(false),
        _ => None,
    }
}

/// Whether a recording is about locks and nothing else.
pub(super) fn is_about(recording: &Recording) -> bool {
    let is_known = |f: &str| acquires(f).is_some() || is_one_of(f, &OTHERS);
    // Most other histories end this at their first record.
    recording.client_records().all(|record| is_known(&record.f))
        && recording.client_records().any(|record| acquires(&record.f) == Some(true))
}

/// The entry of a map that has one of these names.
pub(super) fn entry<'d>(value: &'d Datum, names: &[&str]) -> Option<&'d Datum> {
    let is_named = |key: &Datum| key.as_name().is_some_and(|key| is_one_of(key, names));
    let found = value.entries()?.iter().find(|(key, _)| is_named(key));
    found.map(|(_, value)| value).filter(|value| !value.is_nil())
}

/// What the plain values of a history name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Named {
    /// Nothing that matters here.
    Nothing,
    /// Who acquires and releases.
    Owners,
    /// What is acquired.
    Locks,
    /// How much of it.
    Permits,
}

/// A plain value: a name or a number.
fn plain(value: &Datum) -> Option<&Datum> {
    (value.as_int().is_some() || value.as_name().is_some()).then_some(value)
}

impl Named {
    /// What the values of a recording name.
    pub(super) fn of(recording: &Recording) -> Named {
        let mut uses: BTreeMap<&Datum, Uses<'_>> = BTreeMap::new();
        let mut names_of: BTreeMap<&Process, &Datum> = BTreeMap::new();
        let mut retired: BTreeSet<&Process> = BTreeSet::new();
        let (mut shared, mut several, mut again) = (false, false, false);
        let (mut says_lock, mut all_numbers, mut has_owners, mut has_ids) = (false, true, false, false);
        for record in recording.client_records() {
            let Some(acquires) = acquires(&record.f) else { continue };
            if record.kind == EventType::Info {
                retired.insert(&record.process);
            }
            if record.kind != EventType::Invoke {
                has_owners |= entry(&record.value, &OWNER).is_some();
                has_ids |= entry(&record.value, &["uid", "requestid"]).is_some();
                continue;
            }
            let Some(value) = plain(&record.value) else { continue };
            all_numbers &= value.as_int().is_some();
            says_lock |= is_called(&record.f, "lock") || is_called(&record.f, "unlock");
            several |= *names_of.entry(&record.process).or_insert(value) != value;
            let of_value =
                uses.entry(value).or_insert(Uses { last: &record.process, acquires: false, releases: false });
            shared |= of_value.last != &record.process && !retired.contains(of_value.last);
            of_value.last = &record.process;
            again |= acquires && of_value.acquires;
            of_value.acquires |= acquires;
            of_value.releases |= !acquires;
        }
        if !uses.values().any(|of_value| of_value.acquires) {
            return Named::Nothing;
        }
        let released = uses.values().any(|of_value| of_value.releases);
        let of_operations = released && !uses.values().any(|of_value| of_value.acquires && of_value.releases);
        let named = match (shared, several) {
            (false, false) => Named::Owners,
            _ if all_numbers && shared && !says_lock => Named::Permits,
            _ if of_operations => Named::Nothing,
            (false, true) if names_of.len() == 1 => Named::Owners,
            (false, true) if !again => Named::Nothing,
            _ => Named::Locks,
        };
        match named {
            // Where results name the owners, what is asked for is a lock, unless it is known to be the id of an operation.
            Named::Nothing | Named::Owners if has_owners && !of_operations && !has_ids => Named::Locks,
            Named::Owners | Named::Locks if has_owners && has_ids => Named::Nothing,
            named => named,
        }
    }
}

/// How a plain value is used.
struct Uses<'r> {
    last: &'r Process,
    acquires: bool,
    releases: bool,
}

/// The recording with the names of its locks as keys, where its values name them.
pub(super) fn by_lock(recording: &Recording, named: Named) -> Cow<'_, Recording> {
    // What is acquired is asked for; a result may name what was made for it, such as etcd's key of the holder.
    let are_asked = recording.client_records().any(|record| record.kind == EventType::Invoke);
    let lock = |record: &Record| {
        let asks = record.kind == EventType::Invoke || !are_asked;
        let in_map = entry(&record.value, &LOCK);
        in_map.or_else(|| plain(&record.value).filter(|_| named == Named::Locks)).filter(|_| asks).cloned()
    };
    let asks = |record: &&Record| record.key.is_none() && acquires(&record.f).is_some();
    if !recording.client_records().filter(asks).any(|record| lock(record).is_some()) {
        return Cow::Borrowed(recording);
    }
    let mut recording = recording.clone();
    for record in recording.records.iter_mut().filter(|record| record.process.is_client()) {
        if record.key.is_none() {
            record.key = lock(record);
        }
    }
    Cow::Owned(recording)
}

/// An acquire or release that happened, or may have.
#[derive(Clone, Debug)]
pub(super) struct LockOperation<'o, 'r> {
    pub(super) operation: &'o RecordedOperation<'r>,
    pub(super) acquires: bool,
    /// Its number among all owners.
    pub(super) owner: u32,
    pub(super) permits: u64,
    /// The fencing token that it returned.
    pub(super) token: Option<i64>,
}

impl LockOperation<'_, '_> {
    pub(super) fn began(&self) -> u64 {
        u64::from(self.operation.began)
    }

    /// `None`: it may never have happened.
    pub(super) fn ended(&self) -> Option<u64> {
        self.operation.ended.map(u64::from)
    }
}

/// The deeds of one lock.
#[derive(Debug, Default)]
pub(super) struct LockOperations<'o, 'r> {
    /// In the order of their beginnings. Those that failed did nothing and are left out.
    pub(super) all: Vec<LockOperation<'o, 'r>>,
    /// What to call each owner.
    pub(super) owners: Vec<String>,
    /// Whether owners are named, rather than taken to be the processes.
    pub(super) are_named: bool,
}

/// Whether an operation that is ok says that it got nothing.
fn got_nothing(operation: &RecordedOperation<'_>) -> bool {
    let is_no = |value: &Datum| *value == Datum::Bool(false);
    let is_refusal = |value: &Datum| value.as_name().is_some_and(|name| is_one_of(name, &REFUSALS));
    operation.result().is_some_and(|result| {
        is_no(result)
            || (is_refusal(result) && result != operation.argument())
            || entry(result, &SUCCESS).is_some_and(is_no)
    })
}

fn owner<'r>(operation: &RecordedOperation<'r>, named: Named) -> Option<&'r Datum> {
    let in_map = operation.completion.and_then(|record| entry(&record.value, &OWNER));
    let in_map = in_map.or_else(|| entry(operation.argument(), &OWNER));
    in_map.or_else(|| plain(operation.argument()).filter(|_| named == Named::Owners))
}

fn permits(operation: &RecordedOperation<'_>, named: Named) -> u64 {
    let in_map = entry(operation.argument(), &PERMITS).or_else(|| entry(operation.result()?, &PERMITS));
    let permits = in_map.or_else(|| plain(operation.argument()).filter(|_| named == Named::Permits));
    permits.and_then(Datum::as_int).and_then(|permits| u64::try_from(permits).ok()).unwrap_or(1)
}

/// A number that an operation returned though nobody asked for it.
fn number(operation: &RecordedOperation<'_>) -> Option<i64> {
    let result = operation.result()?;
    result.as_int().filter(|_| operation.argument() != result)
}

/// Whether all numbers that operations returned say yes or no, as 1 and 0.
fn are_answers(operations: &[RecordedOperation<'_>]) -> bool {
    operations.iter().filter_map(number).all(|number| number == 0 || number == 1)
}

/// The token that an acquire returned: of a map, or a number that is no answer. Hazelcast's invalid fence, 0, is none.
fn token(operation: &RecordedOperation<'_>, are_answers: bool) -> Option<i64> {
    let result = operation.result()?;
    match entry(result, &TOKEN) {
        Some(token) => token.as_int().filter(|token| *token > 0 || entry(result, &["fence"]).is_none()),
        None => number(operation).filter(|_| !are_answers),
    }
}

/// Whether the acquires of a recording return tokens. Numbers that fall as often as not are none, but ids: leases have such.
pub(super) fn has_tokens(recording: &Recording) -> bool {
    let Ok(operations) = recording.operations() else { return false };
    let are_answers = are_answers(&operations.all);
    let got = operations.all.iter().filter(|operation| acquires(operation.f()) == Some(true));
    let tokens: Vec<i64> = got.clone().filter_map(|operation| token(operation, are_answers)).collect();
    let falling = tokens.windows(2).filter(|pair| pair[0] > pair[1]).count();
    let are_named = got.filter_map(RecordedOperation::result).any(|result| entry(result, &TOKEN).is_some());
    !tokens.is_empty() && (are_named || tokens.len() < IDS_MIN || falling * 4 < tokens.len())
}

/// So many numbers can be told from ids.
const IDS_MIN: usize = 12;

/// What the operations on one lock did.
pub(super) fn lock_operations<'o, 'r>(operations: &'o [RecordedOperation<'r>], named: Named) -> LockOperations<'o, 'r> {
    // An operation that does not name its owner is of the one that its process had before, or else has next.
    let mut next_owner: BTreeMap<&Process, &Datum> = BTreeMap::new();
    for operation in operations.iter().rev() {
        if let Some(owner) = owner(operation, named) {
            next_owner.insert(operation.process(), owner);
        }
    }
    let are_named = !next_owner.is_empty();
    let are_answers = are_answers(operations);
    let says_no = |operation: &RecordedOperation<'_>| are_answers && number(operation) == Some(0);
    let mut deeds = LockOperations { are_named, ..LockOperations::default() };
    let mut numbers: BTreeMap<(Option<&Datum>, Option<&Process>), u32> = BTreeMap::new();
    for operation in operations {
        if are_named && let Some(owner) = owner(operation, named) {
            next_owner.insert(operation.process(), owner);
        }
        let Some(acquires) = acquires(operation.f()) else { continue };
        if operation.outcome == Outcome::Fail || got_nothing(operation) || says_no(operation) {
            continue;
        }
        let owner = next_owner.get(operation.process()).copied();
        let process = owner.is_none().then(|| operation.process());
        let owners = &mut deeds.owners;
        let number = *numbers.entry((owner, process)).or_insert_with(|| {
            owners.push(owner.map_or_else(|| operation.process().to_string(), ToString::to_string));
            owners.len() as u32 - 1
        });
        let permits = permits(operation, named);
        let token = if acquires { token(operation, are_answers) } else { None };
        deeds.all.push(LockOperation { operation, acquires, owner: number, permits, token });
    }
    deeds
}
