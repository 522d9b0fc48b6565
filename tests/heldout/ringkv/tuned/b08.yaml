campaign: ringkv-b08
about: A sync fails once on the only two replicas of a write, which then reboot.
subject: ../subject.yaml
parameters: {bug: b08, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - write: {key: x, value: 1}
  - crash: n3
  - failing-disk: {target: [n1, n2], mode: transient-reboot}
  - write: {key: x, value: 2, via: n1, outcome: any}
  - heal
  - read: {key: x}
expect: {linearizable: holds}
