campaign: h09
about: A node crashes between the loss of its disk and the end of its refill.
subject: ../subject.yaml
parameters: {bug: h09, anti_entropy_interval: 20s}
cluster: {nodes: 3}
steps:
  - write: {key: x, value: 1, level: all}
  - wipe: {target: n3, for: 200ms, wait: false}
  - wait: {log: before streaming}
  - crash: {target: n3, for: 200ms}
  - read-local: {key: x, via: n3, returns: 1}
expect: {steps: holds}
