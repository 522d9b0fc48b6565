campaign: ringkv-b30
about: A node crashes again during its recovery.
subject: ../subject.yaml
parameters: {bug: b30, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - crash: n2
  - crash: n1
  - heal: {fault: n1, wait: false}
  - crash: {target: n1, when: {before: write, path: "*.log*"}}
  - heal: [n1, n3]
  - read: {key: x, via: n1, returns: 1}
expect: {linearizable: holds}
