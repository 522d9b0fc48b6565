subject: tidekv
about: A Dynamo-style key-value store with three replicas, quorums, hints and Merkle trees.
install: CGO_ENABLED=0 go build -o tidekv .
version: [./tidekv, version]

# SETTINGS.md has the range and the meaning of each setting.
parameters:
  bug: "none"
  request_timeout: 800ms
  heartbeat_interval: 500ms
  failure_timeout: 3s
  hinted_handoff: "true"
  hint_interval: 1s
  hint_ttl: 10m
  max_hints: "10000"
  anti_entropy_interval: 2s
  anti_entropy_sessions: "2"
  memtable_bytes: "1048576"
  flush_interval: 30s
  compaction_tables: "4"
  tombstone_grace: 1m
  row_cache_keys: "1024"
  stream_delay: 2s
  stream_page_keys: "1000"

nodes: 5
member: "{address}:7400"
first_start:
  - ./tidekv
  - serve
  - --new-cluster
  - --listen={address}:7400
  - --data={data}
  - --members={members}
  - --bug={bug}
  - --request-timeout={request_timeout}
  - --heartbeat-interval={heartbeat_interval}
  - --failure-timeout={failure_timeout}
  - --hinted-handoff={hinted_handoff}
  - --hint-interval={hint_interval}
  - --hint-ttl={hint_ttl}
  - --max-hints={max_hints}
  - --anti-entropy-interval={anti_entropy_interval}
  - --anti-entropy-sessions={anti_entropy_sessions}
  - --memtable-bytes={memtable_bytes}
  - --flush-interval={flush_interval}
  - --compaction-tables={compaction_tables}
  - --tombstone-grace={tombstone_grace}
  - --row-cache-keys={row_cache_keys}
  - --stream-delay={stream_delay}
  - --stream-page-keys={stream_page_keys}
start:
  - ./tidekv
  - serve
  - --listen={address}:7400
  - --data={data}
  - --members={members}
  - --bug={bug}
  - --request-timeout={request_timeout}
  - --heartbeat-interval={heartbeat_interval}
  - --failure-timeout={failure_timeout}
  - --hinted-handoff={hinted_handoff}
  - --hint-interval={hint_interval}
  - --hint-ttl={hint_ttl}
  - --max-hints={max_hints}
  - --anti-entropy-interval={anti_entropy_interval}
  - --anti-entropy-sessions={anti_entropy_sessions}
  - --memtable-bytes={memtable_bytes}
  - --flush-interval={flush_interval}
  - --compaction-tables={compaction_tables}
  - --tombstone-grace={tombstone_grace}
  - --row-cache-keys={row_cache_keys}
  - --stream-delay={stream_delay}
  - --stream-page-keys={stream_page_keys}
# A node with an empty disk finds out by itself whether it must join or refill.
rejoin:
  start:
    - ./tidekv
    - serve
    - --listen={address}:7400
    - --data={data}
    - --members={members}
    - --bug={bug}
    - --request-timeout={request_timeout}
    - --heartbeat-interval={heartbeat_interval}
    - --failure-timeout={failure_timeout}
    - --hinted-handoff={hinted_handoff}
    - --hint-interval={hint_interval}
    - --hint-ttl={hint_ttl}
    - --max-hints={max_hints}
    - --anti-entropy-interval={anti_entropy_interval}
    - --anti-entropy-sessions={anti_entropy_sessions}
    - --memtable-bytes={memtable_bytes}
    - --flush-interval={flush_interval}
    - --compaction-tables={compaction_tables}
    - --tombstone-grace={tombstone_grace}
    - --row-cache-keys={row_cache_keys}
    - --stream-delay={stream_delay}
    - --stream-page-keys={stream_page_keys}
ready: {tcp: "{address}:7400"}
client: {program: [./tidekv, client, --port=7400, "--bug={bug}"], shared: true}

promises: {register: [linearizable, convergence]}
levels:
  read:
    quorum: {register: linearizable}
    all: {register: linearizable}
  write:
    quorum: {register: linearizable}
    all: {register: linearizable}
write_order: real-time
deletes: permanent
local_reads: true
pending_work: true
repair_interval: 2s
survives: [wipe-before-repair, join]
forbidden_logs: ['^panic: ', '^fatal error: ']

# Anti-entropy runs by itself, so `repair` is optional maintenance.
faults:
  flush: {inject: [./tidekv, flush, "{address}:7400"], purpose: maintenance}
  compact: {inject: [./tidekv, compact, "{address}:7400"], purpose: maintenance}
  cleanup: {inject: [./tidekv, cleanup, "{address}:7400"], purpose: maintenance}
  repair: {inject: [./tidekv, repair, "{address}:7400"], purpose: maintenance}

# The standard campaign tries a value near the end of each range.
swarm:
  parameters:
    request_timeout: [250ms]
    heartbeat_interval: [100ms]
    failure_timeout: [2s]
    hinted_handoff: ["false"]
    hint_interval: [10s]
    hint_ttl: [1s]
    max_hints: ["5"]
    anti_entropy_interval: [500ms]
    anti_entropy_sessions: ["1"]
    memtable_bytes: ["2048"]
    flush_interval: [500ms]
    compaction_tables: ["2"]
    tombstone_grace: [1s]
    row_cache_keys: ["4"]
    stream_page_keys: ["10"]
  nodes: [3, 4]
  value_bytes: 65536
