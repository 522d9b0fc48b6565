campaign: ringkv-b33
about: A node crashes before it installs a snapshot.
subject: ../subject.yaml
parameters: {bug: b33, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - crash: n2
  - run: {command: "./ringkv admin {address}:7400 compact || true", directory: .., wait: false}
  - crash: {target: n1, when: {before: rename, path: snapshot.tmp}}
  - heal: [n1, n3]
  - read: {key: x, via: n1}
expect: {linearizable: holds}
