# Injects every kind of fault that leaves the members of the ring unchanged. The load is low and the
# timeouts are long, so that the campaign also passes on an emulated machine. See .ci/faults.
campaign: node-faults
cluster: {nodes: 3, replication: 3, request_timeout: 2s, merkle_interval: 500ms}
workload:
  register: {keys: 20, clients: 12, rate: 25, mix: {read: 30, write: 70}, read_level: quorum, write_level: quorum, client_timeout: 4s}
phases: {warmup: 2s, faults: 66s, healed: 3s}
faults:
  between: 2s
  kinds:
    - partition: {shapes: isolate-one, for: 2s}
    - crash: {nodes: one, for: 1s}
    - pause: {nodes: one, for: 1s}
    - wipe: {for: 1s}
    - restore: {for: 1s}
    - power-cut: {nodes: one, for: 1s}
    - slow-disk: {nodes: one, sync: 20ms, for: 3s}
    - failing-disk: {nodes: one, for: 3s}
    - full-disk: {nodes: one, for: 3s}
    - bit-rot: {for: 1s}
    - links: {between: nodes, latency: 10ms, loss: 2%, duplicate: 2%, for: 8s}
    - clock: {nodes: one, offset: 5s, for: 4s, quiet: 4s}
    - leave: {nodes: one, for: 1s}
expect: {convergence: holds}
