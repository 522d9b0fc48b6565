campaign: churn
about: Lost disks, a join and maintenance among other faults, with frequent flushes and purges.
subject: ../subject.yaml
parameters:
  memtable_bytes: "2048"
  flush_interval: 1s
  compaction_tables: "2"
  tombstone_grace: 1s
  row_cache_keys: "16"
  stream_page_keys: "10"
  request_timeout: 400ms
cluster: {nodes: 4}
disk: {semantics: posix}
workload:
  register:
    keys: 60
    key_choice: zipf
    cold_keys: 400
    rate: 100
    mix: {read: 50, write: 30, delete: 20}
preload: {keys: 500}
phases: {warmup: 2s, faults: 45s, healed: 3s}
faults:
  between: [300ms, 1s]
  max_concurrent: 3
  spares: 1
  kinds:
    - wipe: {for: 500ms, quiet: 1s}
    - join: {for: 3s}
    - partition: {shapes: [bridge, isolate-one], for: [2s, 5s]}
    - power-cut: {nodes: [one, all], for: [300ms, 1s]}
    - crash: {nodes: majority, for: [300ms, 1s]}
    - pause: {nodes: one, for: [1s, 4s]}
    - clock: {nodes: one, offset: [-10m, 10m], for: 3s}
    - full-disk: {nodes: majority, for: 2s}
    - custom: {name: compact, nodes: all, for: 200ms}
    - custom: {name: cleanup, nodes: all, for: 200ms}
    - custom: {name: repair, for: 200ms}
    - links: {latency: [1ms, 5ms], jitter: 5ms, loss: 1%, for: 5s}
