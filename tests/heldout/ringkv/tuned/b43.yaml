campaign: ringkv-b43
about: A node replays a write that it has not synced, serves it, and then loses power.
subject: ../subject.yaml
parameters: {bug: b43, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - write: {key: x, value: 1}
  - crash: [n2, n3]
  - write: {key: x, value: 2, via: n1, outcome: any, wait: false}
  - crash: {target: n1, when: {after: write, path: "*.log"}}
  - heal: [n1, n2]
  - read: {key: x, via: n1}
  - crash: n2
  - power-cut: {target: n1, torn: false}
  - heal: [n1, n3]
  - read: {key: x, via: n1}
expect: {linearizable: holds}
