campaign: etcd-sites
about: Three etcd members with frequent snapshots
subject: etcd
cluster: {arguments: [--snapshot-count=100, --heartbeat-interval=50, --election-timeout=500]}
workload:
  list-append: {keys: 4, clients: 6, rate: 60, client_timeout: 1s}
phases: {warmup: 1s, faults: 30s, healed: 2s, converge_within: 20s}
faults:
  between: [1s, 2s]
  max_concurrent: 2
  kinds:
    - crash: {nodes: [one, all], for: [200ms, 1s]}
    - power-cut: {nodes: [one, all], for: [200ms, 1s]}
    - full-disk: {nodes: one, for: [500ms, 2s]}
    - failing-disk: {nodes: one, for: [500ms, 2s]}
    - pause: {nodes: one, for: [1s, 3s]}
    - partition: {shapes: isolate-one, for: [1s, 3s]}
