//! Every key of a campaign file, with its type, default and meaning.
//!
//! The parser accepts exactly these keys and quotes the descriptions in its errors. The JSON Schema
//! and the reference page are generated from the same tables.

pub(super) mod cluster;
pub(super) mod workload;

use hearsay_faults::kind::FAULT_MIN_MS;
use hearsay_faults::reading::{DURATION_MAX_MS, KeyDoc, KeySpec, Shape};
use hearsay_faults::{FAULT_KINDS, FAULT_SPECS, key, key_docs};

use self::cluster::{CLUSTER_KEYS, DISSEMINATION_KEYS, SUBJECT_CLUSTER_KEYS, shape_of};
use self::workload::{
    AT_MOST_KEYS, BROADCAST_KEYS, COUNTER_KEYS, COUNTER_MIX_KEYS, HOT_KEYS, MIX_KEYS, OPTIONS_KEYS, REGISTER_KEYS,
    SCAN_KEYS, SCAN_MIX_KEYS, SET_KEYS, SET_MIX_KEYS, WORKLOAD_KEYS,
};
use crate::bounds::NAME;
use crate::preload;

const REPLICATION: Shape = *shape_of("replication");

/// The largest value of the key `max_concurrent`.
pub(super) const CONCURRENT_MAX: u64 = 4;

/// The maximum number of spare nodes.
pub(super) const SPARES_MAX: u64 = 16;

/// The top-level keys of a campaign file. The nested keys are reached through their shapes.
pub const CAMPAIGN_KEYS: &[KeySpec] = &[
    key!("campaign", NAME, required, "The name of the campaign. It also names the directory of its runs."),
    key!("about", Shape::Text("string"), unset "no description",
        "One sentence that describes what the campaign tests."),
    key!("subject", Shape::Text("name or path"), unset "Hearsay's own node",
        "The system under test: the name of a shipped subject, or the path of a subject file relative to this file."),
    key!("parameters", Shape::Dictionary("name", &Shape::Scalar), unset "the subject's defaults",
        "Values for the subject's parameters, such as `{fsync: true}`."),
    key!("cluster", Shape::Either(&[Shape::Map(CLUSTER_KEYS), Shape::Map(SUBJECT_CLUSTER_KEYS)]),
        unset "the subject's settings",
        "The size and configuration of the cluster. Required unless the campaign has a `subject`."),
    key!("zones", Shape::Map(ZONES_KEYS), unset "no zones",
        "The data centers or availability zones of the nodes and clients."),
    key!("disk", Shape::Map(crate::disk::DISK_KEYS), unset "the subject's settings, or the defaults",
        "The size and crash model of the nodes' disks. Each setting overrides the subject's. Not available with `--sim`."),
    key!("workload", Shape::Choice(WORKLOAD_KEYS), unset "required without `steps`",
        "The operations that clients perform, such as `{register: {keys: 5, clients: 4, rate: 100}}`."),
    key!("preload", Shape::Map(PRELOAD_KEYS), unset "the cluster starts empty",
        "Keys that are written before the warm-up and checked at the end, such as \
         `{keys: 1000000, value_bytes: 100}`."),
    key!("phases", Shape::Map(PHASES_KEYS), unset "required without `steps`",
        "The length of each phase of a run, such as `{warmup: 2s, faults: 20s, healed: 3s}`."),
    key!("faults", Shape::Map(FAULTS_KEYS), unset "no faults", "The faults to inject, and their schedule."),
    key!("steps", Shape::List(&Shape::Any("step")), unset "random faults and operations",
        "The faults, operations, commands and waits of a scenario, in their order. See [Steps](steps.md)."),
    key!("expect",
        Shape::Either(&[
            Shape::Dictionary("model", &Shape::Word(&["holds", "violated", "any"])),
            Shape::Word(&[super::expectations::ALL_GUARANTEES]),
        ]),
        unset "`recovery`, and the guarantees of the cluster configuration or the subject's `promises`",
        "The expected verdict of each model, such as `{convergence: holds}`. A model that it does not name keeps its \
         default, so only `any` waives a promise. With Hearsay's own node, it is required \
         for the `broadcast` and `options` workloads. For its key-value workloads, `all-guarantees` expects every \
         guaranteed model, including those that do not run by default."),
    key!("limits", Shape::Dictionary("name", &Shape::Either(&[Shape::Range(&Shape::Integer(0, u64::MAX)), QUANTITY])),
        unset "no limits",
        "The maximums of [recovery times, latency and resources](recovery.md#limits), such as `{memory: 200MiB}`. With \
         Hearsay's own node, also bounds on the counters in `metrics.jsonl`, summed over all nodes. A single number is a \
         maximum."),
    key!("forbidden_logs", Shape::List(&Shape::Scalar), unset "the subject's patterns",
        "Regular expressions that no line of a node's output may match, in addition to those of the subject. The \
         checker `forbidden-logs` reports such lines. Not available with `--sim`."),
    key!("allowed_logs", Shape::List(&Shape::Scalar), unset "the subject's patterns",
        "Regular expressions for lines that are exempt from `forbidden_logs`, in addition to those of the subject."),
    key!("swarm", Shape::Map(SWARM_KEYS), unset "only the faults and the operation mix vary",
        "The settings that `--swarm` varies from seed to seed."),
];

/// The keys under `preload`.
pub(super) const PRELOAD_KEYS: &[KeySpec] = &[
    key!(
        "keys",
        Shape::Integer(0, preload::KEYS_MAX),
        required,
        "The number of keys. 0 disables the preload, including that of a standard campaign."
    ),
    key!("value_bytes", Shape::Integer(0, preload::VALUE_BYTES_MAX), unset "the workload's `value_bytes`",
        "The minimum size of a value, in bytes. All values together may have 2 GiB."),
    key!("changes", Shape::Integer(0, preload::CHANGES_MAX), unset "5% of the operations, at most 1,000",
        "The number of preloaded keys that are overwritten or deleted during the workload."),
    key!("sample", Shape::Integer(1, preload::KEYS_MAX), unset "all keys",
        "The number of keys that the final check reads in addition to the changed keys. Requires a subject."),
    key!("clients", Shape::Integer(1, preload::CLIENTS_MAX),
        unset "512 for Hearsay's own node, 32 for a built-in client, and 6 for a client program",
        "The number of requests in flight while the keys are written and checked."),
];

const QUANTITY: Shape = Shape::Text("quantity with a unit");
const ZONE: Shape = Shape::Text("zone");
const LATENCY: Shape = Shape::Duration(0, crate::zones::LATENCY_MAX_MS);

/// The keys under `zones`.
pub(super) const ZONES_KEYS: &[KeySpec] = &[
    key!("names", Shape::List(&ZONE), required, "The names of 2 to 16 zones, such as `[east, west, north]`."),
    key!("nodes", Shape::Dictionary("zone", &Shape::OneOrMore(&Shape::Text("node or role"))),
        unset "n1 is in the first zone, n2 in the second, and so on in rotation",
        "The nodes of each zone, such as `{east: [n1, n2], west: replica}`."),
    key!("latency", Shape::Either(&[LATENCY, Shape::Dictionary("zone", &Shape::Dictionary("zone", &LATENCY))]),
        default "0s",
        "The one-way latency between any two zones, or between each pair, as in `{east: {west: 30ms}}`. An entry \
         applies to both directions unless the other direction has its own."),
    key!("clients", Shape::OneOrMore(&ZONE), unset "every zone with a node that serves clients",
        "The zones among which the clients are divided. A client uses the nodes of its own zone."),
    key!("failover", Shape::duration_from(0), unset "clients stay in their zones",
        "How long a zone must be down before its clients move to the nearest zone that is up. They return once it \
         has been up for the same time."),
    key!("replication", Shape::Either(&[REPLICATION, Shape::Dictionary("zone", &REPLICATION)]),
        unset "`cluster.replication` applies, and ignores the zones",
        "The number of replicas of each key in each zone, at most 9 in total. The levels `local-one`, \
         `local-quorum` and `each-quorum` need it. Not for a subject."),
    key!("near_neighbors", *shape_of("near_neighbors"), default "0",
        "An alias of `cluster.near_neighbors`. Not for a subject."),
];

const PHASE: Shape = Shape::Duration(0, crate::bounds::PHASE_MAX_MS);

/// The keys under `phases`.
pub(super) const PHASES_KEYS: &[KeySpec] = &[
    key!("warmup", PHASE, default "0s", "How long the workload runs before the first fault."),
    key!("faults", PHASE, default "0s",
        "How long the workload runs while faults are injected. Required if the campaign has `faults`."),
    key!("healed", PHASE, default "0s", "How long the workload runs after the cluster has recovered from all faults."),
    key!("converge_within", PHASE, unset "30s, but only after the workload",
        "The maximum time to wait for the replicas to converge after the workload ends. For a subject, the final \
         reads are repeated until they succeed and show all acknowledged data, or until this time has passed. \
         It also limits each wait for the cluster to recover from a fault, which may last at least 30s. If you \
         set it, it also limits how long the nodes may differ during the workload."),
];

/// The keys under `faults`.
pub(super) const FAULTS_KEYS: &[KeySpec] = &[
    key!(
        "between",
        Shape::Range(&Shape::Duration(FAULT_MIN_MS, DURATION_MAX_MS)),
        required,
        "The gap between healing one fault and injecting the next, such as `[1s, 2s]`. Only `kinds` needs it."
    ),
    key!("max_concurrent", Shape::Integer(1, CONCURRENT_MAX), default "1",
        "The maximum number of faults that are active at the same time. They are of different kinds, and `links` \
         faults do not count.")
    .formerly("at_once"),
    key!("spares", Shape::Integer(0, SPARES_MAX), default "0",
        "The number of extra nodes that are not members at the start. Each `join` and `replace` fault uses one."),
    key!("target", Shape::Word(&["any", "leader"]), default "any",
        "The node that single-node faults affect. `leader` requires a subject with a built-in client or a `leader` key. \
         A fault's own `target` takes precedence."),
    key!("interruptions", Shape::Boolean, default "false",
        "Whether a further fault [hits each change of the members](standard-campaign.md#interruptions), and each \
         maintenance command after its first run. Requires a subject."),
    key!("bare_quorums", Shape::Integer(0, crate::bounds::BARE_QUORUM_ROUNDS_MAX), default "0",
        "The number of rounds in which one node is the [only witness](standard-campaign.md#bare-quorums) of the latest \
         writes. Requires a subject."),
    key!("lasting", Shape::List(&Shape::Any("fault")), unset "every fault is healed",
        "The choices for a last fault that is [never healed](lasting-faults.md), such as \
         `[{crash: {nodes: one}}]`."),
    key!("optional", Shape::OneOrMore(&Shape::Text("kind of fault")), unset "every fault is required",
        "The kinds of faults without which a run can pass, such as `[power-cut, links]` for a container that \
         [lacks their devices](../sandbox.md#missing-devices). The report names those that did not happen."),
    key!("silent_power_cuts", Shape::Boolean, unset "the subject's value, or `true`",
        "Whether a machine sends nothing after `power-cut` and `replace`. If false, it closes and refuses TCP \
         connections as after a crash. Requires a subject."),
    key!(
        "kinds",
        Shape::List(&Shape::Choice(FAULT_SPECS)),
        unset "required without `lasting`",
        "The faults with their parameters, such as `[{crash: {nodes: one, for: 2s}}]`. `hearsay list faults` lists \
         them."
    ),
];

const RANDOM_OR_FIXED: Shape =
    Shape::Either(&[Shape::Word(&["random", "fixed"]), Shape::FormerWord(&["drawn", "as-given"])]);

/// The keys under `swarm`.
pub(super) const SWARM_KEYS: &[KeySpec] = &[
    key!("nodes", Shape::Range(&cluster::NODES), unset "not varied", "The number of nodes, such as `[3, 7]`."),
    key!("replication", Shape::Range(shape_of("replication")), unset "not varied",
        "The number of replicas of each key. It never exceeds the number of nodes."),
    key!("vnodes", Shape::Range(shape_of("vnodes")), unset "not varied", "The number of ring tokens per node."),
    key!("read_repair", Shape::OneOrMore(shape_of("read_repair")), unset "not varied",
        "The read repair modes to choose from."),
    key!("merkle_interval", Shape::Range(&Shape::Duration(10, DURATION_MAX_MS)), unset "not varied",
        "The interval between Merkle exchanges."),
    key!("keys", Shape::Range(&workload::KEY_COUNT), unset "not varied", "The number of keys in use at a time."),
    key!("clients", Shape::Range(&workload::CLIENT_COUNT), unset "not varied", "The number of clients."),
    key!("rate", Shape::Range(&workload::RATE_RANGE), unset "not varied", "The total number of operations per second."),
    key!("key_life", Shape::Range(&workload::KEY_LIFETIME), unset "not varied",
        "How long keys are used before new ones replace them."),
    key!("mix", RANDOM_OR_FIXED, default "random",
        "Whether the weights of the operations vary. Use `fixed` if an expectation depends on them."),
    key!("faults", RANDOM_OR_FIXED, default "random",
        "Whether a run may omit some of the faults. Use `fixed` if an expectation or a limit depends on all of them."),
    key!("read_level", Shape::OneOrMore(&workload::READ_LEVELS), unset "not varied",
        "The read levels to choose from. Levels that need more replicas than a run has are skipped. Not allowed if \
         `expect` requires a model to hold."),
    key!("write_level", Shape::OneOrMore(&workload::WRITE_LEVELS), unset "not varied",
        "The write levels to choose from. Levels that need more replicas than a run has are skipped. Not allowed \
         if `expect` requires a model to hold."),
    key!("hints", Shape::OneOrMore(shape_of("hints")), unset "not varied",
        "The hinted handoff modes to choose from. Not allowed if `expect` requires a model to hold."),
    key!("sloppy", Shape::OneOrMore(&Shape::Boolean), unset "not varied",
        "The values of `cluster.sloppy` to choose from. Not allowed if `expect` requires a model to hold."),
    key!("value_bytes", Shape::Range(&workload::VALUE_SIZE), unset "not varied",
        "The minimum size of a value, in bytes."),
    key!("tombstone_grace", Shape::Range(shape_of("tombstone_grace")), unset "not varied",
        "The age at which tombstones are removed. It must be at least `cluster.request_timeout`. Not allowed if \
         `expect` requires a model to hold."),
    key!("merkle_depth", Shape::Range(shape_of("merkle_depth")), unset "not varied",
        "The depth of the Merkle trees. A shallower tree has more keys in each leaf."),
    key!("reconciliation", Shape::OneOrMore(shape_of("reconciliation")), unset "not varied",
        "The values of `cluster.reconciliation` to choose from."),
    key!("requests_max", Shape::Range(shape_of("requests_max")), unset "not varied",
        "The maximum number of requests in flight at one coordinator."),
    key!("hints_bytes", Shape::Range(shape_of("hints_bytes")), unset "not varied",
        "The maximum size of the hints that a node stores for one other node, in bytes."),
];

/// The names and descriptions of the keys in the main sections of a campaign file.
/// [`CAMPAIGN_KEYS`] has all keys with their types.
pub const SECTIONS: &[(&str, &[KeyDoc])] = &[
    ("", key_docs!(CAMPAIGN_KEYS)),
    ("cluster", key_docs!(CLUSTER_KEYS)),
    ("cluster.dissemination", key_docs!(DISSEMINATION_KEYS)),
    ("workload", key_docs!(WORKLOAD_KEYS)),
    ("workload.register", key_docs!(REGISTER_KEYS)),
    ("workload.register.mix", key_docs!(MIX_KEYS)),
    ("workload.register.hot", key_docs!(HOT_KEYS)),
    ("workload.set", key_docs!(SET_KEYS)),
    ("workload.set.mix", key_docs!(SET_MIX_KEYS)),
    ("workload.counter", key_docs!(COUNTER_KEYS)),
    ("workload.counter.mix", key_docs!(COUNTER_MIX_KEYS)),
    ("workload.scan", key_docs!(SCAN_KEYS)),
    ("workload.scan.mix", key_docs!(SCAN_MIX_KEYS)),
    ("workload.broadcast", key_docs!(BROADCAST_KEYS)),
    ("workload.options", key_docs!(OPTIONS_KEYS)),
    ("workload.options.at_most", key_docs!(AT_MOST_KEYS)),
    ("phases", key_docs!(PHASES_KEYS)),
    ("swarm", key_docs!(SWARM_KEYS)),
    ("faults", key_docs!(FAULTS_KEYS)),
    ("faults.kinds", FAULT_KINDS),
];
