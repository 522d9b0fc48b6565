campaign: h05
about: A replica misses a delete, and only anti-entropy can bring it.
subject: ../subject.yaml
parameters: {bug: h05, hinted_handoff: "false"}
cluster: {nodes: 3}
steps:
  - write: {key: x, value: 1, level: all}
  - crash: n3
  - delete: x
  - heal
  - read-local: {key: x, via: n3, returns: null, within: 12s}
expect: {steps: holds}
