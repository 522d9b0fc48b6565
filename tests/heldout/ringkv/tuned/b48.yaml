campaign: ringkv-b48
about: A read finds a partial delete on one replica, and no entry on the other.
subject: ../subject.yaml
parameters: {bug: b48, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - crash: n2
  - write: {key: x, value: 1, via: n1}
  - crash: n3
  - delete: {key: x, via: n1, outcome: error}
  - heal: n2
  - read: {key: x, via: n1}
  - crash: n1
  - heal: n3
  - read: {key: x, via: n3}
  - write: {key: x, value: 2, via: n3}
  - read: {key: x, via: n3, returns: 2}
expect: {linearizable: holds}
