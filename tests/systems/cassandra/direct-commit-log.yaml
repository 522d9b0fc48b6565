# CASSANDRA-20692, in 5.0.4 and fixed in 5.0.5. With direct I/O, the commit log is written but never synced.
campaign: cassandra-direct-commit-log
about: Acknowledged writes survive a power cut if the commit log uses direct I/O
subject: cassandra
cluster: {nodes: 1}
parameters: {commitlog_access: direct}

workload:
  register: {keys: 20, clients: 4, rate: 50}

phases: {warmup: 3s, faults: 6s, healed: 2s}

faults:
  between: 1s
  kinds:
    - power-cut: {nodes: all, for: 1s, weight: 0}

expect: {linearizable: holds}
