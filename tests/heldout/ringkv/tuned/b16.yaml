campaign: ringkv-b16
about: Two replicas compact a delete that the third has missed.
subject: ../subject.yaml
parameters: {bug: b16, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - write: {key: x, value: 1}
  - wait: converged
  - crash: n3
  - delete: {key: x, via: n1}
  - wait: 1s
  - custom: {name: compact, target: [n1, n2]}
  - heal
  - read: {key: x, via: n3, returns: null}
expect: {linearizable: holds}
