# Has the faults that a run omits or weakens without /dev/fuse and /dev/net/tun. See .ci/faults.
campaign: no-devices
cluster: {nodes: 3, replication: 3, request_timeout: 2s}
workload:
  register: {keys: 5, clients: 4, rate: 30, mix: {read: 50, write: 50}, read_level: quorum, write_level: quorum, client_timeout: 4s}
phases: {warmup: 1s, faults: 3s, healed: 2s}
faults:
  between: 500ms
  kinds:
    - power-cut: {nodes: one, for: 1s}
    - links: {between: nodes, latency: 10ms, for: 1s}
expect: {convergence: holds}
