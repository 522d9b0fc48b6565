campaign: redis-sites
about: One Redis server that syncs every write and often rewrites its log
subject: redis-synced
cluster: {arguments: [--auto-aof-rewrite-min-size, 4kb, --auto-aof-rewrite-percentage, '50']}
workload:
  set: {keys: 2, clients: 3, rate: 60}
phases: {warmup: 1s, faults: 30s, healed: 2s, converge_within: 20s}
faults:
  between: [1s, 2s]
  kinds:
    - crash: {nodes: one, for: [200ms, 1s]}
    - power-cut: {nodes: one, for: [200ms, 1s], torn: false}
    - full-disk: {nodes: one, for: [500ms, 2s]}
    - failing-disk: {nodes: one, for: [500ms, 2s]}
