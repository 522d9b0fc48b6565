subject: ringkv
about: A Dynamo-style key-value store with three replicas, quorums and last-write-wins versions.
install: CGO_ENABLED=0 go build -o ringkv .
nodes: 3
member: "{address}:7400"

# SETTINGS.md has the range and the meaning of each setting.
parameters:
  bug: "none"
  vnodes: "16"
  request_timeout: "1s"
  max_requests: "1024"
  commit_delay: "0ms"
  segment_bytes: "16777216"
  snapshot_bytes: "67108864"
  tombstone_grace: "240h"
  hinted_handoff: "true"
  hint_limit: "10000"
  hint_interval: "2s"
  anti_entropy_interval: "10s"
  page_keys: "1000"
  page_bytes: "1048576"

# The first start forms the cluster.
first_start:
  - ./ringkv
  - server
  - --bootstrap
  - --listen={address}:7400
  - --data={data}
  - --seeds={members}
  - --bug={bug}
  - --vnodes={vnodes}
  - --request_timeout={request_timeout}
  - --max_requests={max_requests}
  - --commit_delay={commit_delay}
  - --segment_bytes={segment_bytes}
  - --snapshot_bytes={snapshot_bytes}
  - --tombstone_grace={tombstone_grace}
  - --hinted_handoff={hinted_handoff}
  - --hint_limit={hint_limit}
  - --hint_interval={hint_interval}
  - --anti_entropy_interval={anti_entropy_interval}
  - --page_keys={page_keys}
  - --page_bytes={page_bytes}

# A node with an empty disk asks the seeds for the ring, and then refills itself or joins.
start: &start
  - ./ringkv
  - server
  - --listen={address}:7400
  - --data={data}
  - --seeds={members}
  - --bug={bug}
  - --vnodes={vnodes}
  - --request_timeout={request_timeout}
  - --max_requests={max_requests}
  - --commit_delay={commit_delay}
  - --segment_bytes={segment_bytes}
  - --snapshot_bytes={snapshot_bytes}
  - --tombstone_grace={tombstone_grace}
  - --hinted_handoff={hinted_handoff}
  - --hint_limit={hint_limit}
  - --hint_interval={hint_interval}
  - --anti_entropy_interval={anti_entropy_interval}
  - --page_keys={page_keys}
  - --page_bytes={page_bytes}
rejoin: {start: *start}

ready: {tcp: "{address}:7400"}
client:
  program: [./ringkv, client, "--request_timeout={request_timeout}", "--bug={bug}"]
  shared: true

promises: {register: [linearizable, convergence]}
session: client
write_order: real-time
deletes: permanent
pending_work: true
survives: [wipe-before-repair, join]
repair_interval: 10s
forbidden_logs: ["^panic: ", "^fatal error: "]

faults:
  compact: {inject: [./ringkv, admin, "{address}:7400", compact], purpose: maintenance}
  repair: {inject: [./ringkv, admin, "{address}:7400", repair], purpose: maintenance}
  cleanup: {inject: [./ringkv, admin, "{address}:7400", cleanup], purpose: maintenance}
  flush-hints: {inject: [./ringkv, admin, "{address}:7400", flush-hints], purpose: maintenance}

# The standard campaign tries a value near the end of each range.
swarm:
  parameters:
    vnodes: ["1"]
    request_timeout: ["250ms"]
    max_requests: ["64"]
    commit_delay: ["10ms"]
    segment_bytes: ["4096"]
    snapshot_bytes: ["16384"]
    hinted_handoff: ["false"]
    hint_limit: ["5"]
    hint_interval: ["10s"]
    anti_entropy_interval: ["1s"]
    page_keys: ["8"]
    page_bytes: ["4096"]
  nodes: [4, 5]
  value_bytes: 65536
