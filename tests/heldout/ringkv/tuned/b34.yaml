campaign: ringkv-b34
about: A coordinator accepts a write while both other replicas are down.
subject: ../subject.yaml
parameters: {bug: b34}
phases: {converge_within: 13s}
steps:
  - write: {key: x, value: 1}
  - crash: [n2, n3]
  - write: {key: x, value: 2, via: n1, outcome: any}
  - crash: n1
  - heal: [n2, n3]
  - read: {key: x, via: n2}
expect: {linearizable: holds}
