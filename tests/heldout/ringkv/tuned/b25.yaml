campaign: ringkv-b25
about: A read meets a replica that has missed a delete.
subject: ../subject.yaml
parameters: {bug: b25, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - write: {key: x, value: 1}
  - wait: converged
  - crash: n3
  - delete: {key: x, via: n1}
  - heal
  - read: {key: x, via: n3, returns: null}
expect: {linearizable: holds}
