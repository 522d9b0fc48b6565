//! Every key of a node's configuration file, with its type, default and meaning.
//!
//! The node reads the file with serde. The tests in `parser_tests` compare these tables with what
//! it accepts.

use hearsay_core::{SETTINGS, Setting, SettingValues};
use hearsay_faults::key;
use hearsay_faults::reading::{KeySpec, Shape};
use hearsay_plan::campaign::when_omitted;

const ANY: Shape = Shape::Integer(0, u64::MAX);
const POSITIVE: Shape = Shape::Integer(1, u64::MAX);
const POSITIVE_U32: Shape = Shape::Integer(1, u32::MAX as u64);
const HOPS: Shape = Shape::Integer(0, u8::MAX as u64);
const PATH: Shape = Shape::Text("path");
const ADDRESS: Shape = Shape::Pattern { label: "IP:PORT", regex: ":[0-9]+$", example: "127.0.0.1:7200" };
const HOST: Shape = Shape::Pattern { label: "HOST:PORT", regex: ":[0-9]+$", example: "db-1:7200" };
const NODE: Shape = Shape::Pattern { label: "node name", regex: "^n?[0-9]+$", example: "n2" };
const NODE_NUMBERS: Shape = Shape::List(&Shape::Integer(1, u16::MAX as u64));
const DIRECTION: Shape = Shape::Word(&["push", "pull", "push-pull"]);

pub(super) const NODE_KEYS: &[KeySpec] = &[
    key!(
        "cluster",
        Shape::Text("DNS label"),
        required,
        "The name of the cluster, as in its certificates: 1 to 40 lowercase letters, digits and hyphens."
    ),
    key!("node", NODE, required, "The name of this node, from `n1` to `n65535`."),
    key!("listen", ADDRESS, unset "this node's address in `members` or `join`",
        "The UDP address to listen on. If this node has a host name, the default is its port on all IPv4 addresses."),
    key!("data", PATH, required, "The directory of the store. It is created if it does not exist."),
    key!(
        "certificates",
        Shape::Map(CERTIFICATE_KEYS),
        required,
        "The TLS files, as `hearsay certificates` writes them."
    ),
    key!(
        "members",
        Shape::Dictionary("node name", &HOST),
        required,
        "The initial members of the cluster and their addresses. A joining node can add later members, \
         in case no initial member is alive; see `settings.members`."
    ),
    key!("join", Shape::Map(JOIN_KEYS), unset "this node is an initial member",
        "Makes this node join a running cluster. The node must not be in `members`."),
    key!("settings", Shape::Map(SETTINGS_KEYS), default "{}",
        "The protocol settings. Nodes with different settings reject each other, with a few \
         [exceptions](#changing-a-setting)."),
    key!("zones", Shape::List(&Shape::Map(ZONE_KEYS)), unset "no zones",
        "The zones, in the same order on all nodes. `settings.replication` must be the sum of their replicas."),
    key!("zone", Shape::Text("zone"), unset "required for a node that joins and that no zone lists",
        "The zone of this node. The node refuses to start if its name belongs to another zone."),
    key!("near_neighbors", Shape::Integer(0, u64::MAX), default "0",
        "An alias of `settings.near_neighbors`."),
    key!("clock_correction", PATH, unset "no correction",
        "A file with a correction to apply to the machine's wall clock."),
    key!("log", Shape::Text("log filter"), default "info",
        "`error`, `warn`, `info`, `debug`, `trace`, or directives per module. `RUST_LOG` overrides it."),
];

const ZONE_KEYS: &[KeySpec] = &[
    key!("name", Shape::Text("zone"), required, "The name of the zone."),
    key!("replication", Shape::Integer(1, u64::MAX), required, "The number of replicas of each key in this zone."),
    key!("nodes", Shape::List(&Shape::Text("node")), required, "The initial members in this zone."),
];

const CERTIFICATE_KEYS: &[KeySpec] = &[
    key!("authority", PATH, required, "The certificate of the cluster's certificate authority."),
    key!("certificate", PATH, required, "The certificate of this node."),
    key!("key", PATH, required, "The private key of this node."),
];

const JOIN_KEYS: &[KeySpec] = &[
    key!("address", HOST, required, "The address at which other nodes reach this node."),
    key!("replaces", NODE, unset "the node gets its own place on the ring",
        "A permanently failed node whose place on the ring this node takes."),
];

const SETTINGS_KEYS: &[KeySpec] = &{
    let mut keys = [key_of(&SETTINGS[0]); SETTINGS.len()];
    let mut index = 1;
    while index < keys.len() {
        keys[index] = key_of(&SETTINGS[index]);
        index += 1;
    }
    keys
};

const fn key_of(setting: &Setting) -> KeySpec {
    let shape = match setting.values {
        SettingValues::Boolean => Shape::Boolean,
        SettingValues::Integer(min, max) | SettingValues::Milliseconds(min, max) => Shape::Integer(min, max),
        SettingValues::Word(words) => Shape::Word(words),
        SettingValues::Members => NODE_NUMBERS,
        SettingValues::Dissemination => Shape::Map(DISSEMINATION_KEYS),
    };
    let key =
        KeySpec::new(setting.key(), shape, when_omitted(setting.default), setting.description, setting.description);
    if setting.preferred_name.is_some() { key.formerly(setting.name) } else { key }
}

const DISSEMINATION_KEYS: &[KeySpec] = &[
    key!("protocol", Shape::Word(&["direct", "periodic", "rumor", "tree", "plumtree"]), default "plumtree",
        "The broadcast protocol. `direct` and `tree` require `membership: full`."),
    key!("membership", Shape::Word(&["full", "hyparview"]), default "hyparview",
        "Whether a node gossips with all members (`full`) or with a partial view of them (`hyparview`)."),
    key!("exchange", Shape::Map(EXCHANGE_KEYS), default "{}",
        "The periodic digest exchange. It backs up every protocol, and `periodic` uses nothing else."),
    key!("rumor", Shape::Map(RUMOR_KEYS), default "{}", "The settings of rumor mongering."),
    key!("tree", Shape::Map(TREE_KEYS), default "{}", "The settings of the static spanning tree."),
    key!("plumtree", Shape::Map(PLUMTREE_KEYS), default "{}", "The settings of Plumtree."),
    key!("hyparview", Shape::Map(HYPARVIEW_KEYS), default "{}", "The settings of HyParView."),
];

const EXCHANGE_KEYS: &[KeySpec] = &[
    key!("direction", DIRECTION, default "push-pull",
        "Whether the node that starts an exchange sends updates, receives them, or both."),
    key!("interval_ms", ANY, default "2000",
        "The interval between the exchanges that a node starts. `0` disables them."),
    key!("fan_out", POSITIVE, default "1", "The number of peers in each exchange."),
];

const RUMOR_KEYS: &[KeySpec] = &[
    key!("direction", DIRECTION, default "push",
        "Whether the node that makes a contact sends rumors, receives them, or both."),
    key!("interest", Shape::Word(&["blind", "feedback"]), default "feedback",
        "Which contacts make a node lose interest in a rumor: all (`blind`), or those where the peer already knew it \
         (`feedback`)."),
    key!("loss_by", Shape::Word(&["coin", "counter"]), default "counter",
        "Whether a node loses interest with probability 1/k at each such contact (`coin`), or after k of them \
         (`counter`)."),
    key!("k", POSITIVE_U32, default "3", "The parameter k of `loss_by`."),
    key!("fan_out", POSITIVE, default "1", "The number of peers that a node contacts in each round."),
    key!("round_ms", POSITIVE, default "100", "The interval between rounds."),
];

const TREE_KEYS: &[KeySpec] = &[key!("fan_out", POSITIVE, default "4", "The number of children of each node.")];

const PLUMTREE_KEYS: &[KeySpec] = &[
    key!("announce_delay_ms", ANY, default "20",
        "How long announcements are held so that they can be sent in a batch."),
    key!("graft_timeout_ms", POSITIVE, default "300",
        "The maximum time to wait for an announced message before requesting it. The node adapts the actual timeout."),
    key!("graft_timeout_min_ms", ANY, default "40", "The lower bound of the adaptive graft timeout."),
    key!("graft_retry_ms", POSITIVE, default "100", "How long to wait for one announcer before asking the next."),
    key!("missing_ms", POSITIVE, default "30000", "How long a message that never arrives is remembered as missing."),
    key!("recent_ms", ANY, default "30000", "The maximum age of the messages that are announced to a new neighbor."),
    key!("threshold", Shape::Integer(0, u16::MAX as u64), default "7",
        "How many hops shorter an announced path must be to replace the path that delivered the message."),
];

const HYPARVIEW_KEYS: &[KeySpec] = &[
    key!("active_max", Shape::Integer(1, 64), default "5", "The size of the active view: the fan-out plus one."),
    key!("passive_max", Shape::Integer(1, 1_000), default "30",
        "The size of the passive view. It must be at least `active_max`."),
    key!("arwl", HOPS, default "6", "The active random walk length: the number of hops of a FORWARDJOIN message."),
    key!("prwl", HOPS, default "3",
        "The passive random walk length: the number of remaining hops at which a FORWARDJOIN also enters the passive \
         view."),
    key!("shuffle_active", ANY, default "3", "The number of active peers in a shuffle."),
    key!("shuffle_passive", ANY, default "4", "The number of passive peers in a shuffle."),
    key!("shuffle_ttl", HOPS, default "6", "The number of hops of a shuffle."),
    key!("shuffle_interval_ms", POSITIVE, default "10000", "The interval between shuffles."),
    key!("neighbor_timeout_ms", POSITIVE, default "1000",
        "How long to wait for a response to a JOIN or NEIGHBOR message."),
    key!("replenish_interval_ms", POSITIVE, default "1000",
        "The delay before candidates are retried after all of them failed. It doubles each time, up to 32 times this \
         value."),
    key!("probe_interval_ms", POSITIVE, default "10000",
        "The delay before lost peers and other contacts are retried. It doubles each time, up to 8 times this value."),
    key!("swap_interval_ms", ANY, default "4000",
        "The delay before a node swaps a neighbor to mix the overlay. It quadruples after each swap, up to 1024 \
         times this value. `0` disables swaps."),
    key!("contacts", NODE_NUMBERS, default "[]",
        "The numbers of the nodes through which a node joins the overlay. If empty, the first members are used."),
];

const SIGNED: Shape = Shape::Pattern { label: "signed integer", regex: "^-?[0-9]+$", example: "-5" };

pub(super) const CORRECTION_KEYS: &[KeySpec] = &[
    key!("offset_ns", SIGNED, required, "The nanoseconds to add to the wall clock at the reference time."),
    key!("drift_ppb", SIGNED, default "0", "The nanoseconds to add for every second since the reference time."),
    key!("reference_ns", ANY, default "0",
        "The reference time on the machine's wall clock, in nanoseconds since 1970."),
];
