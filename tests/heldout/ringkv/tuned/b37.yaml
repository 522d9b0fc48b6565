campaign: ringkv-b37
about: The first seed loses its disk while another replica is stale.
subject: ../subject.yaml
parameters: {bug: b37, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - heal
  - wipe: {target: n1, for: 100ms}
  - crash: n2
  - read: {key: x, via: n1, returns: 1}
expect: {linearizable: holds}
