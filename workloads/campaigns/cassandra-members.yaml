# A node joins, another is decommissioned, and a third is killed and replaced. A repair precedes each
# loss of a replica, because a new node copies its data from only one other node.
#
#   hearsay run cassandra-members
campaign: cassandra-members
about: Cassandra keeps its data while nodes join, leave and are replaced
subject: cassandra
preload: {keys: 500}

workload:
  register: {keys: 5, clients: 4, rate: 30}

phases:
  warmup: 3s
  faults: 40s
  healed: 3s
  converge_within: 90s

faults:
  between: 2s
  spares: 2
  kinds:
    - join: {for: 5s}
    - retire: {for: 5s}
    - replace: {for: 5s}

expect:
  convergence: holds
  recovery: holds
