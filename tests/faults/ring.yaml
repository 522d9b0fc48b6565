# Injects every kind of fault that changes the members of the ring. See .ci/faults.
campaign: ring-faults
cluster: {nodes: 4, replication: 3, request_timeout: 2s}
workload:
  register: {keys: 20, clients: 8, rate: 30, mix: {read: 50, write: 50}, read_level: quorum, write_level: quorum, client_timeout: 4s}
phases: {warmup: 2s, faults: 32s, healed: 3s}
faults:
  between: 500ms
  spares: 3
  kinds:
    - join: {for: 6s, weight: 0}
    - retire: {for: 6s, weight: 0}
    - replace: {for: 6s, weight: 0}
    - replace-and-return: {for: 6s, weight: 0}
expect: {convergence: holds}
