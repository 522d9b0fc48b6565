campaign: ringkv-b42
about: A cleanup runs on a ring with four members.
subject: ../subject.yaml
parameters: {bug: b42}
phases: {converge_within: 13s}
# After the join, n1 owns the first three tokens of the key k56, whose replicas are n1, n2 and n4.
steps:
  - join
  - wait: recovered
  - write: {key: k56, value: 1}
  - custom: {name: cleanup, target: n1}
  - crash: n1
  - read: {key: k56, via: n2, returns: 1}
expect: {linearizable: holds}
