campaign: cart-reads
subject: carts.yaml
workload:
  register: {keys: 4, rate: 100, read_level: local-quorum, write_level: local-quorum}
phases: {faults: 20s}
faults:
  between: 2s
  kinds: [partition: {shapes: [isolate-one], for: 3s}]
expect: {monotonic-quorum-reads: holds}
