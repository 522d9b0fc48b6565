campaign: ringkv-b07
about: A replica misses a delete, and the coordinator loses the hint.
subject: ../subject.yaml
parameters: {bug: b07, anti_entropy_interval: 500ms}
phases: {converge_within: 4s}
steps:
  - write: {key: x, value: 1}
  - wait: converged
  - crash: n3
  - delete: {key: x, via: n1}
  - crash: n1
  - heal
  - read-local: {key: x, via: n3, returns: null, within: 4s}
expect: {convergence: holds}
