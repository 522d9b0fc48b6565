campaign: ringkv-b18
about: The power fails after a compaction.
subject: ../subject.yaml
parameters: {bug: b18}
phases: {converge_within: 13s}
steps:
  - write: {key: x, value: 1}
  - custom: {name: compact, target: [n1, n2, n3]}
  - power-cut: {target: [n1, n2, n3], torn: false, for: 200ms}
  - read: {key: x, returns: 1}
expect: {linearizable: holds}
