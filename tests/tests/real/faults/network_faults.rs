//! Silent machines and connections, new addresses, failed lookups, and partitions of some packets.

use hearsay::campaign::load;
use hearsay::plan::{Plan, make_plan};
use hearsay_tests::{TestDirectory, require};

const SUBJECT: &str = "\
subject: feed
storage: memory
environment: {BROKER: '{first}'}
roles:
  broker:
    start: [python3, feed.py, publish, '{files}/address']
    files: {address: '{addresses.broker}'}
    ready: {tcp: '{address}:8000'}
  worker:
    depends_on: [broker]
    start: [python3, feed.py, subscribe, WEAKNESS, '{data}']
    health_check: [test, -e, '{data}/last']
";
const POWER_CUT: &str = "power-cut: {target: broker, nodes: one, for: 2s}";
const HANGS: &str = "the subscriber hangs";
const LOSES_FEED: &str = "the subscriber lost its feed";

/// Writes a subject and a campaign, whose check waits for the feed for `seconds`.
fn workspace(weakness: &str, kind: &str, seconds: u32) -> TestDirectory {
    let place = TestDirectory::new();
    place.file("feed.py", include_str!("network_faults.py"));
    place.file("subject.yaml", &SUBJECT.replace("WEAKNESS", weakness));
    let campaign = format!(
        "campaign: feed\nsubject: subject.yaml\n\
         workload: {{command: {{check: [sh, -c, 'python3 feed.py check $HEARSAY_DATA/n2 {seconds}']}}}}\n\
         phases: {{warmup: 200ms, faults: 3300ms, healed: 200ms}}\nfaults: {{between: 100ms, kinds: [{kind}]}}\n"
    );
    place.file("campaign.yaml", &campaign);
    place
}

/// Checks that a fault reveals a weakness with this `message`, and that the corrected subscriber passes.
fn check(kind: &str, weakness: &str, message: &str) {
    let arguments = ["run", "campaign.yaml", "--seed", "1"];
    workspace(weakness, kind, 2).run(&arguments).expect_code(1).expect_output(message);
    workspace("none", kind, 40).run(&arguments).expect_code(0);
}

#[test]
fn a_machine_without_power_closes_no_connection() {
    require!(python, fuse);
    check(POWER_CUT, "no-timeout", HANGS);
}

#[test]
fn a_campaign_can_select_the_power_cuts_of_earlier_plans() {
    require!(python, fuse);
    let place = workspace("no-timeout", POWER_CUT, 40);
    place.file("subject.yaml", &(SUBJECT.replace("WEAKNESS", "no-timeout") + "prepare: [[touch, '{data}/state']]\n"));
    place.run(&["run", "campaign.yaml", "--seed", "1", "--set", "faults.silent_power_cuts=false"]).expect_code(0);

    let stored = make_plan(&load(&place.path().join("campaign.yaml").to_string_lossy()).unwrap(), 1).to_yaml();
    let is_silent =
        |text: &str| Plan::from_yaml("plan.yaml".as_ref(), text).unwrap().subject.unwrap().has_silent_power_cuts();
    assert!(is_silent(&stored));
    assert!(!is_silent(&stored.replace("  silent_power_cuts: true\n", "")));
}

#[test]
fn a_dropped_connection_stays_silent_after_the_heal() {
    require!(python, tun);
    check("connection-drop: {target: broker, from: worker}", "no-timeout", HANGS);
}

#[test]
fn a_cached_address_is_found() {
    require!(python);
    check("address-change: {target: broker, nodes: one, for: 2s}", "resolves-once", HANGS);
}

#[test]
fn names_follow_swapped_addresses_late() {
    require!(python);
    check("address-change: {nodes: all, swap: true, for: 2s, dns_delay: 5s}", "resolves-once", HANGS);
}

#[test]
fn a_driver_gets_names_because_it_outlives_an_address() {
    require!(python);
    let place = workspace("none", "address-change: {target: broker, nodes: one, for: 2s}", 40);
    let driver = "workload.command.run=[sh, -c, 'test {n1}$BROKER = n1n1 && exec sleep 600']";
    let without_traffic = "workload.command.requires_traffic=false";
    place.run(&["run", "campaign.yaml", "--seed", "1", "--set", driver, "--set", without_traffic]).expect_code(0);
}

#[test]
fn a_start_that_needs_names_is_found() {
    require!(python);
    check("dns: {target: worker, nodes: one, restart: true, for: 3s}", "resolves-once", "gaierror");
}

#[test]
fn a_partition_can_block_only_udp() {
    require!(python);
    let kind = "partition: {target: broker, protocol: udp, for: 3s}";
    // The corrected subscriber sends no UDP, so the fault has nothing to block.
    let arguments = ["run", "campaign.yaml", "--seed", "1", "--set", "faults.optional=partition"];
    workspace("only-udp", kind, 2).run(&arguments).expect_code(1).expect_output(LOSES_FEED);
    workspace("none", kind, 40).run(&arguments).expect_code(0);
}

#[test]
fn a_partition_can_reject_connections() {
    require!(python);
    check("partition: {target: broker, ports: 8000, reject: true, for: 3s}", "gives-up", LOSES_FEED);
}

#[test]
fn a_partition_of_a_port_without_traffic_tests_nothing() {
    require!(python);
    let place = workspace("gives-up", "partition: {target: broker, ports: 8001, reject: true, for: 3s}", 40);
    place.run_line("run campaign.yaml --seed 1").expect_code(2).expect_output("check `protocol`, `ports`");
}

#[test]
fn links_can_drop_only_large_packets() {
    require!(python, tun);
    check("links: {mtu: 1000, for: 3s}", "large-packets", LOSES_FEED);
}

#[test]
fn faults_affect_exactly_their_packets_and_follow_a_moved_node() {
    require!(python, tun, iptables);
    let place = workspace("none", POWER_CUT, 0);
    place.file("observe.py", include_str!("network_observations.py"));
    for firewall in ["nftables", "iptables"] {
        place.run(&["shell", "campaign.yaml", "--firewall", firewall, "--", "python3", "observe.py"]).expect_code(0);
    }
}

#[test]
fn unusable_faults_are_refused() {
    for (kind, message) in [
        ("address-change: {nodes: one, swap: true, for: 1s}", "a single node cannot swap"),
        ("partition: {target: n1, ports: [0], for: 1s}", "65535"),
        ("links: {mtu: 1500, for: 1s}", "1499"),
    ] {
        workspace("none", kind, 0).run(&["run", "campaign.yaml"]).expect_code(64).expect_output(message);
    }
}

#[test]
fn views_that_are_complete_only_until_a_move_is_noticed_do_not_pass() {
    require!(python);
    let place = TestDirectory::new();
    let client = "import json, sys, time\nfirst, moved = {}, None\n\
        for request in map(json.loads, sys.stdin):\n  \
          if first.setdefault(request['node'], request['address']) != request['address']: moved = moved or time.time()\n  \
          view = [request['node']] if moved and time.time() > moved + 3 else ['n1', 'n2']\n  \
          print(json.dumps({'id': request['id'], 'ok': view}), flush=True)\n";
    place.file("client.py", client);
    place.file(
        "subject.yaml",
        "subject: views\nnodes: 2\nstart: [sleep, '600']\nclient: {program: [python3, client.py], shared: true}\n",
    );
    let campaign = "campaign: views\nsubject: subject.yaml\nworkload: {membership: {}}\n\
        phases: {warmup: 1s, faults: 1s, converge_within: 5s}\n\
        faults: {between: 100ms, kinds: [address-change: {nodes: one, for: 700ms}]}\nexpect: {membership: violated}\n";
    place.file("campaign.yaml", campaign);
    place.run(&["run", "campaign.yaml", "--seed", "1"]).expect_code(0);
}
