campaign: h06
about: A node loses power shortly after a flush.
subject: ../subject.yaml
parameters: {bug: h06}
cluster: {nodes: 3}
steps:
  - write: {key: x, value: 1, level: all}
  - custom: {name: flush, target: n1}
  - power-cut: {target: n1, torn: false, for: 500ms}
  - read-local: {key: x, via: n1, returns: 1}
expect: {steps: holds}
