//! The campaign keys that several workloads share, and the macros that combine them.

use hearsay_yaml::{KeySpec, Shape, key};

pub(crate) const WRITE_COUNT: Shape = Shape::Integer(0, 1_000_000);
pub const KEY_COUNT: Shape = Shape::Integer(1, 1_000_000);
pub const CLIENT_COUNT: Shape = Shape::Integer(1, 10_000);
pub const RATE_RANGE: Shape = Shape::Integer(1, 1_000_000);
pub const KEY_LIFETIME: Shape = Shape::duration_from(100);
pub const VALUE_SIZE: Shape = Shape::Integer(1, 64 * 1024);
pub const READ_LEVELS: Shape = Shape::Either(&[
    Shape::Word(&["one", "two", "three", "quorum", "all", "local-one", "local-quorum", "each-quorum"]),
    Shape::Integer(1, 255),
]);
pub const WRITE_LEVELS: Shape = Shape::Either(&[
    Shape::Word(&["any", "one", "two", "three", "quorum", "all", "local-one", "local-quorum", "each-quorum"]),
    Shape::Integer(1, 255),
]);
const NAMED_LEVEL: Shape = Shape::Text("one of the subject's `levels`");
pub const WEIGHT: Shape = Shape::Integer(0, 1_000_000);

pub const KEYS: KeySpec = key!(
    "keys",
    KEY_COUNT,
    default "5",
    "The number of keys (registers, sets, counters, lists, accounts, queues or locks) in use at a time."
);
pub const CLIENTS: KeySpec = key!("clients", CLIENT_COUNT, default "6",
    "The number of clients. Each session of a client performs one operation at a time.");
pub const RATE: KeySpec =
    key!("rate", RATE_RANGE, default "100", "The total number of operations per second, over all clients.");
pub const READ_LEVEL: KeySpec = key!("read_level", Shape::Either(&[READ_LEVELS, NAMED_LEVEL]), default "quorum",
    "The number of replicas that a read contacts (R). For a subject, the level is passed to its client. A subject \
     with `levels` has its own default.");
pub const WRITE_LEVEL: KeySpec = key!("write_level", Shape::Either(&[WRITE_LEVELS, NAMED_LEVEL]), default "quorum",
    "The number of replicas that must acknowledge a write or delete (W). With `any`, a hint counts too. For a \
     subject, the level is passed to its client. A subject with `levels` has its own default.");
pub const STICKY: KeySpec = key!("sticky", Shape::Integer(0, 10_000), default "0",
    "How many of the clients always use the same node. The others move between nodes.");
pub const KEY_LIFE: KeySpec = key!("key_life", KEY_LIFETIME, unset "keys are never replaced",
    "How long the clients use a set of keys before they switch to new ones.");
pub const KEY_CHOICE: KeySpec = key!("key_choice", Shape::Word(&["uniform", "zipf"]), default "uniform",
    "The distribution of operations over the keys. With `zipf`, a few keys get most operations.");
pub const CLIENT_TIMEOUT: KeySpec = key!("client_timeout", Shape::duration_from(1),
    derived "twice `cluster.request_timeout`; 2s for a subject",
    "How long a client waits for a response before it records the operation as indeterminate.");
pub const OVERDUE_SKIP: KeySpec = key!("overdue_skip", Shape::duration_from(1), default "1s",
    "A client that is behind schedule skips operations that would start later than planned by more than this.");
pub const HOT: KeySpec = key!("hot", Shape::Map(HOT_KEYS), unset "no hot keys",
    "A few keys that get a fixed percentage of all operations, such as `{keys: 2, share: 80}`.");
pub const VALUE_BYTES: KeySpec = key!("value_bytes", VALUE_SIZE, unset "no padding",
    "The minimum size of a value, in bytes. Shorter values are padded.");
pub const SUCCESS_IN_FAULTS: KeySpec = key!(
    "success_in_faults",
    Shape::Pattern { label: "percentage, 1% to 100%", regex: "^[0-9]+%$", example: "80%" },
    unset "no minimum",
    "The percentage of operations that must succeed in the fault phase. `availability` is then expected to hold."
);
pub const MAX_STALENESS: KeySpec = key!("max_staleness", Shape::duration_from(0), unset "no bound",
    "The time for which a read may still return an overwritten value. The `staleness` model enforces it.");
pub const MAX_STALE_READS: KeySpec = key!(
    "max_stale_reads",
    Shape::Pattern { label: "percentage, 0% to 99.9999%", regex: r"^[0-9]{1,2}(\.[0-9]{1,4})?%$", example: "0.5%" },
    unset "no bound",
    "The percentage of reads that may be stale. The `staleness` model enforces it."
);

/// The keys under `hot`.
pub const HOT_KEYS: &[KeySpec] = &[
    key!("keys", KEY_COUNT, required, "The number of hot keys. It cannot exceed the workload's `keys`."),
    key!("share", Shape::Integer(1, 100), required, "The percentage of operations that go to a hot key."),
];

pub const READ: KeySpec = key!("read", WEIGHT, default "0", "The weight of reads.");
pub const WRITE: KeySpec = key!("write", WEIGHT, default "0", "The weight of writes.");
pub const DELETE: KeySpec = key!("delete", WEIGHT, default "0", "The weight of deletes.");

pub const BURSTS: KeySpec = key!("bursts", Shape::Integer(0, 100), derived "50 for a subject, otherwise 0",
    "The percentage of operations that start in a burst. Up to six clients then start operations at the same time, \
     which provokes races even at a low rate.");
pub(crate) const ZIPF_KEYS: KeySpec = key!("key_choice", KEY_CHOICE.shape, default "zipf",
    "The distribution of operations over the keys. With `zipf`, a few keys get most operations.");
pub(crate) const TXN_LENGTH: KeySpec = key!("txn_length", Shape::Integer(1, 100), default "4",
    "The maximum number of reads and writes in a transaction. Each transaction has a random length from 1 to this.");
pub(crate) const ISOLATION: KeySpec = key!("isolation",
    Shape::Word(&["read-committed", "repeatable-read", "serializable"]), unset "the client's strongest level",
    "The isolation level that transactions ask for. It does not change the expected verdicts.");

/// The `writes_per_key` key with a workload's default.
macro_rules! writes_per_key {
    ($default:literal) => {
        hearsay_yaml::key!("writes_per_key", $crate::keys::WRITE_COUNT, default $default,
            "The number of planned writes after which a new key replaces a key. With 0, there is no limit.")
    };
}
pub(crate) use writes_per_key;

/// The `mix` key of a workload. The parser reads the default from here.
#[macro_export]
macro_rules! mix_key {
    ($weights:expr, $default:literal) => {
        key!("mix", $crate::keys::map($weights), default $default,
            "The relative weights of the operations. An operation that a given mix omits has weight 0.")
    };
}

pub const fn map(keys: &'static [KeySpec]) -> Shape {
    Shape::Map(keys)
}

/// The common keys and the given keys. A given key replaces the common key of the same name.
#[macro_export]
macro_rules! workload_keys {
    ($($key:expr),+ $(,)?) => {
        &$crate::keys::merged::<{ $crate::keys::merged_count(&[$($key),+]) }>(&[$($key),+])
    };
}

const COMMON: [KeySpec; 14] = [
    KEYS,
    CLIENTS,
    RATE,
    mix_key!(&[READ, WRITE], "{read: 50, write: 50}"),
    READ_LEVEL,
    WRITE_LEVEL,
    STICKY,
    KEY_LIFE,
    KEY_CHOICE,
    CLIENT_TIMEOUT,
    OVERDUE_SKIP,
    HOT,
    BURSTS,
    writes_per_key!("0"),
];

const fn common_position(key: &KeySpec) -> Option<usize> {
    let mut index = 0;
    while index < COMMON.len() {
        // `==` on strings is not available in a constant function.
        if COMMON[index].name.eq_ignore_ascii_case(key.name) {
            return Some(index);
        }
        index += 1;
    }
    None
}

pub const fn merged_count(own: &[KeySpec]) -> usize {
    match own {
        [] => COMMON.len(),
        [first, rest @ ..] => merged_count(rest) + common_position(first).is_none() as usize,
    }
}

pub const fn merged<const N: usize>(mut own: &[KeySpec]) -> [KeySpec; N] {
    let mut keys = [KEYS; N];
    let mut end = COMMON.len();
    keys.split_at_mut(end).0.copy_from_slice(&COMMON);
    while let [key, rest @ ..] = own {
        match common_position(key) {
            Some(position) => keys[position] = *key,
            None => {
                keys[end] = *key;
                end = end + 1;
            }
        }
        own = rest;
    }
    keys
}
