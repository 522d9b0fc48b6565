campaign: zookeeper-sites
about: One ZooKeeper server
subject: zookeeper
cluster: {nodes: 1}
workload:
  set: {keys: 2, clients: 3, rate: 30}
phases: {warmup: 1s, faults: 30s, healed: 2s, converge_within: 20s}
faults:
  between: [1s, 2s]
  kinds:
    - crash: {nodes: one, for: [200ms, 1s]}
    - power-cut: {nodes: one, for: [200ms, 1s], torn: false}
    - full-disk: {nodes: one, for: [500ms, 2s]}
    - failing-disk: {nodes: one, for: [500ms, 2s]}
