# The control for `couchdb-conflicts`, expected to pass. Each element of a set is its own document,
# so no writes conflict. A write needs only one replica, and every read comes from the node's own
# replica. CouchDB's internal replication must bring every document to every node.
#
#   hearsay run couchdb
campaign: couchdb
about: Every CouchDB document reaches every node after faults
subject: couchdb

workload:
  set:
    keys: 3
    clients: 6
    rate: 20
    mix: {read: 10, add: 90}
    write_level: w1
    read_level: local
    client_timeout: 2s

phases:
  warmup: 2s
  faults: 22s
  healed: 2s
  converge_within: 60s

faults:
  between: [1s, 2s]
  kinds:
    - partition: {shapes: isolate-one, for: [6s, 7s], at_least: 2}
    - power-cut: {nodes: one, for: 1s}
