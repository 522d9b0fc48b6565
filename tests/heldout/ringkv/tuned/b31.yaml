campaign: ringkv-b31
about: The power fails while clients read writes that wait for their sync.
subject: ../subject.yaml
parameters: {bug: b31}
phases: {converge_within: 13s}
workload: {register: {keys: 10, clients: 32, rate: 300, mix: {read: 85, write: 15}}}
steps:
  - workload: start
  - repeat:
      times: 4
      steps:
        - power-cut: {target: [n1, n2, n3], torn: false, for: 100ms}
        - wait: {operations: 100}
expect: {linearizable: holds}
