campaign: ringkv-b14
about: All nodes restart after a write of a large value.
subject: ../subject.yaml
parameters: {bug: b14}
phases: {converge_within: 13s}
workload: {register: {value_bytes: 40000}}
steps:
  - write: {key: x, value: 1}
  - crash: {target: [n1, n2, n3], for: 100ms}
  - read: {key: x, returns: 1}
expect: {linearizable: holds}
