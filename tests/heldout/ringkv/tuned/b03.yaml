campaign: ringkv-b03
about: A write misses one old replica while a node joins.
subject: ../subject.yaml
parameters: {bug: b03, hinted_handoff: "false"}
phases: {converge_within: 13s}
# After the join, the replicas of the key b are n1, n2 and n4.
steps:
  - write: {key: b, value: 1}
  - join: {wait: false}
  - wait: {log: filling the node}
  - crash: n2
  - wait: {log: "copied the partitions of .*[.]1:"}
  - wait: 500ms
  - write: {key: b, value: 2, via: n1, outcome: any}
  - heal
  - wait: recovered
  - crash: n1
  - read: {key: b, via: n4}
expect: {linearizable: holds}
