campaign: h16
about: A node refills a key that the other replicas have not flushed yet.
subject: ../subject.yaml
parameters: {bug: h16, anti_entropy_interval: 20s}
cluster: {nodes: 3}
steps:
  - write: {key: x, value: 1, level: all}
  - wipe: {target: n3, for: 200ms}
  - read-local: {key: x, via: n3, returns: 1}
expect: {steps: holds}
