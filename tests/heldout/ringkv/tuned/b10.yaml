campaign: ringkv-b10
about: A read finds a partial write, and its repair times out.
subject: ../subject.yaml
parameters: {bug: b10, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - write: {key: x, value: 1}
  - crash: [n2, n3]
  - write: {key: x, value: 2, via: n1, outcome: error}
  - heal: n2
  - slow-disk: {target: n2, sync: 5s}
  - read: {key: x, via: n1, outcome: any}
  - crash: n1
  - heal: n3
  - read: {key: x, via: n3}
expect: {linearizable: holds}
