# ZooKeeper creates a transaction log for its first write after a start. If it crashes before it has
# written the header, every later start fails with an EOFException (ZOOKEEPER-2332, fixed in 3.9.3).
#
#   hearsay run zookeeper-empty-log
campaign: zookeeper-empty-log
about: ZooKeeper 3.8.0 does not start after a crash that leaves an empty log
subject: zookeeper
cluster: {nodes: 1}

workload:
  set: {keys: 2, clients: 3, rate: 30}

phases: {warmup: 1s, faults: 30s, healed: 1s}

faults:
  between: 1s
  kinds:
    - crash:
        nodes: one
        for: 100ms
        weight: 0
        when: {before: write, path: log.*, previous: create, provoke: restart, within: 25s}

expect:
  restarts: violated
