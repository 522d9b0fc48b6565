campaign: ringkv-b26
about: The disks fill up while writes share a sync.
subject: ../subject.yaml
parameters: {bug: b26, commit_delay: 20ms}
phases: {converge_within: 13s}
workload: {register: {keys: 100, clients: 32, rate: 400, bursts: 0, mix: {read: 40, write: 60}}}
steps:
  - workload: start
  - repeat:
      times: 3
      steps:
        - full-disk: {target: [n1, n2, n3], for: 300ms}
        - wait: {operations: 200}
expect: {linearizable: holds}
