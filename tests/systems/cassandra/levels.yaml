# Gives each anomaly of a pair of levels its chance. docs/guides/verify-a-consistency-level.md compares
# Cassandra with Hearsay's node on these steps. Turn off hints and anti-entropy, which would repair the replicas.
campaign: levels
about: Partitions leave a write on one or two replicas, and then choose the replicas that a read asks
cluster: {nodes: 3}
workload: {register: {read_level: quorum, write_level: quorum, client_timeout: 3s}}

steps:
  - write: {key: x, value: 1, level: all}
  - write: {key: y, value: 1, level: all}
  - write: {key: z, value: 1, level: all}
  # The new value of y reaches n1 and n2, and those of x and z reach only n1.
  - partition: n3
  - write: {key: y, value: 2, via: n1, outcome: any}
  - partition: n2
  - concurrently:
      - write: {key: x, value: 2, via: n1, client: other, outcome: any}
      - write: {key: z, value: 2, via: n1, client: main, outcome: any}
  - wait: 6s  # The undelivered messages expire.
  - heal
  - wait: 3s
  # n1 and n2 answer.
  - partition: n3
  - read: {key: x, via: n1, client: reader, outcome: any}
  - heal
  - wait: 3s
  # n2 and n3 answer. No read has repaired y or z.
  - partition: n1
  - read: {key: x, via: n3, client: reader, outcome: any}
  - read: {key: y, via: n3, outcome: any}
  - read: {key: z, via: n3, outcome: any}
  - heal
  - wait: 3s
  # All nodes answer, so reads at the level `all` succeed.
  - read: {key: x, via: n1, client: reader}
  - read: {key: x, via: n3, client: reader}
  - read: {key: y, via: n3}

expect: {read-your-writes: any, monotonic-reads: any, linearizable: any}
