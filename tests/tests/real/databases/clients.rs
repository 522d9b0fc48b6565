//! Runs every built-in client against its real server, inside the sandbox.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{ProcessOutput, TestDirectory, require_tool};
use serde_json::Value;

const PASSWORD: &str = "s3cret-Xy7";
const VARIABLE: &str = "HEARSAY_TEST_PASSWORD";

fn has_redis() -> bool {
    require_tool("redis-server", "redis-server")
}

fn has_etcd() -> bool {
    require_tool("etcd", "etcd-server")
}

fn has_nats() -> bool {
    reserve(Load::Medium);
    require_tool("/usr/sbin/nats-server", "nats-server")
}

fn has_zookeeper() -> bool {
    reserve(Load::Medium);
    let is_installed = Path::new("/usr/share/java/zookeeper.jar").exists();
    require_tool(if is_installed { "java" } else { "/usr/share/java/zookeeper.jar" }, "zookeeper")
}

/// Returns the directory of Debian's PostgreSQL programs, which must all have the same version.
fn postgres_programs() -> Option<PathBuf> {
    reserve(Load::Medium);
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let newest = versions.map(|version| version.path().join("bin")).filter(|bin| bin.join("postgres").exists()).max();
    let programs = newest.unwrap_or_else(|| "/usr/lib/postgresql/bin".into());
    require_tool(programs.join("pg_basebackup").to_str()?, "postgresql").then_some(programs)
}

/// Returns a shipped subject after applying these replacements to its text.
fn shipped(name: &str, replacements: &[(&str, &str)]) -> String {
    let text = hearsay_workloads::subject(name).expect("the subject is shipped").to_owned();
    replacements.iter().fold(text, |text, (old, new)| {
        assert!(text.contains(old), "{name} does not contain {old}");
        text.replace(old, new)
    })
}

fn hearsay(place: &TestDirectory, arguments: &[&str]) -> ProcessOutput {
    place.hearsay(arguments).env(VARIABLE, PASSWORD).output().expect("Hearsay starts").into()
}

/// Runs a campaign with these keys on a subject.
fn run(place: &TestDirectory, subject: &str, keys: &str) -> ProcessOutput {
    place.file("subject.yaml", subject);
    place.file("campaign.yaml", &format!("campaign: client\nsubject: subject.yaml\n{keys}\n"));
    hearsay(place, &["run", "campaign.yaml", "--seed", "1", "--junit", "store/junit.xml"])
}

pub(super) fn read_text(path: &Path) -> String {
    let mut bytes = fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    if path.extension().is_some_and(|extension| extension == "gz") {
        let compressed = std::mem::take(&mut bytes);
        flate2::read::GzDecoder::new(compressed.as_slice()).read_to_end(&mut bytes).expect("the file is valid gzip");
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Reads a file of the latest run, which may be compressed.
fn stored(place: &TestDirectory, name: &str) -> String {
    let plain = place.latest().join(name);
    read_text(&if plain.exists() { plain } else { place.latest().join(format!("{name}.gz")) })
}

fn assert_password_is_hidden(place: &TestDirectory, ended: &ProcessOutput) {
    assert!(!format!("{}{}", ended.stdout, ended.stderr).contains(PASSWORD), "{}{}", ended.stdout, ended.stderr);
    let mut paths = vec![place.path().join("store")];
    while let Some(path) = paths.pop() {
        match fs::read_dir(&path) {
            Ok(entries) => paths.extend(entries.map(|entry| entry.expect("the store is readable").path())),
            Err(_) if path.is_file() => assert!(!read_text(&path).contains(PASSWORD), "{}", path.display()),
            Err(_) => {}
        }
    }
}

/// Runs a workload while the leader is paused several times, and returns the paused nodes.
fn run_and_pause_leader(place: &TestDirectory, subject: &str, workload: &str, checker: &str) -> Vec<String> {
    let keys = format!(
        "workload: {{{workload}: {{keys: 2, clients: 4, rate: 20, client_timeout: 10s, overdue_skip: 60s}}}}\n\
         phases: {{warmup: 2s, faults: 5s, healed: 2s}}\n\
         faults: {{between: 500ms, target: leader, kinds: [pause: {{nodes: one, for: 200ms}}]}}\n\
         expect: {{{checker}: holds}}"
    );
    let ended = run(place, subject, &keys);
    assert_password_is_hidden(place, ended.expect_code(0));
    let verdict: Value = serde_json::from_str(&stored(place, "verdict.json")).expect("the verdict is JSON");
    // On a loaded machine, a leader may answer too late. A note then names the fault.
    let notes = verdict["notes"].to_string();
    let missed: Vec<&str> = notes.split([' ', ',']).collect();
    let faults = verdict["faults"].as_array().expect("the verdict lists the faults").iter();
    let aimed = faults.filter(|fault| fault["bit"] == true && !missed.iter().any(|word| fault["id"] == *word));
    let nodes: Vec<String> =
        aimed.map(|fault| fault["nodes"].as_str().expect("the node name is a string").to_owned()).collect();
    assert!(!nodes.is_empty(), "{verdict}");
    nodes
}

#[track_caller]
fn assert_all_are(nodes: &[String], leader: &str) {
    assert!(nodes.iter().all(|node| node == leader), "{nodes:?}");
}

/// Runs a workload on one node and without faults, and returns the history. The run must meet the
/// expectations in `keys`, and no operation may be indeterminate.
///
/// A run is `unknown` if too few of its planned operations succeed. A new server can take seconds for
/// its first responses, so workloads use a low rate and `overdue_skip`, which lets clients catch up.
fn run_without_faults(subject: &str, seconds: u32, keys: &str) -> String {
    let place = TestDirectory::new();
    run(&place, subject, &format!("cluster: {{nodes: 1}}\nphases: {{warmup: {seconds}s}}\n{keys}")).expect_code(0);
    let history = stored(&place, "history.jsonl");
    assert_eq!(history.lines().find(|line| line.contains(r#""info""#)), None, "{keys}");
    history
}

/// Runs every workload for which a shipped subject has a guarantee.
fn run_all_workloads(name: &str, replacements: &[(&str, &str)]) {
    let subject = hearsay::plan::subject::load(name, Path::new("")).expect("the subject is shipped");
    for workload in subject.promises.keys() {
        let key_count = if workload == "unique-ids" { "" } else { "keys: 2, " };
        let load = "clients: 3, rate: 20, client_timeout: 30s, overdue_skip: 60s";
        let keys = format!("workload: {{{workload}: {{{key_count}{load}}}}}");
        run_without_faults(&shipped(name, replacements), 6, &keys);
    }
}

#[test]
fn redis_runs_all_workloads() {
    if has_redis() {
        run_all_workloads("redis", &[]);
    }
}

#[test]
fn redis_removes_large_elements() {
    if has_redis() {
        let keys = "workload: {set: {mix: {read: 2, add: 2, remove: 1}, value_bytes: 3000, rate: 30, \
                    client_timeout: 30s, overdue_skip: 60s}}\n\
                    expect: {removals: holds}";
        run_without_faults(&shipped("redis", &[]), 6, keys);
    }
}

/// Keeps PostgreSQL off the emulated disk. Copying a new database there would take most of a test's
/// time.
const WITHOUT_DISK: &[(&str, &str)] =
    &[("cp -a {files}/new/. {data} && find {data} -exec sync {} +", "true"), ("\"{data}\"", "\"{files}/new\"")];

#[test]
fn postgres_runs_all_workloads() {
    if postgres_programs().is_some() {
        run_all_workloads("postgres", WITHOUT_DISK);
    }
}

#[test]
fn postgres_has_write_skew_at_repeatable_read() {
    reserve(Load::Heavy);
    if postgres_programs().is_some() {
        let keys = "workload: {list-append: {isolation: repeatable-read, rate: 500, client_timeout: 30s, overdue_skip: 60s}}\n\
                    expect: {snapshot-isolation: holds, serializable: violated}";
        run_without_faults(&shipped("postgres", WITHOUT_DISK), 8, keys);
    }
}

#[test]
fn an_etcd_lock_outlives_its_lease_while_it_is_renewed() {
    if has_etcd() {
        let keys = "workload: {lock: {keys: 1, rate: 20, lease: 3s, hold: 5s, writes_per_key: 0, client_timeout: 30s}}\n\
                    expect: {mutex: holds, fenced-lock: holds}";
        run_without_faults(&shipped("etcd", &[]), 12, keys);
    }
}

#[test]
fn etcd_watches_report_deletes() {
    if has_etcd() {
        let keys = "workload: {watch: {keys: 2, mix: {write: 2, delete: 1, watch: 2}, rate: 30, \
                    client_timeout: 30s, overdue_skip: 60s}}";
        let history = run_without_faults(&shipped("etcd", &[]), 6, keys);
        assert!(history.lines().any(|line| line.contains("final-watch") && line.contains("null]")), "{history}");
    }
}

#[test]
fn zookeeper_runs_all_workloads() {
    if has_zookeeper() {
        run_all_workloads("zookeeper", &[]);
    }
}

#[test]
fn nats_runs_all_workloads() {
    if has_nats() {
        run_all_workloads("nats", &[]);
    }
}

/// A master on n2 and a replica on n1, which accept only the user `tester`.
const REDIS: &str = r#"
subject: redis-pair
nodes: 2
prepare:
  - [sh, -c, "cat {files}/redis.conf; test {number} = 2 || echo replicaof {n2} 7001 >> {files}/redis.conf"]
start: [redis-server, "{files}/redis.conf"]
files:
  redis.conf: |
    bind {address}
    port 7001
    dir {data}
    repl-diskless-sync-delay 0
    shutdown-timeout 0
    user default off
    user tester on >s3cret-Xy7 ~* &* +@all
    masteruser tester
    masterauth s3cret-Xy7
  sentinel.conf: |
    bind {address}
    port 7002
    dir {files}
    user default off
    user tester on >{password} ~* &* +@all
    sentinel monitor hearsay {n2} 7001 2
    sentinel auth-user hearsay tester
    sentinel auth-pass hearsay {password}
client: {name: redis, port: 7001, user: tester, password: s3cret-Xy7}
"#;

#[test]
fn redis_authenticates_on_another_port_and_finds_the_master() {
    if !has_redis() {
        return;
    }
    let place = TestDirectory::new();
    assert_all_are(&run_and_pause_leader(&place, REDIS, "set", "eventual"), "n2");
    assert!(stored(&place, "logs/n1.log").contains("masterauth [redacted]"));
    assert!(stored(&place, "history.jsonl").contains("READONLY"));
}

#[test]
fn sentinel_authenticates_on_another_port_and_finds_the_master() {
    if !has_redis() || !require_tool("redis-sentinel", "redis-sentinel") {
        return;
    }
    let subject = REDIS.replace("name: redis, port: 7001", "name: redis-sentinel, port: 7002")
        + "sidecars: [[redis-sentinel, '{files}/sentinel.conf']]\n";
    assert_all_are(&run_and_pause_leader(&TestDirectory::new(), &subject, "register", "linearizable"), "n2");
}

#[test]
fn postgres_authenticates_on_another_port_and_reads_from_a_standby() {
    let Some(programs) = postgres_programs() else { return };

    // The standby is n1, so it is asked for a read before the primary has created the tables.
    let subject = r#"
subject: postgres-pair
nodes: 2
not_root: true
environment: {PGPASSWORD: "{password}"}
prepare:
  - - sh
    - -ec
    - |
      if [ {number} = 2 ]; then
        BIN/initdb -D {files}/db -U tester --pwfile={files}/password --auth=password --no-sync
        echo "host all,replication all all password" >> {files}/db/pg_hba.conf
      else
        until BIN/pg_basebackup -h {n2} -p 7003 -U tester -D {files}/db -R -c fast --no-sync; do sleep 0.2; done
      fi
start: [BIN/postgres, -D, "{files}/db", -p, 7003, "--listen_addresses={address}", --unix_socket_directories=,
        --dynamic_shared_memory_type=mmap, --log_statement=ddl]
stop_signal: SIGINT
files: {password: "{password}"}
client: {name: postgres, port: 7003, user: tester, password_env: HEARSAY_TEST_PASSWORD, database: template1}
"#;

    let place = TestDirectory::new();
    let subject = subject.replace("BIN", programs.to_str().expect("the path is UTF-8"));
    assert_all_are(&run_and_pause_leader(&place, &subject, "list-append", "snapshot-isolation"), "n2");

    let history = stored(&place, "history.jsonl");
    let on_standby: Vec<&str> = history.lines().filter(|line| line.contains(r#""n1""#)).collect();
    let count = |kind: &str, is_write| {
        on_standby.iter().filter(|line| line.contains(kind) && line.contains("append") == is_write).count()
    };
    assert!(count(r#""ok""#, false) > 0 && count(r#""fail""#, true) > 0, "{history}");
    assert_eq!(count(r#""ok""#, true), 0, "{history}");
    assert!(!stored(&place, "logs/n1.log").contains("CREATE TABLE"));
    assert!(stored(&place, "logs/n2.log").matches("statement: SELECT pg_advisory").count() <= 2);
}

#[test]
fn nats_authenticates_on_another_port_and_finds_the_stream_leader() {
    if !has_nats() {
        return;
    }
    let subject = shipped(
        "nats-cluster",
        &[
            ("  - --jetstream", "  - --jetstream\n  - -D\n  - --port=7004\n  - --user=tester\n  - --pass={password}"),
            ("nodes: 3", "nodes: 3\nready: {tcp: '{address}:7004'}"),
            ("promises:", "client: {name: nats, port: 7004, user: tester, password: s3cret-Xy7}\npromises:"),
        ],
    );
    let place = TestDirectory::new();
    for node in run_and_pause_leader(&place, &subject, "set", "eventual") {
        let log = stored(&place, &format!("logs/{node}.log"));
        assert!(log.contains("new stream leader"), "{node} was never the leader");
        // The driver opens its own sockets, which must start in the clients' network namespace.
        let mut connections = log.lines().filter(|line| line.contains("Client connection created")).peekable();
        assert!(connections.peek().is_some() && connections.all(|line| line.contains(" 10.65.0.1:")), "{log}");
    }
}

#[test]
fn the_nats_client_does_not_restore_a_stream_that_a_cluster_has_forgotten() {
    if !has_nats() {
        return;
    }
    // The messages stay on disk, where a new stream with the same name would find them.
    let start = "  - sh\n  - -c\n  - rm -rf {data}/jetstream/?SYS; exec /usr/sbin/nats-server \"$@\"\n  - sh";
    let keys = "workload: {set: {keys: 1, clients: 3, rate: 20, client_timeout: 2s}}\n\
                phases: {warmup: 3s, faults: 2s, healed: 1s, converge_within: 5s}\n\
                faults: {between: 500ms, kinds: [crash: {nodes: all, for: 200ms, weight: 0}]}";

    let subject = shipped("nats-cluster", &[("  - nats-server", start)]);
    run(&TestDirectory::new(), &subject, keys).expect_code(1).expect_output("Lost elements");
}

#[test]
fn zookeeper_authenticates_on_another_port_and_finds_the_leader() {
    reserve(Load::Heavy);
    if !has_zookeeper() {
        return;
    }
    let subject = shipped(
        "zookeeper",
        &[
            ("nodes: 3", "nodes: 2"),
            ("2181", "7005"),
            ("syncLimit=4", "syncLimit=40\n    enforce.auth.enabled=true\n    enforce.auth.schemes=digest"),
            ("client: zookeeper", "client: {name: zookeeper, port: 7005, user: tester, password: s3cret-Xy7}"),
        ],
    );
    // Both servers start empty, so the one with the higher ID wins the election.
    assert_all_are(&run_and_pause_leader(&TestDirectory::new(), &subject, "register", "linearizable"), "n2");
}

#[test]
fn an_idle_zookeeper_session_keeps_its_lock() {
    if !has_zookeeper() {
        return;
    }
    // Each client acts every 8 s, which is twice the session timeout. The last holder finishes
    // without releasing the lock, while other clients still try to acquire it.
    let subject = shipped("zookeeper", &[("maxSessionTimeout=3600000", "maxSessionTimeout=4000")]);
    let keys = "cluster: {nodes: 1}\nphases: {warmup: 15s}\n\
                workload: {lock: {keys: 1, clients: 8, rate: 1, client_timeout: 10s}}";
    run(&TestDirectory::new(), &subject, keys).expect_code(0);
}

#[test]
fn etcd_authenticates_on_another_port() {
    if !has_etcd() || !require_tool("etcdctl", "etcd-client") {
        return;
    }
    let subject = shipped(
        "etcd",
        &[
            ("nodes: 3", "nodes: 1"),
            ("2379", "7006"),
            ("  - --initial-cluster-state=new", "  - --initial-cluster-state=new\n  - --bcrypt-cost=4"),
            ("client: etcd", "client: {name: etcd, port: 7006, user: root, password: s3cret-Xy7}"),
        ],
    ) + r#"sidecars:
  - - sh
    - -c
    - |
      export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=http://{address}:7006
      until etcdctl user add root:{password} || etcdctl user get root; do sleep 0.2; done
      etcdctl auth enable && exec sleep 600
"#;
    assert_all_are(&run_and_pause_leader(&TestDirectory::new(), &subject, "watch", "watch"), "n1");
}

#[test]
fn a_failing_node_does_not_reveal_the_password_and_its_run_can_be_replayed() {
    let place = TestDirectory::new();
    let subject = "subject: leaky\nnodes: 1\nstart: [sh, -c, 'echo fatal: rejected s3cret-Xy7; exit 3']\n\
                   client: {name: redis, password: s3cret-Xy7}\npromises: {register: linearizable}\n";
    let first = run(&place, subject, "workload: {register: {keys: 1, clients: 1, rate: 5}}\nphases: {warmup: 1s}");
    let replayed = hearsay(&place, &["run", "--plan", "store/latest/plan.yaml"]);
    let checked = hearsay(&place, &["subject", "check", "subject.yaml"]);
    for ended in [first, replayed, checked] {
        assert_password_is_hidden(&place, ended.expect_output("rejected [redacted]"));
    }
    fs::remove_file(place.path().join("subject.yaml")).expect("the subject exists");
    hearsay(&place, &["run", "--plan", "store/latest/plan.yaml"]).expect_code(64).expect_output("HEARSAY_PASSWORD");
}

#[test]
fn the_kept_data_has_no_password() {
    let place = TestDirectory::new();
    let outside = place.path().join("outside");
    place.file("outside", PASSWORD);
    let script = format!(
        "cd $1; mkdir etc; printf \"auth $2\" >etc/text; printf \"$2\\0\" >binary; ln -s {} link; exit 3",
        outside.display()
    );
    place.file("node.sh", &script);
    let subject = "subject: leaky\nnodes: 1\nstart: [sh, node.sh, '{data}', '{password}']\n\
                   client: {name: redis, password: s3cret-Xy7}\npromises: {register: linearizable}\n";

    run(&place, subject, "workload: {register: {keys: 1, clients: 1, rate: 5}}\nphases: {warmup: 1s}");

    let data = place.latest().join("data/n1");
    assert_eq!(read_text(&data.join("etc/text")), "auth [redacted]");
    assert_eq!(read_text(&data.join("binary")), "*".repeat(PASSWORD.len()) + "\0");
    assert_eq!(read_text(&outside), PASSWORD);
}

#[test]
fn options_that_a_client_cannot_use_are_errors() {
    let place = TestDirectory::new();
    for (client, message) in [
        ("{name: redis, database: test}", "does not use `database`"),
        ("{name: zookeeper, user: tester}", "without a password"),
        ("{name: etcd, password: s3cret-Xy7}", "without `user`"),
        ("{name: redis, password_env: HEARSAY_TEST_UNSET}", "HEARSAY_TEST_UNSET is not set"),
        ("{name: redis, port: 0}", "nonzero"),
        ("{name: rediss, port: 1}", "unknown client `rediss`"),
        ("{program: [cat], password: s3cret-Xy7}", "only to a built-in client"),
        ("{program: [cat, '{password}']}", "its client has no password"),
    ] {
        place.file("subject.yaml", &format!("subject: mine\nstart: [cat]\nclient: {client}\n"));
        let ended = hearsay(&place, &["subject", "check", "subject.yaml"]);
        assert_password_is_hidden(&place, ended.expect_code(64).expect_output(message));
    }
}

#[test]
fn a_skip_names_the_test_and_fails_in_ci() {
    let test = "databases::clients::redis_runs_all_workloads";
    let mut command = Command::new(std::env::current_exe().expect("the test executable has a path"));
    command.args(["--exact", test, "--test-threads", "1"]).env("PATH", "/nonexistent");
    let run = |command: &mut Command| ProcessOutput::from(command.output().expect("the test executable starts"));

    run(command.env_remove("CI")).expect_code(0).expect_output(&format!("SKIPPED {test}: cannot start redis-server"));
    run(command.env("CI", "true")).expect_code(101).expect_output("must not be skipped");
}

#[test]
fn postgres_runs_the_statements_of_the_user() {
    let Some(_programs) = postgres_programs() else { return };
    let place = TestDirectory::new();
    place.file("carts.sql", "CREATE TABLE carts (customer uuid PRIMARY KEY, total numeric(20, 2));\n");
    let subject = |conflict: &str| {
        format!(
            "subject: carts\nextends: postgres\nschema: carts.sql\nstatements:\n  register:\n    \
             read: SELECT total FROM carts WHERE customer = :key\n    \
             write: INSERT INTO carts VALUES (:key, :value) ON CONFLICT (customer) DO {conflict}\n"
        )
    };
    let keys = "workload: {register: {keys: 3, mix: {read: 1, write: 1}}}\nphases: {warmup: 2s}\nexpect: {linearizable: holds}";
    run(&place, &subject("UPDATE SET total = :value"), keys).expect_code(0);
    run(&place, &subject("NOTHING"), keys).expect_code(2).expect_output("the statement changed no row");
    run(&place, &subject("UPDATE SET total = carts.total"), keys)
        .expect_code(1)
        .expect_output("linearizable: violated");
    run(&place, &subject("UPDATE SET totl = :value"), keys).expect_output("rejected the statement `register.write`");
}
