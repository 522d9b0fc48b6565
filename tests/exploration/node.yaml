campaign: node-sites
about: Hearsay's own node, with values that are large enough to fill its journals
cluster: {nodes: 3, replication: 3, read_repair: blocking, request_timeout: 500ms, merkle_interval: 2s}
workload:
  register: {keys: 50, clients: 6, rate: 100, value_bytes: 16000, read_level: quorum, write_level: quorum}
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
