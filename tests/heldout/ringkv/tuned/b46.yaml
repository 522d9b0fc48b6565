campaign: ringkv-b46
about: A write reaches only a node that has joined.
subject: ../subject.yaml
parameters: {bug: b46, hinted_handoff: "false", anti_entropy_interval: 500ms}
phases: {converge_within: 6s}
# After the join, the replicas of the key b are n1, n2 and n4.
steps:
  - write: {key: b, value: 1}
  - wait: 1s
  - join
  - wait: recovered
  - partition: {target: n4, reject: true}
  - write: {key: b, value: 2, via: n4, outcome: error}
  - wait: 1s
  - heal
  - read-local: {key: b, via: n1, returns: 2, within: 4s}
expect: {convergence: holds}
