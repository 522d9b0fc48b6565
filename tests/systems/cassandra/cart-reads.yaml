campaign: cart-reads
subject: carts.yaml
workload:
  register: {keys: 4, rate: 100, read_level: local-quorum, write_level: local-quorum}
phases: {faults: 20s}
faults:
  kinds: [partition: {for: 3s}]
expect: {monotonic-quorum-reads: holds}
