campaign: ringkv-b23
about: A partition separates the joining node and the replica that it replaces from the others.
subject: ../subject.yaml
parameters: {bug: b23, hinted_handoff: "false"}
phases: {converge_within: 13s}
# After the join, the replicas of the key b are n1, n2 and n4.
steps:
  - write: {key: b, value: 1}
  - join: {wait: false}
  - wait: {log: filling the node}
  - partition: {target: [n3, n4], from: [n1, n2]}
  - write: {key: b, value: 2, via: n3, outcome: any}
  - read: {key: b, via: n1}
expect: {linearizable: holds}
