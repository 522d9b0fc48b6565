campaign: ringkv-b02
about: Power cuts tear the log, and the nodes restart again after later writes.
subject: ../subject.yaml
parameters: {bug: b02}
phases: {converge_within: 13s}
workload: {register: {keys: 20, clients: 12, rate: 200, value_bytes: 6000, mix: {read: 10, write: 90}}}
steps:
  - workload: start
  - repeat:
      times: 8
      steps:
        - power-cut: {target: [n1, n2, n3], for: 100ms}
        - wait: {operations: 30}
  - workload: stop
  - write: {key: x, value: 1}
  - crash: {target: [n1, n2, n3], for: 100ms}
  - read: {key: x, returns: 1}
expect: {linearizable: holds}
