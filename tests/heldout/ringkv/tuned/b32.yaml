campaign: ringkv-b32
about: A replica misses two writes of one key from the same coordinator.
subject: ../subject.yaml
parameters: {bug: b32, hint_interval: 200ms}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - write: {key: x, value: 2, via: n1}
  - heal
  - read-local: {key: x, via: n3, returns: 2, within: 2s}
expect: {convergence: holds}
