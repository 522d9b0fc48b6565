campaign: h02
about: The nodes restart gracefully, take a write, and crash before their next flush.
subject: ../subject.yaml
parameters: {bug: h02}
cluster: {nodes: 3}
steps:
  - write: {key: x, value: 1, level: all}
  - leave: {target: [n1, n2, n3], for: 500ms}
  - write: {key: x, value: 2}
  - crash: {target: [n1, n2, n3], for: 500ms}
  - read: {key: x, returns: 2}
expect: {steps: holds}
