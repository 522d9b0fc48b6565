campaign: ringkv-b27
about: A replica misses a write after a round of anti-entropy has failed.
subject: ../subject.yaml
parameters: {bug: b27, hinted_handoff: "false", anti_entropy_interval: 500ms}
phases: {converge_within: 4s}
steps:
  - write: {key: x, value: 1}
  - wait: converged
  - partition: {target: n3, reject: true}
  - wait: 1s
  - write: {key: x, value: 2, via: n1}
  - wait: 1s
  - heal
  - read-local: {key: x, via: n3, returns: 2, within: 4s}
expect: {convergence: holds}
