campaign: h03
about: During a join, a write reaches only the joining node and the owner that it displaces.
subject: ../subject.yaml
parameters: {bug: h03, stream_delay: 6s}
cluster: {nodes: 3}
steps:
  # n4 displaces n1 as an owner of this key.
  - write: {key: c, value: 1, level: all}
  - join: {wait: false}
  - wait: {log: before streaming}
  - full-disk: {target: [n2, n3]}
  - write: {key: c, value: 2, via: n1, outcome: any}
  - partition: n1
  - read: {key: c, via: n2}
  - heal
expect: {linearizable: holds}
