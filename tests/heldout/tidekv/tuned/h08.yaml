campaign: h08
about: A hint arrives after its key was deleted and the tombstone was purged.
subject: ../subject.yaml
parameters: {bug: h08, tombstone_grace: 1s}
cluster: {nodes: 3}
steps:
  - partition: {target: n1, from: n3}
  - write: {key: x, value: 1, via: n1}
  - delete: {key: x, via: n2, level: all}
  - wait: {log: released \d+ tombstones}
  - wait: 4s # The connection from n1 to n3 closes.
  - custom: {name: compact, target: [n1, n2, n3]}
  - heal
  - wait: 5s
  - read: {key: x, via: n3, level: all, returns: null}
expect: {steps: holds}
