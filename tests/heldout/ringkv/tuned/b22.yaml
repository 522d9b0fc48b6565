campaign: ringkv-b22
about: All nodes restart with several segments in their logs.
subject: ../subject.yaml
parameters: {bug: b22, segment_bytes: 4096}
phases: {converge_within: 13s}
workload: {register: {value_bytes: 3000}}
steps:
  - write: {key: k1, value: 1}
  - write: {key: k2, value: 2}
  - write: {key: k3, value: 3}
  - write: {key: k4, value: 4}
  - crash: {target: [n1, n2, n3], for: 100ms}
  - repeat: {times: 4, steps: [{read: {key: k$i}}]}
expect: {linearizable: holds}
