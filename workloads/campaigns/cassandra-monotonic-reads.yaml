# Partitions leave the writes that time out on one replica. Blocking read repair copies such a value
# to a quorum before a read returns it. Without read repair, a later quorum read can miss the value.
#
#   hearsay run cassandra-monotonic-reads
#   hearsay run cassandra-monotonic-reads --set read_repair=NONE
campaign: cassandra-monotonic-reads
about: Cassandra's quorum reads never go back in time, and a repair makes the replicas converge
subject: cassandra
# Without hints, only a read or the final repair brings a missed write to a replica.
parameters: {hints: false}

workload:
  register:
    keys: 12
    clients: 8
    rate: 100
    cold_keys: 90
    mix: {read: 85, write: 12, delete: 3}

phases:
  warmup: 3s
  faults: 24s
  healed: 2s

faults:
  between: [1s, 2s]
  kinds:
    - partition: {shapes: [isolate-one, bridge], for: [2s, 4s], at_least: 4}

expect:
  monotonic-reads: holds
  convergence: holds
