//! Tests the precedence among keys with the same short name.

use std::collections::BTreeSet;

use hearsay_faults::FAULT_SPECS;

use super::*;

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
fn every_top_level_key_can_be_set() {
    for paths in every_campaign() {
        for spec in CAMPAIGN_KEYS {
            assert_eq!(meaning(&paths, spec.name).as_deref(), Some(spec.name));
        }
    }
}

/// A new key must not make the short name of another key ambiguous. Add the new key to `YIELDING_KEYS` if it does.
#[test]
fn few_short_names_are_ambiguous() {
    let mut ambiguous = BTreeSet::new();
    for paths in every_campaign() {
        for path in &paths.all {
            let name = &path[path.len() - 1].name;
            if paths.best_matches(&[name]).len() > 1 {
                ambiguous.insert(name.clone());
            }
        }
    }
    let of_several_faults = "after at_least before for from join leader log occurrence path previous provoke quiet replies weight when within";
    assert_eq!(Vec::from_iter(ambiguous).join(" "), of_several_faults);
}

#[test]
fn a_short_name_selects_the_key_with_the_highest_precedence() {
    for (campaign, key, expected) in [
        ("workload: {bank: {}}", "isolation", Some("parameters.isolation")),
        ("workload: {rw-register: {}}", "isolation", Some("parameters.isolation")),
        ("workload: {bank: {}}", "workload.isolation", Some("workload.bank.isolation")),
        ("workload: {bank: {}}", "bursts", Some("workload.bank.bursts")),
        ("workload: {bank: {}}", "size", Some("parameters.size")),
        ("zones: {names: [a]}", "preload", Some("parameters.preload")),
        ("workload: {bank: {}}", "cluster", Some("cluster")),
        ("cluster: {roles: {sessions: 1}}\nworkload: {register: {}}", "sessions", Some("cluster.roles.sessions")),
        ("workload: {register: {}}", "sessions", Some("workload.register.sessions")),
        ("faults: {kinds: [links: {}]}", "latency", Some("faults.kinds.links.latency")),
        ("faults: {kinds: [crash: {}]}", "latency", Some("zones.latency")),
        ("faults: {kinds: [links: {}, crash: {}]}", "quiet", Some("faults.kinds.crash.quiet")),
        ("workload: {command: {}}", "clients", Some("zones.clients")),
        ("cluster: {roles: {leader: 1}}\nfaults: {kinds: [crash: {}]}", "leader", Some("cluster.roles.leader")),
        ("cluster: {roles: {clients: 1}}\nworkload: {log: {}}", "clients", Some("workload.log.clients")),
        ("faults: {kinds: [crash: {}, replace-and-return: {}]}", "for", None),
    ] {
        let paths = paths_of(&format!("subject: db\n{campaign}\n"), &["isolation", "size", "preload", "cluster"]);
        assert_eq!(meaning(&paths, key).as_deref(), expected, "{key} in {campaign}");
    }
}
