//! The reference pages for campaigns, subjects, faults and node settings, from their key tables.

use hearsay_core::{SETTINGS, Setting};
use hearsay_faults::reading::{KeySpec, Omitted, Shape};
use hearsay_faults::{FAULT_SPECS, PartitionShape, TRIGGER_KEYS};
use hearsay_plan::campaign::CAMPAIGN_KEYS;
use hearsay_plan::subject::{PLACEHOLDERS, SUBJECT_KEYS};

use super::markdown::{sentence, table};
use super::node_keys::{CORRECTION_KEYS, NODE_KEYS};

const CAMPAIGN_EXAMPLE: &str = "\
campaign: my-first
cluster: {nodes: 3}
workload: {register: {keys: 5, clients: 4, rate: 100}}
phases: {faults: 10s}
faults: {between: 1s, kinds: [{crash: {nodes: one, for: 2s}}]}
";

pub(super) fn campaign_page() -> String {
    let mut text = format!(
        "# Campaign keys

A campaign is a YAML file that specifies a test: the cluster, the workload, the faults and the
expected verdicts. This is a complete campaign:

```yaml
{CAMPAIGN_EXAMPLE}```

- A duration has a unit, such as `1500ms`, `1.5s` or `1m 30s`.
- Where `[min, max]` is allowed, the seed selects a value from that inclusive range. In `limits`, the
  two numbers are bounds.
- Numbers may be quoted.
- An unknown key is an error. So is giving a key under both its name and its alias.

{}## Top-level keys

",
        editor_support("campaign")
    );
    text += &key_table(CAMPAIGN_KEYS);
    text += "The [models](models.md) page lists the models for `expect`. The [faults](faults.md) page lists the\n\
             entries of `faults.kinds`.\n\n";
    for key in CAMPAIGN_KEYS {
        text += &match key.shape {
            Shape::Either(&[Shape::Map(own_node), Shape::Map(subject)]) => {
                format!("{}## `{}` with a subject\n\n{}", section(2, key.name, own_node), key.name, key_table(subject))
            }
            Shape::Choice(workloads) => workload_sections(workloads),
            Shape::Map(keys) => section(2, key.name, keys),
            _ => String::new(),
        };
    }
    text
}

/// Lists the keys that most workloads share once, and then the remaining keys of each workload.
fn workload_sections(workloads: &[KeySpec]) -> String {
    let has_mix = |workload: &&KeySpec| nested_keys(workload).iter().any(|key| key.name == "mix");
    let is_common = |key: &KeySpec| {
        let is_same = |other: &KeySpec| format!("{key:?}") == format!("{other:?}");
        workloads.iter().filter(has_mix).all(|workload| nested_keys(workload).iter().any(is_same))
    };
    let common: Vec<KeySpec> = nested_keys(&workloads[0]).iter().copied().filter(is_common).collect();
    let mut text = "## `workload`\n\n`workload` has exactly one key, which selects the workload.\n\n".to_owned();
    let summary =
        |workload: &KeySpec| [format!("[`{0}`](#workload{0})", workload.name), workload.description.to_owned()];
    text += &table(["Workload", "Description"], workloads.iter().map(summary));
    text += "### Common workload keys\n\nMost workloads have these keys.\n\n";
    text += &(key_table(&common) + &nested_sections(4, "workload.NAME.", &common));
    for workload in workloads {
        let mut keys = nested_keys(workload).to_vec();
        let path = format!("workload.{}", workload.name);
        text += &format!("### `{path}`\n\n{}", workload.description);
        if has_mix(&workload) {
            keys.retain(|key| !is_common(key));
            text += " The workload has the [common keys](#common-workload-keys) and these:";
        }
        text += &format!("\n\n{}{}", key_table(&keys), nested_sections(4, &format!("{path}."), &keys));
    }
    text
}

pub(super) fn subject_page() -> String {
    let mut text = format!(
        "# Subject keys

A subject is a YAML file that describes a system under test: how to start a node, when the node is
ready, and which client connects to it. [Test your database](../guides/test-your-database.md) shows
how to write one.

A command is a list of strings: the program and its arguments. It is not run through a shell.
Numbers may be quoted. An unknown key is an error, and so is giving a key under both its name and
its alias.

{}## Top-level keys

",
        editor_support("subject")
    );
    text += &(key_table(SUBJECT_KEYS) + &nested_sections(2, "", SUBJECT_KEYS));
    text += "## Placeholders\n\nHearsay replaces these placeholders in commands, files, \
        environment variables and readiness\n\
             checks. In YAML, quote a string that starts with `{`.\n\n\
             An argument that consists only of `{members...}` or `{addresses...}`, with or without a role, becomes\n\
             one argument for each node.\n\n";
    let placeholder = |(name, meaning): &(&str, &str)| [format!("`{{{name}}}`"), sentence(meaning)];
    text += &table(["Placeholder", "Value"], PLACEHOLDERS.iter().map(placeholder));
    text += "`{secret.NAME}` stands for a [secret](secrets.md).\n\n";
    text += "## Built-in clients\n\nFor any other system, write a client program \
        that follows the [client protocol](client-protocol.md).\n\n";
    let clients = hearsay_subjects::CLIENTS.iter().map(|(name, about, _)| [format!("`{name}`"), (*about).to_owned()]);
    text + &table(["Client", "Connects to"], clients)
}

pub(super) fn faults_page() -> String {
    let mut text = "# Faults

A campaign lists its faults under [`faults.kinds`](campaign-keys.md#faults). Each entry has one key,
the name of the fault, whose value is a map of parameters:

```yaml
faults:
  between: [1s, 2s]
  kinds:
    - partition: {shapes: [halves, isolate-one], for: [2s, 4s]}
    - crash: {nodes: [one, majority], for: 2s}
```

Hearsay verifies that each fault took effect and that the cluster recovered. If it cannot verify
that, the outcome of the run is `unknown`.

With real processes, the disk faults need access to `/dev/fuse`, and `links` needs access to
`/dev/net/tun`. Without it, `power-cut` only kills the nodes and `links` is skipped. The run is then
`unknown`, unless the campaign lists those kinds under `faults.optional`.
A campaign with `slow-disk`, `failing-disk` or `full-disk`, or with only `links`, is rejected
before it starts. `hearsay doctor` explains how to get access.

The [faults on connections](connection-faults.md) need the same device as `links`, and a subject that
uses TCP. [Faults on machines, addresses and names](network-faults.md) explains `address-change`, `dns`,
the silence after `power-cut`, and the faults that affect only some packets.

[Test restores from a backup](../guides/restore-a-backup.md) explains the `restore` fault.
`replace-and-return` works only with Hearsay's own node. `custom` and `upgrade` work only
with a subject that [defines their commands](../guides/custom-faults.md).

"
    .to_owned();
    let summary = |fault: &KeySpec| [format!("[`{0}`](#{0})", fault.name), sentence(fault.description)];
    text += &table(["Fault", "Effect"], FAULT_SPECS.iter().map(summary));
    for fault in FAULT_SPECS {
        text += &format!("## `{}`\n\n{}\n\n{}", fault.name, sentence(fault.description), key_table(nested_keys(fault)));
        if fault.name == "partition" {
            let row = |shape: PartitionShape| {
                [format!("`{shape}`"), shape.nodes_min().to_string(), sentence(shape.meaning())]
            };
            text += &table(["Shape", "Minimum nodes", "Effect"], PartitionShape::ALL.map(row));
        }
    }
    text + "## Triggers

`when` makes a fault wait for an event. It has exactly one of the keys `before`, `after`, `log` and
`leader`. [Time a fault precisely](../guides/time-a-fault.md) explains the effect on each fault.

" + &key_table(TRIGGER_KEYS)
}

pub(super) fn node_page() -> String {
    let mut text = "# Node settings

`hearsay node` reads its configuration from a YAML file. [Run a cluster](../guides/run-a-cluster.md)
shows a complete example. Campaigns generate this file from their
[`cluster` keys](campaign-keys.md#cluster), so you need it only to run nodes yourself.

Relative paths are resolved from the directory of the file. Keys that end in `_ms` are in
milliseconds. Numbers may be quoted. An unknown key is an error, and so is giving a key under both
its name and its alias.

## Top-level keys

"
    .to_owned();
    text += &(key_table(NODE_KEYS) + &nested_sections(2, "", NODE_KEYS));
    text + "## The clock correction file\n\nThe file that `clock_correction` names has these keys.\n\n"
        + &key_table(CORRECTION_KEYS)
        + &changeable_settings()
}

fn changeable_settings() -> String {
    let list = |is_listed: fn(&&Setting) -> bool| {
        Vec::from_iter(SETTINGS.iter().filter(is_listed).map(|setting| format!("- `{}`", setting.key()))).join("\n")
    };
    format!(
        "## Changing a setting

Nodes may differ in these settings, so you can change them by restarting one node at a time:

{}

### Cluster options

With `settings.dissemination`, [`hearsay kv option`](commands.md#hearsay-kv-option) changes an
option on all nodes of a running cluster. The new value survives restarts, and overrides the setting
of the same name. These settings are options:

{}
",
        list(|setting| setting.may_differ),
        list(|setting| setting.is_option),
    )
}

fn editor_support(kind: &str) -> String {
    format!(
        "For completion and validation in an editor, run `hearsay schema {kind} > {kind}.schema.json`
and start the YAML file with `# yaml-language-server: $schema={kind}.schema.json`.

"
    )
}

/// The keys of the map that is the value of a key, or one form of its value.
fn nested_keys(key: &KeySpec) -> &'static [KeySpec] {
    match key.shape {
        Shape::Map(keys) | Shape::Either(&[.., Shape::Map(keys)]) => keys,
        _ => &[],
    }
}

/// Renders the keys of the map at `path` under a heading of this level, then its nested maps.
fn section(level: usize, path: &str, keys: &[KeySpec]) -> String {
    let below = nested_sections(level + 1, &format!("{path}."), keys);
    format!("{} `{path}`\n\n{}{below}", "#".repeat(level), key_table(keys))
}

fn nested_sections(level: usize, prefix: &str, keys: &[KeySpec]) -> String {
    let nested_section = |key: &KeySpec| match key.shape {
        // The maps inside an entry are the same as those at the top level, so they are not repeated.
        Shape::Dictionary(_, &Shape::Map(keys)) => {
            format!("{} `{prefix}{}.NAME`\n\n{}", "#".repeat(level), key.name, key_table(keys))
        }
        _ if nested_keys(key).is_empty() => String::new(),
        _ => section(level, &format!("{prefix}{}", key.name), nested_keys(key)),
    };
    keys.iter().map(nested_section).collect()
}

/// Renders a table of keys with their types, defaults and descriptions.
fn key_table(keys: &[KeySpec]) -> String {
    let row = |key: &KeySpec| {
        let default = match key.omitted {
            Omitted::Default(yaml) => format!("`{yaml}`"),
            Omitted::Derived(text) | Omitted::Unset(text) => text.to_owned(),
            _ => "required".to_owned(),
        };
        let alias = key.alias.map(|alias| format!(" Alias: `{alias}`.")).unwrap_or_default();
        [format!("`{}`", key.name), key.shape.to_string(), default, format!("{}{alias}", key.description)]
    };
    table(["Key", "Type", "Default", "Description"], keys.iter().map(row))
}

#[test]
fn the_example_campaign_is_valid() {
    hearsay_plan::campaign::parse("example.yaml", CAMPAIGN_EXAMPLE).unwrap_or_else(|errors| panic!("{errors}"));
}
