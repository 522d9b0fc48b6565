campaign: ringkv-b05
about: A write arrives during a compaction, and then all nodes restart.
subject: ../subject.yaml
parameters: {bug: b05, request_timeout: 3s}
phases: {converge_within: 13s}
workload: {register: {client_timeout: 4s}}
steps:
  - write: {key: x, value: 1}
  - slow-disk: {target: [n1, n2, n3], sync: 1s}
  - run: {command: "./ringkv admin {address}:7400 compact", directory: .., target: n1, wait: false}
  - run: {command: "./ringkv admin {address}:7400 compact", directory: .., target: n2, wait: false}
  - run: {command: "./ringkv admin {address}:7400 compact", directory: .., target: n3, wait: false}
  - wait: 500ms
  - write: {key: x, value: 2}
  - heal
  - wait: finished
  - crash: {target: [n1, n2, n3], for: 100ms}
  - read: {key: x, returns: 2}
expect: {linearizable: holds}
