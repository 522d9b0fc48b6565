# The levels are Cassandra's consistency levels. At `serial` and `local-serial`, a write is a lightweight
# transaction. Each zone of a campaign is a data center. docs/guides/test-cassandra.md describes the subject.
#
# The promises assume the default parameters, or the values under `swarm`.
subject: cassandra
about: Three Apache Cassandra nodes, each with a replica of every row
nodes: 3
parameters:
  # The installation, which has the jars in lib/. The default is $CASSANDRA_HOME, or else /usr/share/cassandra.
  home: ""
  # The replicas in each data center, if it has that many nodes.
  replication: 3
  # `BLOCKING` or `NONE`.
  read_repair: BLOCKING
  speculative_retry: 99p
  gc_grace_seconds: 864000
  hints: true
  # `batch` syncs each write. `periodic`, Cassandra's default, loses the last ten seconds in a power cut.
  commitlog_sync: batch
  # `legacy` (Cassandra's default), `standard` or `direct`.
  commitlog_access: legacy
  # The kind of `nodetool repair`: `full`, `incremental` or `none`.
  repair: full
  # The source of timestamps: `client` (the driver's default) or `server`, which a `clock` fault affects.
  timestamps: client
  # The time that a change of the ring gets to spread. Cassandra's default is 30000.
  ring_delay_ms: 5000
  # Another line for cassandra.yaml.
  setting: ""
swarm:
  parameters: {hints: [false], speculative_retry: [ALWAYS, NONE]}
start: [python3, "{scripts}/cassandra_node.py", start, "{members}"]
rejoin:
  start: [python3, "{scripts}/cassandra_node.py", join, "{others}", "{predecessor}"]
leave:
  - [python3, "{scripts}/cassandra_node.py", leave, "{others}", "{successor}"]
environment:
  NODE_HOME: "{home}"
  NODE_NUMBER: "{number}"
  NODE_ADDRESS: "{address}"
  NODE_ZONE: "{zone}"
  NODE_DATA: "{data}"
  NODE_FILES: "{files}"
  NODE_COMMITLOG_SYNC: "{commitlog_sync}"
  NODE_RING_DELAY_MS: "{ring_delay_ms}"
files:
  settings.yaml: |
    cluster_name: hearsay
    partitioner: org.apache.cassandra.dht.Murmur3Partitioner
    endpoint_snitch: GossipingPropertyFileSnitch
    listen_address: {address}
    rpc_address: {address}
    hinted_handoff_enabled: {hints}
    hints_flush_period: 1000ms
    commitlog_disk_access_mode: {commitlog_access}
    # The nodes have small disks, and share a few cores.
    commitlog_segment_size: 4MiB
    commitlog_total_space: 64MiB
    concurrent_compactors: 1
    auto_snapshot: false
    # A node prefers its own replica, so that a read at the level `one` is local.
    dynamic_snitch: false
    # Failures are noticed as early as possible, and requests end before Hearsay's timeout.
    phi_convict_threshold: 5
    read_request_timeout: 1000ms
    range_request_timeout: 1000ms
    write_request_timeout: 1000ms
    cas_contention_timeout: 500ms
    # These timeouts end a repair whose peer has failed.
    request_timeout: 5000ms
    repair_request_timeout: 10s
    {setting}
  logback.xml: |
    <configuration>
      <appender name="console" class="ch.qos.logback.core.ConsoleAppender">
        <encoder><pattern>%-5level [%thread] %logger{0} - %msg%n</pattern></encoder>
      </appender>
      <root level="INFO"><appender-ref ref="console"/></root>
    </configuration>
ready: {tcp: "{address}:9042"}
setup:
  - - python3
    - "{scripts}/cassandra_schema.py"
    - "{addresses}"
    - "{replication}"
    - read_repair = '{read_repair}' AND speculative_retry = '{speculative_retry}' AND gc_grace_seconds = {gc_grace_seconds}
    - "{schema}"
setup_within: 3m
stop_timeout: 30s
client: {program: [python3, "{scripts}/cassandra_client.py", "{data}", "{timestamps}", "{schema}"], shared: true}
faults:
  repair: {inject: [python3, "{scripts}/cassandra_node.py", repair, "{repair}"], purpose: repair, timeout: 1m}
  flush: {inject: [python3, "{scripts}/cassandra_node.py", flush], purpose: maintenance}
  compact: {inject: [python3, "{scripts}/cassandra_node.py", compact], purpose: maintenance}
levels:
  write:
    quorum: &quorum {register: [monotonic-reads, read-your-writes], scan: scans}
    one: &monotonic {register: monotonic-reads}
    any: *monotonic
    two: *monotonic
    three: *monotonic
    local-one: *monotonic
    local-quorum: *monotonic
    each-quorum: *quorum
    all: *quorum
    serial: {register: linearizable, cas: linearizable, scan: scans}
    local-serial: {}
  read:
    quorum: *quorum
    one: {}
    two: {}
    three: {}
    local-one: {}
    local-quorum: {}
    each-quorum: *quorum
    all: *quorum
    serial: {register: linearizable, cas: linearizable}
    local-serial: {}
session: client
write_order: real-time
deletes: permanent
pending_work: true
promises: {register: convergence, set: eventual}
version:
  - sh
  - -c
  - cd "${1:-${CASSANDRA_HOME:-/usr/share/cassandra}}" && ls . lib | sed -En 's/^(apache-cassandra|cassandra-all)-([0-9].*)\.jar$/Cassandra \2/p'
  - sh
  - "{home}"
requires:
  - [sh, -c, 'exec "${JAVA_HOME:+$JAVA_HOME/bin/}java" -version']
  - [python3, -c, "import cassandra.cluster"]
  - [sh, -c, 'ls "${1:-${CASSANDRA_HOME:-/usr/share/cassandra}}"/lib/jamm-*.jar', sh, "{home}"]
install: install the Python package cassandra-driver, and set JAVA_HOME to Java 17 and CASSANDRA_HOME to Cassandra 5.0 (docs/guides/test-cassandra.md)
