campaign: ringkv-b20
about: A connection breaks during a refill.
subject: ../subject.yaml
parameters: {bug: b20, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - heal
  - wipe: n1
  - connection-reset: {target: n2, from: n1, replies: 100%}
  - heal: {fault: wipe, wait: false}
  - wait: {log: "copied the partitions of .*[.]3:"}
  - wait: 500ms
  - heal
  - crash: n2
  - read: {key: x, via: n1, returns: 1}
expect: {linearizable: holds}
