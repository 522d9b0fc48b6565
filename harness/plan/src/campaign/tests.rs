//! Tests of campaign parsing. The golden tests compare the error messages for small edits of a
//! valid campaign.

use hearsay_workloads::{Expectation, Level, WorkloadSpec};

use super::{Variant, load, parse, *};
use crate::PartitionShape;

const BASE: &str = "\
campaign: base
about: the base of the golden messages
cluster:
  nodes: 5
  replication: 3
workload:
  register:
    keys: 10
    clients: 4
    rate: 100
    mix: {read: 5, write: 5}
    read_level: quorum
    write_level: quorum
phases:
  warmup: 1s
  faults: 30s
  healed: 1s
faults:
  between: [1s, 2s]
  kinds:
    - partition:
        shapes: [halves, bridge]
        for: [2s, 3s]
    - crash:
        nodes: [one, majority]
        for: 2s
    - wipe:
        for: 2s
expect:
  convergence: holds
  monotonic-reads: violated
";

/// Returns the error message for `BASE` after each `from` is replaced with its `to`.
#[track_caller]
fn message(edits: &[(&str, &str)]) -> String {
    let mut text = BASE.to_owned();
    for (from, to) in edits {
        assert_eq!(text.matches(from).count(), 1, "`{from}` has to be in the base once");
        text = text.replacen(from, to, 1);
    }
    match parse("my.yaml", &text) {
        Ok(campaign) => panic!("an invalid campaign was accepted: {campaign:#?}"),
        Err(mistakes) => mistakes.to_string(),
    }
}

/// Compares the messages of all cases with `golden.txt`. `UPDATE_GOLDEN=1 cargo test -p
/// hearsay-plan golden` regenerates the file. Review the difference before you commit it.
#[test]
fn golden_messages() {
    let mut all = String::new();
    for edits in CASES {
        for (from, to) in *edits {
            let to = if to.is_empty() { "nothing" } else { to };
            all.push_str(&format!("# {} => {}\n", from.trim().replace('\n', "\\n"), to.trim().replace('\n', "\\n")));
        }
        all.push_str(&format!("{}\n\n", message(edits)));
    }
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/campaign/golden.txt");
        std::fs::write(path, &all).expect("the golden file is written");
    }
    for (found, golden) in all.split("\n\n").zip(include_str!("golden.txt").split("\n\n")) {
        assert_eq!(found, golden, "\n{found}\n\n instead of \n\n{golden}\n");
    }
    assert_eq!(all.lines().count(), include_str!("golden.txt").lines().count(), "a case is missing in golden.txt");
}

const CASES: &[&[(&str, &str)]] = &[
    &[("nodes: 5", "nodes: 2000")],
    &[("nodes: 5", "nodes: 10001")],
    &[("replication: 3", "replicaton: 3")],
    &[("replication: 3", "replication: three")],
    &[("replication: 3", "replication: 6")],
    &[("replication: 3", "replication: 2"), ("write_level: quorum", "write_level: three")],
    &[("read_level: quorum", "read_level: 4")],
    &[("read_level: quorum", "read_level: qurom")],
    &[("nodes: 5", "nodes: 1"), ("replication: 3", "replication: 1")],
    &[("nodes: 5", "nodes: 2"), ("replication: 3", "replication: 2")],
    &[("    - wipe:", "    - earthquake:")],
    &[("    - wipe:\n        for: 2s\n", "    - wipe\n")],
    &[("bridge", "brigde")],
    &[("bridge", "halves")],
    &[("[one, majority]", "6")],
    &[("[one, majority]", "0")],
    &[("[one, majority]", "[]")],
    &[("  convergence: holds", "  bank: holds")],
    &[("  convergence: holds", "  convergence: yes")],
    &[("rate: 100", "rate: 0")],
    &[("keys: 10", "keys: 0"), ("clients: 4", "clients: 0")],
    &[("rate: 100", "rate: 1000000")],
    &[("{read: 5, write: 5}", "{read: 0}")],
    &[("warmup: 1s", "warmup: 25h")],
    &[("warmup: 1s", "warmup: 1")],
    &[("warmup: 1s", "warmup: 1,5x")],
    &[("faults: 30s", "faults: 10s")],
    &[("[1s, 2s]", "[2s, 1s]")],
    &[("[1s, 2s]", "[1s]")],
    &[("        for: [2s, 3s]\n", "")],
    &[("campaign: base", "campaign: ../base")],
    &[("campaign: base\n", "")],
    &[("  warmup: 1s", "   warmup: 1s")],
    &[("campaign: base", "campaign: base\ncampaign: two")],
    &[("  nodes: 5", "  nodes: 5\n  heartbeat_interval: 2s")],
    &[("  nodes: 5", "  nodes: 5\n  tombstone_grace: 500ms")],
    &[("  register:", "  registers:")],
    &[("    keys: 10", "    sticky: 5\n    keys: 10")],
    &[
        ("        for: [2s, 3s]", "        for: 100ms\n        at_least: 1000"),
        ("        nodes: [one, majority]", "        nodes: one\n        at_least: 1000"),
    ],
    &[("        for: [2s, 3s]", "        for: 100ms\n        at_least: 1001")],
    // Aliases and quoted numbers.
    &[("  nodes: 5", "  nodes: 5\n  repair_timeout: 1s\n  repair_patience: 1s")],
    &[("nodes: 5", "nodes: \"5x\"")],
    &[("warmup: 1s", "warmup: \"1\"")],
    // Invalid `links` faults.
    &[("    - wipe:\n        for: 2s\n", "    - links: {for: 5s}\n")],
    &[(
        "    - wipe:\n        for: 2s\n",
        "    - links: {latency: 5ms, loss: 60%, bandwidth: 10MB/s, between: node, for: 5s}\n",
    )],
    &[(
        "    - wipe:\n        for: 2s\n",
        "    - links: {latency: 2s, loss: 1, distribution: gauss, between: [nodes, nodes], weight: 2}\n",
    )],
    &[("    - wipe:\n        for: 2s\n", "    - links: {reorder: 5%, loss: 1%, for: 5s}\n")],
    &[("    - wipe:\n        for: 2s\n", "    - links: {latency: 5ms, for: 40s}\n")],
    // Several errors are reported together.
    &[("about: the base of the golden messages\n", "abuot: 5\n"), ("rate: 100", "rate: fast"), ("halves", "thirds")],
    &[("  nodes: 5", "  nodes: 5\n  speculative_delay: 2h\n  speculative_percentile: 100\n  phi_threshold: 0")],
    &[("    - wipe:", "    - slow-disk:\n        nodes: one\n        sync: 2h")],
    &[("    - wipe:", "    - power-cut:")],
    &[("    - wipe:", "    - failing-disk:\n        nodes: 6")],
    // A list in place of a map, and empty sections.
    &[("  nodes: 5\n  replication: 3\n", "  - 5\n")],
    &[("  nodes: 5\n  replication: 3\n", "")],
    &[("  convergence: holds\n  monotonic-reads: violated\n", "")],
    &[("  faults: 30s\n", "")],
    &[(
        "    - crash:\n        nodes: [one, majority]\n        for: 2s\n    - wipe:\n        for: 2s\n",
        "      crash: {nodes: one, for: 2s}\n",
    )],
    &[("        for: [2s, 3s]", "        for: [2s, 3h]")],
    &[("        for: [2s, 3s]", "        for: 50ms")],
    &[("    - wipe:\n        for: 2s\n", "    - wipe: {for: 2s, nodes: all}\n")],
    &[("    - wipe:\n        for: 2s\n", "    - clock: {nodes: one, for: 2s}\n")],
    &[("    - wipe:\n        for: 2s\n", "    - clock: {nodes: one, for: 2s, offset: [2s, -2s], drift: 5}\n")],
    &[("    - wipe:\n        for: 2s\n", "    - clock: {nodes: one, for: 2s, offset: 2h, drift: 500}\n")],
    &[("    - wipe:\n        for: 2s\n", "    - clock: {nodes: one, for: 2s, offset: 61m, drift: [1ppm]}\n")],
    &[("    - wipe:\n        for: 2s\n", "    - clock: {nodes: one, for: 2s, offset: [-9ms, 9ms]}\n")],
    &[("    - wipe:\n        for: 2s\n", "    - leave: {nodes: [one, minority], join: empty, for: 2s}\n")],
    &[("    - wipe:\n        for: 2s\n", "    - leave: {nodes: one, join: [kept, kept], for: 2s}\n")],
    &[("    - wipe:\n        for: 2s\n", "    - leave: {nodes: one, join: full, for: 2s}\n")],
    &[("expect:", "swarm: {nodes: [7, 3], kees: 4}\nexpect:")],
    &[("expect:", "swarm: {nodes: [2, 7]}\nexpect:")],
    &[("replication: 3", "replication: 2"), ("expect:", "swarm: {nodes: [2, 7]}\nexpect:")],
    &[("read_level: quorum", "read_level: two"), ("expect:", "swarm: {replication: [3, 5]}\nexpect:")],
    &[
        ("monotonic-reads: violated", "linearizable: holds"),
        ("expect:", "swarm: {read_repair: [blocking, none]}\nexpect:"),
    ],
    &[("expect:", "swarm: {rate: [100, 900000], merkle_interval: [1s, 2s, 3s]}\nexpect:")],
    &[("expect:", "swarm: {rate: [100, 900000]}\nexpect:")],
    &[("  register:", "  set:"), ("{read: 5, write: 5}", "{update: 5, remove: 5}")],
    &[("  register:", "  counter:"), ("{read: 5, write: 5}", "{add: 5, remove: 5}")],
    &[("    keys: 10", "    keys: 10\n    hot: {keys: 11, share: 101}\n    value_bytes: 65537")],
];

#[test]
fn a_fault_phase_without_faults_is_an_error() {
    let until = BASE.find("faults:\n").expect("the base has faults");
    let expect = BASE.find("expect:").expect("the base has expectations");
    let text = format!("{}{}", &BASE[..until], &BASE[expect..]);
    let message = parse("my.yaml", &text).expect_err("a phase without faults").to_string();
    assert!(message.starts_with("my.yaml:16:11: `phases.faults` is set, but the campaign has no faults"), "{message}");
    let campaign = parse("my.yaml", &text.replace("  faults: 30s\n", "")).expect("load alone is a campaign");
    assert_eq!((campaign.faults, campaign.phases.faults_ms, campaign.phases.load_ms()), (None, 0, 2_000));
}

#[test]
fn each_workload_parses_its_own_operation_mix() {
    let workload = |name: &str, edits: &[(&str, &str)]| {
        let mut text = BASE.replace("  register:", &format!("  {name}:")).replace("  monotonic-reads: violated\n", "");
        for (from, to) in edits {
            text = text.replace(from, to);
        }
        parse("my.yaml", &text).unwrap_or_else(|mistakes| panic!("{mistakes}")).workload
    };
    let mix = "{read: 5, write: 5}";
    let set = workload("set", &[(mix, "{read: 40, add: 20, update: 40}")]);
    let WorkloadSpec::Set(spec) = &set else { panic!("{set:?}") };
    assert_eq!((spec.load.mix.read, spec.load.mix.write, spec.updates_percent), (40, 60, 66));
    assert!(set.checkers().contains(&"set-full"));
    let removals = workload("set", &[(mix, "{read: 40, add: 20, remove: 40}")]);
    assert_eq!((removals.load().mix.delete, removals.checkers()[0]), (40, "removals"));
    let WorkloadSpec::Counter(counter) = workload("counter", &[(mix, "{update: 40}")]) else { panic!("a counter") };
    assert_eq!((counter.load.mix.write, counter.updates_percent), (40, 100));
    let scan = workload("scan", &[(mix, "{read: 10, scan: 30, write: 40}\n    groups: 7\n    limit: 9")]);
    let WorkloadSpec::Scan(scan) = &scan else { panic!("{scan:?}") };
    assert_eq!((scan.load.mix.read, scan.scans_percent, scan.groups, scan.limit_max), (40, 75, 7, 9));
    let hot = workload("register", &[("keys: 10", "keys: 10\n    hot: {keys: 2, share: 80}\n    value_bytes: 65536")]);
    let hot = hot.load();
    assert_eq!((hot.hot.map(|hot| (hot.keys, hot.share_percent)), hot.value_bytes), (Some((2, 80)), 65_536));
}

#[test]
fn a_minimal_campaign_is_valid() {
    let text = "campaign: small
cluster: {nodes: \"3\"}
workload: {register: {keys: 5, clients: 4, rate: 100}}
phases: {faults: 10s}
faults: {between: 1s, kinds: [{crash: {nodes: one, for: 2s}}]}
";
    let campaign = parse("small.yaml", text).unwrap_or_else(|mistakes| panic!("{mistakes}"));
    let load = campaign.workload.load();
    assert_eq!((campaign.nodes(), load.read_level, load.write_level), (3, Level::Quorum, Level::Quorum));
    assert_eq!((load.mix.read, load.mix.write, load.mix.delete), (50, 50, 0));
    assert_eq!(campaign.expect["linearizable"], Expectation::Holds);
    assert!(!crate::make_plan(&campaign, 1).faults.is_empty());
}

#[test]
fn omitted_keys_have_defaults() {
    let campaign = parse("my.yaml", BASE).expect("the base campaign is valid");
    assert_eq!((campaign.name.as_str(), campaign.nodes()), ("base", 5));
    let default = hearsay_core::ClusterConfig::default();
    assert_eq!(campaign.cluster, hearsay_core::ClusterConfig { members: campaign.cluster.members.clone(), ..default });
    let WorkloadSpec::Register(register) = &campaign.workload else { panic!("{:?}", campaign.workload) };
    assert_eq!((register.read_level, register.sticky_clients, register.mix.delete), (Level::Quorum, 0, 0));
    assert_eq!((register.client_timeout_ms, register.overdue_skip_ms), (2_000, 1_000));
    let schedule = campaign.faults.as_ref().expect("the base has faults");
    assert_eq!(schedule.between, Span { min_ms: 1_000, max_ms: 2_000 });
    let kinds: Vec<_> = schedule.kinds.iter().map(|kind| (kind.at_least, kind.weight, kind.quiet_ms)).collect();
    assert_eq!(kinds, [(2, 1, 0), (2, 1, 0), (1, 1, 3_000)]);
    assert_eq!(schedule.kinds[0].variants[1], Variant::Partition(PartitionShape::Bridge));
    assert_eq!(schedule.kinds[1].variants[0], Variant::Crash(Size::Count(1)));
    assert_eq!(campaign.expect["convergence"], Expectation::Holds);
    assert_eq!(campaign.expect["monotonic-reads"], Expectation::Violated);
    assert_eq!(campaign.expect["availability"], Expectation::Any);
    assert_eq!(campaign.expect["recovery"], Expectation::Holds);
    assert_eq!(campaign.expect.len(), campaign.workload.checkers().len() + 1);
}

#[test]
fn every_cluster_setting_can_be_set() {
    let settings = "  vnodes: 4
  read_repair: async
  request_timeout: 2s
  repair_patience: 100ms
  requests_max: 9
  heartbeat_interval: 1s
  heartbeat_timeout: 3s
  merkle_interval: 0s
  merkle_depth: 3
  merkle_fan_out: 4
  merkle_bytes_per_s: 5000
  exchange_interval: 1s
  dot_log_max: 77
  conflict: lww
  tombstone_grace: 2d
  hints: coordinator
  sloppy: true
  hint_window: 1h
  hints_bytes: 1000
  hint_replay: 50
  speculative_delay: 20ms
  speculative_percentile: 95
  detection: phi
  phi_threshold: 4
  digest_reads: false
  reconciliation: rateless
  tombstone_expiry: timed
  skew_protection: false
";
    let text = BASE.replace("  replication: 3\n", &format!("  replication: 3\n{settings}"));
    let campaign = parse("my.yaml", &text).expect("the campaign is valid");

    let expected = hearsay_core::ClusterConfig {
        members: campaign.cluster.members.clone(),
        replication: 3,
        vnodes: 4,
        read_repair: hearsay_core::ReadRepair::Async,
        request_timeout_ms: 2_000,
        repair_patience_ms: 100,
        requests_max: 9,
        heartbeat_interval_ms: 1_000,
        heartbeat_timeout_ms: 3_000,
        merkle_interval_ms: 0,
        merkle_depth: 3,
        merkle_fan_out: 4,
        merkle_bytes_per_s: 5_000,
        exchange_interval_ms: 1_000,
        dot_log_max: 77,
        conflict: hearsay_core::Conflict::Lww,
        tombstone_grace_ms: 172_800_000,
        hints: hearsay_core::Hints::Coordinator,
        sloppy: true,
        hint_window_ms: 3_600_000,
        hints_bytes_max: 1_000,
        hint_replay_per_s: 50,
        near_neighbors: 0,
        broadcast_retention_kib: 4_096,
        speculative_delay_ms: Some(20),
        speculative_percentile: Some(95),
        detection: hearsay_core::Detection::Phi,
        phi_threshold: 4,
        digest_reads: false,
        reconciliation: hearsay_core::Reconciliation::Rateless,
        tombstone_expiry: hearsay_core::TombstoneExpiry::Timed,
        skew_protection: false,
        dissemination: None,
    };
    assert_eq!(campaign.cluster, expected);
}

#[test]
fn fault_sizes_depend_on_the_cluster_size() {
    let sizes = |nodes: u16| [Size::Minority, Size::Majority, Size::All].map(|size| size.of(nodes).ok());
    assert_eq!(sizes(1), [None, None, Some(1)]);
    assert_eq!(sizes(2), [None, None, Some(2)]);
    assert_eq!(sizes(3), [Some(1), Some(2), Some(3)]);
    assert_eq!(sizes(4), [Some(1), Some(3), Some(4)]);
    assert_eq!(sizes(5), [Some(2), Some(3), Some(5)]);
}

#[test]
fn campaigns_are_found_by_name_and_path() {
    assert_eq!(load("quickstart").expect("it ships").name, "quickstart");
    let unknown = load("quickstat").expect_err("the campaign does not exist").to_string();
    assert_eq!(unknown, "unknown campaign `quickstat`\nhelp: did you mean `quickstart`?");
    let missing = load("no/such.yaml").expect_err("the campaign does not exist").to_string();
    assert!(missing.starts_with("cannot read the campaign file no/such.yaml: "), "{missing}");
    let directory = tempfile::tempdir().expect("a folder");
    let path = directory.path().join("mine.yaml");
    std::fs::write(&path, BASE).expect("it is written");
    assert_eq!(load(path.to_str().expect("UTF-8")).expect("the campaign is valid").name, "base");
    std::fs::write(&path, BASE.replace("nodes: 5", "nodes: -5")).expect("it is written");
    let message = load(path.to_str().expect("UTF-8")).expect_err("it is wrong").to_string();
    assert!(message.contains("mine.yaml:4:10: `nodes` cannot be -5"), "{message}");
    std::fs::write(&path, [0xff, 0xfe, 0x00]).expect("it is written");
    assert!(load(path.to_str().expect("UTF-8")).is_err());
    assert!(load(directory.path().to_str().expect("UTF-8")).is_err(), "a directory is not a campaign");
}

#[test]
fn every_key_is_described_and_unique() {
    for (section, keys) in SECTIONS {
        for (position, (key, meaning)) in keys.iter().enumerate() {
            assert!(meaning.len() > 8, "{section}.{key} has no meaning");
            assert!(keys[..position].iter().all(|(other, _)| other != key), "{section}.{key} is listed twice");
        }
    }
}

proptest::proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig { failure_persistence: None, ..Default::default() })]

    /// Deleting or inserting arbitrary text may cause errors, but never a panic.
    #[test]
    fn damaged_files_never_panic(from in 0..BASE.len(), length in 0..40usize, inserted in "[ -~\n]{0,8}") {
        let until = (from + length).min(BASE.len());
        let text = format!("{}{inserted}{}", &BASE[..from], &BASE[until..]);
        match parse("my.yaml", &text) {
            Ok(campaign) => drop(crate::make_plan(&campaign, 1)),
            Err(mistakes) => proptest::prop_assert!(mistakes.to_string().starts_with("my.yaml:")),
        }
    }
}
