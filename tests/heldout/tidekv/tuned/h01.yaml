campaign: h01
about: A replica with a cached key gets the next write only through anti-entropy.
subject: ../subject.yaml
parameters: {bug: h01, hinted_handoff: "false"}
cluster: {nodes: 3}
steps:
  - write: {key: x, value: 1, level: all}
  - read-local: {key: x, via: n3, returns: 1}
  - partition: n3
  - write: {key: x, value: 2}
  - wait: 5s # The connections to n3 close, so TCP cannot deliver the write later.
  - heal
  - read-local: {key: x, via: n3, returns: 2, within: 12s}
expect: {steps: holds}
