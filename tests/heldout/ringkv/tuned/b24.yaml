campaign: ringkv-b24
about: All nodes shut down gracefully under load.
subject: ../subject.yaml
parameters: {bug: b24}
phases: {converge_within: 13s}
workload: {register: {keys: 100, clients: 12, rate: 300, bursts: 0, mix: {read: 50, write: 50}}}
steps:
  - workload: start
  - repeat:
      times: 3
      steps:
        - leave: {target: [n1, n2, n3], for: 100ms}
        - wait: {operations: 200}
expect: {linearizable: holds}
