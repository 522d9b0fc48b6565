campaign: ringkv-b45
about: One replica misses a write, and another misses the delete.
subject: ../subject.yaml
parameters: {bug: b45, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - heal
  - crash: n1
  - delete: {key: x, via: n2}
  - crash: n2
  - heal: n1
  - read: {key: x, via: n1, returns: null}
expect: {linearizable: holds}
