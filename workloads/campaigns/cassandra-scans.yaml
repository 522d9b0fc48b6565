# Partitions give the replicas different rows and range tombstones. A scan must merge and repair them
# across its pages, while flushes and compactions move the data.
#
#   hearsay run cassandra-scans
campaign: cassandra-scans
about: Cassandra's quorum scans return every live row and no deleted row
subject: cassandra
# Without hints, the replicas differ until a read repairs them.
parameters: {hints: false}

workload:
  scan:
    keys: 90
    groups: 3
    limit: 12
    page: 3
    range_deletes: 50
    clients: 8
    rate: 80
    mix: {read: 5, scan: 25, write: 50, delete: 20}

phases:
  warmup: 3s
  faults: 24s
  healed: 3s

faults:
  between: [500ms, 1500ms]
  kinds:
    - partition: {shapes: [isolate-one, bridge], for: [2s, 4s], at_least: 4}
    - custom: {name: flush, for: 500ms, weight: 0}
    - custom: {name: compact, for: 500ms, weight: 0}
