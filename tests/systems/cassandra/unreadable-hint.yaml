# The steps are those of the campaign `unreadable-hint`.
# Control: --set write_level=one --set expect.linearizable=holds
campaign: cassandra-unreadable-hint
about: A write at the level any is acknowledged, but not even a read of all replicas returns it
subject: cassandra
parameters: {replication: 2}
workload: {register: {write_level: any, read_level: all}}

steps:
  - write: {key: x, value: 1, level: all}
  - partition: n1
  - wait: 3s  # n1 marks the replicas down.
  - write: {key: x, value: 2, via: n1, outcome: any}
  - read: {key: x, via: n2, returns: 1}
  - heal
  - wait: converged  # n1 delivers its hints.
  - read: {key: x, via: n2}

expect: {linearizable: violated, convergence: any}
