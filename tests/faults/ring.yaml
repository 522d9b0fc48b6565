# Injects every kind of fault that changes the members of the ring.
# .ci/faults runs this campaign with iptables, so it also has a partition.
campaign: ring-faults
cluster: {nodes: 4, replication: 3, request_timeout: 2s}
workload:
  register: {keys: 20, clients: 8, rate: 30, mix: {read: 50, write: 50}, read_level: quorum, write_level: quorum, client_timeout: 4s}
phases: {warmup: 2s, faults: 32s, healed: 3s}
faults:
  between: 500ms
  spares: 3
  kinds:
    - partition: {shapes: isolate-one, for: 2s, weight: 0}
    - join: {for: 6s}
    - retire: {for: 6s}
    - replace: {for: 6s}
    - replace-and-return: {for: 6s}
expect: {convergence: holds}
