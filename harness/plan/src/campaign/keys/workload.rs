//! The keys under `workload` in a campaign file.

use hearsay_faults::key;
use hearsay_faults::reading::{KeySpec, Shape};
use hearsay_workloads::keys::{
    BURSTS, CLIENT_TIMEOUT, CLIENTS, DELETE, HOT, KEY_CHOICE, KEY_LIFE, MAX_STALE_READS, MAX_STALENESS, OVERDUE_SKIP,
    RATE, READ, READ_LEVEL, STICKY, SUCCESS_IN_FAULTS, VALUE_BYTES, WEIGHT, WRITE, WRITE_LEVEL,
};
pub(in crate::campaign) use hearsay_workloads::keys::{
    CLIENT_COUNT, HOT_KEYS, KEY_COUNT, KEY_LIFETIME, RATE_RANGE, READ_LEVELS, VALUE_SIZE, WRITE_LEVELS,
};
use hearsay_workloads::{DEFINITIONS, mix_key, workload_keys};

/// The keys under `workload`.
pub(in crate::campaign) const WORKLOAD_KEYS: &[KeySpec] = &{
    let mut all = [GENERAL_WORKLOADS[0]; GENERAL_WORKLOADS.len() + DEFINITIONS.len()];
    let mut index = 0;
    while index < all.len() {
        all[index] = match index.checked_sub(GENERAL_WORKLOADS.len()) {
            None => GENERAL_WORKLOADS[index],
            Some(position) => DEFINITIONS[position].section,
        };
        index += 1;
    }
    all
};

/// Returns the keys of the workload called `name`.
pub(crate) fn keys_of_workload(name: &str) -> &'static [KeySpec] {
    match WORKLOAD_KEYS.iter().find(|workload| workload.name == name).map(|workload| workload.shape) {
        Some(Shape::Map(keys)) => keys,
        _ => &[],
    }
}

/// Returns whether a key's value is stored in `Settings`. The keys listed here have fields of their own.
pub(crate) fn is_setting(key: &KeySpec) -> bool {
    const FIELDS: &[&str] = &[
        "keys",
        "clients",
        "rate",
        "sticky",
        "key_life",
        "key_choice",
        "client_timeout",
        "overdue_skip",
        "value_bytes",
        "groups",
        "limit",
        "workload",
    ];
    let is_plain = matches!(key.shape, Shape::Integer(..) | Shape::Duration(..) | Shape::Word(_));
    (is_plain && !FIELDS.contains(&key.name)) || key.name == MAX_STALE_READS.name
}

/// The workloads that have their own variant of `WorkloadSpec`.
const GENERAL_WORKLOADS: &[KeySpec] = &[
    KeySpec::alternative("register", REGISTER_KEYS, "Clients read, write and delete registers."),
    KeySpec::alternative("set", SET_KEYS, "Clients add elements to sets, read the sets, and remove elements."),
    KeySpec::alternative("counter", COUNTER_KEYS, "Clients add to counters and read them."),
    KeySpec::alternative(
        "scan",
        SCAN_KEYS,
        "Clients read, write, delete and scan registers. A subject needs a client program.",
    ),
    KeySpec::alternative(
        "broadcast",
        BROADCAST_KEYS,
        "Clients broadcast numbers to all nodes. A subject needs a client program. Hearsay's own node needs \
         `cluster.dissemination`.",
    ),
    KeySpec::alternative("options", OPTIONS_KEYS, "Clients change cluster metadata. Requires `cluster.dissemination`."),
    KeySpec::alternative(
        "membership",
        MEMBERSHIP_KEYS,
        "Hearsay polls each node for the members that it considers alive. A subject needs a client program.",
    ),
    KeySpec::alternative(
        "command",
        COMMAND_KEYS,
        "Your own programs generate the load and check the result. Requires a subject, which needs no client.",
    ),
    KeySpec::alternative(
        "custom",
        CUSTOM_KEYS,
        "Clients run operations that the campaign defines, and a model program checks them. Requires a subject \
         with a client program.",
    ),
];

const ADD: KeySpec = key!("add", WEIGHT, default "0", "The weight of additions that do not read first.");
const UPDATE: KeySpec = key!("update", WEIGHT, default "0",
    "The weight of read-modify-write operations: a read, and then an addition that replaces the versions read.");

const ROUTING: KeySpec = key!("routing", Shape::Word(&["random", "replicas"]),
    unset "`replicas` above 12 nodes, otherwise `random`",
    "How a client that is not sticky chooses the node for an operation. With `replicas`, 90% of the operations go to \
     a replica of their key. Not for a subject.");
const SESSIONS: KeySpec = key!("sessions", Shape::Integer(1, 64),
    unset "8 for several clients of more than 12 Hearsay nodes, otherwise 1",
    "The maximum number of sessions of each client. If an operation has no response after 100 ms, it stays open, and \
     the client continues in another session.");

const COLD_KEYS: KeySpec = key!("cold_keys", Shape::Integer(0, crate::bounds::COLD_KEYS_MAX),
    unset "0, unless the campaign has faults and no `key_life`, and checks `convergence`, `eventual` or a subject's \
     `acknowledged-writes`; then 4 per second, from 50 to 400, or 50 if only `convergence` needs them",
    "Additional keys that clients change up to three times and do not read afterward, so that only anti-entropy can \
     repair them. If `mix` has deletes, half of them end with a delete. With a subject's siblings, a read precedes the last change.");

const REVISITS: KeySpec = key!("revisits", Shape::Integer(0, 100), unset "the clients follow the plan",
    "The percentage of operations that [follow the faults](standard-campaign.md#revisits): they go to a node that has \
     just returned, or read a key again through another node.");

/// The keys under `workload.register`.
pub(in crate::campaign) const REGISTER_KEYS: &[KeySpec] = workload_keys![
    mix_key!(MIX_KEYS, "{read: 50, write: 50}"),
    VALUE_BYTES,
    key!("read_primaries", READ_LEVELS, unset "no minimum",
        "With `cluster.sloppy`, how many of the replicas that answer a read must be primary replicas (PR)."),
    key!("write_primaries", READ_LEVELS, unset "no minimum",
        "With `cluster.sloppy`, how many of the replicas that acknowledge a write must be primary replicas (PW)."),
    COLD_KEYS,
    REVISITS,
    key!("deletes", Shape::Word(&["required", "if-supported"]), unset "`required`",
        "With `if-supported`, reads replace the deletes in `mix` if the subject or its client declares them \
         `unsupported`, and the report says so."),
    MAX_STALENESS,
    MAX_STALE_READS,
    SUCCESS_IN_FAULTS,
    ROUTING,
    SESSIONS,
];

/// The keys under `workload.register.mix`.
pub(in crate::campaign) const MIX_KEYS: &[KeySpec] = &[READ, WRITE, DELETE];

/// The keys under `workload.set`.
pub(super) const SET_KEYS: &[KeySpec] = workload_keys![
    mix_key!(SET_MIX_KEYS, "{read: 20, add: 80}"),
    SET_VALUE_BYTES,
    COLD_KEYS,
    REVISITS,
    ROUTING,
    SESSIONS
];

const SET_VALUE_BYTES: KeySpec = key!("value_bytes", VALUE_SIZE, unset "no padding",
    "The minimum size of an element, in bytes. Requires a subject.");

/// The keys under `workload.set.mix`.
pub(super) const SET_MIX_KEYS: &[KeySpec] = &[
    READ,
    ADD,
    UPDATE,
    key!("remove", WEIGHT, default "0",
        "The weight of operations that read a set and remove the elements read; the client of a subject removes \
         one of them. Cannot be combined with `update`."),
];

/// The keys under `workload.counter`.
pub(super) const COUNTER_KEYS: &[KeySpec] =
    workload_keys![mix_key!(COUNTER_MIX_KEYS, "{read: 20, add: 80}"), COLD_KEYS, REVISITS, ROUTING, SESSIONS];

/// The keys under `workload.counter.mix`.
pub(super) const COUNTER_MIX_KEYS: &[KeySpec] = &[READ, ADD, UPDATE];

/// The keys under `workload.scan`.
pub(super) const SCAN_KEYS: &[KeySpec] = workload_keys![
    mix_key!(SCAN_MIX_KEYS, "{read: 20, scan: 30, write: 40, delete: 10}"),
    VALUE_BYTES,
    key!("groups", Shape::Integer(1, 1_000_000), default "5",
        "The number of key groups. A scan usually covers one group, and occasionally all groups."),
    key!("limit", Shape::Integer(1, 1_000), default "20",
        "The maximum number of rows of a scan. Each scan uses a random limit up to this."),
    key!("page", Shape::Integer(1, 1_000), unset "the client decides",
        "For a subject, the number of rows that the client fetches at a time. Small pages test the paging of scans."),
    key!("range_deletes", Shape::Integer(0, 100), unset "each delete has one key",
        "For a subject, the percentage of deletes that delete a few consecutive keys at once. The workload then has \
         only the models `scans` and `availability`."),
    ROUTING,
    SESSIONS,
];

/// The keys under `workload.scan.mix`.
pub(super) const SCAN_MIX_KEYS: &[KeySpec] =
    &[READ, key!("scan", WEIGHT, default "0", "The weight of scans."), WRITE, DELETE];

const PUBLISHERS: KeySpec =
    key!("clients", CLIENT_COUNT, required, "The number of clients. Each client performs one operation at a time.");
const PUBLISH_RATE: KeySpec =
    key!("rate", RATE_RANGE, required, "The total number of operations per second, over all clients.");
const AT_MOST: KeySpec = key!("at_most", Shape::Map(AT_MOST_KEYS), unset "no bounds",
    "Upper bounds on the cost of gossip, as percentages of all deliveries. The `gossip-cost` model enforces them. \
     Not for a subject.");

/// The keys under `workload.broadcast`.
pub(in crate::campaign) const BROADCAST_KEYS: &[KeySpec] = &[PUBLISHERS, PUBLISH_RATE, STICKY, AT_MOST, CLIENT_TIMEOUT];

/// The keys under `workload.options`.
pub(in crate::campaign) const OPTIONS_KEYS: &[KeySpec] = &[
    PUBLISHERS,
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

const PROGRAMS: Shape = Shape::Either(&[Shape::List(&Shape::Scalar), Shape::List(&Shape::List(&Shape::Scalar))]);

const RESULTS: Shape = Shape::OneOrMore(&Shape::Pattern {
    label: "runner or file",
    regex: r"^(auto|exit-code|pytest|unittest|go|cargo|maven|jest|node|locust|k6|tap|.*\.xml)$",
    example: "pytest",
});

/// The keys under `workload.command`.
pub(in crate::campaign) const COMMAND_KEYS: &[KeySpec] = &[
    key!("run", PROGRAMS, unset "no load",
        "The driver and its arguments, or a list of drivers that run in parallel. A driver runs from the warm-up \
         until the cluster has recovered."),
    key!("check", PROGRAMS, unset "no check",
        "The check and its arguments, or a list of checks that run in order after the drivers have ended."),
    key!("role", Shape::Text("role"), unset "the first role that serves clients",
        "The role whose first node provides the placeholders of the programs, and the image for `{in_image}`."),
    key!("copies", Shape::Integer(1, 100), default "1", "The number of processes of each driver."),
    key!("repeat", Shape::Boolean, default "false", "Whether a driver starts again after it has exited with code 0."),
    key!("stop", Shape::Word(&["signal", "wait"]), derived "`wait` with `repeat`, otherwise `signal`",
        "With `signal`, a driver and its child processes get SIGTERM at the end. With `wait`, the driver must exit \
         by itself, for example when the file `HEARSAY_STOP_FILE` exists."),
    key!("timeout", Shape::duration_from(1), default "60s",
        "The time that a driver has to stop, and that each check has to finish."),
    key!("violation_codes", Shape::OneOrMore(&Shape::Integer(1, 255)), default "[1, 101]",
        "The exit codes with which a driver or a check reports a violation. Any other failure is `unknown`."),
    key!("run_results", RESULTS, default "auto",
        "The source of the driver's results, or a list with a source for each driver. A source is `auto`, \
         `exit-code`, `pytest`, `unittest`, `go`, `cargo`, `maven`, `jest`, `node`, `locust`, `k6`, `tap`, or the path \
         of a JUnit file, which can contain `*`."),
    key!("check_results", RESULTS, default "auto", "Like `run_results`, for the checks."),
    key!("requires_traffic", Shape::Boolean, default "true",
        "Whether a pass needs packets from the drivers to the nodes, during and after the faults."),
    key!("assume", Shape::Dictionary("entry", &Shape::Scalar), unset "Hearsay infers the reading",
        "The reading of the programs' history, as for `hearsay check --assume`, such as `{initial: preloaded}`."),
    key!("options", Shape::Any("options"), unset "the default options",
        "The options of the models, as for `hearsay check --options`, such as `{data: {bank_total: 100}}`."),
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
    BURSTS,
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
