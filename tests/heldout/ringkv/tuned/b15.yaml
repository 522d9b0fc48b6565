campaign: ringkv-b15
about: A cleanup runs while a node joins.
subject: ../subject.yaml
parameters: {bug: b15, hinted_handoff: "false"}
phases: {converge_within: 13s}
# After the join, the replicas of the key b are n1, n2 and n4.
steps:
  - crash: n2
  - write: {key: b, value: 1, via: n1}
  - heal
  - join: {wait: false}
  - wait: {log: filling the node}
  - partition: {target: n2, from: n4}
  - wait: {log: "copied the partitions of .*[.]1:"}
  - wait: 500ms
  - custom: {name: cleanup, target: n1}
  - heal
  - wait: recovered
  - crash: n1
  - read: {key: b, via: n4, returns: 1}
expect: {linearizable: holds}
