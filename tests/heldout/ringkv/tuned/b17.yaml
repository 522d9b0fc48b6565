campaign: ringkv-b17
about: A write reaches only its coordinator, and is read later.
subject: ../subject.yaml
parameters: {bug: b17}
phases: {converge_within: 13s}
steps:
  - write: {key: x, value: 1}
  - crash: [n2, n3]
  - write: {key: x, value: 2, via: n1, outcome: error}
  - heal
  - read: {key: x, via: n1}
expect: {linearizable: holds}
