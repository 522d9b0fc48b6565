campaign: h15
about: A node loses power repeatedly while it stores hints.
subject: ../subject.yaml
parameters: {bug: h15}
cluster: {nodes: 3}
workload: {register: {keys: 10, rate: 100, value_bytes: 1000, mix: {read: 20, write: 80}}}
steps:
  - workload: start
  - crash: n3
  - repeat:
      times: 10
      steps:
        - wait: 1s
        - power-cut: {target: [n1, n2], torn: true, for: 200ms}
  - heal
expect: {linearizable: holds}
