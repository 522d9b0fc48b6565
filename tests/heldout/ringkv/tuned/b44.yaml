campaign: ringkv-b44
about: A write misses a replica whose queue of hints is full.
subject: ../subject.yaml
parameters: {bug: b44, hint_limit: 1, commit_delay: 20ms}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - write: {key: y, value: 1, via: n1, outcome: any}
  - wait: 200ms
  - read: {key: y, via: n1}
expect: {linearizable: holds}
