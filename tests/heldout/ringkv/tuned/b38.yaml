campaign: ringkv-b38
about: Both peers crash between the digests and the first page of a repair.
subject: ../subject.yaml
parameters: {bug: b38, hinted_handoff: "false", anti_entropy_interval: 500ms}
phases: {converge_within: 4s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - links: {target: n3, latency: 450ms}
  - heal: {fault: crash, wait: false}
  - wait: {log: repairing 1 partitions, target: n3}
  - wait: 100ms
  - crash: [n1, n2]
  - wait: 1s
  - heal
  - read-local: {key: x, via: n3, returns: 1, within: 4s}
expect: {convergence: holds}
