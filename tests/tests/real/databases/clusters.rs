//! Runs the shipped subjects `serf` and `redis-cluster` by name, with their embedded clients.

use hearsay_soak::cores::{Load, reserve};
use hearsay_soak::skip::{has, python_msgpack, python_redis};
use hearsay_tests::{ProcessOutput, TestDirectory, require_tool};

fn has_serf() -> bool {
    require_tool("serf", "serf") && has(python_msgpack)
}

fn has_redis() -> bool {
    require_tool("redis-server", "redis-server") && has(python_redis)
}

/// Runs a campaign with these keys on a shipped subject.
fn run(subject: &str, keys: &str) -> ProcessOutput {
    let place = TestDirectory::new();
    place.file("campaign.yaml", &format!("campaign: cluster\nsubject: {subject}\n{keys}\n"));
    place.run(&["run", "campaign.yaml", "--seed", "1"])
}

#[test]
fn serf_delivers_every_event_to_every_agent() {
    if has_serf() {
        let keys = "cluster: {nodes: 3}\n\
                    workload: {broadcast: {clients: 2, rate: 10, client_timeout: 10s}}\n\
                    phases: {warmup: 4s, converge_within: 3m}\n\
                    expect: {broadcast: holds, convergence: holds}";
        run("serf", keys).expect_code(0);
    }
}

#[test]
fn serf_member_lists_recover_after_a_crash() {
    if has_serf() {
        let keys = "cluster: {nodes: 3}\n\
                    workload: {membership: {client_timeout: 10s}}\n\
                    phases: {warmup: 1s, faults: 5s, healed: 1s, converge_within: 2m}\n\
                    faults: {between: 500ms, kinds: [crash: {nodes: one, for: 3s}]}";
        run("serf", keys).expect_code(0).expect_output("membership holds holds");
    }
}

#[test]
fn serf_member_lists_follow_churn_unless_the_new_agents_stay_alone() {
    if !has_serf() {
        return;
    }
    let keys = |deadline| {
        format!(
            "cluster: {{nodes: 4}}\nworkload: {{membership: {{client_timeout: 10s}}}}\n\
             phases: {{warmup: 2s, faults: 8s, converge_within: {deadline}}}\n\
             faults: {{between: 500ms, spares: 2, kinds: [join: {{for: 2s}}, retire: {{for: 2s}}, replace: {{for: 2s}}]}}"
        )
    };
    run("serf", &keys("2m")).expect_code(0).expect_output("membership holds holds");

    let shipped = include_str!("../../../../workloads/subjects/serf.yaml");
    let place = TestDirectory::new();
    let alone = "rejoin:\n  start: [serf, agent, '-node={node}', '-bind={address}', '-rpc-addr={address}:7373'] #";
    let subject = place.file("alone.yaml", &shipped.replace("rejoin:\n", alone));
    let ended = run(&format!("{subject:?}"), &keys("1s"));
    assert!(matches!(ended.code, Some(2 | 3)) && ended.stdout.contains("lacks"), "{}{}", ended.stdout, ended.stderr);
}

/// Two thirds of the keys belong to another shard, so most operations are redirected.
#[test]
fn redis_cluster_without_failover_is_linearizable() {
    reserve(Load::Medium);
    if has_redis() {
        let keys = "parameters: {no_failover: 'yes', node_timeout_ms: 15000}\n\
                    workload: {register: {keys: 4, clients: 3, rate: 40, client_timeout: 10s, overdue_skip: 60s}}\n\
                    phases: {warmup: 4s}\n\
                    expect: {linearizable: holds}";
        run("redis-cluster", keys).expect_code(0);
    }
}

#[test]
fn a_missing_driver_is_reported_with_the_command_that_installs_it() {
    if has_serf() {
        let place = TestDirectory::new();
        place.file("msgpack.py", "raise ImportError('msgpack is not installed')\n");
        let output = place.hearsay(&["run", "serf"]).env("PYTHONPATH", place.path()).output();
        let ended = ProcessOutput::from(output.expect("Hearsay starts"));
        assert_ne!(ended.code, Some(0), "{ended:?}");
        ended.expect_output("sudo apt install serf python3-msgpack");
    }
}
