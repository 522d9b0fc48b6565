//! The keys under `cluster` in a campaign file.

use hearsay_core::{SETTINGS, Setting, SettingDefault, SettingValues};
use hearsay_faults::key;
use hearsay_faults::reading::{KeySpec, Omitted, Shape};

use crate::bounds::{NODES_MAX, PROCESSES_MAX};

pub(in crate::campaign) const YEAR_MS: u64 = 365 * 86_400_000;

pub(super) const NODES: Shape = Shape::Integer(1, NODES_MAX as u64);

/// The keys under `cluster` in a campaign that has a subject.
pub(in crate::campaign) const SUBJECT_CLUSTER_KEYS: &[KeySpec] = &[
    key!("nodes", Shape::Integer(1, PROCESSES_MAX as u64), derived "the subject's `nodes`", "The number of nodes."),
    key!("roles", Shape::Dictionary("role", &Shape::Integer(1, PROCESSES_MAX as u64)), unset "the subject's sizes",
        "The number of nodes of some of the subject's roles, such as `{replica: 4}`. It replaces `nodes`."),
    key!("arguments", Shape::List(&Shape::Scalar), unset "no extra arguments",
        "Arguments to append to the commands that start a node, such as `[--snapshot-count=100]`."),
];

/// The keys under `cluster` in a campaign for Hearsay's own node.
pub(in crate::campaign) const CLUSTER_KEYS: &[KeySpec] = &{
    let nodes = key!("nodes", NODES, required, "The number of nodes. More than 250 can only be simulated.");
    let mut keys = [nodes; SETTINGS.len()];
    let mut index = 0;
    while index < keys.len() {
        if !matches!(SETTINGS[index].values, SettingValues::Members) {
            keys[index] = key_of(&SETTINGS[index]);
        }
        index += 1;
    }
    keys
};

const fn key_of(setting: &Setting) -> KeySpec {
    let values = if let Some(values) = setting.campaign_values { values } else { setting.values };
    let shape = match values {
        SettingValues::Boolean => Shape::Boolean,
        SettingValues::Integer(min, max) => Shape::Integer(min, max),
        SettingValues::Milliseconds(min, u64::MAX) => Shape::duration_from(min),
        SettingValues::Milliseconds(min, max) => Shape::Duration(min, max),
        SettingValues::Word(words) => Shape::Word(words),
        SettingValues::Members => NODES,
        SettingValues::Dissemination => Shape::Map(DISSEMINATION_KEYS),
    };
    let omitted = when_omitted(setting.campaign_default);
    let mut key = KeySpec::new(setting.campaign_key, shape, omitted, setting.description, setting.campaign_summary);
    key.alias = setting.campaign_alias;
    key
}

/// Converts the default of a setting to that of a key.
pub const fn when_omitted(default: SettingDefault) -> Omitted {
    match default {
        SettingDefault::Value(text) => Omitted::Default(text),
        SettingDefault::Derived(text) => Omitted::Derived(text),
        SettingDefault::Unset(text) => Omitted::Unset(text),
    }
}

/// Returns the allowed values of a key under `cluster`. An unknown name does not compile.
pub(super) const fn shape_of(name: &str) -> &'static Shape {
    let mut index = 0;
    while !CLUSTER_KEYS[index].name.eq_ignore_ascii_case(name) {
        index += 1;
    }
    &CLUSTER_KEYS[index].shape
}

/// The keys under `cluster.dissemination`.
pub(in crate::campaign) const DISSEMINATION_KEYS: &[KeySpec] = &[
    key!("protocol", Shape::Word(&["direct", "periodic", "rumor", "tree", "plumtree"]), default "plumtree",
        "The broadcast protocol. `direct` and `tree` require `membership: full`."),
    key!("membership", Shape::Word(&["full", "hyparview"]), default "hyparview",
        "Whether a node gossips with all members (`full`) or with a partial view of them (`hyparview`)."),
    key!("exchange_interval", Shape::duration_from(0), default "2s",
        "The interval between the digest exchanges that a node starts. `0s` disables them for broadcasts."),
    key!("active_view", Shape::Integer(1, 64), default "5", "With `hyparview`, the number of neighbors of a node."),
    key!("probe_interval", Shape::duration_from(1), default "10s",
        "With `hyparview`, the initial delay before a node retries lost peers. The delay grows with each attempt."),
    key!("shuffle_interval", Shape::duration_from(1), default "10s",
        "With `hyparview`, the interval between shuffles."),
];
