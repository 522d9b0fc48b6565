//! Tests that new keys do not change the meaning of released names.

use std::collections::BTreeSet;

use hearsay_faults::FAULT_SPECS;

use super::*;

/// The number of keys in each released section of `key_history.txt`.
const RELEASED: &[(&str, usize)] = &[("de60aa7", 482), ("cc3977e", 150), ("71eee71", 79)];

fn paths_of(campaign: &str, parameters: &[&str]) -> Paths {
    Paths::of(&Node::parse(campaign).unwrap(), &Vec::from_iter(parameters.iter().map(|name| (*name).to_owned())))
}

fn meaning(paths: &Paths, key: &str) -> Option<String> {
    paths.resolve(key, true).ok().map(|path| dotted(&path))
}

/// Returns the paths of each workload with all kinds of faults, with and without a subject.
fn every_campaign() -> impl Iterator<Item = Paths> {
    WORKLOAD_KEYS.iter().flat_map(|workload| {
        let kinds = Vec::from_iter(FAULT_SPECS.iter().map(|kind| format!("{}: {{}}", kind.name))).join(", ");
        let settings = if workload.name == "custom" { "{operations: {push: {}}}" } else { "{}" };
        let text = format!("workload: {{{}: {settings}}}\nfaults: {{kinds: [{kinds}]}}\n", workload.name);
        [paths_of(&text, &[]), paths_of(&format!("{text}subject: db\n"), &[])]
    })
}

#[test]
fn the_history_lists_every_key_under_its_release() {
    let mut declared = BTreeSet::new();
    for paths in every_campaign() {
        for (step, parents) in paths.all.iter().filter_map(|path| path.split_last()) {
            let names = step.spec.into_iter().flat_map(|spec| [Some(spec.name), spec.alias]).flatten();
            declared.extend(names.map(|name| (paths.map_name(parents), name)));
        }
    }

    let version = env!("CARGO_PKG_VERSION");
    let listed = BTreeSet::from_iter(HISTORY.keys.keys().map(|&(map, name)| (map.to_owned(), name)));
    let (new, removed) = (&declared - &listed, &listed - &declared);
    assert!(new.is_empty(), "list these keys under [{version}] in key_history.txt: {new:?}");
    assert!(removed.is_empty(), "these keys of key_history.txt must keep working: {removed:?}");

    let size = |release| HISTORY.keys.values().filter(|added| **added == release).count();
    let mut sizes = Vec::from_iter(HISTORY.releases.iter().enumerate().map(|(release, name)| (*name, size(release))));
    sizes.pop_if(|(name, _)| *name == version);
    assert_eq!(sizes, RELEASED, "new keys belong under [{version}]; after a release, add its section to RELEASED");
}

/// A top-level key has no longer name, so it must not be named like an older key.
#[test]
fn every_top_level_key_can_be_set() {
    for paths in every_campaign() {
        for spec in CAMPAIGN_KEYS {
            assert_eq!(meaning(&paths, spec.name).as_deref(), Some(spec.name), "an older key has this short name");
        }
    }
}

#[test]
fn a_new_key_takes_no_short_name() {
    let campaign = "subject: db\ncluster: {roles: {app: 1}}\nworkload: {lock: {}}\n\
                    faults: {kinds: [crash: {}, links: {}]}\n";
    for (key, expected) in [
        ("zones", "parameters.zones"),
        // Only the cluster of Hearsay's own node has a released key of this name.
        ("replication", "parameters.replication"),
        ("app", "cluster.roles.app"),
        ("roles.db", "cluster.roles.db"),
        ("rate", "workload.lock.rate"),
        ("lease", "workload.lock.lease"),
        ("latency", "faults.kinds.links.latency"),
        ("when.log", "faults.kinds.crash.when.log"),
    ] {
        for section in ["", "cluster.", "phases.", "workload.lock.", "faults.kinds.links."] {
            let (mut paths, new) = (paths_of(campaign, &["zones", "replication"]), format!("{section}{key}"));
            if new != expected {
                let step = |name| Step { spec: CAMPAIGN_KEYS.first(), ..Step::named(name) };
                paths.all.push(new.split('.').map(step).collect());
            }

            assert_eq!(meaning(&paths, key).as_deref(), Some(expected), "with the key {new}");
            assert!(section.is_empty() || meaning(&paths, &new).as_ref() == Some(&new), "{new}");
        }
    }
}

#[test]
fn a_name_means_what_it_meant_when_it_first_worked() {
    for (campaign, key, expected) in [
        ("workload: {bank: {}}", "isolation", Some("parameters.isolation")),
        ("workload: {rw-register: {}}", "isolation", Some("parameters.isolation")),
        ("workload: {bank: {}}", "workload.isolation", Some("workload.bank.isolation")),
        ("workload: {bank: {}}", "bursts", Some("workload.bank.bursts")),
        ("workload: {bank: {}}", "size", None),
        ("cluster: {roles: {leader: 1}}\nfaults: {kinds: [crash: {}]}", "leader", Some("cluster.roles.leader")),
        ("cluster: {roles: {clients: 1}}\nworkload: {log: {}}", "clients", Some("workload.log.clients")),
        ("faults: {kinds: [crash: {}, replace-and-return: {}]}", "for", None),
    ] {
        let paths = paths_of(&format!("subject: db\n{campaign}\n"), &["isolation", "size"]);
        assert_eq!(meaning(&paths, key).as_deref(), expected, "{key} in {campaign}");
    }
}
