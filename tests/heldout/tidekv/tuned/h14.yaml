campaign: h14
about: A partition breaks a node's anti-entropy sessions, and the node then misses a write.
subject: ../subject.yaml
parameters: {bug: h14, hinted_handoff: "false"}
cluster: {nodes: 3}
steps:
  - write: {key: x, value: 1, level: all}
  - wait: 2s
  - partition: n3
  - wait: 8s
  - write: {key: x, value: 2}
  - wait: 2s
  - heal
  - read-local: {key: x, via: n3, returns: 2, within: 12s}
expect: {steps: holds}
