campaign: ringkv-b47
about: The disk is full when a node writes a snapshot.
subject: ../subject.yaml
parameters: {bug: b47, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - crash: n2
  - run: {command: "./ringkv admin {address}:7400 compact || true", directory: .., wait: false}
  - full-disk: {target: n1, when: {before: write, path: snapshot.tmp}}
  - wait: finished
  - heal: n1
  - crash: n1
  - heal: [n1, n3]
  - read: {key: x, via: n1}
expect: {linearizable: holds}
