//! The keys under `workload` in a campaign file.

use hearsay_core::Value;
use hearsay_faults::key;
use hearsay_faults::reading::{KeySpec, Shape};

pub(super) const KEY_COUNT: Shape = Shape::Integer(1, 1_000_000);
pub(super) const CLIENT_COUNT: Shape = Shape::Integer(1, 10_000);
pub(super) const RATE_RANGE: Shape = Shape::Integer(1, 1_000_000);
pub(super) const KEY_LIFETIME: Shape = Shape::duration_from(100);
pub(super) const VALUE_SIZE: Shape = Shape::Integer(1, Value::LENGTH_MAX as u64);
pub(super) const READ_LEVELS: Shape =
    Shape::Either(&[Shape::Word(&["one", "two", "three", "quorum", "all"]), Shape::Integer(1, 255)]);
pub(super) const WRITE_LEVELS: Shape =
    Shape::Either(&[Shape::Word(&["any", "one", "two", "three", "quorum", "all"]), Shape::Integer(1, 255)]);
const NAMED_LEVEL: Shape = Shape::Text("one of the subject's `levels`");
const WEIGHT: Shape = Shape::Integer(0, 1_000_000);

/// The keys under `workload`.
pub(in crate::campaign) const WORKLOAD_KEYS: &[KeySpec] = &[
    KeySpec::alternative("register", REGISTER_KEYS, "Clients read, write and delete registers."),
    KeySpec::alternative("set", SET_KEYS, "Clients add elements to sets, read the sets, and remove elements."),
    KeySpec::alternative("counter", COUNTER_KEYS, "Clients add to counters and read them."),
    KeySpec::alternative("scan", SCAN_KEYS, "Clients read, write, delete and scan registers. Not for a subject."),
    KeySpec::alternative(
        "broadcast",
        BROADCAST_KEYS,
        "Clients broadcast numbers to all nodes. A subject needs a client program. Hearsay's own node needs \
         `cluster.dissemination`, and `replication` equal to `nodes`.",
    ),
    KeySpec::alternative(
        "options",
        OPTIONS_KEYS,
        "Clients change cluster metadata. Requires `cluster.dissemination`, and `replication` equal to `nodes`.",
    ),
    KeySpec::alternative(
        "cas",
        &common_keys(CAS_MIX),
        "Clients read, write and compare-and-set registers. Requires a subject.",
    ),
    KeySpec::alternative(
        "list-append",
        &common_keys(LIST_MIX),
        "Clients run transactions that read lists and append to them. Requires a subject.",
    ),
    KeySpec::alternative(
        "bank",
        &common_keys(BANK_MIX),
        "Clients transfer money between accounts and read all balances. Requires a subject.",
    ),
    KeySpec::alternative("queue", &common_keys(QUEUE_MIX), "Clients enqueue and dequeue elements. Requires a subject."),
    KeySpec::alternative("lock", &common_keys(LOCK_MIX), "Clients acquire and release locks. Requires a subject."),
    KeySpec::alternative(
        "watch",
        &common_keys(WATCH_MIX),
        "Clients write registers and watch them. Requires a subject.",
    ),
    KeySpec::alternative(
        "revision",
        &common_keys(REVISION_MIX),
        "Clients write and delete registers and read the revision of the store. Requires a subject.",
    ),
    KeySpec::alternative(
        "maelstrom",
        MAELSTROM_KEYS,
        "Clients run one of Maelstrom's workloads. Requires a subject whose client is `maelstrom`.",
    ),
    KeySpec::alternative(
        "membership",
        MEMBERSHIP_KEYS,
        "Hearsay polls each node for the members that it considers alive. A subject needs a client program.",
    ),
    KeySpec::alternative(
        "custom",
        CUSTOM_KEYS,
        "Clients run operations that the campaign defines, and a model program checks them. Requires a subject \
         with a client program.",
    ),
];

const KEYS: KeySpec = key!(
    "keys",
    KEY_COUNT,
    required,
    "The number of keys (registers, sets, counters, lists, accounts, queues or locks) in use at a time."
);
const CLIENTS: KeySpec =
    key!("clients", CLIENT_COUNT, required, "The number of clients. Each client performs one operation at a time.");
const RATE: KeySpec =
    key!("rate", RATE_RANGE, required, "The total number of operations per second, over all clients.");
const READ_LEVEL: KeySpec = key!("read_level", Shape::Either(&[READ_LEVELS, NAMED_LEVEL]), default "quorum",
    "The number of replicas that a read contacts (R). For a subject, the level is passed to its client. A subject \
     with `levels` has its own default.");
const WRITE_LEVEL: KeySpec = key!("write_level", Shape::Either(&[WRITE_LEVELS, NAMED_LEVEL]), default "quorum",
    "The number of replicas that must acknowledge a write or delete (W). With `any`, a hint counts too. For a \
     subject, the level is passed to its client. A subject with `levels` has its own default.");
const STICKY: KeySpec = key!("sticky", Shape::Integer(0, 10_000), default "0",
    "How many of the clients always use the same node. The others move between nodes.");
const KEY_LIFE: KeySpec = key!("key_life", KEY_LIFETIME, unset "keys are never replaced",
    "How long the clients use a set of keys before they switch to new ones.");
const KEY_CHOICE: KeySpec = key!("key_choice", Shape::Word(&["uniform", "zipf"]), default "uniform",
    "The distribution of operations over the keys. With `zipf`, a few keys get most operations.");
const CLIENT_TIMEOUT: KeySpec = key!("client_timeout", Shape::duration_from(1),
    derived "twice `cluster.request_timeout`; 2s for a subject",
    "How long a client waits for a response before it records the operation as indeterminate.");
const OVERDUE_SKIP: KeySpec = key!("overdue_skip", Shape::duration_from(1), default "1s",
    "A client that is behind schedule skips operations that would start later than planned by more than this.");
const HOT: KeySpec = key!("hot", Shape::Map(HOT_KEYS), unset "no hot keys",
    "A few keys that get a fixed percentage of all operations, such as `{keys: 2, share: 80}`.");
const VALUE_BYTES: KeySpec = key!("value_bytes", VALUE_SIZE, unset "no padding",
    "The minimum size of a value, in bytes. Shorter values are padded.");
const SUCCESS_IN_FAULTS: KeySpec = key!(
    "success_in_faults",
    Shape::Pattern { label: "percentage, 1% to 100%", regex: "^[0-9]+%$", example: "80%" },
    unset "no minimum",
    "The percentage of operations that must succeed during faults for the `availability` checker to hold."
);

/// The keys under `hot`.
pub(in crate::campaign) const HOT_KEYS: &[KeySpec] = &[
    key!("keys", KEY_COUNT, required, "The number of hot keys. It cannot exceed the workload's `keys`."),
    key!("share", Shape::Integer(1, 100), required, "The percentage of operations that go to a hot key."),
];

/// The keys that every workload with an operation mix has.
const fn common_keys(mix: KeySpec) -> [KeySpec; 12] {
    [KEYS, CLIENTS, RATE, mix, READ_LEVEL, WRITE_LEVEL, STICKY, KEY_LIFE, KEY_CHOICE, CLIENT_TIMEOUT, OVERDUE_SKIP, HOT]
}

/// The common keys followed by `extra`. `N` is the total number of keys.
const fn common_keys_and<const N: usize>(mix: KeySpec, extra: &[KeySpec]) -> [KeySpec; N] {
    let common = common_keys(mix);
    assert!(N == common.len() + extra.len());
    let mut keys = [mix; N];
    let mut index = 0;
    while index < N {
        keys[index] = if index < common.len() { common[index] } else { extra[index - common.len()] };
        index += 1;
    }
    keys
}

/// The `mix` key of a workload. The parser reads the default from here.
macro_rules! mix {
    ($weights:expr, $default:literal) => {
        key!("mix", Shape::Map($weights), default $default,
            "The relative weights of the operations. An operation that a given mix omits has weight 0.")
    };
}

const READ: KeySpec = key!("read", WEIGHT, default "0", "The weight of reads.");
const WRITE: KeySpec = key!("write", WEIGHT, default "0", "The weight of writes.");
const DELETE: KeySpec = key!("delete", WEIGHT, default "0", "The weight of deletes.");
const ADD: KeySpec = key!("add", WEIGHT, default "0", "The weight of additions that do not read first.");
const UPDATE: KeySpec = key!("update", WEIGHT, default "0",
    "The weight of read-modify-write operations: a read, and then an addition that replaces the versions read.");

/// The keys under `workload.register`.
pub(in crate::campaign) const REGISTER_KEYS: &[KeySpec] = &common_keys_and::<16>(
    mix!(MIX_KEYS, "{read: 50, write: 50}"),
    &[
        VALUE_BYTES,
        key!("read_primaries", READ_LEVELS, unset "no minimum",
            "With `cluster.sloppy`, how many of the replicas that answer a read must be primary replicas (PR)."),
        key!("write_primaries", READ_LEVELS, unset "no minimum",
            "With `cluster.sloppy`, how many of the replicas that acknowledge a write must be primary replicas (PW)."),
        SUCCESS_IN_FAULTS,
    ],
);

/// The keys under `workload.register.mix`.
pub(in crate::campaign) const MIX_KEYS: &[KeySpec] = &[READ, WRITE, DELETE];

/// The keys under `workload.set`.
pub(super) const SET_KEYS: &[KeySpec] = &common_keys(mix!(SET_MIX_KEYS, "{read: 20, add: 80}"));

/// The keys under `workload.set.mix`.
pub(super) const SET_MIX_KEYS: &[KeySpec] = &[
    READ,
    ADD,
    UPDATE,
    key!("remove", WEIGHT, default "0",
        "The weight of operations that read a set and remove the elements read. Cannot be combined with `update`."),
];

/// The keys under `workload.counter`.
pub(super) const COUNTER_KEYS: &[KeySpec] = &common_keys(mix!(COUNTER_MIX_KEYS, "{read: 20, add: 80}"));

/// The keys under `workload.counter.mix`.
pub(super) const COUNTER_MIX_KEYS: &[KeySpec] = &[READ, ADD, UPDATE];

/// The keys under `workload.scan`.
pub(super) const SCAN_KEYS: &[KeySpec] = &common_keys_and::<15>(
    mix!(SCAN_MIX_KEYS, "{read: 20, scan: 30, write: 40, delete: 10}"),
    &[
        VALUE_BYTES,
        key!("groups", Shape::Integer(1, 1_000_000), default "5",
            "The number of key groups. A scan usually covers one group, and occasionally all groups."),
        key!("limit", Shape::Integer(1, 1_000), default "20",
            "The maximum number of rows of a scan. Each scan uses a random limit up to this."),
    ],
);

/// The keys under `workload.scan.mix`.
pub(super) const SCAN_MIX_KEYS: &[KeySpec] =
    &[READ, key!("scan", WEIGHT, default "0", "The weight of scans."), WRITE, DELETE];

const CAS_MIX: KeySpec = mix!(
    &[READ, key!("write", WEIGHT, default "0", "The weight of writes and compare-and-set operations.")],
    "{read: 50, write: 50}"
);
const LIST_MIX: KeySpec = mix!(
    &[READ, key!("write", WEIGHT, default "0", "The weight of transactions that append.")],
    "{read: 50, write: 50}"
);
const BANK_MIX: KeySpec =
    mix!(&[READ, key!("transfer", WEIGHT, default "0", "The weight of transfers.")], "{read: 20, transfer: 80}");
const QUEUE_MIX: KeySpec = mix!(
    &[
        key!("enqueue", WEIGHT, default "0", "The weight of enqueues."),
        key!("dequeue", WEIGHT, default "0", "The weight of dequeues."),
    ],
    "{enqueue: 50, dequeue: 50}"
);
const LOCK_MIX: KeySpec = mix!(
    &[key!(
        "acquire",
        WEIGHT,
        required,
        "The weight of acquisitions. A client releases its lock in its next operation."
    )],
    "{acquire: 100}"
);
const WATCH_MIX: KeySpec = mix!(
    &[
        WRITE,
        key!("watch", WEIGHT, default "0",
            "The weight of watches. A watch continues until it has seen the value that was current when it began."),
    ],
    "{write: 50, watch: 50}"
);
const REVISION_MIX: KeySpec = mix!(
    &[WRITE, DELETE, key!("revision", WEIGHT, default "0", "The weight of reads of the revision.")],
    "{write: 30, delete: 20, revision: 50}"
);

const MAELSTROM_WORKLOADS: &[&str] = &[
    "broadcast",
    "echo",
    "g-counter",
    "g-set",
    "kafka",
    "lin-kv",
    "pn-counter",
    "txn-list-append",
    "txn-rw-register",
    "unique-ids",
];

/// The keys under `workload.maelstrom`.
const MAELSTROM_KEYS: &[KeySpec] = &common_keys_and::<15>(
    mix!(&[READ, WRITE], "{read: 50, write: 50}"),
    &[
        key!("workload", Shape::Word(MAELSTROM_WORKLOADS), required, "The name of the Maelstrom workload."),
        key!("txn_length", Shape::Integer(1, 100), default "4",
            "The maximum number of reads and writes in a transaction."),
        SUCCESS_IN_FAULTS,
    ],
);

const AT_MOST: KeySpec = key!("at_most", Shape::Map(AT_MOST_KEYS), unset "no bounds",
    "Upper bounds on the cost of gossip, as percentages of all deliveries. The `gossip-cost` checker enforces them. \
     Not for a subject.");

/// The keys under `workload.broadcast`.
pub(in crate::campaign) const BROADCAST_KEYS: &[KeySpec] = &[CLIENTS, RATE, STICKY, AT_MOST, CLIENT_TIMEOUT];

/// The keys under `workload.options`.
pub(in crate::campaign) const OPTIONS_KEYS: &[KeySpec] = &[
    CLIENTS,
    key!("rate", RATE_RANGE, required, "The total number of changes per second. A run may make at most 500 changes."),
    STICKY,
    key!("shared", Shape::Integer(0, 99), default "0",
        "The percentage of changes that go to a few options that all clients share."),
    AT_MOST,
    CLIENT_TIMEOUT,
];

/// The keys under `workload.membership`.
pub(in crate::campaign) const MEMBERSHIP_KEYS: &[KeySpec] = &[
    key!("interval", Shape::Duration(10, 60_000), default "200ms",
        "The pause between two polls of a node. It limits the precision of the reported times."),
    key!("detect_within", Shape::duration_from(1), unset "no limit",
        "The time within which a node that is down, paused or cut off must leave the view of every other node."),
    key!("clients", CLIENT_COUNT, default "1", "The number of clients that send reads in addition to the polls."),
    key!("rate", RATE_RANGE, default "5", "The total number of reads per second, over all clients."),
    CLIENT_TIMEOUT,
];

/// The keys under `workload.custom`.
pub(in crate::campaign) const CUSTOM_KEYS: &[KeySpec] = &[
    key!(
        "operations",
        Shape::Dictionary("operation", &Shape::Map(OPERATION_KEYS)),
        required,
        "The operations by name, such as `{push: {weight: 2, value: unique}, pop: {}}`. Each can have a `weight`, a \
         generator for its `value`, and `read_only`."
    ),
    key!(
        "model",
        Shape::List(&Shape::Scalar),
        required,
        "The model program and its arguments, such as `[python3, model.py]`. It runs in the campaign's directory."
    ),
    key!("keys", KEY_COUNT, default "1", "The number of keys in use at a time."),
    CLIENTS,
    RATE,
    READ_LEVEL,
    WRITE_LEVEL,
    STICKY,
    KEY_LIFE,
    KEY_CHOICE,
    CLIENT_TIMEOUT,
    OVERDUE_SKIP,
    HOT,
];

/// The keys of an operation under `workload.custom.operations`.
pub(in crate::campaign) const OPERATION_KEYS: &[KeySpec] = &[
    key!("weight", WEIGHT, default "1", "The relative frequency of the operation."),
    key!("value", Shape::Any("generator"), default "null",
        "The generator of the argument: a constant, `unique`, `key`, a list of generators, or a map with `range`, \
         `choice`, `list`, `map` or `const`."),
    key!("read_only", Shape::Boolean, default "false",
        "Whether the operation never changes the state. The first such operation is also the readiness probe and \
         the final read."),
];

const COST: Shape = Shape::Pattern { label: "percentage, 0% to 10000%", regex: "^[0-9]+%$", example: "20%" };

/// The keys under `workload.broadcast.at_most` and `workload.options.at_most`.
pub(in crate::campaign) const AT_MOST_KEYS: &[KeySpec] = &[
    key!("duplicates", COST, unset "no bound", "Payloads that a node received although it already had them."),
    key!("grafts", COST, unset "no bound",
        "Broadcasts that a node had to request because the tree did not deliver them."),
    key!("control", COST, unset "no bound", "Messages without a payload."),
    key!("evictions", COST, unset "no bound", "Neighbors that a node evicted in favor of others."),
    key!("incarnations", COST, unset "no bound",
        "Incarnation numbers that nodes raised in response to reports about them."),
    key!("table_entries", COST, unset "no bound", "Entries that remain in the protocol's tables at the end of the run.")
        .formerly("left"),
];
