campaign: ringkv-b11
about: The power fails after the log has started a segment.
subject: ../subject.yaml
parameters: {bug: b11, segment_bytes: 4096}
phases: {converge_within: 13s}
disk: {semantics: posix}
workload: {register: {value_bytes: 3000}}
steps:
  - repeat: {times: 5, steps: [{write: {key: x}}]}
  - power-cut: {target: [n1, n2, n3], torn: false, for: 200ms}
  - read: {key: x}
expect: {linearizable: holds}
