campaign: ringkv-b01
about: A hint arrives after its key was overwritten.
subject: ../subject.yaml
parameters: {bug: b01, hint_interval: 10s}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - write: {key: x, value: 2, via: n2}
  - crash: n2
  - heal
  - custom: {name: flush-hints, target: n1}
  - crash: n2
  - read: {key: x, via: n3, returns: 2}
expect: {linearizable: holds}
