# The steps are those of the campaign `sloppy-stale-read`. Cassandra has no fallback replicas, but the local
# quorums of two data centers do not overlap either.
# Control: --set read_level=quorum --set write_level=quorum --set expect.linearizable=holds
campaign: cassandra-sloppy-stale-read
about: A read at the level local-quorum misses a write that another data center has acknowledged
subject: cassandra
cluster: {nodes: 4}
zones: {names: [east, west], nodes: {east: [n1, n2], west: [n3, n4]}}
workload: {register: {read_level: local-quorum, write_level: local-quorum}}

steps:
  - write: {key: x, value: 1, level: all}
  - read: {key: x, via: n3, returns: 1}
  - partition: [n1, n2]
  - wait: 3s  # Each side marks the other side down.
  - write: {key: x, value: 2, via: n1, outcome: any}
  - read: {key: x, via: n3, outcome: any}
  - heal
  - wait: converged
  - read: {key: x, via: n3}

expect: {linearizable: violated, convergence: any}
