campaign: ringkv-b28
about: Two nodes replay long logs while clients read.
subject: ../subject.yaml
parameters: {bug: b28}
phases: {converge_within: 13s}
workload:
  register: {keys: 20, clients: 12, rate: 300, value_bytes: 20000, mix: {read: 70, write: 30}}
steps:
  - workload: start
  - wait: {operations: 900}
  - repeat:
      times: 4
      steps:
        - crash: {target: [n1, n2], for: 100ms}
        - wait: {operations: 50}
expect: {linearizable: holds}
