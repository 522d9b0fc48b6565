campaign: h07
about: A read sees a write that only one replica has, and cannot repair the others.
subject: ../subject.yaml
parameters: {bug: h07}
cluster: {nodes: 3}
steps:
  - write: {key: x, value: 1, level: all}
  - full-disk: {target: [n2, n3]}
  - write: {key: x, value: 2, via: n1, outcome: error}
  - read: {key: x, via: n1, outcome: any}
  - read: {key: x, via: n1, outcome: any}
  - partition: n1
  - read: {key: x, via: n2}
  - heal
expect: {linearizable: holds}
